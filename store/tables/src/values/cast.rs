//! Gives a value the type of its column.

use serde::de::IgnoredAny;

use super::{
    Decimal, DecimalSize, TypeKind, Value,
    number::parse_integer,
    time::{self, Timestamp},
};

/// Largest size of an integer below which floating-point numbers have no gaps.
const DOUBLE_INTEGER_MAX: u64 = 1 << 53;

/// Memory for the results of [`cast`].
#[derive(Debug, Default)]
pub struct CastBuffer {
    written: Vec<u8>,
    parsed: String,
}

/// Returns a value as one of a type, or `None` if that would change it. Text and binary columns take the text of any value.
pub fn cast<'a>(
    value: Value<'a>,
    kind: &TypeKind,
    buffer: &'a mut CastBuffer,
) -> Option<Value<'a>> {
    match (kind, value) {
        (_, Value::Null)
        | (TypeKind::Mixed, _)
        | (TypeKind::Boolean, Value::Boolean(_))
        | (TypeKind::Integer { bytes: 8 }, Value::Integer(_))
        | (TypeKind::Float { .. }, Value::Float(_))
        | (TypeKind::Text { len_max: None } | TypeKind::Other, Value::Text(_))
        | (TypeKind::Text { .. } | TypeKind::Other, Value::MalformedText(_))
        | (TypeKind::Binary, Value::Binary(_))
        | (TypeKind::Date, Value::Date(_))
        | (TypeKind::Time, Value::Time(_))
        | (TypeKind::Timestamp, Value::Timestamp(_))
        | (TypeKind::TimestampTz, Value::TimestampTz(_))
        | (TypeKind::Uuid, Value::Uuid(_))
        | (TypeKind::Json | TypeKind::Array(_), Value::Json(_)) => Some(value),
        (TypeKind::Boolean, Value::Integer(bit @ (0 | 1))) => Some(Value::Boolean(bit == 1)),
        (TypeKind::Binary, Value::MalformedText(bytes)) => Some(Value::Binary(bytes)),
        (TypeKind::Float { .. }, Value::Integer(integer)) => {
            (integer.unsigned_abs() <= DOUBLE_INTEGER_MAX).then_some(Value::Float(integer as f64))
        }
        (TypeKind::Integer { bytes: 8 }, Value::Float(float)) => whole(float).map(Value::Integer),
        // The shortest decimal of such a number is another integer, and an engine would store it as that integer.
        (TypeKind::Decimal { .. }, Value::Float(float))
            if (DOUBLE_INTEGER_MAX as f64..i64::MAX as f64).contains(&float.abs()) =>
        {
            cast(Value::Integer(float as i64), kind, buffer)
        }
        (_, Value::MalformedText(_)) => None,
        _ => parse(value.text(&mut buffer.written), kind, &mut buffer.parsed),
    }
}

fn parse<'a>(text: &'a str, kind: &TypeKind, buffer: &'a mut String) -> Option<Value<'a>> {
    let only_if = |fits: bool, value: Value<'a>| fits.then_some(value);
    match kind {
        TypeKind::Boolean => match text {
            "1" | "t" | "true" | "True" | "TRUE" => Some(Value::Boolean(true)),
            "0" | "f" | "false" | "False" | "FALSE" => Some(Value::Boolean(false)),
            _ => None,
        },
        TypeKind::Integer { bytes } => {
            let integer = parse_integer(text)?;
            let high_bits = integer >> (u32::from(*bytes) * 8 - 1);
            only_if(matches!(high_bits, 0 | -1), Value::Integer(integer))
        }
        TypeKind::Decimal { size, .. } => only_if(is_decimal(text, *size), Value::Decimal(text)),
        TypeKind::Float { .. } => match Decimal::of_text(text) {
            Some(number) => only_if(number.fits_double(), Value::Float(number.to_double())),
            None => only_if(is_decimal(text, None), Value::Float(text.parse().ok()?)),
        },
        TypeKind::Text { len_max: Some(max) } => {
            let max = *max as usize;
            only_if(
                text.len() <= max || text.chars().count() <= max,
                Value::Text(text),
            )
        }
        TypeKind::Text { .. } | TypeKind::Other | TypeKind::Mixed => Some(Value::Text(text)),
        TypeKind::Binary => Some(Value::Binary(text.as_bytes())),
        TypeKind::Date => only_if(time::is_date(text), Value::Date(text)),
        TypeKind::Time => time::time(text, buffer).map(Value::Time),
        TypeKind::Timestamp if time::is_infinite(text) => Some(Value::Timestamp(text)),
        TypeKind::TimestampTz if time::is_infinite(text) => Some(Value::TimestampTz(text)),
        TypeKind::Timestamp => {
            let local = Timestamp::parse(text).filter(|parsed| parsed.offset.is_none())?;
            local.to_neutral(buffer).map(Value::Timestamp)
        }
        TypeKind::TimestampTz => {
            (Timestamp::parse(text)?.to_neutral(buffer)).map(Value::TimestampTz)
        }
        TypeKind::Uuid => uuid(text, buffer).map(Value::Uuid),
        TypeKind::Json | TypeKind::Array(_) => only_if(is_json(text), Value::Json(text)),
        TypeKind::Enum { labels, .. } => {
            only_if(labels.iter().any(|label| label == text), Value::Text(text))
        }
    }
}

/// Returns the integer that a floating-point number means, if it can mean no other.
pub fn whole(float: f64) -> Option<i64> {
    (float.fract() == 0.0 && float.abs() <= DOUBLE_INTEGER_MAX as f64).then_some(float as i64)
}

pub fn is_json(text: &str) -> bool {
    serde_json::from_str::<IgnoredAny>(text).is_ok()
}

fn is_decimal(text: &str, size: Option<DecimalSize>) -> bool {
    match text {
        "NaN" => true,
        "Infinity" | "-Infinity" => size.is_none(),
        _ => Decimal::of_text(text).is_some_and(|number| number.fits(size)),
    }
}

/// Accepts 32 digits in any case, with all hyphens or none.
fn uuid<'a>(text: &str, buffer: &'a mut String) -> Option<&'a str> {
    let (has_hyphens, mut bytes) = (text.len() == 36, text.bytes());
    buffer.clear();
    for position in 0..36 {
        if matches!(position, 8 | 13 | 18 | 23) {
            (!has_hyphens || bytes.next()? == b'-').then(|| buffer.push('-'))?;
        } else {
            let digit = bytes.next().filter(u8::is_ascii_hexdigit)?;
            buffer.push(digit.to_ascii_lowercase().into());
        }
    }
    bytes.next().is_none().then_some(buffer)
}
