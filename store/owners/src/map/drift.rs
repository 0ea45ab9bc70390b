//! Finds the names of a map that the database lacks.

use std::collections::BTreeSet;

use tables::{database::Description, schema::Schema};

use super::{DeclaredReference, Map, Owner, ReferenceKind, links};
use crate::{
    PrivacyError,
    detect::column_name::{singular, words},
};

/// Maximum number of wrong letters in a misspelled name.
const TYPOS_MAX: usize = 2;

/// Maximum number of names in a note.
const NAMES_MAX: usize = 20;

#[derive(Debug, Default)]
pub(crate) struct Drift {
    gone: BTreeSet<String>,
    /// Missing tables of which tenants did not get all rows or columns.
    pub hidden_tables: BTreeSet<String>,
}

impl Drift {
    pub(crate) fn note(&self) -> Option<String> {
        let mut names = Vec::from_iter(self.gone.iter().take(NAMES_MAX).cloned());
        let rest = self.gone.len() - names.len();
        names.extend((rest > 0).then(|| format!("and {rest} more")));
        let names = names.join(", ");
        (!names.is_empty())
            .then(|| format!("the map names what the database lacks; correct or remove: {names}"))
    }
}

impl Map {
    /// Returns true if each table of a database has an owner, and has the columns that its line names.
    pub fn fits(&self, database: &Description) -> Result<bool, PrivacyError> {
        let schema = Schema::read(database)?;
        let lists = [&self.shared, &self.exclude, &self.framework].into_iter();
        let listed = lists.flatten().flat_map(|name| schema.matching(name));
        let listed: BTreeSet<usize> = listed.map(|table| table.index).collect();

        let lines = self.owner_lines(&schema);
        Ok(schema.user_tables().all(|table| match lines[table.index] {
            Some((_, line)) => {
                (line.column.iter().chain(&line.via)).all(|name| table.has_column(name))
            }
            None => table.is_shadow || listed.contains(&table.index),
        }))
    }

    pub(crate) fn drift(&self, schema: &Schema) -> Drift {
        let mut drift = Drift::default();
        let lines = self.owners.iter().flatten();
        let tables = lines
            .map(|(name, line)| (name, matches!(line.owner, Owner::Person | Owner::Operator)))
            .chain(self.exclude.iter().map(|name| (name, true)))
            .chain(
                self.shared
                    .iter()
                    .chain(&self.framework)
                    .map(|name| (name, false)),
            );
        for (name, is_hidden) in tables.filter(|(name, _)| schema.matching(name).is_empty()) {
            drift.gone.insert(name.clone());
            drift.hidden_tables.extend(is_hidden.then(|| name.clone()));
        }
        for name in self.withhold.iter().chain(&self.secret) {
            let table = table_of(name);
            if schema.matching(table).is_empty() {
                drift.gone.insert(table.to_owned());
                drift.hidden_tables.insert(table.to_owned());
            }
        }

        let lists = [
            &self.withhold,
            &self.secret,
            &self.not_secret,
            &self.not_tenant,
        ];
        let mut columns: Vec<String> = lists.into_iter().flatten().cloned().collect();
        // A `column` can be generated. If it is gone, its table waits for a decision.
        let links = self
            .references
            .iter()
            .filter(|one| one.kind != ReferenceKind::TenantColumn);
        for reference in links {
            columns.extend([reference.from.as_slice(), reference.to.as_slice()].concat());
        }
        for name in self.links.keys() {
            columns.extend_from_slice(links::columns(name).as_slice());
        }
        for (table, line) in self.owners.iter().flatten() {
            columns.extend(
                line.columns
                    .iter()
                    .flatten()
                    .map(|column| format!("{table}.{column}")),
            );
        }
        columns.retain(|name| {
            !drift.gone.contains(table_of(name)) && schema.columns_named(name).is_empty()
        });
        drift.gone.extend(columns);
        drift.gone.extend(self.unused_labels(schema));
        drift
    }

    /// Returns true if a reference does not fit the schema only because of a missing name, and no tenant gains rows without it.
    pub(super) fn can_skip(&self, schema: &Schema, reference: &DeclaredReference) -> bool {
        let mut ends = reference
            .from
            .as_slice()
            .iter()
            .chain(reference.to.as_slice());
        let lacks_table = ends
            .clone()
            .any(|name| schema.matching(table_of(name)).is_empty());
        let lacks_column = ends.any(|name| schema.columns_named(name).is_empty());
        let is_harmless = self.has_owners() || reference.owned != Some(false);
        match reference.kind {
            ReferenceKind::Plain => {
                self.is_lenient && (lacks_table || (lacks_column && is_harmless))
            }
            ReferenceKind::TenantColumn => true,
            _ => lacks_column || self.is_lenient,
        }
    }
}

fn table_of(column: &str) -> &str {
    column.rsplit_once('.').map_or(column, |(table, _)| table)
}

/// Returns true if a name has all words of an old one, or nearly its letters.
pub fn is_similar(old: &str, name: &str) -> bool {
    let stems = |name: &str| BTreeSet::from_iter(words(name).iter().map(|word| singular(word)));
    stems(old).is_subset(&stems(name))
        || strsim::damerau_levenshtein(old, name) <= TYPOS_MAX.min(old.len() / 4)
}
