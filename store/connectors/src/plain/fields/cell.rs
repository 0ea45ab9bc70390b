//! Reads values as a type, if that changes nothing.

use std::io::Write;

use serde::de::IgnoredAny;
use tables::values::Value;

use super::{Kind, Typing, digits::Digits};
use crate::scalars;

/// Largest integer up to which a floating-point number of 8 bytes holds all.
const DOUBLE_INTEGER_MAX: u64 = 1 << 53;

/// Value in the form of its type.
#[derive(Clone, Copy, Debug)]
pub(in crate::plain) enum Cell<'a> {
    Boolean(bool),
    /// An integer, days since 1970, or microseconds since midnight or since 1970.
    Integer(i64),
    Float(f64),
    Decimal(Digits),
    Uuid([u8; 16]),
    Bytes(&'a [u8]),
    /// Binary data, as an even number of lowercase hexadecimal digits.
    FromHex(&'a str),
    /// Binary data that becomes text.
    ToHex(&'a [u8]),
    /// Text that becomes a string of JSON.
    Quoted(&'a str),
}

impl<'a> Cell<'a> {
    /// Returns `None` for NULL, and if the type cannot hold the value.
    #[inline]
    pub(in crate::plain) fn read(kind: Kind, typing: Typing, value: Value<'a>) -> Option<Self> {
        match (kind, value) {
            (Kind::Text, Value::Text(text)) => Some(Self::Bytes(text.as_bytes())),
            (Kind::Text | Kind::Mixed, _) if kind == Kind::Mixed || typing == Typing::Strict => {
                Self::text(value)
            }
            (Kind::Integer { bytes }, _) => {
                integer(number(typing, value)?, bytes).map(Self::Integer)
            }
            (Kind::Decimal, _) => Digits::parse(number(typing, value)?).map(Self::Decimal),
            (Kind::Float { bytes }, _) => float(typing, value, bytes).map(Self::Float),
            (Kind::Boolean, _) => boolean(typing, value).map(Self::Boolean),
            (Kind::Date, Value::Text(text)) => scalars::date(text.as_bytes()).map(Self::Integer),
            (Kind::Time, Value::Text(text)) => scalars::time(text.as_bytes()).map(Self::Integer),
            (Kind::Timestamp, Value::Text(text)) => scalars::timestamp(text).map(Self::Integer),
            (Kind::Instant, Value::Text(text)) => scalars::instant(text).map(Self::Integer),
            (Kind::Uuid, Value::Text(text)) => scalars::uuid(text.as_bytes()).map(Self::Uuid),
            (Kind::Binary, Value::Binary(bytes)) => Some(Self::Bytes(bytes)),
            (Kind::Binary, Value::Text(text)) if typing == Typing::Strict => {
                let is_digit = |digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f');
                let hex = text.strip_prefix("\\x")?;
                (hex.len() % 2 == 0 && hex.bytes().all(is_digit)).then_some(Self::FromHex(hex))
            }
            (Kind::Json, Value::Text(text)) if typing == Typing::Json => Some(Self::Quoted(text)),
            (Kind::Json, Value::Text(text) | Value::Decimal(text)) => {
                let parsed = serde_json::from_str::<IgnoredAny>(text);
                parsed.ok().map(|_| Self::Bytes(text.as_bytes()))
            }
            (Kind::Json, Value::Json(_) | Value::Boolean(_)) => Self::text(value),
            _ => None,
        }
    }

    /// Returns the text that a CSV file has for a value.
    fn text(value: Value<'a>) -> Option<Self> {
        Some(match value {
            Value::Boolean(true) => Self::Bytes(b"true"),
            Value::Boolean(false) => Self::Bytes(b"false"),
            Value::Binary(bytes) => Self::ToHex(bytes),
            _ => Self::Bytes(value.as_str()?.as_bytes()),
        })
    }
}

/// Returns the digits of a number. A text counts only in its usual form: `007`, `+1` and `12E3` are codes.
#[inline]
fn number(typing: Typing, value: Value<'_>) -> Option<&str> {
    match (typing, value) {
        (_, Value::Decimal(text)) => Some(text),
        (Typing::Text, Value::Text(text)) => {
            let is_digits =
                |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
            let unsigned = text.strip_prefix('-').unwrap_or(text);
            let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, "0"));
            let is_padded = whole != "0" && whole.starts_with('0');
            (is_digits(whole) && is_digits(fraction) && !is_padded).then_some(text)
        }
        _ => None,
    }
}

#[inline]
fn integer(text: &str, bytes: u8) -> Option<i64> {
    let integer: i64 = text.parse().ok().filter(|_| text != "-0")?;
    let fits = match bytes {
        2 => i16::try_from(integer).is_ok(),
        4 => i32::try_from(integer).is_ok(),
        _ => true,
    };
    fits.then_some(integer)
}

fn float(typing: Typing, value: Value<'_>, bytes: u8) -> Option<f64> {
    let text = match (typing, value) {
        (Typing::Strict, Value::Text(text @ ("NaN" | "Infinity" | "-Infinity"))) => text,
        (_, Value::Decimal(text)) => text,
        _ => return None,
    };
    if bytes == 4 {
        return text.parse::<f32>().ok().map(f64::from);
    }
    let float: f64 = text.parse().ok()?;
    let is_exact = match typing {
        Typing::Strict => true,
        _ if text.bytes().all(|byte| matches!(byte, b'-' | b'0'..=b'9')) => {
            text.parse::<i64>().ok()?.unsigned_abs() <= DOUBLE_INTEGER_MAX
        }
        Typing::Loose => true,
        Typing::Json | Typing::Text => is_shortest(text, float)?,
    };
    is_exact.then_some(float)
}

/// Returns true if a floating-point number is printed with the digits of the text from which it was read.
fn is_shortest(text: &str, float: f64) -> Option<bool> {
    let mut printed = std::io::Cursor::new([0; 32]);
    write!(printed, "{:e}", float.abs()).ok()?;
    let printed = printed
        .get_ref()
        .get(..usize::try_from(printed.position()).ok()?)?;
    let printed = Digits::parse(std::str::from_utf8(printed).ok()?)?;
    let given = Digits::parse(text.trim_start_matches('-'))?;
    Some((printed.unscaled, printed.scale) == (given.unscaled, given.scale))
}

fn boolean(typing: Typing, value: Value<'_>) -> Option<bool> {
    match (typing, value) {
        (_, Value::Boolean(value)) => Some(value),
        (Typing::Loose, Value::Decimal("1")) | (Typing::Text, Value::Text("true")) => Some(true),
        (Typing::Loose, Value::Decimal("0")) | (Typing::Text, Value::Text("false")) => Some(false),
        _ => None,
    }
}
