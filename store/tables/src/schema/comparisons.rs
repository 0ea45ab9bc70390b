//! Finds the constants that code compares a column with. These only make the code wait, so in doubt a constant counts.

use super::{Code, Object, Schema};
use crate::sql::{Cursor, Name, Token, TokenKind};

/// Function that recognises the wanted column by its name.
pub(super) type IsColumn<'a> = &'a dyn Fn(&str) -> bool;

/// Each operator comes before those that are its start.
const OPERATORS: [&str; 16] = [
    "= =",
    "=",
    "< = >",
    "< >",
    "! =",
    "IS NOT DISTINCT FROM",
    "IS DISTINCT FROM",
    "IS NOT",
    "IS",
    "LIKE",
    "ILIKE",
    "GLOB",
    "~ ~ *",
    "~ ~",
    "BETWEEN",
    "WHEN",
];
/// Starts of the expressions that keep a key recognisable.
const WRAPPERS: [&str; 9] = [
    "(",
    "CAST (",
    "lower (",
    "upper (",
    "lcase (",
    "ucase (",
    "trim (",
    "coalesce (",
    "ifnull (",
];
/// Maximum number of these around a column.
const WRAPPERS_MAX: usize = 6;

impl Schema {
    /// Returns all values that a column is tested to equal, or to differ from.
    pub fn compared_with<'a>(&self, code: &'a Code<'_>, is_column: IsColumn<'_>) -> Vec<&'a str> {
        let tokens = &*code.tokens;
        if !tokens.iter().any(|token| is_column(&token.text)) {
            return Vec::new();
        }
        let mut values = Vec::new();
        for (at, token) in tokens.iter().enumerate() {
            let mut rest = Cursor(&tokens[at..]);
            if take_column(&mut rest, is_column, WRAPPERS_MAX) {
                // Before a parenthesis, another function gives something else than a key.
                let is_measured = token.is("(")
                    && tokens[..at].last().is_some_and(|name| {
                        name.is_any(&["length", "char_length", "count", "typeof"])
                    });
                values.extend(
                    self.operands(rest)
                        .into_iter()
                        .flatten()
                        .filter(|_| !is_measured),
                );
            } else if !token.is(":")
                && let mut rest = after_casts(Cursor(&tokens[at + 1..]))
                && rest.take_any(&OPERATORS[..9])
                && take_column(&mut rest, is_column, WRAPPERS_MAX)
            {
                values.extend(self.constant(&tokens[at..=at]));
            }
        }
        values
    }

    /// Returns the constant with which a default begins.
    #[must_use]
    pub fn default_constant<'a>(&self, default: &'a Code<'_>) -> Option<&'a str> {
        match &*default.tokens {
            // SQLite takes a word for a text.
            [word] if !self.syntax.features().is_strict && !word.is("NULL") => Some(&word.text),
            tokens => self.constant(tokens),
        }
    }

    /// Returns the constants after an operator.
    fn operands<'a>(&self, mut rest: Cursor<'a>) -> Option<Vec<&'a str>> {
        let list = if rest.take_any(&["IN", "NOT IN"]) {
            rest.group()?
        } else if rest.take_any(&["= ANY", "< > ALL"]) {
            let array = rest.group()?;
            if let Some(text) = self.constant(array) {
                return Some(elements(text).collect());
            }
            &array[array.iter().position(|token| token.is("["))? + 1..]
        } else {
            // These only say that a row has a key.
            if rest.take_any(&["< > 0", "! = 0", "> = 0", "> = 1"]) {
                return None;
            }
            // PostgreSQL writes `BETWEEN` with these.
            let is_bound = !{ rest }.take("< = >") && rest.take_any(&["> =", "< ="]);
            rest.take("NOT");
            (is_bound || rest.take_any(&OPERATORS)).then_some(())?;
            return Some(vec![self.constant(rest.0)?]);
        };
        Some(
            Cursor(list)
                .items()
                .into_iter()
                .filter_map(|item| self.constant(item))
                .collect(),
        )
    }

    /// Returns the constant at the start of some tokens, such as `7`, `(7)::bigint` or `lower('A')`.
    fn constant<'a>(&self, tokens: &'a [Token]) -> Option<&'a str> {
        let mut cursor = Cursor(tokens);
        while cursor.take_any(&WRAPPERS) {}
        let value = match cursor.0 {
            [charset, value, ..]
                if charset.is_name() && charset.text.starts_with('_') && value.is_literal() =>
            {
                value
            }
            [name, dot, ..] if name.kind == TokenKind::QuotedName && dot.is(".") => return None,
            all => all.first()?,
        };
        // SQLite takes a name in quotes for a text if no column has it.
        let is_text = value.kind == TokenKind::QuotedName
            && !self.syntax.features().is_strict
            && !self.script.mentioning(&value.text).any(|other| {
                let table = other
                    .created(Object::Table)
                    .and_then(|name| self.columns.get(&name));
                table
                    .into_iter()
                    .flatten()
                    .any(|column| value.names(&column.name))
            });
        (value.is_literal() || is_text || value.text.bytes().all(|byte| byte.is_ascii_digit()))
            .then_some(&value.text)
    }
}

/// Iterates over the keys in an array such as `{2,3}`.
pub(super) fn elements(array: &str) -> impl Iterator<Item = &str> {
    array
        .trim_matches(['{', '}'])
        .split(',')
        .map(|item| item.trim_matches('"'))
}

/// Skips the column with its cast and its collation, or a wrapper that begins with it.
fn take_column(cursor: &mut Cursor<'_>, is_column: IsColumn<'_>, wrappers: usize) -> bool {
    let is_found = if wrappers > 0 && cursor.take_any(&WRAPPERS) {
        take_column(cursor, is_column, wrappers - 1)
            && (cursor.take(")") || cursor.take_any(&[",", "AS"]) && cursor.find(")"))
    } else {
        cursor.0.first().is_some_and(Token::is_name)
            && Name::read(cursor).is_some_and(|name| is_column(name.own))
    };
    if is_found {
        *cursor = after_casts(*cursor);
    }
    is_found
}

fn after_casts(mut cursor: Cursor<'_>) -> Cursor<'_> {
    while cursor.take_any(&[": :", "COLLATE"]) {
        Name::read(&mut cursor);
        cursor.take("varying");
        cursor.group();
    }
    cursor
}
