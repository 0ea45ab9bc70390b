//! Formats times for people, in the time zone of this machine.

use jiff::{Timestamp, tz::TimeZone};

/// Formats a time without seconds, such as `2026-12-24 18:00`.
pub fn local_time(time: Timestamp, zone: &TimeZone) -> String {
    let time = time.to_zoned(zone.clone());
    time.strftime("%Y-%m-%d %H:%M").to_string()
}

/// Formats the date of a time in UTC.
#[must_use]
pub fn day(time: Timestamp) -> String {
    time.strftime("%F").to_string()
}

/// Formats a time in RFC 3339, without a fraction.
#[must_use]
pub fn in_seconds(time: Timestamp) -> String {
    format!("{time:.0}")
}

/// Formats the time of a file, in seconds since 1970. Times beyond the calendar are printed as numbers.
pub fn file_time(seconds: i64) -> String {
    match Timestamp::from_second(seconds) {
        Ok(time) => local_time(time, &TimeZone::system()),
        Err(_) => seconds.to_string(),
    }
}

/// Formats the time of a file for scripts: RFC 3339 in UTC.
pub fn iso_time(seconds: i64, nanos: u32) -> String {
    let time = Timestamp::from_second(seconds).and_then(|time| {
        let fraction = jiff::SignedDuration::new(0, i32::try_from(nanos).unwrap_or_default());
        time.checked_add(fraction)
    });
    time.map_or_else(|_| seconds.to_string(), |time| time.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prints_file_times_beyond_the_calendar_as_numbers() {
        assert_eq!(iso_time(-1, 500_000_000), "1969-12-31T23:59:59.5Z");
        assert_eq!(iso_time(i64::MAX, 0), i64::MAX.to_string());
        assert_eq!(file_time(i64::MIN), i64::MIN.to_string());
    }
}
