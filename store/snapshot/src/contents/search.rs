//! Finds the part of a path index that contains a path, without reading the rest.

use std::{cmp::Ordering, collections::HashMap};

use protocol::{
    list::Extent,
    manifest::{Format, ListRef, Stream},
    paths::PathEntry,
    seal::Opener,
};

use super::{
    ContentsError,
    entries::{IndexPart, malformed},
};
use crate::{
    blocks::Blocks,
    format1,
    open::OpenSnapshot,
    progress::Progress,
    reading::{self, StreamDamage},
};

/// Maximum number of parts of an index in memory, of about 100 bytes each. Each has hundreds of small files, or a large one.
const PARTS_MAX: usize = 1 << 20;

/// Part of an index, or of another stream, that is in one place of a segment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PlacedPart {
    pub(crate) extent: Extent,
    /// Offset of its first line in the stream.
    pub(crate) line: u64,
    /// Offset of its first entry in the archive.
    offset: u64,
}

impl PlacedPart {
    /// Returns the place of the lines in the stream.
    pub(crate) fn lines(&self) -> std::ops::Range<u64> {
        self.line..self.line.saturating_add(self.extent.len.into())
    }
}

/// Compares paths by the order of a tree: a directory comes directly before its content.
pub(crate) fn tree_order(a: &[u8], b: &[u8]) -> Ordering {
    // No name contains a zero byte.
    let key = |&byte: &u8| if byte == b'/' { 0 } else { byte };
    a.iter().map(key).cmp(b.iter().map(key))
}

/// Reads the lists of a stream or its path index, and returns their extents.
pub(crate) fn placed_parts(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    stream: &Stream,
    lists: &[ListRef],
    progress: &Progress,
) -> Result<Vec<PlacedPart>, ContentsError> {
    let mut opener = opener(snapshot)?;
    let mut parts = Vec::new();
    blocks.prefetch(&Vec::from_iter(lists.iter().map(ListRef::cid)));
    for listed in lists {
        let extents = reading::read_list(blocks, &mut opener, listed, progress)?;
        let extents = extents.map_err(|reason| {
            ContentsError::Damaged(StreamDamage {
                stream: stream.meta.name.clone(),
                part: None,
                cid: listed.cid(),
                offset: parts.last().map_or(0, |last: &PlacedPart| last.lines().end),
                bytes: listed.bytes,
                reason,
            })
        })?;
        if parts.len() + extents.len() > PARTS_MAX {
            let stream = stream.meta.name.clone();
            return Err(ContentsError::TooLarge {
                stream,
                max: PARTS_MAX,
            });
        }
        append(&mut parts, extents);
    }
    Ok(parts)
}

/// Returns the parts of the path index of a file tree.
pub(crate) fn index_parts(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    tree: &Stream,
    progress: &Progress,
) -> Result<Vec<PlacedPart>, ContentsError> {
    let Some(derived) = format1::path_index(blocks, snapshot, tree, progress)? else {
        return placed_parts(blocks, snapshot, tree, &tree.index, progress);
    };
    let mut parts = Vec::new();
    append(&mut parts, derived.extents());
    Ok(parts)
}

fn append(parts: &mut Vec<PlacedPart>, extents: impl IntoIterator<Item = Extent>) {
    for extent in extents {
        let last = parts.last();
        parts.push(PlacedPart {
            extent,
            line: last.map_or(0, |last| last.lines().end),
            offset: last.map_or(0, |last| last.offset.saturating_add(last.extent.covers)),
        });
    }
}

fn opener(snapshot: &OpenSnapshot) -> Result<Opener<'_>, ContentsError> {
    // This fails only if memory ran out.
    Opener::new(&snapshot.identities).map_err(|_| ContentsError::Interrupted)
}

/// Returns the part of an index that contains a path and everything below it, if the index is sorted. It can also contain
/// other entries.
pub(super) fn locate(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    tree: &Stream,
    path: &[u8],
    progress: &Progress,
) -> Result<IndexPart, ContentsError> {
    if snapshot.manifest.format() == Format::V1 {
        return Ok(IndexPart::ALL);
    }
    let mut first = FirstPaths {
        parts: placed_parts(blocks, snapshot, tree, &tree.index, progress)?,
        opener: opener(snapshot)?,
        opened: HashMap::new(),
        blocks,
        tree,
        progress,
    };
    let count = first.parts.len();
    // The last part that begins at or before the path.
    let (mut start, mut end) = (0, count);
    while end - start > 1 {
        let middle = start + (end - start) / 2;
        match tree_order(&first.path(middle)?, path) {
            Ordering::Greater => end = middle,
            _ => start = middle,
        }
    }
    // The first part that begins after everything below the path. Look near the start first: most paths are in one part.
    let after = [path, &[1]].concat();
    let (mut step, mut end) = (1, start + 1);
    while end < count && tree_order(&first.path(end)?, &after) == Ordering::Less {
        end += step;
        step *= 2;
    }
    let range = first.parts.get(start..end.min(count)).unwrap_or_default();
    let (from, to) = (range.first(), range.last());
    Ok(IndexPart {
        lines: from.map_or(0, |part| part.line)..to.map_or(0, |part| part.lines().end),
        offset: from.map_or(0, |part| part.offset),
    })
}

/// Reads the first path of some parts of an index.
struct FirstPaths<'a> {
    parts: Vec<PlacedPart>,
    opener: Opener<'a>,
    /// Segments that were opened for a part. A search opens few.
    opened: HashMap<[u8; 32], Vec<u8>>,
    blocks: &'a dyn Blocks,
    tree: &'a Stream,
    progress: &'a Progress,
}

impl FirstPaths<'_> {
    fn path(&mut self, number: usize) -> Result<Vec<u8>, ContentsError> {
        let PlacedPart { extent, line, .. } = self.parts[number];
        let segment = extent.segment;
        if !self.opened.contains_key(&segment.block) {
            let opener = Some(&mut self.opener);
            let opened = reading::open_segment(self.blocks, opener, &segment, self.progress)?;
            let plain = opened.map_err(|reason| {
                ContentsError::Damaged(StreamDamage {
                    stream: self.tree.meta.name.clone(),
                    part: Some(number as u64),
                    cid: segment.cid(),
                    offset: line,
                    bytes: extent.len.into(),
                    reason,
                })
            })?;
            self.opened.insert(segment.block, plain);
        }
        let lines = &self.opened[&segment.block][extent.offset as usize..][..extent.len as usize];
        let end = memchr::memchr(b'\n', lines).ok_or_else(|| malformed(self.tree))?;
        let entry = PathEntry::parse(&lines[..=end]).map_err(|_| malformed(self.tree))?;
        Ok(entry.path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_comes_directly_before_its_content() {
        let sorted: [&[u8]; 8] = [
            b"./", b"./a/", b"./a/b", b"./a/c/", b"./a/c/d", b"./a b", b"./a.txt", b"./b",
        ];
        assert!(sorted.is_sorted_by(|a, b| tree_order(a, b) == Ordering::Less));
    }
}
