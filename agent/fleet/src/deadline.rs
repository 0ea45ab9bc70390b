//! Makes sure that a server ends after a signal, also if the database does not answer or the session is lost.

use std::{
    io::{self, Read},
    sync::{Arc, Once, OnceLock},
    thread,
    time::{Duration, Instant},
};

use system::signals;

use crate::restart;

/// Time for the drain and the last commit. Kubernetes kills a container after 30 s.
const STOP_TIMEOUT: Duration = Duration::from_secs(23);

/// Time after which optional work must end, so that the server exits by itself.
const TIDYING_TIMEOUT: Duration = Duration::from_secs(21);

static SIGNALLED: OnceLock<Instant> = OnceLock::new();

/// Watches for signals. Until the caller completes the result, a signal ends the process at once.
pub(crate) fn watch() -> io::Result<Arc<Once>> {
    let mut signals = signals::stream()?;
    let opening = Arc::new(Once::new());
    let shared = opening.clone();
    thread::spawn(move || {
        // The other end stays open, so only a signal ends this.
        let _ = signals.read_exact(&mut [0]);
        SIGNALLED.get_or_init(Instant::now);
        if !shared.is_completed() {
            restart::fail("the server was stopped before it had opened the state");
        }
        thread::sleep(STOP_TIMEOUT);
        // The cache stays for the next process to delete: a commit could take missing files for changes.
        restart::fail(
            "the server could not end its session in time; other servers take over when it expires",
        );
    });
    Ok(opening)
}

pub(crate) fn is_stopping() -> bool {
    SIGNALLED.get().is_some()
}

pub(crate) fn has_time_to_tidy() -> bool {
    SIGNALLED
        .get()
        .is_none_or(|time| time.elapsed() < TIDYING_TIMEOUT)
}
