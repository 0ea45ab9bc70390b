//! Starts of periods on the command line: a date, or an age such as `7d`.

use std::str::FromStr;

use jiff::{Timestamp, civil::Date, tz::TimeZone};

use super::{Age, age::AgeError};

#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Since {
    /// Midnight of this day.
    Date(Date),
    Age(Age),
}

impl Since {
    /// Returns the start of the period. An age beyond the range of the calendar includes everything.
    pub fn time(&self, now: Timestamp, zone: &TimeZone) -> Timestamp {
        let start = match self {
            Self::Date(date) => date.to_zoned(zone.clone()),
            Self::Age(age) => now.to_zoned(zone.clone()).checked_sub(age.0),
        };
        start.map_or(Timestamp::MIN, |start| start.timestamp())
    }
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SinceError {
    #[error("not a date in the order year, month, day, such as 2026-05-16")]
    Date,
    #[error(transparent)]
    Age(#[from] AgeError),
}

impl FromStr for Since {
    type Err = SinceError;

    fn from_str(text: &str) -> Result<Self, SinceError> {
        match text.parse() {
            Ok(date) => Ok(Self::Date(date)),
            Err(_) if text.matches(['/', '.', '-']).count() > 1 => Err(SinceError::Date),
            Err(_) => Ok(Self::Age(text.parse()?)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_dates_and_ages() {
        let now = "2026-12-24T12:00:00Z".parse().expect("a time");
        let zone = TimeZone::fixed(jiff::tz::offset(1));
        for (text, expected) in [
            ("2026-12-20", "2026-12-19T23:00:00Z"),
            ("2d", "2026-12-22T12:00:00Z"),
            ("1y", "2025-12-24T12:00:00Z"),
            ("19000y", "-009999-01-02T01:59:59Z"),
        ] {
            let since: Since = text.parse().expect(text);
            assert_eq!(since.time(now, &zone).to_string(), expected);
        }
        assert!(matches!(
            "05/06/2026".parse::<Since>(),
            Err(SinceError::Date)
        ));
        for bad in ["", "7", "yesterday", "2026-13-01"] {
            assert!(bad.parse::<Since>().is_err(), "{bad}");
        }
    }
}
