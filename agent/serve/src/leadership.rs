//! Chooses the one server of a shared state that watches the homes and sends the alerts.

use std::{
    path::PathBuf,
    sync::{
        Mutex, OnceLock, PoisonError, RwLock, RwLockReadGuard,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use store::backing::{self, Access, Lease, Wait};

const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Time for which a stopping leader waits for its duties.
const RESIGN_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The leader keeps its lease until its session ends.
#[derive(Default)]
pub(crate) struct Leadership {
    /// Name of the lease. A server with a disk needs none.
    path: Option<PathBuf>,
    lease: OnceLock<Lease>,
    last_attempt: Mutex<Option<Instant>>,
    has_resigned: AtomicBool,
    duties: RwLock<()>,
}

impl Leadership {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self {
            path: backing::of(&path).map(|_| path),
            ..Self::default()
        }
    }

    pub(crate) fn is_held(&self) -> bool {
        let Some(path) = &self.path else {
            return true;
        };
        if self.has_resigned.load(Ordering::SeqCst) {
            return false;
        }
        if let Ok(mut last) = self.last_attempt.try_lock()
            && self.lease.get().is_none()
            && last.is_none_or(|time| time.elapsed() >= RETRY_INTERVAL)
        {
            match backing::lease(path, Access::Exclusive, Wait::Never) {
                Ok(Some(lease)) => {
                    tracing::info!("this server now watches the homes and sends the alerts");
                    let _ = self.lease.set(lease);
                }
                Ok(None) => {}
                Err(error) => tracing::error!(%error, "cannot ask for the lead"),
            }
            *last = Some(Instant::now());
        }
        self.lease.get().is_some()
    }

    /// Begins work that the next leader would repeat if it were interrupted. Returns `None` unless this server leads.
    pub(crate) fn begin_duty(&self) -> Option<RwLockReadGuard<'_, ()>> {
        let duty = self.duties.read().unwrap_or_else(PoisonError::into_inner);
        self.is_held().then_some(duty)
    }

    /// Lets no further duty begin, and waits a short time for the running ones.
    pub(crate) fn resign(&self) {
        self.has_resigned.store(true, Ordering::SeqCst);
        let deadline = Instant::now() + RESIGN_TIMEOUT;
        while self.lease.get().is_some()
            && self.duties.try_write().is_err()
            && Instant::now() < deadline
        {
            thread::sleep(POLL_INTERVAL);
        }
    }
}
