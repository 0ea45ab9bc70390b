//! Converts between the literals of SQLite and JSON, and keeps the storage class of each value.

use std::io::Write;

use tables::{
    rows::{
        Buffers, MalformedRow, Slot,
        cell::{
            BYTES, NOT_PLAIN, Origin, Unfit, decode_hex, is_safe_integer, put_string, put_tagged,
            put_tagged_hex,
        },
    },
    values::{Decimal, Type, TypeKind, Value},
};

use super::fields::Field;
use crate::sqlite::{Encoding, literal, real};

const BLOB: &str = "$blob";
const INTEGER: &str = "$integer";
const REAL: &str = "$real";

/// Converter for the fields of one column.
pub(super) struct Cells<'a> {
    affinity: Affinity,
    encoding: Encoding,
    buffers: &'a mut Buffers,
}

/// Storage class that a column prefers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Affinity {
    Text,
    Real,
    Numeric,
    Blob,
    /// The column has no type, or the type `ANY`.
    Any,
}

impl Affinity {
    #[inline]
    fn of(domain: &Type) -> Self {
        match domain.kind {
            TypeKind::Text { .. } => Self::Text,
            TypeKind::Binary => Self::Blob,
            TypeKind::Float { .. } => Self::Real,
            TypeKind::Mixed if domain.sql.is_empty() || domain.sql.eq_ignore_ascii_case("any") => {
                Self::Any
            }
            _ => Self::Numeric,
        }
    }
}

impl<'a> Cells<'a> {
    #[inline]
    pub(super) fn new(encoding: Encoding, slot: Slot<'a>) -> Self {
        Self {
            affinity: Affinity::of(slot.domain),
            encoding,
            buffers: slot.buffers,
        }
    }

    fn put_text(&self, text: &str, out: &mut Vec<u8>) {
        let Ok(()) = match self.encoding {
            Encoding::Utf8 => literal::put_text(out, text.as_bytes(), self.encoding),
            _ => literal::put_text(out, &self.encoding.encode(text), self.encoding),
        };
    }

    /// Appends a number. Other programs write 1.0 as 1, so only the column says whether that is a real.
    fn put_number(
        &mut self,
        affinity: Affinity,
        text: &str,
        out: &mut Vec<u8>,
    ) -> Result<(), Unfit> {
        if affinity != Affinity::Real {
            if is_safe_integer(text.as_bytes()) {
                out.extend_from_slice(text.as_bytes());
                return Ok(());
            }
            self.buffers.bytes.clear();
            if let Some(number) = Decimal::parse(text.as_bytes()).filter(Decimal::is_integer) {
                number.put_plain(0, &mut self.buffers.bytes);
            }
            if put_integer(&String::from_utf8_lossy(&self.buffers.bytes), out).is_ok() {
                return Ok(());
            }
        }
        put_real(text, out)
    }

    fn put_exact(&self, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), Unfit> {
        match value {
            Value::Null => out.extend_from_slice(b"NULL"),
            Value::Text(text) | Value::Json(text) => self.put_text(text, out),
            Value::Decimal(text) => put_integer(text, out).or_else(|_| put_real(text, out))?,
            Value::Boolean(value) => out.push(if value { b'1' } else { b'0' }),
            Value::Binary(bytes) => {
                let Ok(()) = literal::put_blob(out, bytes);
            }
            Value::MalformedText(bytes) => {
                let Ok(()) = literal::put_text(out, bytes, self.encoding);
            }
            _ => return Err(NOT_PLAIN),
        }
        Ok(())
    }

    /// Appends a string of a plain file, where blobs and infinity are strings too. Returns true if the value is in doubt.
    fn put_plain_text(&mut self, affinity: Affinity, text: &str, out: &mut Vec<u8>) -> bool {
        let digits = text.strip_prefix("\\x").map(str::as_bytes);
        let digits = digits.filter(|digits| !digits.iter().any(u8::is_ascii_uppercase));
        let is_hex =
            digits.is_some_and(|digits| decode_hex(digits, &mut self.buffers.bytes).is_ok());
        match (affinity, text) {
            (Affinity::Text, _) => self.put_text(text, out),
            _ if is_hex => {
                let Ok(()) = literal::put_blob(out, &self.buffers.bytes);
            }
            (Affinity::Real, "Infinity" | "-Infinity") => return put_real(text, out).is_err(),
            (_, "Infinity" | "-Infinity") => {
                self.put_text(text, out);
                return true;
            }
            _ => self.put_text(text, out),
        }
        is_hex && affinity != Affinity::Blob
    }

    #[inline]
    pub(super) fn put_json(&mut self, field: &[u8], out: &mut Vec<u8>) -> Result<(), MalformedRow> {
        let is_real_column = self.affinity == Affinity::Real;
        if !is_real_column && is_safe_integer(field) {
            out.extend_from_slice(field);
            return Ok(());
        }
        let bytes = &mut self.buffers.bytes;
        match Field::parse(field).ok_or(MalformedRow)? {
            Field::Null => out.extend_from_slice(b"null"),
            Field::Text(text) => put_string(&text, out),
            Field::Blob(digits) => {
                decode_hex(digits, bytes).map_err(|_| MalformedRow)?;
                put_tagged_hex(BLOB, bytes, out);
            }
            Field::StoredText(digits) => {
                decode_hex(digits, bytes).map_err(|_| MalformedRow)?;
                match self.encoding.decode(bytes) {
                    Some(text) => put_string(&text, out),
                    None => put_tagged_hex(BYTES, bytes, out),
                }
            }
            Field::Number(digits) if digits.parse::<i64>().is_ok() => {
                put_tagged(INTEGER, digits, out)
            }
            Field::Number(digits) => put_real_json(digits, is_real_column, out)?,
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
        match (tag, cell) {
            (_, Value::Null) => out.extend_from_slice(b"NULL"),
            (None, Value::Text(text)) => self.put_text(text, out),
            (_, Value::Decimal(text)) => return self.put_number(self.affinity, text, out),
            (Some(INTEGER), Value::Text(text)) => return put_integer(text, out),
            (Some(REAL), Value::Text(text)) => return put_real(text, out),
            (Some(tag @ (BLOB | BYTES)), Value::Text(digits)) => {
                decode_hex(digits.as_bytes(), &mut self.buffers.bytes)?;
                let Ok(()) = match tag {
                    BLOB => literal::put_blob(out, &self.buffers.bytes),
                    _ => literal::put_text(out, &self.buffers.bytes, self.encoding),
                };
            }
            _ => {
                return Err(Unfit(
                    "a number, a string, or a text with the tag `$blob`, `$bytes`, `$integer` or `$real`",
                ));
            }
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
        let affinity = self.affinity;
        match (origin, value) {
            (Origin::Exact, _) | (_, Value::Decimal(_)) => {
                self.put_exact(value, out).map(|()| false)
            }
            (Origin::Csv, Value::Text(text))
                if affinity != Affinity::Text && is_plain_number(text) =>
            {
                put_integer(text, out).or_else(|_| put_real(text, out))?;
                Ok(matches!(affinity, Affinity::Any | Affinity::Blob))
            }
            (_, Value::Text(text)) => Ok(self.put_plain_text(affinity, text, out)),
            _ => self.put_field(None, value, out).map(|()| false),
        }
    }
}

/// Appends the literal of a real as JSON.
fn put_real_json(field: &str, is_real_column: bool, out: &mut Vec<u8>) -> Result<(), MalformedRow> {
    // A literal without an exponent has the shortest digits already.
    let shortest = Decimal::parse(field.as_bytes()).filter(|_| !field.contains('e'));
    if shortest.is_some_and(|number| is_real_column || !number.is_integer()) {
        out.extend_from_slice(field.as_bytes());
        return Ok(());
    }
    match real::parse(field.as_bytes()).ok_or(MalformedRow)? {
        f64::INFINITY => put_tagged(REAL, "Infinity", out),
        f64::NEG_INFINITY => put_tagged(REAL, "-Infinity", out),
        real if is_real_column || real.fract() != 0.0 => {
            write!(out, "{real:?}").expect("a vector takes all text");
        }
        real => put_tagged(REAL, &format!("{real:?}"), out),
    }
    Ok(())
}

fn put_integer(text: &str, out: &mut Vec<u8>) -> Result<(), Unfit> {
    let integer = text.parse().map_err(|_| Unfit("an integer of 64 bits"))?;
    let Ok(()) = literal::put_integer(out, integer);
    Ok(())
}

fn put_real(text: &str, out: &mut Vec<u8>) -> Result<(), Unfit> {
    let real = text.parse().ok().filter(|real: &f64| !real.is_nan());
    let Ok(()) = literal::put_real(out, real.ok_or(Unfit("a real other than NaN"))?);
    Ok(())
}

/// Returns true if a plain file has an integer or a real in exactly this form. `007` is text.
fn is_plain_number(text: &str) -> bool {
    is_safe_integer(text.as_bytes())
        || text
            .parse()
            .is_ok_and(|integer: i64| integer.to_string() == text)
        || (text.parse()).is_ok_and(|real: f64| real.is_finite() && format!("{real:?}") == text)
}
