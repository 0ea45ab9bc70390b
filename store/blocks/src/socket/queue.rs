//! Queue of writers that wait for the lock.

use std::{
    sync::{Condvar, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use system::{
    locks,
    sockets::{self, waiting::is_readable},
};

use super::message::{Response, send};
use crate::lock::Lock;

/// Maximum number of waiting writers. Further ones are disconnected, and try again.
const WRITERS_MAX: usize = 64;

/// Writers of other processes that wait until this process passes the lock on.
#[derive(Debug, Default)]
pub(crate) struct WriterQueue {
    state: Mutex<QueueState>,
    /// Notified when a writer is added, and when the queue is closed.
    changed: Condvar,
}

#[derive(Debug, Default)]
struct QueueState {
    writers: Vec<WaitingWriter>,
    is_closed: bool,
}

#[derive(Debug)]
struct WaitingWriter {
    connection: sockets::Stream,
    /// Start of the waiting, including the time at earlier holders of the lock.
    since: Instant,
}

impl WriterQueue {
    fn lock(&self) -> MutexGuard<'_, QueueState> {
        self.state.lock().expect("no panic while it is held")
    }

    /// Adds a writer that has already waited for some time.
    pub(super) fn add(&self, connection: sockets::Stream, waited: Duration) {
        let now = Instant::now();
        let since = now.checked_sub(waited).unwrap_or(now);
        let mut state = self.lock();
        if state.writers.len() < WRITERS_MAX {
            state.writers.push(WaitingWriter { connection, since });
            self.changed.notify_all();
        }
    }

    /// Returns true if a writer waits. Removes those that have given up.
    pub(crate) fn has_writers(&self) -> bool {
        let mut state = self.lock();
        state.writers.retain(|writer| is_open(&writer.connection));
        !state.writers.is_empty()
    }

    /// Blocks until a writer waits. Returns false if the queue is closed.
    pub(crate) fn wait_for_writer(&self) -> bool {
        let is_empty = |state: &mut QueueState| !state.is_closed && state.writers.is_empty();
        let state = self.changed.wait_while(self.lock(), is_empty);
        !state.expect("no panic while it is held").is_closed
    }

    /// Returns true as soon as the queue is closed, or false after `timeout`.
    pub(crate) fn closes_within(&self, timeout: Duration) -> bool {
        let is_open = |state: &mut QueueState| !state.is_closed;
        let waited = (self.changed).wait_timeout_while(self.lock(), timeout, is_open);
        waited.expect("no panic while it is held").0.is_closed
    }

    /// Ends the calls of [`WriterQueue::wait_for_writer`] and [`WriterQueue::closes_within`].
    pub(crate) fn close(&self) {
        self.lock().is_closed = true;
        self.changed.notify_all();
    }

    /// Passes the lock to the writer that has waited longest, and disconnects the others, which connect to the next
    /// holder. Releases the lock if no writer waits.
    pub(crate) fn pass(&self, lock: Lock) {
        let mut writers = std::mem::take(&mut self.lock().writers);
        if writers.is_empty() {
            return;
        }
        writers.sort_by_key(|writer| writer.since);
        let Some(file) = lock.into_file() else {
            return;
        };
        for writer in &mut writers {
            let connection = &mut writer.connection;
            let sent = send(connection, &Response::LockPassed.encode())
                .and_then(|()| locks::pass(connection, &file));
            match sent {
                Ok(()) => return,
                Err(e) => tracing::debug!(error = %e, "a waiting writer has exited"),
            }
        }
        locks::unlock(&file);
    }
}

/// Returns false if the waiting process has closed the connection. It sends nothing while it waits.
fn is_open(connection: &sockets::Stream) -> bool {
    !is_readable(connection, Duration::ZERO)
}
