//! Values for columns of dates, times and durations. A time without a zone is one in UTC.

use std::fmt::Write;

use jiff::{SignedDuration, civil::DateTime};
use tables::values::{
    LossKind, TypeKind, Value, cast,
    number::parse_integer,
    time::{self, is_infinite, split_era},
};

use super::{
    Buffers, Fitted, Framework, Rule, Texts,
    durations::{DAY_US, Duration, SECOND_US, write_clock},
};
use crate::load::{
    catalog::Special,
    spellings::{usual_instant, usual_time},
};

/// Moment from which SQLAlchemy counts a duration in an engine that has no type for it.
const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
/// Number of digits of a microsecond.
const FRACTION_LEN_MAX: usize = 6;
/// Limit of [`Special::LongTime`].
const LONG_TIME_MAX_US: i128 = (839 * 3600 - 1) * SECOND_US;

/// Converts a value for a date or a timestamp.
pub(super) fn moment<'a>(
    rule: &Rule,
    value: Value<'a>,
    buffers: &'a mut Buffers,
) -> Option<Fitted<'a>> {
    let kind = &rule.accepts.kind;
    let is_date = *kind == TypeKind::Date;
    if let Some(text) = invalid_date(value) {
        return Some(invalid(rule, text));
    }
    if is_date && let Some(text) = value.as_str().filter(|text| time::is_date(text)) {
        return Some(Fitted::exact(Value::Date(text)));
    }
    let has_nanoseconds = read_moment(rule, value, buffers)?;
    if has_nanoseconds && rule.is_loose() && !is_date {
        return Some(Fitted::exact(value));
    }
    let text = &mut buffers.output;
    let era = split_era(text).1.to_owned();
    text.truncate(text.len() - era.len());
    let is_cut = if is_date {
        cut_time(text)
    } else {
        cut_fraction(rule, text)
    };
    let is_text = rule.is_loose() && *kind == TypeKind::Timestamp && !is_infinite(text);
    if is_text {
        fill_fraction(rule, text);
    }
    text.push_str(&era);
    if rule
        .accepts
        .times
        .as_ref()
        .is_some_and(|times| !times.contains(&text.as_str()))
    {
        return Some(Fitted::lossy(Value::Null, LossKind::OutOfRange));
    }
    let value = match kind {
        _ if is_text => Value::Text(text),
        TypeKind::Date => Value::Date(text),
        TypeKind::Timestamp => Value::Timestamp(text),
        _ => Value::TimestampTz(text),
    };
    Some(Fitted::rounded_if(is_cut || has_nanoseconds, value))
}

pub(super) fn time<'a>(
    rule: &Rule,
    value: Value<'a>,
    buffers: &'a mut Buffers,
) -> Option<Fitted<'a>> {
    let (given, has_nanoseconds) =
        without_nanoseconds(value.text(&mut buffers.digits), &mut buffers.input);
    let text = &mut buffers.output;
    text.clear();
    if let Some(Value::Time(time)) = cast(Value::Text(given), &TypeKind::Time, &mut buffers.cast) {
        text.push_str(time);
    } else {
        let duration = Duration::parse(given).or_else(|| Duration::parse(&usual_time(given)?))?;
        let limits = match rule.accepts.special {
            Some(Special::LongTime) => -LONG_TIME_MAX_US..=LONG_TIME_MAX_US,
            _ => 0..=DAY_US,
        };
        write_clock(
            duration
                .length_us()
                .filter(|length| limits.contains(length))?,
            text,
        )
        .ok()?;
    }
    if !rule.is_loose() {
        let is_cut = cut_fraction(rule, text);
        if text.as_str() == "-00:00:00" {
            text.remove(0);
        }
        return Some(Fitted::rounded_if(
            is_cut || has_nanoseconds,
            Value::Time(text),
        ));
    }
    if has_nanoseconds {
        return Some(Fitted::exact(value));
    }
    fill_fraction(rule, text);
    if rule.conventions.framework == Framework::Rails {
        text.insert_str(0, "2000-01-01 ");
    }
    Some(Fitted::exact(Value::Text(text)))
}

/// Takes a duration, the microseconds of Django, or the moment of SQLAlchemy.
pub(super) fn interval<'a>(
    rule: &Rule,
    value: Value<'a>,
    buffers: &'a mut Buffers,
) -> Option<Fitted<'a>> {
    let is_untyped = rule.origin.texts == Texts::Untyped;
    let mut duration = if let Value::Integer(length_us) = value {
        Duration::of_length(length_us.into())
    } else {
        let text = value.as_str()?;
        if is_infinite(text) {
            return Some(Fitted::exact(Value::Text(text)));
        }
        let counted = || parse_integer(text).filter(|_| is_untyped).map(i128::from);
        let since_epoch = || {
            let moment = cast(Value::Text(text), &TypeKind::Timestamp, &mut buffers.cast)?;
            Some(
                moment
                    .as_str()?
                    .parse::<DateTime>()
                    .ok()?
                    .duration_since(EPOCH)
                    .as_micros(),
            )
        };
        Duration::parse(text).or_else(|| counted().or_else(since_epoch).map(Duration::of_length))?
    };
    let unit_us = (fraction_len(rule)..FRACTION_LEN_MAX).fold(1, |unit, _| 10 * unit);
    let rest_us = duration.time_us % unit_us;
    duration.time_us -= rest_us;
    buffers.output.clear();
    duration.write(&mut buffers.output)?;
    Some(Fitted::rounded_if(
        rest_us != 0,
        Value::Text(&buffers.output),
    ))
}

/// Gives a time the digits that the application writes: six, or none for a whole second.
pub(super) fn fill_fraction(rule: &Rule, time: &mut String) {
    let len = match time.split_once('.') {
        Some((_, fraction)) => fraction.len(),
        None if rule.conventions.framework == Framework::SqlAlchemy => {
            time.push('.');
            0
        }
        None => return,
    };
    time.extend((len..FRACTION_LEN_MAX).map(|_| '0'));
}

/// Puts the neutral form of a moment into the output. Returns true if it had digits beyond microseconds.
fn read_moment(rule: &Rule, value: Value<'_>, buffers: &mut Buffers) -> Option<bool> {
    let out = &mut buffers.output;
    out.clear();
    let text = value.text(&mut buffers.digits);
    if rule.origin.is_interval() {
        let length_us = Duration::parse(text)?.length_us()?.try_into().ok()?;
        let moment = EPOCH
            .checked_add(SignedDuration::from_micros(length_us))
            .ok()?;
        write!(out, "{} {}", moment.date(), moment.time()).ok()?;
        return (moment.year() > 0).then_some(false);
    }
    let mut read = |text: &str| {
        out.push_str(cast(Value::Text(text), &TypeKind::TimestampTz, &mut buffers.cast)?.as_str()?);
        Some(())
    };
    if read(text).is_some() {
        return Some(false);
    }
    // Other numbers of digits are rather a Unix time, whose unit only the user knows.
    if !matches!(
        text.bytes().take_while(u8::is_ascii_digit).count(),
        4 | 8 | 14
    ) {
        return None;
    }
    let (text, has_nanoseconds) = without_nanoseconds(without_zone_name(text), &mut buffers.input);
    read(text).or_else(|| read(&usual_instant(text)?))?;
    Some(has_nanoseconds)
}

/// Removes what Go prints after the offset: `2024-06-01 10:00:00 +0200 CEST m=+0.1`.
fn without_zone_name(text: &str) -> &str {
    let mut words = text.split(' ').skip(2);
    let has_offset = words
        .next()
        .is_some_and(|word| word.len() == 5 && word.starts_with(['+', '-']));
    let has_name = words.next().is_some_and(|name| name.len() > "BC".len());
    match text.match_indices(' ').nth(2) {
        Some((end, _)) if has_offset && has_name && words.all(|word| word.starts_with("m=")) => {
            &text[..end]
        }
        _ => text,
    }
}

/// Also returns true if one of the removed digits is not 0.
fn without_nanoseconds<'a>(text: &'a str, buffer: &'a mut String) -> (&'a str, bool) {
    let (seconds, rest) = text.split_once('.').unwrap_or((text, ""));
    let len = rest.bytes().take_while(u8::is_ascii_digit).count();
    if len <= FRACTION_LEN_MAX {
        return (text, false);
    }
    buffer.clear();
    buffer.extend([seconds, ".", &rest[..FRACTION_LEN_MAX], &rest[len..]]);
    (
        buffer,
        rest[FRACTION_LEN_MAX..len].contains(|digit| digit != '0'),
    )
}

fn invalid_date(value: Value<'_>) -> Option<&str> {
    match value {
        Value::InvalidDate(text) | Value::Text(text @ ("0000-00-00" | "0000-00-00 00:00:00")) => {
            Some(text)
        }
        _ => None,
    }
}

/// Gives a date that the calendar lacks one spelling, for an engine that stores it.
fn invalid<'a>(rule: &Rule, mut text: &'a str) -> Fitted<'a> {
    if rule.is_loose() {
        return Fitted::exact(Value::Text(text));
    }
    if text.contains('.') {
        text = text.trim_end_matches('0').trim_end_matches('.');
    }
    text = text.trim_end_matches(" 00:00:00");
    let digits = text
        .split_once('.')
        .map_or(0, |(_, fraction)| fraction.len());
    if digits > fraction_len(rule) || (rule.accepts.kind == TypeKind::Date && text.contains(' ')) {
        return Fitted::lossy(Value::Null, LossKind::InvalidDate);
    }
    Fitted::exact(Value::InvalidDate(text))
}

fn fraction_len(rule: &Rule) -> usize {
    let declared = rule.accepts.fraction_len.filter(|_| !rule.is_loose());
    declared
        .and_then(|len| len.try_into().ok())
        .unwrap_or(FRACTION_LEN_MAX)
}

/// Removes the digits that the column lacks, and returns true if there were any. Rounding could change the day.
fn cut_fraction(rule: &Rule, time: &mut String) -> bool {
    let end = time.rfind('.').map(|point| point + 1 + fraction_len(rule));
    let Some(end) = end.filter(|end| *end < time.len()) else {
        return false;
    };
    time.truncate(
        time[..end]
            .trim_end_matches('0')
            .trim_end_matches('.')
            .len(),
    );
    true
}

/// Removes the time of a moment, and returns true unless it was midnight.
fn cut_time(moment: &mut String) -> bool {
    let is_midnight = moment.ends_with(" 00:00:00");
    moment.truncate(moment.find(' ').unwrap_or(moment.len()));
    !is_midnight
}
