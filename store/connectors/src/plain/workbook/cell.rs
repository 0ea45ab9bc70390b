//! Cells, and the numbers and times that a spreadsheet holds exactly.

use jiff::civil::{Date, Time, date};

use super::style::{DECIMALS_MAX, Style};

/// Number of digits that spreadsheets keep.
const DIGITS_MAX: usize = 15;
/// Length of the longest number that the general format shows in full.
pub(super) const GENERAL_LEN_MAX: usize = 11;
/// Day with the number 0.
const EPOCH: Date = date(1899, 12, 30);
/// Spreadsheets disagree about earlier days, because Excel takes 1900 for a leap year.
const FIRST_DAY: Date = date(1900, 3, 1);
const MS_PER_DAY: f64 = 86_400_000.0;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Cell<'a> {
    Empty,
    Text(&'a str),
    Boolean(bool),
    Number(f64, Style),
    /// Date or time, in days.
    Time(f64, Style),
}

impl<'a> Cell<'a> {
    /// Converts a number in the syntax of JSON. Returns `None` for other text, and if a spreadsheet would change it.
    pub(super) fn number(text: &'a str) -> Option<Self> {
        let unsigned = text.strip_prefix('-').unwrap_or(text);
        let mantissa = unsigned.split(['e', 'E']).next()?;
        let (whole, fraction) = match mantissa.split_once('.') {
            Some((whole, fraction)) => (whole, is_digits(fraction).then_some(fraction)?),
            None => (mantissa, ""),
        };
        let digits = match (whole, fraction.trim_end_matches('0')) {
            ("0", fraction) => fraction.trim_start_matches('0').len(),
            _ if whole.starts_with('0') || !is_digits(whole) => return None,
            (whole, fraction) => whole.len() + fraction.len(),
        };
        // A spreadsheet has no negative zero.
        if digits > DIGITS_MAX || (digits == 0 && unsigned != text) {
            return None;
        }
        let number: f64 = text.parse().ok()?;
        if mantissa != unsigned || fraction.len() > DECIMALS_MAX {
            let fits = digits == 0 || (1e-307..1e308).contains(&number.abs());
            return fits.then_some(Self::Number(number, Style::GENERAL));
        }
        let style = match fraction.is_empty() && text.len() <= GENERAL_LEN_MAX {
            true => Style::GENERAL,
            false => Style::fixed(fraction.len()),
        };
        Some(Self::Number(number, style))
    }

    /// Converts a date or a timestamp of ISO 8601, without a time zone or in UTC. Returns `None` for other text, and if
    /// a spreadsheet would change it.
    pub(super) fn date(text: &str) -> Option<Self> {
        let (day, rest) = text.split_at_checked("2000-01-01".len())?;
        let day: Date = has_shape(day, "0000-00-00").then(|| day.parse().ok())??;
        let days = (day >= FIRST_DAY).then(|| day.duration_since(EPOCH).as_hours() / 24)? as f64;
        if rest.is_empty() {
            return Some(Self::Time(days, Style::DATE));
        }
        let time = rest.strip_prefix(['T', ' '])?;
        let in_utc = ["+00:00", "+00", "Z"]
            .iter()
            .find_map(|zone| time.strip_suffix(zone));
        match in_utc {
            Some(time) => Self::time_of(days, time, Style::UTC),
            None => Self::time_of(days, time, Style::TIMESTAMP),
        }
    }

    /// Converts a time of day, like [`Cell::date`].
    pub(super) fn time(text: &str) -> Option<Self> {
        Self::time_of(0.0, text, Style::TIME)
    }

    fn time_of(days: f64, text: &str, style: Style) -> Option<Self> {
        let (seconds, fraction) = text.split_once('.').unwrap_or((text, "0"));
        // The parser would turn a leap second into the second before it.
        if !has_shape(seconds, "00:00:00") || seconds.ends_with("60") || !is_digits(fraction) {
            return None;
        }
        let style = match fraction.trim_end_matches('0').len() {
            0 => style,
            1..=3 => style.with_milliseconds(),
            _ => return None,
        };
        let time: Time = text.parse().ok()?;
        let ms = time.duration_since(Time::midnight()).as_millis() as f64;
        Some(Self::Time(days + ms / MS_PER_DAY, style))
    }
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns true if a text equals `shape`, in which 0 stands for any digit.
fn has_shape(text: &str, shape: &str) -> bool {
    let class = |byte: u8| if byte.is_ascii_digit() { b'0' } else { byte };
    text.bytes().map(class).eq(shape.bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn takes_only_numbers_that_stay_the_same() {
        let exact = "0 0.00 -7 999999999999999 123456.5000000000 0.000000000000000000012 1e+100 -1.5E-7 0e0";
        for text in exact.split(' ') {
            assert!(Cell::number(text).is_some(), "{text}");
        }
        let changed = "007 -0 -0.0 +1 1000000000000000 0.30000000000000004 1e400 1e-400 5e-324 NaN -Infinity 1. .5 1e 1,5 - ";
        for text in changed.split(' ') {
            assert_eq!(Cell::number(text), None, "{text}");
        }
    }

    #[test]
    fn takes_only_times_that_stay_the_same() {
        for (text, days, style) in [
            ("1900-03-01", 61.0, Style::DATE),
            ("9999-12-31", 2_958_465.0, Style::DATE),
            ("2000-01-01 18:00:00.000000", 36_526.75, Style::TIMESTAMP),
            ("2000-01-01T12:00:00+00:00", 36_526.5, Style::UTC),
        ] {
            assert_eq!(Cell::date(text), Some(Cell::Time(days, style)), "{text}");
        }
        let changed = "1900-02-28|2023-02-29|10000-01-01|2000-01-01 BC|infinity|2000-01-01T00:00:00.0001|\
            2000-01-01T00:00:00+01:00|2016-12-31T23:59:60Z|2000-01-01T24:00:00|2000-01-0é";
        for text in changed.split('|') {
            assert_eq!(Cell::date(text), None, "{text}");
        }
    }
}
