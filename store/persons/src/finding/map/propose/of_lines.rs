//! Proposes the rules that follow from the `[owners]` of a map, whatever the names of the tables.

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::Table;

use super::{Class, Proposer, links::Link};
use crate::finding::map::PersonalTable;
use owners::{map::Owner, model::purposes::looks_like_key};

impl Proposer<'_, '_> {
    /// Classifies the tables of tenants that refer to users, and gives a person the rows that the map calls hers.
    pub(super) fn follow_lines(&mut self, left: &[&Table]) {
        let private = self.private_tables();
        for table in left {
            let owners = private.get(&table.index).cloned().unwrap_or_default();
            let mut proposed = self.proposal.personal.iter_mut();
            if let Some((_, rule)) = proposed.find(|(name, _)| name == table.name()) {
                rule.personal_via = owners;
                continue;
            }

            let mut to_persons = self
                .links
                .from(table)
                .filter(|link| self.stands_for_persons(link.parent) && !self.is_tenant_link(link));
            let about: BTreeSet<&str> = to_persons.clone().map(Link::name).collect();
            let is_clear = self.owner(table) == Some(Owner::Tenant)
                && !self.has_open_key(table)
                && self.model.identifiers(table).is_empty()
                && to_persons.all(|link| self.has_users(link.parent));
            if is_clear && !(about.is_empty() && owners.is_empty()) {
                let rule = PersonalTable {
                    about: about.into_iter().map(str::to_owned).collect(),
                    personal_via: owners,
                    hidden: self.secrets(table),
                    ..PersonalTable::default()
                };
                self.classes[table.index] = Class::Records;
                self.proposal.personal.push((table.name().to_owned(), rule));
            }
        }
    }

    /// Returns the tables in which a person can own rows, each with the columns that lead to all its owners.
    fn private_tables(&self) -> BTreeMap<usize, Vec<String>> {
        let proposed = self
            .proposal
            .personal
            .iter()
            .map(|(name, rule)| (name, rule));
        let partly_personal = proposed
            .chain(&self.map.personal)
            .filter(|(_, rule)| rule.personal_without.is_some())
            .flat_map(|(name, _)| self.schema.named(name));
        let users = self.model.tables().filter(|table| self.has_users(table));

        let mut found = BTreeMap::new();
        let mut pending: Vec<&Table> = users.chain(partly_personal).collect();
        while let Some(parent) = pending.pop() {
            for link in self.links.to(parent) {
                if !found.contains_key(&link.child.index)
                    && let Some(owners) = self.owner_columns(link.child)
                    && owners.iter().any(|name| name == link.name())
                {
                    found.insert(link.child.index, owners);
                    pending.push(link.child);
                }
            }
        }
        found
    }

    /// Returns the columns in the line of a table, if their references alone show that a row has no tenant.
    fn owner_columns(&self, table: &Table) -> Option<Vec<String>> {
        let (_, line) = self.lines[table.index]?;
        let names: Vec<String> = line.column.iter().chain(&line.via).cloned().collect();
        let refers = |name: &String| {
            let column = table.column(name);
            column.is_ok_and(|column| self.links.is_reference(table, column))
        };
        // A customer stands for a person, but her rows have her tenant.
        let is_of_customer = self.links.from(table).any(|link| {
            names.iter().any(|name| name == link.name())
                && self.is(link.parent, Class::Persons)
                && !self.has_users(link.parent)
        });
        let is_clear = line.part_of.is_empty()
            && names.iter().all(refers)
            && !is_of_customer
            && !self.is(table, Class::Persons);
        is_clear.then_some(names)
    }

    /// Returns true if the map has no link for a column that looks like the key of a person.
    fn has_open_key(&self, table: &Table) -> bool {
        let mut open = self.model.open_to_persons();
        open.any(|open| open.table == table.index && looks_like_key(table, open.column))
    }

    /// Returns true for a table whose rows the map gives to persons.
    fn has_users(&self, table: &Table) -> bool {
        self.lines[table.index].is_some_and(|(_, line)| line.has_persons())
    }
}
