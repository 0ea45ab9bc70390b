//! Neutral values as literals of SQLite.

use data_encoding::HEXLOWER_PERMISSIVE as HEX;
use protocol::manifest::Column;
use tables::{
    convert::{Converter, SchemaReader, SchemaWriter, ValueWriter},
    rows::{MalformedRow, RowSyntax, ValueKind},
    values::{
        Decimal, LossKind, TypeKind, Value,
        time::{is_infinite, split_era},
    },
};

use super::{read::Reader, write::Writer};
use crate::sqlite::{Encoding, literal, real, types};

/// Number of digits that Django, Rails and SQLAlchemy write for a fraction of a second.
const FRACTION_LEN: usize = 6;

pub(crate) struct Values;

impl Converter for Values {
    fn schema(&self) -> &dyn SchemaReader {
        &Reader
    }

    fn declared_type(&self, column: &Column) -> TypeKind {
        types::declared(&column.native_type)
    }

    fn read<'a>(
        &self,
        syntax: RowSyntax,
        field: &'a [u8],
        _: &TypeKind,
        buffer: &'a mut Vec<u8>,
    ) -> Result<Value<'a>, MalformedRow> {
        read(syntax, field, buffer).ok_or(MalformedRow)
    }

    fn writer(&self) -> Option<&dyn ValueWriter> {
        Some(self)
    }
}

impl ValueWriter for Values {
    fn schema(&self) -> &dyn SchemaWriter {
        &Writer
    }

    fn native_type(&self, kind: &TypeKind) -> String {
        types::native(kind)
    }

    fn has_long_decimals(&self) -> bool {
        false
    }

    fn has_collations(&self) -> bool {
        true
    }

    fn checks_references(&self) -> bool {
        false
    }

    fn replace<'a>(&self, value: Value<'_>, _: &'a mut String) -> Option<(LossKind, Value<'a>)> {
        let is_nan = matches!(value, Value::Float(float) if float.is_nan());
        (is_nan || value == Value::Decimal("NaN"))
            .then_some((LossKind::NotANumber, Value::Text("NaN")))
    }

    fn write(&self, value: Value<'_>, kind: &TypeKind, out: &mut Vec<u8>) {
        let Ok(()) = match value {
            Value::Null => return out.extend_from_slice(b"NULL"),
            Value::Boolean(truth) => return out.push(b'0' + u8::from(truth)),
            Value::Integer(integer) => literal::put_integer(out, integer),
            Value::Float(float) => literal::put_real(out, float),
            Value::Binary(bytes) => literal::put_blob(out, bytes),
            Value::MalformedText(bytes) => literal::put_text(out, bytes, Encoding::Utf8),
            Value::Decimal(text) if matches!(kind, TypeKind::Decimal { is_long: false, .. }) => {
                return write_number(text, out);
            }
            Value::Time(text) | Value::Timestamp(text) => return write_time(text, "", out),
            Value::TimestampTz(text) if !is_infinite(text) => {
                return write_time(text, "+00:00", out);
            }
            Value::Decimal(text)
            | Value::Text(text)
            | Value::Date(text)
            | Value::InvalidDate(text)
            | Value::TimestampTz(text)
            | Value::Uuid(text)
            | Value::Json(text) => literal::put_text(out, text.as_bytes(), Encoding::Utf8),
        };
    }
}

/// Writes a decimal as an integer or a real. Only a malformed snapshot has others here, which stay text.
fn write_number(text: &str, out: &mut Vec<u8>) {
    let short = text.trim_end_matches('0').as_bytes();
    if real::parse_short(short).is_some() {
        return out.extend_from_slice(short);
    }
    let number = Decimal::of_text(text);
    let Ok(()) = match (number.and_then(Decimal::to_integer), number, text) {
        (Some(integer), ..) => literal::put_integer(out, integer),
        (_, Some(number), _) => literal::put_real(out, number.to_double()),
        (.., "Infinity") => literal::put_real(out, f64::INFINITY),
        (.., "-Infinity") => literal::put_real(out, f64::NEG_INFINITY),
        _ => literal::put_text(out, text.as_bytes(), Encoding::Utf8),
    };
}

fn write_time(text: &str, offset: &str, out: &mut Vec<u8>) {
    if text.bytes().any(|byte| byte < b' ' || byte == b'\'') {
        let Ok(()) = literal::put_text(out, text.as_bytes(), Encoding::Utf8);
        return;
    }
    let (time, era) = split_era(text);
    let digits = time
        .rfind('.')
        .map_or(FRACTION_LEN, |at| time.len() - at - 1);
    let zeros = &"000000"[digits.min(FRACTION_LEN)..];
    for part in ["'", time, zeros, offset, era, "'"] {
        out.extend_from_slice(part.as_bytes());
    }
}

fn read<'a>(syntax: RowSyntax, field: &'a [u8], buffer: &'a mut Vec<u8>) -> Option<Value<'a>> {
    Some(match field {
        b"NULL" => Value::Null,
        [b'\'', text @ .., b'\''] => Value::Text(str::from_utf8(unquote(text, buffer)).ok()?),
        [b'X', b'\'', digits @ .., b'\''] => Value::Binary(decode_hex(digits, buffer)?),
        [b'-' | b'0'..=b'9', ..] => {
            let text = str::from_utf8(field).ok()?;
            match text.parse() {
                Ok(integer) => Value::Integer(integer),
                Err(_) => Value::Float(text.parse().ok().or_else(|| real::parse(field))?),
            }
        }
        // The bytes of a cast are in the encoding of the database, which the syntax knows.
        _ => {
            let value = syntax.decode(field).ok()??;
            if value.kind == ValueKind::Binary {
                let digits = value.text.strip_prefix("\\x")?.as_bytes();
                return Some(Value::MalformedText(decode_hex(digits, buffer)?));
            }
            *buffer = value.text.into_owned().into_bytes();
            Value::from_utf8(buffer)
        }
    })
}

fn unquote<'a>(text: &'a [u8], buffer: &'a mut Vec<u8>) -> &'a [u8] {
    if memchr::memchr(b'\'', text).is_none() {
        return text;
    }
    let mut rest = text;
    buffer.clear();
    while let Some(at) = memchr::memchr(b'\'', rest) {
        buffer.extend_from_slice(&rest[..=at]);
        rest = rest.get(at + 2..).unwrap_or_default();
    }
    buffer.extend_from_slice(rest);
    buffer
}

fn decode_hex<'a>(digits: &[u8], buffer: &'a mut Vec<u8>) -> Option<&'a [u8]> {
    buffer.resize(HEX.decode_len(digits.len()).ok()?, 0);
    HEX.decode_mut(digits, buffer).ok()?;
    Some(buffer)
}
