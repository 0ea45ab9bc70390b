//! Decodes rows of SQLite databases.

use std::fmt::Write;

use protocol::manifest::StreamMeta;
use tables::{
    rows::decode::{RowDecoder, RowError, Values},
    values::Value,
};

use crate::sqlite::{Encoding, literal, restore::rows::RowReader, table::Table};

/// Decoder for the rows of one table.
pub(super) struct SqliteRows {
    reader: RowReader,
    encoding: Encoding,
    tail: String,
    number: String,
}

impl SqliteRows {
    pub(super) fn new(table: &StreamMeta, encoding: Encoding) -> Self {
        let table = Table {
            name: table.name.clone(),
            columns: table.row_columns().cloned().collect(),
        };
        Self {
            reader: RowReader::new(&table, encoding),
            encoding,
            tail: table.tail(),
            number: String::new(),
        }
    }
}

impl RowDecoder for SqliteRows {
    fn tail(&self) -> &[u8] {
        self.tail.as_bytes()
    }

    fn decode(&mut self, line: &mut [u8], out: &mut dyn Values) -> Result<(), RowError> {
        let read = self.reader.read(line);
        read.map_err(|literal::Malformed| RowError::Malformed)?;
        for value in &self.reader.values {
            match value {
                literal::Value::Null => out.value(Value::Null),
                literal::Value::Integer(integer) => {
                    put_number(&mut self.number, format_args!("{integer}"), out);
                }
                // The shortest text that results in the same number. JSON has none for infinity.
                literal::Value::Real(real) if real.is_finite() => {
                    put_number(&mut self.number, format_args!("{real:?}"), out);
                }
                literal::Value::Real(real) => {
                    let is_positive = real.is_sign_positive();
                    out.infinity(if is_positive { "Infinity" } else { "-Infinity" });
                }
                literal::Value::Text(range) => put_text(&line[range.clone()], out),
                literal::Value::StoredText(range) if self.encoding == Encoding::Utf8 => {
                    put_text(&line[range.clone()], out);
                }
                literal::Value::StoredText(range) => {
                    let stored = &line[range.clone()];
                    match self.encoding.decode(stored) {
                        Some(text) => out.value(Value::Text(&text)),
                        None => out.malformed_text(stored),
                    }
                }
                literal::Value::Blob(range) => out.value(Value::Binary(&line[range.clone()])),
            }
        }
        Ok(())
    }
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
