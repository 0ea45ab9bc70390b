//! Shared rate limits for all block transfers, over Bitswap and HTTP.

use std::time::Duration;

use super::clock::Clock;
use protocol::bitswap::{Rates, Schedule, SharedBucket};

/// Rate limits of both directions.
#[derive(Clone, Debug)]
pub struct Budgets {
    pub upload: Budget,
    pub download: Budget,
    pub(super) clock: Clock,
}

/// Rate limit of one direction, for transfers other than Bitswap. Clones share a token bucket with each other
/// and with the engine.
#[derive(Clone, Debug)]
pub struct Budget {
    pub(super) bucket: SharedBucket,
    schedule: Schedule,
    clock: Clock,
}

impl Budgets {
    /// Returns the budgets for the total rates of all peers.
    pub fn new(rates: &Rates) -> Self {
        let clock = Clock::start();
        let budget = |schedule: &Schedule| Budget {
            bucket: SharedBucket::default(),
            schedule: schedule.clone(),
            clock: clock.clone(),
        };
        Self {
            upload: budget(&rates.upload),
            download: budget(&rates.download),
            clock: clock.clone(),
        }
    }
}

impl Budget {
    /// Returns `Ok` if a transfer is allowed now, or the time to wait before asking again.
    pub fn check(&mut self) -> Result<(), Duration> {
        let now = self.clock.now();
        let opens = self.bucket.check(&self.schedule, now);
        opens.map_err(|at| at.saturating_sub(now.elapsed))
    }

    /// Counts transferred bytes.
    pub fn draw(&self, bytes: u64) {
        self.bucket.draw(bytes);
    }

    /// Puts back counted bytes that were not transferred.
    pub fn refund(&self, bytes: u64) {
        self.bucket.refund(bytes);
    }
}
