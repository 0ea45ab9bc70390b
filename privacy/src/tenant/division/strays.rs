//! Finds *strays*: rows whose tenant column has an id that the table of tenants lacks.
//!
//! The caller compares two exports, to tell the leftovers of a deleted tenant from the lost rows of a living one.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use tables::schema::{Schema, Table};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{numbering::FastHash, shares::Recipients};
use crate::{
    PrivacyError,
    input::{Input, Row},
    map::Map,
    subset::{columns::find_named, settled::Settled},
};

/// Sorted hashes of the keys in a table with strays, without the tenant column. They are for the operator only.
#[derive(Debug, Default)]
pub struct Strays {
    /// Keys of the strays by their *group*, which is a hash of the table and the id.
    pub groups: BTreeMap<u64, Vec<u64>>,
    /// Keys of each wanted tenant, by its position.
    pub own: HashMap<usize, Vec<u64>>,
    /// True if no two rows can have the same key.
    pub is_exact: bool,
    /// False if all strays name hosted tenants, which have lost their rows.
    pub has_unknown_id: bool,
}

/// Hashes of the ids in the tenant column of each table, each with the sum of the keys that were added for it.
#[derive(Default)]
pub(in crate::tenant) struct NamedIds(Vec<HashMap<u64, u64, FastHash>>);

/// Key of the table of tenants.
#[derive(Clone, Copy)]
pub(in crate::tenant) struct TenantKey<'a> {
    schema: &'a Schema,
    settled: &'a Settled,
    table: &'a Table,
    column: usize,
}

impl NamedIds {
    /// Returns true if the id is new in this table.
    pub(in crate::tenant) fn add(&mut self, table: usize, id: u64) -> bool {
        let ids = self.in_table(table);
        !ids.contains_key(&id) && ids.insert(id, 0).is_none()
    }

    pub(super) fn add_keys(&mut self, table: usize, id: u64, keys: u64) {
        let sum = self.in_table(table).entry(id).or_default();
        *sum = sum.wrapping_add(keys);
    }

    fn in_table(&mut self, table: usize) -> &mut HashMap<u64, u64, FastHash> {
        if self.0.len() <= table {
            self.0
                .resize_with(table + 1, || HashMap::with_hasher(FastHash::new()));
        }
        &mut self.0[table]
    }

    fn of(&self, table: &Table) -> impl Iterator<Item = u64> {
        self.0
            .get(table.index)
            .into_iter()
            .flat_map(HashMap::keys)
            .copied()
    }
}

impl<'a> TenantKey<'a> {
    /// Returns `None` if there can be no strays.
    pub(in crate::tenant) fn of(schema: &'a Schema, settled: &'a Settled) -> Option<Self> {
        let scope = &settled.scope;
        // A map with `[owners]` need not name the table of tenants.
        let (at, column) = scope.columns.key.or_else(|| {
            let tenant = scope.tenant.as_ref().filter(|_| scope.rules.is_some())?;
            find_named(schema, &Map::default(), &settled.map, &tenant.column)
                .ok()?
                .1
        })?;
        let is_named = scope.own_schema.is_none() && settled.paths[at].column() == Some(column);
        is_named.then(|| Self {
            schema,
            settled,
            table: &schema.tables[at],
            column,
        })
    }

    pub(in crate::tenant) fn table_name(self) -> &'a str {
        self.table.name()
    }

    pub(in crate::tenant) fn hash(self, id: &str) -> u64 {
        xxh3_64(
            self.table.columns[self.column]
                .domain
                .canonical(id)
                .as_bytes(),
        )
    }

    pub(in crate::tenant) fn id_in(
        self,
        row: Row<'_>,
        column: usize,
    ) -> Result<Option<u64>, PrivacyError> {
        Ok(self
            .settled
            .scope
            .tenant_in(row, column)?
            .map(|id| self.hash(&id)))
    }

    /// Returns the names of the tables with strays.
    pub(in crate::tenant) fn stray_tables(self, named: &NamedIds) -> BTreeSet<String> {
        let living = self.living(named);
        let tables = self.schema.tables.iter();
        tables
            .filter(|table| named.of(table).any(|id| !living.contains(&id)))
            .map(|table| table.name().to_owned())
            .collect()
    }

    /// Returns the sum of the keys in each group of a living tenant, as far as all its rows were read.
    pub(super) fn key_sums(
        self,
        named: &NamedIds,
        recipients: Recipients<'_>,
    ) -> HashMap<u64, u64> {
        let mut complete = self.living(named);
        if !recipients.is_whole {
            let ids = recipients.ids.iter().zip(recipients.is_wanted);
            let wanted: HashSet<u64> = ids
                .filter(|(_, is_wanted)| **is_wanted)
                .map(|(id, _)| self.hash(id))
                .collect();
            complete.retain(|id| wanted.contains(id));
        }
        let mut all = HashMap::<u64, u64>::new();
        for (table, path) in self.schema.tables.iter().zip(&self.settled.paths) {
            // This replaces the earlier sum of a group that has become empty.
            let zeros = complete
                .iter()
                .take_while(|_| !recipients.is_whole && path.column().is_some());
            let found = named.0.get(table.index).into_iter().flatten();
            for (&id, &keys) in found.chain(zeros.map(|id| (id, &0))) {
                if complete.contains(&id) {
                    let sum = all.entry(group(table, id)).or_default();
                    *sum = sum.wrapping_add(keys);
                }
            }
        }
        all
    }

    /// Replaces the ids of a table by those that it has now.
    pub(in crate::tenant) fn read_ids(
        self,
        input: &mut Input<'_>,
        name: &str,
        named: &mut NamedIds,
    ) -> Result<(), PrivacyError> {
        for (table, column) in self.partitions(name) {
            if let Some(ids) = named.0.get_mut(table.index) {
                ids.clear();
            }
            input.rows(table, &[column], |row| {
                if let Some(id) = self.id_in(row, column)? {
                    named.add(table.index, id);
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    fn living(self, named: &NamedIds) -> HashSet<u64, FastHash> {
        let mut living = HashSet::with_hasher(FastHash::new());
        for (table, _) in self.partitions(self.table_name()) {
            living.extend(named.of(table));
        }
        living
    }

    /// Returns a table or its partitions, each with its tenant column.
    fn partitions(self, name: &str) -> Vec<(&'a Table, usize)> {
        let tables = self
            .schema
            .tables
            .iter()
            .filter(|table| table.name() == name);
        tables
            .filter_map(|table| Some((table, self.settled.paths[table.index].column()?)))
            .collect()
    }
}

fn group(table: &Table, id: u64) -> u64 {
    xxh3_64_with_seed(table.name().as_bytes(), id)
}

/// Hashes the primary key of a row, or else all its values, without the tenant `column`.
pub(super) fn hash_key(row: Row<'_>, column: usize) -> u64 {
    if row.table.primary.is_empty() {
        let id = row.span(column);
        return xxh3_64_with_seed(&row.line[id.end..], xxh3_64(&row.line[..id.start]));
    }
    let others = row.table.primary.iter().filter(|&&at| at != column);
    others.fold(1, |hash, &at| xxh3_64_with_seed(row.field(at), hash))
}

/// Reads all keys of the tables with these names, and returns those of the tables with strays.
pub(super) fn read(
    input: &mut Input<'_>,
    key: Option<TenantKey<'_>>,
    names: &BTreeSet<String>,
    recipients: Recipients<'_>,
) -> Result<BTreeMap<String, Strays>, PrivacyError> {
    let mut all = BTreeMap::new();
    let Some(key) = key.filter(|_| !names.is_empty()) else {
        return Ok(all);
    };
    let mut named = NamedIds::default();
    key.read_ids(input, key.table_name(), &mut named)?;
    let living = key.living(&named);
    let hosted: HashMap<u64, usize> = recipients
        .ids
        .iter()
        .map(|id| key.hash(id))
        .zip(0..)
        .collect();
    for name in names {
        let mut strays = Strays {
            is_exact: true,
            ..Strays::default()
        };
        for (table, column) in key.partitions(name) {
            strays.is_exact &= !table.primary.is_empty() && !table.primary.contains(&column);
            let is_needed = |at: &usize| {
                *at == column || table.primary.is_empty() || table.primary.contains(at)
            };
            let columns = Vec::from_iter((0..table.columns.len()).filter(is_needed));
            input.rows(table, &columns, |row| {
                let Some(id) = key.id_in(row, column)? else {
                    return Ok(());
                };
                let hash = hash_key(row, column);
                if !living.contains(&id) {
                    strays
                        .groups
                        .entry(group(table, id))
                        .or_default()
                        .push(hash);
                    strays.has_unknown_id |= !hosted.contains_key(&id);
                } else if let Some(&position) =
                    hosted.get(&id).filter(|&&at| recipients.is_wanted[at])
                {
                    strays.own.entry(position).or_default().push(hash);
                }
                Ok(())
            })?;
        }
        for keys in strays.own.values_mut().chain(strays.groups.values_mut()) {
            keys.sort_unstable();
        }
        if !strays.groups.is_empty() {
            all.insert(name.clone(), strays);
        }
    }
    Ok(all)
}
