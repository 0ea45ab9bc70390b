//! Finds the defaults of columns and domains that take values from sequences.

use std::collections::{HashMap, HashSet};

use tables::sql::{Token, TokenKind};

use super::mentions::sequence_of_call;
use crate::schema::{Cursor, Schema, Statement};

/// Words of the casts that keep a number as it is.
const CASTS: [&str; 8] = [
    "(", ")", ":", "regclass", "smallint", "integer", "bigint", "numeric",
];

/// Columns, each as the position of its table and its own.
#[derive(Default)]
pub(super) struct Defaults {
    /// Columns by the name of their sequence.
    pub(super) users: HashMap<String, Vec<(usize, usize)>>,
    /// Number that a default adds to the value of its sequence.
    pub(super) offsets: HashMap<(usize, usize), i64>,
    /// Columns whose values do not show those of the sequence.
    pub(super) unclear: HashSet<(usize, usize)>,
}

impl Defaults {
    pub(super) fn read(schema: &Schema) -> Self {
        let of_domains: HashMap<String, &[Token]> = schema
            .script
            .statements
            .iter()
            .filter_map(of_domain)
            .collect();
        let mut found = Self::default();
        for table in &schema.tables {
            for (position, column) in table.description.row_columns().enumerate() {
                let (id, domain) = ((table.index, position), &table.columns[position].domain);
                let own = column.default.as_deref().map(|sql| schema.tokens(sql));
                let inherited = || {
                    domain
                        .named
                        .iter()
                        .find_map(|name| of_domains.get(name).copied())
                };
                let tokens = own.as_deref().or_else(inherited).unwrap_or_default();
                for at in 0..tokens.len() {
                    let Some(name) = sequence_of_call(&tokens[at..]) else {
                        continue;
                    };
                    found
                        .users
                        .entry(schema.plain_name(&name.text))
                        .or_default()
                        .push(id);
                    if let Some(offset) = offset(tokens) {
                        found.offsets.extend((offset != 0).then_some((id, offset)));
                    } else if domain.is_number() || !ends_text(tokens, at) {
                        found.unclear.insert(id);
                    }
                }
            }
        }
        found
    }
}

/// Returns the name and the default of a domain.
fn of_domain(statement: &Statement) -> Option<(String, &[Token])> {
    let mut cursor = Cursor(&statement.tokens);
    let name = cursor.take("CREATE DOMAIN").then(|| cursor.name())??;
    cursor.find("DEFAULT").then_some(())?;
    let mut clauses = cursor
        .0
        .split(|token| token.is("CONSTRAINT") || token.is(";"));
    Some((name, clauses.next()?))
}

/// Returns the number that a default adds to `nextval`, unless it computes anything else.
fn offset(tokens: &[Token]) -> Option<i64> {
    let terms: Vec<&Token> = tokens
        .iter()
        .filter(|token| !CASTS.iter().any(|word| token.is(word)))
        .collect();
    match terms[..] {
        [call, _] if call.is("nextval") => Some(0),
        [number, sign, call, _] if call.is("nextval") && sign.is("+") => number.text.parse().ok(),
        [call, _, sign, number] if call.is("nextval") => {
            format!("{}{}", sign.text, number.text).parse().ok()
        }
        _ => None,
    }
}

/// Returns true if the digits at the end of a text are those of the call of `nextval` at a position.
fn ends_text(tokens: &[Token], call: usize) -> bool {
    let (before, after) = tokens.split_at(call);
    let changes = |token: &Token| {
        ["+", "-", "*", "/", "%", "to_hex", "md5"]
            .iter()
            .any(|word| token.is(word))
    };
    let last_text = before
        .iter()
        .rfind(|token| token.kind == TokenKind::Literal);
    !tokens.iter().any(changes)
        && !after.iter().any(|token| token.is("|"))
        && last_text.is_none_or(|token| {
            !token.text.ends_with(|last: char| {
                last.is_ascii_alphanumeric()
                    && (last.is_ascii_digit() || before.iter().any(|token| token.is("to_char")))
            })
        })
}
