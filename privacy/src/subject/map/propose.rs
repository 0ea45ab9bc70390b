//! Proposes rules for unclassified tables: first by identity columns, then along foreign keys. Reads no rows.
//!
//! A wrong link would erase the rows of others, so a table stays unclassified unless its names are clear.

use std::collections::BTreeMap;

use super::{
    PersonalTable, all_references, is_reference,
    names::{
        DERIVED, GROUPS, HELPERS, MIGRATIONS, OWNERS, PERSONS, RECIPIENTS, category, column_names,
        describes_person, emails, is_named, secrets, short_name, singular,
    },
    reference_count, unclassified,
};
use crate::{
    PrivacyError,
    detect::{
        column::Category,
        column_name::{has_word, words_of},
    },
    map::{Map, Reference},
    schema::{ColumnType, Schema, Table},
    spelling::letters::fold,
};

#[derive(Debug, Default)]
pub(super) struct Proposal {
    /// References without a constraint that the rules need, from one `TABLE.COLUMN` to another.
    pub(super) references: Vec<(String, String)>,
    pub(super) personal: Vec<(String, PersonalTable)>,
    pub(super) not_personal: Vec<String>,
}

/// Reference between two different tables.
struct Link<'a> {
    child: &'a Table,
    /// Column that names the reference in a rule.
    column: usize,
    parent: &'a Table,
    /// The link is only a guess from the name of its column.
    is_guess: bool,
}

struct Proposer<'a> {
    links: Vec<Link<'a>>,
    references: Vec<Reference>,
    /// Tables that have no rule yet.
    left: Vec<&'a Table>,
    persons: Vec<&'a str>,
    /// Tables whose rows belong to persons, and the tables of persons.
    owned: Vec<&'a str>,
    proposal: Proposal,
}

/// Proposes rules. The operator can have named identity columns and references for some tables.
pub(super) fn propose(
    map: &Map,
    schema: &Schema,
    named: &BTreeMap<String, PersonalTable>,
) -> Result<Proposal, PrivacyError> {
    let references = all_references(map, schema)?.references;
    let first = |name: &String| schema.find(name).ok().map(|partitions| partitions[0]);
    let with_rule = |wanted: fn(&PersonalTable) -> bool| {
        let names = map
            .personal
            .iter()
            .filter(move |(_, rule)| !rule.shared && wanted(rule));
        names
            .filter_map(|(name, _)| first(name))
            .map(Table::name)
            .collect()
    };
    let mut proposer = Proposer {
        links: links(schema, &references),
        references,
        left: unclassified(map, schema)
            .iter()
            .filter_map(first)
            .filter(|table| !table.is_shadow)
            .collect(),
        persons: with_rule(|rule| rule.via.is_empty()),
        owned: with_rule(|_| true),
        proposal: Proposal::default(),
    };
    for table in proposer.left.clone() {
        let named = named.get(table.name());
        let is_named_link = |link: &Link<'_>| {
            named.is_some_and(|rule| rule.via.contains(&table.columns[link.column].name))
        };
        let via = proposer
            .links_from(table)
            .find(|(_, link)| is_named_link(link))
            .map(|(index, _)| index);
        if let Some(via) = via {
            proposer.add(table, &[via]);
        } else if named.is_some() || proposer.is_person_table(table) {
            proposer.persons.push(table.name());
            proposer.add(table, &[]);
        }
    }
    proposer.add_children();
    proposer.add_parents();
    for (name, rule) in &mut proposer.proposal.personal {
        if let Some(named) = named
            .get(name)
            .filter(|named| !named.identifiers.is_empty())
        {
            rule.identifiers.clone_from(&named.identifiers);
        }
    }
    Ok(proposer.proposal)
}

impl<'a> Proposer<'a> {
    fn links_from(&self, table: &Table) -> impl Iterator<Item = (usize, &Link<'a>)> {
        let index = table.index;
        self.links
            .iter()
            .enumerate()
            .filter(move |(_, link)| link.child.index == index)
    }

    fn is_person_table(&self, table: &Table) -> bool {
        if is_named(table, PERSONS) {
            // A table such as `employees` can extend `users`, and `team_members` links persons with groups.
            let is_plain = words_of(short_name(table)).len() == 1;
            let extends = |link: &Link<'_>| {
                is_named(link.parent, PERSONS)
                    && link.names_owner()
                    && (!is_plain || link.is_unique())
            };
            return !self.links_from(table).any(|(_, link)| extends(link));
        }
        !emails(table).is_empty()
            && !is_named(table, GROUPS)
            && !self.has_owner(table)
            && !self.is_above_persons(table)
    }

    fn has_owner(&self, table: &Table) -> bool {
        let has_persons = |parent: &Table| {
            is_named(parent, PERSONS)
                || self.persons.contains(&parent.name())
                || (!emails(parent).is_empty()
                    && !is_named(parent, GROUPS)
                    && !self.is_above_persons(parent))
        };
        self.links_from(table)
            .any(|(_, link)| (link.names_owner() && has_persons(link.parent)) || link.is_part())
    }

    /// Returns true for a table that the rows of persons refer to, such as their companies.
    fn is_above_persons(&self, table: &Table) -> bool {
        let is_plain =
            |child: &Table| words_of(short_name(child)).len() == 1 && is_named(child, PERSONS);
        self.links.iter().any(|link| {
            link.parent.name() == table.name() && is_plain(link.child) && !link.is_unique()
        })
    }

    /// Adds the tables that refer to persons, and then the parts of their rows, such as the lines of orders.
    fn add_children(&mut self) {
        loop {
            let count = self.left.len();
            for table in self.left.clone() {
                if let Some(via) = self.owner_link(table) {
                    let is_recipient = |link: &Link<'_>| {
                        self.persons.contains(&link.parent.name()) && link.has_word(RECIPIENTS)
                    };
                    let about = self
                        .links_from(table)
                        .filter(|(index, link)| *index != via && is_recipient(link));
                    let links: Vec<usize> = [via]
                        .into_iter()
                        .chain(about.map(|(index, _)| index))
                        .collect();
                    self.add(table, &links);
                }
            }
            if self.left.len() == count {
                return;
            }
        }
    }

    /// Returns the one reference that says whose row it is.
    fn owner_link(&self, table: &Table) -> Option<usize> {
        if is_named(table, GROUPS) || self.is_above_persons(table) {
            return None;
        }
        let to_person = |link: &Link<'_>| self.persons.contains(&link.parent.name());
        let names_persons = self.links_from(table).any(|(_, link)| to_person(link));
        let rank =
            |link: &Link<'_>| match (to_person(link), self.owned.contains(&link.parent.name())) {
                (true, _) if link.names_owner() => Some(u8::from(!link.is_required())),
                (false, true) if link.is_part() => Some(2),
                (false, true) if link.is_required() && !names_persons => Some(3),
                _ => None,
            };
        let ranked = self
            .links_from(table)
            .filter_map(|(index, link)| Some((rank(link)?, link.column, index)));
        ranked.min().map(|(_, _, index)| index)
    }

    /// Classifies the tables that other tables refer to, and those of migration tools.
    fn add_parents(&mut self) {
        for table in self.left.clone() {
            let name = table.name();
            let children: Vec<&str> = self
                .links
                .iter()
                .filter(|link| link.parent.name() == name)
                .map(|link| link.child.name())
                .collect();
            let has_personal_child = children.iter().any(|child| self.owned.contains(child));
            let has_personal_parent = self
                .links_from(table)
                .any(|(_, link)| self.owned.contains(&link.parent.name()));
            let is_telling = (0..table.columns.len()).any(|column| describes_person(table, column));
            if is_telling && has_personal_child {
                let provided = if is_named(table, GROUPS) {
                    Vec::new()
                } else {
                    self.provided(table)
                };
                let rule = PersonalTable {
                    shared: true,
                    provided,
                    hidden: secrets(table),
                    ..PersonalTable::default()
                };
                self.proposal.personal.push((name.to_owned(), rule));
            } else if has_word(MIGRATIONS, short_name(table))
                || (!is_telling && !has_personal_parent && !children.is_empty())
            {
                self.proposal.not_personal.push(name.to_owned());
            }
        }
    }

    /// Adds a rule. The first of the links is `via`, and the others are `about`.
    fn add(&mut self, table: &'a Table, links: &[usize]) {
        let links: Vec<&Link<'_>> = links.iter().map(|&index| &self.links[index]).collect();
        let mut names = links
            .iter()
            .map(|link| table.columns[link.column].name.clone());
        let is_language =
            |name: &&String| has_word("language locale lang langue sprache", &fold(name));
        let rule = PersonalTable {
            identifiers: emails(table),
            via: names.next().into_iter().collect(),
            about: names.collect(),
            provided: self.provided(table),
            hidden: secrets(table),
            language: table
                .columns
                .iter()
                .map(|column| &column.name)
                .find(is_language)
                .filter(|_| links.is_empty())
                .cloned(),
            ..PersonalTable::default()
        };
        let guesses = links.iter().filter(|link| link.is_guess);
        let references: Vec<_> = guesses
            .map(|link| {
                (
                    table.label(link.column),
                    link.parent.label(link.parent.primary[0]),
                )
            })
            .collect();
        self.proposal.references.extend(references);
        self.proposal.personal.push((table.name().to_owned(), rule));
        self.owned.push(table.name());
        self.left.retain(|other| other.index != table.index);
    }

    fn provided(&self, table: &Table) -> Vec<String> {
        let is_derived = |name: &str| {
            words_of(name)
                .iter()
                .any(|word| has_word(DERIVED, singular(word)) || has_word(DERIVED, word))
        };
        column_names(table, |column| {
            let name = &table.columns[column].name;
            let is_key = table.columns[column].is_rowid
                || is_reference(&self.references, table, column)
                || words_of(name).last().is_some_and(|last| last == "id");
            !is_key
                && !is_derived(short_name(table))
                && !is_derived(name)
                && category(table, column) != Category::Secret
        })
    }
}

impl Link<'_> {
    fn has_word(&self, list: &str) -> bool {
        words_of(&self.child.columns[self.column].name)
            .iter()
            .any(|word| has_word(list, word))
    }

    fn names_owner(&self) -> bool {
        let is_owner = self.has_word(OWNERS)
            || self.has_word(PERSONS)
            || self.has_word(singular(&fold(short_name(self.parent))));
        (is_owner || self.child.primary == [self.column])
            && !self.has_word(HELPERS)
            && !self.has_word(RECIPIENTS)
    }

    /// Returns true for a link such as that from `order_lines` to `orders`.
    fn is_part(&self) -> bool {
        let (child, parent) = (
            words_of(short_name(self.child)),
            words_of(short_name(self.parent)),
        );
        child.len() > parent.len()
            && child
                .iter()
                .zip(&parent)
                .all(|(own, other)| singular(own) == singular(other))
    }

    fn is_required(&self) -> bool {
        self.child.columns[self.column].domain.is_required
    }

    fn is_unique(&self) -> bool {
        let name = std::slice::from_ref(&self.child.columns[self.column].name);
        self.child.primary == [self.column]
            || self
                .child
                .description
                .keys
                .unique
                .iter()
                .any(|key| key == name)
    }
}

fn links<'a>(schema: &'a Schema, references: &[Reference]) -> Vec<Link<'a>> {
    let mut links = Vec::new();
    for reference in references.iter().filter(|reference| reference.is_owned) {
        let (child, key) = (&schema.tables[reference.child.table], &reference.parents[0]);
        let parent = &schema.tables[key.table];
        // In a composite key, avoid a column such as `tenant_id`, which other keys have too.
        let is_common = |&(&own, &other): &(&usize, &usize)| {
            (
                reference_count(references, child, own),
                child.columns[own].name == parent.columns[other].name,
            )
        };
        let columns = reference
            .child
            .columns
            .iter()
            .zip(&key.columns)
            .min_by_key(is_common);
        links.extend(columns.map(|(&column, _)| Link {
            child,
            column,
            parent,
            is_guess: false,
        }));
    }
    for child in schema.user_tables().filter(|table| !table.is_shadow) {
        for column in (0..child.columns.len()).filter(|&column| {
            !is_reference(references, child, column) && !child.looks_polymorphic(column)
        }) {
            let words = words_of(&child.columns[column].name);
            let Some((_, start)) = words.split_last().filter(|(last, _)| *last == "id") else {
                continue;
            };
            let is_parent = |table: &&Table| {
                table.primary.len() == 1 && singular(&fold(table.name())) == start.join("_")
            };
            let is_single = !matches!(
                child.columns[column].domain.kind,
                ColumnType::Array | ColumnType::Json
            );
            let parent = schema.user_tables().find(is_parent).filter(|_| is_single);
            links.extend(parent.map(|parent| Link {
                child,
                column,
                parent,
                is_guess: true,
            }));
        }
    }
    links.retain(|link| link.child.name() != link.parent.name());
    links
}
