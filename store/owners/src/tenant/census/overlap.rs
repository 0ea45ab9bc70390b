//! Tells a tenant with a new name from a new customer with its id, by the rows that two states have in common.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tables::database::Scan;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{RowMark, mark::MarkColumns};
use crate::{PrivacyError, input::Row, tenant::TenantSource};

/// Maximum number of rows that stand for a table.
const SAMPLE_LEN: usize = 32;

/// Numbers of a tenant's rows in an earlier state and now, in each table but that of the tenants.
#[derive(Debug, Default)]
pub struct Overlap(pub(in crate::tenant) Vec<RowCounts>);

#[derive(Clone, Copy, Debug)]
pub(in crate::tenant) struct RowCounts {
    pub(in crate::tenant) then: usize,
    pub(in crate::tenant) now: usize,
    pub(in crate::tenant) equal: usize,
}

/// Stands for the rows of a tenant, of which a server keeps nothing that it can read.
///
/// The key of a table is a hash of its name and its columns, so that a migrated table is not compared.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct RowSample(BTreeMap<u64, TableSample>);

#[derive(Debug, Default, Serialize, Deserialize)]
struct TableSample {
    rows: usize,
    /// Hashes of some rows.
    hashes: BTreeSet<u32>,
}

impl Overlap {
    /// Returns true if the tenant had rows, and still has each of them.
    #[must_use]
    pub fn has_only_grown(&self) -> bool {
        self.0.iter().any(|table| table.then > 0)
            && self.0.iter().all(|table| table.equal >= table.then)
    }

    /// Returns true if a tenant whose row has [a new name](RowMark::is_renamed) seems to be another customer.
    #[must_use]
    pub fn shows_successor(&self, has_several_new_names: bool) -> bool {
        let total = |count: fn(&RowCounts) -> usize| self.0.iter().map(count).sum::<usize>();
        let most = total(|table| table.then).max(total(|table| table.now));
        let equal = total(|table| table.equal);

        // Two customers have the same default settings, but not the same invoices.
        let is_disjoint = |table: &RowCounts| table.then > 0 && table.now > 0 && table.equal == 0;
        let has_little_in_common =
            (most > 0 && 2 * equal <= most) || self.0.iter().any(is_disjoint);

        // Without foreign keys, a new customer inherits the rows of a deleted one.
        has_little_in_common || (has_several_new_names && total(|table| table.now) > equal)
    }
}

impl TenantSource<'_> {
    /// Returns the mark of the tenant's row, if only its names tell it from the row of a later customer.
    pub fn mark_by_names(&mut self) -> Result<Option<RowMark>, PrivacyError> {
        let Some((table, id)) = self.subset.scope.columns.key else {
            return Ok(None);
        };
        let table = &self.schema.tables[table];
        let columns = MarkColumns::find(&self.schema, table, id);
        let positions: BTreeSet<usize> = columns.positions().collect();

        let mut mark = None;
        self.input.rows(table, &Vec::from_iter(positions), |row| {
            if self.subset.owns_alone(table, row.number) {
                mark = Some(columns.read(row)?);
            }
            Ok(())
        })?;
        Ok(mark.filter(RowMark::has_only_names))
    }

    /// Reads all rows of the tenant. Returns their sample, and an estimate of their overlap with the `earlier` one.
    pub fn sample_rows(
        &mut self,
        earlier: &RowSample,
    ) -> Result<(RowSample, Overlap), PrivacyError> {
        let subset = &self.subset;
        let tenants = subset.scope.columns.key.map(|(table, _)| table);
        let mut sample = RowSample::default();
        let mut found = BTreeMap::<u64, BTreeSet<u32>>::new();

        for table in self.schema.user_tables() {
            if tenants == Some(table.index)
                || !subset.has_table(table)
                || !subset.has_owners(table.index)
            {
                continue;
            }
            let columns: Vec<usize> = (0..table.columns.len())
                .filter(|&at| !table.columns[at].is_rowid)
                .collect();
            let key = columns
                .iter()
                .fold(xxh3_64(table.name().as_bytes()), |hash, &at| {
                    xxh3_64_with_seed(table.columns[at].name.as_bytes(), hash)
                });

            let then = earlier.0.get(&key);
            let now = sample.0.entry(key).or_default();
            let found = found.entry(key).or_default();
            // Positions choose the sample, so that only a comparison needs the values of all rows.
            let mut chosen = BTreeMap::<u64, u32>::new();
            let mut fields = Vec::new();
            let scan = Scan {
                columns: Some(&columns),
                ..Scan::all(table.index)
            };
            self.input.lines(scan, |number, line| {
                if !subset.owns_alone(table, number) {
                    return Ok(());
                }
                now.rows += 1;
                let rank = xxh3_64(&number.to_le_bytes());
                let is_chosen = chosen.len() < SAMPLE_LEN
                    || chosen
                        .last_key_value()
                        .is_some_and(|(last, _)| rank < *last);
                if !is_chosen && then.is_none() {
                    return Ok(());
                }

                let row = Row::split(table, number, line, &mut fields)?;
                let values = columns.iter().map(|&at| row.field(at));
                let hash = values.fold(0, |hash, field| xxh3_64_with_seed(field, hash)) as u32;
                found.extend(then.and_then(|then| then.hashes.get(&hash)));
                if is_chosen {
                    chosen.insert(rank, hash);
                }
                if chosen.len() > SAMPLE_LEN {
                    chosen.pop_last();
                }
                Ok(())
            })?;
            now.hashes.extend(chosen.into_values());
        }

        let counts = sample.0.iter().filter_map(|(key, now)| {
            let then = earlier.0.get(key)?;
            let equal = (then.rows * found[key].len()).div_ceil(then.hashes.len().max(1));
            Some(RowCounts {
                then: then.rows,
                now: now.rows,
                equal: equal.min(now.rows),
            })
        });
        let overlap = Overlap(counts.collect());
        Ok((sample, overlap))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_common_rows_show_a_successor() {
        // Each table has its numbers of earlier, present and equal rows.
        for (tables, with_one_name, with_several) in [
            (&[][..], false, false),
            (&[(0, 0, 0)], false, false),
            (&[(9, 9, 9)], false, false),
            (&[(9, 6, 6)], false, false),
            (&[(9, 10, 9)], false, true),
            (&[(9, 9, 8), (0, 1, 0)], false, true),
            (&[(2, 2, 0)], true, true),
            (&[(9, 0, 0)], true, true),
            (&[(2, 9, 2)], true, true),
            (&[(9, 9, 9), (1, 1, 0)], true, true),
        ] {
            let counts = tables
                .iter()
                .map(|&(then, now, equal)| RowCounts { then, now, equal });
            let overlap = Overlap(counts.collect());
            let found = [false, true].map(|has_several| overlap.shows_successor(has_several));
            assert_eq!(found, [with_one_name, with_several], "{tables:?}");
        }
    }
}
