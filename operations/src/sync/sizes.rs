//! Compares the sizes of two deliveries: whether a source has shrunk only by routine losses, and whether it has grown back.

use cid::Cid;
use delivery::format::contents::Loss;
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

/// Returns a source of both snapshots that has less than nine tenths of its old size.
pub(super) fn still_smaller(listed: &[ListedSnapshot], old: &Cid, new: &Cid) -> Option<String> {
    let sizes = |root: &Cid| {
        listed
            .iter()
            .find(|one| one.root == *root)
            .map(delivered::sizes)
    };
    sizes(old)?.find_map(|(name, before)| {
        let (_, now) = sizes(new)?.find(|(own, _)| *own == name)?;
        (now < before - before / 10).then_some(name)
    })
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
