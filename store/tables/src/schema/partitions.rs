//! Partitions of tables, with their keys and their bounds.

use std::{collections::HashMap, ops::Range};

use super::{Edit, Fragment, Object, Schema, Statement};
use crate::sql::{Cursor, Token, span};

/// Table that is a partition of another one.
#[derive(Debug)]
pub struct Attachment {
    pub table: String,
    pub partition: String,
    pub bound: Bound,
}

/// Values that a partition takes in the first column of its key.
#[derive(Debug)]
pub enum Bound {
    List(Vec<ListedValue>),
    Range {
        from: End,
        to: End,
        includes_end: bool,
    },
    /// The values with a certain hash, or those that no other partition takes.
    Any,
}

#[derive(Debug)]
pub struct ListedValue {
    /// `None` for NULL.
    pub text: Option<String>,
    span: Range<usize>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum End {
    Lowest,
    Value(String),
    Highest,
}

/// The clause `PARTITION BY` of a table.
#[derive(Debug)]
pub struct Partitions {
    /// The partitions have lists or ranges of values.
    pub has_bounds: bool,
    pub key: Fragment,
    /// Name of each partition with a list, and its values.
    pub lists: Vec<(String, Vec<String>)>,
    pub removal: Edit,
}

impl Schema {
    /// Returns the first column in the key of each partitioned table.
    #[must_use]
    pub fn partition_keys(&self) -> HashMap<String, &str> {
        self.statements().iter().filter_map(partition_key).collect()
    }

    /// Returns the edit that leaves only some values in the list of a partition.
    #[must_use]
    pub fn narrow(&self, list: &[ListedValue], kept: &[&ListedValue]) -> Option<Edit> {
        let texts = Vec::from_iter(
            kept.iter()
                .map(|value| &self.script.text[value.span.clone()]),
        );
        Some(Edit::new(
            list.first()?.span.start..list.last()?.span.end,
            texts.join(", "),
        ))
    }
}

impl Bound {
    pub(super) fn parse(tokens: &[Token]) -> Option<Self> {
        let mut cursor = Cursor(tokens);
        if cursor.take_any(&["DEFAULT", "FOR VALUES WITH"]) {
            return Some(Self::Any);
        }
        let mut list = |words| {
            cursor
                .take(words)
                .then(|| cursor.group())?
                .map(|list| Cursor(list).items())
        };
        if let Some(items) = list("FOR VALUES IN") {
            let value = |item: &[Token]| {
                let is_null = item.iter().any(|token| token.is("NULL"));
                (!item.is_empty()).then(|| ListedValue {
                    text: (!is_null).then(|| text(item)),
                    span: span(item),
                })
            };
            return items
                .into_iter()
                .map(value)
                .collect::<Option<_>>()
                .map(Self::List);
        }
        let from = list("FOR VALUES FROM")?;
        let to = list("TO")?;
        Some(Self::Range {
            from: End::of(from.first()?),
            to: End::of(to.first()?),
            includes_end: to.get(1).is_some_and(|next| End::of(next) != End::Lowest),
        })
    }
}

impl End {
    fn of(tokens: &[Token]) -> Self {
        match tokens {
            [word] if word.is("MINVALUE") => Self::Lowest,
            [word] if word.is("MAXVALUE") => Self::Highest,
            _ => Self::Value(text(tokens)),
        }
    }
}

impl Partitions {
    /// Reads the tokens after the columns of a table.
    pub(super) fn parse(options: &[Token]) -> Option<Self> {
        let start = options.iter().position(|token| token.is("PARTITION"))?;
        let clause = options[start..].split(|token| token.is(";")).next()?;
        let mut cursor = Cursor(clause);
        let has_bounds = cursor.take("PARTITION BY LIST") || cursor.take("PARTITION BY RANGE");
        cursor.take("COLUMNS");
        let list = |at: usize| {
            let mut cursor = Cursor(&clause[at..]);
            let name = cursor.take("PARTITION").then(|| cursor.name())??;
            let values = cursor.take("VALUES IN").then(|| cursor.group())??;
            Some((name, Cursor(values).items().into_iter().map(text).collect()))
        };
        Some(Self {
            has_bounds,
            key: Fragment::of(cursor.group().unwrap_or_default()),
            lists: (0..clause.len()).filter_map(list).collect(),
            removal: Edit::remove(span(clause)),
        })
    }
}

/// Returns the name of a partitioned table, and the first column of its key.
fn partition_key(statement: &Statement) -> Option<(String, &str)> {
    let mut cursor = statement.after(Object::Table)?;
    let table = cursor.name()?;
    let method = cursor.find("PARTITION BY").then(|| cursor.next())??;
    let mut key = Cursor(cursor.group()?);
    // As text, values have another order, but they stay distinct.
    if method.is("LIST") && key.take("( (") {
        let column = key.next()?;
        let is_cast = key.take(") : : text )") || key.take(") : : character varying )");
        return is_cast.then_some((table, column.text.as_str()));
    }
    Some((table, &key.0.first()?.text))
}

fn text(tokens: &[Token]) -> String {
    tokens.iter().map(|token| token.text.as_str()).collect()
}
