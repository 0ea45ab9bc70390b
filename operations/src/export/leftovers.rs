//! Decides once for all tenants which strays are the leftovers of a deleted tenant.
//!
//! Leftovers begin as exactly the keys that their id had in that table, and can only shrink. Each other stray gets an *arrival*, a
//! number that grows from round to round. Both files are caches: without them, all strays are new and unexplained.

use std::{
    collections::{BTreeMap, HashMap},
    fs::{self, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::Path,
    sync::{Mutex, PoisonError},
};

use privacy::tenant::Division;
use serde::{Deserialize, Serialize};
use snapshot::clock::now_ms;

use super::gaps;
use crate::Error;

/// Arrival of leftovers.
const EXPLAINED: u64 = 0;
/// Size of a group with its sum.
const RECORD_LEN: usize = 16;
/// The file of sums loses its outdated records whenever it passes a multiple of this size.
const COMPACTION_LEN: u64 = 4 << 20;

/// Orders the batches of a continuous run. The lock of the plan keeps other processes out.
static FILES: Mutex<()> = Mutex::new(());

/// Strays of one table.
#[derive(Default)]
pub(super) struct Arrivals {
    /// Latest arrival of each key.
    pub(super) keys: HashMap<u64, u64>,
    pub(super) latest: u64,
    /// Sum of all keys.
    pub(super) sum: u64,
    /// False without the caches, as after a recovery. Old leftovers then seem new.
    pub(super) has_history: bool,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
struct Record {
    latest: u64,
    /// Sorted keys of each group, with their arrivals.
    groups: BTreeMap<u64, Vec<(u64, u64)>>,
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
        groups: BTreeMap::new(),
    };
    // The clock keeps arrivals growing after the loss of the file.
    let unexplained = now_ms().max(last.latest.saturating_add(1));
    let mut sums = None;
    let mut all = BTreeMap::new();
    for (name, strays) in division.strays() {
        let mut table = Arrivals {
            has_history: sums_path.exists(),
            ..Arrivals::default()
        };
        for (group, keys) in &strays.groups {
            let sum = keys.iter().copied().fold(0, u64::wrapping_add);
            let known = last.groups.get(group);
            let is_explained = known.is_none()
                && sums.get_or_insert_with(|| read_sums(&sums_path)).get(group) == Some(&sum);
            let new = if is_explained { EXPLAINED } else { unexplained };
            let dated = with_arrivals(keys, known.map_or(&[], Vec::as_slice), new);
            for &(key, arrival) in &dated {
                let latest = table.keys.entry(key).or_default();
                *latest = arrival.max(*latest);
                table.latest = table.latest.max(arrival);
            }
            table.sum = table.sum.wrapping_add(sum);
            record.groups.insert(*group, dated);
        }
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

/// Gives each key its known arrival, or else the `new` one. Both lists are sorted, and repetitions count.
fn with_arrivals(keys: &[u64], known: &[(u64, u64)], new: u64) -> Vec<(u64, u64)> {
    let mut rest = known.iter().copied().peekable();
    let date = |&key: &u64| {
        while rest.next_if(|other| other.0 < key).is_some() {}
        rest.next_if(|other| other.0 == key).unwrap_or((key, new))
    };
    keys.iter().map(date).collect()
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
    let mut file = OpenOptions::new()
        .append(true)
        .create(true)
        .mode(0o600)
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
