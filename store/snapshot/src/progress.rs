//! Progress counters for running operations, and a flag to stop them.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

/// Progress of one operation, shared by its threads and the code that displays it.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    /// Bytes read from sources (export) or from blocks (import and verify).
    pub bytes_read: Arc<AtomicU64>,
    /// Bytes of unchanged units, which an export did not read.
    pub bytes_skipped: Arc<AtomicU64>,
    /// Bytes of sealed segments (export) or of restored content (import).
    pub bytes_written: Arc<AtomicU64>,
    /// Total number of bytes to read; 0 until it is known.
    pub bytes_total: Arc<AtomicU64>,
    /// Number of files and directories that an export has found.
    pub entries: Arc<AtomicU64>,
    /// Stops the operation when set to true.
    pub stop: Arc<AtomicBool>,
}

impl Progress {
    /// Sets all counters to zero, before the next operation.
    pub fn reset(&self) {
        let counters = [
            &self.bytes_read,
            &self.bytes_skipped,
            &self.bytes_written,
            &self.bytes_total,
            &self.entries,
        ];
        for counter in counters {
            counter.store(0, Ordering::Relaxed);
        }
    }

    /// Returns new counters with the same stop switch, for work that is not part of the total.
    #[must_use]
    pub fn uncounted(&self) -> Self {
        Self {
            stop: self.stop.clone(),
            ..Self::default()
        }
    }
}
