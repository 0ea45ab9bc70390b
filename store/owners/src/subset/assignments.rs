//! Finds the references that give the rows of a shared table to tenants, such as `tenant_templates.template_id`.

use std::collections::BTreeSet;

use tables::{schema::Table, values::TypeKind};

use super::waiting::Review;
use crate::{
    map::{Owner, seen},
    model::{names::short_name, purposes},
};

impl Review<'_> {
    /// Returns the label of a column that the operator has not seen, and that can give rows of a shared table to single owners.
    pub(super) fn new_assignment(&self, shared: &Table) -> Option<String> {
        let first = self.model.first(shared).index;
        let references = self.map.references.iter();
        let declared = references
            .filter(|one| one.parents.iter().any(|key| key.table == shared.index))
            .filter_map(|one| Some((one.child.table, *one.child.columns.last()?)));
        let guesses = self.model.guesses.iter();
        let guessed = guesses.filter(|one| one.parent == first);

        let (table, column) = declared
            .chain(guessed.map(|one| one.child))
            .find(|&(at, column)| self.newly_assigns(&self.schema.tables[at], column, shared))?;
        Some(self.schema.tables[table].label(column))
    }

    /// Returns true if a shared table waits because of this column.
    pub(crate) fn assigns_shared_rows(&self, table: &Table, column: usize) -> bool {
        self.parents(table, column).into_iter().any(|at| {
            let parent = &self.schema.tables[at];
            self.is_shared(at)
                && self.known(parent).is_some()
                && self.newly_assigns(table, column, parent)
        })
    }

    fn newly_assigns(&self, table: &Table, column: usize, shared: &Table) -> bool {
        !self.is_decided(table, column)
            && !purposes::is_public_list(shared)
            && self.may_assign(table, column, shared)
            && self.leads_to_owner(table, &mut BTreeSet::new())
    }

    /// Returns true if the operator has seen a column, or has given it a line under `[links]`.
    fn is_decided(&self, table: &Table, column: usize) -> bool {
        let name = &table.columns[column].name;
        let mut entries = self.known(table).into_iter().flatten();
        entries.any(|entry| seen::parts(entry).0 == name)
            || (self.declared.link_lines(self.schema)).contains_key(&(table.index, column))
    }

    /// Returns true if the rows of a table can belong to a tenant or a person, whether or not it has a line yet.
    fn leads_to_owner(&self, table: &Table, visited: &mut BTreeSet<usize>) -> bool {
        if self.is_shared(table.index) || !visited.insert(table.index) {
            return false;
        }
        let line = self.lines[table.index];
        if line.is_some_and(|(_, line)| line.owner != Owner::Operator)
            || self.scope.is_own(table.index)
        {
            return true;
        }

        (0..table.columns.len()).any(|column| {
            let parents = self.parents(table, column);
            self.names_owner(table, column, &parents)
                || (parents.iter()).any(|&at| self.leads_to_owner(&self.schema.tables[at], visited))
        })
    }

    /// Returns true if a reference can say whose the parent is. Otherwise the row only uses it, as an order uses a colour.
    fn may_assign(&self, table: &Table, column: usize, parent: &Table) -> bool {
        let has_no_content = |other: usize| {
            let own = &table.columns[other];
            own.is_rowid
                || own.domain.is_date()
                || own.domain.kind == TypeKind::Boolean
                || self.is_link(table, other)
                || purposes::looks_like_key(table, other)
        };
        let keys = &table.description.keys;
        let mut all_keys = keys.unique.iter().chain([&keys.primary]);
        let noun = purposes::stems(short_name(parent)).pop();

        (0..table.columns.len()).all(has_no_content)
            || all_keys.any(|key| key.contains(&table.columns[column].name))
            || noun.is_some_and(|noun| purposes::stems(short_name(table)).contains(&noun))
            || purposes::is_part(parent)
    }
}
