//! Pauses between the reads of a long answer.
//!
//! A server sends rows in packets of a few kilobytes. Waking up for each of them costs both sides more than copying it.

use std::time::Duration;

/// Number of bytes of an answer that are read without a pause.
const LONG_SIZE: usize = 256 << 10;
/// Number of bytes that should arrive during a pause. A socket holds over twice as many, so the server need not wait.
const BURST_SIZE: usize = 64 << 10;
const PAUSE_STEP: Duration = Duration::from_micros(50);
const PAUSE_MAX: Duration = Duration::from_millis(1);

#[derive(Default)]
pub(super) struct Pace {
    answer_size: usize,
    /// Number of bytes since the socket was last empty.
    burst_size: usize,
    pause: Duration,
}

impl Pace {
    pub(super) fn begin_answer(&mut self) {
        self.answer_size = 0;
    }

    pub(super) fn count(&mut self, size: usize) {
        self.answer_size = self.answer_size.saturating_add(size);
        self.burst_size = self.burst_size.saturating_add(size);
    }

    /// Returns the time to sleep now that the socket is empty, or `None` to wait for its next byte.
    pub(super) fn pause(&mut self) -> Option<Duration> {
        self.pause = match std::mem::take(&mut self.burst_size) {
            _ if self.answer_size < LONG_SIZE => return None,
            0 => return None,
            1..BURST_SIZE => PAUSE_MAX.min(self.pause + PAUSE_STEP),
            _ => self.pause.saturating_sub(PAUSE_STEP),
        };
        Some(self.pause)
    }
}
