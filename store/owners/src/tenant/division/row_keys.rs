//! Hashes the keys in tables with unexplained rows, so that a later round can tell whether a tenant has lost more.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use tables::schema::Schema;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::shares::positions_in;
use crate::{PrivacyError, input::Input, subset::RowSet};

/// Hashes of the primary keys of one table, or of its rows if it has none. They are for the operator only.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct RowKeys {
    /// Hashes of one tenant's rows, sorted.
    pub own: Vec<u64>,
    /// Sum of the hashes of the rows without a tenant.
    pub ownerless: u64,
}

/// Hashes of all rows of a table or a partition.
pub(super) struct TableKeys {
    name: String,
    rows: Range<u32>,
    /// `None` for a row without a tenant. An excerpt can have one as a witness.
    hashes: Vec<Option<u64>>,
    ownerless: u64,
}

/// Reads the `unexplained` tables with all their partitions. `rows` has the numbers of the rows of each table.
pub(super) fn read(
    input: &mut Input<'_>,
    schema: &Schema,
    unexplained: impl Iterator<Item = usize>,
    rows: &[Range<u32>],
    with_tenant: &RowSet,
) -> Result<Vec<TableKeys>, PrivacyError> {
    let names = BTreeSet::from_iter(unexplained.map(|at| schema.tables[at].name()));
    let mut all = Vec::new();
    for (table, rows) in schema.tables.iter().zip(rows) {
        if rows.is_empty() || !names.contains(table.name()) {
            continue;
        }
        let mut hashes = Vec::with_capacity(rows.len());
        let mut ownerless = 0_u64;
        let columns = Vec::from_iter(0..table.columns.len());
        input.rows(table, &columns, |row| {
            let hash = if table.primary.is_empty() {
                xxh3_64(row.line)
            } else {
                table
                    .primary
                    .iter()
                    .fold(0, |hash, &at| xxh3_64_with_seed(row.field(at), hash))
            };
            let is_owned = with_tenant.contains(u64::from(rows.start) + hashes.len() as u64);
            hashes.push(is_owned.then_some(hash));
            if !is_owned {
                ownerless = ownerless.wrapping_add(hash);
            }
            Ok(())
        })?;
        all.push(TableKeys {
            name: table.name().to_owned(),
            rows: rows.clone(),
            hashes,
            ownerless,
        });
    }
    Ok(all)
}

/// Returns the hashes of the rows with the numbers in `share`, by table.
pub(super) fn of_share(tables: &[TableKeys], share: &[u32]) -> BTreeMap<String, RowKeys> {
    let mut all = BTreeMap::<String, RowKeys>::new();
    for table in tables {
        let keys = all.entry(table.name.clone()).or_default();
        let own = share[positions_in(share, &table.rows)].iter();
        keys.own
            .extend(own.filter_map(|row| table.hashes[(row - table.rows.start) as usize]));
        keys.ownerless = keys.ownerless.wrapping_add(table.ownerless);
    }
    for keys in all.values_mut() {
        keys.own.sort_unstable();
    }
    all
}
