//! Clock for the Bitswap engine.

use std::time::Instant;

use jiff::tz::TimeZone;
use snapshot::clock;

use protocol::bitswap::Now;

/// Measures the time since its creation, and the minute of the day. Clones have the same starting time.
#[derive(Clone, Debug)]
pub(super) struct Clock {
    started: Instant,
    minutes_since_epoch: u64,
    minute_of_day: u16,
}

impl Clock {
    pub(super) fn start() -> Self {
        Self {
            started: Instant::now(),
            minutes_since_epoch: 0,
            minute_of_day: 0,
        }
    }

    pub(super) fn now(&mut self) -> Now {
        Now {
            elapsed: self.started.elapsed(),
            minute_of_day: self.minute_of_day(),
        }
    }

    /// Returns the starting time of `Now::elapsed`.
    pub(super) fn started(&self) -> Instant {
        self.started
    }

    /// Returns the local time of day in minutes, 0 to 1439. Looks up the time zone at most once a minute.
    fn minute_of_day(&mut self) -> u16 {
        let now = clock::now();
        let minutes = now.as_second().unsigned_abs() / 60;
        if minutes != self.minutes_since_epoch {
            let now = now.to_zoned(TimeZone::system());
            let minute = i16::from(now.hour()) * 60 + i16::from(now.minute());
            self.minute_of_day = minute.unsigned_abs();
            self.minutes_since_epoch = minutes;
        }
        self.minute_of_day
    }
}
