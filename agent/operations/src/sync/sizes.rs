//! Compares the sizes of two deliveries: whether a source has shrunk only by routine losses, and whether it has grown back.

use cid::Cid;
use delivery::{
    rules::{Loss, Summary, loss},
    subscription::Sizes,
};
use protocol::manifest::{Manifest, StreamKind};
use snapshot::catalog::{ListedSnapshot, delivered};

/// Returns true if the other tables of a source have kept at least half of their size.
pub(super) fn keeps_its_rows(
    old: &Manifest,
    new: &Manifest,
    source: &str,
    routine: &[Loss],
) -> bool {
    let sizes = size_of_rows(old, source, routine).zip(size_of_rows(new, source, routine));
    sizes.is_some_and(|(before, now)| now >= before / 2)
}

/// Returns the sources that are gone, or have less than half of their old size. Unknown sizes show no loss.
pub(super) fn halved(old: &Sizes, new: &Sizes) -> Vec<String> {
    if new.is_empty() {
        return Vec::new();
    }
    loss(Summary::of_sizes(old), Summary::of_sizes(new)).halved
}

/// Returns the sources of both that have less than nine tenths of their old size.
pub(super) fn below_nine_tenths(old: &Sizes, new: &Sizes) -> Vec<String> {
    let smaller = old
        .iter()
        .filter(|(name, before)| size(new, name).is_some_and(|now| now < before - before / 10));
    smaller.map(|(name, _)| name.clone()).collect()
}

/// Returns a source of both snapshots that has less than nine tenths of its old size.
pub(super) fn still_smaller(listed: &[ListedSnapshot], old: &Cid, new: &Cid) -> Option<String> {
    let sizes = |root: &Cid| {
        listed
            .iter()
            .find(|one| one.root == *root)
            .map(delivered::sizes)
    };
    below_nine_tenths(&sizes(old)?, &sizes(new)?)
        .into_iter()
        .next()
}

fn size(sizes: &Sizes, source: &str) -> Option<u64> {
    let (_, size) = sizes.iter().find(|(name, _)| name == source)?;
    Some(*size)
}

/// Returns `None` for a source without other tables.
fn size_of_rows(manifest: &Manifest, source: &str, routine: &[Loss]) -> Option<u64> {
    let place = manifest.sources.iter().position(|one| one.name == source)?;
    let streams = manifest.streams.iter().map(|stream| &stream.meta);
    streams
        .filter(|meta| meta.source as usize == place && meta.kind == StreamKind::Table)
        .filter(|meta| routine.iter().all(|loss| loss.table.name != meta.name))
        .map(|meta| {
            meta.bytes
                .saturating_sub(u64::from(meta.head) + u64::from(meta.tail))
        })
        .reduce(u64::saturating_add)
}
