//! Finds the constants that an expression in a schema compares a column with.

use tables::sql::{Token, TokenKind};

use super::mentions::is_name;
use crate::schema::Cursor;

/// Returns the values to which an expression such as `(tenant_id = 7)` limits a column, or none if it has alternatives.
pub(super) fn compared_values<'a>(
    tokens: &'a [Token],
    is_column: &dyn Fn(&str) -> bool,
) -> Vec<&'a str> {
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
pub(super) fn constants<'a>(tokens: &'a [Token], is_column: &dyn Fn(&str) -> bool) -> Vec<&'a str> {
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
        .filter(|&at| is_name(&tokens[at]) && is_column(&tokens[at].text))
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
