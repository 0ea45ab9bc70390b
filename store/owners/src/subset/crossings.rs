//! Finds, reports and unlinks the references that lead out of a selection.

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::WarningKind;
use tables::schema::Schema;

use super::{
    ForeignRows, RowSet, Subset,
    edges::{ABSENT, Neighbour},
    graph::Graph,
};
use crate::{
    PrivacyError,
    input::{Input, Row},
};

/// Maximum number of rows that a message names.
pub(super) const EXAMPLES_MAX: usize = 20;
/// Maximum number of characters that a message shows of a key.
const KEY_LEN_MAX: usize = 40;

/// References from selected rows to rows that are not the tenant's.
#[derive(Default)]
pub(super) struct Crossings {
    pub(super) count: u64,
    examples: Vec<(u64, Neighbour)>,
}

impl Crossings {
    pub(super) fn add(&mut self, child: u64, parent: Neighbour) {
        self.count += 1;
        if self.examples.len() < EXAMPLES_MAX {
            self.examples.push((child, parent));
        }
    }
}

impl Subset {
    /// Unlinks or refuses each reference that leads out of a masked copy, which has no owners to follow.
    pub(super) fn check_references(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        graph: &mut Graph,
        policy: ForeignRows,
    ) -> Result<(), PrivacyError> {
        let mut refused = Crossings::default();
        let (mut unlinked, mut dangling) = (
            BTreeMap::<usize, RowSet>::new(),
            BTreeMap::<usize, u64>::new(),
        );
        let mut can_unlink = true;
        for row in self.selected.iter() {
            graph.to_parents.neighbours(row, |parent| {
                let reference = &self.map.references[parent.reference];
                // A key needs no children.
                let is_spare = reference.is_cut || self.is_reverse[parent.reference];
                if is_spare || self.selected.contains(parent.row) {
                    return;
                }

                let is_nullable = self.nullable[parent.reference].is_some();
                if parent.row == ABSENT && !self.leads_to_excluded(reference) {
                    *dangling.entry(parent.reference).or_default() += 1;
                } else if is_nullable && policy == ForeignRows::Unlink {
                    unlinked
                        .entry(parent.reference)
                        .or_default()
                        .insert(row - graph.rows[reference.child.table].start);
                } else {
                    can_unlink &= is_nullable;
                    refused.add(row, parent);
                }
            })?;
        }
        if refused.count > 0 {
            return Err(PrivacyError::ForeignRows {
                count: refused.count,
                examples: self.describe(input, schema, graph, &refused)?,
                can_unlink,
            });
        }
        for (index, count) in dangling {
            (self.dangling).insert(self.map.references[index].label(schema));
            self.warn(
                count,
                format!(
                    "references {} whose parent was not found in the source",
                    self.map.references[index].label(schema)
                ),
            );
        }
        self.unlink(schema, unlinked);
        Ok(())
    }

    fn unlink(&mut self, schema: &Schema, unlinked: BTreeMap<usize, RowSet>) {
        for (index, rows) in &unlinked {
            let reference = &self.map.references[*index];
            let (kind, effect) = if reference.path.is_some() {
                (WarningKind::Other, "lead to rows that are left out")
            } else {
                (WarningKind::Unlinked, "are set to NULL")
            };
            self.warn_as(
                kind,
                rows.iter().count() as u64,
                format!("references {} that {effect}", reference.label(schema)),
            );
        }
        let with_table = |(index, rows): (usize, RowSet)| {
            ((self.map.references[index].child.table, index), rows)
        };
        self.unlinked = unlinked.into_iter().map(with_table).collect();
    }

    /// Names the rows of the examples by their primary keys.
    pub(super) fn describe(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        graph: &Graph,
        crossings: &Crossings,
    ) -> Result<Vec<String>, PrivacyError> {
        let rows = crossings
            .examples
            .iter()
            .flat_map(|(child, parent)| [*child, parent.row]);
        let mut names: BTreeMap<u64, String> = rows
            .filter(|row| *row != ABSENT)
            .map(|row| (row, String::new()))
            .collect();
        for index in names
            .keys()
            .map(|row| graph.locate(*row).0)
            .collect::<BTreeSet<_>>()
        {
            let table = &schema.tables[index];
            input.rows(table, &table.primary, |row| {
                if let Some(name) = names.get_mut(&(graph.rows[index].start + row.number)) {
                    *name = name_of(row, self.map.hides_keys)?;
                }
                Ok(())
            })?;
        }
        let describe = |(child, parent): &(u64, Neighbour)| {
            let target = names.get(&parent.row).map_or_else(
                || "an excluded table".to_owned(),
                |name| format!("{name} of another tenant"),
            );
            let reference = &self.map.references[parent.reference];
            let place = (reference.place.as_ref()).map(|place| format!(", {place}"));
            format!(
                "{} refers to {target} ({}{})",
                names[child],
                reference.label(schema),
                place.unwrap_or_default()
            )
        };
        Ok(crossings.examples.iter().map(describe).collect())
    }
}

pub(super) fn name_of(row: Row<'_>, hides_keys: bool) -> Result<String, PrivacyError> {
    let mut parts = Vec::new();
    for &column in &row.table.primary {
        let text = row.value(column)?.map_or("NULL".into(), |value| value.text);
        parts.push(format!(
            "{}={text:.KEY_LEN_MAX$}",
            row.table.columns[column].name
        ));
    }
    Ok(match hides_keys || parts.is_empty() {
        true => format!("row {} of {}", row.number + 1, row.table.own_name()),
        false => format!("{} {}", row.table.name(), parts.join(",")),
    })
}
