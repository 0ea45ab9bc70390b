//! Decides whether an entry can find the person in a delivery of an earlier release. Only the names of its tables are known.

use std::collections::BTreeSet;

use super::versions::Shown;
use crate::finding::{person::Person, search::Search};

/// Tables in which the entry for one tenant describes the person.
pub(super) struct Described {
    /// For each table of persons that has her, all its names in the entry.
    own: Vec<BTreeSet<String>>,
    /// All tables of the database that the tenant may know.
    all: BTreeSet<String>,
}

impl Described {
    /// `person` has the present rows that the tenant holds.
    pub(super) fn new(
        search: &Search<'_>,
        person: &Person,
        shown: &Shown,
        all: Vec<String>,
    ) -> Self {
        let noted = BTreeSet::from_iter(shown.rows.iter().map(|note| note.shape.table.clone()));
        let mut own = Vec::new();
        for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
            if person.rows.contains_key(table.name())
                && rule.as_ref().is_some_and(|rule| rule.via.is_empty())
            {
                let earlier = shown
                    .tables
                    .iter()
                    .filter(|old| old.heir == Some(table.index) && noted.contains(&old.name));
                let mut names = BTreeSet::from_iter(earlier.map(|old| old.name.clone()));
                names.insert(table.name().to_owned());
                own.push(names);
            }
        }
        if own.is_empty() && !noted.is_empty() {
            own.push(noted);
        }
        Self {
            own,
            all: all.into_iter().collect(),
        }
    }

    /// Returns true if a delivery with these tables lacks one of hers. Its list does not say from which database it is.
    pub(super) fn misses(&self, tables: &BTreeSet<String>, has_other_databases: bool) -> bool {
        let is_of_other =
            has_other_databases && 2 * tables.intersection(&self.all).count() < tables.len();
        !is_of_other && self.own.iter().any(|names| names.is_disjoint(tables))
    }
}
