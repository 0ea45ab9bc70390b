//! Decodes the rows of MySQL and MariaDB for plain formats.

use std::ops::Range;

use protocol::manifest::StreamMeta;
use tables::{
    rows::{
        cell::decode_hex,
        decode::{RowDecoder, RowError, Values},
    },
    values::{Decimal, Value, is_json},
};

use crate::mysql::{
    column::Kind,
    literal::{self, Field},
    table,
};

pub(super) const DATE_LEN: usize = "2000-01-01".len();
pub(super) const UTC: &str = "+00:00";

/// Decoder for the rows of one table.
pub(super) struct InsertRows {
    prefix: String,
    columns: Vec<Kind>,
    fields: Vec<Range<usize>>,
    bytes: Vec<u8>,
    time: String,
}

impl InsertRows {
    pub(super) fn new(meta: &StreamMeta) -> Self {
        let kinds = meta.row_columns().map(|c| Kind::of(&c.native_type));
        Self {
            prefix: table::prefix(&meta.name, &meta.columns),
            columns: kinds.collect(),
            fields: Vec::new(),
            bytes: Vec::new(),
            time: String::new(),
        }
    }
}

impl RowDecoder for InsertRows {
    fn tail(&self) -> &[u8] {
        table::TAIL.as_bytes()
    }

    fn decode(&mut self, line: &mut [u8], out: &mut dyn Values) -> Result<(), RowError> {
        self.fields.clear();
        literal::split(self.prefix.as_bytes(), line, &mut self.fields)
            .filter(|()| self.fields.len() == self.columns.len())
            .ok_or(RowError::Malformed)?;
        for (&kind, field) in self.columns.iter().zip(&self.fields) {
            match Field::parse(&line[field.clone()]).ok_or(RowError::Malformed)? {
                Field::Null => out.value(Value::Null),
                Field::Number(digits) => out.value(number(digits)),
                Field::Text(text) => match &*literal::unescape(text) {
                    json if kind == Kind::Json && is_json(json) => out.value(Value::Json(json)),
                    text if is_binary(kind) => out.value(Value::Binary(text.as_bytes())),
                    text => out.value(Value::Text(to_iso(kind, text, &mut self.time))),
                },
                Field::Hex(digits) => {
                    decode_hex(digits, &mut self.bytes).map_err(|_| RowError::Malformed)?;
                    match is_binary(kind) {
                        true => out.value(Value::Binary(&self.bytes)),
                        false => out.malformed_text(&self.bytes),
                    }
                }
            }
        }
        Ok(())
    }
}

pub(super) fn is_binary(kind: Kind) -> bool {
    matches!(kind, Kind::Binary | Kind::Spatial)
}

/// Returns a timestamp as in ISO 8601. One without a month or a day stays as it is, like any other text.
pub(super) fn to_iso<'a>(kind: Kind, text: &'a str, buffer: &'a mut String) -> &'a str {
    let zone = match kind {
        Kind::DateTime => "",
        Kind::Timestamp => UTC,
        _ => return text,
    };
    match text.split_once(' ') {
        Some((date, time)) if date.len() == DATE_LEN && !date.contains("-00") => {
            buffer.clear();
            buffer.extend([date, "T", time, zone]);
            buffer
        }
        _ => text,
    }
}

fn number(digits: &str) -> Value<'_> {
    match digits.as_bytes() {
        b"-0e0" => Value::Decimal("-0.0"),
        // SQL allows leading zeros, and JSON does not.
        all @ [b'-' | b'0', ..] if Decimal::parse(all).is_none() => Value::Text(digits),
        _ => Value::Decimal(digits),
    }
}
