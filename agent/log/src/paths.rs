//! Paths of the logs in a home, and functions that open them.

use std::{
    io,
    path::{Path, PathBuf},
};

use cid::Cid;
use store::{Disk, StoreError, log::LogReader};

/// Returns the directory of the node's own log.
pub fn own_dir(home: &Path) -> PathBuf {
    home.join("log").join("own")
}

/// Returns the directory of a followed log, by the CID of its first entry.
pub fn followed_dir(home: &Path, genesis: &Cid) -> PathBuf {
    home.join("log").join(genesis.to_string())
}

/// Returns the directory of the sealed details of the node's own log.
pub(crate) fn details_dir(home: &Path) -> PathBuf {
    home.join("log").join("details")
}

/// Returns the file with the recipients of the auditors.
pub(crate) fn auditors_file(home: &Path) -> PathBuf {
    home.join("log").join("auditors.txt")
}

/// Returns the file with the witness policy of the node's own log.
pub(crate) fn policy_file(home: &Path) -> PathBuf {
    home.join("log").join("policy.txt")
}

/// Returns the directory of the latest cosigned checkpoints of other logs.
pub(crate) fn cosigned_dir(home: &Path) -> PathBuf {
    home.join("log").join("cosigned")
}

/// Returns the file with the latest cosigned checkpoint of a log, by the CID of its first entry.
pub(crate) fn cosigned_file(home: &Path, genesis: &str) -> PathBuf {
    cosigned_dir(home).join(format!("{genesis}.txt"))
}

/// Opens the node's own log for reading. Returns `None` if there is none yet.
pub fn open_own(home: &Path) -> Result<Option<LogReader>, StoreError> {
    LogReader::open(&own_dir(home))
}

/// Opens a followed log for reading, by the CID of its first entry.
pub fn open_followed(home: &Path, genesis: &Cid) -> Result<Option<LogReader>, StoreError> {
    LogReader::open(&followed_dir(home, genesis))
}

/// Creates a private directory if it does not exist. It is durable no later than its first file.
pub(crate) fn make_dir(disk: &Disk, dir: &Path) -> io::Result<()> {
    if dir.exists() {
        return Ok(());
    }
    disk.create_dir(dir)?;
    disk.sync_dir_before(dir.parent().unwrap_or(dir))
}
