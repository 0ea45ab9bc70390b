//! Follows the tables with `names-owner`, which list the addresses of persons: from an address to its person, and back.

use std::collections::BTreeSet;

use tables::{schema::Schema, values::truth};

use super::{
    map::{SubjectMap, TableRule},
    person::{self, Digest},
    search::{Matches, Positions, Search, all_columns},
};
use owners::{
    PrivacyError,
    input::{Input, Row},
    map::{Key, Reference},
};

/// A table with `names-owner`, and its reference to the persons.
struct AddressBook<'a> {
    schema: &'a Schema,
    map: &'a SubjectMap,
    reference: &'a Reference,
    rule: &'a TableRule,
}

impl Search<'_> {
    /// Adds the persons who have a matching address to the roots.
    pub(crate) fn add_owners(&mut self, matches: &mut Matches) -> Result<(), PrivacyError> {
        for book in AddressBook::all(&self.schema, &self.map) {
            let mut keys = BTreeSet::new();
            book.addresses(&mut self.input, |key, row| {
                let is_match = matches.naming.contains_key(&(row.table.index, row.number));
                keys.extend(is_match.then_some(key));
                Ok(())
            })?;
            book.owners(&mut self.input, |key, row, _| {
                let table = row.table.index;
                if keys.contains(&key) && !self.tenants.is_foreign((table, row.number))? {
                    matches.roots.entry(table).or_default().insert(row.number);
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Returns the proven addresses of some persons, except those that another person has too.
    pub(crate) fn other_addresses(
        &mut self,
        roots: &Positions,
    ) -> Result<BTreeSet<Digest>, PrivacyError> {
        let is_root = |row: Row<'_>| {
            (roots.get(&row.table.index)).is_some_and(|rows| rows.contains(&row.number))
        };
        let mut all = BTreeSet::new();
        for book in
            AddressBook::all(&self.schema, &self.map).filter(|book| book.rule.verified.is_some())
        {
            let (mut keys, mut own) = (BTreeSet::new(), BTreeSet::new());
            book.owners(&mut self.input, |key, row, _| {
                keys.extend(is_root(row).then_some(key));
                Ok(())
            })?;
            book.addresses(&mut self.input, |key, row| {
                if keys.contains(&key) {
                    own.extend(person::identifiers(row, &book.rule.identifiers)?);
                }
                Ok(())
            })?;
            let mut remove = |key: Vec<String>, row: Row<'_>, rule: &TableRule| {
                if !keys.contains(&key) {
                    for digest in person::matching_identifiers(row, &rule.identifiers)? {
                        own.remove(&digest);
                    }
                }
                Ok(())
            };
            book.addresses(&mut self.input, |key, row| remove(key, row, book.rule))?;
            book.owners(&mut self.input, remove)?;
            all.extend(own);
        }
        Ok(all)
    }
}

impl<'a> AddressBook<'a> {
    fn all(schema: &'a Schema, map: &'a SubjectMap) -> impl Iterator<Item = Self> {
        let references = map.links.references.iter().enumerate();
        references.filter_map(move |(index, reference)| {
            let rule = map.rules[reference.child.table].as_ref()?;
            (rule.names_owner && reference.is_plain() && map.is_via(index)).then_some(Self {
                schema,
                map,
                reference,
                rule,
            })
        })
    }

    /// Passes each proven address to `visit`, with the key of its person. Anybody can add an unproven one to an account.
    fn addresses(
        &self,
        input: &mut Input<'_>,
        mut visit: impl FnMut(Vec<String>, Row<'_>) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        self.rows(input, &self.reference.child, |key, row| {
            let is_proven = match self.rule.verified {
                Some(column) => (row.value(column)?).is_some_and(|value| {
                    !value.text.is_empty() && truth(&value.text) != Some(false)
                }),
                None => true,
            };
            if is_proven { visit(key, row) } else { Ok(()) }
        })
    }

    /// Passes each person to `visit`, with the key and the rule of the table.
    fn owners(
        &self,
        input: &mut Input<'_>,
        mut visit: impl FnMut(Vec<String>, Row<'_>, &TableRule) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        for parent in &self.reference.parents {
            if let Some(rule) = self.map.rules[parent.table]
                .as_ref()
                .filter(|rule| !rule.is_shared)
            {
                self.rows(input, parent, |key, row| visit(key, row, rule))?;
            }
        }
        Ok(())
    }

    /// Reads one end of the reference, without the rows whose key has a NULL.
    fn rows(
        &self,
        input: &mut Input<'_>,
        end: &Key,
        mut visit: impl FnMut(Vec<String>, Row<'_>) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        let (table, parent) = (&self.schema.tables[end.table], &self.reference.parents[0]);
        let read = input.rows(table, &all_columns(table), |row| {
            let mut key = Vec::new();
            for (&own, &other) in end.columns.iter().zip(&parent.columns) {
                let Some(value) = row.value(own)? else {
                    return Ok(());
                };
                let domain = &self.schema.tables[parent.table].columns[other].domain;
                key.push(domain.canonical(&value.text).into_owned());
            }
            visit(key, row)
        });
        read.map(drop)
    }
}
