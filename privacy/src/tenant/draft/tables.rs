//! Proposes the tables to share, and those to exclude.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use tables::schema::Table;

use super::Drafter;
use crate::{
    PrivacyError,
    map::Role,
    model::{
        Open, TableKind,
        names::{short_name, words},
    },
    schema::by_table,
    subset::{
        paths::{self, Path},
        scope::{has_rows, shareable},
        transient,
    },
};

impl Drafter<'_, '_> {
    /// Gives a role to all partitions of a table, and adds its line.
    pub(super) fn assign(&mut self, table: &Table, role: Role, reason: &str) {
        if self.base.roles[table.index] != Role::Ordinary {
            return;
        }
        for partition in self.schema.named(table.name()) {
            self.base.roles[partition.index] = role;
        }
        // The map serves each tenant.
        let is_plain = |letter: char| letter.is_alphanumeric() || letter == '_';
        let name = match self.scope.is_own(table.index) && short_name(table).chars().all(is_plain) {
            true => format!("*.{}", short_name(table)),
            false => table.name().to_owned(),
        };
        match role {
            Role::Shared => self.lines.shared.add(&name, reason),
            _ => self.lines.exclude.add(&name, reason),
        }
    }

    /// Shares the tables of frameworks. Excludes sessions and queues, unless a tenant or another table needs their rows.
    pub(super) fn follow_conventions(&mut self) {
        let (schema, paths) = (self.schema, self.paths());
        let map = self.current().0;
        let shareable = shareable(schema, &self.model, &map);
        let transient = transient::find(schema, &self.model, &map, &self.scope);
        let has_other_way = transient::owned_without(&map, &self.scope, &transient);
        let references = &self.base.references;
        let ends = references
            .iter()
            .map(|reference| reference.parents.iter().map(|key| key.table));
        let by_parent = by_table(schema.tables.len(), ends);
        let is_transient = |table: usize| transient[table];
        let mut needed: Vec<bool> = (0..schema.tables.len())
            .map(|table| {
                !is_transient(table) && paths[table].is_some_and(|path| path != Path::Excluded)
            })
            .collect();
        // A table that only adds to the rows of a transient one goes with it.
        let mut dependent = BTreeMap::new();
        for reference in references
            .iter()
            .filter(|found| is_transient(found.parents[0].table))
        {
            let (child, table) = (&reference.child, &schema.tables[reference.child.table]);
            if by_parent[child.table].is_empty()
                && !is_transient(child.table)
                && !has_other_way[child.table]
                && self.base.roles[child.table] == Role::Ordinary
                && child
                    .columns
                    .iter()
                    .all(|&column| table.columns[column].domain.is_required)
            {
                dependent.insert(
                    child.table,
                    schema.tables[reference.parents[0].table].name(),
                );
                needed[child.table] = false;
            }
        }
        let kept = paths::ancestors(
            &self.base,
            &Vec::from_iter((0..needed.len()).filter(|&table| needed[table])),
        );
        for table in schema.user_tables() {
            let kind = self.model.kind(table);
            let is_linked = paths[table.index].is_some_and(Path::has_owners);
            let review = if is_linked { "review: " } else { "" };
            if let Some(kind) = kind
                .as_ref()
                .filter(|_| shareable[table.index] && !is_linked)
            {
                self.assign(
                    table,
                    Role::Shared,
                    &format!("the same for all tenants: {}", kind.reason),
                );
            } else if kept[table.index] {
                continue;
            } else if let Some(kind) = kind.filter(|_| is_transient(table.index)) {
                self.assign(
                    table,
                    Role::Excluded,
                    &format!("{review}sessions, jobs or a cache: {}", kind.reason),
                );
            } else if let Some(parent) = dependent.get(&table.index) {
                self.assign(
                    table,
                    Role::Excluded,
                    &format!("review: its rows need those of {parent}"),
                );
            }
        }
    }

    /// Excludes the tables that nothing links to a tenant, or leaves them open if one of their columns may do so.
    pub(super) fn decide_unlinked(&mut self) -> Result<(), PrivacyError> {
        let (schema, paths) = (self.schema, self.paths());
        let has_owners = |table: usize| paths[table].is_some_and(Path::has_owners);
        let has_persons = (schema.user_tables())
            .any(|table| has_owners(table.index) && self.model.is(table, TableKind::Persons));
        let prefix = |table: usize| words(short_name(&schema.tables[table])).into_iter().next();
        let matters = |open: &Open| match &open.candidates[..] {
            [] => has_persons || schema.tables[open.table].looks_polymorphic(open.column),
            // `operator_sessions.user_id` belongs with `operator_users`.
            all => {
                all.iter().any(|&table| has_owners(table))
                    && !all
                        .iter()
                        .any(|&table| paths[table].is_none() && prefix(table) == prefix(open.table))
            }
        };
        let mut unclear = HashMap::<&str, Vec<Open>>::new();
        for open in self.model.open.iter().filter(|open| !open.is_unused) {
            unclear
                .entry(schema.tables[open.table].name())
                .or_default()
                .push(open.clone());
        }
        let own = schema
            .tables
            .iter()
            .filter(|table| self.scope.is_own(table.index));
        let own: BTreeSet<&str> = own.map(short_name).collect();
        let undecided = self.lines.open.tables(schema);
        let unlinked = schema
            .user_tables()
            .filter(|table| paths[table.index].is_none() && !undecided.contains(table.name()));
        let mut excluded = Vec::new();
        for table in unlinked {
            let unclear = unclear.get(table.name()).map_or(&[][..], Vec::as_slice);
            let is_twin = own.contains(short_name(table));
            match unclear.iter().find(|open| !is_twin && matters(open)) {
                Some(open) if has_rows(&mut self.input, table)? => {
                    let label = schema.tables[open.table].label(open.column);
                    self.lines.open.add(&label, &open.reason);
                }
                _ => excluded.push((table, is_twin, unclear.first())),
            }
        }
        let undecided = self.lines.open.tables(schema);
        let references = self.current().0.references;
        let ends = references
            .iter()
            .map(|found| (found.child.table, found.parents[0].table));
        let parents: HashMap<usize, &str> = ends
            .filter(|(_, parent)| matches!(paths[*parent], Some(Path::Parent(_))))
            .map(|(child, parent)| (child, schema.tables[parent].name()))
            .collect();
        for (table, is_twin, unclear) in excluded {
            if !undecided.contains(table.name()) {
                let reason = match is_twin {
                    true => "the schema of the tenant has a table with this name; share it if all tenants use this one".to_owned(),
                    false => self.why_unlinked(table, unclear, parents.get(&table.index).copied()),
                };
                self.assign(table, Role::Excluded, &format!("review: {reason}"));
            }
        }
        Ok(())
    }

    /// Describes a table that nothing links to a tenant. `parent` is one of its parents of which the tenant gets rows.
    fn why_unlinked(&self, table: &Table, unclear: Option<&Open>, parent: Option<&str>) -> String {
        let mut columns = 0..table.columns.len();
        let has_secrets = columns.any(|column| self.model.secret(table, column).is_some());
        match (unclear, parent) {
            (Some(open), _) => format!(
                "nothing links it to a tenant, except perhaps {}: {}",
                self.schema.tables[open.table].columns[open.column].name, open.reason
            ),
            (_, Some(parent)) => {
                format!("it refers to rows of {parent}, which can serve other tenants too")
            }
            _ if has_secrets => "nothing links it to a tenant, and it has secrets".to_owned(),
            _ => {
                "nothing links it to a tenant; share it if each tenant may have all rows".to_owned()
            }
        }
    }
}
