//! Moves numbers and dates by secret amounts.

use std::num::NonZeroU16;

use jiff::{SignedDuration, civil::Date};
use serde::Deserialize;
use tables::{rows::ValueKind, values::TypeKind};

use super::{Context, invalid, spellings::read_number};
use owners::{
    Problem,
    schema::starts_with_date,
    sort::keyed_hash,
    spelling::{DateChange, DateStyle, DecimalMark, NumberStyle, Order},
};

const SECONDS_PER_DAY: i64 = 86_400;
/// Unix times from this value on count milliseconds. As seconds, they would be after the year 5000.
const MILLISECONDS_MIN: u64 = 100_000_000_000;

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Noise {
    percent: Option<f64>,
    amount: Option<f64>,
    min: Option<f64>,
    max: Option<f64>,
    decimal: Option<DecimalMark>,
    #[serde(skip)]
    pub(super) style: NumberStyle,
}

impl Noise {
    pub(super) fn complete(&mut self) -> Result<(), Problem> {
        self.style = NumberStyle::new(self.decimal);
        match self.percent.xor(self.amount) {
            _ if self.min.zip(self.max).is_some_and(|(min, max)| min > max) => {
                Err(invalid("`min` is above `max`"))
            }
            Some(size) if size > 0.0 => Ok(()),
            _ => Err(invalid(
                "`noise` needs either `percent` or `amount`, above 0",
            )),
        }
    }

    pub(super) fn apply(
        &self,
        kind: ValueKind,
        text: &str,
        context: Context<'_>,
    ) -> Result<String, Problem> {
        match read_number(&self.style, kind, text)? {
            Some(number) => Ok(number.write(self.change(&number.plain, context))),
            None if text.trim().is_empty() => Ok(text.to_owned()),
            None => Err(not_a_number(
                "correct the row, or use another rule than `noise`",
            )),
        }
    }

    /// Adds the same noise to a row in every run, so that the average of several copies reveals no more than one.
    fn change(&self, text: &str, context: Context<'_>) -> String {
        let Some(number) = text.parse().ok().filter(|number: &f64| number.is_finite()) else {
            return text.to_owned();
        };
        let mut seed = text.as_bytes().to_vec();
        match context.row {
            Some(row) if row.table.primary.is_empty() => seed.extend_from_slice(row.plain_line),
            Some(row) => row
                .table
                .primary
                .iter()
                .for_each(|&column| seed.extend([0xff].iter().chain(row.field(column)))),
            None => {}
        }
        let share =
            (keyed_hash(&context.keys.noise, &seed)[0] >> 11) as f64 / (1_u64 << 52) as f64 - 1.0;
        let size = self
            .amount
            .unwrap_or_else(|| number.abs() * self.percent.unwrap_or_default() / 100.0);
        let decimals = text
            .split_once('.')
            .map_or(0, |(_, fraction)| fraction.len())
            .min(f64::DIGITS as usize);
        let limit = match (&context.domain.kind, context.domain.whole_digits) {
            (TypeKind::Integer { .. }, _) => (context.domain.integer_max() as f64).next_down(),
            (_, Some(digits)) => 10_f64.powi(digits) - 0.1_f64.powi(decimals as i32),
            _ => f64::MAX,
        };
        let lowest = context
            .domain
            .range()
            .map_or(-limit, |range| *range.start() as f64);
        let changed = (number + share * size)
            .max(self.min.unwrap_or(lowest))
            .min(self.max.unwrap_or(limit));
        if text.contains(['e', 'E']) {
            format!("{changed:e}")
        } else {
            format!("{changed:.decimals$}")
        }
    }
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ShiftDate {
    /// Maximum shift in each direction.
    #[serde(default = "one_year")]
    pub(crate) days: NonZeroU16,
    /// Column that identifies the person. Without it, all rows have the same shift.
    pub(crate) person: Option<String>,
    format: Option<Order>,
    #[serde(skip)]
    pub(super) style: DateStyle,
}

fn one_year() -> NonZeroU16 {
    NonZeroU16::new(365).expect("it is not zero")
}

impl ShiftDate {
    pub(super) fn complete(&mut self) {
        self.style = DateStyle::new(self.format);
    }

    pub(super) fn apply(&self, text: &str, context: Context<'_>) -> Result<String, Problem> {
        let person = self
            .person
            .as_ref()
            .zip(context.row)
            .and_then(|(name, row)| row.value(row.table.column(name).ok()?).ok()?);
        let person = person.as_ref().map_or("", |person| &person.text);
        let [size, sign] = keyed_hash(&context.keys.shift_date, person.as_bytes());
        let days =
            (1 + size % u64::from(self.days.get())) as i64 * if sign % 2 == 0 { 1 } else { -1 };
        // Most dates are in ISO 8601, which needs no search for its parts.
        if starts_with_date(text)
            && let Some(shifted) = shifted(text, days)
        {
            return Ok(shifted);
        }
        let integer = text.parse::<i64>().ok();
        let integer = integer.filter(|_| !self.style.has_unix_times());
        // Among days, zero stands for "unknown".
        if integer == Some(0) {
            return Ok(text.to_owned());
        }
        if self.style.counts_days()
            && let Some(serial) = integer
        {
            return Ok(serial.saturating_add(days).to_string());
        }
        let Some(written) = self.style.parse(text) else {
            return match integer {
                Some(_) => Err(self.style.unread_integer()),
                None => shifted(text, days).ok_or_else(DateStyle::not_a_date),
            };
        };
        let change = DateChange {
            day: &|date| add_days(date, days),
            keeps_time: true,
            needs_order: true,
        };
        self.style.rewrite(&written, change)
    }
}

pub(super) fn not_a_number(hint: &str) -> Problem {
    Problem::new(
        "the value is not a number such as 1250.50 or 1 250,50",
        hint,
    )
}

/// Returns true for values in columns of dates that stand for no day.
pub(super) fn is_placeholder(text: &str) -> bool {
    ["", "infinity", "-infinity"].contains(&text.trim())
        || (text.len() <= 32
            && ["9999-12-31", "0001-01-01", "0000-00-00"]
                .iter()
                .any(|day| text.starts_with(day))
            && is_time(&text[10..]))
}

fn is_time(text: &str) -> bool {
    text.len() <= 25
        && text
            .bytes()
            .all(|byte| byte.is_ascii_digit() || b" :.+-TZUC".contains(&byte))
}

fn add_days(date: Date, days: i64) -> Option<Date> {
    date.checked_add(SignedDuration::from_hours(24 * days))
        .ok()
        .filter(|date| date.year() > 0)
}

/// Shifts a date in ISO 8601, or a Unix time.
fn shifted(text: &str, days: i64) -> Option<String> {
    if is_placeholder(text) {
        return Some(text.to_owned());
    }
    if !starts_with_date(text) {
        let time: i64 = text.parse().ok()?;
        let unit = if time.unsigned_abs() < MILLISECONDS_MIN {
            1
        } else {
            1000
        };
        return Some(time.checked_add(days * SECONDS_PER_DAY * unit)?.to_string());
    }
    let (date, time) = Some(text.split_at(10)).filter(|(_, time)| is_time(time))?;
    let date = Date::new(
        date[..4].parse().ok()?,
        date[5..7].parse().ok()?,
        date[8..].parse().ok()?,
    )
    .ok()?;
    let date = add_days(date, days)?;
    let mut out = String::with_capacity(text.len());
    let (year, month, day) = (date.year(), i16::from(date.month()), i16::from(date.day()));
    for (pair, after) in [
        (year / 100, ""),
        (year % 100, "-"),
        (month, "-"),
        (day, time),
    ] {
        out.extend([pair / 10, pair % 10].map(|digit| char::from(b'0' + digit as u8)));
        out.push_str(after);
    }
    Some(out)
}
