//! Types of MySQL and their neutral types.

use protocol::manifest::Column;
use tables::{
    sql::TokenKind,
    values::{DecimalSize, Type},
};

use crate::mysql::{column::Kind, lexer::tokens, literal::string};

/// Largest decimal that both servers have.
pub(super) const DECIMAL_MAX: DecimalSize = DecimalSize {
    precision: 65,
    scale: 30,
};
const UNSIGNED_BIGINT: Type = Type::Decimal {
    size: Some(DecimalSize {
        precision: 20,
        scale: 0,
    }),
    is_long: true,
};

/// Returns the numbers in the parentheses of a type.
pub(in crate::mysql) fn type_numbers(sql: &str) -> [Option<u32>; 2] {
    let mut numbers = sql.split(['(', ',', ')']).skip(1);
    [(); 2].map(|()| numbers.next()?.parse().ok())
}

/// Returns the type that holds all numbers of a column, and its usual other values.
pub(super) fn declared(sql: &str) -> Type {
    let (name, [first, second]) = (
        sql.split(['(', ' ']).next().unwrap_or_default(),
        type_numbers(sql),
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
        Kind::Year => Type::Integer { bytes: 2 },
        Kind::Decimal => Type::decimal(DecimalSize::new(
            first.unwrap_or(10).into(),
            second.unwrap_or(0).into(),
        )),
        Kind::Float => Type::Float { bytes: 4 },
        Kind::Double => Type::DOUBLE,
        Kind::Date => Type::Date,
        Kind::DateTime => Type::Timestamp,
        Kind::Timestamp => Type::TimestampTz,
        Kind::Time => Type::Time,
        Kind::Text => Type::Text { len_max: first },
        Kind::Enum => {
            let labels = tokens(sql)
                .into_iter()
                .filter(|token| token.kind == TokenKind::Literal);
            Type::Enum {
                name: sql.to_owned(),
                labels: labels.map(|label| label.text).collect(),
            }
        }
        Kind::Json => Type::Json,
        Kind::Binary | Kind::Spatial => Type::Binary,
        Kind::Other if name == "uuid" => Type::Uuid,
        Kind::Set | Kind::Other => Type::Other,
    }
}

/// Returns the type that an application means by a column, and the type for values that the server takes all the same.
pub(super) fn intended(column: &Column) -> (Type, Option<Type>) {
    let (sql, declared) = (&column.native_type, declared(&column.native_type));
    let is_truth = |default: &String| matches!(default.trim_matches('\''), "0" | "1");
    let has_repeats =
        |labels: &[String]| std::collections::HashSet::<_>::from_iter(labels).len() < labels.len();
    match &declared {
        _ if sql.starts_with("bit(1)") => (Type::Boolean, None),
        _ if sql.starts_with("tinyint(1)")
            && column.identity.is_none()
            && column.default.iter().all(is_truth) =>
        {
            (Type::Boolean, Some(declared))
        }
        Type::Decimal { .. } if Kind::of(sql) != Kind::Decimal => (Type::BIGINT, Some(declared)),
        Type::Enum { labels, .. } if has_repeats(labels) => (Type::TEXT, None),
        Type::Time | Type::Enum { .. } => (declared, Some(Type::TEXT)),
        _ => (declared, None),
    }
}

/// Returns the SQL of a type. Texts and bytes have at most `len` characters, or any number.
pub(super) fn native(kind: &Type, len: Option<u32>) -> String {
    match (kind, len) {
        (Type::Boolean, _) => "tinyint(1)",
        (Type::Integer { bytes: ..=2 }, _) => "smallint",
        (Type::Integer { bytes: 3..=4 }, _) => "int",
        (Type::Integer { .. }, _) => "bigint",
        (Type::Decimal { size, .. }, _) => {
            let DecimalSize { precision, scale } = size.unwrap_or(DECIMAL_MAX);
            return format!("decimal({precision},{scale})");
        }
        (Type::Float { bytes: ..=4 }, _) => "float",
        (Type::Float { .. }, _) => "double",
        (Type::Date, _) => "date",
        (Type::Time, _) => "time(6)",
        // `timestamp` has only the years 1970 to 2038.
        (Type::Timestamp | Type::TimestampTz, _) => "datetime(6)",
        (Type::Uuid, _) => "char(36)",
        (Type::Enum { labels, .. }, _) => {
            return format!(
                "enum({})",
                Vec::from_iter(labels.iter().map(|label| string(label))).join(",")
            );
        }
        (Type::Binary, Some(len)) => return format!("varbinary({len})"),
        (Type::Binary, None) => "longblob",
        (_, Some(len)) => return format!("varchar({len})"),
        // MySQL's `json` would round long numbers, and drop repeated members.
        (_, None) => "longtext",
    }
    .to_owned()
}

/// Returns the most bytes that a value takes, or `None` if that depends on the length of the column.
pub(super) fn fixed_size(kind: &Type) -> Option<u32> {
    Some(match kind {
        Type::Boolean => 1,
        Type::Integer { bytes } | Type::Float { bytes } => (*bytes).into(),
        Type::Decimal { size, .. } => u32::from(size.unwrap_or(DECIMAL_MAX).precision) / 2 + 2,
        Type::Enum { .. } | Type::Date => 3,
        Type::Time | Type::Timestamp | Type::TimestampTz => 8,
        Type::Uuid => 36,
        Type::Text { .. }
        | Type::Binary
        | Type::Json
        | Type::Array(_)
        | Type::Other
        | Type::Mixed => return None,
    })
}

/// Returns the number of bytes that the server reserves for each character.
pub(super) fn character_size(kind: &Type) -> u32 {
    if *kind == Type::Binary { 1 } else { 4 }
}

/// Returns the smallest type with this many bits beside the sign.
fn integer(bits: u32) -> Type {
    match bits {
        ..16 => Type::Integer { bytes: 2 },
        16..32 => Type::Integer { bytes: 4 },
        32..64 => Type::BIGINT,
        _ => UNSIGNED_BIGINT,
    }
}
