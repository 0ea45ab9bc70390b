//! Finds the names of a map that a migration has dropped or renamed.

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::{Schema, Table};

use super::{DeclaredReference, Map, Owner, ReferenceKind, links};
use crate::{
    Problem,
    detect::column_name::{singular, words},
};

/// Maximum number of wrong letters in a misspelled name.
const TYPOS_MAX: usize = 2;

/// A schema does not show if a name was dropped or renamed. So whatever may be withheld data under a new name waits for a
/// decision.
#[derive(Debug, Default)]
pub(crate) struct Drift {
    gone: BTreeSet<String>,
    /// Missing tables of which tenants did not get all rows or columns.
    pub(crate) hidden_tables: BTreeSet<String>,
    /// Tables that may be one of these.
    pub(crate) suspect_tables: BTreeMap<usize, Problem>,
    /// Columns of a table that may be a missing withheld or secret one.
    pub(crate) suspect_columns: Vec<(usize, Vec<usize>, Problem)>,
}

impl Drift {
    pub(crate) fn note(&self) -> Option<String> {
        let names = Vec::from_iter(self.gone.iter().map(String::as_str)).join(", ");
        (!names.is_empty())
            .then(|| format!("the map names what the database lacks; correct or remove: {names}"))
    }
}

impl Map {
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
        let mut columns = [&self.not_secret[..], &self.not_tenant].concat();
        for (key, names) in [("withhold", &self.withhold), ("secret", &self.secret)] {
            for name in names
                .iter()
                .filter(|name| schema.columns_named(name).is_empty())
            {
                let table = table_of(name);
                let problem = Problem::new(
                    format!("`{key}` names {name}, which is gone or has another name"),
                    "correct or remove the entry; until then, tenants get no column that can be the same",
                );
                let problem = self.places.locate(key, name, problem);
                let tables = schema.matching(table);
                for table in &tables {
                    let old = name.rsplit('.').next().unwrap_or_default();
                    let known = self.delivered_columns(table);
                    let is_listed = |column: usize| {
                        [&self.withhold, &self.secret, &self.not_secret]
                            .iter()
                            .any(|names| names.contains(&table.label(column)))
                    };
                    let is_suspect = |&column: &usize| {
                        let own = &table.columns[column];
                        !own.is_rowid
                            && !is_listed(column)
                            && (is_similar(old, &own.name)
                                || known.is_none_or(|known| !known.contains(&own.name)))
                    };
                    let suspects = Vec::from_iter((0..table.columns.len()).filter(is_suspect));
                    if suspects.is_empty() {
                        drift.gone.insert(name.clone());
                    } else {
                        let mut problem = problem.clone();
                        problem.hint = format!(
                            "{}: {}",
                            problem.hint,
                            Vec::from_iter(suspects.iter().map(|&column| table.label(column)))
                                .join(", ")
                        );
                        drift.suspect_columns.push((table.index, suspects, problem));
                    }
                }
                if key == "withhold" && !tables.is_empty() {
                    drift.suspect_columns.extend(
                        self.namesakes(schema, name)
                            .map(|(table, column)| (table, vec![column], problem.clone())),
                    );
                }
                // A dropped table would still have its line, so this name can be wrong.
                if tables.is_empty()
                    && key == "withhold"
                    && self
                        .owners
                        .as_ref()
                        .is_none_or(|lines| !lines.contains_key(table))
                {
                    for other in schema.user_tables() {
                        let is_new = |own: &String| {
                            self.has_owners()
                                && self
                                    .delivered_columns(other)
                                    .is_none_or(|known| !known.contains(own))
                        };
                        let is_suspect = |&column: &usize| {
                            let own = &other.columns[column];
                            !own.is_rowid
                                && !self.withhold.contains(&other.label(column))
                                && (name.ends_with(&format!(".{}", own.name)) || is_new(&own.name))
                        };
                        let suspects = Vec::from_iter((0..other.columns.len()).filter(is_suspect));
                        drift.suspect_columns.extend(
                            (!suspects.is_empty())
                                .then(|| (other.index, suspects, problem.clone())),
                        );
                    }
                }
                if tables.is_empty() {
                    drift.gone.insert(table.to_owned());
                    drift.hidden_tables.insert(table.to_owned());
                }
            }
        }
        for reference in &self.references {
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
        // A table without a line of `[owners]` waits for a decision anyway.
        let is_listed = |old: &&String| {
            self.is_lenient
                && self
                    .owners
                    .as_ref()
                    .is_none_or(|lines| !lines.contains_key(*old))
        };
        for old in drift.hidden_tables.iter().filter(is_listed) {
            let is_new = |table: &Table| {
                !self.has_owners()
                    && self.delivered.is_some()
                    && self.delivered_columns(table).is_none_or(BTreeSet::is_empty)
                    && !schema.inherits.contains_key(table.name())
            };
            for table in schema
                .user_tables()
                .filter(|table| is_similar(old, table.name()) || is_new(table))
            {
                let problem = Problem::new(
                    format!(
                        "there is no table {old}, and {} may be the same",
                        table.name()
                    ),
                    format!("correct or remove {old} in the map or the plan"),
                );
                drift.suspect_tables.insert(table.index, problem);
            }
        }
        drift
    }

    /// Iterates over the columns with the name of a missing one that no tenant has got yet. It may have moved there.
    fn namesakes<'a>(
        &'a self,
        schema: &'a Schema,
        name: &'a str,
    ) -> impl Iterator<Item = (usize, usize)> {
        let old = name.rsplit('.').next().unwrap_or_default();
        schema.user_tables().filter_map(move |table| {
            let column = table.column(old).ok()?;
            let is_hidden = self.withhold.contains(&table.label(column))
                || self
                    .owner_of(schema, table)
                    .is_some_and(|line| matches!(line.owner, Owner::Person | Owner::Operator));
            let is_new = self
                .delivered_columns(table)
                .is_none_or(|known| !known.is_empty() && !known.contains(old));
            (is_new && !is_hidden).then_some((table.index, column))
        })
    }

    pub(crate) fn delivered_columns(&self, table: &Table) -> Option<&BTreeSet<String>> {
        let tables = self.delivered.as_ref()?;
        tables
            .get(table.name())
            .or_else(|| tables.get(&format!("*.{}", table.name().split_once('.')?.1)))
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
fn is_similar(old: &str, name: &str) -> bool {
    let stems = |name: &str| BTreeSet::from_iter(words(name).iter().map(|word| singular(word)));
    stems(old).is_subset(&stems(name))
        || strsim::damerau_levenshtein(old, name) <= TYPOS_MAX.min(old.len() / 4)
}
