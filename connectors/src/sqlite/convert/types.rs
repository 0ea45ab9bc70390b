//! Declared types of SQLite and their neutral types.

use tables::values::{DecimalSize, TypeKind};

/// Follows the usual names of types, and otherwise the rules of SQLite for the affinity.
pub(super) fn declared(sql: &str) -> TypeKind {
    let sql = sql.to_ascii_lowercase();
    let (name, numbers) = sql.split_once('(').unwrap_or((&sql, ""));
    let mut numbers = (numbers.split([',', ')'])).map(|number| number.trim().parse::<i64>().ok());
    let (first, second) = (numbers.next().flatten(), numbers.next().flatten());
    let has = |parts: &[&str]| parts.iter().any(|part| name.contains(part));
    match name.split_whitespace().next().unwrap_or_default() {
        "bool" | "boolean" => TypeKind::Boolean,
        "smallint" | "tinyint" | "int2" => TypeKind::Integer { bytes: 2 },
        "decimal" | "numeric" | "dec" | "number" | "money" => {
            TypeKind::decimal(first.and_then(|all| DecimalSize::new(all, second.unwrap_or(0))))
        }
        "date" => TypeKind::Date,
        "time" => TypeKind::Time,
        "timestamptz" | "datetimeoffset" => TypeKind::TimestampTz,
        "timestamp" if has(&["with time zone"]) => TypeKind::TimestampTz,
        "datetime" | "datetime2" | "timestamp" => TypeKind::Timestamp,
        "uuid" | "guid" | "uniqueidentifier" => TypeKind::Uuid,
        "json" | "jsonb" => TypeKind::Json,
        _ if has(&["point", "interval"]) => TypeKind::Mixed,
        _ if has(&["int"]) => TypeKind::BIGINT,
        _ if has(&["char", "clob", "text"]) => TypeKind::Text {
            len_max: first.and_then(|len| len.try_into().ok()),
        },
        _ if has(&["blob", "binary", "bytea"]) => TypeKind::Binary,
        _ if has(&["real", "floa", "doub"]) => TypeKind::DOUBLE,
        _ => TypeKind::Mixed,
    }
}

/// Returns a name that [`declared`] reads back. With `TEXT` in it, SQLite does not turn digits into a number.
pub(super) fn native(kind: &TypeKind) -> String {
    match kind {
        TypeKind::Boolean => "BOOLEAN",
        // Only a primary key of this type gets new values by itself.
        TypeKind::Integer { .. } => "INTEGER",
        TypeKind::Decimal { size, is_long } => {
            let name = if *is_long { "DECIMAL TEXT" } else { "DECIMAL" };
            let size = size.map(|size| format!("({},{})", size.precision, size.scale));
            return format!("{name}{}", size.unwrap_or_default());
        }
        TypeKind::Float { .. } => "REAL",
        TypeKind::Text { len_max: Some(max) } => return format!("VARCHAR({max})"),
        TypeKind::Text { .. } | TypeKind::Enum { .. } | TypeKind::Other | TypeKind::Mixed => "TEXT",
        TypeKind::Binary => "BLOB",
        TypeKind::Date => "DATE",
        TypeKind::Time => "TIME",
        TypeKind::Timestamp => "DATETIME",
        TypeKind::TimestampTz => "TIMESTAMPTZ",
        TypeKind::Uuid => "UUID",
        TypeKind::Json | TypeKind::Array(_) => "JSON TEXT",
    }
    .to_owned()
}
