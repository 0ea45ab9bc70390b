//! Persons and parts that several tenants can have. In a delivery, they look like the tenant's alone.

use std::collections::{BTreeSet, HashSet};

use tables::database::fields;

use super::{
    Plan,
    checks::find,
    diff::identities,
    layout::{Row, Rows},
    new_values::{Fate, Moving},
    wanted::{Origin, Wanted},
};
use crate::PrivacyError;

impl Plan<'_> {
    pub(super) fn has_persons(&self, at: usize) -> bool {
        self.reader
            .settled
            .scope
            .has_persons(self.layout().groups[at].tables[0])
    }

    /// Keeps the persons that a joining tenant does not bring as its own out of the comparison of its rows.
    pub(super) fn note_lent_persons(&mut self, moved: &[Vec<Moving>]) {
        for (at, rows) in moved.iter().enumerate() {
            let group = &self.reader.layout.groups[at];
            if self.has_persons(at) && group.path.has_owners() {
                let lent = rows
                    .iter()
                    .filter(|row| [Fate::Added, Fate::Matched].contains(&row.fate));
                self.reader.lent[at] = lent.map(|row| group.identity(&row.new.record)).collect();
                self.reader.request.reads_all |= rows.iter().any(|row| row.fate == Fate::Matched);
            }
        }
    }

    /// Adds the members that a delivery lacks to the rows of no tenant, because they can have had an account before.
    pub(super) fn spare_new_members(&mut self, wanted: &Wanted, own: &Rows, loose: &mut Rows) {
        for at in 0..own.len() {
            if wanted.origin == Origin::Delivery && self.has_persons(at) {
                let group = &self.layout().groups[at];
                let known = &identities(group, &own[at]) | &identities(group, &loose[at]);
                let new = self.present.own[at]
                    .iter()
                    .filter(|row| !known.contains(&group.identity(&row.record)));
                loose[at].extend(new.map(|row| Row {
                    record: group.known_part(&row.record).to_vec(),
                    ..*row
                }));
                self.reader.request.reads_all |= !loose[at].is_empty();
            }
        }
    }

    /// Expects no insert of a row that may be joint, and that another tenant still has. `present` must come from all rows.
    pub(super) fn leave_rows_of_others(&mut self, wanted: &Wanted) -> Result<(), PrivacyError> {
        if wanted.origin != Origin::Delivery {
            return Ok(());
        }
        let owning = Vec::from_iter(
            self.reader
                .settled
                .map
                .references
                .iter()
                .filter(|one| one.is_owned),
        );
        let mut tables = BTreeSet::new();
        let mut pending = Vec::from_iter(
            owning
                .iter()
                .filter(|one| one.is_joint)
                .map(|one| one.child.table),
        );
        while let Some(table) = pending.pop() {
            if tables.insert(table) {
                pending.extend(
                    owning
                        .iter()
                        .filter(|one| one.parents[0].table == table)
                        .map(|one| one.child.table),
                );
            }
        }
        let layout = &self.reader.layout;
        for (at, group) in layout
            .groups
            .iter()
            .enumerate()
            .filter(|(_, group)| tables.contains(&group.tables[0]) && !group.key.is_empty())
        {
            let present = identities(group, &self.present.own[at]);
            let keys = Vec::from_iter(
                self.expected[at]
                    .iter()
                    .map(|row| group.identity(&row.record)),
            );
            let hidden = wanted.columns_with_placeholders(group);
            // A lax engine gives the key of a deleted person to the next one.
            let key_suffices = self.has_persons(at) && layout.schema.syntax.features().is_strict;
            let mut left = HashSet::new();
            for (position, now) in find(self.database, (group, &group.key), &keys, false)? {
                let then = &self.expected[at][position].record;
                let mut pairs = fields(then).zip(fields(&now)).enumerate();
                let is_same = key_suffices
                    || pairs.all(|(column, (old, new))| {
                        old == new
                            || hidden.contains(&column)
                            || layout.may_be_blank(at, column, then, &now)
                    });
                left.extend(
                    (is_same && !present.contains(&keys[position])).then_some(&keys[position]),
                );
            }
            self.expected[at].retain(|row| !left.contains(&group.identity(&row.record)));
        }
        Ok(())
    }
}
