//! Sends values of `ENUM` and `SET` in a form that the server cannot take for another label.
//!
//! The server takes a number as the position of a label, and a text as the first label that its collation considers equal. Old
//! collations consider all emoji equal.

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
};

use protocol::manifest::Column;
use tables::sql::TokenKind;

use crate::mysql::{
    column::Kind,
    definition::Definition,
    lexer::tokens,
    literal::{Field, unescape},
};

/// Such columns of a table, by their position in a row.
#[derive(Default)]
pub(crate) struct Labels(HashMap<usize, Numbering>);

struct Numbering {
    is_set: bool,
    /// True if the source has numbers, which mean the labels with their digits.
    takes_numbers: bool,
    positions: HashMap<String, u32>,
}

impl Labels {
    /// `columns` are those of the rows.
    pub(crate) fn new<'a>(table: &Definition, columns: impl Iterator<Item = &'a Column>) -> Self {
        let declared = table.columns().into_iter();
        let types: HashMap<_, _> = declared
            .map(|c| (c.name.to_lowercase(), c.native_type))
            .collect();
        let numbering = |(at, source): (usize, &Column)| {
            let mut native_type = types.get(&source.name.to_lowercase())?;
            // An existing table shows `?` for each emoji. If it has other ones than the source, its values read back as changed.
            let is_old = matches!(
                source.collation.as_deref(),
                Some("utf8mb4_general_ci" | "utf8mb4_unicode_ci")
            );
            let is_emoji = |letter: char| letter.len_utf8() == 4;
            if is_old && *native_type == source.native_type.replace(is_emoji, "?") {
                native_type = &source.native_type;
            }
            Some((at, Numbering::of(native_type, source)?))
        };
        Self(columns.enumerate().filter_map(numbering).collect())
    }

    /// Returns the fields of a row in that form, or `None` if the table needs no change.
    pub(crate) fn replace(&self, line: &[u8], fields: &[Range<usize>]) -> Option<Vec<Vec<u8>>> {
        let replaced = |(at, field): (usize, &Range<usize>)| {
            let field = &line[field.clone()];
            let new = self.0.get(&at).and_then(|labels| labels.replace(field));
            new.map_or_else(|| field.to_vec(), String::into_bytes)
        };
        (!self.0.is_empty()).then(|| fields.iter().enumerate().map(replaced).collect())
    }
}

impl Numbering {
    fn of(native_type: &str, source: &Column) -> Option<Self> {
        let kind =
            Some(Kind::of(native_type)).filter(|kind| matches!(kind, Kind::Enum | Kind::Set))?;
        let literals = tokens(native_type)
            .into_iter()
            .filter(|token| token.kind == TokenKind::Literal);
        let labels = Vec::from_iter(literals.map(|token| token.text));
        let folded: HashSet<_> = labels.iter().map(|label| label.to_lowercase()).collect();
        let takes_numbers = Kind::of(&source.native_type).is_number();
        (takes_numbers || !native_type.is_ascii() || folded.len() < labels.len()).then(|| Self {
            is_set: kind == Kind::Set,
            takes_numbers,
            positions: labels.into_iter().zip(0..).collect(),
        })
    }

    fn replace(&self, field: &[u8]) -> Option<String> {
        match Field::parse(field)? {
            Field::Number(digits) if self.takes_numbers => Some(format!("'{digits}'")),
            Field::Text(text) => Some(self.number(&unescape(text))?.to_string()),
            _ => None,
        }
    }

    fn number(&self, text: &str) -> Option<u64> {
        let position = |label: &str| self.positions.get(label).copied();
        match self.is_set {
            true => (text.split_terminator(',')).try_fold(0, |bits, label| {
                Some(bits | 1_u64.checked_shl(position(label)?)?)
            }),
            false => Some(u64::from(position(text)?) + 1),
        }
    }
}
