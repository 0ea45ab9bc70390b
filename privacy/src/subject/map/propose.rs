//! Proposes rules for unclassified tables: first the tables of persons, then along references.
//!
//! A wrong link would erase the rows of others, so a table stays unclassified unless its names are clear.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    PersonalTable, Treatment,
    links::{Link, Links},
    names::{BELONGINGS, PRIVATE, RENDITIONS, SERVED, is_provided},
    unclassified,
};
use crate::{
    PrivacyError,
    detect::{column::Category, column_name::has_word},
    map::{DeclaredReference, Map},
    model::{
        Model, TableKind,
        names::{
            PERSONS, RECIPIENTS, category, column_names, describes_person, emails, is_named,
            names_person, short_name, singular, words,
        },
    },
    schema::{ColumnType, Schema, Table},
    spelling::letters::fold,
};

#[derive(Debug, Default)]
pub(super) struct Proposal {
    /// References without a constraint that the rules need, each with its reason.
    pub(super) references: Vec<(DeclaredReference, String)>,
    pub(super) personal: Vec<(String, PersonalTable)>,
    pub(super) not_personal: Vec<String>,
    pub(super) framework: Vec<String>,
}

/// Classification of a table, by the map or by the proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Class {
    Open,
    Persons,
    /// Each row belongs to a person.
    Owned,
    /// Rows of persons refer to the rows.
    Shared,
    /// The rows belong to no person.
    Other,
}

struct Proposer<'a, 'm> {
    model: &'m Model<'a>,
    links: &'m Links<'a>,
    /// Class of each table, at the position of its first partition.
    classes: Vec<Class>,
    /// Tables with a column that may refer to a person, but has no clear parent.
    doubtful: BTreeSet<usize>,
    proposal: Proposal,
}

/// Proposes rules. The operator can have named identity columns and references for some tables.
pub(super) fn propose<'a>(
    map: &Map,
    schema: &'a Schema,
    model: &Model<'a>,
    named: &BTreeMap<String, PersonalTable>,
) -> Result<Proposal, PrivacyError> {
    let first = |name: &String| schema.named(name).first().copied();
    let links = Links::new(schema, &map.all_references(schema)?.references, model);
    let left = unclassified(map, schema);
    let left: Vec<&Table> = (left.iter().filter_map(first))
        .filter(|table| !table.is_shadow)
        .collect();
    let mut proposer = Proposer {
        model,
        links: &links,
        classes: vec![Class::Other; schema.tables.len()],
        doubtful: model.open_to_persons().map(|open| open.table).collect(),
        proposal: Proposal::default(),
    };
    for table in &left {
        proposer.classes[table.index] = Class::Open;
    }
    for (name, rule) in &map.personal {
        if let Some(table) = first(name) {
            proposer.classes[table.index] = class_of(rule);
            // A polymorphic column gets new types over time.
            let is_used = |link: &&Link<'_>| {
                rule.via
                    .iter()
                    .chain(&rule.about)
                    .any(|name| name == link.name())
            };
            let guesses = links
                .from(table)
                .filter(is_used)
                .filter_map(|link| link.guess.clone());
            proposer.proposal.references.extend(guesses);
        }
    }
    for table in &left {
        let named = named.get(table.name());
        let is_named = |link: &&Link<'_>| {
            named.is_some_and(|rule| rule.via.iter().any(|name| name == link.name()))
        };
        if let Some(via) = links.from(table).find(is_named) {
            proposer.add(table, Some(via), &[]);
        } else if named.is_some() || proposer.is_person_table(table) {
            proposer.add(table, None, &[]);
        }
    }
    proposer.add_children(&left);
    proposer.add_others(&left);
    for (name, rule) in &mut proposer.proposal.personal {
        let named = named.get(name);
        if let Some(named) = named.filter(|named| !named.identifiers.is_empty()) {
            rule.identifiers.clone_from(&named.identifiers);
        }
    }
    Ok(proposer.proposal)
}

fn class_of(rule: &PersonalTable) -> Class {
    match rule {
        _ if rule.shared => Class::Shared,
        _ if rule.has_persons() => Class::Persons,
        _ if rule.via.is_empty() => Class::Other,
        _ => Class::Owned,
    }
}

impl<'a, 'm> Proposer<'a, 'm> {
    fn is(&self, table: &Table, class: Class) -> bool {
        self.classes[table.index] == class
    }

    /// Returns true for a table of persons, and for one such as `profiles` whose rows stand for them.
    fn stands_for_persons(&self, table: &Table) -> bool {
        let extends = |link: &Link<'_>| {
            (link.is_unique() && link.names_owner() && self.is(link.parent, Class::Persons))
                || is_named(table, PERSONS)
        };
        self.is(table, Class::Persons)
            || (self.is(table, Class::Owned) && self.links.from(table).any(extends))
    }

    fn has_owners(&self, table: &Table) -> bool {
        self.is(table, Class::Persons) || self.is(table, Class::Owned)
    }

    fn is_person_table(&self, table: &Table) -> bool {
        let has_persons = |parent: &Table| {
            self.model.is(parent, TableKind::Persons) || self.has_own_addresses(parent)
        };
        let mut links = self.links.from(table);
        if self.model.is(table, TableKind::Persons) {
            // A table such as `employees` can extend `users`. The `owner_id` of a customer names somebody else.
            let is_plain = words(short_name(table)).len() == 1 && is_named(table, PERSONS);
            let is_named = |link: &Link<'_>| !link.has_word("owner") || !is_named(table, PERSONS);
            return !links.any(|link| {
                self.model.is(link.parent, TableKind::Persons)
                    && link.names_owner()
                    && (link.is_unique()
                        || link.has_word("person personid")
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
        !emails(table).is_empty()
            && ![TableKind::Things, TableKind::Framework]
                .into_iter()
                .any(is_other)
            && !self.is_group(table)
    }

    /// Returns true for a table that the rows of many persons refer to, such as their companies.
    fn is_group(&self, table: &Table) -> bool {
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
    fn add_children(&mut self, left: &[&'a Table]) {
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
        let is_about = |link: &&Link<'_>| {
            self.stands_for_persons(link.parent)
                && via.is_none_or(|via| via.column != link.column)
                && (self.model.is_worked_on(table, link.column)
                    || (via.is_some() && link.has_word(RECIPIENTS)))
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
        let links = links.filter(|link| !self.model.is_worked_on(table, link.column));
        let to_person = |link: &Link<'_>| self.stands_for_persons(link.parent);
        let has_tenant = (links.clone()).any(|link| self.model.is(link.parent, TableKind::Tenants));
        // The owner of an organisation's project is only in charge of it.
        let is_owner = |link: &Link<'_>| {
            to_person(link) && link.names_owner() && !(has_tenant && link.has_word("owner"))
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
        (!has_rival || best.0 > 0).then_some(link)
    }

    /// Returns true for a table such as `post_tags`, in which nobody can have written anything.
    fn has_only_keys(&self, table: &Table) -> bool {
        self.links.to(table).next().is_none()
            && (table.columns.iter().enumerate()).all(|(position, column)| {
                column.is_rowid
                    || column.domain.kind == ColumnType::Date
                    || table.primary == [position]
                    || self.links.is_reference(table, position)
            })
    }

    /// Classifies the tables that rows of persons refer to, and those without personal data.
    fn add_others(&mut self, left: &[&'a Table]) {
        let links = self.links;
        for table in left {
            let is_used = links.to(table).any(|link| self.has_owners(link.child));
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
        let is_own = !is_group && (has_names || is_named(table, BELONGINGS));
        let is_telling = is_own || columns().any(|column| describes_person(table, column));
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
        let may_name_person = |column| {
            let is_key = table.primary == [column] && self.links.to(table).next().is_some();
            names_person(table, column)
                && !is_key
                && !self.links.is_reference(table, column)
                && !self.model.is_external(table, column)
        };
        let is_person = |link: &Link<'_>| {
            (self.has_owners(link.parent) || self.model.is(link.parent, TableKind::Persons))
                && !(link.is_polymorphic && kind == Some(TableKind::Things))
        };
        if columns().any(may_name_person) || links.clone().any(is_person) {
            return false;
        }
        let is_settled = |link: &Link<'_>| {
            self.is(link.parent, Class::Other) || self.model.is(link.parent, TableKind::Tenants)
        };
        let extends_thing = |link: &Link<'_>| {
            table.primary == [link.column] && self.model.is(link.parent, TableKind::Things)
        };
        let has_content = |column: usize| {
            table.columns[column].domain.kind == ColumnType::Json
                || category(table, column) == Category::FreeText
        };
        let is_harmless = !self.doubtful.contains(&table.index)
            && !is_named(table, BELONGINGS)
            && !columns().any(|column| describes_person(table, column));
        matches!(kind, Some(TableKind::Things | TableKind::Transient))
            || links.clone().any(extends_thing)
            || (is_harmless && self.links.to(table).next().is_some())
            || (is_harmless
                && links.clone().next().is_some()
                && links.clone().all(is_settled)
                && !columns()
                    .any(|column| has_content(column) || self.is_unknown_text(table, column)))
    }

    /// Returns true for text that is neither a key nor needed by the application.
    fn is_unknown_text(&self, table: &Table, column: usize) -> bool {
        table.columns[column].domain.is_text()
            && !table.columns[column].is_rowid
            && !self.links.is_reference(table, column)
            && self.model.structure(table, column).is_none()
    }

    fn add(&mut self, table: &Table, via: Option<&Link<'_>>, about: &[&Link<'_>]) {
        let is_language =
            |name: &&String| has_word("language locale lang langue sprache", &fold(name));
        let names: BTreeSet<String> = about.iter().map(|link| link.name().to_owned()).collect();
        let mut rule = PersonalTable {
            via: via.iter().map(|link| link.name().to_owned()).collect(),
            about: names.into_iter().collect(),
            hidden: self.secrets(table),
            ..PersonalTable::default()
        };
        if via.is_some() || about.is_empty() {
            (rule.identifiers, rule.provided) = (emails(table), self.provided(table));
        }
        if rule.has_persons() {
            let mut names = table.columns.iter().map(|column| &column.name);
            rule.language = names.find(is_language).cloned();
        }
        let is_used = |link: &&Link<'_>| {
            via.iter()
                .chain(about)
                .any(|used| used.column == link.column)
        };
        let guesses = self
            .links
            .from(table)
            .filter(is_used)
            .filter_map(|link| link.guess.clone());
        self.proposal.references.extend(guesses);
        self.classes[table.index] = class_of(&rule);
        self.proposal.personal.push((table.name().to_owned(), rule));
    }

    fn secrets(&self, table: &Table) -> Vec<String> {
        column_names(table, |column| self.model.secret(table, column).is_some())
    }

    fn provided(&self, table: &Table) -> Vec<String> {
        column_names(table, |column| {
            !table.columns[column].is_rowid
                && !self.links.is_reference(table, column)
                && !self.model.is(table, TableKind::Transient)
                && self.model.secret(table, column).is_none()
                && is_provided(table, column)
        })
    }
}
