//! Compares times of creation, also after a migration has changed their type or their spelling.

use jiff::{Timestamp, civil::DateTime, tz::Offset};
use serde::{Deserialize, Serialize};

const SECOND_US: i128 = 1_000_000;
const DAY_US: i128 = 86_400 * SECOND_US;
/// Each time zone differs from UTC by a multiple of this.
const ZONE_STEP_US: i128 = 900 * SECOND_US;
const ZONE_MAX_US: i128 = 56 * ZONE_STEP_US;
/// Tolerated difference between the clocks of the application and the server.
const SKEW_US: i128 = 300 * SECOND_US;
/// A value further in the future is a placeholder, or a number such as 20240301100000.
const FUTURE_MAX_US: i128 = 36_500 * DAY_US;
/// Time within which a migration dates all rows.
pub(super) const MIGRATION_US: i128 = 600 * SECOND_US;
const JULIAN_DAY_OF_1970: f64 = 2_440_587.5;

/// Words for the event, and for its time, in names such as `created_at` and `DateJoined`.
const EVENTS: [&str; 10] = [
    "created",
    "creation",
    "create",
    "inserted",
    "insert",
    "added",
    "registered",
    "joined",
    "signup",
    "signedup",
];
const TIMES: [&str; 9] = [
    "at",
    "on",
    "date",
    "time",
    "datetime",
    "timestamp",
    "ts",
    "dt",
    "gmt",
];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Creation {
    text: String,
    sql_type: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Number,
    Date,
    Local,
    Zoned,
}

/// Returns true if a column with this name holds the time at which its row was created.
pub(super) fn is_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase().replace(['_', ' ', '-'], "");
    let name = name.trim_end_matches("utc").trim_end_matches("ms");
    let rest = |event: &&str| name.strip_prefix(*event).or(name.strip_suffix(*event));
    ["created", "creation", "ctime", "crdate"].contains(&name)
        || EVENTS
            .iter()
            .filter_map(rest)
            .any(|rest| TIMES.contains(&rest))
}

impl Creation {
    pub(crate) fn new(text: &str, sql_type: &str) -> Self {
        Self {
            text: text.trim().to_owned(),
            sql_type: sql_type.to_owned(),
        }
    }

    /// Returns true if this can be the same time as `earlier`, after rounding or a migration.
    pub(super) fn can_be(&self, earlier: &Self) -> bool {
        let has_new_type = self.sql_type != earlier.sql_type;
        let (Some((now, form)), Some((then, old_form))) = (self.parse(), earlier.parse()) else {
            return has_new_type || self.text == earlier.text;
        };
        let distance = (now - then).abs();
        if !has_new_type && form == old_form {
            // A column can lose digits, and an application can save a row with fewer.
            let is_rounded = |unit: &i128| now % unit == 0 && distance < *unit;
            return [1, 1000, SECOND_US].iter().any(is_rounded);
        }
        if form == Form::Date && old_form != Form::Date {
            return (-ZONE_MAX_US..DAY_US + ZONE_MAX_US).contains(&(then - now));
        }
        // The migration can have read the time in any zone.
        distance <= ZONE_MAX_US + SECOND_US && (distance + SECOND_US) % ZONE_STEP_US < 2 * SECOND_US
    }

    pub(super) fn is_after(&self, time_ms: u64) -> bool {
        self.parse()
            .is_some_and(|(time, _)| time > i128::from(time_ms) * 1000 + ZONE_MAX_US)
    }

    /// Returns true if this is later than a time in at least one time zone.
    pub(super) fn can_be_after(&self, time_ms: u64) -> bool {
        self.parse()
            .is_some_and(|(time, _)| time > i128::from(time_ms) * 1000 - ZONE_MAX_US)
    }

    /// Returns the earliest and the latest time that the value can mean, in milliseconds since 1970. Returns `None` for a
    /// placeholder such as 0.
    pub(crate) fn bounds_ms(&self, is_utc: bool) -> Option<[i128; 2]> {
        let (time, form) = self.parse().filter(|(time, _)| *time > 365 * DAY_US)?;
        let (zone, length) = match form {
            Form::Date => (ZONE_MAX_US, DAY_US),
            Form::Local if !is_utc => (ZONE_MAX_US, SECOND_US),
            _ => (0, SECOND_US),
        };
        Some([(time - zone) / 1000, (time + zone + length) / 1000])
    }

    /// Returns true if this is later than `limit_ms`, allowing for time zones and for clocks that differ.
    pub(super) fn is_late(&self, limit_ms: u64, now_ms: u64) -> bool {
        let Some((time, form)) = self.parse() else {
            return false;
        };
        let [limit, now] = [limit_ms, now_ms].map(|ms| i128::from(ms) * 1000);
        let tolerance = match form {
            // A time in the future is a local one, even if it claims a zone.
            _ if time > now + SECOND_US => ZONE_MAX_US + SKEW_US,
            Form::Date => ZONE_MAX_US + SKEW_US,
            // The time of an older row is unlikely to fall into so short a period by its zone.
            _ if now - limit < SKEW_US => 0,
            Form::Local => ZONE_MAX_US + SKEW_US,
            Form::Number | Form::Zoned => SKEW_US,
        };
        time > limit + tolerance && time < now + FUTURE_MAX_US
    }

    pub(super) fn time_us(&self) -> Option<i128> {
        self.parse().map(|(time, _)| time)
    }

    /// Returns microseconds since 1970. A time without a zone counts as UTC.
    fn parse(&self) -> Option<(i128, Form)> {
        if let Ok(number) = self.text.parse::<f64>() {
            let micros = match number.abs() {
                2e6..3e6 => (number - JULIAN_DAY_OF_1970) * 86_400e6,
                ..1e11 => number * 1e6,
                1e11..1e14 => number * 1e3,
                1e14..1e17 => number,
                _ => number / 1e3,
            };
            return Some(((micros.round() as i64).into(), Form::Number));
        }
        if let Ok(time) = self.text.parse::<Timestamp>() {
            return Some((time.as_microsecond().into(), Form::Zoned));
        }
        let local: DateTime = self.text.trim_end_matches(" UTC").parse().ok()?;
        let form = if self.text.contains(':') {
            Form::Local
        } else {
            Form::Date
        };
        Some((
            Offset::UTC
                .to_timestamp(local)
                .ok()?
                .as_microsecond()
                .into(),
            form,
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn migration_keeps_a_time_and_a_new_row_has_another() {
        let earlier = Creation::new("2024-03-01 10:00:00.25", "timestamp");
        for (text, sql_type, is_same) in [
            ("2024-03-01T10:00:00.250", "timestamp", true),
            ("2024-03-01 10:00:00", "timestamp", true),
            ("2024-03-01 04:30:00.25+00", "timestamptz", true),
            ("2024-03-01", "date", true),
            ("1709287200", "bigint", true),
            ("1709287200250", "bigint", true),
            ("2024-03-01 10:00:00.26", "timestamp", false),
            ("2024-03-01 11:00:00.25", "timestamp", false),
            ("2024-03-01 10:07:00+00", "timestamptz", false),
            ("2024-03-03", "date", false),
            ("1809287200", "bigint", false),
            ("soon", "timestamp", false),
        ] {
            assert_eq!(
                Creation::new(text, sql_type).can_be(&earlier),
                is_same,
                "{text}"
            );
        }
    }

    #[test]
    fn time_zone_makes_no_row_late() {
        // 2024-03-01 10:00:00 UTC
        let limit_ms = 1_709_287_200_000;
        for (text, minutes_since, is_late) in [
            ("2024-03-01 10:10:00+00", 2000, true),
            ("1709287800", 2000, true),
            ("2024-03-02 01:00:00", 2000, true),
            ("2024-03-03", 3000, true),
            ("2024-03-01 10:00:02", 1, true),
            ("2024-03-01 10:02:00+00", 2000, false),
            ("2024-03-01 18:59:00+09", 2000, false),
            ("2024-03-01 23:59:00", 2000, false),
            ("2024-03-02", 2000, false),
            ("2024-03-01 11:00:00", 1, false),
            ("2024-03-01 12:00:00+00", 1, false),
            ("20240301090000", 2000, false),
            ("soon", 2000, false),
        ] {
            let now_ms = limit_ms + minutes_since * 60_000;
            assert_eq!(
                Creation::new(text, "text").is_late(limit_ms, now_ms),
                is_late,
                "{text}"
            );
        }
    }

    #[test]
    fn only_names_of_a_time_of_creation_count() {
        for name in [
            "created",
            "createdAt",
            "date_joined",
            "inserted_at",
            "CreatedOnUtc",
        ] {
            assert!(is_name(name), "{name}");
        }
        for name in ["created_by", "updated_at", "registered", "token_created_at"] {
            assert!(!is_name(name), "{name}");
        }
    }
}
