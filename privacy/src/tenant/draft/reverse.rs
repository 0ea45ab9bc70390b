//! Proposes references from parents to their children, for tables that only add to the rows of a parent.
//!
//! A parent such as a user or a country can serve several tenants, and then its children can be those of any of them. So
//! there are only two safe cases: one row that extends its parent, and details of a thing that no other tenant uses.

use std::collections::BTreeSet;

use tables::schema::Table;

use super::Drafter;
use crate::{
    PrivacyError,
    detect::column_name::ColumnName,
    map::{DeclaredReference, Reference, Role},
    model::{SecretKind, TableKind, is_lookup, names::names_person},
    schema::by_table,
    subset::{columns::is_unique, paths::Path, trial::Trial},
};

impl Drafter<'_, '_> {
    pub(super) fn propose_reverse_references(&mut self, trial: &Trial) -> Result<(), PrivacyError> {
        let (count, paths) = (self.proposals.len(), self.paths());
        if !self.follow_children(trial, true) {
            return Ok(());
        }
        // A detail that refers to one of another parent would bring in that parent, with all of its details.
        let (wider, _) = self.try_out()?;
        let is_unchanged = |table: &Table| {
            !matches!(paths[table.index], Some(Path::Parent(_)))
                || (wider.subset.count(table) == trial.subset.count(table)
                    && wider.common.contains(&table.index) == trial.common.contains(&table.index))
        };
        if !self.schema.tables.iter().all(is_unchanged) {
            self.proposals.truncate(count);
            self.follow_children(trial, false);
        }
        Ok(())
    }

    /// Adds the proposals. With `may_link`, details can refer to other details of their parent. Returns true if some do.
    fn follow_children(&mut self, trial: &Trial, may_link: bool) -> bool {
        let (schema, (map, _), paths) = (self.schema, self.current(), self.paths());
        let ends = map
            .references
            .iter()
            .map(|reference| [reference.parents[0].table]);
        let (by_parent, by_child) = (by_table(paths.len(), ends), map.by_child());
        // Each parent comes with whether other tenants can use its rows.
        let mut pending: Vec<(usize, bool)> = (schema.tables.iter())
            .filter(|table| matches!(paths[table.index], Some(Path::Parent(_))))
            .map(|table| {
                (
                    table.index,
                    trial.common.contains(&table.index) || self.has_persons(table),
                )
            })
            .collect();
        let mut taken = self.lines.open.tables(schema);
        let (mut details, mut has_links) = (BTreeSet::new(), false);
        while let Some((parent, is_common)) = pending.pop() {
            let (known, start) = (details.len(), pending.len());
            for reference in by_parent[parent]
                .iter()
                .map(|&index| &map.references[index])
            {
                let table = &schema.tables[reference.child.table];
                if paths[table.index].is_some() || taken.contains(table.name()) {
                    continue;
                }
                let others = by_child[table.index]
                    .iter()
                    .map(|&index| &map.references[index]);
                let others: BTreeSet<usize> = (others
                    .filter(|other| other.child != reference.child))
                .map(|other| other.parents[0].table)
                .collect();
                let is_detail = |other: &usize| may_link && details.contains(&(parent, *other));
                let rest = others
                    .iter()
                    .copied()
                    .filter(|other| !is_detail(other))
                    .collect();
                let Some(reason) = self.reason_to_follow(reference, &rest, is_common) else {
                    continue;
                };
                has_links |= rest != others;
                details.insert((parent, table.index));
                let from = schema.tables[parent].label(reference.parents[0].columns[0]);
                let mut declared =
                    DeclaredReference::new(from, table.label(reference.child.columns[0]));
                declared.owned = Some(false);
                self.propose(declared, reason);
                taken.insert(table.name());
                pending.push((table.index, is_common));
            }
            // The new details can be the other parents of further ones.
            if details.len() > known {
                pending.insert(start, (parent, is_common));
            }
        }
        has_links
    }

    /// Returns the reason why a tenant may have the children of its parents. `others` are the other parents of the children.
    fn reason_to_follow(
        &self,
        reference: &Reference,
        others: &BTreeSet<usize>,
        is_common: bool,
    ) -> Option<String> {
        let tables = &self.schema.tables;
        let (table, parent) = (
            &tables[reference.child.table],
            tables[reference.parents[0].table].name(),
        );
        let (&[column], true) = (&reference.child.columns[..], reference.is_plain()) else {
            return None;
        };
        let mut rest = (0..table.columns.len()).filter(|other| *other != column);
        if rest
            .clone()
            .any(|other| self.model.secret(table, other).is_some())
            || self.model.is(table, TableKind::Transient)
        {
            return None;
        }
        if is_unique(table, &[column]) {
            let is_harmless = |other: &usize| {
                !self.has_persons(&tables[*other]) && self.base.roles[*other] != Role::Excluded
            };
            let extends_thing =
                self.has_persons(table) && !self.has_persons(&tables[reference.parents[0].table]);
            return (others.iter().all(is_harmless) && !extends_thing)
                .then(|| format!("reverse: each row extends one of {parent}"));
        }
        let is_personal = |other: usize| {
            let finding = ColumnName::new(&table.columns[other].name).category();
            names_person(table, other)
                || finding.is_some_and(|(category, _)| category.is_identifier())
        };
        let is_detail = !is_common
            && others.is_empty()
            && table.columns[column].domain.is_required
            && !self.has_persons(table)
            && !is_lookup(&tables[reference.parents[0].table])
            && !rest.any(is_personal);
        is_detail.then(|| format!("reverse: details of rows of {parent} that no other tenant uses"))
    }

    fn has_persons(&self, table: &Table) -> bool {
        let is_password = |column| {
            (self.model.secret(table, column))
                .is_some_and(|kind| kind.value == SecretKind::Password)
        };
        self.model.is(table, TableKind::Persons) || (0..table.columns.len()).any(is_password)
    }
}
