//! Lists recovered snapshots as their old home did.

use std::collections::BTreeMap;

use jiff::Timestamp;
use protocol::capsule::Mode;
use snapshot::catalog::{self, CatalogError, SnapshotRecord, recovered};
use store::Store;

use super::{Readable, is_future};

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
            recovered::set_own(store, &root)?;
        }
    }
    all.extend(
        earlier
            .into_iter()
            .map(|(root, record)| (root, record, None)),
    );
    let places: BTreeMap<_, _> = snapshots
        .iter()
        .map(|one| (one.offer.root, one.place()))
        .collect();
    all.sort_by_cached_key(|(root, record, _)| {
        let created = record.created.parse().unwrap_or(Timestamp::MAX);
        (
            !is_future(created),
            places.get(root).copied().unwrap_or(created),
        )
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
    for one in snapshots {
        recovered::describe(store, &one.offer.root, &one.manifest)?;
    }
    Ok(store.commit()?)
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
        mode: if snapshot.is_erasable {
            Mode::Erasable
        } else {
            Mode::Portable
        },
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
