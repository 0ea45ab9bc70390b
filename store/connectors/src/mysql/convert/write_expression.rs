//! Expressions and names in SQL that both MySQL and MariaDB take.

use std::mem::discriminant;

use tables::{
    convert::{
        ValueWriter,
        layout::{IndexLimit, TargetDialect},
        names::NameRules,
        render::{ExpressionDialect, Typed, scale},
    },
    expression::{Clock, Function, Wildcard},
    values::{DecimalSize, TypeKind, Value},
};

use super::{
    Values,
    types::{self, DECIMAL_MAX},
};
use crate::mysql::{
    literal::{quote, string},
    syntax::SYNTAX,
};

/// Maximum length of a name in characters.
pub(super) const NAME_LEN_MAX: usize = 64;
/// Maximum length of the name of a table on disk, where a special character takes 5 bytes.
const FILE_NAME_LEN_MAX: usize = 240;
const SYSTEM_COLUMNS: [&str; 4] = ["db_row_id", "db_trx_id", "db_roll_ptr", "fts_doc_id"];
const SYSTEM_INDEXES: [&str; 3] = ["primary", "gen_clust_index", "fts_doc_id_index"];
/// UUID of version 4. The results of `uuid()` can be guessed.
const RANDOM_UUID: &str = "(lower(concat(hex(random_bytes(4)), '-', hex(random_bytes(2)), '-4', substr(hex(random_bytes(2)), 2), '-', \
    hex(8 + ascii(random_bytes(1)) % 4), substr(hex(random_bytes(2)), 2), '-', hex(random_bytes(6)))))";

pub(super) struct Dialect;

impl ExpressionDialect for Dialect {
    fn quote(&self, name: &str) -> String {
        quote(name)
    }

    fn concatenate(&self, left: &str, right: &str) -> String {
        format!("concat({left}, {right})")
    }

    fn integer_division(&self) -> &'static str {
        "DIV"
    }

    fn is_size_dependent(&self, constant: f64) -> bool {
        f64::from(constant as f32) != constant
    }

    fn own_call(
        &self,
        function: Function,
        arguments: &str,
        has_ascii_rules: bool,
    ) -> Option<String> {
        match function {
            Function::Length => Some(format!("char_length({arguments})")),
            Function::Lower if has_ascii_rules => Some(swap_case(arguments, b'A'..=b'Z')),
            Function::Upper if has_ascii_rules => Some(swap_case(arguments, b'a'..=b'z')),
            _ => None,
        }
    }

    fn constant(&self, value: Value<'_>, kind: &TypeKind) -> Option<String> {
        Values
            .replace(value, &mut String::new())
            .is_none()
            .then_some(())?;
        let mut field = Vec::new();
        match value {
            // Without an exponent, it would be a decimal.
            Value::Float(float) if *kind == TypeKind::DOUBLE => return Some(format!("{float:e}")),
            _ => SYNTAX.write(value, kind, &mut field),
        }
        String::from_utf8(field).ok()
    }

    /// MariaDB indexes no expression on a `char`, whose spaces depend on the mode.
    fn operand(&self, column: String, kind: &TypeKind) -> String {
        match kind {
            TypeKind::Uuid => format!("rtrim({column})"),
            _ => column,
        }
    }

    fn now(&self, clock: Clock, shift_s: i64, kind: &TypeKind) -> Option<String> {
        let (utc, text) = (utc(shift_s), |format: &str| {
            self.formatted_now(format, shift_s)
        });
        Some(match (clock, kind) {
            (Clock::Timestamp, TypeKind::Timestamp | TypeKind::TimestampTz) => format!("({utc})"),
            (Clock::Timestamp | Clock::Date, TypeKind::Date)
            | (Clock::Date, TypeKind::Timestamp) => {
                format!("(cast({utc} AS date))")
            }
            (Clock::Timestamp | Clock::Time, TypeKind::Time) => format!("(cast({utc} AS time(6)))"),
            (Clock::Timestamp, TypeKind::Text { .. }) => text("%Y-%m-%d %H:%M:%S")?,
            (Clock::Date, TypeKind::Text { .. }) => text("%Y-%m-%d")?,
            (Clock::Time, TypeKind::Text { .. }) => text("%H:%M:%S")?,
            (Clock::Seconds, _) if kind.is_number() && shift_s == 0 => {
                "(unix_timestamp())".to_owned()
            }
            _ => return None,
        })
    }

    fn formatted_now(&self, format: &str, shift_s: i64) -> Option<String> {
        let is_known = |field: &str| field.starts_with(['Y', 'm', 'd', 'H', 'M', 'S', 'f']);
        format.split('%').skip(1).all(is_known).then_some(())?;
        let part = |format: &str| match format {
            "" => string(""),
            _ => format!(
                "date_format({}, {})",
                utc(shift_s),
                string(&format.replace("%M", "%i"))
            ),
        };
        let seconds = format!(", left({}, 6), ", part("%S.%f"));
        Some(format!(
            "(concat({}))",
            Vec::from_iter(format.split("%f").map(part)).join(&seconds)
        ))
    }

    fn random_digits(&self, len: u8) -> Option<String> {
        (len > 0).then(|| format!("hex(random_bytes({len}))"))
    }

    fn position_function(&self) -> &'static str {
        "instr"
    }

    fn json_check(&self, text: &str) -> String {
        format!("json_valid({text})")
    }

    fn random_uuid(&self, kind: &TypeKind) -> Option<String> {
        matches!(kind, TypeKind::Uuid | TypeKind::Text { .. }).then(|| RANDOM_UUID.to_owned())
    }

    fn with_ascii_rules(&self, text: String) -> String {
        text
    }

    fn same(&self, left: &str, right: &str) -> String {
        format!("{left} <=> {right}")
    }

    fn like(&self, mut text: String, pattern: &[Wildcard], ignores_case: bool) -> String {
        let mut pattern = Wildcard::like(pattern);
        if ignores_case {
            pattern.make_ascii_uppercase();
            let is_used = |letter: &u8| pattern.as_bytes().contains(&letter.to_ascii_uppercase());
            text = swap_case(&text, (b'a'..=b'z').filter(is_used));
        }
        format!("{text} LIKE {}", string(&pattern))
    }

    fn cast(&self, number: &str, kind: &TypeKind) -> String {
        match kind {
            TypeKind::Integer { .. } => number.to_owned(),
            TypeKind::Float { .. } => format!("({number} * 1e0)"),
            _ => format!("concat({number})"),
        }
    }

    fn exact(&self, result: String, scale: Option<u16>) -> Option<String> {
        scale.map(|_| result)
    }
}

impl TargetDialect for Dialect {
    fn table_names(&self) -> NameRules {
        NameRules {
            len: |name| {
                let size = |c: char| {
                    if c.is_ascii_alphanumeric() || c == '_' {
                        1
                    } else {
                        5
                    }
                };
                let on_disk = name.chars().map(size).sum::<usize>();
                (name.chars().count()).max(on_disk * NAME_LEN_MAX / FILE_NAME_LEN_MAX)
            },
            is_reserved: |name| {
                SYSTEM_INDEXES.contains(&&*name.to_lowercase()) || name.starts_with('#')
            },
            ..self.column_names()
        }
    }

    fn column_names(&self) -> NameRules {
        NameRules {
            len_max: NAME_LEN_MAX,
            len: |name| name.chars().count(),
            fold: str::to_lowercase,
            // A row is one line, and can have the names of its table and its columns.
            repair: |name| {
                name.trim_end()
                    .replace(|c| matches!(c, '\0' | '\n' | '\r' | '\u{10000}'..), "_")
            },
            is_reserved: |name| SYSTEM_COLUMNS.contains(&&*name.to_lowercase()),
        }
    }

    fn shares_constraint_names(&self) -> bool {
        true
    }

    /// Takes the type of the result, unless the source may round that for its column.
    fn generated(&self, declared: &TypeKind, result: Typed) -> Option<Typed> {
        let kind = match (declared, &result.kind) {
            (TypeKind::Float { bytes: 8 }, found) if found.is_number() => TypeKind::DOUBLE,
            (
                TypeKind::Decimal {
                    size: Some(size), ..
                },
                found,
            ) if scale(found)? > size.scale => return None,
            (TypeKind::Decimal { .. } | TypeKind::Mixed, found @ TypeKind::Decimal { .. }) => {
                TypeKind::decimal(Some(DecimalSize {
                    scale: scale(found)?,
                    ..DECIMAL_MAX
                }))
            }
            (
                TypeKind::Integer { .. } | TypeKind::Decimal { .. } | TypeKind::Mixed,
                TypeKind::Integer { .. },
            ) => TypeKind::BIGINT,
            (TypeKind::Text { .. } | TypeKind::Mixed, TypeKind::Text { .. }) => TypeKind::TEXT,
            (TypeKind::Integer { .. }, TypeKind::Boolean) => TypeKind::Boolean,
            (own, found) if own == found || *own == TypeKind::Mixed => found.clone(),
            _ => return None,
        };
        Some(Typed { kind, ..result })
    }

    fn can_index(&self, _: &TypeKind) -> bool {
        true
    }

    /// The limit depends on the types, and not on the values: see [`super::sizes`].
    fn index_limit(&self) -> Option<IndexLimit> {
        None
    }

    fn can_refer(&self, child: &TypeKind, parent: &TypeKind) -> bool {
        discriminant(child) == discriminant(parent)
            && types::native(child, None) == types::native(parent, None)
    }
}

/// Changes the case of some letters of ASCII. The functions of the server would also change other letters.
fn swap_case(text: &str, letters: impl Iterator<Item = u8>) -> String {
    letters.fold(text.to_owned(), |text, letter| {
        format!(
            "replace({text},'{}','{}')",
            char::from(letter),
            char::from(letter ^ 0x20)
        )
    })
}

fn utc(shift_s: i64) -> String {
    match shift_s {
        0 => "utc_timestamp(6)".to_owned(),
        _ => format!("utc_timestamp(6) + INTERVAL {shift_s} SECOND"),
    }
}
