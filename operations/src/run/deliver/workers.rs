//! Works on several tenants at once, and hands the results to the thread of the command.

use std::{
    num::NonZero,
    sync::atomic::{AtomicUsize, Ordering},
    thread,
    time::Duration,
};

use crossbeam_channel::{RecvTimeoutError, bounded};

use crate::{Error, Session, session::TenantSessions};

/// Workers for each core. A small tenant spends most of its time waiting for the disk.
const WORKERS_PER_CORE: usize = 2;
/// Maximum number of workers. Each has an open store, and the threads and buffers of an export.
const WORKERS_MAX: usize = 16;
/// Interval for checking whether the command was interrupted.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Calls `work` with each number below `count` on other threads, and `on_result` with the results on this one.
///
/// If the command is interrupted, or `on_result` fails, interrupts the running work, and begins no more.
pub(super) fn run<T: Send>(
    session: &Session,
    count: usize,
    work: impl Fn(&TenantSessions, usize) -> T + Sync,
    mut on_result: impl FnMut(T) -> Result<(), Error>,
) -> Result<(), Error> {
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let workers = (cores * WORKERS_PER_CORE).min(WORKERS_MAX).min(count);
    let (sessions, next, work) = (&TenantSessions::of(session), &AtomicUsize::new(0), &work);
    thread::scope(|scope| {
        let (sender, results) = bounded(workers);
        for sender in vec![sender; workers] {
            scope.spawn(move || {
                loop {
                    let position = next.fetch_add(1, Ordering::Relaxed);
                    let is_over = position >= count || sessions.is_interrupted();
                    if is_over || sender.send(work(sessions, position)).is_err() {
                        return;
                    }
                }
            });
        }
        let mut outcome = Ok(());
        loop {
            outcome = outcome.and_then(|()| session.stop_if_interrupted());
            if outcome.is_err() {
                sessions.interrupt();
            }
            match results.recv_timeout(POLL_INTERVAL) {
                Ok(result) => outcome = outcome.and_then(|()| on_result(result)),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return outcome,
            }
        }
    })
}
