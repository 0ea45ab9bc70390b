//! Pulls selected streams of a snapshot: first their lists, then their segments, in reading order.

use std::collections::HashSet;

use cid::Cid;
use protocol::{
    list::Extent,
    manifest::{ListRef, Stream},
    seal::Opener,
};
use snapshot::{
    blocks::{BlocksError, arrivals::Arrivals},
    open::OpenSnapshot,
    progress::Progress,
    reading,
};
use store::Store;

use super::{Puller, PullerError};
use crate::pull::{PullError, PullReport, Scope};

/// Number of lists to pull before their segments.
const LISTS_PER_BATCH: usize = 16;

/// Pulls all lists and segments of some streams. The received blocks are durable on return. Does not list the
/// snapshot.
///
/// # Errors
/// A list does not match the manifest, or [`Puller::pull`] failed.
pub fn pull_streams(
    puller: &Puller,
    snapshot: &OpenSnapshot,
    streams: &[&Stream],
    created: &str,
    arrivals: &Arrivals,
    progress: &Progress,
) -> Result<PullReport, PullerError> {
    let _end = arrivals.end_on_drop();
    let store = puller.store().map_err(PullError::from)?;
    let mut report = PullReport::default();
    let mut pull = |objects: Vec<Cid>| -> Result<(), PullerError> {
        if objects.is_empty() {
            return Ok(());
        }
        let scope = Scope::Objects(objects);
        report.add(puller.pull(&scope, created, arrivals, progress)?);
        Ok(())
    };
    // An import does not read the path indexes.
    let lists: Vec<_> = streams.iter().flat_map(|stream| &stream.lists).collect();
    for lists in lists.chunks(LISTS_PER_BATCH) {
        pull(lists.iter().map(|list| list.cid()).collect())?;
        let mut segments = Vec::new();
        for list in lists {
            segments.extend(open(&store, snapshot, list)?);
            while segments.len() >= Scope::OBJECTS_MAX {
                let rest = segments.split_off(Scope::OBJECTS_MAX);
                pull(std::mem::replace(&mut segments, rest))?;
            }
        }
        pull(segments)?;
    }
    Ok(report)
}

/// Returns the CIDs of the segments in a list.
fn open(store: &Store, snapshot: &OpenSnapshot, list: &ListRef) -> Result<Vec<Cid>, PullError> {
    let root = snapshot.root;
    let mut opener = Opener::new(&snapshot.identities).map_err(|error| PullError::NotSnapshot {
        root,
        reason: error.to_string(),
    })?;
    let extents = reading::read_list(store, &mut opener, list, &Progress::default());
    match extents {
        Ok(Ok(extents)) => Ok(segments_of(&extents)),
        Ok(Err(reason)) => Err(PullError::NotSnapshot {
            root,
            reason: format!("{}: {reason}", list.cid()),
        }),
        Err(BlocksError::Store(error)) => Err(error.into()),
        Err(other) => unreachable!("a store fails as a store: {other}"),
    }
}

/// Returns the CID of each segment once, in the order of first use.
fn segments_of(extents: &[Extent]) -> Vec<Cid> {
    let mut seen = HashSet::new();
    let blocks = extents.iter().map(|extent| extent.segment);
    let new = blocks.filter(|segment| seen.insert(segment.block));
    new.map(|segment| segment.cid()).collect()
}
