//! Finds the constants in code that could be values of a column, however they reach it: all that belong to no other column.

use std::{borrow::Cow, collections::HashSet};

use super::{Fragment, Statement};
use crate::sql::{Cursor, Token, TokenKind, span};

/// Keywords that begin a clause.
const STARTS: [&str; 19] = [
    "SELECT", "FROM", "WHERE", "ON", "JOIN", "HAVING", "UNION", "SET", "VALUES", "BY", "LIMIT",
    "OFFSET", "FETCH", "BEGIN", "RETURN", "USING", "CHECK", "DO", ";",
];
/// Words that show that the constants of their clause are amounts.
const MEASURES: [&str; 20] = [
    "length",
    "char_length",
    "count",
    "typeof",
    "BY",
    "LIMIT",
    "OFFSET",
    "FETCH",
    "interval",
    "EVERY",
    "COST",
    "ROWS",
    "sum",
    "avg",
    "round",
    "now",
    "current_date",
    "current_timestamp",
    "pg_trigger_depth",
    "row_number",
];
/// Types that take a size.
const SIZED: [&str; 9] = [
    "char",
    "character",
    "varchar",
    "varying",
    "numeric",
    "decimal",
    "int",
    "bigint",
    "tinyint",
];

/// Meaning of a name in code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meaning {
    Wanted,
    OtherColumn,
    Unknown,
}

/// Tokens of a view, a trigger, a routine or the like.
#[derive(Clone)]
pub struct Code<'a> {
    pub(super) tokens: Cow<'a, [Token]>,
    pub(super) comments: Cow<'a, [Token]>,
}

impl Statement {
    /// Returns the comments in and around the definitions of some columns.
    pub fn remarks_on(&self, is_column: &dyn Fn(&str) -> bool) -> Vec<&str> {
        let tokens = self.tokens();
        let start = tokens
            .iter()
            .position(|token| token.is("("))
            .filter(|_| self.defines_columns())
            .unwrap_or(tokens.len());
        let elements = Cursor(Cursor(&tokens[start..]).group().unwrap_or_default()).items();
        let mut found = Vec::new();
        for (at, element) in elements
            .iter()
            .enumerate()
            .filter(|(_, element)| element.first().is_some_and(|name| is_column(&name.text)))
        {
            let after = elements[..at]
                .last()
                .map_or(0, |previous| span(previous).end);
            let before = elements
                .get(at + 1)
                .map_or(usize::MAX, |next| span(next).start);
            found.extend(
                self.comments
                    .iter()
                    .filter(|comment| (after..before).contains(&comment.span.start)),
            );
            found.extend(
                element
                    .windows(2)
                    .filter(|pair| pair[0].is("COMMENT"))
                    .map(|pair| &pair[1]),
            );
        }
        found.into_iter().map(|token| &*token.text).collect()
    }
}

impl Code<'_> {
    #[must_use]
    pub fn fragment(&self) -> Fragment {
        Fragment::of(&self.tokens)
    }

    /// Iterates over the names, and over the words of the texts, which can be SQL too.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.tokens.iter().flat_map(names)
    }

    /// Iterates over the comments and the constants in quotes.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        self.tokens
            .iter()
            .filter(|token| token.is_literal())
            .chain(&*self.comments)
            .map(|token| &*token.text)
    }

    /// Returns the other names under which the code has the values of a column.
    pub fn aliases(&self, is_column: &dyn Fn(&str) -> bool) -> Vec<&str> {
        let is_wanted = |token: &Token| token.is_name() && is_column(&token.text);
        let mut found = Vec::new();
        // Results of queries, and names in their headings, by their position in the list.
        let mut listed = Vec::new();
        let mut position = None;
        let has_star = self
            .tokens
            .windows(2)
            .any(|pair| pair[0].is("*") && pair[1].is_any(&["FROM", ","]));
        let has_union = self.tokens.iter().any(|token| token.is("UNION"));
        for clause in clauses(&self.tokens) {
            position = if clause[0].is("SELECT") {
                Some(0)
            } else {
                position.filter(|_| clause[0].is(",")).map(|at| at + 1)
            };
            listed.extend(position.zip(clause.last().filter(|last| has_union || is_wanted(last))));
            let own = clause.iter().enumerate().filter(|(at, token)| {
                !token.is_any(&["(", ")", ".", ":"])
                    && !matches!(&clause[..*at], [.., one, two] if one.is(":") && two.is(":"))
                    && !clause.get(at + 1).is_some_and(|next| next.is("."))
            });
            match Vec::from_iter(own.map(|(_, token)| token))[..] {
                _ if !clause.iter().any(is_wanted)
                    || clause.iter().any(|token| token.is_any(&MEASURES)) => {}
                [_, left, equal, right] if equal.is("=") => found.extend([left, right]),
                [.., before, alias] if is_wanted(before) || before.is_any(&["AS", "INTO"]) => {
                    found.push(alias)
                }
                _ => {}
            }
        }
        for (heading, _) in self.lists_before("AS") {
            // After `SELECT *`, any name can be the column.
            if has_star {
                found.extend(&heading);
            }
            listed.extend(heading.into_iter().enumerate());
        }
        let positions = HashSet::<_>::from_iter(
            listed
                .iter()
                .filter(|(_, name)| is_wanted(name))
                .map(|(at, _)| at),
        );
        found.extend(
            listed
                .iter()
                .filter(|(at, _)| positions.contains(at))
                .map(|(_, name)| name),
        );
        found.retain(|alias| {
            alias.is_name()
                && !is_number(alias)
                && !alias.is_any(&["NULL", "GROUP", "ORDER", "END", "LEFT", "INNER"])
        });
        found.into_iter().map(|alias| &*alias.text).collect()
    }

    /// Returns the constants of all clauses but those that are only about other columns, or about amounts.
    pub fn loose_constants(&self, meaning: &dyn Fn(&str) -> Meaning) -> Vec<&str> {
        let inserted = self.inserted(&|name| meaning(name) == Meaning::OtherColumn);
        let mut found = Vec::new();
        let mut previous: &[Token] = &[];
        // The result of each open subquery is the subject of the clause after it.
        let mut results = Vec::new();
        for clause in clauses(&self.tokens) {
            if clause[0].is("SELECT") && previous.last().is_some_and(|open| open.is("(")) {
                results.push(clause);
            }
            let subject = results.pop_if(|_| clause[0].is(")")).unwrap_or_default();
            let all = || subject.iter().chain(clause);
            let is_wanted = all()
                .flat_map(names)
                .any(|name| meaning(name) == Meaning::Wanted);
            let is_other =
                all().any(|token| token.is_name() && meaning(&token.text) == Meaning::OtherColumn);
            let is_placeholder = matches!(previous, [.., word, _] if word.is("EXISTS"))
                || previous.last().is_some_and(|word| word.is("BEGIN"));
            let measures = if is_wanted { &MEASURES[..4] } else { &MEASURES };
            previous = clause;
            if is_placeholder && clause.len() == 2 && clause[0].is("SELECT")
                || all().any(|token| token.is_any(measures))
                || is_other && !is_wanted
            {
                continue;
            }
            let values = clause.iter().enumerate().filter(|(at, token)| {
                is_value(&clause[..*at], token) && !inserted.contains(&token.span.start)
            });
            found.extend(values.map(|(_, token)| &*token.text));
        }
        found
    }

    /// Returns the places of the single constants that an `INSERT` puts into some columns.
    fn inserted(&self, is_column: &dyn Fn(&str) -> bool) -> HashSet<usize> {
        let pairs = self.lists_before("VALUES").flat_map(|(columns, mut rest)| {
            columns
                .into_iter()
                .zip(Cursor(rest.group().unwrap_or_default()).items())
        });
        pairs
            .filter(|(column, value)| value.len() == 1 && is_column(&column.text))
            .map(|(_, value)| value[0].span.start)
            .collect()
    }

    /// Iterates over the lists of names in parentheses before a keyword and its query or row. Each comes with the code after the keyword.
    fn lists_before(
        &self,
        keyword: &'static str,
    ) -> impl Iterator<Item = (Vec<&Token>, Cursor<'_>)> {
        let ends = self.tokens.windows(3).enumerate().filter(move |(_, next)| {
            next[0].is(")") && next[1].is(keyword) && next[2].is_any(&["(", "SELECT"])
        });
        ends.map(|(end, _)| {
            let list = self.tokens[..end]
                .rsplit(|token| !token.is_name() && !token.is(","))
                .next()
                .unwrap_or_default();
            (
                list.iter().step_by(2).collect(),
                Cursor(&self.tokens[end + 2..]),
            )
        })
    }
}

fn names(token: &Token) -> impl Iterator<Item = &str> {
    token
        .text
        .split(|letter: char| !token.is_name() && !letter.is_alphanumeric() && letter != '_')
        .filter(|name| !name.is_empty())
}

fn is_number(token: &Token) -> bool {
    token.kind == TokenKind::Word && token.text.starts_with(|first: char| first.is_ascii_digit())
}

fn is_value(before: &[Token], token: &Token) -> bool {
    match before {
        _ if token.is_literal() => true,
        [.., name, open] | [.., name, open, _, _] if name.is_any(&SIZED) && open.is("(") => false,
        // The first only says that a row has a key, and the second is a step.
        [.., greater, equal] if greater.is(">") && equal.is("=") && token.is("1") => false,
        [.., sign] if sign.is_any(&["$", "."]) || sign.is_any(&["+", "-"]) && token.is("1") => {
            false
        }
        _ => is_number(token),
    }
}

/// Splits code into single conditions and values. A call, a row and a `CASE` stay whole.
fn clauses(tokens: &[Token]) -> Vec<&[Token]> {
    #[derive(Clone, Copy, PartialEq)]
    enum Level {
        List,
        Rows,
        Operands,
        Case,
    }
    let mut outer = Vec::new();
    let mut level = Level::List;
    let mut subqueries = Vec::new();
    let mut awaits_bound = false;
    let continues = |before: &Token, token: &Token| {
        if token.is("SELECT") && before.is("(") {
            subqueries.push(outer.len());
        }
        if token.is_any(&STARTS) {
            level = if token.is("VALUES") {
                Level::Rows
            } else {
                Level::List
            };
            return false;
        }
        if token.is_any(&["(", "[", "CASE"]) {
            outer.push(level);
            level = match level {
                _ if token.is("CASE") => Level::Case,
                Level::Case => Level::Case,
                Level::Rows => Level::List,
                _ => Level::Operands,
            };
        } else if token.is_any(&[")", "]"]) || token.is("END") && level == Level::Case {
            level = outer.pop().unwrap_or(Level::List);
            if subqueries.pop_if(|depth| *depth > outer.len()).is_some() {
                return false;
            }
        }
        awaits_bound |= token.is("BETWEEN");
        if token.is("AND") && std::mem::take(&mut awaits_bound) || level == Level::Case {
            return true;
        }
        !(token.is_any(&["AND", "OR", "WHEN", "THEN", "ELSE"])
            || token.is(",") && level != Level::Operands)
    };
    tokens.chunk_by(continues).collect()
}
