//! Finds the changed lines of a large table by reading only the extents that its two versions do not share.
//!
//! The format does not promise that extents end with lines, or occur once. So a result counts only if it turns the content
//! hash of the old version into that of the new one.

use std::{collections::HashMap, ops::Range};

use protocol::{content::ContentHash, list::Extent, manifest::Stream, seal::Opener};
use snapshot::{
    import,
    progress::Progress,
    reading::{self, Excerpt},
    target::TargetError,
};

use super::{Delivery, delta::Delta};

/// Size in bytes below which a table is compared as a whole. A larger one gets a sample for each such part.
const SIZE_MIN: u64 = 2 << 20;
/// Maximum number of the extents of a version.
const EXTENTS_MAX: usize = 1 << 18;
/// Maximum number of bytes of a version that the other one does not share, and of their lines in both.
const UNSHARED_MAX: u64 = 16 << 20;
const LINES_MAX: usize = 1 << 19;
/// Maximum number of places from which unchanged lines are taken, and their size in bytes.
const SAMPLES_MAX: u64 = 16;
const PLACE_SIZE: u64 = 4 << 10;
/// Costs of a stored range, whose whole segment is opened, and of a guessed line. Their unit is one byte that is read.
const RANGE_COST: u64 = 1 << 20;
const GUESS_COST: u64 = 2 << 10;

/// Table in a delivery.
#[derive(Clone, Copy)]
pub(super) struct Stored<'a> {
    pub(super) delivery: Delivery<'a>,
    pub(super) stream: &'a Stream,
    pub(super) progress: &'a Progress,
}

/// Returns `None` if both versions must be read as a whole. That also reports any damage.
///
/// `guess` can return the old lines that some new ones have replaced, and gets their size in bytes.
pub(super) fn find(
    old: Stored<'_>,
    new: Stored<'_>,
    memory: usize,
    guess: impl FnOnce(&[&[u8]], u64) -> Option<Vec<u8>>,
) -> Option<Delta> {
    if new.stream.meta.bytes < SIZE_MIN || old.has_erased_rows() || new.has_erased_rows() {
        return None;
    }
    let old_extents = old.extents()?;
    let new_extents = new.extents()?;
    let old_ranges = old.unshared(&old_extents, &new_extents)?;
    let new_ranges = new.unshared(&new_extents, &old_extents)?;
    let after = new.read(&new_ranges)?;
    let count = lines(&after).count();
    let stored_cost = old
        .stream
        .meta
        .bytes
        .min(old_ranges.len() as u64 * RANGE_COST);
    let mut guessed = None;
    // No new line has the key of a deleted row.
    if new.stream.meta.rows >= old.stream.meta.rows
        && count <= LINES_MAX
        && count as u64 * GUESS_COST < stored_cost
    {
        guessed = guess(&Vec::from_iter(lines(&after)), size(&old_ranges))
            .and_then(|before| proven_delta([old, new], [&before, &after], memory));
    }
    let is_guessed = guessed.is_some();
    let mut delta =
        guessed.or_else(|| proven_delta([old, new], [&old.read(&old_ranges)?, &after], memory))?;
    new.sample(&new_ranges, &mut delta)?;
    tracing::debug!(
        lines = count,
        is_guessed,
        "compared only the changed extents"
    );
    (delta.size() <= memory).then_some(delta)
}

/// Returns the difference between some old and new lines, if it is that between the two versions.
fn proven_delta(
    [old, new]: [Stored<'_>; 2],
    [before, after]: [&[u8]; 2],
    memory: usize,
) -> Option<Delta> {
    if lines(before).chain(lines(after)).count() > LINES_MAX {
        return None;
    }
    let mut balance = HashMap::<&[u8], i32>::new();
    lines(before).for_each(|line| *balance.entry(line).or_default() -= 1);
    lines(after).for_each(|line| *balance.entry(line).or_default() += 1);

    let key = new.delivery.snapshot.manifest.content_key();
    let mut hash = old.content_hash()?;
    let mut delta = Delta::default();
    for (line, count) in balance {
        for _ in count..0 {
            hash = hash - key.item(line);
            delta.removed.add(line);
        }
        for _ in 0..count {
            hash += key.item(line);
            delta.added.add(line);
        }
        if delta.size() > memory {
            return None;
        }
    }
    (hash.to_string() == new.stream.meta.content).then_some(delta)
}

impl Stored<'_> {
    fn has_erased_rows(self) -> bool {
        self.delivery.snapshot.erased_rows(self.stream) > 0
    }

    fn content_hash(self) -> Option<ContentHash> {
        blake3::Hash::from_hex(&self.stream.meta.content)
            .ok()
            .map(ContentHash::from)
    }

    fn rows(self) -> Range<u64> {
        let meta = &self.stream.meta;
        u64::from(meta.head)..meta.bytes.saturating_sub(meta.tail.into())
    }

    fn extents(self) -> Option<Vec<Extent>> {
        let mut opener = Opener::new(&self.delivery.snapshot.identities).ok()?;
        let mut extents = Vec::new();
        for list in &self.stream.lists {
            extents.extend(
                reading::read_list(self.delivery.blocks, &mut opener, list, self.progress)
                    .ok()?
                    .ok()?,
            );
            if extents.len() > EXTENTS_MAX {
                return None;
            }
        }
        Some(extents)
    }

    /// Returns the sorted ranges of rows that the `other` extents do not cover, unless they are too many.
    fn unshared(self, own: &[Extent], other: &[Extent]) -> Option<Vec<Range<u64>>> {
        let covered = coverage(other);
        let rows = self.rows();
        let mut ranges = Vec::new();
        let mut start = 0;
        for extent in own {
            let within = range_of(extent);
            let shared = covered
                .get(&extent.segment.hash)
                .map_or(&[][..], Vec::as_slice);
            for gap in gaps(&within, shared) {
                let [from, to] = [gap.start, gap.end].map(|at| start + at - within.start);
                ranges.extend(
                    Some(from.max(rows.start)..to.min(rows.end)).filter(|range| !range.is_empty()),
                );
            }
            if ranges.len() > EXTENTS_MAX {
                return None;
            }
            start += u64::from(extent.len);
        }
        (size(&ranges) <= UNSHARED_MAX.min(rows.end / 2)).then_some(ranges)
    }

    /// Adds whole lines from all parts of the table, outside of the `changed` ranges.
    fn sample(self, changed: &[Range<u64>], delta: &mut Delta) -> Option<()> {
        let rows = self.rows();
        let unchanged = gaps(&rows, changed);
        let count = (rows.end / SIZE_MIN).clamp(2, SAMPLES_MAX);
        let mut places: Vec<Range<u64>> = Vec::new();
        for number in 0..count {
            let wanted = rows.end.saturating_sub(2 * PLACE_SIZE) / (count - 1) * number;
            let wanted = wanted.max(places.last().map_or(0, |last| last.end));
            if let Some(range) = unchanged.iter().find(|range| range.end > wanted) {
                let start = range.start.max(wanted);
                places.push(start..range.end.min(start.saturating_add(PLACE_SIZE)));
            }
        }
        let bytes = self.read(&places)?;
        let mut rest = &bytes[..];
        for place in places {
            let part = rest.split_off(..(place.end - place.start) as usize)?;
            for line in lines(part).skip(1).filter(|line| line.ends_with(b"\n")) {
                delta.sample.add(line);
            }
        }
        Some(())
    }

    fn read(self, ranges: &[Range<u64>]) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        if !ranges.is_empty() {
            let Delivery { blocks, snapshot } = self.delivery;
            // The reader expects the size of the excerpt.
            let mut stream = self.stream.clone();
            stream.meta.bytes = size(ranges);
            let excerpt = Excerpt {
                stream: &stream,
                ranges: Some(ranges),
            };
            import::read_excerpt(blocks, snapshot, excerpt, self.progress, |content| {
                content
                    .read_to_end(&mut bytes)
                    .map_err(TargetError::unreadable(&self.stream.meta.name))
            })
            .ok()?;
        }
        (bytes.len() as u64 == size(ranges)).then_some(bytes)
    }
}

/// Returns the used ranges of each plaintext, sorted and without overlaps.
fn coverage(extents: &[Extent]) -> HashMap<[u8; 32], Vec<Range<u64>>> {
    let mut covered = HashMap::<_, Vec<Range<u64>>>::new();
    for extent in extents {
        covered
            .entry(extent.segment.hash)
            .or_default()
            .push(range_of(extent));
    }
    for ranges in covered.values_mut() {
        ranges.sort_unstable_by_key(|range| range.start);
        ranges.dedup_by(|next, last| {
            let touches = next.start <= last.end;
            if touches {
                last.end = last.end.max(next.end);
            }
            touches
        });
    }
    covered
}

/// Returns the parts of a range outside of others, which are sorted and do not overlap.
fn gaps(whole: &Range<u64>, others: &[Range<u64>]) -> Vec<Range<u64>> {
    let first = others.partition_point(|other| other.end <= whole.start);
    let mut gaps = Vec::new();
    let mut at = whole.start;
    for other in others[first..]
        .iter()
        .take_while(|other| other.start < whole.end)
    {
        gaps.push(at..other.start);
        at = other.end;
    }
    gaps.push(at..whole.end);
    gaps.retain(|gap| !gap.is_empty());
    gaps
}

fn range_of(extent: &Extent) -> Range<u64> {
    u64::from(extent.offset)..u64::from(extent.offset) + u64::from(extent.len)
}

fn size(ranges: &[Range<u64>]) -> u64 {
    ranges.iter().map(|range| range.end - range.start).sum()
}

fn lines(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    bytes.split_inclusive(|byte| *byte == b'\n')
}
