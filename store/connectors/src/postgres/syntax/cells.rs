//! Converts between the fields of COPY and JSON.

use data_encoding::HEXLOWER;
use tables::{
    rows::{
        Buffers, MalformedRow, Slot,
        cell::{
            BYTES, NOT_PLAIN, Origin, Style, Unfit, decode_hex, is_safe_integer, needs_escapes,
            put_quoted, put_string, put_tagged, put_tagged_hex,
        },
        tab_separated::{encode_copy, escaped, unescape},
    },
    values::{Decimal, Type, TypeKind, Value},
};

/// Tag of a value of JSON as text.
const JSON: &str = "$json";
/// Tag of a field with its escapes, for bytes to which the encoding of the database gives no character.
const COPY: &str = "$copy";
const NOT_JSON: Unfit = Unfit("JSON, or its text with the tag `$json`");
const NULL: &[u8] = b"\\N";
/// Position of the space in a timestamp with a year of four digits.
const DATE_LEN: usize = 10;
/// Maximum scale of `numeric`.
const SCALE_MAX: usize = 1000;

/// Converter for the fields of one column.
pub(super) struct Cells<'a> {
    kind: Kind,
    is_required: bool,
    buffers: &'a mut Buffers,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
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
    #[inline]
    pub(super) fn of(domain: &Type) -> Self {
        match domain.kind {
            TypeKind::Integer { .. } => Self::Integer,
            TypeKind::Other if domain.sql == "oid" => Self::Integer,
            TypeKind::Decimal { .. } => Self::Numeric {
                scale: usize::try_from(domain.scale.unwrap_or(0))
                    .unwrap_or(0)
                    .min(SCALE_MAX),
            },
            TypeKind::Float { bytes: 4 } => Self::Float { digits: 6 },
            TypeKind::Float { .. } => Self::Float { digits: 15 },
            TypeKind::Boolean => Self::Boolean,
            TypeKind::Json if domain.sql == "json" => Self::Json(Style::Compact),
            TypeKind::Json => Self::Json(Style::Spaced),
            TypeKind::Timestamp | TypeKind::TimestampTz => Self::Timestamp,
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

impl<'a> Cells<'a> {
    #[inline]
    pub(super) fn new(slot: Slot<'a>) -> Self {
        Self {
            kind: Kind::of(slot.domain),
            is_required: slot.domain.is_required,
            buffers: slot.buffers,
        }
    }

    /// Returns true if a field comes back from a number of JSON, in any spelling and also through a double.
    fn is_exact_number(&mut self, kind: Kind, field: &[u8]) -> bool {
        let Some(number) = Decimal::parse(field) else {
            return false;
        };
        self.buffers.bytes.clear();
        kind.put_number(&number, &mut self.buffers.bytes);
        // In this range, the server writes the shortest digits of a double, as other programs do.
        let is_shortest = matches!(kind, Kind::Float { .. }) && number.exponent() < 15;
        self.buffers.bytes == field && (is_shortest || number.fits_double())
    }

    fn put_escaped(
        &mut self,
        kind: Kind,
        field: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), MalformedRow> {
        if unescape(field, &mut self.buffers.bytes, |_, _| None).is_none() {
            return put_tagged_field(field, out);
        }
        match (std::str::from_utf8(&self.buffers.bytes), kind) {
            (Err(_), _) => put_tagged_hex(BYTES, &self.buffers.bytes, out),
            (Ok(json), Kind::Json(style)) => {
                let is_plain = json != "null" && !json.starts_with("{\"$");
                match is_plain && self.buffers.rewriter.is_stable(json, style) {
                    true => out.extend_from_slice(json.as_bytes()),
                    false => put_tagged(JSON, json, out),
                }
            }
            (Ok(text), _) => put_string(text, out),
        }
        Ok(())
    }

    fn put_nested(
        &mut self,
        cell: Value<'_>,
        style: Style,
        out: &mut Vec<u8>,
    ) -> Result<(), Unfit> {
        match cell {
            Value::Text(text) => {
                self.buffers.bytes.clear();
                put_string(text, &mut self.buffers.bytes);
                encode_copy(&self.buffers.bytes, out);
            }
            Value::Boolean(true) => out.extend_from_slice(b"true"),
            Value::Boolean(false) => out.extend_from_slice(b"false"),
            Value::Decimal(json) | Value::Json(json) => {
                let rewritten = self.buffers.rewriter.rewrite(json, style);
                encode_copy(rewritten.map_err(|_| Unfit("valid JSON"))?, out);
            }
            _ => return Err(NOT_JSON),
        }
        Ok(())
    }

    #[inline]
    pub(super) fn put_json(&mut self, field: &[u8], out: &mut Vec<u8>) -> Result<(), MalformedRow> {
        let kind = self.kind;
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

    #[inline]
    pub(super) fn put_field(
        &mut self,
        tag: Option<&str>,
        cell: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Unfit> {
        match (self.kind, cell) {
            (_, Value::Null) => out.extend_from_slice(NULL),
            (_, Value::Text(field)) if tag == Some(COPY) && is_field(field.as_bytes()) => {
                out.extend_from_slice(field.as_bytes());
            }
            (_, Value::Text(digits)) if tag == Some(BYTES) => {
                decode_hex(digits.as_bytes(), &mut self.buffers.bytes)?;
                encode_copy(&self.buffers.bytes, out);
            }
            (Kind::Json(_), Value::Text(json)) if tag == Some(JSON) => {
                encode_copy(json.as_bytes(), out)
            }
            (Kind::Json(_), _) if tag.is_some() => return Err(NOT_JSON),
            (Kind::Json(style), _) => return self.put_nested(cell, style, out),
            (Kind::Timestamp, Value::Text(text)) if tag.is_none() => put_timestamp(text, out),
            (_, Value::Text(text)) if tag.is_none() => encode_copy(text.as_bytes(), out),
            (Kind::Boolean, Value::Boolean(value)) => out.push(if value { b't' } else { b'f' }),
            (Kind::Boolean, _) => return Err(Unfit("true or false")),
            (Kind::Timestamp | Kind::Other, _) => return Err(Unfit("a string")),
            (Kind::Integer, Value::Decimal(text)) if is_safe_integer(text.as_bytes()) => {
                out.extend_from_slice(text.as_bytes());
            }
            (kind, Value::Decimal(text)) => {
                let number = Decimal::parse(text.as_bytes()).ok_or(Unfit("a number"))?;
                kind.put_number(&number, out);
            }
            _ => return Err(Unfit("a number")),
        }
        Ok(())
    }

    #[inline]
    pub(super) fn put_plain(
        &mut self,
        origin: Origin<'_>,
        value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<bool, Unfit> {
        let kind = self.kind;
        let text = match (kind, origin, value) {
            (Kind::Json(_), Origin::Json(_), Value::Null) if !self.is_required => {
                out.extend_from_slice(NULL);
                return Ok(true);
            }
            (Kind::Json(_), Origin::Json(json), _) => json,
            (.., Value::Null) => {
                out.extend_from_slice(NULL);
                return Ok(false);
            }
            (Kind::Float { .. }, Origin::Exact, Value::Decimal(text)) => {
                match Decimal::parse(text.as_bytes()) {
                    Some(number) => kind.put_number(&number, out),
                    None => encode_copy(text.as_bytes(), out),
                }
                return Ok(false);
            }
            (.., Value::Text(text) | Value::Decimal(text) | Value::Json(text)) => text,
            (.., Value::Boolean(value)) => {
                if value {
                    "true"
                } else {
                    "false"
                }
            }
            (.., Value::Binary(bytes)) => {
                out.extend_from_slice(b"\\\\x");
                out.extend_from_slice(HEXLOWER.encode(bytes).as_bytes());
                return Ok(false);
            }
            (.., Value::MalformedText(_)) => return Err(Unfit("valid text")),
            _ => return Err(NOT_PLAIN),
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

/// Returns true if text is one field, with only the escapes that an export writes.
fn is_field(field: &[u8]) -> bool {
    let is_escape = |letter: &u8| *letter == b'x' || escaped(*letter).is_some();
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
