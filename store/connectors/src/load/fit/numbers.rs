//! Values for columns of numbers and truth values.

use std::{borrow::Cow, fmt::Write};

use bigdecimal::{BigDecimal, RoundingMode};
use tables::values::{Decimal, DecimalSize, TypeKind, Value, truth, type_numbers};

use super::{Buffers, Fitted, Rule, Texts, durations::Duration};
use crate::load::{
    catalog::{Affinity, Special},
    spellings::with_zeros,
};

/// Maximum number of digits on each side of the point of a number that is rounded.
const ROUNDED_LEN_MAX: i64 = 20_000;
/// Size from which the shortest digits of a floating-point number can be another integer than its value.
const GAPS_FROM: f64 = (1_u64 << 53) as f64;

pub(super) fn boolean(
    rule: &Rule,
    value: Value<'_>,
    buffers: &mut Buffers,
) -> Option<Fitted<'static>> {
    if let Some(truth) = value.as_str().and_then(truth) {
        return Some(Fitted::exact(Value::Boolean(truth)));
    }
    let fitted = integer(rule, value, buffers)?;
    match fitted.value {
        Value::Integer(bit @ (0 | 1)) => Some(Fitted {
            value: Value::Boolean(bit == 1),
            ..fitted
        }),
        _ => (rule.accepts.range.is_some() || rule.is_loose()).then_some(fitted),
    }
}

#[inline]
pub(super) fn integer(
    rule: &Rule,
    value: Value<'_>,
    buffers: &mut Buffers,
) -> Option<Fitted<'static>> {
    let (integer, is_rounded) = match value {
        Value::Integer(integer) => (integer, false),
        Value::Boolean(truth) => (truth.into(), false),
        Value::Text(text) if rule.origin.is_interval() => {
            (Duration::parse(text)?.length_us()?.try_into().ok()?, false)
        }
        _ => {
            let text = digits(rule, value, &mut buffers.digits)?;
            let (text, is_rounded) = round(text, Some(0), &mut buffers.output)?;
            (Decimal::of_text(text)?.to_integer()?, is_rounded)
        }
    };
    let fits = is_in_range(rule, integer.into())
        || (integer == 0 && rule.accepts.special == Some(Special::Year));
    fits.then_some(Fitted::rounded_if(is_rounded, Value::Integer(integer)))
}

pub(super) fn decimal<'a>(
    rule: &Rule,
    size: Option<DecimalSize>,
    value: Value<'a>,
    buffers: &'a mut Buffers,
) -> Option<Fitted<'a>> {
    let text = digits(rule, value, &mut buffers.digits)?;
    if is_special(text)
        && rule
            .accepts
            .affinity
            .is_none_or(|affinity| affinity == Affinity::Text)
    {
        let fits = text == "NaN" || size.is_none() || rule.is_loose();
        return fits.then_some(Fitted::exact(Value::Decimal(text)));
    }
    match rule.accepts.affinity {
        Some(Affinity::Text) => {
            return Decimal::of_text(text).map(|_| Fitted::exact(Value::Text(text)));
        }
        Some(_) => return integer_or_float(text),
        None => {}
    }
    let scale = rule
        .accepts
        .fraction_len
        .or(size.map(|size| size.scale.into()));
    let (text, is_rounded) = round(text, scale, &mut buffers.output)?;
    let number = Decimal::of_text(text)?;
    let floor = || {
        text.parse()
            .unwrap_or_else(|_| number.to_double().floor() as i128)
    };
    let fits = number.fits(size) && (rule.accepts.range.is_none() || is_in_range(rule, floor()));
    fits.then_some(Fitted::rounded_if(is_rounded, Value::Decimal(text)))
}

pub(super) fn float(
    rule: &Rule,
    bytes: u8,
    value: Value<'_>,
    buffers: &mut Buffers,
) -> Option<Fitted<'static>> {
    let scale = rule.accepts.fraction_len.filter(|_| !rule.is_loose());
    let (mut float, mut is_rounded) = match value {
        Value::Float(float) if scale.is_none() || !float.is_finite() => (float, false),
        _ => {
            let text = digits(rule, value, &mut buffers.digits)?;
            let (text, has_fewer_places) = round(text, scale, &mut buffers.output)?;
            let (float, is_rounded) = nearest_double(text)?;
            (float, is_rounded || has_fewer_places)
        }
    };
    if bytes == 4 && float.is_finite() {
        // A short number stands for its digits, and for the equal long one.
        let short = Some(float as f32).filter(|short| short.is_finite())?;
        buffers.output.clear();
        write!(buffers.output, "{short:e}").ok()?;
        let shown: f64 = buffers.output.parse().ok()?;
        is_rounded |= shown != float && f64::from(short) != float;
        float = shown;
    }
    is_in_range(rule, float.floor() as i128)
        .then_some(Fitted::rounded_if(is_rounded, Value::Float(float)))
}

/// Converts a number for an engine that has no decimals.
pub(super) fn integer_or_float(text: &str) -> Option<Fitted<'static>> {
    if let Some(integer) = Decimal::of_text(text).and_then(Decimal::to_integer) {
        return Some(Fitted::exact(Value::Integer(integer)));
    }
    let (float, is_rounded) = nearest_double(text)?;
    Some(Fitted::rounded_if(is_rounded, Value::Float(float)))
}

/// Returns false for a text that the column would store as a number with other digits, such as `007`.
#[inline]
pub(super) fn survives_affinity(rule: &Rule, value: Value<'_>) -> bool {
    let (Some(Affinity::Numeric | Affinity::Real), Value::Text(text)) =
        (rule.accepts.affinity, value)
    else {
        return true;
    };
    let bare = text.trim_matches(|c| matches!(c, ' ' | '\t'..='\r'));
    if bare.parse::<f64>().is_err() || !bare.contains(|c: char| c.is_ascii_digit()) {
        return true;
    }
    integer_or_float(text).is_some_and(|stored| stored.value.text(&mut Vec::new()) == text)
}

fn is_special(text: &str) -> bool {
    matches!(text, "NaN" | "Infinity" | "-Infinity")
}

#[inline]
fn is_in_range(rule: &Rule, number: i128) -> bool {
    rule.is_loose()
        || rule
            .accepts
            .range
            .as_ref()
            .is_none_or(|range| range.contains(&number))
}

/// Also returns true if the result is another number.
fn nearest_double(text: &str) -> Option<(f64, bool)> {
    if is_special(text) {
        return Some((text.parse().ok()?, false));
    }
    let number = Decimal::of_text(text)?;
    let float = Some(number.to_double()).filter(|float| float.is_finite())?;
    let is_equal = |integer: i64| i128::from(integer) == float as i128;
    Some((
        float,
        !number.fits_double() && !number.to_integer().is_some_and(is_equal),
    ))
}

/// Returns the text of a value that can mean a number. The caller checks its syntax.
fn digits<'a>(rule: &Rule, value: Value<'a>, buffer: &'a mut Vec<u8>) -> Option<&'a str> {
    let has_bits = || rule.accepts.sql.starts_with("bit(");
    let number = match value {
        Value::Boolean(truth) => Value::Integer(truth.into()),
        Value::Float(float) if (GAPS_FROM..i64::MAX as f64).contains(&float.abs()) => {
            Value::Integer(float as i64)
        }
        Value::Integer(_) | Value::Float(_) | Value::Decimal(_) | Value::Json(_) => value,
        Value::Binary(bytes) if has_bits() && bytes.len() <= 8 => {
            let bits = bytes
                .iter()
                .fold(0, |bits, byte| (bits << 8) | u64::from(*byte));
            *buffer = bits.to_string().into_bytes();
            return str::from_utf8(buffer).ok();
        }
        // For a column of bits, `101` can be binary or decimal.
        Value::Text(text) if rule.origin.texts == Texts::Untyped || !has_bits() => {
            return digits_of_text(rule, text, buffer);
        }
        _ => return None,
    };
    Some(number.text(buffer))
}

fn digits_of_text<'a>(rule: &Rule, mut text: &'a str, buffer: &'a mut Vec<u8>) -> Option<&'a str> {
    let sql = &rule.accepts.sql;
    if (rule.origin.kind == TypeKind::Boolean
        || (rule.origin.texts == Texts::Untyped && text.len() > 1))
        && let Some(truth) = truth(text)
    {
        return Some(if truth { "1" } else { "0" });
    }
    // `1e3` is more likely a code than an integer.
    if text.contains(['e', 'E'])
        && !text.contains(['.', '-', '+'])
        && !matches!(rule.accepts.kind, TypeKind::Float { .. })
    {
        return None;
    }
    if sql.ends_with("zerofill")
        && type_numbers(sql)[0] == Some(text.bytes().filter(u8::is_ascii_digit).count())
    {
        text = Some(text.trim_start_matches('0'))
            .filter(|rest| !rest.is_empty())
            .unwrap_or("0");
    }
    match with_zeros(text) {
        Cow::Borrowed(text) => Some(text),
        Cow::Owned(text) => {
            *buffer = text.into_bytes();
            str::from_utf8(buffer).ok()
        }
    }
}

/// Rounds half away from zero, and returns true if that changes the number.
fn round<'a>(text: &'a str, scale: Option<i32>, buffer: &'a mut String) -> Option<(&'a str, bool)> {
    let Some(scale) = scale.map(i64::from) else {
        return Some((text, false));
    };
    let [whole, places, written_places] = Decimal::of_text(text)?.places();
    if places <= scale || (whole == 0 && places == 0) {
        return Some((text, false));
    }
    if whole.abs().max(written_places) > ROUNDED_LEN_MAX {
        return None;
    }
    let rounded = text
        .parse::<BigDecimal>()
        .ok()?
        .with_scale_round(scale, RoundingMode::HalfUp);
    let (digits, places) = rounded.as_bigint_and_exponent();
    *buffer = format!("{digits}e{}", -places);
    Some((buffer, true))
}
