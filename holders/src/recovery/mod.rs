//! Gets the snapshots of a lost home back from one of its holders, with nothing but an identity.
//!
//! A holder is not trusted. It cannot change a snapshot, but it can withhold one, and encrypt a forged one to a public key.

mod listing;
mod log;
mod new_home;

use std::{
    collections::HashMap,
    io,
    path::{Path, PathBuf},
};

use cid::Cid;
use jiff::{SignedDuration, Timestamp};
use protocol::manifest::Manifest;
use snapshot::{
    clock,
    home::HomeError,
    keys::Identities,
    open::{self, OpenSnapshotError},
    progress::Progress,
};
use store::{Store, StoreError};
use tlog::LogError;

pub use crate::copies::{is_damage, packs::Offer};
use crate::{
    copies::{
        CopyError,
        packs::{Finder, Skipped},
    },
    holding::Recovery,
    pull::Scope,
};

pub use self::{
    listing::list,
    log::{ConfirmedLog, continue_log},
    new_home::NewHome,
};

/// Difference between the clocks of two machines that is not suspicious.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_mins(10);
/// Difference of the clocks up to which a bucket accepts an upload.
const BUCKET_CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_mins(15);

/// Connection to the holder to recover from.
pub enum Source {
    /// Directory or bucket.
    Packs(Box<Finder>),
    Peer(Box<Recovery>),
}

/// Copy that the identities decrypt.
#[derive(Clone, Debug)]
pub struct Readable {
    pub offer: Offer,
    /// Start of the export, according to the manifest.
    pub created: Timestamp,
    pub manifest: Manifest,
    /// Time of a snapshot that was exported before this one, if it is later than [`time`](Self::time).
    pub not_before: Option<Timestamp>,
}

/// Copies of a holder, by what the identities can do with them.
#[derive(Debug, Default)]
pub struct Survey {
    /// Oldest first, but snapshots from the future come before all others.
    pub readable: Vec<Readable>,
    /// Number of snapshots for other recipients.
    pub foreign: usize,
    /// Number of snapshots whose keys were only in their home.
    pub erasable: usize,
    /// Snapshots that are too damaged to tell, with the reason.
    pub damaged: Vec<(Offer, RecoveryError)>,
}

#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    #[error(transparent)]
    Copy(#[from] CopyError),
    #[error(transparent)]
    Open(#[from] OpenSnapshotError),
    #[error(transparent)]
    Home(#[from] HomeError),
    #[error(transparent)]
    Log(#[from] LogError),
    #[error("cannot create a new home in {}: it is not empty", .0.display())]
    Occupied(PathBuf),
    #[error("cannot tell the recipient of the identity")]
    NoRecipient,
    #[error("the peer has no log that belongs to this recovery key")]
    NoLog,
    #[error("a peer sent a copy of the log that is incomplete or forged")]
    InvalidLog,
    #[error("the new home has already begun a log of its own")]
    LogBegun,
    #[error("cannot confirm the latest state of the log: the member {0} may have later entries")]
    MemberNotAsked(String),
    #[error("cannot confirm the latest state of the log: its witnesses may know later entries")]
    Witnessed,
    #[error("the peers have different histories of the log")]
    Forked,
}

impl From<StoreError> for RecoveryError {
    fn from(error: StoreError) -> Self {
        Self::Copy(error.into())
    }
}

impl RecoveryError {
    fn io(verb: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self + use<> {
        let convert = CopyError::io(verb, path);
        move |cause| convert(cause).into()
    }
}

impl Offer {
    /// Returns true if the clock of a bucket shows that the copy had arrived before a time. No snapshot counts as newer than
    /// its arrival.
    #[must_use]
    pub fn has_arrived_before(&self, time: Timestamp) -> bool {
        self.uploaded
            .is_some_and(|uploaded| time.duration_since(uploaded) > BUCKET_CLOCK_TOLERANCE)
    }
}

impl Readable {
    /// Returns the time by which the snapshot counts: that of its export, or of its arrival at the holder if that is earlier.
    /// A snapshot from the future keeps its date, which marks it as suspicious.
    #[must_use]
    pub fn time(&self) -> Timestamp {
        let arrivals = self
            .offer
            .since
            .into_iter()
            .filter(|_| !is_future(self.created));
        arrivals.fold(self.created, Timestamp::min)
    }

    /// Returns the time by which the snapshot is ordered.
    fn place(&self) -> Timestamp {
        self.not_before.unwrap_or_else(|| self.time())
    }
}

impl Survey {
    fn sort(&mut self) {
        let past = self.readable.iter().filter(|one| !is_future(one.created));
        let times: HashMap<Cid, _> = past.map(|one| (one.offer.root, one.time())).collect();
        for one in &mut self.readable {
            let earlier = one.offer.follows.iter().filter_map(|root| times.get(root));
            one.not_before = earlier.max().copied().filter(|time| *time > one.time());
        }
        // A session id begins with the time in milliseconds.
        self.readable.sort_by_cached_key(|one| {
            let session = one.manifest.snapshot.session.clone();
            let is_past = !is_future(one.created);
            (
                is_past,
                one.place(),
                one.not_before,
                one.time(),
                session,
                one.offer.since,
            )
        });
    }
}

impl Source {
    /// Returns the files that could not be read since the last call.
    pub fn take_skipped(&mut self) -> Vec<Skipped> {
        match self {
            Self::Packs(finder) => finder.take_skipped(),
            Self::Peer(_) => Vec::new(),
        }
    }

    /// Returns the nodes whose copies cannot be listed, named as in [`Offer::owner`].
    #[must_use]
    pub fn unlisted_owners(&self) -> &[String] {
        match self {
            Self::Packs(finder) => finder.closed_folders(),
            Self::Peer(_) => &[],
        }
    }

    /// Returns the copies of the holder. If `only` is given, the result can lack the others.
    pub fn offers(&mut self, only: Option<&Cid>) -> Result<Vec<Offer>, CopyError> {
        let mut offers = Vec::new();
        match self {
            Self::Packs(finder) => offers = finder.snapshots(only)?,
            Self::Peer(peer) => {
                for owner in &peer.owners {
                    offers.extend(owner.snapshots.iter().map(|held| Offer {
                        root: held.root,
                        owner: owner.invite.peer.to_string(),
                        since: Some(held.since),
                        uploaded: None,
                        follows: Vec::new(),
                    }));
                }
            }
        }
        offers.retain(|offer| only.is_none_or(|root| offer.root == *root));
        Ok(offers)
    }

    /// Fetches the blocks of a snapshot that a store lacks. After an error, the store keeps those that arrived.
    pub fn fetch(
        &mut self,
        root: &Cid,
        scope: &Scope,
        into: &Store,
        progress: &Progress,
    ) -> Result<u64, CopyError> {
        match self {
            Self::Packs(finder) => finder.fetch(root, scope, into),
            Self::Peer(peer) => peer.fetch(root, scope, into, progress),
        }
    }

    /// Fetches the manifests of copies into a store, and tries to decrypt them.
    pub fn survey(
        &mut self,
        offers: Vec<Offer>,
        identities: &Identities,
        store: &Store,
        progress: &Progress,
    ) -> Result<Survey, RecoveryError> {
        let mut survey = Survey::default();
        for offer in offers {
            let root = offer.root;
            let fetched = self.fetch(&root, &Scope::Top, store, progress);
            let opened = open::open(store, &root, identities, None);
            match (fetched, opened) {
                (Err(error), _) if !is_damage(&error) => return Err(error.into()),
                (_, Ok(snapshot)) => survey.readable.push(Readable {
                    offer,
                    created: (snapshot.manifest.snapshot.created.parse()).unwrap_or(Timestamp::MAX),
                    manifest: snapshot.manifest,
                    not_before: None,
                }),
                (_, Err(OpenSnapshotError::NoCapsule { .. })) => survey.erasable += 1,
                (_, Err(error)) if is_for_others(&error) => survey.foreign += 1,
                (Err(error), _) => survey.damaged.push((offer, error.into())),
                (_, Err(error)) => survey.damaged.push((offer, error.into())),
            }
        }
        survey.sort();
        Ok(survey)
    }
}

/// Returns true if the time of a snapshot is forged, or one of two clocks is wrong.
#[must_use]
pub fn is_future(created: Timestamp) -> bool {
    created.duration_since(clock::now()) > CLOCK_TOLERANCE
}

fn is_for_others(error: &OpenSnapshotError) -> bool {
    error.is_identity_missing()
        || matches!(
            error,
            OpenSnapshotError::NoPassphrase { .. } | OpenSnapshotError::WrongPassphrase { .. }
        )
}
