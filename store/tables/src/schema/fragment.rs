//! Expressions and other parts of statements, as their source has them.

use super::Edit;
use crate::{
    rows::RowSyntax,
    sql::{Cursor, Token, span},
};

/// Symbols and words of the expressions that take a key out of JSON, in all engines.
const JSON_ACCESS: &[&str] = &[
    "(",
    ")",
    "[",
    "]",
    ",",
    ":",
    "-",
    "#",
    ">",
    "json_extract",
    "json_unquote",
    "json_value",
    "_utf8mb4",
    "cast",
    "as",
    "text",
    "int",
    "integer",
    "smallint",
    "bigint",
    "uuid",
    "signed",
    "unsigned",
];

/// Expression, list of expressions, or any other part of a statement. Names in it compare without regard to case.
#[derive(Clone, Debug, Default)]
pub struct Fragment(pub(super) Vec<Token>);

impl Fragment {
    #[must_use]
    pub fn parse(syntax: RowSyntax, sql: &str) -> Self {
        Self(syntax.tokens(sql, 0..sql.len()))
    }

    /// Returns the list of the columns of a key.
    #[must_use]
    pub fn of_columns(syntax: RowSyntax, names: &[String]) -> Self {
        let quoted = Vec::from_iter(names.iter().map(|name| syntax.quote_name(name)));
        Self::parse(syntax, &quoted.join(","))
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns true for a single name or constant.
    #[must_use]
    pub fn is_atom(&self) -> bool {
        self.0.len() == 1
    }

    /// Returns the expressions of a list.
    #[must_use]
    pub fn parts(&self) -> Vec<Self> {
        self.cursor().items().into_iter().map(Self::of).collect()
    }

    #[must_use]
    pub fn mentions(&self, name: &str) -> bool {
        self.0.iter().any(|token| token.names(name))
    }

    /// Iterates over the names that can be columns: all but those of functions and types.
    pub fn operands(&self) -> impl Iterator<Item = &str> {
        let has = |at: usize, symbol: &str| self.0.get(at).is_some_and(|token| token.is(symbol));
        self.0
            .iter()
            .enumerate()
            .filter(move |(at, token)| {
                token.is_name() && !has(at + 1, "(") && !has(at.wrapping_sub(1), ":")
            })
            .map(|(_, token)| token.text.as_str())
    }

    /// Returns the name of a column if the expression only takes a member out of its JSON, and converts it. [`Fragment::texts`]
    /// then has the steps to that member.
    #[must_use]
    pub fn json_source(&self) -> Option<&str> {
        let mut others = self
            .0
            .iter()
            .filter(|token| !token.is_literal() && !token.is_any(JSON_ACCESS));
        let column = others.next().filter(|token| token.is_name())?;
        // The operator `-` alone subtracts, or removes a member.
        let mut pairs = self.0.iter().zip(&self.0[1..]);
        let subtracts = pairs.any(|(a, b)| a.is("-") && !b.is(">"));
        let has_steps = self.texts().next().is_some();
        (has_steps && !subtracts && others.next().is_none()).then_some(&column.text)
    }

    /// Iterates over the constants in quotes.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .filter(|token| token.is_literal())
            .map(|token| token.text.as_str())
    }

    pub(super) fn of(tokens: &[Token]) -> Self {
        Self(tokens.to_vec())
    }

    pub(super) fn cursor(&self) -> Cursor<'_> {
        Cursor(&self.0)
    }

    pub(super) fn has_any(&self, words: &[&str]) -> bool {
        self.0.iter().any(|token| token.is_any(words))
    }

    /// Returns `None` for an empty fragment, which has no place.
    pub(super) fn replacement(&self, sql: &str) -> Option<Edit> {
        (!self.is_empty()).then(|| Edit::new(span(&self.0), sql))
    }
}
