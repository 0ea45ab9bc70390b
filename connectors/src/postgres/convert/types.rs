//! Types of PostgreSQL and their neutral types.

use protocol::manifest::Column;
use tables::values::{DecimalSize, Type};

/// Maximum length that `character varying` can declare.
const VARCHAR_LEN_MAX: u32 = 10 << 20;

pub(super) fn declared(column: &Column) -> Type {
    let sql = column.native_type.as_str();
    match sql.strip_suffix("[]") {
        Some(element) => Type::Array(Box::new(scalar(element))),
        None if column.labels.is_empty() => scalar(sql),
        None => Type::Enum {
            name: sql.to_owned(),
            labels: column.labels.clone(),
        },
    }
}

/// Parses a type as the server writes it, such as `timestamp(3) with time zone`.
fn scalar(sql: &str) -> Type {
    let (name, rest) = sql.split_once('(').unwrap_or((sql, ")"));
    let (numbers, ending) = rest.split_once(')').unwrap_or_default();
    let mut numbers = numbers.split(',').map(|number| number.parse::<i64>().ok());
    let (first, second) = (numbers.next().flatten(), numbers.next().flatten());
    match [name, ending].concat().as_str() {
        "boolean" => Type::Boolean,
        "smallint" => Type::Integer { bytes: 2 },
        "integer" => Type::Integer { bytes: 4 },
        "bigint" | "oid" => Type::BIGINT,
        "numeric" => {
            Type::decimal(first.and_then(|all| DecimalSize::new(all, second.unwrap_or(0))))
        }
        "real" => Type::Float { bytes: 4 },
        "double precision" => Type::DOUBLE,
        "text" | "name" | "bpchar" | "character" | "character varying" => Type::Text {
            len_max: first.and_then(|len| len.try_into().ok()),
        },
        "bytea" => Type::Binary,
        "date" => Type::Date,
        "time without time zone" => Type::Time,
        "timestamp without time zone" => Type::Timestamp,
        "timestamp with time zone" => Type::TimestampTz,
        "uuid" => Type::Uuid,
        "json" | "jsonb" => Type::Json,
        _ => Type::Other,
    }
}

pub(super) fn native(kind: &Type) -> String {
    match kind {
        Type::Boolean => "boolean",
        Type::Integer { bytes: ..=2 } => "smallint",
        Type::Integer { bytes: 3..=4 } => "integer",
        Type::Integer { .. } => "bigint",
        Type::Decimal {
            size: Some(size), ..
        } => return format!("numeric({},{})", size.precision, size.scale),
        Type::Decimal { .. } => "numeric",
        Type::Float { bytes: ..=4 } => "real",
        Type::Float { .. } => "double precision",
        Type::Text {
            len_max: Some(max @ 1..=VARCHAR_LEN_MAX),
        } => return format!("character varying({max})"),
        Type::Text { .. } | Type::Enum { .. } | Type::Other | Type::Mixed => "text",
        Type::Binary => "bytea",
        Type::Date => "date",
        Type::Time => "time without time zone",
        Type::Timestamp => "timestamp without time zone",
        Type::TimestampTz => "timestamp with time zone",
        Type::Uuid => "uuid",
        // `jsonb` would drop repeated members, and refuse `\u0000`.
        Type::Json | Type::Array(_) => "json",
    }
    .to_owned()
}
