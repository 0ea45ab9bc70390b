//! Writes out the collation that `utf8mb4` implies on older servers.
//!
//! These servers do not print the default collation of a character set. MySQL 8 and MariaDB 11.5 have other defaults, under
//! which other texts are equal.

use std::collections::HashSet;

use tables::sql::{Cursor, ElementKind, Token, TokenKind};

use super::{
    definition::{Definition, word_after},
    lexer::tokens,
};

pub(crate) const NAME: &str = "utf8mb4_general_ci";
const CLAUSE: &str = " COLLATE utf8mb4_general_ci";
/// Tokens that end a comparison or the attributes of a type.
const ENDS: [&str; 18] = [
    ",", ";", "AND", "AS", "BEGIN", "BY", "ELSE", "FROM", "HAVING", "JOIN", "ON", "OR", "RETURN",
    "SELECT", "THEN", "UNION", "WHEN", "WHERE",
];

#[derive(Debug, Default)]
pub(crate) struct OldCollation {
    /// Names of the columns with `utf8mb4_bin`, in lower case.
    binary_columns: HashSet<String>,
    is_of_mariadb: bool,
}

impl OldCollation {
    /// Returns `None` unless the default changes between servers of these versions.
    pub(crate) fn between(source: Option<&str>, target: &str) -> Option<Self> {
        let source = source?;
        (has_old_default(source) && !has_old_default(target)).then(|| Self {
            is_of_mariadb: source.ends_with("MariaDB"),
            ..Self::default()
        })
    }

    /// Returns the collation of the constants in the expressions of a table. MariaDB takes that of the table.
    pub(crate) fn of_constants(&self, table: &Definition) -> String {
        let own = table.option("COLLATE");
        own.filter(|name| self.is_of_mariadb && name.starts_with("utf8mb4_"))
            .unwrap_or_else(|| NAME.to_owned())
    }

    /// Adds the collation to the types and conversions in a statement that lack one. Tables must come before code.
    pub(crate) fn write_out(&mut self, sql: &str) -> String {
        if let Some(table) = Definition::parse(sql) {
            self.note_columns(&table);
        }
        let tokens = tokens(sql);
        let mut open = Vec::new();
        let mut out = String::new();
        let mut copied = 0;
        for (at, token) in tokens.iter().enumerate() {
            let (before, after) = (&tokens[..at], &tokens[at + 1..]);
            let lacks_collation = if token.is("(") {
                open.push(at);
                false
            } else if token.is(")") {
                let start = open.pop().and_then(|open| conversion_start(&tokens, open));
                before.last().is_some_and(is_charset)
                    && names_charset(&before[..at - 1])
                    && start.is_some_and(|start| !self.is_decided(&tokens[..start], after))
            } else {
                is_charset(token)
                    && open
                        .last()
                        .is_none_or(|&open| conversion_start(&tokens, open).is_none())
                    && is_bare_type(before, token, after)
            };
            if lacks_collation {
                out.extend([&sql[copied..token.span.end], CLAUSE]);
                copied = token.span.end;
            }
        }
        out + &sql[copied..]
    }

    fn note_columns(&mut self, table: &Definition) {
        let default = table.option("COLLATE");
        for column in table.all(ElementKind::Column) {
            let inherited = default.as_deref().filter(|_| !column.has("CHARACTER SET"));
            if word_after(&column.sql, "COLLATE").as_deref().or(inherited) == Some("utf8mb4_bin") {
                self.binary_columns
                    .extend(column.name.as_deref().map(str::to_lowercase));
            }
        }
    }

    /// Returns true if a clause or a binary column beside a conversion decides the comparison. A new clause would override it.
    fn is_decided(&self, before: &[Token], after: &[Token]) -> bool {
        let left = &before[before.len() - reach(before.iter().rev(), ")")..];
        let right = &after[..reach(after.iter(), "(")];
        left.iter().chain(right).any(|token| {
            token.is("COLLATE")
                || (token.kind != TokenKind::Literal
                    && self.binary_columns.contains(&token.text.to_lowercase()))
        })
    }
}

fn has_old_default(version: &str) -> bool {
    let numbers = version
        .split('.')
        .map_while(|part| part.parse::<u32>().ok());
    version.starts_with("5.") || (version.ends_with("MariaDB") && numbers.lt([11, 5]))
}

fn is_charset(token: &Token) -> bool {
    token.text.eq_ignore_ascii_case("utf8mb4")
}

/// Returns true if the name of a character set follows these tokens of a conversion.
fn names_charset(before: &[Token]) -> bool {
    before.last().is_some_and(|last| last.is("USING"))
        || without_keyword(before).is_some_and(is_plain)
}

/// Returns the position of the function before an opening parenthesis, if it converts texts.
fn conversion_start(tokens: &[Token], open: usize) -> Option<usize> {
    let start = open.checked_sub(1)?;
    (tokens[start].is("CAST") || tokens[start].is("CONVERT")).then_some(start)
}

/// Returns true if a character set belongs to a type or a table without a collation.
fn is_bare_type(before: &[Token], charset: &Token, after: &[Token]) -> bool {
    let before = match before {
        // `charset = 'utf8mb4'` can compare a column.
        [rest @ .., sign] if sign.is("=") && charset.kind == TokenKind::Word => rest,
        _ => before,
    };
    without_keyword(before).is_some_and(is_plain)
        && !Cursor(after).take("BINARY")
        && !Cursor(&after[..reach(after.iter(), "(")]).find("COLLATE")
}

fn without_keyword(tokens: &[Token]) -> Option<&[Token]> {
    match tokens {
        [rest @ .., last] if last.is("CHARSET") => Some(rest),
        [rest @ .., first, last] if first.is("CHARACTER") && last.is("SET") => Some(rest),
        _ => None,
    }
}

/// Returns false if the character set after these tokens is that of a binary type, of the session, or of a file.
fn is_plain(before: &[Token]) -> bool {
    !matches!(before, [.., second, last] if last.is("BINARY") || last.is("SET") || second.is("OUTFILE"))
}

/// Counts the tokens up to the end of a comparison. `opening` is the parenthesis that begins a group in their direction.
fn reach<'a>(tokens: impl Iterator<Item = &'a Token>, opening: &str) -> usize {
    /// Keeps the time linear for any statement.
    const TOKENS_MAX: usize = 200;
    let mut depth = 0;
    let is_inside = |token: &&Token| {
        if token.is("(") || token.is(")") {
            depth += if token.is(opening) { 1 } else { -1 };
        }
        depth > 0 || (depth == 0 && !ENDS.iter().any(|end| token.is(end)))
    };
    tokens.take(TOKENS_MAX).take_while(is_inside).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `^` marks the places of the clause.
    #[test]
    fn adds_the_collation_once_and_only_where_it_is_implied() {
        let mut old = OldCollation::default();
        for marked in [
            "CREATE TABLE t (a text CHARACTER SET utf8mb4^ COMMENT 'CHARSET utf8mb4', code text COLLATE utf8mb4_bin) DEFAULT CHARSET=utf8mb4^",
            "CREATE TABLE u (a text CHARACTER SET utf8mb4^) DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_unicode_ci",
            "CREATE FUNCTION f(a text charset 'UTF8MB4'^) RETURNS text CHARSET utf8mb4^ RETURN a COLLATE utf8mb4_bin",
            "DECLARE a text CHARSET utf8mb4 BINARY; DECLARE b text BINARY CHARSET utf8mb4; SET CHARSET utf8mb4",
            "select cast(a as char charset utf8mb4)^ AS b, code from t where (convert(code using utf8mb4)^ = a)",
            "select (t.code = convert(a using utf8mb4)), convert(a using utf8mb4) = (b collate utf8mb4_bin)",
            "select f('utf8mb4') from t where charset = 'utf8mb4' into outfile 'x' character set utf8mb4",
        ] {
            let expected = marked.replace('^', CLAUSE);
            assert_eq!(old.write_out(&marked.replace('^', "")), expected);
            assert_eq!(old.write_out(&expected), expected);
        }
    }

    #[test]
    fn applies_only_from_an_old_server_to_a_new_one() {
        for (source, target, applies) in [
            ("5.7.24", "8.4.2", true),
            ("10.3.9-MariaDB", "11.8.2-MariaDB", true),
            ("5.7.24", "10.11.6-MariaDB", false),
            ("11.5.2-MariaDB", "8.4.2", false),
            ("8.0.30", "9.6.0", false),
        ] {
            assert_eq!(
                OldCollation::between(Some(source), target).is_some(),
                applies,
                "{source}"
            );
        }
    }
}
