//! Dates and times in the forms of ISO 8601 that applications write.

use std::fmt::Write;

use jiff::{SignedDuration, civil::DateTime};

/// Ending of a date before the year 1.
const BEFORE_CHRIST: &str = " BC";
/// Latest years that all engines with a type for them accept.
const DATE_YEAR_MAX: u32 = 5_874_897;
const TIMESTAMP_YEAR_MAX: u32 = 294_276;
const YEAR_BC_MAX: u32 = 4713;
const FRACTION_LEN_MAX: usize = 6;

pub fn is_infinite(text: &str) -> bool {
    matches!(text, "infinity" | "-infinity")
}

/// Splits a date or a timestamp before its ` BC`, if it has one.
pub fn split_era(text: &str) -> (&str, &str) {
    match text.strip_suffix(BEFORE_CHRIST) {
        Some(rest) => (rest, BEFORE_CHRIST),
        None => (text, ""),
    }
}

pub fn has_offset(text: &str) -> bool {
    Timestamp::parse(text).is_some_and(|parsed| parsed.offset.is_some())
}

pub fn is_date(text: &str) -> bool {
    let (date, era) = split_era(text);
    is_infinite(text) || date_len(date, era, DATE_YEAR_MAX) == Some(date.len())
}

/// Returns a time of day in the neutral form.
pub(super) fn time<'a>(text: &'a str, buffer: &'a mut String) -> Option<&'a str> {
    // Rails stores a time with this date.
    let text = text.strip_prefix("2000-01-01 ").unwrap_or(text);
    match split_time(text) {
        _ if text == "24:00:00" => Some(text),
        Some((time, "")) if time.len() > "00:00".len() => Some(time),
        Some((time, "")) => {
            buffer.clear();
            buffer.extend([time, ":00"]);
            Some(buffer)
        }
        _ => None,
    }
}

/// Date, with or without a time and an offset.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timestamp<'a> {
    text: &'a str,
    date: &'a str,
    time: &'a str,
    era: &'a str,
    /// Seconds east of UTC.
    pub(super) offset: Option<i64>,
}

impl<'a> Timestamp<'a> {
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let (rest, era) = split_era(text);
        let (date, rest) = rest.split_at(date_len(rest, era, TIMESTAMP_YEAR_MAX)?);
        let (time, zone) = match rest {
            "" => ("", ""),
            _ => split_time(rest.strip_prefix([' ', 'T'])?)?,
        };
        let offset = match zone {
            "" => None,
            _ => Some(parse_offset(zone)?),
        };
        Some(Self {
            text,
            date,
            time,
            era,
            offset,
        })
    }

    /// Returns the neutral form, in UTC if there is an offset.
    pub(super) fn to_neutral(self, buffer: &'a mut String) -> Option<&'a str> {
        let Self { date, time, .. } = self;
        let offset = self.offset.unwrap_or(0);
        let rest = &"00:00:00"[time.len().min("00:00:00".len())..];
        let has_space = self.text[date.len()..].starts_with(' ');
        if offset == 0 && rest.is_empty() && has_space && self.era.is_empty() {
            return Some(&self.text[..date.len() + 1 + time.len()]);
        }
        buffer.clear();
        buffer.extend([date, " ", time, rest, self.era]);
        if offset != 0 {
            let local: DateTime = buffer.parse().ok()?;
            let utc = local.checked_sub(SignedDuration::from_secs(offset)).ok()?;
            buffer.clear();
            write!(buffer, "{} {}", utc.date(), utc.time()).ok()?;
            return (utc.year() > 0).then_some(buffer);
        }
        Some(buffer)
    }
}

fn two_digits(bytes: &[u8], at: usize) -> Option<u8> {
    match bytes.get(at..at + 2)? {
        [tens @ b'0'..=b'9', ones @ b'0'..=b'9'] => Some((tens - b'0') * 10 + (ones - b'0')),
        _ => None,
    }
}

/// Returns the length of the valid date with which a text begins.
fn date_len(text: &str, era: &str, year_max: u32) -> Option<usize> {
    let bytes = text.as_bytes();
    let len = bytes.iter().take_while(|b| b.is_ascii_digit()).count();
    let has_hyphens = bytes.get(len) == Some(&b'-') && bytes.get(len + 3) == Some(&b'-');
    if !has_hyphens || len < 4 || (len > 4 && bytes[0] == b'0') {
        return None;
    }
    let year: u32 = text[..len].parse().ok()?;
    // The year 1 BC is a leap year.
    let (counted, year_max) = match era {
        "" => (year, year_max),
        _ => (year.checked_sub(1)?, YEAR_BC_MAX),
    };
    let days = match two_digits(bytes, len + 1)? {
        2 => 28 + u8::from(counted % 4 == 0 && (counted % 100 != 0 || counted % 400 == 0)),
        4 | 6 | 9 | 11 => 30,
        1..=12 => 31,
        _ => return None,
    };
    let day = two_digits(bytes, len + 4)?;
    ((1..=year_max).contains(&year) && (1..=days).contains(&day)).then_some(len + 6)
}

/// Returns the time with which a text begins, without zeros at the end of its fraction, and the text after it.
fn split_time(text: &str) -> Option<(&str, &str)> {
    let bytes = text.as_bytes();
    if two_digits(bytes, 0)? > 23 || bytes.get(2) != Some(&b':') || two_digits(bytes, 3)? > 59 {
        return None;
    }
    if bytes.get(5) != Some(&b':') {
        return Some(text.split_at(5));
    }
    two_digits(bytes, 6).filter(|seconds| *seconds < 60)?;
    let Some(fraction) = text[8..].strip_prefix('.') else {
        return Some(text.split_at(8));
    };
    let len = fraction.bytes().take_while(u8::is_ascii_digit).count();
    let kept = fraction[..len].trim_end_matches('0').len();
    let end = if kept == 0 { 8 } else { 9 + kept };
    (len > 0 && kept <= FRACTION_LEN_MAX).then(|| (&text[..end], &fraction[len..]))
}

fn parse_offset(zone: &str) -> Option<i64> {
    let (sign, rest) = match zone.strip_prefix(' ').unwrap_or(zone).as_bytes() {
        b"Z" | b"UTC" => return Some(0),
        [b'+', rest @ ..] => (1, rest),
        [b'-', rest @ ..] => (-1, rest),
        _ => return None,
    };
    let minutes = match rest {
        [_, _] => 0,
        [_, _, _, _] => two_digits(rest, 2)?,
        [_, _, b':', _, _] => two_digits(rest, 3)?,
        _ => return None,
    };
    let hours = two_digits(rest, 0).filter(|hours| *hours < 24 && minutes < 60)?;
    Some(sign * (i64::from(hours) * 3600 + i64::from(minutes) * 60))
}
