//! Decrypts the details of log entries for `log show`.

use std::collections::BTreeMap;

use cid::Cid;
use protocol::{
    block::Block,
    log::{detail::OpenDetailsError, entry::EntryFields},
    seal::OpenError,
};
use snapshot::keys::Identities;
use store::StoreError;
use tlog::details::{self, DetailsError, SealedDetails};

use crate::{Error, ErrorCode, Session, input::KeyOptions};

/// Details of an entry, by name.
pub type DetailTexts = BTreeMap<String, String>;

/// Decrypts details of the home's own log or of a bundle. Prints a warning for each reason why details cannot be shown, and only once.
pub(super) struct DetailsReader<'a> {
    session: &'a Session,
    sealed: Sealed,
    identities: Identities,
    warned: Vec<Unavailable>,
}

/// Sealed details to decrypt.
enum Sealed {
    Home(Box<SealedDetails>),
    Bundle(BTreeMap<Cid, Block>),
}

impl Sealed {
    fn block(&self, seq: u64, cid: &Cid) -> Result<Block, DetailsError> {
        match self {
            Self::Home(sealed) => sealed.block(seq, cid),
            Self::Bundle(blocks) => {
                let block = blocks.get(cid).cloned();
                block.ok_or(DetailsError::Missing { cid: *cid })
            }
        }
    }
}

/// Reasons to show an entry without its details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Unavailable {
    NoIdentity,
    NotStored,
    NotInBundle,
    Damaged,
}

impl<'a> DetailsReader<'a> {
    pub(super) fn of_home(session: &'a Session, keys: &KeyOptions) -> Result<Self, Error> {
        let home = session.open_home()?;
        Ok(Self {
            session,
            sealed: Sealed::Home(Box::new(SealedDetails::open(home.path())?)),
            identities: keys.load(Some(&home), &session.reporter)?,
            warned: Vec::new(),
        })
    }

    /// Decrypts the sealed details of a bundle. This needs no home if an identity is given.
    pub(super) fn of_bundle(
        session: &'a Session,
        keys: &KeyOptions,
        sealed: Vec<Block>,
    ) -> Result<Self, Error> {
        let home = session.open_home_if_any()?;
        let blocks = sealed.into_iter().map(|block| (*block.cid(), block));
        Ok(Self {
            session,
            sealed: Sealed::Bundle(blocks.collect()),
            identities: keys.load(home.as_ref(), &session.reporter)?,
            warned: Vec::new(),
        })
    }

    /// Returns the details of an entry, or `None` if it has none or they cannot be shown.
    pub(super) fn read(&mut self, entry: &EntryFields) -> Result<Option<DetailTexts>, Error> {
        let Some(cid) = &entry.sealed else {
            return Ok(None);
        };
        let block = self.sealed.block(entry.seq, cid);
        let reason = match block.and_then(|block| details::open(&block, &self.identities)) {
            Ok(opened) if opened.commitments() == entry.commit => {
                let text = |value: &[u8]| String::from_utf8_lossy(value).into_owned();
                let details = opened.by_name().iter();
                let texts = details.map(|(name, detail)| (name.clone(), text(&detail.value)));
                return Ok(Some(texts.collect()));
            }
            Ok(_) => Unavailable::Damaged,
            Err(error) => match (reason_of(&error), &self.sealed) {
                (Unavailable::NotStored, Sealed::Bundle(_)) => Unavailable::NotInBundle,
                (reason, _) => reason,
            },
        };
        if !self.warned.contains(&reason) {
            self.warned.push(reason);
            self.session
                .warn("details-unavailable", reason.warning(entry.seq))?;
        }
        Ok(None)
    }

    /// Fails if details were damaged.
    pub(super) fn finish(self) -> Result<(), Error> {
        if !self.warned.contains(&Unavailable::Damaged) {
            return Ok(());
        }
        Err(
            Error::unverified("the details of some entries are damaged or unreadable")
                .with_code(ErrorCode::Damaged)
                .with_hint(
                    "restore the folder `log/details` from a backup of the home, or ask an \
                     auditor who has the details",
                ),
        )
    }
}

impl Unavailable {
    fn warning(self, seq: u64) -> String {
        let (state, advice) = match self {
            Self::NoIdentity => (
                "cannot be decrypted with the given identities",
                "; pass another one with `--identity FILE`",
            ),
            Self::NotStored => ("are not in this home", ""),
            Self::NotInBundle => (
                "are not in the file",
                "; `souverain log bundle --details` includes them",
            ),
            Self::Damaged => ("are damaged or unreadable", ""),
        };
        format!(
            "the details of entry {seq} {state}{advice}. Later entries with this problem are \
             shown without a warning"
        )
    }
}

fn reason_of(error: &DetailsError) -> Unavailable {
    match error {
        DetailsError::Missing { .. } | DetailsError::Store(StoreError::ArchiveMissing { .. }) => {
            Unavailable::NotStored
        }
        DetailsError::Open {
            cause: OpenDetailsError::Open(OpenError::NoMatchingIdentity),
            ..
        } => Unavailable::NoIdentity,
        _ => Unavailable::Damaged,
    }
}
