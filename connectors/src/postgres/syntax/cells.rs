//! Converts between the fields of COPY and JSON.

use data_encoding::HEXLOWER;
use protocol::manifest::Column;
use tables::{
    rows::{
        MalformedRow,
        cell::{
            BYTES, Cell, Cells, NOT_PLAIN, PlainValue, Rewriter, Style, Unfit, decode_hex,
            is_safe_integer, needs_escapes, put_quoted, put_string, put_tagged, put_tagged_hex,
        },
        tab_separated::{COPY_ESCAPES, encode_copy},
    },
    values::{Decimal, Value},
};

/// Tag of a value of JSON as text.
const JSON: &str = "$json";
/// Tag of a field with its escapes, for bytes to which the encoding of the database gives no character.
const COPY: &str = "$copy";
const NULL: &[u8] = b"\\N";
/// Position of the space in a timestamp with a year of four digits.
const DATE_LEN: usize = 10;
/// Maximum scale of `numeric`.
const SCALE_MAX: usize = 1000;

pub(super) struct CopyCells {
    /// Kind of each column, and true if it refuses NULL.
    columns: Vec<(Kind, bool)>,
    buffer: Vec<u8>,
    rewriter: Rewriter,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Integer,
    Numeric {
        scale: usize,
    },
    /// The server writes an exponent if there are more than this number of digits before the point.
    Float {
        digits: i64,
    },
    Boolean,
    Json(Style),
    Timestamp,
    Other,
}

impl Kind {
    fn of(native_type: &str) -> Self {
        let scale = || native_type.split([',', ')']).nth(1)?.parse().ok();
        match native_type.split(['(', ' ']).next().unwrap_or_default() {
            _ if native_type.ends_with(']') => Self::Other,
            "smallint" | "integer" | "bigint" | "oid" => Self::Integer,
            "numeric" => Self::Numeric {
                scale: scale().unwrap_or(0).min(SCALE_MAX),
            },
            "real" => Self::Float { digits: 6 },
            "double" => Self::Float { digits: 15 },
            "boolean" => Self::Boolean,
            "json" => Self::Json(Style::Compact),
            "jsonb" => Self::Json(Style::Spaced),
            "timestamp" => Self::Timestamp,
            _ => Self::Other,
        }
    }

    /// Appends a number as the server writes it.
    fn put_number(self, number: &Decimal<'_>, out: &mut Vec<u8>) {
        match self {
            Self::Numeric { scale } => number.put_plain(scale, out),
            Self::Float { digits } if !(-4..digits).contains(&number.exponent()) => {
                number.put_scientific(out);
            }
            _ => number.put_plain(0, out),
        }
    }
}

impl CopyCells {
    pub(super) fn new(columns: &[&Column]) -> Self {
        let kind = |column: &&Column| (Kind::of(&column.native_type), column.required);
        Self {
            columns: columns.iter().map(kind).collect(),
            buffer: Vec::new(),
            rewriter: Rewriter::default(),
        }
    }

    /// Returns true if a field comes back from a number of JSON, in any spelling and also through a double.
    fn is_exact_number(&mut self, kind: Kind, field: &[u8]) -> bool {
        let Some(number) = Decimal::parse(field) else {
            return false;
        };
        self.buffer.clear();
        kind.put_number(&number, &mut self.buffer);
        // In this range, the server writes the shortest digits of a double, as other programs do.
        let is_shortest = matches!(kind, Kind::Float { .. }) && number.exponent() < 15;
        self.buffer == field && (is_shortest || number.fits_double())
    }

    fn put_escaped(
        &mut self,
        kind: Kind,
        field: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), MalformedRow> {
        if unescape(field, &mut self.buffer).is_none() {
            return put_tagged_field(field, out);
        }
        match (std::str::from_utf8(&self.buffer), kind) {
            (Err(_), _) => put_tagged_hex(BYTES, &self.buffer, out),
            (Ok(json), Kind::Json(style)) => {
                let is_plain = json != "null" && !json.starts_with("{\"$");
                match is_plain && self.rewriter.is_stable(json, style) {
                    true => out.extend_from_slice(json.as_bytes()),
                    false => put_tagged(JSON, json, out),
                }
            }
            (Ok(text), _) => put_string(text, out),
        }
        Ok(())
    }

    fn put_nested(&mut self, cell: Cell<'_>, style: Style, out: &mut Vec<u8>) -> Result<(), Unfit> {
        match cell {
            Cell::Text(text) => {
                self.buffer.clear();
                put_string(text, &mut self.buffer);
                encode_copy(&self.buffer, out);
            }
            Cell::Boolean(true) => out.extend_from_slice(b"true"),
            Cell::Boolean(false) => out.extend_from_slice(b"false"),
            Cell::Number(json) | Cell::Nested(json) => {
                let rewritten = self.rewriter.rewrite(json, style);
                encode_copy(rewritten.map_err(|_| Unfit("valid JSON"))?, out);
            }
            Cell::Tagged(JSON, json) => encode_copy(json.as_bytes(), out),
            _ => return Err(Unfit("JSON, or its text with the tag `$json`")),
        }
        Ok(())
    }
}

impl Cells for CopyCells {
    fn put_json(
        &mut self,
        column: usize,
        field: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), MalformedRow> {
        let kind = self.columns[column].0;
        match kind {
            _ if field == NULL => out.extend_from_slice(b"null"),
            Kind::Integer if is_safe_integer(field) => out.extend_from_slice(field),
            Kind::Numeric { .. } | Kind::Float { .. } if self.is_exact_number(kind, field) => {
                out.extend_from_slice(field);
            }
            Kind::Boolean if field == b"t" => out.extend_from_slice(b"true"),
            Kind::Boolean if field == b"f" => out.extend_from_slice(b"false"),
            Kind::Json(_) => return self.put_escaped(kind, field, out),
            // No server writes these, and an import would take them for ISO 8601.
            Kind::Timestamp if field.contains(&b'T') || field.ends_with(b"+00:00") => {
                return put_tagged_field(field, out);
            }
            _ if needs_escapes(field) || !(field.is_ascii() || str::from_utf8(field).is_ok()) => {
                return self.put_escaped(kind, field, out);
            }
            Kind::Timestamp if begins_with_date(field) && !field.ends_with(b"BC") => {
                let start = out.len() + 1;
                put_quoted(field, out);
                out[start + DATE_LEN] = b'T';
                if field.ends_with(b"+00") {
                    out.pop();
                    out.extend_from_slice(b":00\"");
                }
            }
            _ => put_quoted(field, out),
        }
        Ok(())
    }

    fn put_field(&mut self, column: usize, cell: Cell<'_>, out: &mut Vec<u8>) -> Result<(), Unfit> {
        match (self.columns[column].0, cell) {
            (_, Cell::Null) => out.extend_from_slice(NULL),
            (_, Cell::Tagged(COPY, field)) if is_field(field.as_bytes()) => {
                out.extend_from_slice(field.as_bytes());
            }
            (_, Cell::Tagged(BYTES, digits)) => {
                decode_hex(digits.as_bytes(), &mut self.buffer)?;
                encode_copy(&self.buffer, out);
            }
            (Kind::Json(style), _) => return self.put_nested(cell, style, out),
            (Kind::Timestamp, Cell::Text(text)) => put_timestamp(text, out),
            (_, Cell::Text(text)) => encode_copy(text.as_bytes(), out),
            (Kind::Boolean, Cell::Boolean(value)) => out.push(if value { b't' } else { b'f' }),
            (Kind::Boolean, _) => return Err(Unfit("true or false")),
            (Kind::Timestamp | Kind::Other, _) => return Err(Unfit("a string")),
            (Kind::Integer, Cell::Number(text)) if is_safe_integer(text.as_bytes()) => {
                out.extend_from_slice(text.as_bytes());
            }
            (kind, Cell::Number(text)) => {
                let number = Decimal::parse(text.as_bytes()).ok_or(Unfit("a number"))?;
                kind.put_number(&number, out);
            }
            _ => return Err(Unfit("a number")),
        }
        Ok(())
    }

    fn put_plain(
        &mut self,
        column: usize,
        value: PlainValue<'_>,
        out: &mut Vec<u8>,
    ) -> Result<bool, Unfit> {
        let (kind, is_required) = self.columns[column];
        let text = match (kind, value) {
            (Kind::Json(_), PlainValue::Json(Cell::Null, _)) if !is_required => {
                out.extend_from_slice(NULL);
                return Ok(true);
            }
            (Kind::Json(_), PlainValue::Json(_, json)) => json,
            (
                _,
                PlainValue::Csv(None)
                | PlainValue::Json(Cell::Null, _)
                | PlainValue::Exact(Value::Null),
            ) => {
                out.extend_from_slice(NULL);
                return Ok(false);
            }
            (_, PlainValue::Csv(Some(text)) | PlainValue::Json(Cell::Text(text), _)) => text,
            (_, PlainValue::Json(_, json)) => json,
            (Kind::Float { .. }, PlainValue::Exact(Value::Decimal(text))) => {
                match Decimal::parse(text.as_bytes()) {
                    Some(number) => kind.put_number(&number, out),
                    None => encode_copy(text.as_bytes(), out),
                }
                return Ok(false);
            }
            (
                _,
                PlainValue::Exact(Value::Text(text) | Value::Decimal(text) | Value::Json(text)),
            ) => text,
            (_, PlainValue::Exact(Value::Boolean(value))) => {
                if value {
                    "true"
                } else {
                    "false"
                }
            }
            (_, PlainValue::Exact(Value::Binary(bytes))) => {
                out.extend_from_slice(b"\\\\x");
                out.extend_from_slice(HEXLOWER.encode(bytes).as_bytes());
                return Ok(false);
            }
            (_, PlainValue::Exact(Value::MalformedText(_))) => return Err(Unfit("valid text")),
            (_, PlainValue::Exact(_)) => return Err(NOT_PLAIN),
        };
        match (kind, text) {
            (Kind::Boolean, "true") => out.push(b't'),
            (Kind::Boolean, "false") => out.push(b'f'),
            (Kind::Timestamp, _) => put_timestamp(text, out),
            _ => encode_copy(text.as_bytes(), out),
        }
        Ok(false)
    }
}

fn put_tagged_field(field: &[u8], out: &mut Vec<u8>) -> Result<(), MalformedRow> {
    let text = std::str::from_utf8(field).ok().filter(|_| is_field(field));
    put_tagged(COPY, text.ok_or(MalformedRow)?, out);
    Ok(())
}

fn is_part_of_date(byte: u8) -> bool {
    byte.is_ascii_digit() || byte == b'-'
}

fn begins_with_date(field: &[u8]) -> bool {
    field.get(DATE_LEN) == Some(&b' ') && field[..DATE_LEN].iter().copied().all(is_part_of_date)
}

/// Appends a timestamp of ISO 8601 as the server writes it.
fn put_timestamp(text: &str, out: &mut Vec<u8>) {
    let start = out.len();
    let len = text.len() - if text.ends_with("+00:00") { 3 } else { 0 };
    encode_copy(&text.as_bytes()[..len], out);
    let after_date = out[start..]
        .iter_mut()
        .find(|byte| !is_part_of_date(**byte));
    if let Some(separator @ b'T') = after_date {
        *separator = b' ';
    }
}

/// Replaces the content of `text` by the bytes of a field. Returns `None` if it has other escapes than those of characters.
fn unescape(mut field: &[u8], text: &mut Vec<u8>) -> Option<()> {
    text.clear();
    while let Some(at) = memchr::memchr(b'\\', field) {
        let letter = field.get(at + 1)?;
        let (byte, _) = COPY_ESCAPES.iter().find(|(_, known)| known == letter)?;
        text.extend_from_slice(&field[..at]);
        text.push(*byte);
        field = &field[at + 2..];
    }
    text.extend_from_slice(field);
    Some(())
}

/// Returns true if text is one field, with only the escapes that an export writes.
fn is_field(field: &[u8]) -> bool {
    let is_escape =
        |letter: &u8| *letter == b'x' || COPY_ESCAPES.iter().any(|(_, known)| known == letter);
    let mut bytes = field.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' if bytes.next().is_some_and(is_escape) => {}
            b'\\' | 8..=b'\r' => return false,
            _ => {}
        }
    }
    true
}
