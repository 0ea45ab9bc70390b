//! Deliveries: snapshots of another node to which the retention rules of this home apply, because their origin is known.

use cid::Cid;
use protocol::manifest::Manifest;
use store::{Store, Table};

use super::{
    CatalogError, ListedSnapshot, SnapshotRecord, SourceId, change_circumstances, decode_snapshot,
    describe_imported, set_recorded, sizes::data_sizes,
};

/// Start of the tag that a subscriber gives its deliveries.
pub const TAG_PREFIX: &str = "delivery-";

/// Stages that a listed snapshot continues a series of deliveries, and gives it a tag. If it `lacks_data`, it replaces no earlier one.
/// `seq` is the index of its entry in the operator's log.
pub fn join_series(
    store: &Store,
    root: &Cid,
    (series, tag): (&str, String),
    seq: u64,
    lacks_data: bool,
) -> Result<(), CatalogError> {
    let _turn = store.keep_turn()?;
    let Some(value) = store.value(Table::Snapshots, &root.to_bytes())? else {
        return Ok(());
    };
    let mut recorded = decode_snapshot(&value)?;
    let record = &mut recorded.record;
    // A server must not move a snapshot that this home has exported into its series.
    if record.epoch > 0 {
        return Ok(());
    }
    // Nor may it take over the delivery of another server.
    if recorded.circumstances.is_compared && !is_in_series(record, series) {
        return Ok(());
    }
    record.source_ids = source_ids(series, &record.sources);
    if let Err(place) = record.tags.binary_search(&tag) {
        record.tags.insert(place, tag);
    }

    let circumstances = &mut recorded.circumstances;
    circumstances.is_compared = true;
    circumstances.delivery = Some((SourceId::new(series.as_bytes()), seq));
    circumstances.lacks_data = lacks_data;
    Ok(set_recorded(store, root, &recorded)?)
}

/// Stages what the manifest of a delivery says, and returns its [`sizes`].
pub fn describe(
    store: &Store,
    root: &Cid,
    manifest: &Manifest,
) -> Result<Vec<(String, u64)>, CatalogError> {
    let sizes = data_sizes(&manifest.sources, &manifest.streams);
    describe_imported(store, root, manifest)?;
    change_circumstances(store, root, |stored| stored.sizes.clone_from(&sizes))?;

    let names = manifest.sources.iter().map(|source| source.name.clone());
    Ok(names.zip(sizes).collect())
}

impl ListedSnapshot {
    /// Sets what a catalog would know about a delivery, for rules that run without one.
    pub fn set_circumstances(&mut self, sizes: Vec<u64>, lacks_data: bool) {
        self.circumstances.sizes = sizes;
        self.circumstances.lacks_data = lacks_data;
    }
}

/// Returns true if [`join_series`] has added a snapshot to this series.
#[must_use]
pub fn is_in_series(record: &SnapshotRecord, series: &str) -> bool {
    // The home can have learned the names of the sources later.
    record.source_ids == source_ids(series, &record.sources)
        || record.source_ids == source_ids(series, &[])
}

/// Returns the names of the sources of a snapshot, with their sizes in bytes. There are none if it came while the home had no key.
#[must_use]
pub fn sizes(snapshot: &ListedSnapshot) -> Vec<(String, u64)> {
    let names = snapshot.record.sources.iter().cloned();
    names.zip(snapshot.circumstances.sizes.clone()).collect()
}

fn source_ids(series: &str, names: &[String]) -> Vec<SourceId> {
    let id = |name: &str| SourceId::new(format!("delivery\0{series}\0{name}").as_bytes());
    if names.is_empty() {
        // The home has no key to the snapshot.
        return vec![id("")];
    }
    names.iter().map(|name| id(name)).collect()
}
