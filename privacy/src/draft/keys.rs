//! The part that each column has in the references of a database.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    anonymize::columns::{self, ColumnId},
    map::ResolvedMap,
    schema::Schema,
};

#[derive(Default)]
pub(super) struct KeyColumns {
    /// Columns that hold the same key.
    groups: Vec<Vec<ColumnId>>,
    /// Position in `groups` of each of their columns.
    group_of: BTreeMap<ColumnId, usize>,
    /// First column that each foreign key refers to.
    parents: BTreeMap<ColumnId, ColumnId>,
    polymorphic: BTreeSet<ColumnId>,
    /// Foreign keys to excluded tables.
    pub(super) dangling: BTreeSet<ColumnId>,
    /// Columns that others refer to.
    pub(super) referenced: BTreeSet<ColumnId>,
}

impl KeyColumns {
    pub(super) fn new(map: &ResolvedMap) -> Self {
        let links = columns::links(map, |_| true);
        let mut keys = Self {
            groups: columns::groups(&links),
            referenced: map.key_columns(),
            ..Self::default()
        };
        for (position, group) in keys.groups.iter().enumerate() {
            keys.group_of
                .extend(group.iter().map(|column| (*column, position)));
        }
        for [child, parent] in links {
            keys.parents.entry(child).or_insert(parent);
        }
        for reference in map
            .references
            .iter()
            .filter(|reference| reference.path.is_none())
        {
            let child = &reference.child;
            let own = child.columns.iter().map(|&column| (child.table, column));
            match (reference.is_plain(), columns::has_parent(map, reference)) {
                (true, false) => keys.dangling.extend(own),
                (false, true) => keys.polymorphic.extend(own),
                _ => {}
            }
        }
        keys
    }

    /// Returns all columns with the same key, or none if no reference connects the column to another.
    pub(super) fn group(&self, column: ColumnId) -> &[ColumnId] {
        self.group_of
            .get(&column)
            .map_or(&[], |&position| &self.groups[position])
    }

    /// Describes the key whose rule a column inherits.
    pub(super) fn parent_of(&self, schema: &Schema, id: ColumnId) -> Option<String> {
        if self.group(id).first() == Some(&id) {
            return None;
        }
        match self.parents.get(&id) {
            Some(&(table, column)) => Some(schema.tables[table].label(column)),
            None => self
                .polymorphic
                .contains(&id)
                .then(|| "the key that each row refers to".to_owned()),
        }
    }
}
