//! Turns the name of a person into references to rows, in all databases.

use std::{collections::BTreeSet, path::PathBuf};

use snapshot::progress::Progress;
use tables::{database::Engines, schema::Table};

use super::{
    files::{self, Pattern},
    person::{self, Person},
    search::{Positions, Search, all_columns},
    tenants::Coverage,
};
use crate::{StoredMap, TenantScope, Who, failure, refusal};
use owners::{
    PrivacyError, Reason,
    spelling::letters::{composed, fold},
};

/// A person, and the places in which to search.
#[derive(Clone, Copy)]
pub struct Inquiry<'a> {
    pub who: &'a Who,
    pub maps: &'a [StoredMap],
    pub tenants: &'a TenantScope,
    /// Patterns for files, besides those of the maps.
    pub files: &'a [String],
    pub engines: &'static dyn Engines,
}

impl Inquiry<'_> {
    /// Opens the database of each map.
    pub(crate) fn open(
        &self,
        progress: &Progress,
    ) -> Result<(Vec<Search<'static>>, Coverage), PrivacyError> {
        let mut searches = Vec::new();
        for stored in self.maps {
            stored.map.refuse_open()?;
            let mut search = Search::new(stored, stored.open()?, self.tenants, progress)?;
            for text in &stored.map.files {
                let pattern = Pattern::new(text).and_then(|pattern| search.add_pattern(&pattern));
                pattern.map_err(|problem| problem.at(stored.path.display()))?;
            }
            searches.push(search);
        }
        for text in self.files {
            files::add_to_all(&Pattern::new(text)?, &mut searches)?;
        }
        if self.who.column().is_none() && self.maps.iter().all(StoredMap::lacks_identifiers) {
            return Err(refusal(
                Reason::NoPersonalColumn,
                "cannot search for the person: no table of the map has `identifiers`",
                "add the column with the e-mail address to the map, or name the row as TABLE.COLUMN=VALUE",
            ));
        }
        let count = |column| {
            searches
                .iter()
                .filter(|search| search.has_personal_column(column))
                .count()
        };
        match self.who.column().map(count) {
            None | Some(1) => {}
            Some(0) => {
                return Err(refusal(
                    Reason::NoPersonalColumn,
                    "no table with personal data has the column before `=`",
                    "write TABLE.COLUMN=VALUE, with a table that the map lists under `personal`",
                ));
            }
            // The same key can name different persons.
            Some(_) => {
                return Err(failure(
                    "several databases have the column before `=`",
                    "name the person by an identifier, or choose one database with `--database URL`",
                ));
            }
        }
        let coverage = Coverage {
            scope: self.tenants.clone(),
            keys: searches
                .iter()
                .filter_map(|search| search.tenants.key())
                .collect(),
            found: BTreeSet::new(),
        };
        Ok((searches, coverage))
    }

    /// Returns the directories of the files that the maps name. A path below them can name a person.
    #[must_use]
    pub fn file_roots(&self) -> Vec<PathBuf> {
        let of_map = |stored: &'_ crate::StoredMap| {
            Vec::from_iter(stored.map.files.iter().cloned().chain(stored.uploads()))
        };
        let texts = self
            .maps
            .iter()
            .flat_map(of_map)
            .chain(self.files.iter().cloned());
        let patterns = texts.flat_map(|text| Pattern::new(&text));
        patterns.map(|pattern| pattern.root().to_owned()).collect()
    }

    /// Fails if no database has the tenant of the request.
    pub(crate) fn check_tenant(&self, searches: &[Search<'_>]) -> Result<(), PrivacyError> {
        match self.tenants.limit() {
            Some(tenant) if searches.iter().all(|search| search.tenants.is_unknown) => {
                Err(refusal(
                    Reason::NoTenant,
                    format!("no database has the tenant {:?}", tenant.to_string()),
                    "check the value of `--tenant` or `--tenant-schema`",
                ))
            }
            _ => Ok(()),
        }
    }
}

/// Makes the identifiers from each database apply to the others.
pub(crate) fn share_identifiers(persons: Vec<&mut Person>) {
    let all = persons.iter().flat_map(|person| &person.identifiers);
    let identifiers: BTreeSet<_> = all.copied().collect();
    for person in persons {
        person.identifiers.clone_from(&identifiers);
    }
}

impl Search<'_> {
    /// Returns the rows that a name leads to.
    pub(crate) fn roots(&mut self, who: &Who) -> Result<Positions, PrivacyError> {
        let roots = match who.column() {
            Some(column) if self.has_personal_column(column) => self.row_with(column, who)?,
            Some(_) => Positions::new(),
            None => {
                self.warn_of_other_accents(who.value())?;
                let mut matches = self.matches(&Person::named(who))?;
                self.add_owners(&mut matches)?;
                self.without_hidden(who, matches.roots)?
            }
        };
        for (table, rows) in roots.iter().filter(|(_, rows)| rows.len() > 1) {
            self.refuse_several_persons(*table, rows)?;
            self.warnings.push(format!(
                "{} rows of {} have this identifier; if they are different persons, name one as TABLE.COLUMN=VALUE",
                rows.len(),
                self.schema.tables[*table].name()
            ));
        }
        Ok(roots)
    }

    pub(crate) fn identify(
        &mut self,
        who: &Who,
        roots: &Positions,
    ) -> Result<Person, PrivacyError> {
        let mut person = Person::named(who);
        person.extend(self.describe(roots)?);
        person.identifiers.extend(self.other_addresses(roots)?);
        Ok(person)
    }

    fn has_personal_column(&self, name: &str) -> bool {
        let is_personal = |table: &Table| {
            self.map.rules[table.index]
                .as_ref()
                .is_some_and(|rule| !rule.is_shared)
        };
        self.schema
            .find_column(name)
            .is_ok_and(|found| is_personal(found[0].0))
    }

    /// Warns of identifiers that differ only in their accents. They can be those of others, so the search leaves them out.
    fn warn_of_other_accents(&mut self, wanted: &str) -> Result<(), PrivacyError> {
        let (folded, own) = (fold(wanted), person::identifier(&composed(wanted)));
        for (table, rule) in self.schema.tables.iter().zip(&self.map.rules) {
            let Some(rule) = rule.as_ref().filter(|rule| !rule.identifiers.is_empty()) else {
                continue;
            };
            let is_similar = |text: &str| {
                !(text.is_ascii() && wanted.is_ascii())
                    && fold(text.trim()) == folded
                    && person::identifier(&composed(text)) != own
            };
            let mut count = 0;
            self.input.rows(table, &rule.identifiers, |row| {
                for &column in &rule.identifiers {
                    let is_similar = row
                        .value(column)?
                        .is_some_and(|value| is_similar(&value.text));
                    count += u64::from(
                        is_similar && !self.tenants.is_foreign((table.index, row.number))?,
                    );
                }
                Ok(())
            })?;
            self.warnings.extend((count > 0).then(|| format!(
                "identifiers in {} that differ from this one only in accents or punctuation: {count}; if they are the same person, repeat the command with their spelling",
                table.name()
            )));
        }
        Ok(())
    }

    /// Leaves out the rows that the tenant of the request lacks, such as the account of a member of others, if it chose the name.
    fn without_hidden(
        &mut self,
        who: &Who,
        mut rows: Positions,
    ) -> Result<Positions, PrivacyError> {
        if !who.is_from_tenant() || !self.tenants.is_limited() || rows.is_empty() {
            return Ok(rows);
        }
        let person = self.describe(&rows)?;
        let found = self.find(person)?;
        let visible = found.visible();
        for (table, positions) in &mut rows {
            let start = found.graph.rows[*table].start;
            positions.retain(|position| visible.contains(start + position));
        }
        rows.retain(|_, positions| !positions.is_empty());
        Ok(rows)
    }

    /// Returns the only row that has the value of `who` in the column `TABLE.COLUMN`, if there is one.
    fn row_with(&mut self, name: &str, who: &Who) -> Result<Positions, PrivacyError> {
        let wanted = who.value();
        let (mut found, mut equivalent) = (Positions::new(), Positions::new());
        let mut is_foreign = false;
        for (table, column) in self.schema.find_column(name)? {
            let domain = &table.columns[column].domain;
            let rule = self.map.rules[table.index].as_ref();
            self.input.rows(table, &all_columns(table), |row| {
                let Some(value) = row.value(column)? else {
                    return Ok(());
                };
                if rule.map_or(Ok(false), |rule| rule.is_tenant(row))? {
                    return Ok(());
                }
                let (text, wanted) = (domain.canonical(&value.text), domain.canonical(wanted));
                if composed(&text) != composed(&wanted) {
                    return Ok(());
                } else if self.tenants.is_foreign((table.index, row.number))? {
                    is_foreign = true;
                } else if text == wanted {
                    found.entry(table.index).or_default().insert(row.number);
                } else {
                    equivalent
                        .entry(table.index)
                        .or_default()
                        .insert(row.number);
                }
                Ok(())
            })?;
        }
        // Two keys can differ only in the composition of their accents.
        let found = if found.is_empty() { equivalent } else { found };
        let found = self.without_hidden(who, found)?;
        match found.values().map(BTreeSet::len).sum() {
            0 if is_foreign && !who.is_from_tenant() => Err(refusal(
                Reason::NoPerson,
                format!("the row with this value in the column {name} belongs to another tenant"),
                "check the key of the person, and the tenant",
            )),
            0 | 1 => Ok(found),
            count @ 2_usize.. => Err(refusal(
                Reason::SeveralPersons,
                format!("{count} rows have this value in the column {name}"),
                "name one person by the primary key, or by the value of an identity column alone",
            )),
        }
    }
}
