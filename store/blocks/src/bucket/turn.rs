//! The right to write to a store that several servers share.
//!
//! A process locks a second file while it waits. That tells the writer on this server, and keeps it from taking the turn back
//! at once. Between servers, the lease does both.

use std::{
    io,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use crate::{
    backing::{self, Access, Wait},
    file_lock::{FileLock, try_lock},
    waiting::WaitLimit,
};

pub(crate) const LOCK: &str = "store.lock";
pub(crate) const QUEUE_LOCK: &str = "store-queue.lock";
/// Interval in which writers look for each other on this server.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// Interval in which the writer asks the database whether another server waits.
const ASK_INTERVAL: Duration = Duration::from_millis(250);
/// Time after which a waiting process looks at its limit. It is longer than a turn.
const WAIT_STEP: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(super) struct Turn {
    home: PathBuf,
    asked: Instant,
    is_wanted_elsewhere: bool,
    _lock: FileLock,
}

impl Turn {
    /// Returns `None` if others write for longer than `limit`.
    pub(super) fn take(home: &Path, limit: &WaitLimit) -> io::Result<Option<Self>> {
        let began = Instant::now();
        loop {
            let lock = if limit.allows_turns() {
                wait_in_queue(home, limit.time.unwrap_or(WAIT_STEP).min(WAIT_STEP))?
            } else {
                FileLock::take(&home.join(LOCK), Access::Exclusive, Wait::Never)?
            };
            if lock.is_some() || limit.is_over(began, began) {
                return Ok(lock.map(|lock| Self {
                    home: home.to_owned(),
                    asked: Instant::now(),
                    is_wanted_elsewhere: false,
                    _lock: lock,
                }));
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Returns true if another writer waits.
    pub(super) fn is_wanted(&mut self) -> bool {
        if self.asked.elapsed() >= ASK_INTERVAL
            && let Some(backing) = backing::installed()
        {
            self.is_wanted_elsewhere = backing
                .is_leased_elsewhere(&self.home.join(LOCK))
                .unwrap_or(false);
            self.asked = Instant::now();
        }
        self.is_wanted_elsewhere || matches!(try_lock(&self.home.join(QUEUE_LOCK)), Ok((_, false)))
    }
}

fn wait_in_queue(home: &Path, time: Duration) -> io::Result<Option<FileLock>> {
    let (_place, is_next) = try_lock(&home.join(QUEUE_LOCK))?;
    if !is_next {
        return Ok(None);
    }
    FileLock::take(&home.join(LOCK), Access::Exclusive, Wait::AtMost(time))
}
