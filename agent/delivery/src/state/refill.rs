//! Fetches the snapshots of a recovered home from its holders, each when it is needed.
//!
//! The store lists a snapshot only once it has all blocks, so no check and no prune sees damage. Until then the snapshot is *remote*,
//! and its record waits in `HOME/delivery/remote`.

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

use cid::Cid;
use holders::copies::{self, Address, Caller, CopyError, Records, Settings, is_damage};
use protocol::capsule::Mode;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use snapshot::{
    catalog::{self, ListedSnapshot, SnapshotRecord},
    home::Home,
    progress::Progress,
};
use store::{Store, Table};

use super::format::{Digest, decode, encode, hash};
use crate::{DeliveryError, TenantLog, files, pause::own_log, rollback};

pub(super) const FILE: &str = "remote";
/// The other tables describe blocks, with keyed hashes of their plaintext.
const TABLES: [Table; 3] = [Table::Snapshots, Table::Epochs, Table::Config];
/// Starts of the keys in [`Table::Config`] that need no blocks.
const SETTINGS: [&str; 8] = [
    "series/",
    "history/",
    "source/",
    "summary/",
    "recovered/",
    "snapshots-listed",
    "share",
    "group/",
];
/// Number of bytes after which a new store commits.
const COMMIT_EVERY: usize = 4 << 20;
/// A holder that takes this long to fail is not asked again during [`SILENCE`].
const SLOW_FAILURE: Duration = Duration::from_secs(10);
const SILENCE: Duration = Duration::from_secs(120);

/// Time of the last slow failure, by the address of the holder.
static SILENCES: Mutex<BTreeMap<String, Instant>> = Mutex::new(BTreeMap::new());

/// Entry in a table of a store.
#[derive(Serialize, Deserialize)]
pub(super) struct CatalogRow {
    table: u8,
    key: ByteBuf,
    value: ByteBuf,
}

#[derive(Deserialize)]
struct Numbered {
    #[serde(default)]
    number: u64,
    #[serde(flatten)]
    record: SnapshotRecord,
}

/// Returns true if a home has remote snapshots.
#[must_use]
pub fn is_needed(home: &Path) -> bool {
    let _visit = files::visit(home);
    files::path(home, FILE).exists()
}

/// Returns the remote snapshots of a home, oldest first.
pub fn remote(home: &Path) -> Result<Vec<ListedSnapshot>, DeliveryError> {
    let mut all: Vec<_> = read(home)?
        .iter()
        .filter_map(CatalogRow::snapshot)
        .collect();
    all.sort_by_key(ListedSnapshot::number);
    Ok(all)
}

/// Fetches and lists a snapshot if it is remote. Returns false if no holder has an intact copy. Signs nothing, so the log can be paused.
pub fn fetch(caller: Caller<'_>, root: &Cid) -> Result<bool, DeliveryError> {
    fetch_from(caller, root, |_| true)
}

/// Like [`fetch`], with the credentials in the variables of this process.
pub fn fetch_in(home: &Path, session: [u8; 16], root: &Cid) -> Result<bool, DeliveryError> {
    let _visit = files::visit(home)?;
    if !is_needed(home) {
        return Ok(true);
    }
    let caller = Caller {
        home: &Home::open(home)?,
        session,
        actor: None,
        environment: &rollback::environment(),
        progress: &Progress::default(),
    };
    fetch(caller, root)
}

/// Like [`fetch`], from only some holders.
pub fn fetch_from(
    caller: Caller<'_>,
    root: &Cid,
    is_allowed: impl Fn(&Address) -> bool,
) -> Result<bool, DeliveryError> {
    let home = caller.home.path();
    take(home, root, |row| {
        let store = Store::open(home, "fetch from a holder")?;
        let mut failure = None;
        for settings in holders_of(home, root)?
            .iter()
            .filter(|one| is_allowed(&one.address))
        {
            match fetch_blocks(caller, settings, root, &store) {
                Ok(()) => {
                    catalog::finish_pull(&store, root)?;
                    store.set(Table::Snapshots, &row.key, &row.value)?;
                    store.commit()?;
                    return Ok(true);
                }
                Err(DeliveryError::Copy(CopyError::Missing(_))) => {}
                Err(DeliveryError::Copy(error)) if is_damage(&error) => {}
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(false), Err)
    })
}

/// Returns true if the newest delivery of the same plan as `root` is a later one, and is not remote.
pub(crate) fn is_superseded(home: &Path, root: &Cid) -> Result<bool, DeliveryError> {
    let deliveries = TenantLog::read(&own_log(home)?)?.deliveries;
    let plan = deliveries
        .iter()
        .find(|one| one.root == *root)
        .map(|one| &one.plan);
    let Some(newest) = deliveries.iter().rfind(|one| Some(&one.plan) == plan) else {
        return Ok(false);
    };
    let key = newest.root.to_bytes();
    Ok(newest.root != *root && read(home)?.iter().all(|row| *row.key != key))
}

/// Stops looking for a remote snapshot. Deletes nothing at a holder.
pub fn give_up(home: &Path, root: &Cid) -> Result<(), DeliveryError> {
    take(home, root, |_| Ok(true)).map(drop)
}

/// Returns the holders that have got a complete copy of a snapshot.
pub fn holders_of(home: &Path, root: &Cid) -> Result<Vec<Settings>, DeliveryError> {
    let all = Records::of_all(home)?.into_iter();
    let with_copy =
        all.filter(|(_, records)| records.get(root).is_some_and(|copy| copy.since.is_some()));
    let mut holders: Vec<_> = with_copy.map(|(settings, _)| settings).collect();
    // A tenant pays for the reads from its own bucket.
    holders.sort_by_key(|one| Settings::is_of_tenant(home, &one.name));
    Ok(holders)
}

/// Returns a value that changes with [`rows`].
pub(super) fn stamp(home: &Path) -> Digest {
    hash(
        &[home.join("head"), files::path(home, FILE)]
            .map(|path| fs::read(path).unwrap_or_default())
            .concat(),
    )
}

/// Returns what the state has of a store. The keys of erasable snapshots must never leave the home.
pub(super) fn rows(home: &Path) -> Result<Vec<CatalogRow>, DeliveryError> {
    let mut rows = read(home)?;
    let store = Store::open_read(home, "copy the state")?;
    for table in TABLES {
        for entry in store.scan(table) {
            let (key, value) = entry?;
            let row = CatalogRow {
                table: table as u8,
                key: key.into(),
                value: value.into(),
            };
            let is_wanted = match table {
                Table::Snapshots => row
                    .snapshot()
                    .is_some_and(|one| one.record.mode == Mode::Portable && !one.record.is_partial),
                Table::Epochs => {
                    row.key.starts_with(b"holders/")
                        || row.key.split(|byte| *byte == b'/').nth(1) == Some(b"portable")
                }
                _ => SETTINGS
                    .iter()
                    .any(|start| row.key.starts_with(start.as_bytes())),
            };
            rows.extend(is_wanted.then_some(row));
        }
    }
    Ok(rows)
}

/// Creates the store of a recovered home, in which all snapshots are remote.
pub(super) fn create_store(home: &Path, rows: Vec<CatalogRow>) -> Result<(), DeliveryError> {
    let store = Store::open(home, "recover")?;
    let mut remote = Vec::new();
    let mut staged = 0;
    for row in rows {
        match TABLES.into_iter().find(|table| *table as u8 == row.table) {
            Some(Table::Snapshots) => remote.push(row),
            Some(table) => {
                store.set(table, &row.key, &row.value)?;
                staged += row.value.len();
            }
            None => {}
        }
        if staged >= COMMIT_EVERY {
            store.commit()?;
            staged = 0;
        }
    }
    store.commit()?;
    write(home, &remote)
}

impl CatalogRow {
    pub(super) fn snapshot(&self) -> Option<ListedSnapshot> {
        let Numbered { number, record } = serde_json::from_slice(&self.value).ok()?;
        Some(ListedSnapshot::new(
            Cid::try_from(&self.key[..]).ok()?,
            record,
            number,
        ))
    }
}

/// Removes the record of a remote snapshot if `work` returns true. Returns false if the snapshot is still remote.
fn take(
    home: &Path,
    root: &Cid,
    work: impl FnOnce(&CatalogRow) -> Result<bool, DeliveryError>,
) -> Result<bool, DeliveryError> {
    let key = root.to_bytes();
    let is_it = |row: &CatalogRow| *row.key == key;
    // Other snapshots must not wait for a long transfer.
    if !read(home)?.iter().any(is_it) {
        return Ok(true);
    }
    let _lock = files::lock(&files::path(home, "remote.lock"))?;
    let mut rows = read(home)?;
    if let Some(row) = rows.iter().find(|row| is_it(row))
        && !work(row)?
    {
        return Ok(false);
    }
    rows.retain(|row| !is_it(row));
    write(home, &rows).map(|()| true)
}

fn fetch_blocks(
    caller: Caller<'_>,
    settings: &Settings,
    root: &Cid,
    store: &Store,
) -> Result<(), DeliveryError> {
    let silences = || SILENCES.lock().unwrap_or_else(PoisonError::into_inner);
    let address = settings.address.in_log();
    if silences()
        .get(&address)
        .is_some_and(|time| time.elapsed() < SILENCE)
    {
        return Err(DeliveryError::not_allowed(
            format!("the holder {} does not answer", settings.name),
            "check the holder, and the network",
        ));
    }
    let began = Instant::now();
    let fetched =
        copies::connect(caller, settings).and_then(|mut holder| holder.fetch(root, store));
    if fetched.as_ref().is_err_and(|error| !is_damage(error)) && began.elapsed() >= SLOW_FAILURE {
        silences().insert(address, Instant::now());
    }
    Ok(fetched.map(drop)?)
}

fn read(home: &Path) -> Result<Vec<CatalogRow>, DeliveryError> {
    let path = files::path(home, FILE);
    files::read(&path)?
        .map_or(Some(Vec::new()), |bytes| decode(&bytes))
        .ok_or(DeliveryError::Damaged(path))
}

fn write(home: &Path, rows: &[CatalogRow]) -> Result<(), DeliveryError> {
    let path = files::path(home, FILE);
    if rows.is_empty() {
        return files::remove(&path);
    }
    files::write(&path, &encode(&rows))
}
