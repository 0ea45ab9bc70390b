//! Finds the rows that lost their link to a person in an earlier erasure.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tables::schema::Schema;

use super::{
    found::{Found, neighbours},
    person::{self, Digest},
    search::{Search, all_columns},
};
use crate::evidence;
use owners::{
    PrivacyError,
    input::Row,
    map::{Reference, has_values},
    subset::RowSet,
};

/// Hashes of the ends of links that an erasure has cut.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Traces {
    /// Keys and telling values of the erased rows, by table. Rows that were not searched can still refer to them.
    pub(crate) keys: BTreeMap<String, BTreeSet<Digest>>,
    /// [Fingerprints](fingerprint) of the rows that only erased rows referred to, by table.
    pub(crate) left: BTreeMap<String, BTreeSet<Digest>>,
}

/// The rows that traces lead to.
#[derive(Default)]
pub(crate) struct Traced {
    /// Rows that belong to an erased row, whose key no row has now.
    pub(crate) orphans: RowSet,
    /// Rows that have the key of an erased row, each with the row that has this key now.
    pub(crate) adopted: Vec<(u64, u64)>,
    pub(crate) left: RowSet,
    /// The traces that led to `orphans` and `left`.
    pub(crate) used: Traces,
}

impl Traces {
    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.left.is_empty()
    }

    pub(crate) fn extend(&mut self, other: Self) {
        for (own, other) in [(&mut self.keys, other.keys), (&mut self.left, other.left)] {
            for (table, digests) in other {
                own.entry(table).or_default().extend(digests);
            }
        }
    }

    /// Records the rows that an erasure is about to change, and the parents that it leaves without a user.
    pub(crate) fn record(search: &mut Search<'_>, found: &mut Found) -> Result<Self, PrivacyError> {
        let (mut traces, mut left) = (Self::default(), found.leftovers.clone());
        let mut erased = found.own.clone();
        erased.extend(found.unused.iter());
        // The operator can still classify the table of such a parent as shared.
        for row in found.parents.iter().chain(found.traced.left.iter()) {
            if search.map.rules[found.graph.locate(row).0].is_none() {
                let children = neighbours(&mut found.graph.to_children, row)?;
                left.extend(
                    children
                        .iter()
                        .all(|child| erased.contains(child.row))
                        .then_some(row),
                );
            }
        }
        for table in &search.schema.tables {
            let (name, telling) = (|| table.name().to_owned(), evidence::columns(table, &[]));
            if !table.primary.is_empty() {
                Search::read(&mut search.input, &found.graph, table, &erased, |_, row| {
                    traces
                        .keys
                        .entry(name())
                        .or_default()
                        .insert(person::key(row)?);
                    Ok(())
                })?;
            }
            Search::read(&mut search.input, &found.graph, table, &left, |_, row| {
                traces
                    .left
                    .entry(name())
                    .or_default()
                    .insert(fingerprint(row, &telling)?);
                Ok(())
            })?;
        }
        Ok(traces)
    }
}

impl Found {
    /// Follows the traces of the person. A key that another row has taken leads to nothing.
    pub(crate) fn trace(&mut self, search: &mut Search<'_>) -> Result<(), PrivacyError> {
        let (schema, traces, traced) = (&search.schema, &self.person.traces, &mut self.traced);
        for (index, reference) in search.map.links.references.iter().enumerate() {
            let (table, parent) = (
                &schema.tables[reference.child.table],
                schema.tables[reference.parents[0].table].name(),
            );
            let Some(keys) = traces.keys.get(parent).filter(|_| search.map.is_via(index)) else {
                continue;
            };
            let conditions = reference.when.iter().map(|(column, _)| column);
            let columns: Vec<usize> = reference
                .child
                .columns
                .iter()
                .chain(conditions)
                .copied()
                .collect();
            search.input.rows(table, &columns, |row| {
                let mut named = parent_keys(schema, reference, row)?;
                named.retain(|key| keys.contains(key));
                if named.is_empty() || search.tenants.is_foreign((table.index, row.number))? {
                    return Ok(());
                }
                let number = self.graph.rows[table.index].start + row.number;
                let mut parents = neighbours(&mut self.graph.to_parents, number)?;
                parents.retain(|parent| parent.reference == index);
                if parents.is_empty() {
                    traced.orphans.insert(number);
                    traced
                        .used
                        .keys
                        .entry(parent.to_owned())
                        .or_default()
                        .extend(named);
                }
                traced
                    .adopted
                    .extend(parents.iter().map(|parent| (number, parent.row)));
                Ok(())
            })?;
        }
        for table in &schema.tables {
            let Some(left) = traces.left.get(table.name()) else {
                continue;
            };
            let (rows, telling) = (&self.graph.rows[table.index], evidence::columns(table, &[]));
            search.input.rows(table, &all_columns(table), |row| {
                let fingerprint = fingerprint(row, &telling)?;
                if left.contains(&fingerprint) && rows.contains(&(rows.start + row.number)) {
                    traced.left.insert(rows.start + row.number);
                    traced
                        .used
                        .left
                        .entry(table.name().to_owned())
                        .or_default()
                        .insert(fingerprint);
                }
                Ok(())
            })?;
        }
        Ok(())
    }
}

/// Hashes the key of a row with its telling values, or with all values if it has none.
fn fingerprint(row: Row<'_>, telling: &[usize]) -> Result<Digest, PrivacyError> {
    let mut values = person::evidence(row, telling)?;
    if values.is_empty() {
        values = person::evidence(row, &all_columns(row.table))?;
    }
    Ok(values
        .into_iter()
        .fold(person::key(row)?, Digest::wrapping_add))
}

/// Returns the hashes that [`person::key`] or [`person::evidence`] would give for the parents that a row names.
fn parent_keys(
    schema: &Schema,
    reference: &Reference,
    row: Row<'_>,
) -> Result<Vec<Digest>, PrivacyError> {
    let key = &reference.parents[0];
    let parent = &schema.tables[key.table];
    let named: Vec<Vec<_>> = match &reference.path {
        _ if !has_values(row, &reference.when)? => Vec::new(),
        Some(path) => reference
            .keys_in_json(row, path)?
            .into_iter()
            .map(|value| vec![value])
            .collect(),
        None => {
            let values = reference
                .child
                .columns
                .iter()
                .map(|&column| row.value(column));
            values
                .collect::<Result<Option<_>, _>>()?
                .into_iter()
                .collect()
        }
    };
    let mut digests = Vec::new();
    for values in named {
        for is_canonical in [false, true] {
            let mut texts: Vec<(usize, String)> = (key.columns.iter().zip(&values))
                .map(|(&column, value)| match is_canonical {
                    true => (
                        column,
                        parent.columns[column]
                            .domain
                            .canonical(&value.text)
                            .into_owned(),
                    ),
                    false => (column, value.text.to_string()),
                })
                .collect();
            texts.sort();
            if texts.len() == parent.primary.len()
                && texts
                    .iter()
                    .all(|(column, _)| parent.primary.contains(column))
            {
                digests.push(person::key_of(
                    parent,
                    texts.iter().map(|(_, text)| &**text),
                ));
            } else if let [(column, text)] = &texts[..] {
                digests.push(person::value_of(&parent.columns[*column].name, text));
            }
        }
    }
    Ok(digests)
}
