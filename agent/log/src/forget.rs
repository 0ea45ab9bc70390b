//! Removes the logs of nodes that are no longer followed.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use cid::Cid;
use protocol::log::{checkpoint::Origin, keys::origin_of};
use snapshot::{disk::file_tree, federation::Federation};
use store::{
    Disk, StoreError,
    backing::{Access, Wait},
    file_lock::FileLock,
    log::LogReader,
};

use super::{LogError, fork_proofs::read_forks, paths::followed_dir};

/// Folder of fork proofs, which are never removed.
const FORKS: &str = "forks";
/// File that marks an existing log. It is removed first, and the lock file last.
const CHECKPOINT: &str = "checkpoint";
const LOCK: &str = "lock";

/// Error when a log is removed.
#[derive(Debug, thiserror::Error)]
pub enum ForgetError {
    /// The home has no such log, except for its fork proofs.
    #[error("this home has no log of {0}")]
    Unknown(Origin),
    #[error("the log {0} belongs to a member of the federation")]
    Followed(Origin),
    #[error(transparent)]
    Log(#[from] LogError),
}

/// Log to be removed.
#[derive(Debug)]
pub struct LogRemoval {
    dir: PathBuf,
    files: Vec<PathBuf>,
    /// Number of entries, if the log can be read.
    pub entries: Option<u64>,
    /// Size of the files in bytes.
    pub bytes: u64,
    /// Number of fork proofs, which remain.
    pub forks: usize,
    _lock: FileLock,
}

impl LogRemoval {
    /// Finds and locks a followed log, by the CID of its first entry.
    ///
    /// # Errors
    /// The home has no such log, the log is still followed, or it cannot be read.
    pub fn find(home: &Path, genesis: &Cid) -> Result<Self, ForgetError> {
        let (dir, origin) = (followed_dir(home, genesis), origin_of(genesis));
        let failed = |cause| ForgetError::Log(LogError::io("read", &dir, cause));
        let listed = match fs::read_dir(&dir) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => {
                return Err(ForgetError::Unknown(origin));
            }
            listed => listed.map_err(failed)?,
        };
        let mut files = Vec::new();
        for file in listed {
            let path = file.map_err(failed)?.path();
            if !path.ends_with(FORKS) && !path.ends_with(LOCK) {
                files.push(path);
            }
        }
        let forks = read_forks(&dir)?.len();
        if files.is_empty() && (forks > 0 || !dir.join(LOCK).exists()) {
            return Err(ForgetError::Unknown(origin));
        }
        let unfollowed = || -> Result<(), ForgetError> {
            let federation = Federation::load(home).map_err(LogError::from)?;
            match federation.members().any(|m| m.invite.origin() == origin) {
                true => Err(ForgetError::Followed(origin.clone())),
                false => Ok(()),
            }
        };
        // Check twice: an agent that follows the log may hold the lock, and once we hold it, a new follower
        // waits for us.
        unfollowed()?;
        let lock = lock(&dir)?;
        unfollowed()?;
        files.sort_by_key(|path| !path.ends_with(CHECKPOINT));
        let sizes = files.iter().map(|path| fs::metadata(path).map(|m| m.len()));
        let entries = LogReader::open(&dir).ok().flatten();
        Ok(Self {
            bytes: sizes.sum::<io::Result<u64>>().map_err(failed)?,
            entries: entries.map(|reader| reader.head().size),
            forks,
            files,
            dir,
            _lock: lock,
        })
    }

    /// Removes the log, except for fork proofs. After a crash, another run can remove the rest.
    pub fn remove(self) -> Result<(), ForgetError> {
        let lock = self.dir.join(LOCK);
        for path in self.files.iter().chain([&lock]) {
            file_tree::remove(path).map_err(|cause| LogError::io("remove", path, cause))?;
        }
        let parent = self.dir.parent().unwrap_or(&self.dir);
        let synced = match fs::remove_dir(&self.dir) {
            Ok(()) => parent,
            Err(e) if e.kind() == io::ErrorKind::DirectoryNotEmpty => &self.dir,
            Err(cause) => return Err(LogError::io("remove", &self.dir, cause).into()),
        };
        let synced = Disk::default().sync_dir(synced);
        Ok(synced.map_err(|cause| LogError::io("sync", &self.dir, cause))?)
    }
}

/// Locks the log, so that no other process appends to it.
fn lock(dir: &Path) -> Result<FileLock, LogError> {
    let path = dir.join(LOCK);
    let lock = FileLock::take(&path, Access::Exclusive, Wait::Never)
        .map_err(|cause| LogError::io("lock", &path, cause))?;
    match lock {
        Some(lock) => Ok(lock),
        None => Err(LogError::Store(StoreError::InUse {
            pid: 0,
            purpose: "appending to the log".to_owned(),
        })),
    }
}
