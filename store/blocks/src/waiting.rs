//! Takes the lock of a store for writing, and waits while other processes write.

use std::{
    fmt,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use crate::{
    disk::Disk,
    error::StoreError,
    lock::Lock,
    socket::{Client, Waited, request_lock},
};

/// Time to wait for a process that is about to close the store.
const IN_USE_TIMEOUT: Duration = Duration::from_millis(400);
/// Time after which a waiting writer gives up if the lock does not change hands, because the holder hangs.
const STALLED_TIMEOUT: Duration = Duration::from_secs(300);
/// Interval between attempts to reach the process that holds the lock.
const RETRY_INTERVAL: Duration = Duration::from_millis(10);

/// Function that takes the id of another process, and the operation that it runs.
type Notify = dyn Fn(u32, &str) + Send + Sync;

/// Function that is called once if a writer must wait for another process.
#[derive(Clone)]
pub struct WaitNotice(pub Arc<Notify>);

impl fmt::Debug for WaitNotice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WaitNotice")
    }
}

/// Limit of waiting for other processes that write to the store.
#[derive(Clone, Debug, Default)]
pub struct WaitLimit {
    /// Maximum time. `None` waits as long as the lock changes hands at least every five minutes. With zero, opening
    /// a store fails if another process writes to it.
    pub time: Option<Duration>,
    /// Flag that ends the waiting, for example because the user interrupts the command.
    pub stop: Option<Arc<AtomicBool>>,
    /// Tells the user about the waiting. Without it, there is a log message.
    pub notice: Option<WaitNotice>,
}

impl WaitLimit {
    /// Does not wait for other writers.
    #[must_use]
    pub fn none() -> Self {
        Self {
            time: Some(Duration::ZERO),
            ..Self::default()
        }
    }

    /// Returns false if the time is too short for a turn of another writer.
    pub(crate) fn allows_turns(&self) -> bool {
        self.time.is_none_or(|time| time > IN_USE_TIMEOUT)
    }

    /// Returns true if a writer that began to wait at `began` must give up. The lock changed hands at `moved`.
    pub(crate) fn is_over(&self, began: Instant, moved: Instant) -> bool {
        let is_late = match self.time {
            Some(time) => began.elapsed() >= time.max(IN_USE_TIMEOUT),
            None => moved.elapsed() >= STALLED_TIMEOUT,
        };
        let is_stopped = |stop: &Arc<AtomicBool>| stop.load(Ordering::Relaxed);
        is_late || self.stop.as_ref().is_some_and(is_stopped)
    }
}

/// Takes the lock for writing. Calls `on_wait` once if another process writes.
///
/// # Errors
/// Fails with [`StoreError::InUse`] if the lock is not free within `limit`.
pub(crate) fn take_lock(
    home: &Path,
    purpose: &str,
    disk: &Disk,
    limit: &WaitLimit,
    on_wait: impl FnOnce(&StoreError),
) -> Result<Lock, StoreError> {
    let began = Instant::now();
    let mut moved = began;
    let mut on_wait = Some(on_wait);
    loop {
        let in_use = match Lock::take(home, purpose, disk) {
            Err(in_use @ StoreError::InUse { .. }) => in_use,
            taken => return taken,
        };
        let passed = if limit.allows_turns() {
            let on_queued = || {
                if let Some(on_wait) = on_wait.take() {
                    on_wait(&in_use);
                }
            };
            let is_over = || limit.is_over(began, moved);
            let waited = Client::connect(home)
                .map(|holder| holder.wait_for_lock(began.elapsed(), on_queued, is_over));
            match waited {
                Some(Waited::Passed(file)) => Some(file),
                Some(Waited::Moved) => {
                    moved = Instant::now();
                    None
                }
                Some(Waited::Failed) | None => None,
            }
        } else {
            request_lock(home)
        };
        if let Some(file) = passed {
            match Lock::adopt(file, home, purpose, disk) {
                Err(StoreError::InUse { .. }) => {}
                adopted => return adopted,
            }
        }
        if limit.is_over(began, moved) {
            return Err(in_use);
        }
        thread::sleep(RETRY_INTERVAL);
    }
}
