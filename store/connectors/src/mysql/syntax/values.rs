//! Neutral values as constants of MySQL.

use tables::{
    rows::cell::decode_hex,
    values::{Decimal, TypeKind, Value, time},
};

use crate::mysql::literal;

const DATE_LEN: usize = "2000-01-01".len();

/// Length up to which a `FLOAT` has its own shortest digits, and not those of a double.
const FLOAT_LEN_MAX: usize = 15;

/// Length up to which a decimal has no more digits after the point than the servers take.
const LITERAL_LEN_MAX: usize = 32;

#[inline]
pub(super) fn write(value: Value<'_>, kind: &TypeKind, out: &mut Vec<u8>) {
    match value {
        Value::Null => out.extend_from_slice(b"NULL"),
        Value::Boolean(truth) => out.push(b'0' + u8::from(truth)),
        Value::Float(float) if *kind == (TypeKind::Float { bytes: 4 }) => {
            // The value stands for its digits. A cast would round them twice.
            literal::put_float(format!("{float:e}").parse().unwrap_or(float as f32), out);
        }
        Value::Float(zero @ 0.0) => literal::put_double(zero, out),
        Value::Integer(_) | Value::Float(_) => value.write_text(out),
        // With an exponent, the server would read a double.
        Value::Decimal(text) => match Decimal::parse(text.as_bytes()) {
            // An existing column of text keeps the zeros at the end: `3.10` can be a code.
            Some(_) if text.len() <= LITERAL_LEN_MAX && !text.contains(['e', 'E']) => {
                out.extend(text.bytes())
            }
            Some(number) => number.put_plain(0, out),
            None => literal::put_text(text, out),
        },
        Value::Binary(bytes) | Value::MalformedText(bytes) => literal::put_binary(bytes, out),
        _ => literal::put_text(value.as_str().unwrap_or_default(), out),
    }
}

/// Reads a field that has passed [`literal::split`].
#[inline]
pub(super) fn read<'a>(
    field: &'a [u8],
    kind: &TypeKind,
    buffer: &'a mut Vec<u8>,
) -> Option<Value<'a>> {
    match field {
        [b'N', ..] => Some(Value::Null),
        [b'\'', text @ .., _] if memchr::memchr2(b'\'', b'\\', text).is_none() => {
            from_text(text, kind)
        }
        [b'\'', text @ .., _] => {
            buffer.clear();
            literal::put_unescaped(text, b'\'', buffer);
            from_text(buffer, kind)
        }
        [b'X', _, digits @ .., _] => {
            decode_hex(digits, buffer).ok()?;
            Some(match kind {
                TypeKind::Binary => Value::Binary(buffer),
                _ => Value::MalformedText(buffer),
            })
        }
        _ => from_number(field, kind),
    }
}

#[inline]
fn from_text<'a>(bytes: &'a [u8], kind: &TypeKind) -> Option<Value<'a>> {
    let text = str::from_utf8(bytes).ok()?;
    // Targets write values of these types without escapes.
    let is_plain = || {
        bytes
            .iter()
            .fold(true, |all, &byte| all & (byte >= b' ') & (byte != b'\\'))
    };
    Some(match kind {
        TypeKind::Text { .. } | TypeKind::Enum { .. } | TypeKind::Other | TypeKind::Mixed => {
            Value::Text(text)
        }
        TypeKind::Json | TypeKind::Array(_) => Value::Json(text),
        TypeKind::Binary => Value::Binary(bytes),
        _ if !is_plain() => return None,
        TypeKind::Date | TypeKind::Timestamp | TypeKind::TimestampTz
            if !time::is_date(text.get(..DATE_LEN)?) =>
        {
            Value::InvalidDate(text)
        }
        TypeKind::Date => Value::Date(text),
        TypeKind::Time => Value::Time(without_last_zeros(text)),
        TypeKind::Timestamp => Value::Timestamp(without_last_zeros(text)),
        TypeKind::TimestampTz => Value::TimestampTz(without_last_zeros(text)),
        TypeKind::Uuid => Value::Uuid(text),
        _ => return from_number(bytes, kind),
    })
}

#[inline]
fn from_number<'a>(digits: &'a [u8], kind: &TypeKind) -> Option<Value<'a>> {
    let text = str::from_utf8(digits).ok()?;
    Some(match kind {
        TypeKind::Integer { .. } => Value::Integer(text.parse().ok()?),
        TypeKind::Boolean if matches!(text, "0" | "1") => Value::Boolean(text == "1"),
        TypeKind::Decimal { .. } => Value::Decimal(text),
        TypeKind::Float { bytes: 4 } if text.len() > FLOAT_LEN_MAX => {
            Value::Float(format!("{:e}", text.parse::<f32>().ok()?).parse().ok()?)
        }
        TypeKind::Float { .. } => Value::Float(text.parse().ok()?),
        TypeKind::Mixed => text.parse().map_or(Value::Decimal(text), Value::Integer),
        // The server shows the error value of an `ENUM` as empty text.
        TypeKind::Text { .. } | TypeKind::Enum { .. } if text == "0" => Value::Text(""),
        _ => return None,
    })
}

fn without_last_zeros(time: &str) -> &str {
    match time.ends_with('0') && time.contains('.') {
        true => time.trim_end_matches('0').trim_end_matches('.'),
        false => time,
    }
}
