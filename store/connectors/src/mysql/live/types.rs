//! Built-in types that a live copy takes from a delivery.

use tables::values::type_numbers;

use crate::{
    load::dialect::without_size,
    mysql::{
        column::{INVISIBLE, Kind},
        lexer::tokens,
        literal::string,
    },
};

/// Types that only MariaDB has, with the type that keeps their text in MySQL.
const OF_MARIADB: [(&str, &str); 3] = [
    ("uuid", "char(36)"),
    ("inet4", "varchar(15)"),
    ("inet6", "varchar(45)"),
];
/// Most bytes that a number or a time takes in an index.
const FIXED_SIZE_MAX: u64 = 32;

/// Returns a declared type if it is built in. Labels are written anew.
pub(in crate::mysql) fn allowed(declared: &str, is_mariadb: bool) -> Option<String> {
    let sql = declared.strip_suffix(INVISIBLE).unwrap_or(declared);
    let sql = sql.strip_suffix(" COMPRESSED").unwrap_or(sql);
    match Kind::of(sql) {
        kind @ (Kind::Enum | Kind::Set) => {
            let tokens = tokens(sql);
            let mut labels = Vec::new();
            for item in tokens
                .get(2..tokens.len() - 1)?
                .split(|token| token.is(","))
            {
                labels.push(match item {
                    [label] if label.is_literal() => string(&label.text),
                    [x, digits]
                        if x.is("X")
                            && digits.text.bytes().all(|byte| byte.is_ascii_hexdigit()) =>
                    {
                        format!("X'{}'", digits.text)
                    }
                    _ => return None,
                });
            }
            let name = if kind == Kind::Enum { "enum" } else { "set" };
            Some(format!("{name}({})", labels.join(",")))
        }
        Kind::Other => {
            let (own, text) = *OF_MARIADB.iter().find(|(name, _)| *name == sql)?;
            Some(if is_mariadb { own } else { text }.to_owned())
        }
        _ => {
            let words = without_size(sql)?;
            let is_plain = words
                .split(' ')
                .skip(1)
                .all(|word| matches!(word, "unsigned" | "zerofill"));
            is_plain.then(|| sql.replace("geomcollection", "geometrycollection"))
        }
    }
}

/// Returns the most bytes that a type with its collation takes in an index, or `None` if it has no limit.
pub(super) fn index_size(sql: &str) -> Option<u64> {
    let len = || type_numbers::<u32>(sql)[0].map(u64::from);
    match Kind::of(sql) {
        Kind::Text if sql.contains(" ascii_") || sql.contains(" latin") => len(),
        Kind::Text if sql.contains(" utf8mb3_") || sql.contains(" utf8_") => Some(3 * len()?),
        Kind::Text => Some(4 * len()?),
        Kind::Binary if !sql.starts_with("vector") => len(),
        Kind::Binary | Kind::Json | Kind::Spatial => None,
        Kind::Decimal | Kind::Other => Some(FIXED_SIZE_MAX),
        _ => Some(8),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_only_built_in_types() {
        for sql in [
            "int(10) unsigned zerofill",
            "enum('a'')','b')",
            "decimal(10,2)",
            "uuid",
        ] {
            assert_eq!(allowed(sql, true).as_deref(), Some(sql));
        }
        for sql in [
            "int AS (f())",
            "int, a int",
            "enum('a') DEFAULT ('b')",
            "enum",
            "int(1)/*",
            "serial",
            "",
        ] {
            assert_eq!(allowed(sql, true), None, "{sql}");
        }
    }
}
