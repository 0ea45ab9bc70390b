//! Locks between commands that must not run at the same time, but need the store only for a part of their work.

use std::{
    io,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use store::{
    backing::{Access, Wait},
    file_lock::{FileLock, try_lock},
};
use system::locks::{self, Held};

use super::Session;
use crate::{Error, ErrorCode};

/// Interval between attempts to take a lock.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

impl Session {
    /// Locks a file, until the result is dropped. Waits as long as the options allow. `other` names the command that
    /// may hold the lock.
    pub fn take_lock(&self, path: &Path, other: &str) -> Result<FileLock, Error> {
        self.wait_for(path, other, || {
            FileLock::take(path, Access::Exclusive, Wait::Never)
        })
    }

    /// Locks a file like [`Self::take_lock`], but excludes only the processes of this machine.
    pub fn lock(&self, path: &Path, other: &str) -> Result<Held, Error> {
        self.wait_for(path, other, || {
            let (file, is_locked) = try_lock(path)?;
            Ok(is_locked.then(|| Held::new(file)))
        })
    }

    /// Keeps `home move` from moving a home until this command ends. Waits for a running move.
    pub(super) fn use_home(&self, home: &Path) -> Result<(), Error> {
        let lock = || try_lock_directory(home, Access::Shared);
        // Opening the home reports a missing directory, and a file system without locks only prevents moves.
        if self.used_home.borrow().is_none() && lock().is_ok() {
            let directory = self.wait_for(home, "`souverain home move`", lock)?;
            self.used_home.replace(Some(directory));
        }
        Ok(())
    }

    /// Waits until no other command uses a home, and keeps them away until the result is dropped.
    pub(crate) fn lock_home(&self, home: &Path) -> Result<Held, Error> {
        // Otherwise this session would wait for itself.
        self.used_home.take();
        let lock = || try_lock_directory(home, Access::Exclusive);
        self.wait_for(home, "another command that uses this home", lock)
    }

    fn wait_for<T>(
        &self,
        path: &Path,
        other: &str,
        try_lock: impl Fn() -> io::Result<Option<T>>,
    ) -> Result<T, Error> {
        let began = Instant::now();
        let limit = self.wait_limit().time;
        let mut is_waiting = false;
        loop {
            let taken = try_lock().map_err(|cause| {
                Error::failed(format!("cannot lock {}", path.display())).with_cause(&cause)
            })?;
            if let Some(lock) = taken {
                return Ok(lock);
            }
            self.stop_if_interrupted()?;
            if limit.is_some_and(|limit| began.elapsed() >= limit) {
                return Err(Error::failed(format!("{other} has not ended"))
                    .with_code(ErrorCode::HomeLocked)
                    .with_hint("nothing was changed; wait until it ends"));
            }
            if !is_waiting {
                self.note(format!("waiting for {other}"));
                is_waiting = true;
            }
            thread::sleep(RETRY_INTERVAL);
        }
    }
}

fn try_lock_directory(path: &Path, access: Access) -> io::Result<Option<Held>> {
    Held::try_take(locks::open_directory(path)?, access)
}
