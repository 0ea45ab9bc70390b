//! Values in the statements that insert rows.

use std::{borrow::Cow, ops::Range};

use data_encoding::HEXLOWER_PERMISSIVE as HEX;
use tables::rows::{Value, ValueKind};

use crate::sqlite::{Encoding, literal, real, table::Table};

/// Form of a field. Its digits are not checked yet.
pub(super) enum Field<'a> {
    Null,
    Number(&'a str),
    Text(Cow<'a, str>),
    /// Hexadecimal digits.
    Blob(&'a [u8]),
    /// Hexadecimal digits of a text in the encoding of the database.
    StoredText(&'a [u8]),
}

impl<'a> Field<'a> {
    #[inline]
    pub(super) fn parse(field: &'a [u8]) -> Option<Self> {
        Some(match field {
            b"NULL" => Self::Null,
            [b'\'', text @ .., b'\''] if memchr::memchr(b'\'', text).is_none() => {
                Self::Text(str::from_utf8(text).ok()?.into())
            }
            [b'\'', text @ .., b'\''] => {
                Self::Text(str::from_utf8(text).ok()?.replace("''", "'").into())
            }
            [b'X', b'\'', digits @ .., b'\''] => Self::Blob(digits),
            [b'-' | b'0'..=b'9', ..] => Self::Number(str::from_utf8(field).ok()?),
            _ => Self::StoredText(
                field
                    .strip_prefix(b"CAST(X'")?
                    .strip_suffix(b"' AS TEXT)")?,
            ),
        })
    }
}

pub(super) fn split_statement(
    prefix: &[u8],
    line: &[u8],
    fields: &mut Vec<Range<usize>>,
) -> Option<()> {
    let row = line
        .strip_suffix(Table::SUFFIX.as_bytes())
        .filter(|row| row.starts_with(prefix))?;
    let (mut start, mut is_quoted) = (prefix.len(), false);
    for offset in memchr::memchr2_iter(b',', b'\'', &row[prefix.len()..]) {
        let at = prefix.len() + offset;
        if row[at] == b'\'' {
            is_quoted = !is_quoted;
        } else if !is_quoted {
            fields.push(start..at);
            start = at + 1;
        }
    }
    fields.push(start..row.len());
    (!is_quoted).then_some(())
}

pub(super) fn decode_literal(field: &[u8], encoding: Encoding) -> Option<Value<'_>> {
    Some(match Field::parse(field)? {
        Field::Null => return None,
        Field::Text(text) => Value::text(text),
        Field::Blob(digits) => Value::binary(&HEX.decode(digits).ok()?),
        Field::StoredText(digits) => {
            let bytes = HEX.decode(digits).ok()?;
            encoding
                .decode(&bytes)
                .map_or_else(|| Value::binary(&bytes), Value::text)
        }
        Field::Number(digits) if digits.parse::<i64>().is_ok() => {
            Value::new(ValueKind::Number, digits)
        }
        Field::Number(_) => Value::new(ValueKind::Number, format!("{:?}", real::parse(field)?)),
    })
}

pub(super) fn encode_literal(value: &Value<'_>, encoding: Encoding, out: &mut Vec<u8>) {
    let text = &*value.text;
    let is_number = value.kind == ValueKind::Number;
    let Ok(()) = if is_number && let Ok(integer) = text.parse() {
        literal::put_integer(out, integer)
    } else if is_number
        && let Ok(real) = text.parse::<f64>()
        && !real.is_nan()
    {
        literal::put_real(out, real)
    } else if value.kind == ValueKind::Binary
        && let Some(Ok(blob)) = text
            .strip_prefix("\\x")
            .map(|digits| HEX.decode(digits.as_bytes()))
    {
        literal::put_blob(out, &blob)
    } else if encoding == Encoding::Utf8 {
        literal::put_text(out, text.as_bytes(), encoding)
    } else {
        literal::put_text(out, &encoding.encode(text), encoding)
    };
}
