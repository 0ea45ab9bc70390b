//! Normalises the libraries and routines that MySQL 9 has in other languages than SQL.

use tables::sql::{Cursor, TokenKind};

use crate::mysql::{
    lexer::{rewrite, tokens},
    literal::string,
};

/// Writes a body between dollar signs as a string, which nothing takes for SQL. Removes the name of the database from the
/// libraries of a routine, so that a copy uses its own. Returns `None` for code in SQL.
pub(crate) fn normalise(sql: &str, sql_mode: &str, database: &str) -> Option<String> {
    let tokens = tokens(sql);
    let mut cursor = Cursor(&tokens);
    (cursor.find("LANGUAGE") && cursor.find("AS")).then_some(())?;
    let first = cursor
        .next()
        .filter(|token| token.kind == TokenKind::Word)?;
    let (head, quoted) = sql.split_at(first.span.start);
    let (tag, rest) = quoted.split_at(first.text.strip_prefix('$')?.find('$')? + 2);
    let body = rest.strip_suffix(tag)?;
    let head = rewrite(head, |_, rest| {
        (rest[0].text == database && rest.get(1)?.is(".")).then(|| (2, String::new()))
    });
    Some(if sql_mode.contains("NO_BACKSLASH_ESCAPES") {
        format!("{head}'{}'", body.replace('\'', "''"))
    } else {
        head + &string(body)
    })
}

/// Removes the list of libraries from a routine.
pub(crate) fn without_libraries(sql: &str) -> String {
    rewrite(sql, |before, rest| {
        let mut cursor = Cursor(rest);
        cursor.take("USING").then(|| cursor.group())??;
        let count = rest.len() - cursor.0.len();
        let ends_with_body = matches!(cursor.0, [.., word, body] if word.is("AS") && body.kind == TokenKind::Literal);
        let has_language = || Cursor(before).find("LANGUAGE JAVASCRIPT");
        (ends_with_body && has_language()).then(|| (count, String::new()))
    })
}
