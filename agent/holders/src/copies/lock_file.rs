//! Locks by which commands and the agent take turns with a holder.

use std::{
    fs::File,
    path::{Path, PathBuf},
};

use system::locks::{self, Access};

use super::CopyError;

/// File on which those who wait for the holder have a shared lock.
pub(super) const WAITING: &str = "waiting";

/// File whose lock ends when it is dropped.
pub(super) struct LockFile {
    file: File,
    path: PathBuf,
}

impl LockFile {
    pub(super) fn open(directory: &Path, name: &str) -> Result<Self, CopyError> {
        let path = directory.join(name);
        // Truncating would change the time of the file, which a shared state would commit.
        let file = File::options()
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .map_err(CopyError::io("lock", &path))?;
        Ok(Self { file, path })
    }

    /// Returns false if another lock is in the way.
    pub(super) fn try_lock(&self, access: Access) -> Result<bool, CopyError> {
        locks::try_lock(&self.file, access).map_err(CopyError::io("lock", &self.path))
    }

    /// Returns true if somebody waits for the holder with this directory.
    pub(super) fn is_awaited(directory: &Path) -> bool {
        let path = directory.join(WAITING);
        let waiting = File::open(&path).map(|file| Self { file, path });
        waiting.is_ok_and(|waiting| matches!(waiting.try_lock(Access::Exclusive), Ok(false)))
    }
}
