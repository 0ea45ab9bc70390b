//! Values in the statements that insert rows.

use std::ops::Range;

use data_encoding::HEXLOWER_PERMISSIVE as HEX;
use tables::rows::{Value, ValueKind};

use crate::sqlite::{Encoding, literal, real, table::Table};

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
    let field = std::str::from_utf8(field).ok()?;
    let between = |start: &str, end: &str| field.strip_prefix(start)?.strip_suffix(end);
    if let Some(text) = between("'", "'") {
        return Some(match text.contains('\'') {
            true => Value::text(text.replace("''", "'")),
            false => Value::text(text),
        });
    }
    if let Some(digits) = between("X'", "'") {
        return Some(Value::binary(&HEX.decode(digits.as_bytes()).ok()?));
    }
    if let Some(digits) = between("CAST(X'", "' AS TEXT)") {
        let bytes = HEX.decode(digits.as_bytes()).ok()?;
        return Some(
            encoding
                .decode(&bytes)
                .map_or_else(|| Value::binary(&bytes), Value::text),
        );
    }
    Some(match field.parse::<i64>() {
        Ok(_) => Value::new(ValueKind::Number, field),
        Err(_) => Value::new(
            ValueKind::Number,
            format!("{:?}", real::parse(field.as_bytes())?),
        ),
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
