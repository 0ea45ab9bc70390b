//! The only writes to a [paused](hosted) log, after the operator has confirmed its restore.

use super::{Event, OwnLog};
use crate::{LogError, hosted};

impl OwnLog<'_> {
    /// Publishes entries that have come back without their checkpoint.
    pub fn publish_returned(&self, now_ms: u64) -> Result<(), LogError> {
        match self.record_while_paused(now_ms, &[]) {
            Err(LogError::NoKey { .. }) => Ok(()),
            published => published,
        }
    }

    /// Appends entries, and only then ends the pause, so that no other entry can precede them.
    pub fn resume(&self, now_ms: u64, events: &[Event]) -> Result<(), LogError> {
        let recorded = self.record_while_paused(now_ms, events);
        // If returned entries have changed the key, the pause must not prevent its recovery.
        if matches!(recorded, Ok(()) | Err(LogError::NoKey { .. })) {
            hosted::end_pause(self.home.path())?;
        }
        recorded
    }

    fn record_while_paused(&self, now_ms: u64, events: &[Event]) -> Result<(), LogError> {
        let log = Self {
            ignores_pause: true,
            ..*self
        };
        log.record(now_ms, events).map(drop)
    }
}
