//! Finds the sequences from which a default takes its values.

use super::Fragment;
use crate::{
    rows::RowSyntax,
    sql::{Cursor, Token, TokenKind},
};

/// Words of the casts that keep a number as it is.
const CASTS: [&str; 8] = [
    "(", ")", ":", "regclass", "smallint", "integer", "bigint", "numeric",
];

/// Use of the next value of a sequence.
#[derive(Debug)]
pub struct SequenceCall {
    pub sequence: String,
    /// Number that the expression adds to the value, unless it computes anything else.
    pub offset: Option<i64>,
    /// The digits at the end of a text are those of the value.
    pub ends_text: bool,
}

impl Fragment {
    pub fn sequence_calls(&self, syntax: RowSyntax) -> impl Iterator<Item = SequenceCall> {
        (0..self.0.len()).filter_map(move |at| {
            Some(SequenceCall {
                sequence: syntax.plain_name(&sequence_of_call(&self.0[at..])?.text),
                offset: offset(&self.0),
                ends_text: ends_text(&self.0, at),
            })
        })
    }
}

/// Returns the token that names the sequence, if some tokens begin with a call of `nextval`.
pub(super) fn sequence_of_call(tokens: &[Token]) -> Option<&Token> {
    let mut cursor = Cursor(tokens);
    let arguments = cursor.take("nextval").then(|| cursor.group())??;
    let literal = arguments
        .iter()
        .find(|token| token.kind == TokenKind::Literal);
    literal.or(arguments.last())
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
