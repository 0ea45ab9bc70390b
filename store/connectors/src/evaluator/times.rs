//! Dates and times, all in UTC, as the sessions of an export have them.
//!
//! A timestamp is a number of microseconds in a calendar of 13 months with 32 days, which also has room for `0000-00-00`.

use std::sync::LazyLock;

use jiff::{Span, Timestamp, civil::Date};
use regex::Regex;
use tables::{
    expression::{Constant, Operator},
    rows::Failure,
};

use super::term::{Kind, OUT_OF_RANGE, Outcome};

pub(crate) const DAY_US: i64 = 24 * HOUR_US;
const HOUR_US: i64 = 3600 * SECOND_US;
const SECOND_US: i64 = 1_000_000;

const NO_TIME: Failure = "a date or a time does not have the form 2024-02-29 23:59:59";
const NO_INTERVAL: Failure = "an interval does not have a form such as '1 year 2 days 03:00:00'";

#[derive(Clone, Copy, Default)]
pub(crate) struct Interval {
    months: i64,
    pub(crate) rest_us: i64,
}

impl Interval {
    pub(crate) fn parse(text: &str) -> Result<Self, Failure> {
        static PART: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(
                r"^[ ,]*(?:([+-]?[0-9]+:[0-9:.]+)|([+-]?[0-9]{1,9}(?:\.[0-9]+)?) *([a-z]+)|ago$)",
            )
            .expect("a valid pattern")
        });
        if text.starts_with('P') {
            return Self::parse(&format!(
                "{:#}",
                text.parse::<Span>().map_err(|_| NO_INTERVAL)?
            ));
        }
        let text = text.trim().to_ascii_lowercase();
        let mut rest = text.as_str();
        let mut sum = Self::default();
        while let Some(part) = PART.captures(rest) {
            sum = match (part.get(1), part.get(2)) {
                (Some(time), _) => {
                    clock(time.as_str()).and_then(|rest_us| sum.plus(Self { months: 0, rest_us }))
                }
                (_, Some(count)) => {
                    Self::of(count.as_str(), &part[3]).and_then(|more| sum.plus(more))
                }
                _ => Some(sum.signed(Operator::Subtract)),
            }
            .ok_or(NO_INTERVAL)?;
            rest = &rest[part[0].len()..];
        }
        (rest.is_empty() || text == "0")
            .then_some(sum)
            .ok_or(NO_INTERVAL)
    }

    pub(crate) fn days(count: i64) -> Self {
        Self {
            months: 0,
            rest_us: count.saturating_mul(DAY_US),
        }
    }

    pub(crate) fn signed(self, operator: Operator) -> Self {
        if operator == Operator::Add {
            return self;
        }
        Self {
            months: self.months.saturating_neg(),
            rest_us: self.rest_us.saturating_neg(),
        }
    }

    /// Returns the microseconds by which intervals compare.
    pub(super) fn length(self) -> i128 {
        i128::from(self.months) * i128::from(30 * DAY_US) + i128::from(self.rest_us)
    }

    /// Returns `None` if the calendar lacks the timestamp or the sum.
    pub(crate) fn after(self, time: i64) -> Option<i64> {
        if is_infinite(time) {
            return Some(time);
        }
        let rest_us = self.rest_us.checked_add(time.rem_euclid(DAY_US))?;
        let date = date(time)?
            .checked_add(Span::new().try_months(self.months).ok()?)
            .ok()?;
        let date = date
            .checked_add(Span::new().try_days(rest_us.div_euclid(DAY_US)).ok()?)
            .ok()?;
        Some(
            pack([date.year().into(), date.month().into(), date.day().into()])?
                + rest_us.rem_euclid(DAY_US),
        )
    }

    fn of(count: &str, unit: &str) -> Option<Self> {
        let months = |factor: i64| {
            Some(Self {
                months: count.parse::<i64>().ok()? * factor,
                rest_us: 0,
            })
        };
        let unit_us = match unit
            .strip_suffix('s')
            .filter(|_| unit.len() > 2)
            .unwrap_or(unit)
        {
            "y" | "yr" | "year" => return months(12),
            "quarter" => return months(3),
            "mo" | "mon" | "month" => return months(1),
            "w" | "week" => 7 * DAY_US,
            "d" | "day" => DAY_US,
            "h" | "hr" | "hour" => HOUR_US,
            "m" | "min" | "minute" => 60 * SECOND_US,
            "s" | "sec" | "second" => SECOND_US,
            "ms" | "msec" | "millisecond" => 1000,
            "us" | "usec" | "microsecond" => 1,
            _ => return None,
        };
        Some(Self {
            months: 0,
            rest_us: (count.parse::<f64>().ok()? * unit_us as f64).round() as i64,
        })
    }

    fn plus(self, other: Self) -> Option<Self> {
        Some(Self {
            months: self.months.checked_add(other.months)?,
            rest_us: self.rest_us.checked_add(other.rest_us)?,
        })
    }
}

pub(super) fn parse(kind: &Kind, text: &str) -> Outcome {
    let time = match text {
        _ if *kind == Kind::Time => clock(text),
        "infinity" => Some(i64::MAX),
        "-infinity" => Some(i64::MIN),
        _ => timestamp(kind, text),
    };
    time.map(Constant::Integer).ok_or(NO_TIME)
}

pub(super) fn write(kind: &Kind, time: i64) -> String {
    if is_infinite(time) {
        return if time > 0 { "infinity" } else { "-infinity" }.to_owned();
    }
    let [year, month, day] = fields(time);
    let era = if year <= 0 && month > 0 { " BC" } else { "" };
    let date = format!(
        "{:04}-{month:02}-{day:02}",
        if era.is_empty() { year } else { 1 - year }
    );
    let zone = if *kind == Kind::Instant { "+00" } else { "" };
    match kind {
        Kind::Time => write_clock(time),
        Kind::Date => date + era,
        _ => format!("{date} {}{zone}{era}", write_clock(time.rem_euclid(DAY_US))),
    }
}

/// Leaves out the fraction of a second, as some servers do.
pub(super) fn instant(now: Timestamp) -> Outcome {
    parse(&Kind::Instant, &format!("{now:.0}"))
}

pub(super) fn midnight(time: i64) -> Constant {
    Constant::Integer(if is_infinite(time) {
        time
    } else {
        time - time.rem_euclid(DAY_US)
    })
}

/// Returns the year, the month and the day.
pub(crate) fn fields(time: i64) -> [i64; 3] {
    let days = time.div_euclid(DAY_US);
    [
        days.div_euclid(13 * 32),
        days.div_euclid(32).rem_euclid(13),
        days.rem_euclid(32),
    ]
}

pub(crate) fn days_since(end: i64, start: i64) -> Outcome {
    let (end, start) = date(end).zip(date(start)).ok_or(OUT_OF_RANGE)?;
    Ok(Constant::Integer((end - start).get_days().into()))
}

/// Returns `None` if the calendar lacks the day.
pub(crate) fn date(time: i64) -> Option<Date> {
    let [year, month, day] = fields(time);
    Date::new(year.try_into().ok()?, month as i8, day as i8).ok()
}

fn is_infinite(time: i64) -> bool {
    time == i64::MIN || time == i64::MAX
}

fn pack([year, month, day]: [i64; 3]) -> Option<i64> {
    (year.abs() < 100_000 && month <= 12 && day <= 31)
        .then(|| ((year * 13 + month) * 32 + day) * DAY_US)
}

/// Reads a timestamp. Only an instant heeds an offset. A year or a month alone comes just before its first day.
fn timestamp(kind: &Kind, text: &str) -> Option<i64> {
    let plain = text
        .trim_end_matches(" BC")
        .trim_end_matches(" UTC")
        .trim_end_matches('Z');
    let (date, rest) = plain.split_once([' ', 'T']).unwrap_or((plain, "0:0"));
    let mut parts = date.splitn(3, ['-', '/']);
    let year = parts.next()?;
    let mut fields = match year.len() {
        4 | 5 => [
            digits(year)?,
            parts.next().map_or(Some(0), digits)?,
            parts.next().map_or(Some(0), digits)?,
        ],
        8 => digits(date).map(|all| [all / 10_000, all / 100 % 100, all % 100])?,
        _ => return None,
    };
    if text.ends_with(" BC") {
        fields[0] = 1 - fields[0];
    }
    let (time, zone) = rest.split_at(rest.find(['+', '-']).unwrap_or(rest.len()));
    let time_us = clock(time.trim()).filter(|time| *time <= DAY_US)?;
    let offset_us = match zone.len() {
        0 => 0,
        _ if zone.contains(':') => clock(zone)?,
        5 => clock(&format!("{}:{}", zone.get(..3)?, zone.get(3..)?))?,
        _ => clock(&format!("{zone}:0")).filter(|offset| offset.abs() < DAY_US)?,
    };
    let rest_us = match kind {
        Kind::Date => 0,
        Kind::Instant => time_us - offset_us,
        _ => time_us,
    };
    if (0..DAY_US).contains(&rest_us) {
        return Some(pack(fields)? + rest_us);
    }
    Interval { months: 0, rest_us }.after(pack(fields)?)
}

/// Returns the microseconds of `H:M` or `H:M:S.F`, which can have a sign.
fn clock(text: &str) -> Option<i64> {
    let mut parts = text.trim_start_matches(['+', '-']).splitn(3, ':');
    let hours = digits(parts.next()?)?;
    let minutes = digits(parts.next()?).filter(|minutes| *minutes < 60)?;
    let seconds = parts.next().unwrap_or("0");
    let (seconds, fraction) = seconds.split_once('.').unwrap_or((seconds, "0"));
    let seconds = digits(seconds).filter(|seconds| *seconds < 60)?;
    let fraction_us = digits(fraction)? * 10_i64.pow(6_u32.checked_sub(fraction.len() as u32)?);
    let sign = if text.starts_with('-') { -1 } else { 1 };
    Some(sign * (hours * HOUR_US + (minutes * 60 + seconds) * SECOND_US + fraction_us))
}

fn write_clock(time_us: i64) -> String {
    let sign = if time_us < 0 { "-" } else { "" };
    let seconds = time_us.abs() / SECOND_US;
    let fraction = format!(".{:06}", time_us.abs() % SECOND_US);
    format!(
        "{sign}{:02}:{:02}:{:02}{}",
        seconds / 3600,
        seconds / 60 % 60,
        seconds % 60,
        fraction.trim_end_matches(['0', '.'])
    )
}

fn digits(text: &str) -> Option<i64> {
    text.parse()
        .ok()
        .filter(|_| text.len() <= 8 && text.starts_with(|first: char| first.is_ascii_digit()))
}
