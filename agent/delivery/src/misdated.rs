//! Finds a time for an entry whose date contradicts the order of its log.
//!
//! The operator gains nothing by a wrong date: it could have stated the new time, and each delivery still fills only one period.

/// Time by which dates may contradict each other, because clocks differ or are adjusted.
pub(crate) const CLOCK_SKEW_MS: u64 = 5 * 60 * 1000;
/// Number of later deliveries that count as evidence.
pub(crate) const LATER_MAX: usize = 200;

/// Times around an entry, in milliseconds since 1970.
pub(crate) struct Neighbours {
    /// Accepted time of the delivery or promise before it.
    pub(crate) base_ms: u64,
    /// Stated time of the delivery before it.
    pub(crate) previous_ms: Option<u64>,
    pub(crate) due_ms: u64,
    /// Stated times of the next [`LATER_MAX`] deliveries.
    pub(crate) later_ms: Vec<u64>,
    /// Time at which the log had all of its entries.
    pub(crate) end_ms: u64,
}

impl Neighbours {
    /// Returns the stated time, unless the neighbours contradict it.
    pub(crate) fn place(&self, stated_ms: u64) -> u64 {
        let placed = if self.end_ms < self.base_ms {
            None
        } else if stated_ms.saturating_add(CLOCK_SKEW_MS) < self.base_ms {
            self.place_early(stated_ms)
        } else if stated_ms > self.due_ms {
            self.place_late(stated_ms)
        } else {
            None
        };
        placed.unwrap_or(stated_ms)
    }

    fn place_early(&self, stated_ms: u64) -> Option<u64> {
        let next = self.later_ms.iter().find(|time| **time >= self.base_ms);
        // If the dates never return, the earlier clock was the wrong one.
        if next.is_none() && self.later_ms.len() == LATER_MAX {
            return None;
        }
        // A clock that stays wrong still measures the time between two deliveries.
        let passed_ms = self
            .previous_ms
            .and_then(|previous| stated_ms.checked_sub(previous));
        let time_ms = passed_ms.map_or(self.due_ms, |passed| self.base_ms.saturating_add(passed));
        Some(
            time_ms
                .min(self.end_ms)
                .min(next.copied().unwrap_or(u64::MAX)),
        )
    }

    fn place_late(&self, stated_ms: u64) -> Option<u64> {
        let before = self.base_ms..stated_ms.saturating_sub(CLOCK_SKEW_MS);
        let later = || self.later_ms.iter().copied();
        let first = later().position(|time| before.contains(&time));
        // One date that falls into an old gap must not outweigh all deliveries since that gap.
        let against = later().filter(|time| before.contains(time)).count();
        let is_wrong =
            before.contains(&self.end_ms) || first.is_some_and(|agreeing| agreeing < against);
        let limit_ms = first.map_or(self.end_ms, |first| self.later_ms[first]);
        is_wrong.then(|| self.due_ms.min(limit_ms).min(self.end_ms))
    }
}
