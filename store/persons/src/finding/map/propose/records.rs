//! Tells the records of a tenant, such as its products, from the rows of the users who entered them.

use std::collections::BTreeSet;

use tables::schema::Table;

use super::{
    Class, Proposer,
    links::Link,
    names::{ACCOUNT_PARTS, ENTERERS, LOGS, MEMBERS, PURCHASES, SERVED, UTTERANCES},
};
use crate::finding::map::{PersonalTable, Treatment};
use owners::{
    detect::{Kind, column::Category, column_name::has_word},
    map::{Missing, Owner},
    model::{
        TableKind,
        names::{HELPERS, category, column_names, is_named, short_name, singular, words},
    },
};

impl<'a, 'm> Proposer<'a, 'm> {
    /// Finds the tables whose rows have a tenant by themselves, and not through a user.
    pub(super) fn find_tenant_tables(&mut self) {
        if self.map.tenant.as_deref() == Some("") {
            return;
        }
        let mut pending: Vec<&Table> = self
            .schema
            .user_tables()
            .filter(|table| {
                self.owner(table) == Some(Owner::Tenant)
                    || self.holds_tenants(table)
                    || self.key_column(table).is_some()
            })
            .collect();
        while let Some(table) = pending.pop() {
            if self.owner(table).is_none_or(|owner| owner == Owner::Tenant)
                && self.of_tenants.insert(table.index)
                && !self.model.is(table, TableKind::Persons)
            {
                pending.extend(self.links.to(table).map(|link| link.child));
            }
        }
    }

    /// Returns true if a link names the user who entered a record of a tenant, or who worked on it.
    pub(super) fn is_entered_by(&self, link: &Link<'_>) -> bool {
        let table = link.child;
        let is_user = !is_named(link.parent, SERVED) || is_named(link.parent, "member");
        self.of_tenants.contains(&table.index)
            && is_user
            && (self.model.is(link.parent, TableKind::Persons)
                || self.stands_for_persons(link.parent))
            && !link.is_polymorphic
            && !link
                .has_word("buyer customer client patient student subscriber candidate guest holder")
            && (link.names_owner() || link.has_word(HELPERS) || link.has_word(ENTERERS))
            && !self.is_tenant_link(link)
            && self.lines[table.index]
                .is_none_or(|(_, line)| line.column.is_some() || line.via != [link.name()])
            && !self.is_about_user(link)
    }

    /// Adds a table of records with its links to users. Returns false if it has none, or if it may name persons in other ways.
    pub(super) fn add_records(&mut self, table: &Table) -> bool {
        let links = self.links.from(table);
        let (entered, others): (Vec<_>, Vec<_>) = links.partition(|link| self.is_entered_by(link));
        let author = entered.iter().find(|link| link.names_owner());
        let is_unclear = self.doubtful.contains(&table.index)
            || others
                .iter()
                .any(|link| self.stands_for_persons(link.parent));
        if entered.is_empty() || self.is_group(table) || (is_unclear && author.is_none()) {
            return false;
        }
        let names: BTreeSet<String> = entered.iter().map(|link| link.name().to_owned()).collect();
        let mut rule = PersonalTable {
            about: names.into_iter().collect(),
            hidden: self.secrets(table),
            ..PersonalTable::default()
        };
        let traces = self.traces_of_user(table);
        let mut class = Class::Records;
        if let Some(author) = author.filter(|_| !traces.is_empty()) {
            rule.about.retain(|name| name != author.name());
            rule.via = vec![author.name().to_owned()];
            rule.erase = Some(Treatment::Overwrite);
            rule.overwrite = traces;
        } else if let Some((author, column)) = author.zip(self.optional_tenant(table)) {
            rule.about = vec![author.name().to_owned()];
            rule.personal_without = Some(column);
            rule.provided = self.provided(table);
            class = Class::Owned;
        } else if let Some(whole) = self.personal_whole(table) {
            rule.via = vec![whole.name().to_owned()];
            class = Class::Owned;
        }
        self.classes[table.index] = class;
        self.proposal.personal.push((table.name().to_owned(), rule));
        true
    }

    /// Adds the references without a constraint that lead to rows which an erasure can delete.
    pub(super) fn add_guesses(&mut self) {
        let proposed = self.proposal.references.iter();
        let mut known: BTreeSet<String> = proposed.map(|(own, _)| own.to_toml("")).collect();
        for table in self.schema.user_tables() {
            for link in self.links.from(table) {
                let is_erased = self.has_owners(link.parent)
                    || (self.is(link.parent, Class::Shared) && !self.is_group(link.parent));
                if let Some(guess) = &link.guess
                    && (is_erased || self.is_entered_by(link))
                    && known.insert(guess.0.to_toml(""))
                {
                    self.proposal.references.push(guess.clone());
                }
            }
        }
        // Links leave out the references within one table.
        for guess in &self.model.guesses {
            if guess.child.0 == guess.parent && self.has_owners(&self.schema.tables[guess.parent]) {
                self.proposal
                    .references
                    .push((guess.reference.clone(), guess.reason.clone()));
            }
        }
    }

    /// Returns the owner that the map gives a table.
    pub(super) fn owner(&self, table: &Table) -> Option<Owner> {
        self.lines[table.index].map(|(_, line)| line.owner)
    }

    /// Returns true if the map names a link as a membership.
    pub(super) fn is_named_membership(&self, link: &Link<'_>) -> bool {
        self.lines[link.parent.index]
            .is_some_and(|(_, line)| line.members.contains(&link.child.label(link.column)))
    }

    /// Returns true for rows that exist only for their user, even in a tenant: memberships, logins, purchases and comments.
    fn is_about_user(&self, link: &Link<'_>) -> bool {
        let table = link.child;
        let name: Vec<String> = words(short_name(table))
            .iter()
            .map(|word| singular(word))
            .collect();
        let is_reference = |name: &String| {
            table
                .column(name)
                .is_ok_and(|column| self.links.is_reference(table, column))
        };
        let is_pair = |key: &Vec<String>| {
            key.iter().any(|name| name == link.name()) && key.iter().all(is_reference)
        };
        let is_sale = self.links.from(table).any(|other| {
            other.column != link.column && is_named(other.parent, "customer client supplier vendor")
        });
        let is_sensitive = |column| category(table, column) == Category::Sensitive;
        self.is_named_membership(link)
            || table.primary.contains(&link.column)
            || table.description.keys.unique.iter().any(is_pair)
            || self.model.is(table, TableKind::Transient)
            || name.iter().any(|word| has_word(MEMBERS, word))
            || name
                .last()
                .is_some_and(|word| word.ends_with("user") || word.ends_with("token"))
            || is_named(table, ACCOUNT_PARTS)
            || is_named(table, UTTERANCES)
            || (is_named(table, PURCHASES) && !is_sale)
            || (link.names_owner() && table.column("role").is_ok())
            || (0..table.columns.len()).any(is_sensitive)
    }

    /// Returns the columns of a record that describe its user, such as `author_name`, or the IP address in a log.
    fn traces_of_user(&self, table: &Table) -> Vec<String> {
        let is_log = is_named(table, LOGS);
        column_names(table, |column| {
            let name = words(&table.columns[column].name);
            let is_of_user = name.len() > 1
                && (has_word("user author", &name[0]) || has_word(ENTERERS, &name[0]))
                && name
                    .last()
                    .is_some_and(|last| has_word("name email phone ip agent", last));
            let is_logged = category(table, column) == Category::Structured(Kind::IpAddress)
                || has_word("email username", &name.concat())
                || (name == ["name"] && table.column("email").is_ok());
            (is_of_user || (is_log && is_logged)) && !self.links.is_reference(table, column)
        })
    }

    /// Returns the column that is NULL in the personal rows of a table, if it can have such rows beside those of tenants.
    fn optional_tenant(&self, table: &Table) -> Option<String> {
        if let Some((_, line)) = self.lines[table.index] {
            let names_user = |name: &String| {
                self.links
                    .from(table)
                    .any(|link| link.name() == name && self.is_entered_by(link))
            };
            let columns: Vec<&String> = line
                .column
                .iter()
                .chain(&line.via)
                .filter(|name| !names_user(name))
                .collect();
            let [name] = columns[..] else { return None };
            let is_optional = !table.columns[table.column(name).ok()?].domain.is_required;
            return (is_optional && line.missing.is_none_or(|kind| kind == Missing::Personal))
                .then(|| name.clone());
        }
        let paths = self.paths_to_tenants(table);
        let direct = paths.iter().filter(|link| self.holds_tenants(link.parent));
        let mut columns: BTreeSet<usize> = direct
            .map(|link| link.column)
            .chain(self.key_column(table))
            .collect();
        if columns.is_empty() {
            columns.extend(paths.iter().map(|link| link.column));
        }
        let column = &table.columns[*columns.first()?];
        let is_optional =
            !column.domain.is_required && !paths.iter().any(|link| link.is_required());
        (columns.len() == 1 && is_optional).then(|| column.name.clone())
    }

    /// Returns the link to a row that can be personal, if a record has its tenant only from that row.
    fn personal_whole(&self, table: &Table) -> Option<&'m Link<'a>> {
        let [link] = self.paths_to_tenants(table)[..] else {
            return None;
        };
        let has_author = self
            .links
            .from(link.parent)
            .any(|own| own.names_owner() && self.is_entered_by(own));
        let is_mixed = has_author
            && !self.is_group(link.parent)
            && self.traces_of_user(link.parent).is_empty()
            && self.optional_tenant(link.parent).is_some();
        (is_mixed && self.key_column(table).is_none()).then_some(link)
    }

    fn paths_to_tenants(&self, table: &Table) -> Vec<&'m Link<'a>> {
        let leads_on = |link: &&Link<'_>| {
            self.of_tenants.contains(&link.parent.index)
                && !self.model.is(link.parent, TableKind::Persons)
        };
        self.links.from(table).filter(leads_on).collect()
    }

    fn holds_tenants(&self, table: &Table) -> bool {
        let is_group = self.model.is(table, TableKind::Tenants)
            && self.is_group(table)
            && !is_named(table, "supplier vendor");
        is_group || matches!(table.primary[..], [key] if self.names_tenants(&table.label(key)))
    }

    /// Returns true if a link to a table of persons names the tenant of a row.
    pub(super) fn is_tenant_link(&self, link: &Link<'_>) -> bool {
        if self.lines[link.parent.index].is_some_and(|(_, line)| !line.when.is_empty()) {
            let line = self.lines[link.child.index];
            return line.is_some_and(|(_, line)| line.column.as_deref() == Some(link.name()));
        }
        self.holds_tenants(link.parent) || self.names_tenants(link.name())
    }

    /// Returns a column such as `tenant_id`, if the tenants have no table.
    fn key_column(&self, table: &Table) -> Option<usize> {
        let name = self.model.tenant()?.value;
        table.columns.iter().position(|column| column.name == name)
    }

    fn names_tenants(&self, name: &str) -> bool {
        self.model.tenant().is_some_and(|key| key.value == name)
    }
}
