//! Finds the rows that a restore takes for an erased person's, although they can be those of an earlier holder of her key or
//! identifier. This decides only on a warning.

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::SourceMeta;

use super::{Reach, recognise::Rows};
use crate::{
    evidence,
    finding::{
        person::{self, KnownRow, Person},
        search::{Search, all_columns},
    },
};
use owners::PrivacyError;

/// Comparison of the persons' rows in one source with the rows that their erasures recorded.
#[derive(Default)]
pub(super) struct Likeness {
    /// Columns, as `TABLE.COLUMN`, whose placeholders differ from every recorded value.
    withheld: BTreeSet<String>,
    /// For each compared row, the name of its table, and true if any erasure has recorded it as it is.
    rows: BTreeMap<(usize, u64), (String, bool)>,
}

impl Likeness {
    pub(super) fn new(source: &SourceMeta) -> Self {
        let reach = Reach::of_omissions(&source.omissions);
        Self {
            withheld: &reach.withheld | &reach.unlisted,
            rows: BTreeMap::new(),
        }
    }

    /// Compares those of the `taken` rows that are in tables of persons.
    pub(super) fn compare(
        &mut self,
        search: &mut Search<'_>,
        taken: &Rows,
        erased: &Person,
    ) -> Result<(), PrivacyError> {
        for index in BTreeSet::from_iter(taken.iter().map(|row| row.0)) {
            let table = &search.schema.tables[index];
            let rule = search.map.rules[index].as_ref();
            let Some(rule) = rule.filter(|rule| rule.declared.has_persons()) else {
                continue;
            };
            let mut telling = evidence::columns(table, &[]);
            telling.retain(|column| {
                !rule.identifiers.contains(column) && !self.withheld.contains(&table.label(*column))
            });
            search.input.rows(table, &all_columns(table), |row| {
                if !taken.contains(&(index, row.number)) {
                    return Ok(());
                }
                let key = person::key(row)?;
                let identifiers = person::matching_identifiers(row, &rule.identifiers)?;
                let values = person::evidence(row, &telling)?;
                let agrees = |known: &KnownRow| values.iter().all(|one| known.values.contains(one));
                let by_key = erased
                    .rows
                    .get(table.name())
                    .and_then(|rows| rows.get(&key));
                let all = erased.rows.values().flat_map(BTreeMap::values);
                let mut holders = all.filter(|known| !known.identifiers.is_disjoint(&identifiers));
                let (_, is_recorded) = self
                    .rows
                    .entry((index, row.number))
                    .or_insert_with(|| (table.name().to_owned(), false));
                *is_recorded |=
                    by_key.is_some_and(agrees) || (!values.is_empty() && holders.any(agrees));
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Returns a warning for each table with rows that the restore changes, and that no erasure has recorded.
    pub(super) fn warnings(&self, is_changed: impl Fn((usize, u64)) -> bool) -> Vec<String> {
        let mut counts = BTreeMap::<_, u64>::new();
        for (row, (table, is_recorded)) in &self.rows {
            if !is_recorded && is_changed(*row) {
                *counts.entry(table).or_default() += 1;
            }
        }
        let warning = |(table, count)| {
            format!(
                "rows of {table} that are left out or overwritten as an erased person's, although other values differ, or only an identifier agrees: {count}; \
             they can be those of an earlier holder of the key or the identifier; to check them, or to get them and the rows that belong to them, \
             run `souverain dump` or `souverain import` with `--ignore-erasures`, which also brings back the erased persons"
            )
        };
        counts.into_iter().map(warning).collect()
    }
}
