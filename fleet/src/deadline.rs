//! Makes sure that a server ends after a signal, also if the database does not answer or the session is lost.

use std::{
    io,
    sync::{
        Arc, Once,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    thread,
    time::Duration,
};

use signal_hook::{
    consts::{SIGHUP, SIGINT, SIGTERM},
    iterator::Signals,
};

use crate::restart;

/// Time for the drain and the last commit. Kubernetes kills a container after 30 s.
const STOP_TIMEOUT: Duration = Duration::from_secs(23);

static IS_STOPPING: AtomicBool = AtomicBool::new(false);

/// Watches for signals. Until the caller completes the result, a signal ends the process at once.
pub(crate) fn watch() -> io::Result<Arc<Once>> {
    let mut signals = Signals::new([SIGINT, SIGTERM, SIGHUP])?;
    let opening = Arc::new(Once::new());
    let shared = opening.clone();
    thread::spawn(move || {
        signals.forever().next();
        IS_STOPPING.store(true, SeqCst);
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
    IS_STOPPING.load(SeqCst)
}
