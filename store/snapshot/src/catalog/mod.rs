//! Records in the store: finished snapshots, and what exports need to recognise unchanged data.

use std::collections::BTreeSet;

use cid::Cid;
use jiff::Timestamp;
use protocol::{capsule::Mode, manifest::Manifest};
use serde::{Deserialize, Serialize};
use store::{Store, StoreError, Table};

pub(crate) use self::circumstances::Circumstances;
pub use self::{
    sources::{SourceId, record_source, source_identities, source_identity, source_location},
    unlisted::{
        begin_pull, clear_forgotten, clear_unerased, finish_pull, forgotten, keep, kept,
        remove_snapshot, set_unerased, unerased, unfinished_pulls,
    },
};

pub mod circumstances;
pub mod delivered;
pub mod history;
mod order;
pub mod recovered;
pub mod reuse;
pub mod series;
pub(crate) mod sizes;
mod sources;
pub mod summary;
mod unlisted;

/// A finished snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotRecord {
    /// Start of the export, RFC 3339 in UTC.
    pub created: String,
    pub mode: Mode,
    /// Number of the epoch that the manifest is sealed to; 0 for an imported snapshot.
    pub epoch: u32,
    /// Size of all streams in bytes; 0 for an imported snapshot that was not opened.
    pub bytes: u64,
    /// Number of encrypted bytes that the export added to the home, if it is known.
    #[serde(default)]
    pub written: Option<u64>,
    /// Number of segments, including lists.
    pub segments: u64,
    /// Names of the sources; empty for an imported snapshot that was not opened.
    pub sources: Vec<String>,
    /// Ids of the sources, in the same order; empty if they are unknown, as for an imported snapshot.
    #[serde(default)]
    pub source_ids: Vec<SourceId>,
    /// Tags of `souverain export --tag`, in ascending order.
    #[serde(default)]
    pub tags: Vec<String>,
    /// True if only some streams were pulled, so that the store lacks other segments.
    #[serde(default)]
    pub is_partial: bool,
}

impl SnapshotRecord {
    /// Returns the record of a snapshot whose content is unknown.
    #[must_use]
    pub fn new(created: &str, mode: Mode, epoch: u32) -> Self {
        Self {
            created: created.to_owned(),
            mode,
            epoch,
            bytes: 0,
            written: None,
            segments: 0,
            sources: Vec::new(),
            source_ids: Vec::new(),
            tags: Vec::new(),
            is_partial: false,
        }
    }

    /// Returns the size of all streams in bytes, or `None` for an imported snapshot that was not opened.
    #[must_use]
    pub fn data_size(&self) -> Option<u64> {
        (self.bytes > 0 || self.epoch > 0).then_some(self.bytes)
    }
}

/// Stored form of a record.
#[derive(Serialize, Deserialize)]
struct NumberedRecord<R> {
    /// Position in the order in which the snapshots were added, from 1; 0 in records of earlier versions. A copy with other
    /// recipients has the number of its original.
    #[serde(default)]
    number: u64,
    /// Order of the changes of recipients; 0 for a snapshot whose recipients never changed.
    #[serde(default)]
    change: u64,
    /// Time at which the first release listed the snapshot. It orders records without a number that have the same `created`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    recorded_ns: Option<u64>,
    #[serde(default)]
    circumstances: Circumstances,
    #[serde(flatten)]
    record: R,
}

#[derive(Debug, thiserror::Error)]
pub enum CatalogError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("malformed record in table {table}")]
    Malformed { table: &'static str },
}

/// Marks a block as damaged, so that exports do not reuse it. [`Store::put_checked`] removes the mark.
pub fn set_damaged(store: &Store, cid: &Cid) -> Result<(), StoreError> {
    store.set(Table::Damaged, &cid.hash().to_bytes(), &[])
}

/// Returns true if a block is stored and not marked as damaged.
pub fn contains_undamaged(store: &Store, cid: &Cid) -> Result<bool, StoreError> {
    let damaged = store.value(Table::Damaged, &cid.hash().to_bytes())?;
    Ok(damaged.is_none() && store.contains(cid)?)
}

/// Key in [`Table::Config`] for the number of the snapshot that was added last.
const KEY_LAST_NUMBER: &[u8] = b"snapshots-listed";

/// Stages the record of a finished snapshot that the caller lists in the order of the exports.
pub fn set_snapshot(store: &Store, root: &Cid, record: &SnapshotRecord) -> Result<(), StoreError> {
    let circumstances = Circumstances {
        keeps_place: true,
        ..Circumstances::default()
    };
    add_snapshot(store, root, record, circumstances)
}

/// Stages the record of a finished snapshot.
pub(crate) fn add_snapshot(
    store: &Store,
    root: &Cid,
    record: &SnapshotRecord,
    circumstances: Circumstances,
) -> Result<(), StoreError> {
    let _turn = store.keep_turn()?;
    let number = next_number(store)?;
    let change = 0;
    let recorded = NumberedRecord {
        number,
        change,
        recorded_ns: None,
        circumstances,
        record,
    };
    set_recorded(store, root, &recorded)
}

/// Stages the record of a copy of a listed snapshot with other recipients. The copy comes directly after its original in
/// [`snapshots`], because its data is as old. If only the stored capsule changed, `copy` is `original`.
pub fn set_copy(
    store: &Store,
    original: &Cid,
    copy: &Cid,
    record: &SnapshotRecord,
) -> Result<(), CatalogError> {
    let _turn = store.keep_turn()?;
    let Some(value) = store.value(Table::Snapshots, &original.to_bytes())? else {
        return Ok(());
    };
    summary::copy(store, original, copy)?;
    let original = decode_snapshot(&value)?;
    let recorded = NumberedRecord {
        number: original.number,
        change: next_number(store)?,
        recorded_ns: original.recorded_ns,
        circumstances: original.circumstances,
        record,
    };
    Ok(set_recorded(store, copy, &recorded)?)
}

/// Stages what the manifest of a snapshot from another node says about it. Changes nothing if an export of this home has
/// recorded the snapshot.
pub fn describe_imported(
    store: &Store,
    root: &Cid,
    manifest: &Manifest,
) -> Result<(), CatalogError> {
    let _turn = store.keep_turn()?;
    let Some(value) = store.value(Table::Snapshots, &root.to_bytes())? else {
        return Ok(());
    };
    let mut recorded = decode_snapshot(&value)?;
    let record = &mut recorded.record;
    if record.epoch > 0 {
        return Ok(());
    }
    let meta = &manifest.snapshot;
    // Another node wrote the text, so it can be anything.
    if let Ok(created) = meta.created.parse::<Timestamp>() {
        record.created = created.strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
    }
    let bytes = manifest.streams.iter().map(|stream| stream.meta.bytes);
    record.bytes = bytes.fold(0, u64::saturating_add);
    let sources = manifest.sources.iter();
    record.sources = sources.map(|source| source.name.clone()).collect();
    record
        .tags
        .retain(|tag| tag.starts_with(delivered::TAG_PREFIX));
    record.tags.extend_from_slice(&meta.tags);
    record.tags.sort();
    record.tags.dedup();
    recorded.circumstances.began_ms = circumstances::began_ms(meta);
    Ok(set_recorded(store, root, &recorded)?)
}

/// Stages a change of the circumstances of a snapshot, if it is listed.
fn change_circumstances(
    store: &Store,
    root: &Cid,
    change: impl FnOnce(&mut Circumstances),
) -> Result<(), CatalogError> {
    let _turn = store.keep_turn()?;
    let Some(value) = store.value(Table::Snapshots, &root.to_bytes())? else {
        return Ok(());
    };
    let mut recorded = decode_snapshot(&value)?;
    let before = recorded.circumstances.clone();
    change(&mut recorded.circumstances);
    if recorded.circumstances != before {
        set_recorded(store, root, &recorded)?;
    }
    Ok(())
}

fn next_number(store: &Store) -> Result<u64, StoreError> {
    let last = store.value(Table::Config, KEY_LAST_NUMBER)?;
    let last = last.and_then(|bytes| bytes.try_into().ok());
    let number = last.map_or(0, u64::from_be_bytes).saturating_add(1);
    store.set(Table::Config, KEY_LAST_NUMBER, &number.to_be_bytes())?;
    Ok(number)
}

fn set_recorded<R: Serialize>(
    store: &Store,
    root: &Cid,
    recorded: &NumberedRecord<R>,
) -> Result<(), StoreError> {
    let value = serde_json::to_vec(recorded).expect("plain structures serialize");
    clear_forgotten(store, root)?;
    finish_pull(store, root)?;
    store.set(Table::Snapshots, &root.to_bytes(), &value)
}

/// Returns the record of a snapshot.
pub fn snapshot(store: &Store, root: &Cid) -> Result<Option<SnapshotRecord>, CatalogError> {
    let Some(value) = store.value(Table::Snapshots, &root.to_bytes())? else {
        return Ok(None);
    };
    Ok(Some(decode_snapshot(&value)?.record))
}

/// A finished snapshot in the order of [`snapshots`].
#[derive(Clone, Debug)]
pub struct ListedSnapshot {
    pub root: Cid,
    pub record: SnapshotRecord,
    /// True if the last verification found damage in the snapshot, or in a copy with other recipients.
    pub is_damaged: bool,
    pub(crate) circumstances: Circumstances,
    number: u64,
}

impl ListedSnapshot {
    /// `number` is the position in the order in which the snapshots were added, from 1. A copy has the number of its original.
    #[must_use]
    pub fn new(root: Cid, record: SnapshotRecord, number: u64) -> Self {
        Self {
            root,
            record,
            is_damaged: false,
            circumstances: Circumstances::default(),
            number,
        }
    }

    /// Returns true if a source was empty, much smaller than before or partly missing, and nobody accepted that.
    #[must_use]
    pub fn lacks_data(&self) -> bool {
        self.circumstances.lacks_data
    }

    /// See [`circumstances::accept_losses`].
    #[must_use]
    pub fn has_accepted_losses(&self) -> bool {
        self.circumstances.has_accepted_losses
    }

    /// Returns true if the snapshot can take the place of an older one: it is not known to be damaged or to lack data.
    #[must_use]
    pub fn is_good(&self) -> bool {
        !self.is_damaged && !self.lacks_data()
    }

    /// Returns the position in the order in which the snapshots were added.
    #[must_use]
    pub fn number(&self) -> u64 {
        self.number
    }

    /// Returns the coverage of an export whose log entry has no details.
    #[must_use]
    pub fn coverage(&self) -> Option<&crate::coverage::Coverage> {
        self.circumstances.coverage.as_ref()
    }

    /// Returns the time in the record, unless it is unreadable.
    #[must_use]
    pub fn created(&self) -> Option<Timestamp> {
        self.record.created.parse().ok()
    }

    /// Returns the sources by which to compare sizes: their ids, or for a recovered snapshot without ids, their names and its tags.
    /// Returns `None` for a snapshot of another node.
    #[must_use]
    pub fn series(&self) -> Option<(&[SourceId], &[String], &[String])> {
        let record = &self.record;
        match record.source_ids.is_empty() {
            false => Some((&record.source_ids, &[], &[])),
            true if self.circumstances.parts.is_empty() => None,
            true => Some((&[], &record.sources, &record.tags)),
        }
    }

    /// Returns the ids of the sources, or none if they are unknown.
    #[must_use]
    pub fn sources(&self) -> BTreeSet<&SourceId> {
        self.record.source_ids.iter().collect()
    }

    /// Returns true if both are copies of one snapshot with different recipients.
    #[must_use]
    pub fn has_same_data(&self, other: &Self) -> bool {
        // Records of earlier versions have no number.
        self.root == other.root || (self.number > 0 && self.number == other.number)
    }
}

/// Returns all finished snapshots in the order of their exports. A wrong clock does not change the order of this home's own
/// exports. Copies with other recipients come directly after their original.
pub fn snapshots(store: &Store) -> Result<Vec<(Cid, SnapshotRecord)>, CatalogError> {
    let listed = listed(store)?.into_iter();
    Ok(listed.map(|one| (one.root, one.record)).collect())
}

/// Returns the same snapshots as [`snapshots`], which then also tell which of them are copies.
pub fn listed(store: &Store) -> Result<Vec<ListedSnapshot>, CatalogError> {
    let mut found = Vec::new();
    for entry in store.scan(Table::Snapshots) {
        let (key, value) = entry?;
        let root = Cid::try_from(key.as_slice())
            .map_err(|_| CatalogError::Malformed { table: "snapshots" })?;
        found.push((root, decode_snapshot(&value)?));
    }
    // Records of earlier versions have no number, and come first.
    found.sort_by(|(root_a, a), (root_b, b)| {
        let key = |r: &NumberedRecord<SnapshotRecord>| {
            (r.number, r.record.created.clone(), r.recorded_ns, r.change)
        };
        (key(a), root_a).cmp(&(key(b), root_b))
    });
    let listed = found.into_iter();
    let listed = listed.map(|(root, recorded)| ListedSnapshot {
        circumstances: recorded.circumstances,
        ..ListedSnapshot::new(root, recorded.record, recorded.number)
    });
    let mut listed = order::sort(listed.collect());
    circumstances::infer_lacking_data(&mut listed);
    for copies in listed.chunk_by_mut(ListedSnapshot::has_same_data) {
        let mut is_damaged = false;
        for copy in copies.iter() {
            let verified = history::history(store, &copy.root)?.verified;
            is_damaged |= verified.is_some_and(|verified| verified.is_damaged);
        }
        copies
            .iter_mut()
            .for_each(|copy| copy.is_damaged = is_damaged);
    }
    Ok(listed)
}

fn decode_snapshot(value: &[u8]) -> Result<NumberedRecord<SnapshotRecord>, CatalogError> {
    serde_json::from_slice(value).map_err(|_| CatalogError::Malformed { table: "snapshots" })
}

#[cfg(test)]
mod tests {
    use protocol::block::{raw_cid, sha256};

    use super::*;

    #[test]
    fn snapshots_come_in_the_order_in_which_they_were_listed() {
        let home = tempfile::tempdir().expect("temp");
        let root = |name: &str| raw_cid(&sha256(name.as_bytes()));
        let record = |created: &str| SnapshotRecord::new(created, Mode::Portable, 1);
        let names = ["2031", "1970", "9999", "2026", "2025", "2024"];
        for name in names {
            // Open the store anew for each snapshot, as separate processes do.
            let store = Store::open(home.path(), "test").expect("opens");
            set_snapshot(&store, &root(name), &record(name)).expect("sets");
            store.commit().expect("commits");
        }
        let store = Store::open(home.path(), "test").expect("opens");
        // A record as earlier versions wrote it.
        let old = serde_json::json!({
            "recorded_ns": u64::MAX, "created": "2033", "mode": "portable", "epoch": 1, "bytes": 0,
            "segments": 0, "sources": [],
        });
        let value = old.to_string().into_bytes();
        store
            .set(Table::Snapshots, &root("old").to_bytes(), &value)
            .expect("sets");
        store.commit().expect("commits");
        let listed = snapshots(&store).expect("lists");
        let created: Vec<_> = (listed.iter())
            .map(|(_, record)| record.created.as_str())
            .collect();
        assert_eq!(created, [&["2033"][..], &names].concat());
        for copy in ["copy", "later copy"] {
            set_copy(&store, &root("1970"), &root(copy), &record("1970")).expect("sets");
        }
        // The recipients of an erasable snapshot change without a new root.
        set_copy(&store, &root("9999"), &root("9999"), &record("9999")).expect("sets");
        store.commit().expect("commits");
        let listed: Vec<_> = snapshots(&store).expect("lists");
        let listed: Vec<_> = listed.into_iter().map(|(root, _)| root).collect();
        let expected = [
            "old",
            "2031",
            "1970",
            "copy",
            "later copy",
            "9999",
            "2026",
            "2025",
            "2024",
        ];
        assert_eq!(listed, expected.map(root));
    }
}
