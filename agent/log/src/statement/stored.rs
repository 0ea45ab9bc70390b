//! Keeps the statements of drills in `HOME/drills/`, each under its digest, which the log contains.

use std::{io, path::PathBuf};

use cid::Cid;
use protocol::{
    block::{raw_cid, sha256},
    note::NOTE_SIZE_MAX,
};
use snapshot::home::{Home, HomeError, write_private};

use super::{drill::Drill, migration::StatementError};
use crate::file::read_start;

const DIRECTORY: &str = "drills";

#[derive(Debug, thiserror::Error)]
pub enum StoredError {
    #[error("cannot read {}", path.display())]
    Io {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("{} does not match its digest", path.display())]
    Changed { path: PathBuf },
    #[error("cannot verify {}", path.display())]
    Invalid {
        path: PathBuf,
        #[source]
        cause: StatementError,
    },
    #[error("{} is the statement of another node", path.display())]
    OtherSigner { path: PathBuf },
}

/// Returns the CID by which the log names a signed statement.
#[must_use]
pub fn digest(note: &[u8]) -> Cid {
    raw_cid(&sha256(note))
}

/// Writes a signed statement to the home, and returns its path. Durable on return.
pub fn keep(home: &Home, note: &str) -> Result<PathBuf, HomeError> {
    let path = path(home, &digest(note.as_bytes()));
    write_private(&path, note.as_bytes())?;
    Ok(path)
}

/// Returns the statement with a digest, or `None` if the home does not have it.
///
/// # Errors
/// The file does not match the digest, or the node of this home has not signed it.
pub fn stored(home: &Home, digest: &Cid) -> Result<Option<Drill>, StoredError> {
    let path = path(home, digest);
    let note = match read_start(&path, NOTE_SIZE_MAX as u64 + 1) {
        Ok(Some(note)) => note,
        Ok(None) => return Ok(None),
        Err(cause) => return Err(StoredError::Io { path, cause }),
    };
    if self::digest(&note) != *digest {
        return Err(StoredError::Changed { path });
    }
    match Drill::verify(&note) {
        Ok(drill) if drill.signer == home.peer_id().to_string() => Ok(Some(drill)),
        Ok(_) => Err(StoredError::OtherSigner { path }),
        Err(cause) => Err(StoredError::Invalid { path, cause }),
    }
}

fn path(home: &Home, digest: &Cid) -> PathBuf {
    home.path().join(DIRECTORY).join(format!("{digest}.txt"))
}
