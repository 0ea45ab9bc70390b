//! Finds the constants that an expression in a schema compares a column with.

use super::{Fragment, Object, Statement};
use crate::sql::{Cursor, Token, TokenKind};

impl Fragment {
    /// Returns the values to which a condition such as `(tenant_id = 7)` limits a column, or none if it has alternatives.
    pub fn limits(&self, is_column: &dyn Fn(&str) -> bool) -> Vec<&str> {
        compared_values(&self.0, is_column)
    }

    /// Returns all values that a column is tested to equal.
    pub fn compared_with(&self, is_column: &dyn Fn(&str) -> bool) -> Vec<&str> {
        constants(&self.0, is_column)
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
        ["OR", "XOR", "CASE", "IF (", "NOT (", "! ("]
            .iter()
            .any(|words| Cursor(&tokens[at..]).take(words))
    });
    match has_alternative {
        true => Vec::new(),
        false => constants(tokens, is_column),
    }
}

/// Returns the values after `=`, `IN` and `= ANY`, wherever they follow a column.
fn constants<'a>(tokens: &'a [Token], is_column: &dyn Fn(&str) -> bool) -> Vec<&'a str> {
    let values = |at: usize| -> Option<Vec<&'a str>> {
        let mut rest = Cursor(&tokens[at + 1..]);
        rest.take(") : : text");
        if rest.take("IN") {
            return Cursor(rest.group()?)
                .items()
                .into_iter()
                .map(constant)
                .collect();
        }
        rest.take("=").then_some(())?;
        if !rest.take("ANY") {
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
    (0..tokens.len())
        .filter(|&at| tokens[at].is_name() && is_column(&tokens[at].text))
        .filter_map(values)
        .flatten()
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
