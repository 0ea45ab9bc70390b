//! Lets each sequence continue after the highest value of the tenant. Its real value would count the rows of all tenants.

use std::collections::HashMap;

use tables::{
    rows::RowSyntax,
    schema::{Edit, Schema, Sequence, SequenceOptions, Table},
};

use super::defaults::Defaults;
use crate::{
    PrivacyError,
    input::{Input, Row},
    subset::{Scope, Subset},
};

#[derive(Clone, Debug, Default)]
pub struct Sequences {
    all: Vec<Counter>,
    /// For each table, its columns whose values come from a sequence, each with the position of the sequence.
    columns: HashMap<usize, Vec<(usize, usize)>>,
    /// Number that the default of a column adds to the value of its sequence, by table and column.
    offsets: HashMap<(usize, usize), i64>,
}

#[derive(Clone, Debug)]
struct Counter {
    source: Sequence,
    /// Last value that the tenant has used.
    last: Option<i64>,
    /// Next value, if the tenant has used none.
    first: i64,
    /// True if the tenant gets its real value.
    is_own: bool,
}

impl Sequences {
    /// Adds the edits that remove the values of all sequences, and reset their starts. `is_removed` has an entry for each statement.
    pub(super) fn new(
        schema: &Schema,
        scope: &Scope,
        is_removed: &[bool],
        edits: &mut Vec<Edit>,
        cautions: &mut Vec<String>,
    ) -> Self {
        let mut defaults = Defaults::read(schema);
        let mut found = Self::default();
        let mut unclear = Vec::new();
        let mut unused = Vec::new();
        for source in schema.sequences() {
            if is_removed[source.statement] {
                continue;
            }
            edits.push(schema.statements()[source.statement].removal());
            let mut users = defaults.users.remove(&source.name).unwrap_or_default();
            match &source.owner {
                Some((table, column)) => users.extend(columns(schema, table, column)),
                None if users.is_empty() => users = users_by_name(schema, &source.name),
                None => {}
            }
            // A sequence in the schema of the tenant counts nothing of others, unless other tables use it.
            let is_own = scope.own_schema.is_some()
                && source.namespace == scope.own_schema
                && users.iter().all(|(table, _)| scope.is_own(*table));
            let first = if is_own {
                source.value
            } else {
                source.options.first()
            };
            edits.extend(source.start_with(first).filter(|_| !is_own));
            let is_unclear = users.iter().any(|user| defaults.unclear.contains(user));
            let is_used =
                source.is_called || (schema.name.is_some() && source.value != source.options.start);
            if is_used && !is_own {
                unclear.extend(is_unclear.then(|| source.name.clone()));
                unused.extend(users.is_empty().then(|| source.name.clone()));
            }
            for (table, column) in users {
                found
                    .columns
                    .entry(table)
                    .or_default()
                    .push((column, found.all.len()));
            }
            found.all.push(Counter {
                last: (is_own && source.is_called).then_some(source.value),
                first,
                is_own,
                source,
            });
        }
        if !unused.is_empty() {
            cautions.push(format!(
                "sequences that start again, because no column shows which of their values the tenant has: {}",
                unused.join(", ")
            ));
        }
        if !unclear.is_empty() {
            cautions.push(format!(
                "sequences that may repeat values on the copy, because a default computes with them; set them after the import: {}",
                unclear.join(", ")
            ));
        }
        found.offsets = defaults.offsets;
        found
    }

    pub(crate) fn concern(&self, table: &Table) -> bool {
        self.columns.contains_key(&table.index)
    }

    /// Notes the values in a row of the copy.
    pub(crate) fn add(&mut self, row: Row<'_>) -> Result<(), PrivacyError> {
        for &(column, position) in self.columns.get(&row.table.index).into_iter().flatten() {
            let (Some(value), sequence) = (row.value(column)?, &mut self.all[position]) else {
                continue;
            };
            // A default can put a text before the number, as in `INV-0042`.
            let digits = value
                .text
                .rsplit(|letter: char| !letter.is_ascii_digit())
                .next();
            let in_text = || {
                digits?
                    .parse()
                    .ok()
                    .filter(|number| *number <= sequence.source.value)
            };
            let domain = &row.table.columns[column].domain;
            let number = match domain.is_number() {
                true => {
                    let offset = self.offsets.get(&(row.table.index, column)).unwrap_or(&0);
                    let number = domain.canonical(&value.text).parse::<i64>().ok();
                    number.and_then(|number| number.checked_sub(*offset))
                }
                false => in_text(),
            };
            let SequenceOptions {
                min,
                max,
                increment,
                ..
            } = sequence.source.options;
            if let Some(number) = number.filter(|number| (min..=max).contains(number)) {
                let last = sequence.last.get_or_insert(number);
                *last = if increment > 0 {
                    number.max(*last)
                } else {
                    number.min(*last)
                };
            }
        }
        Ok(())
    }

    /// Notes the values in all selected rows, with a pass of its own.
    pub fn read(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        subset: &Subset,
    ) -> Result<(), PrivacyError> {
        for table in &schema.tables {
            if let Some(own) = self.columns.get(&table.index) {
                let columns: Vec<usize> = own.iter().map(|(column, _)| *column).collect();
                subset.rows(input, table, &columns, |row| self.add(row))?;
            }
        }
        Ok(())
    }

    /// Returns the sequences whose values do not follow from the rows.
    pub(crate) fn own(&self) -> impl Iterator<Item = &Sequence> {
        let own = self.all.iter().filter(|counter| counter.is_own);
        own.map(|counter| &counter.source)
    }

    /// Returns the statements that set the sequences.
    pub fn to_sql(&self, syntax: RowSyntax) -> String {
        let set =
            |Counter {
                 source,
                 last,
                 first,
                 ..
             }: &Counter| source.set(syntax, last.unwrap_or(*first), last.is_some());
        self.all.iter().filter_map(set).collect()
    }
}

/// Returns the columns that a name such as `orders_id_seq` or `orders_seq` means. An application or a trigger fills them.
fn users_by_name(schema: &Schema, sequence: &str) -> Vec<(usize, usize)> {
    let stem = sequence.strip_suffix("_seq").unwrap_or_default();
    let splits = stem
        .match_indices('_')
        .map(|(at, _)| (&stem[..at], &stem[at + 1..]));
    let found = splits.chain([(stem, "id")]);
    found
        .flat_map(|(table, column)| columns(schema, table, column))
        .collect()
}

fn columns(schema: &Schema, table: &str, column: &str) -> Vec<(usize, usize)> {
    let tables = schema.named(table).into_iter();
    tables
        .filter_map(|table| Some((table.index, table.column(column).ok()?)))
        .collect()
}
