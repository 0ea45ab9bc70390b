//! Follows the references of a draft: keys pass their rules on, and excluded tables leave references without a parent.

use std::collections::{BTreeMap, BTreeSet};

use super::{Drafter, choice::Choice};
use crate::anonymize::columns::{self, ColumnId};
use owners::{
    PrivacyError,
    map::{Map, Reference, ResolvedMap, Role},
    model::Guess,
};

#[derive(Default)]
pub(super) struct KeyColumns {
    /// First of the columns that hold the same key, by each of the others.
    roots: BTreeMap<ColumnId, ColumnId>,
    /// First column that each foreign key refers to.
    parents: BTreeMap<ColumnId, ColumnId>,
    /// Keys that a column refers to in some of its rows, or inside JSON.
    pub(super) targets: BTreeMap<ColumnId, Vec<ColumnId>>,
    /// Columns that become NULL, because they refer to excluded tables.
    dangling: BTreeSet<ColumnId>,
}

impl KeyColumns {
    pub(super) fn root(&self, column: ColumnId) -> ColumnId {
        *self.roots.get(&column).unwrap_or(&column)
    }

    /// Returns the key whose rule a column inherits.
    pub(super) fn parent(&self, column: ColumnId) -> Option<ColumnId> {
        let parent = self.parents.get(&column).copied();
        parent.filter(|_| self.roots.contains_key(&column))
    }

    fn link(&mut self, map: &ResolvedMap) {
        let links = columns::links(map, |_| true);
        (self.roots, self.parents, self.targets) = Default::default();
        for Reference { child, parents, .. } in map
            .references
            .iter()
            .filter(|reference| !reference.is_plain())
        {
            let keys = parents.iter().map(|key| (key.table, key.columns[0]));
            self.targets
                .entry((child.table, child.columns[0]))
                .or_default()
                .extend(keys);
        }
        for group in columns::groups(&links) {
            self.roots
                .extend(group[1..].iter().map(|column| (*column, group[0])));
        }
        for [child, parent] in links {
            self.parents.entry(child).or_insert(parent);
        }
    }
}

impl Drafter<'_> {
    /// Brings the references and the excluded tables up to date with the rules.
    pub(super) fn link(&mut self) -> Result<(), PrivacyError> {
        loop {
            let map = Map {
                references: self
                    .references
                    .iter()
                    .map(|(reference, _)| reference.clone())
                    .collect(),
                ..Map::default()
            };
            let map = map.with_roles(self.schema, self.roles.clone())?;
            self.keys.link(&map);
            if !self.cut_dangling(&map) && !self.adopt_guesses() {
                return Ok(());
            }
        }
    }

    /// Removes the references to excluded tables. Returns true if that excludes further tables, or removes declarations.
    fn cut_dangling(&mut self, map: &ResolvedMap) -> bool {
        let (schema, count) = (self.schema, self.references.len());
        let is_dangling = |reference: &Reference| {
            let mut parents = reference.parents.iter();
            parents.any(|key| map.roles[key.table] == Role::Excluded)
        };
        // Without a constraint, a reference can lead nowhere.
        self.references.retain(|(declared, _)| {
            let resolved = declared.resolve(schema).unwrap_or_default();
            !resolved.iter().any(|reference| {
                is_dangling(reference) || map.roles[reference.child.table] == Role::Excluded
            })
        });
        if self.references.len() < count {
            return true;
        }
        let (referenced, count) = (map.key_columns(), self.excluded.len());
        for reference in map
            .references
            .iter()
            .filter(|reference| is_dangling(reference))
        {
            let table = &schema.tables[reference.child.table];
            let columns = reference
                .child
                .columns
                .iter()
                .map(|&column| (table.index, column));
            let is_free = |id: &ColumnId| {
                !table.columns[id.1].domain.is_required
                    && !referenced.contains(id)
                    && !self.keys.roots.contains_key(id)
            };
            let free: Vec<ColumnId> = columns.filter(is_free).collect();
            if free.is_empty() {
                let parent = schema.tables[reference.parents[0].table].name();
                self.exclude(table, format!("its rows need those of {parent}"));
            }
            for column in free {
                if self.keys.dangling.insert(column) {
                    let (unit, position) = self.own_slot(column);
                    self.units[unit].choices[position] = Choice::dangling();
                }
            }
        }
        self.excluded.len() > count
    }

    /// Declares the guessed references whose keys change. Returns true if there are new ones.
    fn adopt_guesses(&mut self) -> bool {
        let is_copied = |table: usize| !self.is_excluded(&self.schema.tables[table]);
        let changes = |table: usize, columns: &[usize]| {
            is_copied(table)
                && columns
                    .iter()
                    .any(|&column| !self.choice((table, column)).is_kept())
        };
        let moves_keys =
            (self.schema.tables.iter()).any(|table| changes(table.index, &table.primary));
        let is_needed = |guess: &&Guess| {
            let resolved = guess.reference.resolve(self.schema).unwrap_or_default();
            let mut keys = resolved.iter().flat_map(|reference| &reference.parents);
            // A run warns of each pair without a declaration if any key changes.
            let is_pair =
                moves_keys && self.schema.tables[guess.child.0].looks_polymorphic(guess.child.1);
            is_copied(guess.child.0)
                && is_copied(guess.parent)
                && (is_pair || keys.any(|key| changes(key.table, &key.columns)))
        };
        let (needed, others): (Vec<&Guess>, Vec<&Guess>) =
            self.guesses.iter().copied().partition(is_needed);
        self.guesses = others;
        let declare =
            |guess: &&Guess| (guess.reference.clone(), format!("REVIEW: {}", guess.reason));
        self.references.extend(needed.iter().map(declare));
        !needed.is_empty()
    }
}
