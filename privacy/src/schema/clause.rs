//! Reads the type and the default in the definition of a column.

use tables::sql::{Cursor, Token, TokenKind};

/// Tokens that end the type or the default of a column.
const COLUMN_CLAUSES: [&str; 11] = [
    "NOT",
    "NULL",
    "DEFAULT",
    "CONSTRAINT",
    "CHECK",
    "PRIMARY",
    "UNIQUE",
    "REFERENCES",
    "COLLATE",
    "GENERATED",
    ";",
];

/// Reads a type or a default, which the words in `ends` end too.
pub(super) fn clause<'a>(cursor: &mut Cursor<'a>, ends: &[&str]) -> &'a [Token] {
    let start = cursor.0;
    cursor.skip();
    while cursor
        .0
        .first()
        .is_some_and(|token| !COLUMN_CLAUSES.iter().chain(ends).any(|word| token.is(word)))
    {
        cursor.skip();
    }
    &start[..start.len() - cursor.0.len()]
}

pub(super) fn may_hold_data(default: &[Token]) -> bool {
    let is_data = |token: &Token| match token.kind {
        TokenKind::Literal | TokenKind::QuotedName => {
            token.text.contains(char::is_alphanumeric) && token.text != "now"
        }
        _ => token.text.len() > 6 && token.text.bytes().all(|byte| byte.is_ascii_digit()),
    };
    !Cursor(default).take("nextval") && default.iter().any(is_data)
}
