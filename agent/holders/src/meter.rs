//! Counts uploaded bytes, and keeps them within the limit of a holder.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use network::{
    node::{Budget, Budgets},
    web::LastProgress,
};
use protocol::bitswap::{Rates, ScheduleError};
use snapshot::progress::Progress;

/// Number of bytes between two looks at the limit.
pub(crate) const SLICE_SIZE: usize = 256 << 10;
const PAUSE_MAX: Duration = Duration::from_millis(100);

#[derive(Clone, Debug)]
pub(crate) struct Meter {
    budget: Budget,
    pub(crate) progress: Progress,
    pub(crate) last_progress: Arc<LastProgress>,
}

/// The user asked to stop.
pub(crate) struct Interrupted;

impl Meter {
    pub(crate) fn new(limit: Option<&str>, progress: &Progress) -> Result<Self, ScheduleError> {
        let upload = limit.map(str::parse).transpose()?;
        let rates = Rates {
            upload: upload.unwrap_or_default(),
            ..Rates::default()
        };
        Ok(Self {
            budget: Budgets::new(&rates).upload,
            progress: progress.clone(),
            last_progress: Arc::default(),
        })
    }

    /// Counts bytes that are about to be sent, or returns the time to wait before asking again.
    pub(crate) fn take(&self, bytes: usize) -> Result<(), Duration> {
        self.last_progress.update();
        self.budget
            .clone()
            .check()
            .map_err(|wait| wait.min(PAUSE_MAX))?;
        self.budget.draw(bytes as u64);
        self.progress
            .bytes_read
            .fetch_add(bytes as u64, Ordering::Relaxed);
        Ok(())
    }

    /// As [`take`](Self::take), but blocks the thread until the limit allows the bytes.
    pub(crate) fn wait(&self, bytes: usize) -> Result<(), Interrupted> {
        while !self.progress.stop.load(Ordering::Relaxed) {
            match self.take(bytes) {
                Ok(()) => return Ok(()),
                Err(wait) => std::thread::sleep(wait),
            }
        }
        Err(Interrupted)
    }
}
