//! Locks on files, which the system releases when the process ends.

use std::{
    fs::File,
    io,
    path::Path,
    time::{Duration, Instant},
};

use system::{OsError, locks};

use crate::{
    backing::{self, Access, Lease, Wait},
    disk::private_file,
};

const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// A lock that excludes other processes, and in a [shared state](crate::backing) also other servers.
#[derive(Debug)]
#[must_use]
pub struct FileLock {
    // The lease commits when it ends, so it has to end before the next process can write.
    _lease: Lease,
    held: locks::Held,
}

impl FileLock {
    /// Opens or creates a file, and locks it. Returns `None` if somebody else has the lock for longer than `wait`.
    pub fn take(path: &Path, access: Access, wait: Wait) -> io::Result<Option<Self>> {
        let _visit = backing::visit(path)?;
        let file = open(path)?;
        if !lock_here(&file, access, wait)? {
            return Ok(None);
        }
        let held = locks::Held::new(file);
        let lease = backing::lease(path, access, wait)?;
        Ok(lease.map(|lease| Self {
            _lease: lease,
            held,
        }))
    }

    /// Waits for the exclusive lock of a file.
    pub fn wait(path: &Path) -> io::Result<Self> {
        Self::take(path, Access::Exclusive, Wait::Forever)?
            .ok_or_else(|| OsError::WOULD_BLOCK.into())
    }

    /// Returns the open file. Other servers do not see its content.
    #[must_use]
    pub fn file(&self) -> &File {
        self.held.file()
    }
}

/// Opens or creates the file at `path`, and tries to lock it on this machine until it is closed.
///
/// Returns the file, and `true` if it is locked now. Returns `false` if another process holds the lock.
///
/// # Errors
/// The file cannot be opened or locked.
pub fn try_lock(path: &Path) -> io::Result<(File, bool)> {
    let file = open(path)?;
    let is_locked = lock_here(&file, Access::Exclusive, Wait::Never)?;
    Ok((file, is_locked))
}

fn open(path: &Path) -> io::Result<File> {
    private_file()
        .read(true)
        .create(true)
        .truncate(false)
        .open(path)
}

fn lock_here(file: &File, access: Access, wait: Wait) -> io::Result<bool> {
    if matches!(wait, Wait::Forever) {
        return locks::lock(file, access).map(|()| true);
    }
    let began = Instant::now();
    while !locks::try_lock(file, access)? {
        match wait {
            Wait::AtMost(limit) if began.elapsed() < limit => std::thread::sleep(POLL_INTERVAL),
            _ => return Ok(false),
        }
    }
    Ok(true)
}
