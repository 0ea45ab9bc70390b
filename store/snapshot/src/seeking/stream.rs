//! Reads ranges of a stream, and decrypts ahead of readers that go forward.

use std::{
    collections::{HashSet, VecDeque},
    ops::Range,
    sync::{Arc, Mutex},
};

use cid::Cid;
use protocol::{
    list::{Extent, Segment},
    manifest::ListRef,
};

use super::{SeekableSnapshot, lock};
use crate::reading::{self, ContentsError, SegmentKey, StreamDamage};

/// Maximum size in bytes of the segments that are decrypted ahead of one reader.
const DECRYPTED_AHEAD_MAX: u64 = 8 << 20;
/// Maximum size in bytes of the segments that are requested from a holder ahead of one reader.
const FETCHED_AHEAD_MAX: u64 = 24 << 20;
/// Number of bytes after which a run looks ahead again. A shorter run never does.
const STEP_LEN: u64 = 512 << 10;
/// Maximum distance in bytes between two reads of a run. The kernel sends them out of order.
const GAP_MAX: u64 = 512 << 10;
/// Maximum number of readers of one stream that are followed.
const RUNS_MAX: usize = 8;
/// Bytes counted for each cached value on top of its size.
pub(super) const ENTRY_COST: u64 = 512;

/// Block of a list, and the number and total length of its extents.
pub(super) type ListKey = ([u8; 32], u32, u64);
/// Extent with its offset in its list.
pub(super) type PlacedExtent = (u64, Extent);

/// Stream of a snapshot that several threads can read at any offset.
pub struct SeekableStream {
    pub(super) origin: Arc<SeekableSnapshot>,
    name: String,
    /// Lists with their offsets in the stream.
    lists: Vec<(u64, ListRef)>,
    runs: Mutex<VecDeque<Run>>,
}

/// Reads that follow each other. They can cover many small files.
#[derive(Default)]
struct Run {
    end: u64,
    len: u64,
}

impl SeekableStream {
    #[must_use]
    pub fn new(origin: &Arc<SeekableSnapshot>, name: &str, lists: &[ListRef]) -> Arc<Self> {
        Arc::new(Self {
            origin: origin.clone(),
            name: name.to_owned(),
            lists: with_offsets(lists.iter().copied(), |list| list.bytes),
            runs: Mutex::default(),
        })
    }

    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Appends a range of the stream to `out`.
    ///
    /// # Errors
    /// Fails if a block is damaged, or if the stream ends before the range.
    pub fn read(
        self: &Arc<Self>,
        range: Range<u64>,
        out: &mut Vec<u8>,
    ) -> Result<(), ContentsError> {
        if let Some(len) = self.follow(&range) {
            self.read_ahead(range.end..range.end.saturating_add(len));
        }
        let mut at = range.start;
        while at < range.end {
            let (number, extent) = self.extent_at(at)?;
            let len = u64::from(extent.len).min(range.end - at);
            let plain = self.segment(&extent.segment).map_err(|error| match error {
                ContentsError::Damaged(damage) => ContentsError::Damaged(StreamDamage {
                    part: Some(number),
                    offset: at,
                    ..damage
                }),
                other => other,
            })?;
            out.extend_from_slice(&plain[extent.offset as usize..][..len as usize]);
            at += len;
        }
        Ok(())
    }

    /// Asks the holder and the workers for the first segments of a range. Errors wait for the read that they affect.
    pub(super) fn read_ahead(self: &Arc<Self>, range: Range<u64>) {
        let (mut at, mut size) = (range.start, 0);
        let (mut seen, mut cids, mut nearest) = (HashSet::new(), Vec::new(), Vec::new());
        while at < range.end
            && size < FETCHED_AHEAD_MAX
            && let Ok((_, Extent { segment, len, .. })) = self.extent_at(at)
        {
            at = at.saturating_add(len.into());
            if !seen.insert(segment.block) {
                continue;
            }
            size += weight(&segment);
            cids.push(segment.cid());
            nearest.extend((size <= DECRYPTED_AHEAD_MAX).then_some(segment));
        }
        self.origin.blocks.prefetch(&cids);
        let seeker = &self.origin.seeker;
        for segment in nearest {
            if (seeker.segments).reserve(SegmentKey::of(&segment), weight(&segment)) {
                // If the workers are behind, the reader decrypts the segment itself.
                let _ = seeker.jobs.try_send((self.clone(), segment));
            }
        }
    }

    pub(super) fn segment(&self, segment: &Segment) -> Result<Arc<Vec<u8>>, ContentsError> {
        let SeekableSnapshot { seeker, blocks, .. } = &*self.origin;
        (seeker.segments).load(SegmentKey::of(segment), weight(segment), || {
            let mut opener = self.origin.opener()?;
            reading::open_segment(&**blocks, Some(&mut opener), segment, &seeker.progress)?
                .map_err(|reason| self.damaged(segment.cid(), 0, segment.len.into(), reason))
        })
    }

    /// Returns the error for a path index that does not fit its stream.
    #[must_use]
    pub fn malformed(&self) -> ContentsError {
        let stream = self.name.clone();
        ContentsError::Malformed { stream }
    }

    /// Adds a read to its run. Returns the number of bytes to read ahead, if it is time for that.
    fn follow(&self, range: &Range<u64>) -> Option<u64> {
        let mut runs = lock(&self.runs);
        let found = (runs.iter()).position(|run| run.end.abs_diff(range.start) <= GAP_MAX);
        let before = found.and_then(|at| runs.remove(at)).unwrap_or_default();
        let len = before.len + range.end.saturating_sub(range.start);
        runs.truncate(RUNS_MAX - 1);
        runs.push_front(Run {
            end: range.end,
            len,
        });
        (len / STEP_LEN > before.len / STEP_LEN).then_some((2 * len).min(FETCHED_AHEAD_MAX))
    }

    /// Returns the number of the extent at an offset, and its rest from there on, which is not empty.
    fn extent_at(&self, offset: u64) -> Result<(u64, Extent), ContentsError> {
        let list = position(&self.lists, offset).ok_or_else(|| self.malformed())?;
        let (list_start, listed) = &self.lists[list];
        let extents = self.extents(*list_start, listed)?;
        let number = position(&extents, offset - list_start).ok_or_else(|| self.malformed())?;
        let (start, mut extent) = extents[number];
        let skipped = u32::try_from(offset - list_start - start).ok();
        let skipped = skipped.filter(|skipped| *skipped < extent.len);
        let skipped = skipped.ok_or_else(|| self.malformed())?;
        extent.offset += skipped;
        extent.len -= skipped;
        let earlier = self.lists[..list].iter();
        let earlier: u64 = earlier.map(|(_, list)| u64::from(list.extents)).sum();
        Ok((earlier + number as u64, extent))
    }

    fn extents(&self, start: u64, list: &ListRef) -> Result<Arc<Vec<PlacedExtent>>, ContentsError> {
        let SeekableSnapshot { seeker, blocks, .. } = &*self.origin;
        let weight = ENTRY_COST + u64::from(list.extents) * size_of::<PlacedExtent>() as u64;
        (seeker.lists).load((list.block, list.extents, list.bytes), weight, || {
            let mut opener = self.origin.opener()?;
            let extents = reading::read_list(&**blocks, &mut opener, list, &seeker.progress)?
                .map_err(|reason| self.damaged(list.cid(), start, list.bytes, reason))?;
            Ok(with_offsets(extents, |extent| extent.len.into()))
        })
    }

    fn damaged(&self, cid: Cid, offset: u64, bytes: u64, reason: String) -> ContentsError {
        ContentsError::Damaged(StreamDamage {
            stream: self.name.clone(),
            part: None,
            cid,
            offset,
            bytes,
            reason,
        })
    }
}

fn weight(segment: &Segment) -> u64 {
    ENTRY_COST + u64::from(segment.len)
}

/// Returns each item with the total length of those before it.
pub(super) fn with_offsets<T>(
    items: impl IntoIterator<Item = T>,
    len: impl Fn(&T) -> u64,
) -> Vec<(u64, T)> {
    let mut next = 0_u64;
    let place = |item| {
        let start = next;
        // Nothing else limits the sum in a malicious manifest.
        next = start.saturating_add(len(&item));
        (start, item)
    };
    items.into_iter().map(place).collect()
}

/// Returns the position of the last item that begins at or before an offset.
pub(super) fn position<T>(items: &[(u64, T)], offset: u64) -> Option<usize> {
    let after = items.partition_point(|(start, _)| *start <= offset);
    after.checked_sub(1)
}
