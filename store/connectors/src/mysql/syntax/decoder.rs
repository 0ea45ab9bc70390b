//! Decodes the rows of MySQL and MariaDB for plain formats.

use tables::{
    rows::{
        TypedRows,
        cell::decode_hex,
        decode::{RowError, Values},
    },
    values::{Decimal, Type, TypeKind, Value, is_json},
};

use crate::mysql::{
    column::Kind,
    literal::{self, Field},
};

pub(super) const DATE_LEN: usize = "2000-01-01".len();
pub(super) const UTC: &str = "+00:00";

pub(super) fn read_row(
    table: &mut TypedRows,
    line: &mut [u8],
    out: &mut dyn Values,
) -> Result<(), RowError> {
    table
        .codec
        .split(line, &mut table.fields)
        .map_err(|_| RowError::Malformed)?;
    for (domain, field) in table.types.iter().zip(&table.fields) {
        let kind = spelling(domain);
        match Field::parse(&line[field.clone()]).ok_or(RowError::Malformed)? {
            Field::Null => out.value(Value::Null),
            Field::Number("0") if kind == Kind::Enum => out.missing_label(),
            Field::Number(digits) => out.value(number(digits)),
            Field::Text(text) => match &*literal::unescape(text) {
                json if kind == Kind::Json && is_json(json) => out.value(Value::Json(json)),
                text if is_binary(kind) => out.value(Value::Binary(text.as_bytes())),
                text => out.value(Value::Text(to_iso(kind, text, &mut table.buffers.text))),
            },
            Field::Hex(digits) => {
                decode_hex(digits, &mut table.buffers.bytes).map_err(|_| RowError::Malformed)?;
                match is_binary(kind) {
                    true => out.value(Value::Binary(&table.buffers.bytes)),
                    false => out.malformed_text(&table.buffers.bytes),
                }
            }
        }
    }
    Ok(())
}

/// Returns a kind whose fields are written like those of a type.
#[inline]
pub(super) fn spelling(domain: &Type) -> Kind {
    match domain.kind {
        TypeKind::Boolean | TypeKind::Integer { .. } => Kind::Integer,
        TypeKind::Decimal { .. } => Kind::Decimal,
        TypeKind::Float { bytes: 4 } => Kind::Float,
        TypeKind::Float { .. } => Kind::Double,
        TypeKind::Time => Kind::Time,
        TypeKind::Timestamp => Kind::DateTime,
        TypeKind::TimestampTz => Kind::Timestamp,
        TypeKind::Enum { .. } => Kind::Enum,
        TypeKind::Json => Kind::Json,
        TypeKind::Binary => Kind::Binary,
        TypeKind::Other
            if domain
                .details
                .as_ref()
                .is_some_and(|details| details.is_shape) =>
        {
            Kind::Spatial
        }
        _ => Kind::Text,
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
