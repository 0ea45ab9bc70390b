//! Threads of the agent that do some work at intervals.

use std::{
    sync::atomic::Ordering,
    thread::{self, JoinHandle},
    time::Duration,
};

use crossbeam_channel::{RecvTimeoutError, Sender, bounded};
use holders::copies::{Caller, CopyError, Environment};
use network::lock::StartError;
use snapshot::{home::Home, progress::Progress};
use tlog::LogError;

use super::DaemonError;

/// Minimum time between a failure and the next attempt.
const RETRY_DELAY: Duration = Duration::from_secs(30);

/// Running thread. Dropping this interrupts its work, and waits for its end.
#[derive(Debug)]
pub(super) struct Periodic {
    stop: Option<Sender<()>>,
    progress: Progress,
    thread: Option<JoinHandle<()>>,
}

impl Periodic {
    /// Calls `work` at once, and again after each `interval`. `what` follows "cannot" in the warning of a failure.
    pub(super) fn start(
        what: &'static str,
        (home, session, environment): (&Home, [u8; 16], &Environment),
        interval: Duration,
        mut work: impl FnMut(Caller<'_>) -> Result<(), CopyError> + Send + 'static,
    ) -> Result<Self, DaemonError> {
        let home = Home::open(home.path()).map_err(LogError::Key)?;
        let (progress, environment) = (Progress::default(), environment.clone());
        let (stop, stopped) = bounded(0);
        let watched = progress.clone();
        let run = move || {
            let caller = Caller {
                home: &home,
                session,
                actor: None,
                environment: &environment,
                progress: &watched,
            };
            loop {
                let delay = match work(caller) {
                    Err(error) if caller.stop_if_interrupted().is_ok() => {
                        tracing::warn!(error = &error as &dyn std::error::Error, "cannot {what}");
                        interval.max(RETRY_DELAY)
                    }
                    _ => interval,
                };
                if stopped.recv_timeout(delay) != Err(RecvTimeoutError::Timeout) {
                    return;
                }
            }
        };
        let thread = thread::Builder::new().name(what.to_owned()).spawn(run);
        Ok(Self {
            stop: Some(stop),
            progress,
            thread: Some(thread.map_err(StartError::Threads)?),
        })
    }
}

impl Drop for Periodic {
    fn drop(&mut self) {
        self.progress.stop.store(true, Ordering::Relaxed);
        drop(self.stop.take());
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("a thread of the agent panicked");
        }
    }
}
