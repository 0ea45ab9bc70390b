//! Finds *strays*: rows whose tenant column has an id that the table of tenants lacks, and the rows that hang on them.
//!
//! The caller compares two exports, to tell the leftovers of a deleted tenant from the lost rows of a living one.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use tables::schema::{Schema, Table};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{
    lineage::{Hashing, Lineage},
    links::Links,
    numbering::{FastHash, TenantNumbers},
    shares::Recipients,
};
use crate::{
    PrivacyError,
    input::{Input, Row},
    map::Map,
    subset::{RowSet, columns::find_named, settled::Settled},
};

/// Hashes of the keys in a table with strays, without the tenant column. They are for the operator only.
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Strays {
    /// Strays by the hash of their id.
    pub groups: BTreeMap<u64, StrayGroup>,
    /// Hash of the id of each hosted tenant, and its keys with the lowest integers first, by its position.
    pub own: HashMap<usize, (u64, Vec<u64>)>,
    /// True if no two rows can have the same key.
    pub is_exact: bool,
    /// False if all strays name hosted tenants, which have lost their rows.
    pub has_unknown_id: bool,
}

/// Rows of one missing id in one table.
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct StrayGroup {
    /// Start of the id, which is not yet safe to print.
    pub id: String,
    /// Sorted keys, each with its *rank*: the positive integer at its end, or else 0.
    pub keys: Vec<(u64, u64)>,
    /// Keys of the rows that belong to a living tenant too.
    pub shared: HashSet<u64>,
}

/// Hashes of the ids in the tenant column of each table.
#[derive(Default)]
pub(in crate::tenant) struct NamedIds(Vec<HashSet<u64, FastHash>>);

/// Key of the table of tenants.
#[derive(Clone, Copy)]
pub(in crate::tenant) struct TenantKey<'a> {
    schema: &'a Schema,
    settled: &'a Settled,
    table: &'a Table,
    column: usize,
}

impl Strays {
    /// Returns the entry of [`super::Division::key_sums`] with the sum of the keys of an id in a table.
    #[must_use]
    pub fn sum_entry(table: &str, id: u64) -> u64 {
        xxh3_64_with_seed(table.as_bytes(), id)
    }

    /// Returns the entry with the highest rank in a table. That is `u64::MAX` unless all rows were read.
    #[must_use]
    pub fn top_entry(table: &str) -> u64 {
        Self::sum_entry(table, 1)
    }

    /// Returns the entry that exists if a tenant has an id.
    #[must_use]
    pub fn living_entry(id: u64) -> u64 {
        Self::sum_entry("", id)
    }
}

impl NamedIds {
    /// Returns true if the id is new in this table.
    pub(in crate::tenant) fn add(&mut self, table: usize, id: u64) -> bool {
        if self.0.len() <= table {
            self.0
                .resize_with(table + 1, || HashSet::with_hasher(FastHash::new()));
        }
        self.0[table].insert(id)
    }

    fn of(&self, table: &Table) -> impl Iterator<Item = u64> {
        self.0.get(table.index).into_iter().flatten().copied()
    }
}

impl<'a> TenantKey<'a> {
    /// Returns `None` if there can be no strays.
    pub(in crate::tenant) fn of(schema: &'a Schema, settled: &'a Settled) -> Option<Self> {
        let scope = &settled.scope;
        // A map with `[owners]` need not name the table of tenants.
        let (at, column) = scope.columns.key.or_else(|| {
            let tenant = scope.tenant.as_ref()?;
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

    /// Returns [`Links::with_tenant`] and [`super::Division::key_sums`], from one walk.
    pub(super) fn key_sums(
        self,
        links: &Links,
        lineage: &Lineage,
        recipients: Recipients<'_>,
    ) -> (RowSet, HashMap<u64, u64>) {
        let mut complete = self.living(&links.named_ids);
        if !recipients.is_whole {
            let ids = recipients.ids.iter().zip(recipients.is_wanted);
            let wanted: HashSet<u64> = ids
                .filter(|(_, is_wanted)| **is_wanted)
                .map(|(id, _)| self.hash(id))
                .collect();
            complete.retain(|id| wanted.contains(id));
        }
        let tables = &self.schema.tables;
        let mut all: HashMap<u64, u64> = complete
            .iter()
            .map(|&id| (Strays::living_entry(id), 0))
            .collect();
        for table in tables
            .iter()
            .filter(|table| self.settled.paths[table.index].has_owners())
        {
            let top = all.entry(Strays::top_entry(table.name())).or_default();
            if recipients.is_whole {
                *top = lineage.tops[table.index].max(*top);
            } else {
                *top = u64::MAX;
                // This replaces the earlier sum of a group that has become empty.
                all.extend(
                    complete
                        .iter()
                        .map(|&id| (Strays::sum_entry(table.name(), id), 0)),
                );
            }
        }
        let mut with_tenant = RowSet::default();
        let mut sums: Vec<Vec<(u64, u64)>> = vec![Vec::new(); tables.len()];
        lineage.walk(links, |root, table, rows| {
            let (_, mut sum) = sums[table]
                .pop_if(|last| last.0 == root.id)
                .unwrap_or_default();
            for &row in rows {
                with_tenant.insert(row.into());
                sum = sum.wrapping_add(lineage.hashes[row as usize]);
            }
            sums[table].push((root.id, sum));
        });
        for (table, found) in tables.iter().zip(sums) {
            for (id, keys) in found.into_iter().filter(|(id, _)| complete.contains(id)) {
                let sum = all.entry(Strays::sum_entry(table.name(), id)).or_default();
                *sum = sum.wrapping_add(keys);
            }
        }
        // The walk also starts at the ids of persons.
        if links.personal.first_from(0).is_some() {
            with_tenant = links.with_tenant();
        }
        (with_tenant, all)
    }

    /// Flags the tables with these names, those whose rows can hang on theirs, all owners of these, and the table of tenants.
    fn related(self, names: &BTreeSet<String>) -> Vec<bool> {
        let Self {
            schema, settled, ..
        } = self;
        let may_hang = |at: usize| {
            settled.paths[at].column().is_none_or(|column| {
                !schema.tables[at].columns[column].domain.is_required
                    || settled.scope.no_tenant(at, column).is_some()
                    || settled.scope.mixes_persons(at)
            })
        };
        let owning = settled
            .map
            .references
            .iter()
            .filter(|one| settled.owns(one) && may_hang(one.child.table));
        let name = |at: usize| schema.tables[at].name();
        let down = BTreeSet::from_iter(owning.flat_map(|one| {
            one.parents
                .iter()
                .map(move |key| (name(key.table), name(one.child.table)))
        }));
        let up = down
            .iter()
            .map(|&(parent, child)| (child, parent))
            .collect();
        let mut found = BTreeSet::from_iter(names.iter().map(String::as_str));
        for edges in [down, up] {
            while let Some(&(_, next)) = edges
                .iter()
                .find(|(from, to)| found.contains(from) && !found.contains(to))
            {
                found.insert(next);
            }
        }
        found.insert(self.table_name());
        schema
            .tables
            .iter()
            .map(|table| found.contains(table.name()))
            .collect()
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

/// Reads all keys of the tables with these names and of the related ones, and returns those of the tables with strays.
pub(crate) fn read(
    input: &mut Input<'_>,
    key: Option<TenantKey<'_>>,
    names: &BTreeSet<String>,
    recipients: Recipients<'_>,
) -> Result<BTreeMap<String, Strays>, PrivacyError> {
    let mut all = BTreeMap::<String, Strays>::new();
    let Some(key) = key.filter(|_| !names.is_empty()) else {
        return Ok(all);
    };
    let ids = recipients.ids;
    let tables = &key.schema.tables;
    let links = Links::read(
        input,
        key.schema,
        key.settled,
        ids,
        &mut TenantNumbers::new(ids),
        Hashing::Tables(&key.related(names)),
    )?;
    let lineage = links.lineage.as_ref().expect("the tenants have a key");
    let living = key.living(&links.named_ids);
    let hosted: HashMap<u64, usize> = ids.iter().map(|id| key.hash(id)).zip(0..).collect();
    let mut alive = RowSet::default();
    let mut own = BTreeMap::<_, Vec<u32>>::new();
    let mut missing = BTreeMap::<_, (String, Vec<u32>)>::new();
    lineage.walk(&links, |root, table, rows| {
        let group = (tables[table].name(), root.id);
        if living.contains(&root.id) {
            alive.extend(rows.iter().copied().map(u64::from));
            if hosted.contains_key(&root.id) {
                own.entry(group).or_default().extend(rows);
            }
        } else {
            missing
                .entry(group)
                .or_insert_with(|| (root.text.clone(), Vec::new()))
                .1
                .extend(rows);
        }
    });
    let hash = |row: &u32| lineage.hashes[*row as usize];
    let rank = |row: &u32| lineage.ranks[*row as usize];
    for ((name, id), (text, rows)) in missing {
        let mut keys = Vec::from_iter(rows.iter().map(|row| (hash(row), rank(row))));
        keys.sort_unstable();
        let shared = rows
            .iter()
            .filter(|&&row| alive.contains(row.into()))
            .map(hash)
            .collect();
        let strays = all.entry(name.to_owned()).or_default();
        strays.has_unknown_id |= !hosted.contains_key(&id);
        strays.groups.insert(
            id,
            StrayGroup {
                id: text,
                keys,
                shared,
            },
        );
    }
    for ((name, id), mut rows) in own {
        if let Some(strays) = all.get_mut(name) {
            rows.sort_unstable_by_key(|row| (rank(row), *row));
            strays
                .own
                .insert(hosted[&id], (id, rows.iter().map(hash).collect()));
        }
    }
    for (name, strays) in &mut all {
        strays.is_exact = tables
            .iter()
            .filter(|table| table.name() == name)
            .all(|table| {
                let column = key.settled.paths[table.index].column();
                !table.primary.is_empty() && column.is_none_or(|at| !table.primary.contains(&at))
            });
    }
    Ok(all)
}
