//! Declared types of SQLite and their neutral types.

use tables::values::{DecimalSize, Type};

/// Follows the usual names of types, and otherwise the rules of SQLite for the affinity.
pub(super) fn declared(sql: &str) -> Type {
    let sql = sql.to_ascii_lowercase();
    let (name, numbers) = sql.split_once('(').unwrap_or((&sql, ""));
    let mut numbers = (numbers.split([',', ')'])).map(|number| number.trim().parse::<i64>().ok());
    let (first, second) = (numbers.next().flatten(), numbers.next().flatten());
    let has = |parts: &[&str]| parts.iter().any(|part| name.contains(part));
    match name.split_whitespace().next().unwrap_or_default() {
        "bool" | "boolean" => Type::Boolean,
        "smallint" | "tinyint" | "int2" => Type::Integer { bytes: 2 },
        "decimal" | "numeric" | "dec" | "number" | "money" => {
            Type::decimal(first.and_then(|all| DecimalSize::new(all, second.unwrap_or(0))))
        }
        "date" => Type::Date,
        "time" => Type::Time,
        "timestamptz" | "datetimeoffset" => Type::TimestampTz,
        "timestamp" if has(&["with time zone"]) => Type::TimestampTz,
        "datetime" | "datetime2" | "timestamp" => Type::Timestamp,
        "uuid" | "guid" | "uniqueidentifier" => Type::Uuid,
        "json" | "jsonb" => Type::Json,
        _ if has(&["point", "interval"]) => Type::Mixed,
        _ if has(&["int"]) => Type::BIGINT,
        _ if has(&["char", "clob", "text"]) => Type::Text {
            len_max: first.and_then(|len| len.try_into().ok()),
        },
        _ if has(&["blob", "binary", "bytea"]) => Type::Binary,
        _ if has(&["real", "floa", "doub"]) => Type::DOUBLE,
        _ => Type::Mixed,
    }
}

/// Returns a name that [`declared`] reads back. With `TEXT` in it, SQLite does not turn digits into a number.
pub(super) fn native(kind: &Type) -> String {
    match kind {
        Type::Boolean => "BOOLEAN",
        // Only a primary key of this type gets new values by itself.
        Type::Integer { .. } => "INTEGER",
        Type::Decimal { size, is_long } => {
            let name = if *is_long { "DECIMAL TEXT" } else { "DECIMAL" };
            let size = size.map(|size| format!("({},{})", size.precision, size.scale));
            return format!("{name}{}", size.unwrap_or_default());
        }
        Type::Float { .. } => "REAL",
        Type::Text { len_max: Some(max) } => return format!("VARCHAR({max})"),
        Type::Text { .. } | Type::Enum { .. } | Type::Other | Type::Mixed => "TEXT",
        Type::Binary => "BLOB",
        Type::Date => "DATE",
        Type::Time => "TIME",
        Type::Timestamp => "DATETIME",
        Type::TimestampTz => "TIMESTAMPTZ",
        Type::Uuid => "UUID",
        Type::Json | Type::Array(_) => "JSON TEXT",
    }
    .to_owned()
}
