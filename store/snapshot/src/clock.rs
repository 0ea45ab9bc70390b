//! The wall clock, limited to the years 1970 to 9999.
//!
//! A machine without a battery or with a damaged clock can show any time. Formats and libraries refuse times beyond
//! these years, so every caller that records or prints the current time reads it here.

use std::{
    sync::OnceLock,
    time::{Duration, SystemTime},
};

use jiff::{SignedDuration, Timestamp};
use rustls::{pki_types::UnixTime, time_provider::TimeProvider};

/// The last whole second that jiff represents, so that its milliseconds and nanoseconds are representable too.
const LATEST: Timestamp = Timestamp::constant(253_402_207_200, 0);

/// Difference between two clocks, or step of one, that is not suspicious.
pub const TOLERANCE: SignedDuration = SignedDuration::from_mins(10);

static LEAD: OnceLock<Duration> = OnceLock::new();

/// Puts the clock of this process ahead, so that a demo can show several nights. Only the first call counts.
pub fn set_lead(lead: Duration) {
    let _ = LEAD.set(lead);
}

/// Returns the current time, or the nearest one between 1970 and 9999.
#[must_use]
pub fn now() -> Timestamp {
    let time = SystemTime::now();
    limited((LEAD.get().and_then(|lead| time.checked_add(*lead))).unwrap_or(time))
}

/// Returns [`now`] in milliseconds since 1970.
#[must_use]
pub fn now_ms() -> u64 {
    now().as_millisecond().unsigned_abs()
}

/// Returns the number of days since 1970, in UTC.
#[must_use]
pub fn today() -> u32 {
    u32::try_from(now().as_second() / (24 * 60 * 60)).unwrap_or_default()
}

/// Returns [`now`] in hours since 1970.
#[must_use]
pub fn now_hour() -> u32 {
    u32::try_from(now_ms() / 3_600_000).unwrap_or(u32::MAX)
}

/// Returns [`now`] in RFC 3339, in UTC with whole seconds.
#[must_use]
pub fn now_text() -> String {
    now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// Returns true if `time` is later than `other` by more than clocks usually differ.
#[must_use]
pub fn is_ahead(time: Timestamp, other: Timestamp) -> bool {
    time.duration_since(other) > TOLERANCE
}

/// Returns true if a clock that showed `before`, then `ahead`, and now `time` between them, was more likely wrong then than now.
pub(crate) fn has_returned(before_ms: i64, time_ms: i64, ahead_ms: i64) -> bool {
    time_ms.abs_diff(before_ms) < ahead_ms.abs_diff(time_ms)
}

/// Returns true if the clock shows a time that libraries with unsigned times cannot handle.
pub fn is_before_1970() -> bool {
    SystemTime::now() < SystemTime::UNIX_EPOCH
}

/// Error for a time at which hyper and lettre panic.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error(
    "the system clock shows a year before 1970 or after 9999, for which HTTP and e-mail have no date"
)]
pub struct NoHttpDate;

/// Checks that the current time can be written in the header `Date`.
pub fn check_http_date() -> Result<(), NoHttpDate> {
    let year_10000 = SystemTime::UNIX_EPOCH + Duration::from_secs(253_402_300_800);
    match (SystemTime::UNIX_EPOCH..year_10000).contains(&SystemTime::now()) {
        true => Ok(()),
        false => Err(NoHttpDate),
    }
}

/// Provides [`now`] to rustls.
#[derive(Debug)]
pub struct TlsClock;

impl TimeProvider for TlsClock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(
            now().as_duration().unsigned_abs(),
        ))
    }
}

fn limited(time: SystemTime) -> Timestamp {
    if time < SystemTime::UNIX_EPOCH {
        return Timestamp::UNIX_EPOCH;
    }
    Timestamp::try_from(time).map_or(LATEST, |time| time.min(LATEST))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_beyond_the_years_1970_to_9999_are_limited() {
        let epoch = SystemTime::UNIX_EPOCH;
        let year = Duration::from_secs(365 * 86_400);
        for (time, expected) in [
            (epoch - 20_000 * year, "1970-01-01T00:00:00Z"),
            (epoch - year, "1970-01-01T00:00:00Z"),
            (epoch - Duration::from_nanos(1), "1970-01-01T00:00:00Z"),
            (epoch + year, "1971-01-01T00:00:00Z"),
            (epoch + 9_000 * year, "9999-12-30T22:00:00Z"),
            (epoch + 1_000_000 * year, "9999-12-30T22:00:00Z"),
        ] {
            assert_eq!(limited(time).to_string(), expected);
        }
    }
}
