//! Tells the rows with an owner from those that own only each other, which breaks no foreign key.

use std::collections::{BTreeSet, HashSet};

use tables::schema::Schema;

use super::dangling::hash;
use crate::{
    PrivacyError,
    input::Input,
    map::Reference,
    subset::keys::{KeyReader, KeyUse},
};

/// Cycles of owning references. Most maps have none.
pub(super) struct Cycles {
    pub(super) tables: BTreeSet<usize>,
    /// For each reference, true if both its ends are in these tables.
    pub(super) is_inside: Vec<bool>,
}

impl Cycles {
    /// `enforced` is true for each reference whose parents all exist.
    pub(super) fn new(schema: &Schema, references: &[Reference], enforced: &[bool]) -> Self {
        let mut tables = BTreeSet::from_iter(references.iter().map(|one| one.child.table));
        loop {
            let is_inside = |one: &Reference| {
                tables.contains(&one.child.table)
                    && one.parents.iter().any(|key| tables.contains(&key.table))
            };
            let inside = references.iter().filter(|one| is_inside(one));
            let children = BTreeSet::from_iter(inside.clone().map(|one| one.child.table));
            let mut rest =
                BTreeSet::from_iter(inside.flat_map(|one| &one.parents).map(|key| key.table));
            rest.retain(|table| children.contains(table));
            // A required foreign key that leads out gives each row an owner.
            for (one, &is_enforced) in references.iter().zip(enforced) {
                let columns = &schema.tables[one.child.table].columns;
                let is_required = one
                    .child
                    .columns
                    .iter()
                    .all(|&at| columns[at].domain.is_required);
                if is_enforced && is_required && !is_inside(one) {
                    rest.remove(&one.child.table);
                }
            }
            if rest == tables {
                return Self {
                    is_inside: references.iter().map(is_inside).collect(),
                    tables: rest,
                };
            }
            tables = rest;
        }
    }

    /// Returns the hashes of the keys whose rows lead to an owner outside the cycles, in any number of steps.
    pub(super) fn owned_keys(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        reader: &mut KeyReader<'_>,
        is_present: impl Fn(KeyUse<'_>) -> bool,
    ) -> Result<HashSet<u64>, PrivacyError> {
        let mut pending = Vec::new();
        let mut edges = Vec::new();
        let mut own = Vec::new();
        let mut parents = Vec::new();
        for table in self.tables.iter().map(|&at| &schema.tables[at]) {
            let uses = reader.uses_of(table);
            input.rows(table, &uses.columns, |row| {
                let mut leads_out = false;
                reader.read(&uses, row, |key| {
                    if !key.is_child {
                        own.push(hash(key));
                    } else if self.is_inside[key.reference] {
                        parents.push(hash(key));
                    } else {
                        leads_out |= is_present(key);
                    }
                    Ok(())
                })?;
                if leads_out {
                    pending.append(&mut own);
                }
                for child in own.drain(..) {
                    edges.extend(parents.iter().map(|&parent| (parent, child)));
                }
                parents.clear();
                Ok(())
            })?;
        }
        edges.sort_unstable();
        let mut owned = HashSet::new();
        while let Some(key) = pending.pop() {
            if owned.insert(key) {
                let later = &edges[edges.partition_point(|edge| edge.0 < key)..];
                pending.extend(
                    later
                        .iter()
                        .take_while(|edge| edge.0 == key)
                        .map(|edge| edge.1),
                );
            }
        }
        Ok(owned)
    }
}
