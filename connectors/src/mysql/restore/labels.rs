//! Sends values of `ENUM` and `SET` as numbers where the server could confuse their labels.
//!
//! The server takes the first label that its collation considers equal. Old collations consider all emoji equal.

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
};

use protocol::manifest::Column;

use crate::{
    mysql::{
        column::Kind,
        definition::Definition,
        lexer::tokens,
        literal::{Field, unescape},
    },
    rows::sql::TokenKind,
};

/// Such columns of a table, by their position in a row.
#[derive(Default)]
pub(super) struct Labels(HashMap<usize, Numbering>);

struct Numbering {
    is_set: bool,
    positions: HashMap<String, u32>,
}

impl Labels {
    /// `columns` are those of the rows.
    pub(super) fn new<'a>(table: &Definition, columns: impl Iterator<Item = &'a Column>) -> Self {
        let declared = table.columns().into_iter();
        let mut found: HashMap<_, _> = declared
            .filter_map(|c| Some((c.name, Numbering::of(&c.native_type)?)))
            .collect();
        Self(
            columns
                .enumerate()
                .filter_map(|(at, c)| Some((at, found.remove(&c.name)?)))
                .collect(),
        )
    }

    /// Returns the fields of a row with numbers for its labels, or `None` if the table needs none.
    pub(super) fn replace(&self, line: &[u8], fields: &[Range<usize>]) -> Option<Vec<Vec<u8>>> {
        let replaced = |(at, field): (usize, &Range<usize>)| {
            let field = &line[field.clone()];
            let number = self.0.get(&at).and_then(|labels| labels.number(field));
            number.map_or_else(|| field.to_vec(), |number| number.to_string().into())
        };
        (!self.0.is_empty()).then(|| fields.iter().enumerate().map(replaced).collect())
    }
}

impl Numbering {
    fn of(native_type: &str) -> Option<Self> {
        let kind =
            Some(Kind::of(native_type)).filter(|kind| matches!(kind, Kind::Enum | Kind::Set))?;
        let literals = tokens(native_type)
            .into_iter()
            .filter(|token| token.kind == TokenKind::Literal);
        let labels = Vec::from_iter(literals.map(|token| token.text));
        let folded: HashSet<_> = labels.iter().map(|label| label.to_lowercase()).collect();
        (!native_type.is_ascii() || folded.len() < labels.len()).then(|| Self {
            is_set: kind == Kind::Set,
            positions: labels.into_iter().zip(0..).collect(),
        })
    }

    fn number(&self, field: &[u8]) -> Option<u64> {
        let Field::Text(text) = Field::parse(field)? else {
            return None;
        };
        let (text, position) = (unescape(text), |label: &str| {
            self.positions.get(label).copied()
        });
        match self.is_set {
            true => (text.split_terminator(',')).try_fold(0, |bits, label| {
                Some(bits | 1_u64.checked_shl(position(label)?)?)
            }),
            false => Some(u64::from(position(&text)?) + 1),
        }
    }
}
