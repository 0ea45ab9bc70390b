//! Neutral values as literals of SQLite.

use std::borrow::Cow;

use tables::{
    rows::cell::decode_hex,
    values::{
        Decimal, TypeKind, Value,
        time::{is_infinite, split_era},
    },
};

use super::fields::Field;
use crate::sqlite::{Encoding, literal, real};

/// Number of digits that Django, Rails and SQLAlchemy write for a fraction of a second.
const FRACTION_LEN: usize = 6;

#[inline]
pub(super) fn write(value: Value<'_>, kind: &TypeKind, out: &mut Vec<u8>) {
    let Ok(()) = match value {
        Value::Null => return out.extend_from_slice(b"NULL"),
        Value::Boolean(truth) => return out.push(b'0' + u8::from(truth)),
        Value::Integer(integer) => literal::put_integer(out, integer),
        Value::Float(float) => literal::put_real(out, float),
        Value::Binary(bytes) => literal::put_blob(out, bytes),
        Value::MalformedText(bytes) => literal::put_text(out, bytes, Encoding::Utf8),
        Value::Decimal(text) if matches!(kind, TypeKind::Decimal { is_long: false, .. }) => {
            return write_number(text, out);
        }
        Value::Time(text) | Value::Timestamp(text) => return write_time(text, "", out),
        Value::TimestampTz(text) if !is_infinite(text) => {
            return write_time(text, "+00:00", out);
        }
        Value::Decimal(text)
        | Value::Text(text)
        | Value::Date(text)
        | Value::InvalidDate(text)
        | Value::TimestampTz(text)
        | Value::Uuid(text)
        | Value::Json(text) => literal::put_text(out, text.as_bytes(), Encoding::Utf8),
    };
}

/// Writes a decimal as an integer or a real. Only a malformed snapshot has others here, which stay text.
fn write_number(text: &str, out: &mut Vec<u8>) {
    let short = text.trim_end_matches('0').as_bytes();
    if real::parse_short(short).is_some() {
        return out.extend_from_slice(short);
    }
    let number = Decimal::of_text(text);
    let Ok(()) = match (number.and_then(Decimal::to_integer), number, text) {
        (Some(integer), ..) => literal::put_integer(out, integer),
        (_, Some(number), _) => literal::put_real(out, number.to_double()),
        (.., "Infinity") => literal::put_real(out, f64::INFINITY),
        (.., "-Infinity") => literal::put_real(out, f64::NEG_INFINITY),
        _ => literal::put_text(out, text.as_bytes(), Encoding::Utf8),
    };
}

fn write_time(text: &str, offset: &str, out: &mut Vec<u8>) {
    if text.bytes().any(|byte| byte < b' ' || byte == b'\'') {
        let Ok(()) = literal::put_text(out, text.as_bytes(), Encoding::Utf8);
        return;
    }
    let (time, era) = split_era(text);
    let digits = time
        .rfind('.')
        .map_or(FRACTION_LEN, |at| time.len() - at - 1);
    let zeros = &"000000"[digits.min(FRACTION_LEN)..];
    for part in ["'", time, zeros, offset, era, "'"] {
        out.extend_from_slice(part.as_bytes());
    }
}

pub(super) fn read<'a>(
    encoding: Encoding,
    field: &'a [u8],
    buffer: &'a mut Vec<u8>,
) -> Option<Value<'a>> {
    let text = match Field::parse(field)? {
        Field::Null => return Some(Value::Null),
        Field::Number(digits) => {
            return digits.parse().ok().map(Value::Integer).or_else(|| {
                digits
                    .parse()
                    .ok()
                    .or_else(|| real::parse(field))
                    .map(Value::Float)
            });
        }
        Field::Blob(digits) => {
            decode_hex(digits, buffer).ok()?;
            return Some(Value::Binary(buffer));
        }
        Field::Text(Cow::Borrowed(text)) => return Some(Value::Text(text)),
        Field::Text(Cow::Owned(text)) => text,
        Field::StoredText(digits) => {
            decode_hex(digits, buffer).ok()?;
            let Some(text) = encoding.decode(buffer) else {
                return Some(Value::MalformedText(buffer));
            };
            text
        }
    };
    *buffer = text.into_bytes();
    Some(Value::from_utf8(buffer))
}
