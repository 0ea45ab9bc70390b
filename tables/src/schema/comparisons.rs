//! Finds the constants that an expression in a schema compares a column with.

use super::{Fragment, Object, Statement};
use crate::sql::{Cursor, Name, Token, TokenKind};

/// Spellings of a comparison. SQLite keeps a statement as its author wrote it.
struct Comparison {
    single: &'static [&'static str],
    list: &'static str,
    array: &'static str,
}

const EQUAL: Comparison = Comparison {
    single: &["= =", "=", "< = >", "IS NOT DISTINCT FROM", "IS"],
    list: "IN",
    array: "ANY",
};
const UNEQUAL: Comparison = Comparison {
    single: &["< >", "! =", "IS DISTINCT FROM", "IS NOT"],
    list: "NOT IN",
    array: "ALL",
};

impl Fragment {
    /// Returns the values to which a condition such as `(tenant_id = 7)` limits a column, or none if it has alternatives.
    pub fn limits(&self, is_column: &dyn Fn(&str) -> bool) -> Vec<&str> {
        compared_values(&self.0, is_column)
    }

    /// Returns the constant with which a default begins.
    #[must_use]
    pub fn constant(&self) -> Option<&str> {
        constant(&self.0)
    }

    /// Returns all values that a column is tested to equal, or to differ from.
    pub fn compared_with(&self, is_column: &dyn Fn(&str) -> bool) -> Vec<&str> {
        let mut values = constants(&self.0, is_column, &UNEQUAL);
        values.retain(|value| *value != "0");
        values.extend(constants(&self.0, is_column, &EQUAL));
        values
    }
}

impl Statement {
    /// Returns the values of a column to which a partial index, a simple view or event, or the policy of a role is limited.
    pub fn limits(&self, is_column: &dyn Fn(&str) -> bool) -> Vec<&str> {
        let count = |word: &str| self.tokens().iter().filter(|token| token.is(word)).count();
        let is_view = self.creates(Object::View) || self.creates(Object::MaterializedView);
        let is_simple = (is_view && count("SELECT") == 1)
            || (self.creates(Object::Event) && count("BEGIN") + count("SELECT") == 0);
        let mut rest = self.body.cursor();
        if self.creates(Object::PlainIndex)
            || (is_simple && rest.find("WHERE"))
            || (self.creates(Object::Policy) && rest.find("TO"))
        {
            compared_values(rest.0, is_column)
        } else {
            Vec::new()
        }
    }
}

fn compared_values<'a>(tokens: &'a [Token], is_column: &dyn Fn(&str) -> bool) -> Vec<&'a str> {
    let has_alternative = (0..tokens.len()).any(|at| {
        let mut rest = Cursor(&tokens[at..]);
        let is_negated =
            rest.take("NOT") && Name::read(&mut rest).is_some_and(|name| is_column(name.own));
        is_negated
            || ["OR", "XOR", "CASE", "IF (", "NOT (", "! ("]
                .iter()
                .any(|words| Cursor(&tokens[at..]).take(words))
    });
    match has_alternative {
        true => Vec::new(),
        false => constants(tokens, is_column, &EQUAL),
    }
}

/// Returns the values with which a column is compared.
fn constants<'a>(
    tokens: &'a [Token],
    is_column: &dyn Fn(&str) -> bool,
    comparison: &Comparison,
) -> Vec<&'a str> {
    let values = |at: usize| -> Option<Vec<&'a str>> {
        let mut rest = Cursor(&tokens[at + 1..]);
        rest.take(") : : text");
        if rest.take(comparison.list) {
            return Cursor(rest.group()?)
                .items()
                .into_iter()
                .map(constant)
                .collect();
        }
        rest.take_any(comparison.single).then_some(())?;
        if !rest.take(comparison.array) {
            return Some(vec![constant(rest.0)?]);
        }
        let list = rest.group()?;
        if let Some(array) = constant(list) {
            let items = array.trim_matches(['{', '}']).split(',');
            return Some(items.map(|item| item.trim_matches('"')).collect());
        }
        let list = &list[list.iter().position(|token| token.is("ARRAY"))? + 1..];
        let items = list.get(1..list.iter().position(|token| token.is("]"))?)?;
        items.split(|token| token.is(",")).map(constant).collect()
    };
    let before_column = |at: usize| {
        let value = constant(&tokens[at..=at])?;
        let mut rest = Cursor(&tokens[at + 1..]);
        rest.take_any(comparison.single).then_some(())?;
        is_column(Name::read(&mut rest)?.own).then_some(value)
    };
    (0..tokens.len())
        .filter(|&at| tokens[at].is_name() && is_column(&tokens[at].text))
        .filter_map(values)
        .flatten()
        .chain((0..tokens.len()).filter_map(before_column))
        .collect()
}

/// Returns the constant at the start of some tokens, such as `7`, `(7)::bigint` or `'a'::text`.
fn constant(tokens: &[Token]) -> Option<&str> {
    let value = match tokens {
        [open, value, close, ..] if open.is("(") && close.is(")") => value,
        [charset, value, ..]
            if charset.text.starts_with('_') && value.kind == TokenKind::Literal =>
        {
            value
        }
        _ => tokens.first()?,
    };
    let is_number = value.text.bytes().all(|byte| byte.is_ascii_digit());
    (value.kind == TokenKind::Literal || is_number).then_some(value.text.as_str())
}
