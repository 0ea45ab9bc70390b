//! Finds the names that say what the texts in code are.

use super::Code;
use crate::sql::Token;

/// Words and symbols that can stand between a name and its value, as in `token varchar(40) := 'abc'`.
const JOINERS: [&str; 15] = [
    ":",
    "=",
    "<",
    ">",
    "!",
    "TO",
    "BY",
    "DEFAULT",
    "CONSTANT",
    "text",
    "char",
    "character",
    "varchar",
    "varying",
    "bytea",
];

/// Constant in quotes.
pub struct LabelledText<'a> {
    pub text: &'a str,
    /// Variable, column or option that gets it or is compared with it, or the text before it in a list.
    pub label: Option<&'a str>,
    /// Function that takes it as an argument after the first.
    pub function: Option<&'a str>,
}

impl Code<'_> {
    #[must_use]
    pub fn labelled_texts(&self) -> Vec<LabelledText<'_>> {
        let mut found = Vec::new();
        let mut calls = Vec::new();
        for (at, token) in self.tokens.iter().enumerate() {
            let before = &self.tokens[..at];
            if token.is("(") {
                calls.push(before.last());
            } else if token.is(")") {
                calls.pop();
            } else if token.is_literal() {
                let is_later = before.last().is_some_and(|last| last.is(","));
                let function = calls.last().copied().flatten().filter(|_| is_later);
                found.push(LabelledText {
                    text: &token.text,
                    label: label(before).map(|name| &*name.text),
                    function: function.map(|name| &*name.text),
                });
            }
        }
        found
    }
}

fn label(mut before: &[Token]) -> Option<&Token> {
    let mut is_listed = false;
    loop {
        before = match before {
            [rest @ .., comma] if comma.is(",") && !is_listed => {
                is_listed = true;
                rest
            }
            [rest @ .., last] if last.is_any(&JOINERS) => rest,
            [rest @ .., sized, _, _, close] if close.is(")") && sized.is_any(&JOINERS) => rest,
            _ => break,
        };
    }
    (before.last()).filter(|last| last.is_literal() || (last.is_name() && !is_listed))
}
