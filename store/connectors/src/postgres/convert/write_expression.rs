//! Expressions and names in the SQL of PostgreSQL.

use std::mem::discriminant;

use tables::{
    convert::{
        ValueWriter,
        layout::{IndexLimit, TargetDialect},
        names::NameRules,
        render::{ExpressionDialect, Typed},
    },
    expression::{Clock, Wildcard},
    values::{TypeKind, Value},
};

use super::Values;
use crate::postgres::{name::literal, syntax::SYNTAX, types};

/// Maximum length of a name or of a label in bytes. The server cuts longer names in silence.
pub(super) const NAME_LEN_MAX: usize = 63;
const SYSTEM_COLUMNS: [&str; 6] = ["tableoid", "xmin", "cmin", "xmax", "cmax", "ctid"];
/// A row of a B-tree has at most 2704 bytes. The rest is for its header and for short values.
const INDEX_LIMIT: IndexLimit = IndexLimit {
    len_max: 2600,
    hash_function: "md5",
    unlimited_method: "USING hash ",
};

pub(super) struct Dialect;

impl ExpressionDialect for Dialect {
    fn constant(&self, value: Value<'_>, kind: &TypeKind) -> Option<String> {
        if Values.replace(value, &mut String::new()).is_some() {
            return None;
        }
        let mut field = Vec::new();
        SYNTAX.write(value, kind, &mut field);
        let text = SYNTAX.decode(&field).ok()??.text;
        Some(match value {
            Value::Boolean(truth) => truth.to_string(),
            Value::Integer(_) => text.into_owned(),
            Value::Decimal(_) if text.bytes().all(|b| b.is_ascii_digit() || b == b'.') => {
                text.into_owned()
            }
            Value::Float(_) | Value::Decimal(_) | Value::Binary(_) => {
                format!("{}::{}", literal(&text), types::native(kind))
            }
            _ => literal(&text),
        })
    }

    fn operand(&self, column: String, _: &TypeKind) -> String {
        column
    }

    fn now(&self, clock: Clock, shift_s: i64, kind: &TypeKind) -> Option<String> {
        let (instant, utc) = (instant(shift_s), utc(shift_s));
        let text = |format: &str| self.formatted_now(format, shift_s);
        Some(match (clock, kind) {
            (Clock::Timestamp, TypeKind::TimestampTz) => instant,
            (Clock::Timestamp, TypeKind::Timestamp) => utc,
            (Clock::Timestamp | Clock::Date, TypeKind::Date)
            | (Clock::Date, TypeKind::Timestamp) => {
                format!("{utc}::date")
            }
            (Clock::Time, TypeKind::Time) => format!("{utc}::time"),
            (Clock::Timestamp, TypeKind::Text { .. }) => text("%Y-%m-%d %H:%M:%S")?,
            (Clock::Date, TypeKind::Text { .. }) => text("%Y-%m-%d")?,
            (Clock::Time, TypeKind::Text { .. }) => text("%H:%M:%S")?,
            (
                Clock::Seconds,
                TypeKind::Text { .. }
                | TypeKind::Integer { .. }
                | TypeKind::Decimal { .. }
                | TypeKind::Float { .. },
            ) => format!("floor(date_part('epoch', {instant}))::bigint"),
            _ => return None,
        })
    }

    fn formatted_now(&self, format: &str, shift_s: i64) -> Option<String> {
        let (mut characters, mut pattern) = (format.chars(), String::new());
        while let Some(character) = characters.next() {
            match character {
                '%' => pattern.push_str(match characters.next()? {
                    'Y' => "YYYY",
                    'm' => "MM",
                    'd' => "DD",
                    'H' => "HH24",
                    'M' => "MI",
                    'S' => "SS",
                    'f' => "SS.MS",
                    _ => return None,
                }),
                ' ' | '-' | '+' | ':' | '.' | '/' => pattern.push(character),
                _ if character.is_ascii_alphanumeric() => pattern.extend(['"', character, '"']),
                _ => return None,
            }
        }
        Some(format!("to_char({}, {})", utc(shift_s), literal(&pattern)))
    }

    /// Hashes two UUIDs, because each has only 122 random bits.
    fn random_digits(&self, len: u8) -> Option<String> {
        let part = "md5(gen_random_uuid()::text || gen_random_uuid()::text)";
        let parts = vec![part; len.div_ceil(16).into()].join(" || ");
        (len > 0).then(|| format!("upper(substr({parts}, 1, {}))", 2 * u16::from(len)))
    }

    fn position_function(&self) -> &'static str {
        "strpos"
    }

    /// The cast fails for other texts.
    fn json_check(&self, text: &str) -> String {
        format!("{text} IS NULL OR CAST({text} AS json) IS NOT NULL")
    }

    fn random_uuid(&self, kind: &TypeKind) -> Option<String> {
        matches!(kind, TypeKind::Uuid | TypeKind::Text { .. })
            .then(|| "gen_random_uuid()".to_owned())
    }

    fn with_ascii_rules(&self, text: String) -> String {
        format!("({text} COLLATE \"C\")")
    }

    fn same(&self, left: &str, right: &str) -> String {
        format!("{left} IS NOT DISTINCT FROM {right}")
    }

    fn like(&self, text: String, pattern: &[Wildcard], ignores_case: bool) -> String {
        let pattern = literal(&Wildcard::like(pattern));
        match ignores_case {
            true => format!("{} ILIKE {pattern}", self.with_ascii_rules(text)),
            false => format!("{text} LIKE {pattern}"),
        }
    }

    fn cast(&self, number: &str, kind: &TypeKind) -> String {
        format!("CAST({number} AS {})", types::native(kind))
    }

    fn exact(&self, result: String, _: Option<u16>) -> Option<String> {
        Some(result)
    }
}

impl TargetDialect for Dialect {
    fn table_names(&self) -> NameRules {
        NameRules {
            len_max: NAME_LEN_MAX,
            ..NameRules::ANY
        }
    }

    fn column_names(&self) -> NameRules {
        NameRules {
            is_reserved: |name| SYSTEM_COLUMNS.contains(&name),
            ..self.table_names()
        }
    }

    /// Takes the type of the result, without limits. No survey has shown that the declared type fits the values.
    fn generated(&self, declared: &TypeKind, result: Typed) -> Option<Typed> {
        let kind = match (declared, &result.kind) {
            (TypeKind::Float { .. }, found) if found.is_number() => TypeKind::DOUBLE,
            (TypeKind::Text { .. }, found) if !matches!(found, TypeKind::Text { .. }) => {
                return None;
            }
            (own, TypeKind::Text { .. }) if own.is_number() => return None,
            (_, TypeKind::Text { .. } | TypeKind::Enum { .. }) => TypeKind::TEXT,
            (_, TypeKind::Integer { .. }) => TypeKind::BIGINT,
            (_, TypeKind::Decimal { .. }) => TypeKind::decimal(None),
            (_, found) => found.clone(),
        };
        Some(Typed { kind, ..result })
    }

    fn can_index(&self, kind: &TypeKind) -> bool {
        types::native(kind) != "json"
    }

    fn index_limit(&self) -> Option<IndexLimit> {
        Some(INDEX_LIMIT)
    }

    fn can_refer(&self, child: &TypeKind, parent: &TypeKind) -> bool {
        match (child, parent) {
            (TypeKind::Enum { .. }, _) | (_, TypeKind::Enum { .. }) => child == parent,
            (TypeKind::Integer { .. }, TypeKind::Decimal { .. } | TypeKind::Float { .. }) => true,
            (
                TypeKind::Text { .. } | TypeKind::Other | TypeKind::Mixed,
                TypeKind::Text { .. } | TypeKind::Other | TypeKind::Mixed,
            ) => true,
            _ => discriminant(child) == discriminant(parent),
        }
    }
}

/// Returns the present instant, plus some seconds.
fn instant(shift_s: i64) -> String {
    match shift_s {
        0 => "now()".to_owned(),
        _ => format!("(now() + interval '{shift_s} seconds')"),
    }
}

fn utc(shift_s: i64) -> String {
    format!("({} AT TIME ZONE 'UTC')", instant(shift_s))
}
