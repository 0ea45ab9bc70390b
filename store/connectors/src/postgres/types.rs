//! Types of PostgreSQL and their neutral types.

use protocol::manifest::Column;
use tables::values::{DecimalSize, Type, TypeKind, type_numbers};

/// Maximum length that `character varying` can declare.
const VARCHAR_LEN_MAX: u32 = 10 << 20;

pub(super) fn of(column: &Column) -> Type {
    let sql = column.native_type.as_str();
    let kind = match sql {
        // Other engines get an integer or a text, but these types refuse some of those.
        "oid" | "name" => TypeKind::Other,
        _ if sql.ends_with(".citext") => TypeKind::TEXT,
        _ => declared(column),
    };
    Type {
        is_required: column.required,
        ignores_padding: sql.starts_with("character("),
        ..Type::strict(kind, sql)
    }
}

/// Returns the kind that holds the values of a column in another engine.
pub(super) fn declared(column: &Column) -> TypeKind {
    let sql = column.native_type.as_str();
    match sql.strip_suffix("[]") {
        Some(element) => TypeKind::Array(Box::new(scalar(element))),
        None if column.labels.is_empty() => scalar(sql),
        None => TypeKind::Enum {
            name: sql.to_owned(),
            labels: column.labels.clone(),
        },
    }
}

/// Parses a type as the server writes it, such as `timestamp(3) with time zone`.
fn scalar(sql: &str) -> TypeKind {
    let (name, rest) = sql.split_once('(').unwrap_or((sql, ")"));
    let (_, ending) = rest.split_once(')').unwrap_or_default();
    let [first, second] = type_numbers::<i64>(sql);
    match [name, ending].concat().as_str() {
        "boolean" => TypeKind::Boolean,
        "smallint" => TypeKind::Integer { bytes: 2 },
        "integer" => TypeKind::Integer { bytes: 4 },
        "bigint" | "oid" => TypeKind::BIGINT,
        "numeric" => {
            TypeKind::decimal(first.and_then(|all| DecimalSize::new(all, second.unwrap_or(0))))
        }
        "real" => TypeKind::Float { bytes: 4 },
        "double precision" => TypeKind::DOUBLE,
        "text" | "name" | "bpchar" | "character" | "character varying" => TypeKind::Text {
            len_max: first.and_then(|len| len.try_into().ok()),
        },
        "bytea" => TypeKind::Binary,
        "date" => TypeKind::Date,
        "time without time zone" => TypeKind::Time,
        "timestamp" | "timestamp without time zone" => TypeKind::Timestamp,
        "timestamp with time zone" => TypeKind::TimestampTz,
        "uuid" => TypeKind::Uuid,
        "json" | "jsonb" => TypeKind::Json,
        _ => TypeKind::Other,
    }
}

pub(super) fn native(kind: &TypeKind) -> String {
    match kind {
        TypeKind::Boolean => "boolean",
        TypeKind::Integer { bytes: ..=2 } => "smallint",
        TypeKind::Integer { bytes: 3..=4 } => "integer",
        TypeKind::Integer { .. } => "bigint",
        TypeKind::Decimal {
            size: Some(size), ..
        } => return format!("numeric({},{})", size.precision, size.scale),
        TypeKind::Decimal { .. } => "numeric",
        TypeKind::Float { bytes: ..=4 } => "real",
        TypeKind::Float { .. } => "double precision",
        TypeKind::Text {
            len_max: Some(max @ 1..=VARCHAR_LEN_MAX),
        } => return format!("character varying({max})"),
        TypeKind::Text { .. } | TypeKind::Enum { .. } | TypeKind::Other | TypeKind::Mixed => "text",
        TypeKind::Binary => "bytea",
        TypeKind::Date => "date",
        TypeKind::Time => "time without time zone",
        TypeKind::Timestamp => "timestamp without time zone",
        TypeKind::TimestampTz => "timestamp with time zone",
        TypeKind::Uuid => "uuid",
        // `jsonb` would drop repeated members, and refuse `\u0000`.
        TypeKind::Json | TypeKind::Array(_) => "json",
    }
    .to_owned()
}
