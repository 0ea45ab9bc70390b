//! Reads what some engines declare inside `CREATE TABLE`: indexes, labels, comments and partitions. Also finds definers.

use std::ops::Range;

use tables::{
    rows::RowSyntax,
    sql::{Token, TokenKind},
};

use super::script::{Cursor, Statement, span};

/// Words that end a default, beside those of all engines.
pub(super) const CLAUSES: [&str; 9] = [
    "COMMENT",
    "ON",
    "INVISIBLE",
    "AUTO_INCREMENT",
    "SRID",
    "STORAGE",
    "COLUMN_FORMAT",
    "WITH",
    "WITHOUT",
];
/// Kinds of the objects that have a definer.
const CODE_KINDS: [&str; 6] = [
    "VIEW",
    "TRIGGER",
    "FUNCTION",
    "PROCEDURE",
    "EVENT",
    "PACKAGE",
];

/// Index or foreign key in the definition of its table.
#[derive(Debug)]
pub(crate) struct Index {
    pub(crate) name: String,
    pub(crate) is_unique: bool,
    /// Columns and expressions, with commas between them.
    pub(crate) parts: Vec<Token>,
    pub(crate) span: Range<usize>,
}

impl Index {
    pub(super) fn parse(item: &[Token]) -> Option<Self> {
        let mut cursor = Cursor(item);
        let named = cursor.take("CONSTRAINT").then(|| cursor.next()).flatten();
        let is_unique = cursor.take("UNIQUE") || cursor.take("PRIMARY");
        let _ = ["FOREIGN", "FULLTEXT", "SPATIAL", "VECTOR"]
            .iter()
            .any(|kind| cursor.take(kind));
        (cursor.take("KEY") || cursor.take("INDEX")).then_some(())?;
        let before = cursor
            .0
            .split_off(..cursor.0.iter().position(|token| token.is("("))?)?;
        Some(Self {
            name: named
                .or(before.first())
                .map_or("PRIMARY", |name| &name.text)
                .to_owned(),
            is_unique,
            parts: cursor.group()?.to_vec(),
            span: span(item)?,
        })
    }

    pub(super) fn expressions(&self) -> impl Iterator<Item = &[Token]> {
        let parts = Cursor(&self.parts).items().into_iter();
        parts.filter_map(|part| Cursor(part).group())
    }

    /// Returns the name of each column, with the length of its prefix if only that counts. Returns `None` for expressions.
    pub(crate) fn columns(&self) -> Option<Vec<(&str, Option<usize>)>> {
        let parts = Cursor(&self.parts).items().into_iter();
        parts
            .map(|part| {
                let mut cursor = Cursor(part);
                let name = cursor.next().filter(|name| !name.is("("))?;
                let len = cursor
                    .group()
                    .and_then(|len| len.first()?.text.parse().ok());
                Some((name.text.as_str(), len))
            })
            .collect()
    }
}

/// The clause `PARTITION BY` of a table.
#[derive(Debug)]
pub(crate) struct Partitions {
    /// The partitions have lists or ranges of values.
    pub(crate) has_bounds: bool,
    pub(crate) key: Vec<Token>,
    /// Name of each partition with a list, and its values.
    pub(crate) lists: Vec<(String, Vec<String>)>,
    pub(crate) span: Range<usize>,
}

impl Partitions {
    /// Reads the tokens after the columns of a table.
    pub(super) fn parse(options: &[Token]) -> Option<Self> {
        let start = options.iter().position(|token| token.is("PARTITION"))?;
        let clause = options[start..].split(|token| token.is(";")).next()?;
        let mut cursor = Cursor(clause);
        let has_bounds = cursor.take("PARTITION BY LIST") || cursor.take("PARTITION BY RANGE");
        cursor.take("COLUMNS");
        let text = |value: &[Token]| value.iter().map(|token| token.text.as_str()).collect();
        let list = |at: usize| {
            let mut cursor = Cursor(&clause[at..]);
            let name = cursor.take("PARTITION").then(|| cursor.name())??;
            let values = cursor.take("VALUES IN").then(|| cursor.group())??;
            Some((name, Cursor(values).items().into_iter().map(text).collect()))
        };
        Some(Self {
            has_bounds,
            key: cursor.group().unwrap_or_default().to_vec(),
            lists: (0..clause.len()).filter_map(list).collect(),
            span: span(clause)?,
        })
    }
}

/// Returns the labels in the definition of a column, which begins with its type.
pub(super) fn labels(definition: &[Token]) -> Option<Vec<Token>> {
    let mut cursor = Cursor(definition);
    let list = (cursor.take("enum") || cursor.take("set")).then(|| cursor.group())??;
    let labels = list.iter().filter(|token| token.kind == TokenKind::Literal);
    Some(labels.cloned().collect())
}

/// Returns true if the default of a column is a short number or a zero date. These engines write both in quotes.
pub(super) fn is_plain_default(definition: &[Token], value: &[Token]) -> bool {
    let is_text = |kind: &Token| ["char", "text"].iter().any(|end| kind.text.ends_with(end));
    let is_plain = |token: &Token| {
        token.kind == TokenKind::Literal
            && (token.text.starts_with("0000-00-00")
                || token
                    .text
                    .parse::<f64>()
                    .is_ok_and(|number| number.abs() < 1e6))
    };
    !definition.first().is_some_and(is_text) && value.last().is_some_and(is_plain)
}

/// Removes the tokens between `CREATE` and the kind of a view or of code. Returns the position of the definer among them.
pub(super) fn take_definer(tokens: &mut Vec<Token>) -> Option<Range<usize>> {
    let starts = ["CREATE ALGORITHM", "CREATE DEFINER", "CREATE SQL SECURITY"];
    starts.iter().find(|words| Cursor(tokens).take(words))?;
    let kind = tokens
        .iter()
        .position(|token| CODE_KINDS.iter().any(|kind| token.is(kind)))?;
    let options: Vec<Token> = tokens.drain(1..kind).collect();
    let start = (0..options.len()).find(|&at| Cursor(&options[at..]).take("DEFINER ="))?;
    span(
        options[start..]
            .split(|token| token.is("SQL") || token.is("AGGREGATE"))
            .next()?,
    )
}

/// Returns the positions of the clauses `COMMENT 'text'` in a table, or before the body of a routine or an event.
pub(crate) fn comment_clauses(statement: &Statement) -> Vec<Range<usize>> {
    let is_table =
        statement.starts_with("CREATE TABLE") || statement.starts_with("CREATE SEQUENCE");
    let begins_body = |token: &Token| {
        !is_table
            && ["BEGIN", "DO", "SELECT", "RETURN"]
                .iter()
                .any(|word| token.is(word))
    };
    let head = statement
        .tokens
        .split(begins_body)
        .next()
        .unwrap_or_default();
    let clause = |at: usize| {
        let mut cursor = Cursor(&head[at..]);
        cursor.take("COMMENT").then_some(())?;
        // In code, this would be an assignment to a column.
        if is_table {
            cursor.take("=");
        }
        let text = cursor
            .next()
            .filter(|text| text.kind == TokenKind::Literal)?;
        Some(head[at].span.start..text.span.end)
    };
    (0..head.len()).filter_map(clause).collect()
}

/// Removes the commas that removed columns and indexes have left in the statement at the end of a script.
pub(super) fn remove_stray_commas(syntax: RowSyntax, script: &mut String, start: usize) {
    let tokens = syntax.tokens(script, start..script.len());
    for pair in tokens.windows(2).rev() {
        if pair[0].is(",") && (pair[1].is(",") || pair[1].is(")")) {
            let gap = if pair[1].is(")") { "\n" } else { "" };
            script.replace_range(pair[0].span.start..pair[1].span.start, gap);
        }
    }
}
