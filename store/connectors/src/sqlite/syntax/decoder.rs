//! Decodes rows of SQLite databases.

use std::fmt::Write;

use tables::{
    rows::{
        TypedRows,
        decode::{RowError, Values},
    },
    values::Value,
};

use crate::sqlite::{Encoding, literal};

pub(super) fn read_row(
    encoding: Encoding,
    table: &mut TypedRows,
    line: &mut [u8],
    out: &mut dyn Values,
) -> Result<(), RowError> {
    let mut start = table.codec.frame.prefix.len();
    if table.types.is_empty() || !line.starts_with(&table.codec.frame.prefix) {
        return Err(RowError::Malformed);
    }
    for left in (0..table.types.len()).rev() {
        let (value, end) =
            literal::parse_one(line, start, encoding).map_err(|_| RowError::Malformed)?;
        let is_ended = if left == 0 {
            line[end..] == *table.codec.frame.suffix
        } else {
            line.get(end) == Some(&b',')
        };
        if !is_ended {
            return Err(RowError::Malformed);
        }
        start = end + 1;
        match value {
            literal::Value::Null => out.value(Value::Null),
            literal::Value::Integer(integer) => {
                put_number(&mut table.buffers.text, format_args!("{integer}"), out);
            }
            // The shortest text that results in the same number. JSON has none for infinity.
            literal::Value::Real(real) if real.is_finite() => {
                put_number(&mut table.buffers.text, format_args!("{real:?}"), out);
            }
            literal::Value::Real(real) => {
                let is_positive = real.is_sign_positive();
                out.infinity(if is_positive { "Infinity" } else { "-Infinity" });
            }
            literal::Value::Text(range) => put_text(&line[range], out),
            literal::Value::StoredText(range) if encoding == Encoding::Utf8 => {
                put_text(&line[range], out);
            }
            literal::Value::StoredText(range) => {
                let stored = &line[range];
                match encoding.decode(stored) {
                    Some(text) => out.value(Value::Text(&text)),
                    None => out.malformed_text(stored),
                }
            }
            literal::Value::Blob(range) => out.value(Value::Binary(&line[range])),
        }
    }
    Ok(())
}

fn put_number(buffer: &mut String, number: std::fmt::Arguments<'_>, out: &mut dyn Values) {
    buffer.clear();
    buffer.write_fmt(number).expect("writing to a string");
    out.value(Value::Decimal(buffer));
}

/// Writes text. SQLite also stores malformed text, which is then written like a blob.
fn put_text(text: &[u8], out: &mut dyn Values) {
    match std::str::from_utf8(text) {
        Ok(text) => out.value(Value::Text(text)),
        Err(_) => out.malformed_text(text),
    }
}
