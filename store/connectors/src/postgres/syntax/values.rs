//! Neutral values in the text format of COPY.

use data_encoding::HEXLOWER_PERMISSIVE as HEX;
use tables::{
    rows::{
        self, Array, read_quoted,
        tab_separated::{self, encode_copy},
    },
    values::{
        Decimal, TypeKind, Value, is_json,
        time::{is_infinite, split_era},
    },
};

#[inline]
pub(super) fn write(value: Value<'_>, out: &mut Vec<u8>) {
    match value {
        Value::Null => out.extend_from_slice(b"\\N"),
        Value::Boolean(truth) => out.push(if truth { b't' } else { b'f' }),
        Value::Text(text) | Value::Json(text) => encode_copy(text.as_bytes(), out),
        Value::Binary(_) | Value::MalformedText(_) => {
            out.push(b'\\');
            value.write_text(out);
        }
        Value::TimestampTz(text) if !is_infinite(text) => {
            let (time, era) = split_era(text);
            for part in [time, "+00", era] {
                out.extend_from_slice(part.as_bytes());
            }
        }
        _ => value.write_text(out),
    }
}

pub(super) fn read<'a>(
    field: &'a [u8],
    kind: &TypeKind,
    buffer: &'a mut Vec<u8>,
) -> Option<Value<'a>> {
    // Values of these types have no escapes.
    let plain = || {
        str::from_utf8(field)
            .ok()
            .filter(|_| !field.contains(&b'\\'))
    };
    Some(match kind {
        TypeKind::Boolean => match field {
            b"t" | b"f" => Value::Boolean(field == b"t"),
            _ => return None,
        },
        TypeKind::Integer { .. } => Value::Integer(str::from_utf8(field).ok()?.parse().ok()?),
        TypeKind::Float { .. } => Value::Float(plain()?.parse().ok()?),
        TypeKind::Decimal { .. } => Value::Decimal(plain()?),
        TypeKind::Date => Value::Date(plain()?),
        TypeKind::Time => Value::Time(plain()?),
        TypeKind::Timestamp => Value::Timestamp(plain()?),
        TypeKind::Uuid => Value::Uuid(plain()?),
        TypeKind::TimestampTz => Value::TimestampTz(without_offset(plain()?, buffer)?),
        TypeKind::Binary => {
            let digits = field.strip_prefix(b"\\\\x")?;
            buffer.resize(HEX.decode_len(digits.len()).ok()?, 0);
            HEX.decode_mut(digits, buffer).ok()?;
            Value::Binary(buffer)
        }
        TypeKind::Json => match unescape(field, buffer)? {
            Value::Text(text) => Value::Json(text),
            malformed => malformed,
        },
        TypeKind::Array(element) => {
            let mut unescaped = Vec::new();
            let Value::Text(text) = unescape(field, &mut unescaped)? else {
                return unescape(field, buffer);
            };
            buffer.clear();
            write_array(text, element, buffer)?;
            Value::Json(str::from_utf8(buffer).ok()?)
        }
        TypeKind::Text { .. } | TypeKind::Enum { .. } | TypeKind::Other | TypeKind::Mixed => {
            unescape(field, buffer)?
        }
    })
}

/// Removes the offset of a timestamp. Exports use the time zone UTC.
fn without_offset<'a>(text: &'a str, buffer: &'a mut Vec<u8>) -> Option<&'a str> {
    let (time, era) = split_era(text);
    match time.strip_suffix("+00") {
        None => is_infinite(text).then_some(text),
        Some(time) if era.is_empty() => Some(time),
        Some(time) => {
            *buffer = [time, era].concat().into_bytes();
            str::from_utf8(buffer).ok()
        }
    }
}

fn unescape<'a>(field: &'a [u8], buffer: &'a mut Vec<u8>) -> Option<Value<'a>> {
    if memchr::memchr(b'\\', field).is_none() {
        return Some(Value::from_utf8(field));
    }
    let mut is_malformed = false;
    tab_separated::unescape(field, buffer, |byte, text| {
        is_malformed = true;
        text.push(byte);
        Some(())
    })?;
    Some(match is_malformed {
        true => Value::MalformedText(buffer),
        false => Value::from_utf8(buffer),
    })
}

/// Appends an array as JSON. One whose indexes do not begin at 1, or with another delimiter, becomes a string with its text.
fn write_array(text: &str, element: &TypeKind, out: &mut Vec<u8>) -> Option<()> {
    let has_other_delimiter = *element == TypeKind::Other && text.contains(");(");
    if !text.starts_with('{') || has_other_delimiter || Array::parse(text).is_none() {
        rows::Value::text(text).write_json(out);
        return Some(());
    }
    let mut rest = text;
    while let Some(first) = rest.bytes().next() {
        let len = match first {
            b'{' | b'}' | b',' => {
                out.push(match first {
                    b'{' => b'[',
                    b'}' => b']',
                    _ => first,
                });
                1
            }
            b'"' => {
                let (value, len) = read_quoted(rest)?;
                write_element(&value, element, out);
                len
            }
            _ => {
                let len = rest.find([',', '}'])?;
                match &rest[..len] {
                    "NULL" => out.extend_from_slice(b"null"),
                    value => write_element(value, element, out),
                }
                len
            }
        };
        rest = &rest[len..];
    }
    Some(())
}

fn write_element(text: &str, kind: &TypeKind, out: &mut Vec<u8>) {
    match kind {
        TypeKind::Boolean => Value::Boolean(text == "t").write_text(out),
        _ if kind.is_number() && Decimal::of_text(text).is_some() => {
            out.extend_from_slice(text.as_bytes());
        }
        // JSON's own `null` and arrays would look like a missing element and a dimension.
        TypeKind::Json if text.starts_with('{') && is_json(text) => {
            out.extend_from_slice(text.as_bytes())
        }
        _ => rows::Value::text(text).write_json(out),
    }
}
