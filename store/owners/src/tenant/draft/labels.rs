//! Tenant of each row under the lines so far, as evidence for the next ones.

use std::collections::HashMap;

use tables::schema::Table;

use super::{Drafter, edges::Edge};
use crate::{
    map::OwnerLine,
    model::values::{self, NULL},
};

/// Label of a row with several tenants.
pub(super) const SEVERAL: u64 = u64::MAX;

/// Maximum number of passes over tables that own each other.
const PASSES_MAX: usize = 8;

/// For each table, the hash of the tenant of each row, or [`NULL`].
#[derive(Default)]
pub(super) struct Labels(HashMap<usize, Vec<u64>>);

impl Labels {
    pub(super) fn of(&self, table: usize) -> &[u64] {
        self.0.get(&table).map_or(&[], Vec::as_slice)
    }

    /// Returns the labels of each child and of its parent.
    pub(super) fn along<'e>(&'e self, edge: &'e Edge) -> impl Iterator<Item = (u64, u64)> + 'e {
        let [children, parents] = [edge.child, edge.parent].map(|table| self.of(table));
        let label = |all: &[u64], row: u32| all.get(row as usize).copied().unwrap_or(NULL);
        edge.rows
            .iter()
            .map(move |&(child, parent)| (label(children, child), label(parents, parent)))
    }
}

/// Returns true for the labels of two different tenants.
pub(super) fn differ((a, b): (u64, u64)) -> bool {
    a != b && ![a, b].iter().any(|label| [NULL, SEVERAL].contains(label))
}

pub(super) fn count(labels: &[u64], wanted: u64) -> usize {
    labels.iter().filter(|label| **label == wanted).count()
}

impl Drafter<'_> {
    /// Returns the labels that a line would give to the rows of its table.
    pub(super) fn labels_of(&self, table: &Table, line: &OwnerLine) -> Vec<u64> {
        let at = table.index;
        let mut labels = vec![NULL; self.edges.values.len(at)];
        if self.tenants.scope.is_own(at) {
            let id = self.tenants.scope.tenant.as_ref().zip(self.tenants.key);
            labels.fill(id.map_or(1, |(tenant, key)| {
                values::hash(
                    &self.schema.tables[key.0].columns[key.1].domain,
                    &tenant.value,
                )
            }));
        }
        let mut add = |row: u32, label: u64| {
            let own = &mut labels[row as usize];
            if label != NULL && *own != label {
                *own = if *own == NULL { label } else { SEVERAL };
            }
        };
        for edge in self.via_edges(table, line) {
            edge.rows
                .iter()
                .zip(self.labels.along(edge))
                .for_each(|(rows, labels)| add(rows.0, labels.1));
        }
        for edge in self
            .edges
            .to(at)
            .filter(|edge| !line.part_of.is_empty() && line.part_of.contains(&self.label(edge)))
        {
            edge.rows
                .iter()
                .zip(self.labels.along(edge))
                .for_each(|(rows, labels)| add(rows.1, labels.0));
        }
        if let Some(Ok(column)) = line.column.as_ref().map(|name| table.column(name)) {
            for (label, &named) in labels
                .iter_mut()
                .zip(self.edges.values.of((at, column)))
                .filter(|(_, named)| **named != NULL)
            {
                let mixed = self.edges.mixed.as_ref();
                let is_person = mixed.is_some_and(|(_, tenants)| !tenants.contains(&named));
                *label = if is_person { NULL } else { named };
            }
        }
        labels
    }

    pub(super) fn via_edges(&self, table: &Table, line: &OwnerLine) -> Vec<&Edge> {
        self.edges
            .from(table.index)
            .filter(|edge| line.via.contains(&table.columns[edge.column].name))
            .collect()
    }

    /// Gives a table to the tenants.
    pub(super) fn own(&mut self, table: &Table, line: OwnerLine) {
        self.labels
            .0
            .insert(table.index, self.labels_of(table, &line));
        self.lines.insert(table.index, line);
    }

    /// Brings the labels of all tables up to date with their lines.
    pub(super) fn relabel(&mut self) {
        for _ in 0..PASSES_MAX {
            let mut has_changed = false;
            for &table in &self.tables {
                if self.is_owned(table.index) {
                    let labels = self.labels_of(table, &self.lines[&table.index]);
                    has_changed |= labels != self.labels.of(table.index);
                    self.labels.0.insert(table.index, labels);
                }
            }
            if !has_changed {
                break;
            }
        }
    }

    /// Returns the `TABLE.COLUMN` at which a reference starts.
    pub(super) fn label(&self, edge: &Edge) -> String {
        self.schema.tables[edge.child].label(edge.column)
    }
}
