//! Compares the files of two trees. Parts of the path index that both share are not read.

use std::{cmp::Ordering, collections::HashSet, ops::Range};

use protocol::{
    list::Extent,
    manifest::Stream,
    paths::{PathEntry, PathKind},
};

use crate::{
    blocks::Blocks,
    contents::{ContentsError, EntryReader, index_parts, read_lines, tree_order},
    open::OpenSnapshot,
    progress::Progress,
};

/// A file tree in one of the compared snapshots.
#[derive(Clone, Copy, Debug)]
pub struct Tree<'a> {
    pub snapshot: &'a OpenSnapshot,
    pub stream: &'a Stream,
}

/// Calls `visit` with the old and the new entry of each file that was added, removed or changed, in the order of the tree.
///
/// A change of the time alone does not count, except for symbolic links, whose targets are not in the index.
///
/// # Errors
/// A path index is damaged, or `visit` fails.
pub fn diff_files<E: From<ContentsError>>(
    blocks: &dyn Blocks,
    [before, after]: [Tree<'_>; 2],
    progress: &Progress,
    mut visit: impl FnMut(Option<&PathEntry>, Option<&PathEntry>) -> Result<(), E>,
) -> Result<(), E> {
    let parts = |tree: &Tree<'_>| index_parts(blocks, tree.snapshot, tree.stream, progress);
    let (old, new) = (parts(&before)?, parts(&after)?);
    let place = |extent: &Extent| (extent.segment.block, extent.offset, extent.len);
    let places = [&old, &new].map(|parts| parts.iter().map(|part| place(&part.extent)));
    // Only a reader of the whole index knows the offsets by which it skips erased entries.
    let mut trees = [before, after].into_iter();
    let has_erased = trees.any(|tree| !tree.snapshot.erased_entries(tree.stream).is_empty());
    let [old_places, new_places] = places.map(|places| {
        if has_erased {
            HashSet::new()
        } else {
            places.collect()
        }
    });
    let old = old
        .iter()
        .filter(|part| !new_places.contains(&place(&part.extent)));
    let new = new
        .iter()
        .filter(|part| !old_places.contains(&place(&part.extent)));
    let old: Vec<Range<u64>> = old.map(|part| part.lines()).collect();
    let new: Vec<Range<u64>> = new.map(|part| part.lines()).collect();
    read_lines(
        blocks,
        before.snapshot,
        before.stream,
        &old,
        progress,
        |old| {
            read_lines(
                blocks,
                after.snapshot,
                after.stream,
                &new,
                progress,
                |new| merge(old, new, &mut visit),
            )
        },
    )
}

fn merge<E: From<ContentsError>>(
    old: &mut EntryReader<'_>,
    new: &mut EntryReader<'_>,
    visit: &mut impl FnMut(Option<&PathEntry>, Option<&PathEntry>) -> Result<(), E>,
) -> Result<(), E> {
    let mut next = [old.next_entry()?, new.next_entry()?];
    loop {
        let [before, after] = next
            .each_ref()
            .map(|indexed| indexed.as_ref().map(|one| &one.entry));
        let order = match (before, after) {
            (None, None) => return Ok(()),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some(before), Some(after)) => tree_order(&before.path, &after.path),
        };
        match order {
            Ordering::Less => visit(before, None)?,
            Ordering::Greater => visit(None, after)?,
            Ordering::Equal if differs(before, after) => visit(before, after)?,
            Ordering::Equal => {}
        }
        if order != Ordering::Greater {
            next[0] = old.next_entry()?;
        }
        if order != Ordering::Less {
            next[1] = new.next_entry()?;
        }
    }
}

fn differs(before: Option<&PathEntry>, after: Option<&PathEntry>) -> bool {
    let content = |entry: &PathEntry| {
        let is_link = entry.kind == PathKind::Symlink;
        let time = is_link.then_some((entry.seconds, entry.nanos));
        (entry.kind, entry.mode, entry.size, entry.hash, time)
    };
    before.map(content) != after.map(content)
}
