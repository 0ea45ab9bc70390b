//! Sequences with their options, their values and their owners.

use std::{collections::HashMap, ops::Range};

use super::{Edit, Schema, Statement};
use crate::{
    rows::{RowSyntax, SequenceSyntax},
    sql::{self, Change, Cursor, Definition, Token, TokenKind},
};

/// Sequence whose value the schema sets.
#[derive(Clone, Debug)]
pub struct Sequence {
    pub name: String,
    pub namespace: Option<String>,
    pub options: SequenceOptions,
    pub value: i64,
    /// The value is used already.
    pub is_called: bool,
    /// Position of the statement that sets the value.
    pub statement: usize,
    /// Table and column to which the sequence belongs.
    pub owner: Option<(String, String)>,
    /// Name in the SQL of that statement.
    literal: String,
}

#[derive(Clone, Debug)]
pub struct SequenceOptions {
    pub start: i64,
    /// Step between two values. It is never zero.
    pub increment: i64,
    pub min: i64,
    pub max: i64,
    /// Position of the number after `START WITH`.
    start_span: Option<Range<usize>>,
}

impl Schema {
    /// Returns the sequences, also those of identity columns.
    #[must_use]
    pub fn sequences(&self) -> Vec<Sequence> {
        let mut options = HashMap::new();
        let mut owners = HashMap::new();
        for definition in self.definitions() {
            match definition {
                Definition::Sequence(sequence) => {
                    options.insert(sequence.name.plain(), sequence);
                }
                Definition::Change {
                    table,
                    change:
                        Change::AddIdentity {
                            column,
                            sequence: Some(sequence),
                            ..
                        },
                } => {
                    options.insert(sequence.name.plain(), sequence);
                    owners.insert(sequence.name.plain(), (table.plain(), column.to_owned()));
                }
                Definition::SequenceOwner {
                    sequence,
                    table,
                    column,
                } => {
                    owners.insert(sequence.plain(), (table.plain(), column.text.clone()));
                }
                _ => {}
            }
        }
        let sequence = |(position, statement)| {
            let (literal, value, is_called) = value(self.syntax.sequences()?, statement)?;
            let name = self.syntax.plain_name(&literal.text);
            Some(Sequence {
                namespace: self.syntax.namespace(&literal.text),
                options: SequenceOptions::of(options.remove(&name)),
                value,
                is_called,
                statement: position,
                owner: owners.remove(&name),
                literal: self.script.text[literal.span.clone()].to_owned(),
                name,
            })
        };
        self.statements()
            .iter()
            .enumerate()
            .filter_map(sequence)
            .collect()
    }
}

impl Sequence {
    /// Returns the edit that gives the sequence another start, if it declares one.
    #[must_use]
    pub fn start_with(&self, start: i64) -> Option<Edit> {
        Some(Edit::new(
            self.options.start_span.clone()?,
            start.to_string(),
        ))
    }

    /// Returns the statement that gives the sequence another value.
    #[must_use]
    pub fn set(&self, syntax: RowSyntax, value: i64, is_called: bool) -> Option<String> {
        Some(
            syntax
                .sequences()?
                .set_sequence(&self.literal, value, is_called),
        )
    }
}

impl SequenceOptions {
    /// Returns the first value in the series of the start. A start can count the rows at the time of a migration.
    pub fn first(&self) -> i64 {
        let (start, increment) = (i128::from(self.start), i128::from(self.increment));
        let origin = match self.increment > 0 {
            true => self.min.max(self.start.min(1)),
            false => self.max.min(self.start.max(-1)),
        };
        let first = i128::from(origin) + (start - i128::from(origin)) % increment;
        i64::try_from(first).unwrap_or(origin)
    }

    fn of(declared: Option<sql::Sequence<'_>>) -> Self {
        let tokens = declared.map_or(&[][..], |sequence| sequence.options);
        let number = |words: &str| declared?.number(words);
        let or = |words, default| number(words).map_or(default, |(number, _)| number);
        let increment = Some(or("INCREMENT BY", 1))
            .filter(|step| *step != 0)
            .unwrap_or(1);
        // The lowest value of a descending sequence, and the highest of another one, also depend on its type.
        let limit = [
            ("AS smallint", i16::MAX.into()),
            ("AS integer", i32::MAX.into()),
        ]
        .into_iter()
        .find_map(|(words, limit)| Cursor(tokens).find(words).then_some(limit))
        .unwrap_or(i64::MAX);
        let (min, max) = if increment > 0 {
            (1, limit)
        } else {
            (-limit - 1, -1)
        };
        Self {
            start: or("START WITH", 1),
            increment,
            min: or("MINVALUE", min),
            max: or("MAXVALUE", max),
            start_span: number("START WITH").map(|(_, span)| span),
        }
    }
}

/// Parses a statement that sets a sequence, with the arguments `('NAME', VALUE, IS_CALLED)`.
fn value<'a>(
    syntax: &dyn SequenceSyntax,
    statement: &'a Statement,
) -> Option<(&'a Token, i64, bool)> {
    let mut cursor = statement.body.cursor();
    let arguments = cursor
        .take(syntax.set_sequence_start())
        .then(|| cursor.group())??;
    let [name, value, is_called, ..] = Cursor(arguments).items()[..] else {
        return None;
    };
    let name = name
        .iter()
        .find(|token| token.kind == TokenKind::Literal)
        .or(name.first())?;
    let value: String = value.iter().map(|token| token.text.as_str()).collect();
    let is_called = is_called.iter().any(|word| word.is("true") || word.is("1"));
    Some((name, value.parse().ok()?, is_called))
}
