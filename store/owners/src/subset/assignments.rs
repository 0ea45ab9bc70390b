//! Finds the references that give the rows of a shared table to tenants, such as `tenant_templates.template_id`.

use std::collections::BTreeSet;

use tables::{schema::Table, values::TypeKind};

use super::{
    columns::ColumnId,
    waiting::{Review, TableDoubt},
};
use crate::{
    map::{Owner, seen},
    model::{names::short_name, purposes},
};

/// Words in the name of a reference to a row that only its referrer has.
const EXCLUSIVE: &[&str] = &["private", "own", "custom", "personal"];

impl Review<'_> {
    /// Returns the doubt about a shared table that another one has linked to owners since the operator saw it.
    pub(super) fn new_assignment(&self, shared: &Table) -> Option<TableDoubt> {
        if self.unseen().is_empty() || purposes::is_public_list(shared) {
            return None;
        }

        let label = |(at, column): ColumnId| self.schema.tables[at].label(column);
        let assigns = |&(at, column): &ColumnId| {
            let table = &self.schema.tables[at];
            self.may_assign(table, column, shared) && self.is_new_way(table, column)
        };
        let assigned = self.referrers(shared).find(assigns).map(label);
        let typed = || {
            self.unseen()
                .iter()
                .copied()
                .find(|&id| self.is_open_grant(id))
        };
        (assigned.map(TableDoubt::Assigned)).or_else(|| typed().map(label).map(TableDoubt::Typed))
    }

    /// Returns true if a shared table waits because of this column.
    pub(crate) fn assigns_shared_rows(&self, table: &Table, column: usize) -> bool {
        let label = table.label(column);
        let mut shared = self
            .model
            .tables()
            .filter(|one| self.is_shared(one.index) && self.known(one).is_some());
        shared.any(|one| {
            matches!(self.new_assignment(one), Some(TableDoubt::Assigned(own) | TableDoubt::Typed(own)) if own == label)
        })
    }

    /// Returns the columns that the operator has neither seen, nor given a line under `[links]` that fits the schema.
    fn unseen(&self) -> &BTreeSet<ColumnId> {
        self.unseen.get_or_init(|| {
            let links = self.declared.link_lines(self.schema);
            let mut unseen = BTreeSet::new();
            for table in self.schema.user_tables() {
                let known = self.known(table).unwrap_or_default();
                let known: BTreeSet<&str> = known.iter().map(|one| seen::parts(one).0).collect();
                for (column, own) in table.columns.iter().enumerate() {
                    let id = (table.index, column);
                    let is_linked = || {
                        links.get(&id).is_some_and(|line| {
                            let mut keys = line.to.iter();
                            self.plain.contains(&id)
                                || keys.all(|key| !self.schema.columns_named(key).is_empty())
                        })
                    };
                    // The list lacks the credentials of tables that stay behind.
                    if !own.is_rowid
                        && !known.contains(&*own.name)
                        && !is_linked()
                        && self.model.secret(table, column).is_none()
                    {
                        unseen.insert(id);
                    }
                }
            }
            unseen
        })
    }

    /// Iterates over the columns that refer to a table, or that are unexplained keys of one that is named after it.
    fn referrers(&self, shared: &Table) -> impl Iterator<Item = ColumnId> {
        let first = self.model.first(shared).index;
        let references = self.map.references.iter();
        let declared = references
            .filter(|one| one.parents.iter().any(|key| key.table == shared.index))
            .filter_map(|one| Some((one.child.table, *one.child.columns.last()?)));
        let guesses = self.model.guesses.iter();
        let guessed = guesses.filter(move |one| one.parent == first);
        let unexplained = self.unseen().iter().copied().filter(|&(at, column)| {
            let table = &self.schema.tables[at];
            is_named_after(table, shared)
                && purposes::looks_like_key(table, column)
                && !self.names_tenant(table, column)
                && self.parents(table, column).is_empty()
        });
        declared
            .chain(guessed.map(|one| one.child))
            .chain(unexplained)
    }

    /// Returns true if a reference can say whose the parent is. Otherwise the row only uses it, as an order uses a colour.
    fn may_assign(&self, table: &Table, column: usize, parent: &Table) -> bool {
        let name = &table.columns[column].name;
        let is_owner = |other: &String| {
            table.column(other).is_ok_and(|other| {
                let mut parents = self.parents(table, other).into_iter();
                self.names_tenant(table, other) || parents.any(|at| self.has_owners_as_rows(at))
            })
        };
        let keys = &table.description.keys;
        let is_once_per_owner = keys.unique.iter().chain([&keys.primary]).any(|key| {
            key.contains(name) && key.iter().all(|other| other == name || is_owner(other))
        });

        self.has_only_links(table)
            || is_once_per_owner
            || is_named_after(table, parent)
            || purposes::is_part(parent)
            || purposes::has_any(name, EXCLUSIVE)
    }

    /// Returns true for the key of a polymorphic pair that can give any table to owners, and whose types are not known.
    fn is_open_grant(&self, (at, column): ColumnId) -> bool {
        let table = &self.schema.tables[at];
        self.model.pairs.contains_key(&(at, column))
            && self.parents(table, column).is_empty()
            && self.has_only_links(table)
            && !purposes::is_annotation(table)
            && !purposes::is_log(table)
    }

    fn has_only_links(&self, table: &Table) -> bool {
        let pairs = self
            .model
            .pairs
            .range((table.index, 0)..(table.index + 1, 0));
        let types: Vec<usize> = pairs.map(|(_, column)| *column).collect();
        table.columns.iter().enumerate().all(|(column, own)| {
            own.is_rowid
                || own.domain.is_date()
                || own.domain.kind == TypeKind::Boolean
                || types.contains(&column)
                || self.is_link(table, column)
                || purposes::looks_like_key(table, column)
        })
    }

    /// Returns true if a reference is part of a way to an owner, of which the operator has not seen all columns.
    fn is_new_way(&self, table: &Table, reference: usize) -> bool {
        let is_unseen = |table: &Table, column| self.unseen().contains(&(table.index, column));
        let mut pending = vec![(table.index, is_unseen(table, reference))];
        let mut visited = BTreeSet::new();

        while let Some((at, is_new)) = pending.pop() {
            if self.is_shared(at) || !visited.insert((at, is_new)) {
                continue;
            }
            let own = &self.schema.tables[at];
            let line = self.lines[at].map(|(_, line)| line);
            if let Some(line) = line.filter(|line| line.owner != Owner::Operator) {
                let names = line.column.iter().chain(&line.via);
                let mut columns = names.filter_map(|name| own.column(name).ok());
                if is_new || columns.any(|column| is_unseen(own, column)) {
                    return true;
                }
                continue;
            }
            if is_new && self.scope.is_own(at) {
                return true;
            }

            let others =
                (0..own.columns.len()).filter(|&other| (at, other) != (table.index, reference));
            for column in others {
                let is_new = is_new || is_unseen(own, column);
                let parents = self.parents(own, column);
                if is_new && self.names_owner(own, column, &parents) {
                    return true;
                }
                pending.extend(parents.into_iter().map(|parent| (parent, is_new)));
            }
        }
        false
    }

    fn has_owners_as_rows(&self, table: usize) -> bool {
        self.holds_tenants(&self.schema.tables[table])
            || self.lines[table].is_some_and(|(_, line)| line.owner == Owner::Person)
    }
}

fn is_named_after(table: &Table, other: &Table) -> bool {
    let noun = purposes::stems(short_name(other)).pop();
    noun.is_some_and(|noun| purposes::stems(short_name(table)).contains(&noun))
}
