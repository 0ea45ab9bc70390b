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
use protocol::{manifest::Manifest, snapshot::DamageReason};
use snapshot::{
    clock,
    home::HomeError,
    keys::Identities,
    open::{self, OpenSnapshotError},
};
use store::StoreError;
use tlog::{LogError, LogFolder};

use crate::copies::state::is_state;
pub use crate::copies::{is_damage, packs::Offer};
use crate::{
    copies::{
        CopyError,
        packs::parallel::{SMALL_REQUESTS, parallel},
    },
    in_place::{Reader, Source},
};

pub use self::{
    listing::list,
    log::{ConfirmedLog, continue_log},
    new_home::{NewHome, plain_identities},
};

/// Difference between the clocks of two machines that is not suspicious.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_mins(10);
/// Difference of the clocks up to which a bucket accepts an upload.
const BUCKET_CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_mins(15);

/// Copy that the identities decrypt.
#[derive(Clone, Debug)]
pub struct Readable {
    pub offer: Offer,
    /// Start of the export, according to the manifest.
    pub created: Timestamp,
    pub manifest: Manifest,
    /// True if the capsule came from the home.
    pub is_erasable: bool,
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
    /// Snapshots whose keys were only in their home.
    pub erasable: Vec<Offer>,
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

/// Reads the manifests of copies, and tries to decrypt them. `kept_capsule` returns the capsule of an erasable snapshot.
pub fn survey(
    reader: &Reader,
    offers: &[Offer],
    identities: &Identities,
    kept_capsule: &dyn Fn(&Cid) -> Option<Vec<u8>>,
) -> Result<Survey, RecoveryError> {
    let mut survey = Survey::default();
    // A peer lends only a few snapshots at a time.
    let has_peer = reader
        .holders()
        .iter()
        .any(|holder| matches!(holder.source, Source::Peer(_)));
    for offers in offers.chunks(SMALL_REQUESTS) {
        // This only fills the cache. Decrypting can ask the user, so it stays on this thread.
        parallel(
            SMALL_REQUESTS,
            offers.iter().filter(|_| !has_peer),
            |offer| Ok(open::layout(&reader.blocks(&[offer.root]), &offer.root).is_ok()),
        )?;
        for offer in offers {
            let (root, blocks, offer) = (offer.root, reader.blocks(&[offer.root]), offer.clone());
            if has_peer && open::layout(&blocks, &root).is_ok_and(|files| is_state(&files)) {
                continue;
            }
            let mut opened = open::open(&blocks, &root, identities, None);
            let is_erasable = matches!(opened, Err(OpenSnapshotError::NoCapsule { .. }));
            if is_erasable {
                opened = open::open(&blocks, &root, identities, kept_capsule(&root));
            }
            match opened {
                Ok(snapshot) => survey.readable.push(Readable {
                    offer,
                    created: (snapshot.manifest.snapshot.created.parse()).unwrap_or(Timestamp::MAX),
                    manifest: snapshot.manifest,
                    is_erasable,
                    not_before: None,
                }),
                Err(error @ OpenSnapshotError::Blocks(_)) => return Err(error.into()),
                Err(OpenSnapshotError::NoCapsule { .. }) => survey.erasable.push(offer),
                Err(error) if is_for_others(&error) => survey.foreign += 1,
                // Kubo also has pins of published logs.
                Err(_) if matches!(LogFolder::find(&blocks, root), Ok(Some(_))) => {}
                Err(OpenSnapshotError::Layout { cause, .. })
                    if matches!(cause.reason, DamageReason::Missing) =>
                {
                    survey
                        .damaged
                        .push((offer, CopyError::Missing(cause.cid).into()));
                }
                Err(error) => survey.damaged.push((offer, error.into())),
            }
        }
    }
    survey.sort();
    Ok(survey)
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
