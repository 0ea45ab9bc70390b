//! Declared types of SQLite and their neutral types.

use tables::values::{DecimalSize, TypeKind, type_numbers};

/// Returns the kind by which SQLite stores the values of a column. Pseudonyms depend on it, so it must not change.
pub(super) fn affinity(sql: &str) -> TypeKind {
    let sql = sql.to_ascii_lowercase();
    let kinds: [(&[&str], _); 8] = [
        (&["int"], TypeKind::BIGINT),
        (
            &["char", "clob", "text"],
            TypeKind::Text {
                len_max: type_numbers(&sql)[0],
            },
        ),
        (&["blob"], TypeKind::Binary),
        (&["real", "floa", "doub"], TypeKind::DOUBLE),
        // To SQLite itself, all others are numeric.
        (&["numeric", "decimal"], TypeKind::decimal(None)),
        (&["date", "timestamp"], TypeKind::Timestamp),
        (&["bool"], TypeKind::Boolean),
        (&["json"], TypeKind::Json),
    ];
    let found = kinds
        .into_iter()
        .find(|(parts, _)| parts.iter().any(|part| sql.contains(part)));
    found.map_or(TypeKind::Mixed, |(_, kind)| kind)
}

/// Returns the kind that an application means by a name. A conversion checks it against the values.
pub(super) fn declared(sql: &str) -> TypeKind {
    let sql = sql.to_ascii_lowercase();
    let name = sql.split('(').next().unwrap_or_default();
    let [first, second] = type_numbers::<i64>(&sql);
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
