//! Built-in types that a live copy takes from a delivery.

use tables::values::TypeKind;

use crate::{load::dialect::without_size, postgres::types};

/// Types with an order, so that a key can have them. Those that name objects, such as `regclass`, are missing on purpose.
const ORDERED: &[&str] = &[
    "\"char\"",
    "bigint",
    "bit",
    "bit varying",
    "boolean",
    "bpchar",
    "bytea",
    "character",
    "character varying",
    "cidr",
    "date",
    "datemultirange",
    "daterange",
    "double precision",
    "inet",
    "int4multirange",
    "int4range",
    "int8multirange",
    "int8range",
    "integer",
    "interval",
    "jsonb",
    "macaddr",
    "macaddr8",
    "money",
    "name",
    "numeric",
    "nummultirange",
    "numrange",
    "oid",
    "pg_lsn",
    "real",
    "smallint",
    "text",
    "time with time zone",
    "time without time zone",
    "timestamp with time zone",
    "timestamp without time zone",
    "tsmultirange",
    "tsquery",
    "tsrange",
    "tstzmultirange",
    "tstzrange",
    "tsvector",
    "uuid",
];
const UNORDERED: &[&str] = &[
    "box", "circle", "json", "jsonpath", "line", "lseg", "path", "point", "polygon", "xml",
];
const INTERVAL_WORDS: &[&str] = &["year", "month", "day", "hour", "minute", "second", "to"];

/// Returns a declared type if it is built in, and otherwise one that takes the text of its values.
pub(super) fn allowed(declared: &str, kind: &TypeKind) -> String {
    if is_ordered(declared) || name(declared).is_some_and(|name| UNORDERED.contains(&&*name)) {
        return declared.to_owned();
    }
    match kind {
        TypeKind::Array(element) if !matches!(**element, TypeKind::Other | TypeKind::Array(_)) => {
            format!("{}[]", types::native(element))
        }
        // An unknown type can have another delimiter than the comma.
        TypeKind::Array(_) => types::native(&TypeKind::TEXT),
        _ => types::native(kind),
    }
}

pub(in crate::postgres) fn is_ordered(sql: &str) -> bool {
    name(sql).is_some_and(|name| match name.strip_prefix("interval ") {
        Some(fields) => fields.split(' ').all(|word| INTERVAL_WORDS.contains(&word)),
        None => ORDERED.contains(&&*name),
    })
}

fn name(sql: &str) -> Option<String> {
    without_size(sql.strip_suffix("[]").unwrap_or(sql))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_only_built_in_types() {
        for sql in [
            "numeric(5,-2)[]",
            "timestamp(3) with time zone",
            "interval day to second(2)",
            "xml",
        ] {
            assert_eq!(allowed(sql, &TypeKind::Other), sql);
        }
        for sql in [
            "public.t",
            "regclass",
            "integer DEFAULT f()",
            "bit(f())",
            "bit(1), a bit(1)",
            "da(1)te",
            "",
        ] {
            assert_eq!(allowed(sql, &TypeKind::Other), "text");
        }
    }
}
