//! Deliveries: snapshots of another node to which the retention rules of this home apply, because their origin is known.

use cid::Cid;
use protocol::manifest::Manifest;
use store::{Store, Table};

use super::{
    CatalogError, ListedSnapshot, SnapshotRecord, SourceId, change_circumstances,
    circumstances::is_much_smaller, decode_snapshot, describe_imported, listed, set_recorded,
    sizes::data_sizes,
};

/// Start of the tag that a subscriber gives its deliveries.
pub const TAG_PREFIX: &str = "delivery-";

/// Stages that a listed snapshot continues a series of deliveries, and gives it a tag. If it `lacks_data`, it replaces no earlier one.
/// `seq` is the index of its entry in the operator's log.
///
/// Returns the sources of the last good delivery that it lacks, or that have lost half of their size. Then it lacks data too.
pub fn join_series(
    store: &Store,
    root: &Cid,
    (series, tag): (&str, String),
    seq: u64,
    lacks_data: bool,
) -> Result<Vec<String>, CatalogError> {
    let _turn = store.keep_turn()?;
    let Some(value) = store.value(Table::Snapshots, &root.to_bytes())? else {
        return Ok(Vec::new());
    };
    let mut recorded = decode_snapshot(&value)?;
    let record = &mut recorded.record;
    // A server must not move a snapshot that this home has exported into its series.
    if record.epoch > 0 {
        return Ok(Vec::new());
    }
    // Nor may it take over the delivery of another server.
    if recorded.circumstances.is_compared && !is_in_series(record, series) {
        return Ok(Vec::new());
    }
    record.source_ids = source_ids(series, &record.sources);
    if let Err(place) = record.tags.binary_search(&tag) {
        record.tags.insert(place, tag);
    }
    let (ids, circumstances) = (&record.source_ids, &mut recorded.circumstances);
    let is_related = |one: &ListedSnapshot| one.record.source_ids.iter().any(|id| ids.contains(id));
    let mut earlier = listed(store)?.into_iter().rev();
    let mut smaller = Vec::new();
    if let Some(good) = earlier.find(|one| one.root != *root && one.is_good() && is_related(one))
        && !circumstances.sizes.is_empty()
    {
        let own = record
            .sources
            .iter()
            .cloned()
            .zip(circumstances.sizes.clone());
        smaller = halved(&sizes(&good), &Vec::from_iter(own));
    }
    circumstances.is_compared = true;
    circumstances.delivery = Some((SourceId::new(series.as_bytes()), seq));
    circumstances.lacks_data = lacks_data || !smaller.is_empty();
    set_recorded(store, root, &recorded)?;
    Ok(smaller)
}

/// Stages what the manifest of a delivery says, with the sizes that [`join_series`] compares.
pub fn describe(store: &Store, root: &Cid, manifest: &Manifest) -> Result<(), CatalogError> {
    describe_imported(store, root, manifest)?;
    change_circumstances(store, root, |circumstances| {
        circumstances.sizes = data_sizes(&manifest.sources, &manifest.streams);
    })
}

/// Returns true if [`join_series`] has added a snapshot to this series.
#[must_use]
pub fn is_in_series(record: &SnapshotRecord, series: &str) -> bool {
    // The home can have learned the names of the sources later.
    record.source_ids == source_ids(series, &record.sources)
        || record.source_ids == source_ids(series, &[])
}

/// Returns the sources that are gone, or have less than half of their `earlier` size.
#[must_use]
pub fn halved(earlier: &[(String, u64)], later: &[(String, u64)]) -> Vec<String> {
    let is_halved = |(name, before): &&(String, u64)| {
        let now = later.iter().find(|(own, _)| own == name);
        is_much_smaller(now.map_or(0, |(_, size)| *size), *before)
    };
    let halved = earlier.iter().filter(is_halved);
    halved.map(|(name, _)| name.clone()).collect()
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
