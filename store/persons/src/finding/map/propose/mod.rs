//! Proposes rules for unclassified tables: first the tables of persons, then along references.
//!
//! A wrong link would erase the rows of others, so a table stays unclassified unless its names are clear.

mod from_owners;
mod links;
mod names;
mod of_lines;
mod others;
mod records;

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::{Schema, Table};

use self::{
    links::{Link, Links},
    names::{ADDRESSES, PROOFS, is_provided},
};
use super::{PersonalTable, unclassified};
use owners::{
    PrivacyError,
    detect::column_name::has_word,
    map::{DeclaredReference, Map, OwnerLine, ReferenceKind},
    model::{
        Model, TableKind,
        names::{PERSONS, column_names, is_named, short_name, singular, words},
    },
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
    /// The rows are records of tenants, which users entered.
    Records,
    /// The rows belong to no person.
    Other,
}

/// Treatment of the rows that have both a tenant and a user.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Records {
    OfTenants,
    /// The proposal of earlier releases, on which the effect of stored erasures depends.
    OfUsers,
}

struct Proposer<'a, 'm> {
    schema: &'a Schema,
    map: &'m Map,
    records: Records,
    /// Line of each table in `[owners]`, with its key.
    lines: Vec<Option<(&'m str, &'m OwnerLine)>>,
    /// Tables whose rows can be records of tenants.
    of_tenants: BTreeSet<usize>,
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
    records: Records,
) -> Result<Proposal, PrivacyError> {
    let first = |name: &String| schema.named(name).first().copied();
    let mut references = map.all_references(schema)?.references;
    for reference in &mut references {
        // A line of `[links]` can lead to the person of a row.
        reference.is_owned |= reference.kind != ReferenceKind::Plain;
    }
    let links = Links::new(schema, &references, model);
    let left = unclassified(map, schema);
    let left: Vec<&Table> = (left.iter().filter_map(first))
        .filter(|table| !table.is_shadow)
        .collect();
    let mut proposer = Proposer {
        schema,
        map,
        records,
        lines: map.owner_lines(schema),
        of_tenants: BTreeSet::new(),
        model,
        links: &links,
        classes: vec![Class::Other; schema.tables.len()],
        doubtful: model.open_to_persons().map(|open| open.table).collect(),
        proposal: Proposal::default(),
    };
    if records == Records::OfTenants {
        proposer.find_tenant_tables();
    }
    for table in &left {
        proposer.classes[table.index] = Class::Open;
    }
    for (name, rule) in &map.personal {
        if let Some(table) = first(name) {
            let has_records = proposer.of_tenants.contains(&table.index)
                && !rule.via.is_empty()
                && !rule.overwrite.is_empty();
            proposer.classes[table.index] = if has_records {
                Class::Records
            } else {
                class_of(rule)
            };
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
    proposer.follow_lines(&left);
    proposer.add_others(&left);
    if records == Records::OfTenants {
        proposer.add_guesses();
    }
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
        _ if rule.via.is_empty() && rule.personal_without.is_none() => Class::Other,
        _ => Class::Owned,
    }
}

impl Proposer<'_, '_> {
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
            (rule.identifiers, rule.provided) =
                (self.model.identifiers(table), self.provided(table));
        }
        let is_of_person = via.is_some_and(|via| self.is(via.parent, Class::Persons));
        let has_addresses = words(short_name(table))
            .iter()
            .rev()
            .take(2)
            .any(|word| has_word(ADDRESSES, &singular(word)))
            && (is_named(table, ADDRESSES) || is_named(table, "address"));
        if is_of_person && has_addresses && self.records == Records::OfTenants {
            // The name of the table says what such a column has.
            rule.identifiers.extend(column_names(table, |column| {
                let column = &table.columns[column];
                column.domain.is_text() && has_word("address adresse value", &fold(&column.name))
            }));
        }
        if is_of_person && has_addresses && !rule.identifiers.is_empty() {
            let mut names = table.columns.iter().map(|column| &column.name);
            let is_proof = |name: &&String| {
                let own = words(name);
                own.iter()
                    .all(|word| has_word(PROOFS, word) || has_word("is at on email", word))
                    && own.iter().any(|word| has_word(PROOFS, word))
            };
            (rule.names_owner, rule.verified) = (true, names.find(is_proof).cloned());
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
