//! Counts the rows that differ between two versions of a table. Data that both share is not read.

use std::{cmp::Ordering, collections::HashMap, ops::Range};

use protocol::manifest::Stream;

use crate::{
    blocks::Blocks,
    contents::{PlacedPart, placed_parts},
    import::ImportError,
    open::OpenSnapshot,
    progress::Progress,
    reading::Excerpt,
    target::{Content, TargetError},
};

/// Maximum number of rows of each version whose hashes are in memory. Larger tables are read several times.
const HASHES_MAX: u64 = 1 << 22;

/// A table in one of the compared snapshots.
#[derive(Clone, Copy, Debug)]
pub struct Table<'a> {
    pub snapshot: &'a OpenSnapshot,
    pub stream: &'a Stream,
}

/// Number of rows that only one of two versions has. A changed row counts on both sides.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RowDiff {
    pub added: u64,
    pub removed: u64,
}

/// Compares the rows of two versions of a table, regardless of their order.
///
/// # Errors
/// The data that only one of them has is damaged.
pub fn diff_rows(
    blocks: &dyn Blocks,
    tables: [Table<'_>; 2],
    progress: &Progress,
) -> Result<RowDiff, ImportError> {
    let parts = |table: &Table<'_>| {
        let lists = &table.stream.lists;
        placed_parts(blocks, table.snapshot, table.stream, lists, progress)
    };
    let (old, new) = (parts(&tables[0])?, parts(&tables[1])?);
    let uses = [SegmentUses::of(&old), SegmentUses::of(&new)];
    let ranges = [
        unshared(tables[0].stream, &old, &uses[0], &uses[1]),
        unshared(tables[1].stream, &new, &uses[1], &uses[0]),
    ];
    let rows = tables
        .iter()
        .filter_map(|table| table.stream.meta.rows)
        .max();
    let passes = rows.unwrap_or_default() / HASHES_MAX + 1;
    let mut diff = RowDiff::default();
    for pass in 0..passes {
        let hashes = |side: usize| {
            let is_wanted = |hash: &u64| hash % passes == pass;
            row_hashes(blocks, &tables[side], &ranges[side], is_wanted, progress)
        };
        count_differences(&hashes(0)?, &hashes(1)?, &mut diff);
    }
    Ok(diff)
}

/// Ranges of each segment that a table uses, in order. `None` if it uses some bytes several times.
struct SegmentUses(HashMap<[u8; 32], Option<Vec<Range<u32>>>>);

impl SegmentUses {
    fn of(parts: &[PlacedPart]) -> Self {
        let mut uses: HashMap<_, Vec<Range<u32>>> = HashMap::new();
        for extent in parts.iter().map(|part| &part.extent) {
            let range = extent.offset..extent.offset + extent.len;
            uses.entry(extent.segment.block).or_default().push(range);
        }
        let sorted = uses.into_iter().map(|(block, mut ranges)| {
            ranges.sort_unstable_by_key(|range| range.start);
            let is_unique = ranges.is_sorted_by(|a, b| a.end <= b.start);
            (block, is_unique.then_some(ranges))
        });
        Self(sorted.collect())
    }

    fn of_segment(&self, block: &[u8; 32]) -> Option<&[Range<u32>]> {
        self.0.get(block)?.as_deref()
    }
}

/// Returns the places of the rows that the other version does not have in the same segments. Ranges consist of whole rows.
fn unshared(
    table: &Stream,
    parts: &[PlacedPart],
    own: &SegmentUses,
    other: &SegmentUses,
) -> Vec<Range<u64>> {
    let meta = &table.meta;
    let rows = u64::from(meta.head)..meta.bytes.saturating_sub(meta.tail.into());
    let mut ranges = Vec::new();
    let mut push = |range: Range<u64>| {
        let range = range.start.max(rows.start)..range.end.min(rows.end);
        if !range.is_empty() {
            ranges.push(range);
        }
    };
    for PlacedPart { extent, line, .. } in parts {
        let block = &extent.segment.block;
        let shared = own.of_segment(block).and_then(|_| other.of_segment(block));
        let (mut at, end) = (extent.offset, extent.offset + extent.len);
        let place = |offset: u32| line.saturating_add((offset - extent.offset).into());
        for range in shared.unwrap_or_default() {
            if range.end > at && range.start < end {
                push(place(at)..place(range.start.max(at)));
                at = range.end.min(end);
            }
        }
        push(place(at)..place(end));
    }
    ranges
}

fn row_hashes(
    blocks: &dyn Blocks,
    table: &Table<'_>,
    ranges: &[Range<u64>],
    is_wanted: impl Fn(&u64) -> bool,
    progress: &Progress,
) -> Result<Vec<u64>, ImportError> {
    let mut stream = table.stream.clone();
    stream.meta.bytes = ranges.iter().map(|range| range.end - range.start).sum();
    let excerpt = Excerpt {
        stream: &stream,
        ranges: Some(ranges),
    };
    let take = |content: &mut dyn Content| {
        let (mut hashes, mut hasher) = (Vec::new(), blake3::Hasher::new());
        loop {
            let bytes = content
                .fill_buf()
                .map_err(TargetError::unreadable(&stream.meta.name))?;
            if bytes.is_empty() {
                break;
            }
            // A row can be larger than memory.
            let end = memchr::memchr(b'\n', bytes).map(|end| end + 1);
            let len = end.unwrap_or(bytes.len());
            hasher.update(&bytes[..len]);
            content.consume(len);
            if end.is_some() {
                let hash = hasher.finalize();
                let (parts, _) = hash.as_bytes().as_chunks();
                hashes.extend(Some(u64::from_le_bytes(parts[0])).filter(&is_wanted));
                hasher.reset();
            }
        }
        hashes.sort_unstable();
        Ok(hashes)
    };
    crate::import::read_excerpt(blocks, table.snapshot, excerpt, progress, take)
}

/// Counts the elements that only one of two sorted slices has.
fn count_differences(mut old: &[u64], mut new: &[u64], diff: &mut RowDiff) {
    while let ([first_old, rest_old @ ..], [first_new, rest_new @ ..]) = (old, new) {
        match first_old.cmp(first_new) {
            Ordering::Less => (old, diff.removed) = (rest_old, diff.removed + 1),
            Ordering::Greater => (new, diff.added) = (rest_new, diff.added + 1),
            Ordering::Equal => (old, new) = (rest_old, rest_new),
        }
    }
    diff.removed += old.len() as u64;
    diff.added += new.len() as u64;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_rows_count_as_often_as_they_occur() {
        let mut diff = RowDiff::default();
        count_differences(&[1, 1, 2, 5], &[1, 3, 5, 5, 9], &mut diff);
        let expected = RowDiff {
            added: 3,
            removed: 2,
        };
        assert_eq!(diff, expected);
    }
}
