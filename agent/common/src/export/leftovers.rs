//! Decides once for all tenants which strays are the leftovers of a deleted tenant.
//!
//! Leftovers begin as the keys that their id had in that table, with those that are too high to have been anybody's.
//! Then they can only shrink. Each other stray gets an *arrival*, a
//! number that grows from round to round. Both files are caches: without them, all strays are new and unexplained.

use std::{
    cell::LazyCell,
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
    fs,
    io::{self, Write},
    path::Path,
    sync::{Mutex, PoisonError},
};

use owners::tenant::{Division, StrayGroup, Strays};
use serde::{Deserialize, Serialize};
use snapshot::clock::now_ms;
use system::access;

use super::gaps;
use crate::Error;

/// Arrival of leftovers.
pub(super) const EXPLAINED: u64 = 0;
/// Size of a group with its sum.
const RECORD_LEN: usize = 16;
/// The file of sums loses its outdated records whenever it passes a multiple of this size.
const COMPACTION_LEN: u64 = 4 << 20;

/// Orders the batches of a continuous run. The lock of the plan keeps other processes out.
static FILES: Mutex<()> = Mutex::new(());

/// Strays of one table.
#[derive(Default, Serialize, Deserialize)]
pub struct Arrivals {
    /// Latest arrival of each key.
    pub(super) keys: HashMap<u64, u64>,
    pub(super) latest: u64,
    /// Sum of all keys.
    pub(super) sum: u64,
    /// False without the caches, as after a recovery. Old leftovers then seem new.
    pub(super) has_history: bool,
    /// Ids of the unexplained strays, each after its latest arrival.
    pub(super) ids: Vec<(u64, String)>,
    pub(super) past: Past,
}

/// Facts for the tenants whose export comes in a later round.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Past {
    /// Former names of the table.
    pub(super) names: Vec<String>,
    /// Ids that have kept all their keys at each arrival, with the number of these keys.
    pub(super) intact: BTreeMap<u64, usize>,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
struct Record {
    latest: u64,
    tables: BTreeMap<String, Table>,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
struct Table {
    latest: u64,
    /// Sorted keys of each id, with their arrivals.
    groups: BTreeMap<u64, Vec<(u64, u64)>>,
    past: Past,
}

impl Record {
    /// Finds the table that is gone, and whose strays are most like these.
    fn renamed(&self, strays: &Strays, division: &Division<'_>) -> Option<(&String, &Table)> {
        let gone = self
            .tables
            .iter()
            .filter(|(name, _)| !division.key_sums().contains_key(&Strays::top_entry(name)));
        let alike = gone.filter_map(|(name, table)| {
            let keys = table
                .groups
                .iter()
                .flat_map(|(id, keys)| keys.iter().map(move |key| (id, key.0)));
            let common = keys
                .clone()
                .filter(|(id, key)| {
                    strays.groups.get(*id).is_some_and(|group| {
                        group.keys.binary_search_by_key(key, |one| one.0).is_ok()
                    })
                })
                .count();
            (common > 0).then(|| ((common, Reverse(keys.count())), (name, table)))
        });
        alike.max_by_key(|one| one.0).map(|one| one.1)
    }
}

/// Compares the strays of each table with the division before. `home` is that of the operator.
pub(super) fn arrivals(
    home: &Path,
    plan: &str,
    division: &Division<'_>,
    is_dry_run: bool,
) -> Result<BTreeMap<String, Arrivals>, Error> {
    let _lock = FILES.lock().unwrap_or_else(PoisonError::into_inner);
    let path = home.join(format!("plans/{plan}.all.orphans"));
    let sums_path = home.join(format!("plans/{plan}.keys.sums"));
    let last: Record = gaps::read(&path);
    let mut record = Record {
        latest: last.latest,
        tables: BTreeMap::new(),
    };
    // The clock keeps arrivals growing after the loss of the file.
    let unexplained = now_ms().max(last.latest.saturating_add(1));
    let sums = LazyCell::new(|| read_sums(&sums_path));
    let empty = Table::default();
    let mut all = BTreeMap::new();
    for (name, strays) in division.strays() {
        let found = last.tables.get_key_value(name).or_else(|| {
            last.renamed(strays, division)
                .filter(|_| !sums.contains_key(&Strays::top_entry(name)))
        });
        let (former, before) = found.unwrap_or((name, &empty));
        let mut table = Arrivals {
            has_history: sums_path.exists(),
            past: before.past.clone(),
            ..Arrivals::default()
        };
        table
            .past
            .names
            .extend((former != name).then(|| former.clone()));
        let mut groups = BTreeMap::new();
        for (&id, group) in &strays.groups {
            let known = before.groups.get(&id);
            let is_explained = known.is_none() && are_leftovers(&sums, former, id, group);
            let new = if is_explained { EXPLAINED } else { unexplained };
            let dated = with_arrivals(group, known.map_or(&[], Vec::as_slice), new);
            for &(key, arrival) in &dated {
                let latest = table.keys.entry(key).or_default();
                *latest = arrival.max(*latest);
                table.sum = table.sum.wrapping_add(key);
            }
            if let Some(latest) = dated
                .iter()
                .map(|one| one.1)
                .max()
                .filter(|&at| at > EXPLAINED)
            {
                table.latest = table.latest.max(latest);
                table.ids.push((latest, group.id.clone()));
            }
            groups.insert(id, dated);
        }
        if table.latest == unexplained {
            let intact = strays.own.values().filter_map(|(id, keys)| {
                let count = start_with_sum(keys, *sums.get(&Strays::sum_entry(former, *id))?)?;
                if before.latest == EXPLAINED {
                    Some((*id, count))
                } else {
                    Some((*id, count.min(*before.past.intact.get(id)?)))
                }
            });
            table.past.intact = intact.collect();
        }
        record.tables.insert(
            name.clone(),
            Table {
                latest: table.latest,
                groups,
                past: table.past.clone(),
            },
        );
        record.latest = record.latest.max(table.latest);
        all.insert(name.clone(), table);
    }
    if !is_dry_run {
        if record != last {
            gaps::write_record(&path, &record)?;
        }
        if let Err(error) = keep_sums(&sums_path, division) {
            tracing::info!(%error, "cannot write a cache, so new leftovers give a warning");
        }
    }
    Ok(all)
}

/// Returns true if a tenant had this id and exactly these keys, apart from those above all that the table had.
fn are_leftovers(sums: &HashMap<u64, u64>, table: &str, id: u64, group: &StrayGroup) -> bool {
    let top = sums
        .get(&Strays::top_entry(table))
        .copied()
        .unwrap_or(u64::MAX);
    let old = group.keys.iter().filter(|(_, rank)| *rank <= top);
    let sum = old.map(|one| one.0).fold(0, u64::wrapping_add);
    sums.contains_key(&Strays::living_entry(id))
        && sums
            .get(&Strays::sum_entry(table, id))
            .copied()
            .unwrap_or(0)
            == sum
}

/// Returns the number of keys at the start of a list that have this sum.
fn start_with_sum(keys: &[u64], sum: u64) -> Option<usize> {
    let mut rest = sum;
    let last = keys.iter().position(|key| {
        rest = rest.wrapping_sub(*key);
        rest == 0
    });
    last.map(|at| at + 1)
}

/// Gives each key its known arrival, or else the `new` one. Both lists are sorted, and repetitions count.
fn with_arrivals(group: &StrayGroup, known: &[(u64, u64)], new: u64) -> Vec<(u64, u64)> {
    let mut rest = known.iter().copied().peekable();
    let date = |&(key, _): &(u64, u64)| {
        while rest.next_if(|other| other.0 < key).is_some() {}
        let arrival = if group.shared.contains(&key) {
            EXPLAINED
        } else {
            new
        };
        rest.next_if(|other| other.0 == key)
            .unwrap_or((key, arrival))
    };
    group.keys.iter().map(date).collect()
}

/// Returns the last sum of each group.
fn read_sums(path: &Path) -> HashMap<u64, u64> {
    let bytes = fs::read(path).unwrap_or_default();
    let records = bytes.as_chunks::<RECORD_LEN>().0.iter().copied();
    records
        .map(u128::from_le_bytes)
        .map(|both| (both as u64, (both >> 64) as u64))
        .collect()
}

/// Writes without waiting for the disk, because a damaged sum explains nothing.
fn keep_sums(path: &Path, division: &Division<'_>) -> io::Result<()> {
    let sums = division.key_sums();
    if sums.is_empty() {
        return Ok(());
    }
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let mut file = access::file_options(0o600)
        .append(true)
        .create(true)
        .open(path)?;
    let len = file.metadata()?.len();
    let mut bytes = encode(sums);
    if division.is_whole() {
        file.set_len(0)?;
    } else if !len.is_multiple_of(RECORD_LEN as u64)
        || len % COMPACTION_LEN + bytes.len() as u64 >= COMPACTION_LEN
    {
        let mut all = read_sums(path);
        all.extend(sums);
        bytes = encode(&all);
        file.set_len(0)?;
    }
    file.write_all(&bytes)
}

fn encode(sums: &HashMap<u64, u64>) -> Vec<u8> {
    sums.iter()
        .flat_map(|(&group, &sum)| [group, sum])
        .flat_map(u64::to_le_bytes)
        .collect()
}
