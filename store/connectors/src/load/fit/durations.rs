//! Durations, as databases and ISO 8601 write them.

use std::fmt::{self, Write};

pub(super) const SECOND_US: i128 = 1_000_000;
const MINUTE_US: i128 = 60 * SECOND_US;
const HOUR_US: i128 = 60 * MINUTE_US;
pub(super) const DAY_US: i128 = 24 * HOUR_US;
/// Maximum length of a text. No sum of its numbers can overflow.
const LEN_MAX: usize = 128;

/// Duration in the three units between which a calendar has no fixed ratio.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Duration {
    months: i128,
    days: i128,
    pub(super) time_us: i128,
}

impl Duration {
    /// Splits a length into days and a positive time, as the drivers of Python do.
    pub(super) fn of_length(length_us: i128) -> Self {
        Self {
            months: 0,
            days: length_us.div_euclid(DAY_US),
            time_us: length_us.rem_euclid(DAY_US),
        }
    }

    /// Reads `1 year 2 mons -3 days +04:05:06.5`, `3 days, 4:05:06` and `P1Y2M-3DT4H5M6.5S`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        if text.len() > LEN_MAX {
            return None;
        }
        if let Some(fields) = text.strip_prefix('P') {
            return Self::parse_iso(fields);
        }
        let mut duration = Self::default();
        let mut words = text.split(' ');
        while let Some(word) = words.next() {
            match words.next() {
                Some(unit) => {
                    duration.add(word, unit.trim_end_matches(',').trim_end_matches('s'))?
                }
                None => duration.time_us += clock(word)?,
            }
        }
        Some(duration)
    }

    /// Returns the length with days of 24 hours, or `None` if there are months.
    pub(super) fn length_us(self) -> Option<i128> {
        (self.months == 0).then_some(self.days * DAY_US + self.time_us)
    }

    /// Appends the text of an interval. Returns `None` if a part is too large for one.
    pub(super) fn write(self, out: &mut String) -> Option<()> {
        let months = i32::try_from(self.months).ok()?;
        let days = i32::try_from(self.days).ok()?;
        let sign = if i64::try_from(self.time_us).ok()? < 0 {
            ""
        } else {
            "+"
        };
        write!(out, "{months:+} mons {days:+} days {sign}").ok()?;
        write_clock(self.time_us, out).ok()
    }

    fn parse_iso(fields: &str) -> Option<Self> {
        let mut duration = Self::default();
        let mut is_time = false;
        for field in fields.split_inclusive(|c: char| c.is_ascii_uppercase()) {
            let (number, letter) = field.split_at_checked(field.len() - 1)?;
            let unit = match (letter, is_time) {
                ("T", false) if number.is_empty() => {
                    is_time = true;
                    continue;
                }
                ("Y", false) => "year",
                ("M", false) => "month",
                ("W", false) => "week",
                ("D", false) => "day",
                ("H", true) => "hour",
                ("M", true) => "minute",
                ("S", true) => "second",
                _ => return None,
            };
            duration.add(number, unit)?;
        }
        (fields.len() > 1).then_some(duration)
    }

    fn add(&mut self, number: &str, unit: &str) -> Option<()> {
        let (sign, size) = split_sign(number);
        match unit {
            "year" => self.months += sign * 12 * whole(size)?,
            "mon" | "month" => self.months += sign * whole(size)?,
            "week" => self.days += sign * 7 * whole(size)?,
            "day" => self.days += sign * whole(size)?,
            "hour" => self.time_us += sign * HOUR_US * whole(size)?,
            "min" | "minute" => self.time_us += sign * MINUTE_US * whole(size)?,
            "sec" | "second" => self.time_us += sign * seconds_us(size)?,
            _ => return None,
        }
        Some(())
    }
}

/// Appends `-100:05:06.5`, without zeros at the end of the fraction.
pub(super) fn write_clock(time_us: i128, out: &mut String) -> fmt::Result {
    let sign = if time_us < 0 { "-" } else { "" };
    let size = time_us.abs();
    write!(
        out,
        "{sign}{:02}:{:02}:{:02}",
        size / HOUR_US,
        size / MINUTE_US % 60,
        size / SECOND_US % 60
    )?;
    if size % SECOND_US != 0 {
        write!(out, ".{:06}", size % SECOND_US)?;
        out.truncate(out.trim_end_matches('0').len());
    }
    Ok(())
}

/// Returns the microseconds of hours, minutes and seconds with colons between them.
fn clock(text: &str) -> Option<i128> {
    let (sign, text) = split_sign(text);
    let (hours, rest) = text.split_once(':')?;
    let (minutes, seconds) = rest.split_once(':')?;
    let minutes = whole(minutes).filter(|minutes| *minutes < 60)?;
    let seconds = seconds_us(seconds).filter(|seconds| *seconds < MINUTE_US)?;
    Some(sign * (whole(hours)? * HOUR_US + minutes * MINUTE_US + seconds))
}

fn seconds_us(text: &str) -> Option<i128> {
    let (seconds, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let factor = 10_i128.pow(6_u32.checked_sub(fraction.len().try_into().ok()?)?);
    Some(whole(seconds)? * SECOND_US + whole(fraction)? * factor)
}

fn whole(text: &str) -> Option<i128> {
    text.parse::<u64>()
        .ok()
        .filter(|_| !text.starts_with('+'))
        .map(i128::from)
}

fn split_sign(text: &str) -> (i128, &str) {
    match text.strip_prefix('-') {
        Some(size) => (-1, size),
        None => (1, text.strip_prefix('+').unwrap_or(text)),
    }
}
