//! Converts between the constants of MySQL and JSON.

use data_encoding::HEXLOWER;
use tables::{
    rows::{
        Buffers, MalformedRow, Slot,
        cell::{
            BYTES, NOT_PLAIN, Origin, Rewriter, Style, Unfit, decode_hex, is_safe_integer,
            put_string, put_tagged,
        },
    },
    values::{Decimal, Type, Value},
};

use super::decoder::{DATE_LEN, UTC, is_binary, spelling, to_iso};
use crate::mysql::{
    column::Kind,
    literal::{self, Field},
};

/// Tag of a value of JSON as text.
const JSON: &str = "$json";
/// Tag of a constant that no other form gives back, such as the error value of an `ENUM`.
const SQL: &str = "$sql";
/// Maximum scale of `DECIMAL`, in MariaDB.
const SCALE_MAX: usize = 38;
const NUMBER: Unfit = Unfit("a number");

/// Converter for the fields of one column.
pub(super) struct Cells<'a> {
    format: Format,
    buffers: &'a mut Buffers,
}

/// Spelling of the fields of a column.
#[derive(Clone, Copy, Debug)]
struct Format {
    kind: Kind,
    /// Number of digits after the point of a decimal or a time.
    scale: usize,
    style: Style,
    is_required: bool,
}

impl<'a> Cells<'a> {
    #[inline]
    pub(super) fn new(slot: Slot<'a>) -> Self {
        Self {
            format: Format::of(slot.domain),
            buffers: slot.buffers,
        }
    }

    #[inline]
    pub(super) fn put_json(&mut self, field: &[u8], out: &mut Vec<u8>) -> Result<(), MalformedRow> {
        let format = self.format;
        let unescaped;
        let mut tag = None;
        let cell = match Field::parse(field).ok_or(MalformedRow)? {
            Field::Null => Value::Null,
            Field::Number("-0e0") => Value::Decimal("-0.0"),
            Field::Number(digits) if format.survives_double(field) => Value::Decimal(digits),
            Field::Number(digits) => Value::Text(digits),
            Field::Text(text) => {
                unescaped = literal::unescape(text);
                match format.kind {
                    Kind::Json => {
                        tag = Some(JSON);
                        Value::Text(&unescaped)
                    }
                    kind => Value::Text(to_iso(kind, &unescaped, &mut self.buffers.text)),
                }
            }
            Field::Hex(digits) => {
                decode_hex(digits, &mut self.buffers.bytes).map_err(|_| MalformedRow)?;
                "\\x".clone_into(&mut self.buffers.text);
                HEXLOWER.encode_append(&self.buffers.bytes, &mut self.buffers.text);
                match is_binary(format.kind) {
                    true => Value::Text(&self.buffers.text),
                    false => {
                        tag = Some(BYTES);
                        Value::Text(&self.buffers.text[2..])
                    }
                }
            }
        };
        self.buffers.bytes.clear();
        let put = format.put_cell(
            tag,
            cell,
            &mut self.buffers.rewriter,
            &mut self.buffers.bytes,
        );
        let mut is_plain = |json: &str| {
            json != "null"
                && !json.starts_with("{\"$")
                && self.buffers.rewriter.is_stable(json, format.style)
        };
        match (tag, cell) {
            _ if put.is_err() || self.buffers.bytes != field => {
                put_tagged(SQL, &String::from_utf8_lossy(field), out)
            }
            (Some(JSON), Value::Text(json)) if is_plain(json) => {
                out.extend_from_slice(json.as_bytes())
            }
            (Some(tag), Value::Text(text)) => put_tagged(tag, text, out),
            (_, Value::Decimal(digits)) => out.extend_from_slice(digits.as_bytes()),
            (_, Value::Text(text)) => put_string(text, out),
            _ => out.extend_from_slice(b"null"),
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
        self.format
            .put_cell(tag, cell, &mut self.buffers.rewriter, out)
    }

    #[inline]
    pub(super) fn put_plain(
        &mut self,
        origin: Origin<'_>,
        value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<bool, Unfit> {
        let format = self.format;
        let is_json = format.kind == Kind::Json;
        match (origin, value) {
            (Origin::Json(_), Value::Null) if !(is_json && format.is_required) => {
                out.extend_from_slice(b"NULL");
                return Ok(is_json);
            }
            (Origin::Json(json), _) if is_json => literal::put_text(json, out),
            (_, Value::Null | Value::Boolean(_)) => self.put_field(None, value, out)?,
            (_, Value::MalformedText(bytes) | Value::Binary(bytes)) => {
                literal::put_binary(bytes, out)
            }
            (_, Value::Decimal("0")) if format.kind == Kind::Enum => out.push(b'0'),
            // No JSON begins with a backslash.
            (_, Value::Text(text)) if is_json && text.starts_with("\\x") => {
                put_hex(text.strip_prefix("\\x"), out)?
            }
            (_, Value::Text(text) | Value::Decimal(text) | Value::Json(text)) => {
                format.put_text(text, out)?
            }
            _ => return Err(NOT_PLAIN),
        }
        Ok(false)
    }
}

impl Format {
    #[inline]
    fn of(domain: &Type) -> Self {
        let details = domain.details.as_deref();
        Self {
            kind: spelling(domain),
            scale: details.map_or(0, |details| details.fraction_len.min(SCALE_MAX)),
            style: if details.is_some_and(|details| details.keeps_json) {
                Style::Compact
            } else {
                Style::Spaced
            },
            is_required: domain.is_required,
        }
    }

    fn survives_double(self, digits: &[u8]) -> bool {
        match self.kind {
            Kind::Float | Kind::Double => true,
            Kind::Decimal => Decimal::parse(digits).is_some_and(|number| number.fits_double()),
            _ => is_safe_integer(digits),
        }
    }

    fn put_cell(
        self,
        tag: Option<&str>,
        cell: Value<'_>,
        rewriter: &mut Rewriter,
        out: &mut Vec<u8>,
    ) -> Result<(), Unfit> {
        match (self.kind, cell) {
            (_, Value::Null) => out.extend_from_slice(b"NULL"),
            (_, Value::Text(digits)) if tag == Some(BYTES) => put_hex(Some(digits), out)?,
            (_, Value::Text(field)) if tag == Some(SQL) => {
                let constant = Field::parse(field.as_bytes()).filter(|_| !field.contains('\n'));
                constant.ok_or(Unfit("one constant"))?;
                out.extend_from_slice(field.as_bytes());
            }
            (Kind::Json, Value::Text(json)) if tag == Some(JSON) => literal::put_text(json, out),
            (Kind::Json, Value::Boolean(truth)) => literal::put_text(&truth.to_string(), out),
            (Kind::Json, Value::Decimal(json) | Value::Json(json)) => {
                let rewritten = rewriter.rewrite(json, self.style);
                literal::put_bytes(rewritten.map_err(|_| Unfit("valid JSON"))?, out);
            }
            (Kind::Json, Value::Text(text)) if tag.is_none() => {
                let mut json = Vec::new();
                put_string(text, &mut json);
                literal::put_bytes(&json, out);
            }
            (Kind::Json, _) => return Err(Unfit("JSON, or its text with the tag `$json`")),
            (_, Value::Text(text)) if tag.is_none() => self.put_text(text, out)?,
            _ if !self.kind.is_number() => return Err(Unfit("a string")),
            (_, Value::Decimal(digits)) => self.put_number(digits, out)?,
            (Kind::Integer, Value::Boolean(truth)) => out.push(b'0' + u8::from(truth)),
            _ => return Err(NUMBER),
        }
        Ok(())
    }

    /// Appends a value from the text that CSV has for it.
    fn put_text(self, text: &str, out: &mut Vec<u8>) -> Result<(), Unfit> {
        match self.kind {
            _ if self.kind.is_number() => self.put_number(text, out)?,
            Kind::Binary | Kind::Spatial => put_hex(text.strip_prefix("\\x"), out)?,
            Kind::DateTime | Kind::Timestamp | Kind::Time => self.put_time(text, out),
            _ => literal::put_text(text, out),
        }
        Ok(())
    }

    /// Appends any spelling of a number as an export writes it.
    fn put_number(self, text: &str, out: &mut Vec<u8>) -> Result<(), Unfit> {
        if self.kind == Kind::Integer && is_safe_integer(text.as_bytes()) {
            out.extend_from_slice(text.as_bytes());
            return Ok(());
        }
        let number = Decimal::parse(text.as_bytes()).ok_or(NUMBER)?;
        let too_large = Unfit("a number in the range of its type");
        match self.kind {
            Kind::Float => {
                let float = text.parse().ok().filter(|float: &f32| float.is_finite());
                literal::put_float(float.ok_or(too_large)?, out);
            }
            Kind::Double => {
                let float = text.parse().ok().filter(|float: &f64| float.is_finite());
                literal::put_double(float.ok_or(too_large)?, out);
            }
            kind if kind == Kind::Decimal || number.is_integer() => {
                number.put_plain(self.scale, out)
            }
            // The server would round it without a warning.
            _ => return Err(Unfit("an integer")),
        }
        Ok(())
    }

    /// Appends a time of ISO 8601 as the server writes it, with all digits of its column.
    fn put_time(self, text: &str, out: &mut Vec<u8>) {
        let (text, start) = (text.strip_suffix(UTC).unwrap_or(text), out.len() + 1);
        literal::put_text(text, out);
        if let Some(separator @ b'T') = out.get_mut(start + DATE_LEN) {
            *separator = b' ';
        }
        let Some(seconds) = text.splitn(3, ':').nth(2).filter(|_| self.scale > 0) else {
            return;
        };
        if seconds
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte == b'.')
        {
            let digits = seconds.split_once('.').map(|(_, fraction)| fraction.len());
            out.pop();
            out.extend(digits.is_none().then_some(b'.'));
            out.resize(
                out.len() + self.scale.saturating_sub(digits.unwrap_or(0)),
                b'0',
            );
            out.push(b'\'');
        }
    }
}

fn put_hex(digits: Option<&str>, out: &mut Vec<u8>) -> Result<(), Unfit> {
    let (digits, mut bytes) = (digits.ok_or(Unfit("bytes such as `\\x00ff`"))?, Vec::new());
    decode_hex(digits.as_bytes(), &mut bytes)?;
    literal::put_binary(&bytes, out);
    Ok(())
}
