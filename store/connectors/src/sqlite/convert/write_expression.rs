//! Expressions and names in the SQL of SQLite.

use std::mem::discriminant;

use tables::{
    convert::{
        ValueWriter,
        layout::{IndexLimit, TargetDialect},
        names::NameRules,
        render::{ExpressionDialect, Typed, scale},
    },
    expression::{Clock, Wildcard},
    sql::literal,
    values::{TypeKind, Value},
};

use super::{Values, read::is_internal};
use crate::sqlite::{Encoding, script::significant, syntax, types};

/// UUID of version 4.
pub(super) const RANDOM_UUID: &str = "(lower(hex(randomblob(4)) || '-' || hex(randomblob(2)) || '-4' || substr(hex(randomblob(2)), 2) || '-' || \
     substr('89ab', 1 + (random() & 3), 1) || substr(hex(randomblob(2)), 2) || '-' || hex(randomblob(6))))";

pub(super) struct Dialect;

impl ExpressionDialect for Dialect {
    fn constant(&self, value: Value<'_>, kind: &TypeKind) -> Option<String> {
        if Values.replace(value, &mut String::new()).is_some() {
            return None;
        }
        let mut field = Vec::new();
        match value {
            // A row has a line break as an expression, which no reader of a schema would take for a constant.
            Value::Text(text) if !text.contains('\0') => return Some(literal(text)),
            Value::Decimal(text)
                if matches!(kind, TypeKind::Decimal { is_long: false, .. }) && is_digits(text) =>
            {
                return Some(text.to_owned());
            }
            Value::Float(float) if float.is_finite() => return Some(format!("{float:?}")),
            _ => syntax::of(Encoding::Utf8).write(value, kind, &mut field),
        }
        let sql = String::from_utf8(field).ok()?;
        let is_simple =
            is_digits(&sql) || matches!(value, Value::Binary(_)) || significant(&sql).count() == 1;
        Some(if is_simple { sql } else { format!("({sql})") })
    }

    /// Compares a long decimal, which is stored as text, as the nearest number.
    fn operand(&self, column: String, kind: &TypeKind) -> String {
        match kind {
            TypeKind::Decimal { is_long: true, .. } => format!("CAST({column} AS NUMERIC)"),
            _ => column,
        }
    }

    fn now(&self, clock: Clock, shift_s: i64, kind: &TypeKind) -> Option<String> {
        let (keyword, format) = match (clock, kind) {
            (Clock::Timestamp, TypeKind::TimestampTz) => (None, "%Y-%m-%d %H:%M:%S+00:00"),
            (Clock::Timestamp, TypeKind::Timestamp | TypeKind::Text { .. }) => {
                (Some("CURRENT_TIMESTAMP"), "%Y-%m-%d %H:%M:%S")
            }
            (Clock::Timestamp | Clock::Date, TypeKind::Date)
            | (Clock::Date, TypeKind::Text { .. }) => (Some("CURRENT_DATE"), "%Y-%m-%d"),
            (Clock::Timestamp | Clock::Time, TypeKind::Time) => (Some("CURRENT_TIME"), "%H:%M:%S"),
            (Clock::Seconds, TypeKind::Integer { .. }) => (None, "%s"),
            _ => return None,
        };
        match keyword.filter(|_| shift_s == 0) {
            Some(keyword) => Some(keyword.to_owned()),
            None => self.formatted_now(format, shift_s),
        }
    }

    fn formatted_now(&self, format: &str, shift_s: i64) -> Option<String> {
        let shift = match shift_s {
            0 => String::new(),
            _ => format!(", '{shift_s:+} seconds'"),
        };
        Some(format!("(strftime({}, 'now'{shift}))", literal(format)))
    }

    fn random_digits(&self, len: u8) -> Option<String> {
        Some(format!("hex(randomblob({len}))"))
    }

    fn position_function(&self) -> &'static str {
        "instr"
    }

    fn json_check(&self, text: &str) -> String {
        format!("{text} IS NULL OR json_valid({text})")
    }

    fn random_uuid(&self, kind: &TypeKind) -> Option<String> {
        matches!(kind, TypeKind::Uuid | TypeKind::Text { .. }).then(|| RANDOM_UUID.to_owned())
    }

    fn with_ascii_rules(&self, text: String) -> String {
        text
    }

    fn same(&self, left: &str, right: &str) -> String {
        format!("{left} IS {right}")
    }

    fn like(&self, text: String, pattern: &[Wildcard], ignores_case: bool) -> String {
        if ignores_case {
            return format!(
                "{text} LIKE {} ESCAPE '\\'",
                literal(&Wildcard::like(pattern))
            );
        }
        let part = |part: &Wildcard| match part {
            Wildcard::AnyCharacter => "?".to_owned(),
            Wildcard::AnyText => "*".to_owned(),
            Wildcard::Exactly(special @ ('?' | '*' | '[')) => format!("[{special}]"),
            Wildcard::Exactly(character) => character.to_string(),
        };
        format!(
            "{text} GLOB {}",
            literal(&String::from_iter(pattern.iter().map(part)))
        )
    }

    fn cast(&self, number: &str, kind: &TypeKind) -> String {
        match kind {
            TypeKind::Integer { .. } => number.to_owned(),
            _ => format!("CAST({number} AS {})", types::native(kind)),
        }
    }

    /// SQLite computes with floating-point numbers.
    fn exact(&self, result: String, scale: Option<u16>) -> Option<String> {
        Some(format!("round({result}, {})", scale?))
    }
}

impl TargetDialect for Dialect {
    fn table_names(&self) -> NameRules {
        NameRules {
            is_reserved: is_internal,
            ..self.column_names()
        }
    }

    fn column_names(&self) -> NameRules {
        NameRules {
            fold: str::to_ascii_lowercase,
            ..NameRules::ANY
        }
    }

    /// Refuses a result that the source would round or pad for its column.
    fn generated(&self, declared: &TypeKind, result: Typed) -> Option<Typed> {
        let is_same = match (declared, &result.kind) {
            (TypeKind::Decimal { .. }, found) => scale(declared)
                .zip(scale(found))
                .is_some_and(|(own, found)| found <= own),
            (TypeKind::Float { bytes }, found) => *bytes == 8 && found.is_number(),
            (_, found) => discriminant(declared) == discriminant(found),
        };
        let kind = declared.clone();
        is_same.then_some(Typed { kind, ..result })
    }

    fn can_index(&self, _: &TypeKind) -> bool {
        true
    }

    fn index_limit(&self) -> Option<IndexLimit> {
        None
    }

    fn can_refer(&self, _: &TypeKind, _: &TypeKind) -> bool {
        true
    }
}

fn is_digits(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text);
    digits.parse::<f64>().is_ok()
        && digits
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte == b'.')
}
