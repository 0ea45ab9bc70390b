//! Types of MySQL and their neutral types.

use protocol::manifest::Column;
use tables::{
    sql::TokenKind,
    values::{DecimalSize, TypeKind, type_numbers},
};

use crate::mysql::{column::Kind, lexer::tokens, literal::string};

/// Largest decimal that both servers have.
pub(super) const DECIMAL_MAX: DecimalSize = DecimalSize {
    precision: 65,
    scale: 30,
};
const UNSIGNED_BIGINT: TypeKind = TypeKind::Decimal {
    size: Some(DecimalSize {
        precision: 20,
        scale: 0,
    }),
    is_long: true,
};

/// Returns the type that holds all numbers of a column, and its usual other values.
pub(in crate::mysql) fn declared(sql: &str) -> TypeKind {
    let (name, [first, second]) = (
        sql.split(['(', ' ']).next().unwrap_or_default(),
        type_numbers::<u32>(sql),
    );
    match Kind::of(sql) {
        Kind::Integer => {
            let sizes = [
                ("tinyint", 8),
                ("smallint", 16),
                ("mediumint", 24),
                ("int", 32),
            ];
            let bits = sizes
                .iter()
                .find(|size| size.0 == name)
                .map_or(64, |size| size.1);
            integer(bits - u32::from(!sql.contains(" unsigned")))
        }
        Kind::Bit => integer(first.unwrap_or(1)),
        Kind::Year => TypeKind::Integer { bytes: 2 },
        Kind::Decimal => TypeKind::decimal(DecimalSize::new(
            first.unwrap_or(10).into(),
            second.unwrap_or(0).into(),
        )),
        Kind::Float => TypeKind::Float { bytes: 4 },
        Kind::Double => TypeKind::DOUBLE,
        Kind::Date => TypeKind::Date,
        Kind::DateTime => TypeKind::Timestamp,
        Kind::Timestamp => TypeKind::TimestampTz,
        Kind::Time => TypeKind::Time,
        Kind::Text => TypeKind::Text { len_max: first },
        Kind::Enum => {
            let labels = tokens(sql)
                .into_iter()
                .filter(|token| token.kind == TokenKind::Literal);
            TypeKind::Enum {
                name: sql.to_owned(),
                labels: labels.map(|label| label.text).collect(),
            }
        }
        Kind::Json => TypeKind::Json,
        Kind::Binary | Kind::Spatial => TypeKind::Binary,
        Kind::Other if name == "uuid" => TypeKind::Uuid,
        Kind::Set | Kind::Other => TypeKind::Other,
    }
}

/// Returns the type that an application means by a column, and the type for values that the server takes all the same.
pub(super) fn intended(column: &Column) -> (TypeKind, Option<TypeKind>) {
    let (sql, declared) = (&column.native_type, declared(&column.native_type));
    let is_truth = |default: &String| matches!(default.trim_matches('\''), "0" | "1");
    let has_repeats =
        |labels: &[String]| std::collections::HashSet::<_>::from_iter(labels).len() < labels.len();
    match &declared {
        _ if sql.starts_with("bit(1)") => (TypeKind::Boolean, None),
        _ if sql.starts_with("tinyint(1)")
            && column.identity.is_none()
            && column.default.iter().all(is_truth) =>
        {
            (TypeKind::Boolean, Some(declared))
        }
        TypeKind::Decimal { .. } if Kind::of(sql) != Kind::Decimal => {
            (TypeKind::BIGINT, Some(declared))
        }
        TypeKind::Enum { labels, .. } if has_repeats(labels) => (TypeKind::TEXT, None),
        TypeKind::Time | TypeKind::Enum { .. } => (declared, Some(TypeKind::TEXT)),
        _ => (declared, None),
    }
}

/// Returns the SQL of a type. Texts and bytes have at most `len` characters, or any number.
pub(super) fn native(kind: &TypeKind, len: Option<u32>) -> String {
    match (kind, len) {
        (TypeKind::Boolean, _) => "tinyint(1)",
        (TypeKind::Integer { bytes: ..=2 }, _) => "smallint",
        (TypeKind::Integer { bytes: 3..=4 }, _) => "int",
        (TypeKind::Integer { .. }, _) => "bigint",
        (TypeKind::Decimal { size, .. }, _) => {
            let DecimalSize { precision, scale } = size.unwrap_or(DECIMAL_MAX);
            return format!("decimal({precision},{scale})");
        }
        (TypeKind::Float { bytes: ..=4 }, _) => "float",
        (TypeKind::Float { .. }, _) => "double",
        (TypeKind::Date, _) => "date",
        (TypeKind::Time, _) => "time(6)",
        // `timestamp` has only the years 1970 to 2038.
        (TypeKind::Timestamp | TypeKind::TimestampTz, _) => "datetime(6)",
        (TypeKind::Uuid, _) => "char(36)",
        (TypeKind::Enum { labels, .. }, _) => {
            return format!(
                "enum({})",
                Vec::from_iter(labels.iter().map(|label| string(label))).join(",")
            );
        }
        (TypeKind::Binary, Some(len)) => return format!("varbinary({len})"),
        (TypeKind::Binary, None) => "longblob",
        (_, Some(len)) => return format!("varchar({len})"),
        // MySQL's `json` would round long numbers, and drop repeated members.
        (_, None) => "longtext",
    }
    .to_owned()
}

/// Returns the most bytes that a value takes, or `None` if that depends on the length of the column.
pub(super) fn fixed_size(kind: &TypeKind) -> Option<u32> {
    Some(match kind {
        TypeKind::Boolean => 1,
        TypeKind::Integer { bytes } | TypeKind::Float { bytes } => (*bytes).into(),
        TypeKind::Decimal { size, .. } => u32::from(size.unwrap_or(DECIMAL_MAX).precision) / 2 + 2,
        TypeKind::Enum { .. } | TypeKind::Date => 3,
        TypeKind::Time | TypeKind::Timestamp | TypeKind::TimestampTz => 8,
        TypeKind::Uuid => 36,
        TypeKind::Text { .. }
        | TypeKind::Binary
        | TypeKind::Json
        | TypeKind::Array(_)
        | TypeKind::Other
        | TypeKind::Mixed => return None,
    })
}

/// Returns the number of bytes that the server reserves for each character.
pub(super) fn character_size(kind: &TypeKind) -> u32 {
    if *kind == TypeKind::Binary { 1 } else { 4 }
}

/// Returns the smallest type with this many bits beside the sign.
fn integer(bits: u32) -> TypeKind {
    match bits {
        ..16 => TypeKind::Integer { bytes: 2 },
        16..32 => TypeKind::Integer { bytes: 4 },
        32..64 => TypeKind::BIGINT,
        _ => UNSIGNED_BIGINT,
    }
}
