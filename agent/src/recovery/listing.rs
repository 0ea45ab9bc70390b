//! Lists recovered snapshots as their old home did.

use std::collections::BTreeMap;

use cid::Cid;
use jiff::Timestamp;
use protocol::capsule::Mode;
use snapshot::catalog::{self, CatalogError, SnapshotRecord};
use store::{Store, Table};

use super::{Readable, is_future};

/// Key prefix in [`Table::Config`] of recovered snapshots whose sources are unknown.
const KEY: &[u8] = b"recovered/";

/// Lists snapshots with their times, sources and tags, and sorts the whole list by time. The store must have no exports of
/// its own. Durable on return.
pub fn list(store: &Store, snapshots: &[&Readable]) -> Result<(), CatalogError> {
    let _turn = store.keep_turn()?;
    let mut earlier: BTreeMap<_, _> = catalog::snapshots(store)?.into_iter().collect();
    let mut all = Vec::new();
    for one in snapshots {
        let root = one.offer.root;
        let segments = earlier.remove(&root).map_or(0, |record| record.segments);
        all.push((root, record(one, segments), Some(&one.manifest.snapshot)));
        if !is_future(one.created) {
            store.set(Table::Config, &key(&root), &[])?;
        }
    }
    all.extend(
        earlier
            .into_iter()
            .map(|(root, record)| (root, record, None)),
    );
    all.sort_by_cached_key(|(_, record, _)| {
        let created = record.created.parse().unwrap_or(Timestamp::MAX);
        (!is_future(created), created)
    });
    let mut previous = None;
    for (root, record, export) in &all {
        match previous {
            // A change of recipients gives one export a second root.
            Some((original, same)) if Some(same) == *export => {
                catalog::set_copy(store, original, root, record)?;
            }
            _ => catalog::set_snapshot(store, root, record)?,
        }
        previous = export.map(|export| (root, export));
    }
    Ok(store.commit()?)
}

/// Gives the sources of a plan's new snapshot to the recovered snapshots of that plan, so that its retention rules apply to
/// them. Durable on return.
///
/// A manifest has only the short names of its sources. These alone could confuse two sources, and a rule would then forget
/// the last snapshot of one of them.
pub fn join_series(store: &Store, plan: &str, exported: &Cid) -> Result<(), CatalogError> {
    let Some(new) = catalog::snapshot(store, exported)? else {
        return Ok(());
    };
    for (root, mut record) in catalog::snapshots(store)? {
        if record.source_ids.is_empty()
            && record.sources == new.sources
            && record.tags.iter().any(|tag| tag == plan)
            && store.value(Table::Config, &key(&root))?.is_some()
        {
            record.source_ids.clone_from(&new.source_ids);
            catalog::set_copy(store, &root, &root, &record)?;
            store.remove(Table::Config, &key(&root))?;
        }
    }
    Ok(store.commit()?)
}

/// Returns true if this home has exported a snapshot, or the lost one that it continues.
pub fn is_own(store: &Store, root: &Cid, record: &SnapshotRecord) -> Result<bool, CatalogError> {
    Ok(record.epoch > 0
        || !record.source_ids.is_empty()
        || store.value(Table::Config, &key(root))?.is_some())
}

impl Readable {
    /// Returns the size of all streams in bytes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let streams = self.manifest.streams.iter();
        streams.fold(0, |sum, stream| stream.meta.bytes.saturating_add(sum))
    }

    #[must_use]
    pub fn sources(&self) -> Vec<String> {
        let sources = self.manifest.sources.iter();
        sources.map(|source| source.name.clone()).collect()
    }
}

fn record(snapshot: &Readable, segments: u64) -> SnapshotRecord {
    SnapshotRecord {
        created: format!("{:.0}", snapshot.time()),
        mode: Mode::Portable,
        epoch: 0,
        bytes: snapshot.bytes(),
        written: None,
        segments,
        sources: snapshot.sources(),
        source_ids: Vec::new(),
        tags: snapshot.manifest.snapshot.tags.clone(),
        is_partial: false,
    }
}

fn key(root: &Cid) -> Vec<u8> {
    [KEY, &root.to_bytes()].concat()
}
