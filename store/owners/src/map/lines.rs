//! Finds the lines of `[owners]` and `[links]` in a schema.

use std::collections::{BTreeSet, HashMap};

use tables::schema::{Schema, Table};

use super::{DeclaredReference, LinkLine, Map, NO_TABLE, OwnerLine, ReferenceKind, links};

impl Map {
    /// Returns true if `[owners]` decides whose a row is. Otherwise each reference gives ownership.
    #[must_use]
    pub fn has_owners(&self) -> bool {
        self.owners.is_some()
    }

    /// Returns the line of a table. Its name outranks a pattern.
    #[must_use]
    pub fn owner_of(&self, schema: &Schema, table: &Table) -> Option<&OwnerLine> {
        let named = self.owners.as_ref()?.get(table.name());
        named.or_else(|| self.owner_lines(schema)[table.index].map(|(_, line)| line))
    }

    /// Returns the line of each table, with its key. Among patterns, the longest counts.
    pub fn owner_lines(&self, schema: &Schema) -> Vec<Option<(&str, &OwnerLine)>> {
        let mut lines = Vec::from_iter(self.owners.iter().flatten());
        lines.sort_by_cached_key(|(name, _)| (!schema.named(name).is_empty(), name.len()));
        let mut found = vec![None; schema.tables.len()];
        for (name, line) in lines {
            for table in schema.matching(name) {
                found[table.index] = Some((name.as_str(), line));
            }
        }
        found
    }

    /// Returns the links by their table and their last column.
    pub(crate) fn link_lines(&self, schema: &Schema) -> HashMap<(usize, usize), &LinkLine> {
        let mut found = HashMap::new();
        for (name, line) in &self.links {
            if let Some(last) = links::columns(name).as_slice().last() {
                let columns = schema.columns_named(last).into_iter();
                found.extend(columns.map(|(table, column)| ((table.index, column), line)));
            }
        }
        found
    }

    /// Returns the columns of which the map says that they refer to no table.
    pub fn plain_columns(&self, schema: &Schema) -> BTreeSet<(usize, usize)> {
        let lines = self.link_lines(schema).into_iter();
        lines
            .filter(|(_, line)| line.to == [NO_TABLE])
            .map(|(id, _)| id)
            .collect()
    }

    /// Adds the references of the links, and one from each tenant column to the table of tenants.
    pub(super) fn expand_lines(&mut self) {
        for (from, line) in &self.links {
            for mut reference in line.references(from) {
                reference.place = self.places.of("links", from);
                self.references.push(reference);
            }
        }
        let Some(key) = self.tenant.as_ref().filter(|key| key.contains('.')) else {
            return;
        };
        for (table, line) in self.owners.iter().flatten() {
            let from = line
                .column
                .as_ref()
                .map(|column| format!("{table}.{column}"));
            if let Some(from) = from.filter(|from| from != key) {
                let mut reference = DeclaredReference::new(from, key.clone());
                reference.kind = ReferenceKind::TenantColumn;
                reference.path.clone_from(&line.path);
                reference.place = self.places.of("owners", table);
                self.references.push(reference);
            }
        }
    }
}
