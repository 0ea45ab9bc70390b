//! Converts between the literals of SQLite and JSON, and keeps the storage class of each value.

use std::io::Write;

use protocol::manifest::Column;
use tables::{
    rows::{
        MalformedRow,
        cell::{
            BYTES, Cell, Cells, NOT_PLAIN, PlainValue, Unfit, decode_hex, is_safe_integer,
            put_string, put_tagged, put_tagged_hex,
        },
    },
    values::{Decimal, Value},
};

use crate::sqlite::{Encoding, literal, real};

const BLOB: &str = "$blob";
const INTEGER: &str = "$integer";
const REAL: &str = "$real";

pub(super) struct LiteralCells {
    columns: Vec<Affinity>,
    encoding: Encoding,
    buffer: Vec<u8>,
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
    fn of(native_type: &str) -> Self {
        let name = native_type.to_ascii_lowercase();
        let has = |parts: &[&str]| parts.iter().any(|part| name.contains(part));
        match &*name {
            "" | "any" => Self::Any,
            _ if has(&["int"]) => Self::Numeric,
            _ if has(&["char", "clob", "text"]) => Self::Text,
            _ if has(&["blob"]) => Self::Blob,
            _ if has(&["real", "floa", "doub"]) => Self::Real,
            _ => Self::Numeric,
        }
    }
}

impl LiteralCells {
    pub(super) fn new(columns: &[&Column], encoding: Encoding) -> Self {
        let affinity = |column: &&Column| Affinity::of(&column.native_type);
        Self {
            columns: columns.iter().map(affinity).collect(),
            encoding,
            buffer: Vec::new(),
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
            self.buffer.clear();
            if let Some(number) = Decimal::parse(text.as_bytes()).filter(Decimal::is_integer) {
                number.put_plain(0, &mut self.buffer);
            }
            if put_integer(&String::from_utf8_lossy(&self.buffer), out).is_ok() {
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
        let is_hex = digits.is_some_and(|digits| decode_hex(digits, &mut self.buffer).is_ok());
        match (affinity, text) {
            (Affinity::Text, _) => self.put_text(text, out),
            _ if is_hex => {
                let Ok(()) = literal::put_blob(out, &self.buffer);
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
}

impl Cells for LiteralCells {
    fn put_json(
        &mut self,
        column: usize,
        field: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), MalformedRow> {
        let is_real_column = self.columns[column] == Affinity::Real;
        if !is_real_column && is_safe_integer(field) {
            out.extend_from_slice(field);
            return Ok(());
        }
        let field = std::str::from_utf8(field).map_err(|_| MalformedRow)?;
        let between = |start: &str, end: &str| field.strip_prefix(start)?.strip_suffix(end);
        if let Some(text) = between("'", "'") {
            match memchr::memchr(b'\'', text.as_bytes()) {
                Some(_) => put_string(&text.replace("''", "'"), out),
                None => put_string(text, out),
            }
        } else if field == "NULL" {
            out.extend_from_slice(b"null");
        } else if let Some(digits) = between("X'", "'") {
            decode_hex(digits.as_bytes(), &mut self.buffer).map_err(|_| MalformedRow)?;
            put_tagged_hex(BLOB, &self.buffer, out);
        } else if let Some(digits) = between("CAST(X'", "' AS TEXT)") {
            decode_hex(digits.as_bytes(), &mut self.buffer).map_err(|_| MalformedRow)?;
            match self.encoding.decode(&self.buffer) {
                Some(text) => put_string(&text, out),
                None => put_tagged_hex(BYTES, &self.buffer, out),
            }
        } else if field.parse::<i64>().is_ok() {
            put_tagged(INTEGER, field, out);
        } else {
            return put_real_json(field, is_real_column, out);
        }
        Ok(())
    }

    fn put_field(&mut self, column: usize, cell: Cell<'_>, out: &mut Vec<u8>) -> Result<(), Unfit> {
        match cell {
            Cell::Null => out.extend_from_slice(b"NULL"),
            Cell::Text(text) => self.put_text(text, out),
            Cell::Number(text) => return self.put_number(self.columns[column], text, out),
            Cell::Tagged(INTEGER, text) => return put_integer(text, out),
            Cell::Tagged(REAL, text) => return put_real(text, out),
            Cell::Tagged(tag @ (BLOB | BYTES), digits) => {
                decode_hex(digits.as_bytes(), &mut self.buffer)?;
                let Ok(()) = match tag {
                    BLOB => literal::put_blob(out, &self.buffer),
                    _ => literal::put_text(out, &self.buffer, self.encoding),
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

    fn put_plain(
        &mut self,
        column: usize,
        value: PlainValue<'_>,
        out: &mut Vec<u8>,
    ) -> Result<bool, Unfit> {
        let affinity = self.columns[column];
        match value {
            PlainValue::Csv(Some(text)) if affinity != Affinity::Text && is_plain_number(text) => {
                put_integer(text, out).or_else(|_| put_real(text, out))?;
                Ok(matches!(affinity, Affinity::Any | Affinity::Blob))
            }
            PlainValue::Csv(Some(text)) | PlainValue::Json(Cell::Text(text), _) => {
                Ok(self.put_plain_text(affinity, text, out))
            }
            PlainValue::Json(Cell::Number(text), _) => {
                put_integer(text, out).or_else(|_| put_real(text, out))?;
                Ok(false)
            }
            PlainValue::Exact(value) => self.put_exact(value, out).map(|()| false),
            PlainValue::Csv(None) => self.put_field(column, Cell::Null, out).map(|()| false),
            PlainValue::Json(cell, _) => self.put_field(column, cell, out).map(|()| false),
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
