//! Stops work that takes too long. Unlike after an interruption, the session can go on.

use std::{sync::atomic::Ordering, thread, time::Duration};

use crossbeam_channel::{RecvTimeoutError, bounded};

use super::Session;
use crate::{Error, input::TimeLimit};

impl Session {
    /// Calls `work`, and stops its queries and its workers when the time has passed.
    pub fn limit_time<T>(
        &self,
        limit: Duration,
        work: impl FnOnce() -> Result<T, Error>,
    ) -> Result<T, Error> {
        let flags = [&self.is_overdue, &*self.progress.stop];
        let outcome = thread::scope(|scope| {
            let (_running, ended) = bounded::<()>(0);
            scope.spawn(move || {
                if ended.recv_timeout(limit) == Err(RecvTimeoutError::Timeout) {
                    for flag in flags {
                        flag.store(true, Ordering::SeqCst);
                    }
                }
            });
            work()
        });
        if !self.is_overdue.swap(false, Ordering::SeqCst) {
            return outcome;
        }
        // A signal sets this flag after the other one, so none is lost.
        self.progress.stop.swap(false, Ordering::SeqCst);
        self.stop_if_interrupted()?;
        outcome.map_err(|error| {
            Error::failed(format!(
                "the work took longer than {}, and was stopped ({error})",
                TimeLimit(limit)
            ))
            .with_hint("look for a lock in the database, or a server that does not answer")
        })
    }

    /// Fails after an interruption, and when the time of [`Session::limit_time`] has passed.
    pub fn stop_if_overdue(&self) -> Result<(), Error> {
        self.stop_if_interrupted()?;
        if self.is_overdue.load(Ordering::Relaxed) {
            return Err(Error::failed("some tenants were not finished"));
        }
        Ok(())
    }
}
