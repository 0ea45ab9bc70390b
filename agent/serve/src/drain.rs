//! The time between SIGTERM and the end of a server. With a shared state, its work must end or go to other servers in it.

use std::{
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

/// Steps of a drain, with their seconds after the signal. Kubernetes kills a container after 30.
#[derive(Clone, Copy)]
pub(crate) enum Step {
    /// Until then, a balancer can notice that the server is not ready.
    StopListening = 2,
    InterruptJobs = 6,
    KillJobs = 14,
    GiveUp = 18,
}

#[derive(Default)]
pub(crate) struct Drain {
    began: OnceLock<Instant>,
    /// Each request and each job has a clone.
    work: Arc<()>,
}

impl Drain {
    pub(crate) fn begin(&self) {
        self.began.get_or_init(Instant::now);
    }

    pub(crate) fn has_begun(&self) -> bool {
        self.began.get().is_some()
    }

    pub(crate) fn has_reached(&self, step: Step) -> bool {
        self.began
            .get()
            .is_some_and(|began| began.elapsed() >= Duration::from_secs(step as u64))
    }

    /// Makes a drain wait until the result is dropped.
    pub(crate) fn hold(&self) -> Arc<()> {
        self.work.clone()
    }

    pub(crate) fn is_idle(&self) -> bool {
        Arc::strong_count(&self.work) == 1
    }
}
