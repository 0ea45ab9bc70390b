//! Details of entries, which can be personal or sensitive. They are sealed to the owner and the auditors, and
//! kept next to the log, until they are archived with their entries.
//!
//! The entry contains salted hashes of the details. Removing their file or line erases them, and the log remains
//! verifiable.
//!
//! Auditors are recipients that can decrypt the details, in addition to the owner. `HOME/log/auditors.txt` contains
//! one recipient per line. Changes only affect new entries.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    io,
    ops::Range,
    path::{Path, PathBuf},
};

use cid::Cid;
use protocol::{
    block::{Block, UnverifiedBlock},
    log::detail::{Detail, DetailError, Details, OpenDetailsError},
};
use snapshot::{
    disk::durable_file,
    home::{Home, HomeError, stage_private},
    keys::{Identities, RecipientError, RecipientSealError, RecipientSet},
};
use store::{
    StoreError,
    log::{ArchivedDetails, LogReader},
};

use super::{
    clear_details,
    file::{read_start, remove_if_present},
    packed_details,
    paths::{auditors_file, details_dir, open_own},
};

/// Maximum size of a sealed block in bytes.
const SEALED_SIZE_MAX: u64 = 1 << 20;

/// Error when details are sealed, stored or read.
#[derive(Debug, thiserror::Error)]
pub enum DetailsError {
    /// The log or one of its archives cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// There are too many details, or one is too long.
    #[error(transparent)]
    Detail(#[from] DetailError),
    #[error(transparent)]
    Recipients(#[from] RecipientError),
    #[error(transparent)]
    Seal(#[from] RecipientSealError),
    #[error(transparent)]
    Home(#[from] HomeError),
    #[error("cannot write {}", path.display())]
    Write {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("cannot read {}", path.display())]
    Io {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    /// The details were erased, or belong to an entry of another node.
    #[error("the details {cid} are missing")]
    Missing {
        /// CID of the sealed block.
        cid: Cid,
    },
    #[error("the details {cid} are damaged")]
    Damaged {
        /// CID of the sealed block.
        cid: Cid,
    },
    #[error("cannot decrypt the details {cid}")]
    Open {
        /// CID of the sealed block.
        cid: Cid,
        #[source]
        cause: OpenDetailsError,
    },
}

/// Adds random salts to details.
///
/// # Errors
/// There are too many details, one is too long, or the operating system returned no random bytes.
pub(crate) fn salt(details: &[(&'static str, String)]) -> Result<Details, DetailsError> {
    let mut salted = BTreeMap::new();
    for (name, value) in details {
        let mut salt = [0; 32];
        getrandom::fill(&mut salt).map_err(|_| HomeError::Random)?;
        let value = value.clone().into_bytes();
        salted.insert((*name).to_owned(), Detail { value, salt });
    }
    Ok(Details::new(salted)?)
}

/// Seals details to the default recipients of the home and to the auditors, and stores them. Durable no later than
/// their entry. In a shared state, the caller has the lock of the log.
pub(crate) fn store(home: &Home, details: &Details, is_packed: bool) -> Result<Cid, DetailsError> {
    let mut recipients = home.default_recipients()?;
    if let Some(auditors) = auditors(home)? {
        recipients = recipients.union(&auditors)?;
    }
    let sealed = recipients.seal_details(details)?.into_block();
    if is_packed && let Some(log) = open_own(home.path())? {
        packed_details::append(home.path(), log.head().size, &sealed).map_err(|cause| {
            DetailsError::Write {
                path: details_dir(home.path()),
                cause,
            }
        })?;
    } else {
        stage_private(&file(home.path(), sealed.cid()), sealed.bytes())?;
    }
    if let Err(error) = clear_details::append(home.path(), details) {
        tracing::warn!(%error, "cannot keep the details of an entry for the audit");
    }
    Ok(*sealed.cid())
}

/// Returns the auditors, or `None` if there are none.
///
/// # Errors
/// The file cannot be read, or is malformed.
pub fn auditors(home: &Home) -> Result<Option<RecipientSet>, DetailsError> {
    let path = auditors_file(home.path());
    match path.exists() {
        true => Ok(Some(RecipientSet::parse_file(&path)?)),
        false => Ok(None),
    }
}

/// Encrypts the details of future entries also to these recipients.
pub fn add_auditors(home: &Home, added: &RecipientSet) -> Result<(), DetailsError> {
    let all = match auditors(home)? {
        Some(current) => current.union(added)?,
        None => added.clone(),
    };
    set_auditors(home, Some(&all))
}

/// Stops encrypting the details of future entries to these recipients.
pub fn remove_auditors(home: &Home, removed: &RecipientSet) -> Result<(), DetailsError> {
    let current = auditors(home)?;
    let removed: Vec<&str> = removed.strings().collect();
    let remaining = current.iter().flat_map(RecipientSet::strings);
    let remaining: Vec<&str> = remaining
        .filter(|recipient| !removed.contains(recipient))
        .collect();
    let remaining = match remaining.as_slice() {
        [] => None,
        remaining => Some(RecipientSet::parse(remaining)?),
    };
    set_auditors(home, remaining.as_ref())
}

/// Replaces the auditors. `None` removes all.
///
/// # Errors
/// The file cannot be written.
fn set_auditors(home: &Home, auditors: Option<&RecipientSet>) -> Result<(), DetailsError> {
    let path = auditors_file(home.path());
    let done = match auditors {
        Some(auditors) => {
            let lines = auditors.strings().map(|line| format!("{line}\n"));
            durable_file::replace(&path, lines.collect::<String>().as_bytes())
        }
        None => remove_if_present(&path),
    };
    done.map_err(|cause| DetailsError::Write { path, cause })
}

/// Sealed details of the node's own log, from separate files and from the archives of the log.
#[derive(Debug)]
pub struct SealedDetails {
    home: PathBuf,
    log: Option<LogReader>,
    /// Details of the archive that was read last.
    archived: RefCell<Option<ArchivedDetails>>,
}

impl SealedDetails {
    /// Returns the sealed details of a home.
    pub fn open(home: &Path) -> Result<Self, StoreError> {
        Ok(Self {
            home: home.to_owned(),
            log: open_own(home)?,
            archived: RefCell::new(None),
        })
    }

    /// Returns the sealed block with the details of an entry.
    ///
    /// # Errors
    /// The block is missing or damaged.
    pub fn block(&self, seq: u64, cid: &Cid) -> Result<Block, DetailsError> {
        match read_file(&self.home, seq, cid)? {
            Some(block) => Ok(block),
            None => self
                .read_archived(seq, cid)?
                .ok_or(DetailsError::Missing { cid: *cid }),
        }
    }

    fn read_archived(&self, seq: u64, cid: &Cid) -> Result<Option<Block>, StoreError> {
        let mut archived = self.archived.borrow_mut();
        let has = |archived: &ArchivedDetails| archived.entries().contains(&seq);
        if !archived.as_ref().is_some_and(has) {
            let Some(log) = &self.log else {
                return Ok(None);
            };
            *archived = log.archived_details(seq)?;
        }
        match &*archived {
            Some(archived) => archived.block(cid),
            None => Ok(None),
        }
    }
}

/// Returns a sealed block that is not archived.
pub(crate) fn read_file(home: &Path, seq: u64, cid: &Cid) -> Result<Option<Block>, DetailsError> {
    let path = file(home, cid);
    let read = match read_start(&path, SEALED_SIZE_MAX) {
        Ok(None) => packed_details::find(home, seq, cid),
        read => read,
    };
    let Some(bytes) = read.map_err(|cause| DetailsError::Io { path, cause })? else {
        return Ok(None);
    };
    let block = UnverifiedBlock { cid: *cid, bytes };
    let verified = block.verify();
    verified
        .map(Some)
        .map_err(|_| DetailsError::Damaged { cid: *cid })
}

/// Removes the sealed blocks of some entries, which must be in an archive.
pub(crate) fn remove(home: &Path, entries: Range<u64>, cids: &[Cid]) -> Result<(), DetailsError> {
    for path in cids.iter().map(|cid| file(home, cid)) {
        remove_if_present(&path).map_err(|cause| DetailsError::Write { path, cause })?;
    }
    packed_details::remove(home, entries, cids).map_err(|cause| DetailsError::Write {
        path: details_dir(home),
        cause,
    })
}

/// Decrypts the details in a sealed block.
///
/// # Errors
/// No identity can decrypt the block, or its content is invalid.
pub fn open(block: &Block, identities: &Identities) -> Result<Details, DetailsError> {
    let opened = Details::open(identities.iter(), block.bytes());
    opened.map_err(|cause| DetailsError::Open {
        cid: *block.cid(),
        cause,
    })
}

fn file(home: &Path, cid: &Cid) -> PathBuf {
    let name = cid.to_string();
    // The last characters of a CID belong to its hash.
    let folder = name.get(name.len().saturating_sub(3)..).unwrap_or("");
    details_dir(home).join(folder).join(name)
}
