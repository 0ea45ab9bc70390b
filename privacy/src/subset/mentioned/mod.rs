//! Finds the statements of a schema that have the keys of tenants. It searches for the keys themselves, so no spelling hides them.

mod constants;
mod words;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use tables::{
    database::Scan,
    schema::{ConstraintKind, Schema},
};

use self::words::Words;
use super::columns::TenantColumns;
use crate::{
    PrivacyError,
    input::{Input, Row},
    map::{ResolvedMap, Role},
};

/// Number of rows of each table that supply the keys if there is no table of tenants.
const SAMPLE_ROWS: u64 = 10_000;

/// Ids of tenants, by the position of a statement that has one of their keys.
pub(crate) type MentionedKeys = BTreeMap<usize, BTreeSet<String>>;

pub(super) fn find(
    input: &mut Input<'_>,
    schema: &Schema,
    columns: &TenantColumns,
    map: &ResolvedMap,
) -> Result<MentionedKeys, PrivacyError> {
    let mut holders = Vec::from_iter(
        columns
            .by_table
            .iter()
            .enumerate()
            .filter_map(|(table, column)| Some((table, (*column)?))),
    );
    // Tables to read, each with the column of the id, and then those of other keys.
    let mut sources = Vec::from_iter(holders.iter().map(|&(table, column)| (table, vec![column])));
    let tenants = columns.key.or_else(|| {
        holders
            .first()
            .copied()
            .filter(|(table, id)| holders.len() == 1 && unique_columns(schema, *table).contains(id))
    });
    if let Some((table, id)) = tenants {
        let others = unique_columns(schema, table)
            .into_iter()
            .filter(|column| *column != id);
        let keys = Vec::from_iter([id].into_iter().chain(others));
        let references = map
            .references
            .iter()
            .filter(|reference| reference.parents.iter().any(|parent| parent.table == table));
        holders.extend(references.filter_map(|reference| {
            Some((reference.child.table, *reference.child.columns.first()?))
        }));
        holders.extend(keys.iter().map(|&column| (table, column)));
        sources = vec![(table, keys)];
    }
    let has_words = holders
        .iter()
        .any(|&(table, column)| !schema.tables[table].columns[column].domain.is_number());
    let words = if has_words {
        Words::new(schema)
    } else {
        Words::default()
    };
    let constants = constants::find(schema, &holders, tenants.map(|(table, _)| table));
    let mut found = MentionedKeys::new();
    if constants.is_empty() && words.is_empty() {
        return Ok(found);
    }
    let mut seen = HashSet::new();
    let mut fields = Vec::new();
    for (table, keys) in sources
        .into_iter()
        .filter(|(table, _)| map.roles[*table] != Role::Excluded)
    {
        let scan = Scan {
            table,
            columns: Some(&keys),
            limit: tenants.is_none().then_some(SAMPLE_ROWS),
        };
        input.lines(scan, |number, line| {
            let row = Row::split(&schema.tables[table], number, line, &mut fields)?;
            // The row of another tenant must not fail the export.
            let value = |column: &usize| Some(row.value(*column).ok()??.text);
            let Some(id) = value(&keys[0]).filter(|id| seen.insert(id.to_string())) else {
                return Ok(());
            };
            for key in keys.iter().filter_map(value) {
                let exact = constants
                    .get(&constants::plain(&key))
                    .into_iter()
                    .flatten()
                    .copied();
                for statement in exact.chain(words.statements_with(&key)) {
                    found.entry(statement).or_default().insert(id.to_string());
                }
            }
            Ok(())
        })?;
    }
    Ok(found)
}

/// Returns the words of a text in lower case.
pub(crate) fn parts(text: &str) -> Vec<String> {
    let parts = text.split(|letter: char| !letter.is_alphanumeric());
    parts
        .filter(|part| !part.is_empty())
        .map(str::to_lowercase)
        .collect()
}

/// Returns the columns that are unique on their own.
fn unique_columns(schema: &Schema, table: usize) -> BTreeSet<usize> {
    let table = &schema.tables[table];
    let declared = &table.description.keys;
    let single = declared
        .unique
        .iter()
        .chain([&declared.primary])
        .filter(|key| key.len() == 1);
    // An index can also have an expression, such as `lower(slug)`.
    let indexes = schema
        .constraints(table)
        .filter(|constraint| matches!(constraint.kind, ConstraintKind::Unique { .. }));
    let indexed = indexes
        .map(|index| schema.mentioned(table, &index.expression))
        .filter(|columns| columns.len() == 1)
        .flatten();
    single
        .filter_map(|key| table.column(&key[0]).ok())
        .chain(indexed)
        .collect()
}
