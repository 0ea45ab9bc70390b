//! Unix times, and dates as people write them. The functions that append return true if they have cut a fraction.

use std::fmt::Write;

use jiff::{SignedDuration, civil};

use super::Notation;
use crate::values::{CastBuffer, Decimal, TypeKind, Value, cast, time};

const FRACTION_LEN_MAX: usize = 6;
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// Returns a text of ISO 8601 as a date or a timestamp, in UTC if it has an offset. A date must have no time of day.
pub(super) fn moment<'a>(
    text: &'a str,
    kind: &TypeKind,
    buffer: &'a mut CastBuffer,
) -> Option<Value<'a>> {
    if *kind == TypeKind::Date && time::is_date(text) {
        return Some(Value::Date(text));
    }
    let utc = cast(Value::Text(text), &TypeKind::TimestampTz, buffer)?.as_str()?;
    match kind {
        TypeKind::Date => utc.strip_suffix(" 00:00:00").map(Value::Date),
        TypeKind::Timestamp => Some(Value::Timestamp(utc)),
        _ => Some(Value::TimestampTz(utc)),
    }
}

/// Appends a date, with its time if it has one, in ISO 8601. [`moment`] checks the result.
pub(super) fn standardize(text: &str, notation: Notation, out: &mut String) -> Option<bool> {
    if let Notation::Unix(digits) = notation {
        return unix(text, digits, out);
    }
    if time::is_date(text) {
        out.push_str(text);
        return Some(false);
    }
    let mut rest = text;
    let [first, second, third] = [(); 3].map(|()| take_word(&mut rest));
    let (year, month, day) = match notation {
        _ if month_named(first).is_some() => (third, first, second),
        _ if first.len() >= 4 => (first, second, third),
        _ if month_named(second).is_some() => (third, second, first),
        Notation::DayFirst => (third, second, first),
        Notation::MonthFirst => (third, first, second),
        _ => return None,
    };
    // A year of two digits does not say its century.
    (year.len() >= 4).then_some(())?;
    let month = month.parse().ok().or_else(|| month_named(month))?;
    write!(out, "{year}-{month:02}-{day:0>2}").ok()?;
    if rest.is_empty() {
        return Some(false);
    }
    out.push(' ');
    standardize_time(rest.strip_prefix('T').unwrap_or(rest), out)
}

/// Appends a time of day with 24 hours, and its zone.
pub(super) fn standardize_time(text: &str, out: &mut String) -> Option<bool> {
    let (hour, rest) = text.split_once(':')?;
    let hour: u8 = hour.parse().ok()?;
    let len = rest.find(|c| !matches!(c, '0'..='9' | ':' | '.' | ','));
    let (clock, zone) = rest.split_at(len.unwrap_or(rest.len()));
    let (hour, zone) = match (zone.trim_start(), hour) {
        ("AM" | "am", 1..=12) => (hour % 12, ""),
        ("PM" | "pm", 1..=12) => (hour % 12 + 12, ""),
        _ => (hour, without_name(zone)),
    };
    let (clock, fraction) = clock.split_once(['.', ',']).unwrap_or((clock, ""));
    fraction
        .bytes()
        .all(|byte| byte.is_ascii_digit())
        .then_some(())?;
    let (kept, cut) = fraction.split_at(fraction.len().min(FRACTION_LEN_MAX));
    let point = if kept.is_empty() { "" } else { "." };
    write!(out, "{hour:02}:{clock}{point}{kept}{zone}").ok()?;
    Some(cut.bytes().any(|digit| digit != b'0'))
}

/// Returns the offset of a zone as Go writes it: ` +0200 CEST m=+0.1`.
fn without_name(zone: &str) -> &str {
    match zone.as_bytes() {
        [b' ', b'+' | b'-', _, _, _, _, b' ', _, _, _, ..] => &zone[.." +0200".len()],
        _ => zone,
    }
}

fn unix(text: &str, fraction_len: u8, out: &mut String) -> Option<bool> {
    let number = Decimal::of_text(text)?;
    let [_, scale, _] = number.places();
    let shift = FRACTION_LEN_MAX as i64 - i64::from(fraction_len) - scale;
    let factor = 10_i128.checked_pow(shift.unsigned_abs().try_into().ok()?)?;
    let digits = number.unscaled()?;
    let count_us = if shift < 0 {
        digits.div_euclid(factor)
    } else {
        digits.checked_mul(factor)?
    };
    let span = SignedDuration::from_micros(count_us.try_into().ok()?);
    let utc = civil::date(1970, 1, 1)
        .at(0, 0, 0, 0)
        .checked_add(span)
        .ok()?;
    write!(out, "{} {}", utc.date(), utc.time()).ok()?;
    Some(shift < 0 && digits % factor != 0)
}

/// Takes a run of digits or of letters, and skips the separator after it.
fn take_word<'a>(rest: &mut &'a str) -> &'a str {
    let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
    let letters = rest.bytes().take_while(u8::is_ascii_alphabetic).count();
    let (word, after) = rest.split_at(digits.max(letters));
    // In `2024-02-29-05:00`, the last hyphen begins an offset, and no time.
    let is_offset = after.starts_with('-') && after.as_bytes().get(3) == Some(&b':');
    let separated = after
        .strip_prefix(['/', '.', '-', ','])
        .filter(|_| !is_offset);
    *rest = separated.unwrap_or(after).trim_start();
    word
}

/// Returns the number of a month from at least three letters of its English name.
fn month_named(word: &str) -> Option<usize> {
    let is_named = |name: &&str| {
        word.len() >= 3
            && name
                .get(..word.len())
                .is_some_and(|start| start.eq_ignore_ascii_case(word))
    };
    MONTHS.iter().position(is_named).map(|index| index + 1)
}
