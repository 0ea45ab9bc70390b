//! Finds the values to which a condition limits a column. Objects are removed for this, so in doubt there is no limit.

use super::{Fragment, Object, Schema, Statement, comparisons::IsColumn};
use crate::{
    expression::{Constant, Expression, Native, Operator},
    sql::{Cursor, Token, span},
};

/// Keywords that end a condition, or begin the next one of its statement.
const ENDS: [&str; 12] = [
    "USING", "WITH", "CHECK", "GROUP", "HAVING", "WINDOW", "ORDER", "LIMIT", "OFFSET", "FETCH",
    "FOR", ";",
];
/// Maximum number of parentheses and lists around a comparison.
const DEPTH_MAX: usize = 64;

impl Schema {
    /// Returns the values to which a condition such as `(tenant_id = 7)` limits a column, or none.
    pub fn limits(&self, condition: &Fragment, is_column: IsColumn<'_>) -> Vec<String> {
        self.only_values(&condition.0, is_column, 0)
            .unwrap_or_default()
    }

    /// Returns the values of a column to which a partial index, a simple view or event, or the policy of a role is limited.
    pub fn limits_of_object(&self, statement: &Statement, is_column: IsColumn<'_>) -> Vec<String> {
        let count = |word: &str| {
            statement
                .tokens()
                .iter()
                .filter(|token| token.is(word))
                .count()
        };
        let is_view =
            statement.creates(Object::View) || statement.creates(Object::MaterializedView);
        let is_simple = statement.creates(Object::PlainIndex)
            || (is_view && count("SELECT") == 1)
            || (statement.creates(Object::Event) && count("BEGIN") + count("SELECT") == 0);
        let mut rest = statement.body.cursor();
        if !(is_simple && rest.find("WHERE")
            || statement.creates(Object::Policy) && rest.find("TO"))
        {
            return Vec::new();
        }
        split(rest.0, &ENDS)
            .into_iter()
            .filter_map(|part| self.only_values(part, is_column, 0))
            .flatten()
            .collect()
    }

    /// Parses only single comparisons, so that an unknown operator beside one does not hide it.
    fn only_values(
        &self,
        tokens: &[Token],
        is_column: IsColumn<'_>,
        depth: usize,
    ) -> Option<Vec<String>> {
        if depth > DEPTH_MAX || ["CASE", "XOR"].iter().any(|word| Cursor(tokens).find(word)) {
            return None;
        }
        let of_part = |part: &&[Token]| self.only_values(part, is_column, depth + 1);
        let mut rest = Cursor(tokens);
        if let any @ [_, _, ..] = &split(tokens, &["OR"])[..] {
            Some(
                any.iter()
                    .map(of_part)
                    .collect::<Option<Vec<_>>>()?
                    .concat(),
            )
        } else if let all @ [_, _, ..] = &split(tokens, &["AND"])[..] {
            all.iter()
                .filter_map(of_part)
                .reduce(|one, other| [one, other].concat())
        } else if let Some(inner) = rest.group().filter(|_| rest.0.is_empty()) {
            of_part(&inner)
        } else {
            equal_values(
                &Expression::parse(self.syntax, &self.script.text[span(tokens)]).ok()?,
                is_column,
            )
        }
    }
}

/// Splits at keywords outside of parentheses.
fn split<'a>(tokens: &'a [Token], words: &[&str]) -> Vec<&'a [Token]> {
    let mut parts = Vec::new();
    let mut cursor = Cursor(tokens);
    let mut start = cursor;
    while !cursor.0.is_empty() {
        let part = cursor.since(start);
        if cursor.take_any(words) {
            parts.push(part);
            start = cursor;
        } else {
            cursor.skip();
        }
    }
    parts.push(start.0);
    parts
}

fn equal_values(comparison: &Expression, is_column: IsColumn<'_>) -> Option<Vec<String>> {
    let is_wanted = |value: &Expression| matches!(without_casts(value), Expression::Native(Native::Name { name, .. }, _) if is_column(name));
    match comparison {
        Expression::Binary(Operator::Equal | Operator::Same, left, right) if is_wanted(left) => {
            Some(vec![constant(right)?])
        }
        Expression::Binary(Operator::Equal | Operator::Same, left, right) if is_wanted(right) => {
            Some(vec![constant(left)?])
        }
        Expression::In(value, list) if is_wanted(value) => list.iter().map(constant).collect(),
        Expression::Native(native, operands) if is_wanted(operands.first()?) => {
            match (native, operands.get(1)?) {
                (Native::Member { .. }, _) => operands[1..].iter().map(constant).collect(),
                (Native::Call(name), array) if name == "ANY" => Some(
                    super::comparisons::elements(array.as_text()?)
                        .map(str::to_owned)
                        .collect(),
                ),
                _ => None,
            }
        }
        _ => None,
    }
}

fn without_casts(value: &Expression) -> &Expression {
    match value {
        // A size can cut the key.
        Expression::Native(Native::Typed(name), inner) if !name.contains('(') => {
            without_casts(&inner[0])
        }
        _ => value,
    }
}

fn constant(value: &Expression) -> Option<String> {
    match without_casts(value) {
        Expression::Constant(Constant::Integer(integer)) => Some(integer.to_string()),
        Expression::Constant(Constant::Text(text) | Constant::Decimal(text)) => Some(text.clone()),
        _ => None,
    }
}
