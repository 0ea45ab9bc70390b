//! Decides which tables hold persons, and which reference says whose a row is.

use std::collections::BTreeMap;

use tables::schema::Table;

use super::{
    Class, Proposer, Records,
    links::Link,
    names::{LOGS, OUTSIDERS, PRIVATE, PURCHASES, SERVED},
};
use crate::finding::members::joins_users;
use owners::{
    detect::column_name::has_word,
    map::Owner,
    model::{
        TableKind,
        names::{HELPERS, PERSONS, RECIPIENTS, describes_person, is_named, short_name, words},
    },
};

/// Returns true if each row only says that a user belongs to something, as in `members (team_id, user_id, role)`.
fn is_membership(link: &Link<'_>) -> bool {
    let table = link.child;
    let mut unique = table.description.keys.unique.iter();
    let is_in_key = table.primary.contains(&link.column)
        || unique.any(|key| key.iter().any(|name| name == link.name()));
    let tells_who = |column: usize| {
        describes_person(table, column)
            || table.columns[column].name.to_lowercase().contains("name")
    };
    link.has_word("user userid uid")
        && (is_in_key || is_named(table, "member"))
        && !(0..table.columns.len()).any(tells_who)
}

impl<'a, 'm> Proposer<'a, 'm> {
    pub(super) fn is_person_table(&self, table: &Table) -> bool {
        let has_persons = |parent: &Table| {
            self.model.is(parent, TableKind::Persons) || self.has_own_addresses(parent)
        };
        let is_log = is_named(table, LOGS);
        let mut links = self
            .links
            .from(table)
            .filter(|link| is_log || !self.is_entered_by(link));
        if links.clone().any(|link| self.is_named_membership(link)) {
            return false;
        }
        if self
            .links
            .to(table)
            .any(|link| self.is_named_membership(link))
        {
            return true;
        }
        if self.model.is(table, TableKind::Persons) {
            // A table such as `employees` can extend `users`. The `owner_id` of a customer names somebody else.
            let is_plain = words(short_name(table)).len() == 1 && is_named(table, PERSONS);
            let is_named = |link: &Link<'_>| !link.has_word("owner") || !is_named(table, PERSONS);
            return !links.any(|link| {
                self.model.is(link.parent, TableKind::Persons)
                    && link.names_owner()
                    && (link.is_unique()
                        || link.has_word("person personid")
                        || is_membership(link)
                        || (!is_plain && link.is_required() && is_named(link)))
            });
        }
        self.has_own_addresses(table)
            && !links.any(|link| {
                (link.names_owner() && has_persons(link.parent))
                    || (link.is_part()
                        && is_named(link.parent, PRIVATE)
                        && !self.is_group(link.parent))
            })
    }

    /// Returns true if the e-mail address in each row can be that of a person.
    fn has_own_addresses(&self, table: &Table) -> bool {
        let is_other = |kind| self.model.is(table, kind);
        !self.model.identifiers(table).is_empty()
            && ![TableKind::Things, TableKind::Framework]
                .into_iter()
                .any(is_other)
            && !self.is_group(table)
    }

    /// Returns true for a table that the rows of many persons refer to, such as their companies.
    pub(super) fn is_group(&self, table: &Table) -> bool {
        let has_members = self.records == Records::OfTenants
            && joins_users(table)
            && self
                .links
                .from(table)
                .any(|link| self.model.is(link.parent, TableKind::Tenants));
        if has_members || self.lines[table.index].is_some_and(|(_, line)| line.has_persons()) {
            return false;
        }
        let is_member = |link: &Link<'_>| {
            words(short_name(link.child)).len() == 1
                && is_named(link.child, PERSONS)
                && !link.is_unique()
        };
        // Each user can have accounts, as in a bank.
        let is_of_person = |link: &Link<'_>| {
            is_named(table, "account")
                && self.model.is(link.parent, TableKind::Persons)
                && link.has_word(PERSONS)
                && link.names_owner()
        };
        (self.model.is(table, TableKind::Tenants) && !self.links.from(table).any(is_of_person))
            || self.links.to(table).any(is_member)
    }

    /// Adds the tables that refer to persons, and then the parts of their rows, such as the lines of orders.
    pub(super) fn add_children(&mut self, left: &[&'a Table]) {
        let links = self.links;
        // A row that names a profile and an order belongs to the profile's person, so profiles come first.
        for table in left {
            let via = self
                .owner_link(table)
                .filter(|_| self.is(table, Class::Open));
            if via.is_some_and(|via| via.is_unique() || is_named(table, PERSONS)) {
                self.add_child(table);
            }
        }
        let mut round: BTreeMap<&str, &Table> = left.iter().map(|&own| (own.name(), own)).collect();
        while !round.is_empty() {
            for table in std::mem::take(&mut round).into_values() {
                if self.is(table, Class::Open) && self.add_child(table) {
                    round.extend(links.to(table).map(|link| (link.child.name(), link.child)));
                }
            }
        }
    }

    /// Returns false if no reference says whose rows the table has, or whom they are about.
    fn add_child(&mut self, table: &Table) -> bool {
        let (links, via) = (self.links, self.owner_link(table));
        if via.is_none() && self.add_records(table) {
            return true;
        }
        let is_about = |link: &&Link<'_>| {
            self.stands_for_persons(link.parent)
                && via.is_none_or(|via| via.column != link.column)
                && (self.model.is_worked_on(table, link.column)
                    || (via.is_some() && link.has_word(RECIPIENTS))
                    || (via.is_some() && link.names_owner() && self.is_entered_by(link)))
        };
        let about: Vec<&Link<'_>> = links.from(table).filter(is_about).collect();
        let is_known = via.is_some() || !about.is_empty();
        if is_known {
            self.add(table, via, &about);
        }
        is_known
    }

    /// Returns the one reference that says whose row it is.
    fn owner_link(&self, table: &Table) -> Option<&'m Link<'a>> {
        if self.is_group(table) || self.model.is(table, TableKind::Framework) {
            return None;
        }
        let links = self.links.from(table);
        if let Some(link) = links.clone().find(|link| self.is_named_membership(link)) {
            return Some(link);
        }
        let links = links.filter(|link| !self.model.is_worked_on(table, link.column));
        let is_private = matches!(self.owner(table), Some(Owner::Person));
        let is_record = links
            .clone()
            .any(|link| link.names_owner() && self.is_entered_by(link));
        let to_person = |link: &Link<'_>| self.stands_for_persons(link.parent);
        let has_tenant = (links.clone()).any(|link| self.model.is(link.parent, TableKind::Tenants));
        // The owner of an organisation's project is only in charge of it.
        // Beside the address of a requester, `user_id` can name the employee who answers.
        let has_outsider = table.columns.iter().any(|column| {
            matches!(&words(&column.name)[..], [role, email] if has_word(OUTSIDERS, role) && email == "email")
        });
        let is_owner = |link: &Link<'_>| {
            to_person(link)
                && link.names_owner()
                && !self.is_entered_by(link)
                && (is_private || !(has_tenant && link.has_word("owner")))
                && (!has_outsider || is_named(link.parent, SERVED))
        };
        let names_others = self.doubtful.contains(&table.index)
            || (links.clone()).any(|link| to_person(link) && !link.is_polymorphic);
        let is_part = |link: &Link<'_>| {
            link.is_part()
                || (link.is_required() && !link.is_polymorphic && self.has_only_keys(table))
        };
        let rank = |link: &Link<'_>| {
            let (kind, is_preferred) = match self.has_owners(link.parent) {
                true if is_owner(link) => (0, is_named(link.parent, SERVED)),
                true if is_private
                    && link.is_required()
                    && !link.has_word(RECIPIENTS)
                    && !link.has_word(HELPERS) =>
                {
                    (2, to_person(link))
                }
                // The payment for a user's order is no record that the user entered.
                true if is_record && link.is_part() && is_named(link.parent, PURCHASES) => {
                    (1, true)
                }
                true if !is_part(link) || (to_person(link) && !link.is_polymorphic) => return None,
                true if !names_others || link.is_polymorphic || link.extends_name() => {
                    (1, link.extends_name())
                }
                _ => return None,
            };
            Some((
                kind,
                !is_preferred,
                !link.is_required(),
                words(link.name()).len(),
            ))
        };
        let mut ranked: Vec<_> = links
            .clone()
            .filter_map(|link| Some((rank(link)?, link)))
            .collect();
        ranked.sort_by_key(|(rank, link)| (*rank, link.column));
        let (best, link) = *ranked.first()?;
        let has_rival =
            (ranked.iter()).any(|(rank, other)| *rank == best && other.column != link.column);
        (!has_rival || best.0 == 1).then_some(link)
    }

    /// Returns true for a table such as `post_tags`, in which nobody can have written anything.
    fn has_only_keys(&self, table: &Table) -> bool {
        self.links.to(table).next().is_none()
            && (table.columns.iter().enumerate()).all(|(position, column)| {
                column.is_rowid
                    || column.domain.is_date()
                    || table.primary == [position]
                    || self.links.is_reference(table, position)
            })
    }
}
