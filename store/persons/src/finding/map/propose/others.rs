//! Classifies the tables whose rows belong to no single person.

use std::collections::BTreeMap;

use tables::{schema::Table, values::TypeKind};

use super::{
    Class, Proposer,
    links::Link,
    names::{BELONGINGS, RECORDS, RENDITIONS, UPLOADS},
};
use crate::finding::map::{PersonalTable, Treatment};
use owners::{
    detect::{column::Category, column_name::has_word},
    map::Owner,
    model::{
        TableKind,
        names::{category, describes_person, is_named, names_person, short_name, singular, words},
    },
};

impl<'a> Proposer<'a, '_> {
    /// Classifies the tables that rows of persons refer to, and those without personal data.
    pub(super) fn add_others(&mut self, left: &[&'a Table]) {
        let links = self.links;
        for table in left {
            let is_used = links
                .to(table)
                .any(|link| self.has_owners(link.child) || self.is(link.child, Class::Records));
            if self.is(table, Class::Open) && is_used {
                self.add_shared(table);
            }
        }
        for table in left {
            // The variants of an image go with the image.
            let mut own = links.from(table);
            if let (Some(link), None) = (own.next(), own.next())
                && self.is(table, Class::Open)
                && self.is(link.parent, Class::Shared)
                && is_named(link.parent, BELONGINGS)
                && link.is_required()
                && (words(short_name(table)).iter())
                    .any(|word| has_word(RENDITIONS, &singular(word)))
            {
                self.add(table, Some(link), &[]);
            }
        }
        let mut round: BTreeMap<&str, &Table> = left.iter().map(|&own| (own.name(), own)).collect();
        while !round.is_empty() {
            for (name, table) in std::mem::take(&mut round) {
                if self.is(table, Class::Open) && self.is_not_personal(table) {
                    self.classes[table.index] = Class::Other;
                    match self.model.is(table, TableKind::Framework) {
                        true => self.proposal.framework.push(name.to_owned()),
                        false => self.proposal.not_personal.push(name.to_owned()),
                    }
                    round.extend(links.to(table).map(|link| (link.child.name(), link.child)));
                }
            }
        }
    }

    fn add_shared(&mut self, table: &Table) {
        let columns = || 0..table.columns.len();
        let is_group = self.model.is(table, TableKind::Tenants);
        let has_names = columns().any(|column| category(table, column) == Category::LastName);
        let is_single = (self.links.to(table)).any(|link| {
            link.is_unique()
                && link.child.primary != [link.column]
                && self.is(link.child, Class::Persons)
        });
        let is_upload = is_named(table, UPLOADS);
        let is_avatar = is_upload && self.links.to(table).any(|link| link.has_word("avatar"));
        let is_own = !is_group
            && (has_names || is_named(table, BELONGINGS) || is_avatar || (is_single && is_upload));
        let is_telling = is_own
            || is_single
            || is_upload
            || columns().any(|column| describes_person(table, column));
        let is_other =
            [TableKind::Things, TableKind::Framework].map(|kind| self.model.is(table, kind));
        if is_telling && !is_other.contains(&true) {
            let rule = PersonalTable {
                shared: true,
                provided: Some(self.provided(table))
                    .filter(|_| !is_group)
                    .unwrap_or_default(),
                hidden: self.secrets(table),
                erase: is_own.then_some(Treatment::Delete),
                ..PersonalTable::default()
            };
            self.classes[table.index] = Class::Shared;
            self.proposal.personal.push((table.name().to_owned(), rule));
        }
    }

    fn is_not_personal(&self, table: &Table) -> bool {
        let (links, columns) = (self.links.from(table), || 0..table.columns.len());
        let kind = self.model.kind(table).map(|kind| kind.value);
        if kind == Some(TableKind::Framework) {
            return true;
        }
        if matches!(self.owner(table), Some(Owner::Person)) {
            return false;
        }
        let may_name_person = |column| {
            let is_key = table.primary == [column] && self.links.to(table).next().is_some();
            names_person(table, column)
                && !is_key
                && !self.links.is_reference(table, column)
                && !self.model.is_external(table, column)
        };
        // A mere link gives the row of a tenant to no person.
        let line = self.lines[table.index].map(|(_, line)| line);
        let is_link = |link: &Link<'_>| {
            line.is_some_and(|line| {
                line.owner == Owner::Tenant && line.via.iter().all(|name| name != link.name())
            }) && !self.stands_for_persons(link.parent)
        };
        let is_person = |link: &Link<'_>| {
            ((self.has_owners(link.parent) && !is_link(link))
                || self.model.is(link.parent, TableKind::Persons))
                && !(link.is_polymorphic && kind == Some(TableKind::Things))
        };
        if columns().any(may_name_person) || links.clone().any(is_person) {
            return false;
        }
        let is_settled = |link: &Link<'_>| {
            self.is(link.parent, Class::Other)
                || self.is(link.parent, Class::Records)
                || self.model.is(link.parent, TableKind::Tenants)
        };
        let extends_thing = |link: &Link<'_>| {
            table.primary == [link.column] && self.model.is(link.parent, TableKind::Things)
        };
        let has_content = |column: usize| {
            table.columns[column].domain.kind == TypeKind::Json
                || category(table, column) == Category::FreeText
        };
        let has_payload = columns().any(|column| {
            has_content(column)
                || has_word(
                    "payload handler args arguments params",
                    &words(&table.columns[column].name).pop().unwrap_or_default(),
                )
        });
        if has_payload
            && kind != Some(TableKind::Things)
            && is_named(table, RECORDS)
            && !self.links.to(table).any(|link| self.has_owners(link.child))
        {
            return false;
        }
        let is_harmless = !self.doubtful.contains(&table.index)
            && !is_named(table, BELONGINGS)
            && !columns().any(|column| describes_person(table, column));
        let has_no_text =
            || !columns().any(|column| has_content(column) || self.is_unknown_text(table, column));
        let has_settled_links = links.clone().next().is_some() && links.clone().all(is_settled);
        matches!(kind, Some(TableKind::Things | TableKind::Transient))
            || links.clone().any(extends_thing)
            || (is_harmless && matches!(self.owner(table), Some(Owner::Everybody)))
            || (is_harmless && self.links.to(table).next().is_some())
            || (is_harmless && (has_settled_links || line.is_some()) && has_no_text())
    }

    /// Returns true for text that is neither a key nor needed by the application.
    fn is_unknown_text(&self, table: &Table, column: usize) -> bool {
        table.columns[column].domain.is_text()
            && !table.columns[column].is_rowid
            && !self.links.is_reference(table, column)
            && self.model.structure(table, column).is_none()
    }
}
