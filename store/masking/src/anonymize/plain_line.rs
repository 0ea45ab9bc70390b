//! Writes a row with plain dates and numbers. Without a primary key, `noise` depends on the whole row, but not on its spelling.

use tables::{
    rows::{RowSyntax, Value},
    schema::Table,
};

use super::columns::ColumnRules;
use crate::transform::Transformer;
use owners::{PrivacyError, input::Row};

pub(super) struct PlainLines<'a> {
    syntax: RowSyntax,
    /// Columns whose rules read dates or numbers. Empty if no rule needs the lines.
    columns: Vec<(usize, &'a Transformer)>,
}

impl<'a> PlainLines<'a> {
    pub(super) fn new(syntax: RowSyntax, table: &Table, rules: &'a [ColumnRules]) -> Self {
        let mut all = rules
            .iter()
            .flat_map(ColumnRules::transformers)
            .flat_map(Transformer::with_inner);
        let is_needed = table.primary.is_empty()
            && all.any(|transformer| matches!(transformer, Transformer::Noise(_)));
        let columns = rules
            .iter()
            .enumerate()
            .filter(|_| is_needed)
            .filter_map(|(column, rules)| Some((column, rules.only()?)))
            .filter(|(_, transformer)| {
                transformer
                    .with_inner()
                    .into_iter()
                    .any(Transformer::reads_spellings)
            });
        Self {
            syntax,
            columns: columns.collect(),
        }
    }

    /// Returns `None` if the line of the row is plain already.
    pub(super) fn of(&self, row: Row<'_>) -> Result<Option<Vec<u8>>, PrivacyError> {
        let mut changes = Vec::new();
        for &(column, transformer) in &self.columns {
            if let Some(value) = row.value(column)?
                && let Some(plain) = transformer.plain_spelling(&value)
            {
                changes.push((row.span(column), Value::new(value.kind, plain)));
            }
        }
        if changes.is_empty() {
            return Ok(None);
        }
        // The members of an object can have any order.
        changes.sort_by_key(|(span, _)| span.start);
        let (mut line, mut at) = (Vec::with_capacity(row.line.len()), 0);
        for (span, value) in changes {
            line.extend_from_slice(&row.line[at..span.start]);
            match self.syntax.features().has_sql {
                false => value.write_json(&mut line),
                _ => row.table.codec.write_value(0, Some(&value), &mut line),
            }
            at = span.end;
        }
        line.extend_from_slice(&row.line[at..]);
        Ok(Some(line))
    }
}
