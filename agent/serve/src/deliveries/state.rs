//! Keeps the state of a running server at its holders up to date.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use crossbeam_channel::{Receiver, Sender, bounded};
use delivery::{
    DeliveryError, rollback,
    state::{self, Extent},
};
use holders::copies::Caller;
use snapshot::{home::Home, progress::Progress};

/// Interval for changes that nobody waits for, such as receipts. It doubles with each failure.
const INTERVAL: Duration = Duration::from_secs(5 * 60);
const INTERVAL_MAX: Duration = Duration::from_secs(60 * 60);
/// Maximum time that an answer waits for the holders.
const WAIT_MAX: Duration = Duration::from_secs(5);
const WAITING_MAX: usize = 64;

/// Handle of the thread that sends the state. One update serves all requests that wait.
#[derive(Clone)]
pub(crate) struct StateSender {
    /// The thread drops each of these senders when the holders have the state.
    requests: Sender<Sender<()>>,
    is_failing: Arc<AtomicBool>,
}

impl StateSender {
    pub(crate) fn spawn(server: PathBuf, session: [u8; 16]) -> Self {
        let (requests, queue) = bounded(WAITING_MAX);
        let sender = Self {
            requests,
            is_failing: Arc::default(),
        };
        let shared = sender.clone();
        thread::spawn(move || shared.run(&server, session, &queue));
        sender
    }

    /// Sends the changes so far. Blocks until they have arrived, unless a holder is slow or was failing.
    pub(crate) fn flush(&self) {
        let (done, wait) = bounded(0);
        // With a full queue, another update follows anyway.
        if self.requests.try_send(done).is_ok() && !self.is_failing.load(Ordering::Relaxed) {
            let _ = wait.recv_timeout(WAIT_MAX);
        }
    }

    fn run(&self, server: &Path, session: [u8; 16], queue: &Receiver<Sender<()>>) {
        let mut interval = INTERVAL;
        let mut tried = None;
        loop {
            let first = queue.recv_timeout(interval).ok();
            let waiting: Vec<_> = first
                .into_iter()
                .chain(queue.try_iter().take(WAITING_MAX))
                .collect();
            let stamp = state::stamp(server);
            // A request can have changed a token after its entry was sent. A failing holder gets only news and retries.
            let is_forced = if self.is_failing.load(Ordering::Relaxed) {
                waiting.is_empty()
            } else {
                !waiting.is_empty()
            };
            if stamp == tried && !is_forced {
                continue;
            }
            tried = stamp;
            let is_sent = send(server, session).unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot copy the state of the server");
                false
            });
            self.is_failing.store(!is_sent, Ordering::Relaxed);
            interval = if is_sent {
                INTERVAL
            } else {
                INTERVAL_MAX.min(2 * interval)
            };
        }
    }
}

/// Returns true if each holder has the state.
fn send(server: &Path, session: [u8; 16]) -> Result<bool, DeliveryError> {
    let caller = Caller {
        home: &Home::open(server)?,
        session,
        actor: None,
        environment: &rollback::environment(),
        progress: &Progress::default(),
    };
    let failures = state::save(caller, Extent::Changes)?;
    for (holder, error) in &failures {
        tracing::warn!(%holder, error, "cannot copy the state of the server");
    }
    Ok(failures.is_empty())
}
