//! Splits the SQL before and after the rows into statements.
//!
//! A statement ends with `;`. Routines, triggers and events contain that character, and each has its own mode for quotes. They
//! stand in a *block* between two `DELIMITER` commands of the stock clients, whose end needs no lexer.
//!
//! In a stored script, each line of a statement for MySQL 9 can have a *mark*, which makes it a comment for the stock clients.

use std::{borrow::Cow, ops::Range};

use tables::sql::{FirstToken, Token, TokenKind};

use super::lexer;

macro_rules! settings {
    () => {
        "SET sql_mode='NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,NO_ENGINE_SUBSTITUTION', time_zone='+00:00', foreign_key_checks=0"
    };
}

/// Settings under which rows load as they are: with an id of 0, with zero dates, and in any order.
pub(crate) const SETTINGS: &str = settings!();
/// Start of the SQL before the rows.
pub(crate) const PREAMBLE: &str = concat!("SET NAMES utf8mb4;\n", settings!(), ";\n");

const OPENING: &str = "DELIMITER ";
const CLOSING: &str = "\nDELIMITER ;";
const MARK: &str = "#mysql9 ";
const MARKED_LINE: &str = "\n#mysql9 ";
const MARKED_CLOSING: &str = "\n#mysql9 DELIMITER ;";
/// Maximum length of a delimiter. The stock clients have the same limit.
const DELIMITER_LEN_MAX: usize = 15;

/// Returns a statement as a block.
pub(crate) fn block(sql: &str) -> String {
    let mut delimiter = ";;".to_owned();
    while sql.contains(&delimiter) && delimiter.len() < DELIMITER_LEN_MAX {
        delimiter.push(';');
    }
    format!("{OPENING}{delimiter}\n{sql}\n{delimiter}{CLOSING}\n")
}

/// Returns the position of each statement or block, without the comments between them.
pub(crate) fn statements(sql: &str) -> Result<Vec<Range<usize>>, String> {
    let (mut found, mut start, mut at) = (Vec::new(), None, 0);
    while at < sql.len() {
        let rest = &sql[at..];
        let unmarked = rest.strip_prefix(MARK);
        if let Some(delimiter) = delimiter(unmarked.unwrap_or(rest)).filter(|_| start.is_none()) {
            let end = match unmarked {
                Some(_) => format!("{MARKED_LINE}{delimiter}{MARKED_CLOSING}"),
                None => format!("\n{delimiter}{CLOSING}"),
            };
            let len = rest.find(&end).ok_or("a DELIMITER block has no end")? + end.len();
            found.push(at..at + len);
            at += len;
            continue;
        }
        let continues_marked =
            |start: usize| sql[start..].starts_with(MARK) && sql[..at].ends_with('\n');
        if unmarked.is_some() && start.is_none_or(continues_marked) {
            start = start.or(Some(at));
            at += MARK.len();
            continue;
        }
        let (kind, len) = lexer::measure(rest);
        match kind {
            // The server runs these comments, so they could hide SQL from all checks.
            _ if rest.starts_with("/*!") || rest.starts_with("/*M!") => {
                return Err("a comment contains SQL".to_owned());
            }
            Some(TokenKind::Symbol) if rest.starts_with(';') => {
                found.extend(start.take().map(|start| start..at + 1));
            }
            Some(TokenKind::Comment) if !rest.starts_with(['\'', '"', '`']) => {}
            Some(_) => start = start.or(Some(at)),
            None => {}
        }
        at += len;
    }
    match start {
        Some(_) => Err("the last statement has no end".to_owned()),
        None => Ok(found),
    }
}

/// Returns one of the [`statements`] without its marks.
pub(crate) fn unmarked(statement: &str) -> Cow<'_, str> {
    match statement.strip_prefix(MARK) {
        Some(rest) => rest.replace(MARKED_LINE, "\n").into(),
        None => statement.into(),
    }
}

/// Returns the SQL that a server gets for an [`unmarked`] statement, and true if that is a block.
pub(crate) fn content(statement: &str) -> (&str, bool) {
    let Some(delimiter) = delimiter(statement) else {
        return (statement.strip_suffix(';').unwrap_or(statement), false);
    };
    let margin = delimiter.len() + 1;
    let inner = OPENING.len() + margin..statement.len().saturating_sub(CLOSING.len() + margin);
    (statement.get(inner).unwrap_or_default(), true)
}

/// Reads a token of one statement. Marks and the start of a block are white space, and the end of a block is `;`.
pub(crate) fn first_token(sql: &str, previous: Option<&Token>) -> FirstToken {
    let mark = if previous.is_none() {
        MARK
    } else {
        MARKED_LINE
    };
    if sql.starts_with(mark) {
        return (None, String::new(), mark.len());
    }
    if let Some(delimiter) = delimiter(sql).filter(|_| previous.is_none_or(|token| token.is(";"))) {
        return (None, String::new(), OPENING.len() + delimiter.len());
    }
    let len = semicolons(sql);
    let mut closings = [CLOSING, MARKED_CLOSING].into_iter();
    match closings.find(|closing| len > 1 && sql[len..].starts_with(closing)) {
        Some(closing) => (Some(TokenKind::Symbol), ";".to_owned(), len + closing.len()),
        None => lexer::first_token(sql),
    }
}

/// Returns the delimiter if a text begins with a block.
fn delimiter(sql: &str) -> Option<&str> {
    let rest = sql.strip_prefix(OPENING)?;
    let (delimiter, rest) = rest.split_at(semicolons(rest));
    (delimiter.len() > 1 && rest.starts_with('\n')).then_some(delimiter)
}

fn semicolons(sql: &str) -> usize {
    let start = sql.bytes().take(DELIMITER_LEN_MAX);
    start.take_while(|byte| *byte == b';').count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_keeps_any_body() {
        let body = "CREATE PROCEDURE p() SELECT '\\', '\n;;\nDELIMITER ;' -- end";
        let sql = format!("-- a;\nDO ';';\n{}DO 2;", block(body));
        let spans = statements(&sql).unwrap().into_iter();
        let found = Vec::from_iter(spans.map(|span| content(&sql[span])));
        assert_eq!(found, [("DO ';'", false), (body, true), ("DO 2", false)]);
    }

    #[test]
    fn reads_a_marked_statement() {
        let sql = "#mysql9 CREATE VIEW v AS\n#mysql9 SELECT 1;\n";
        let spans = statements(sql).expect("splits");
        let found = Vec::from_iter(spans.into_iter().map(|span| unmarked(&sql[span])));
        assert!(
            matches!(&found[..], [one] if one.starts_with("CREATE VIEW v AS\nSELECT 1")),
            "{found:?}"
        );
    }

    #[test]
    fn rejects_hidden_and_unfinished_statements() {
        for sql in [
            "DO 1 /*!50000 +1 */;",
            "DO 1",
            "#mysql9 DO 1\n#mysql9 /*!50000 +1 */;",
            "#mysql9 DELIMITER ;;\n#mysql9 DO 1;",
            "DO 'a;",
            "'",
            "DELIMITER ;;\nDO 1;",
        ] {
            assert!(statements(sql).is_err(), "{sql}");
        }
    }
}
