//! Stores the new segments, and builds the lists of each stream.

use std::{
    collections::{HashMap, VecDeque},
    sync::atomic::Ordering,
};

use crossbeam_channel::Receiver;
use protocol::{
    content::ContentHash,
    list::{Extent, List, ListBuilder},
    manifest::{Format, ListRef, Stream, StreamKind, StreamMeta},
    seal::Sealer,
};

use super::{
    COMMIT_COST, Destination, ExportError, ExportReport,
    commit::Committer,
    known::{KnownData, unit_key},
    place::{Place, Placed, PlacedChunk, PlacedUnit},
    seal::{SealedSegment, SegmentSealer},
};
use crate::{
    catalog::reuse::{
        self, ChunkKey, ChunkRecord, SegmentRange, SegmentRecord, UNIT_CHUNKS_MAX, UnitRecord,
    },
    progress::Progress,
    reusable::StoredRange,
    writing::{OpenedStreams, StreamEnd},
};

/// Number of new segments whose records stay in memory. Later parts of the export do not refer to older ones.
const NEW_SEGMENTS_MAX: usize = 1 << 14;

/// Message to the [`Collector`].
pub(super) enum Event {
    /// The next part of a stream.
    Placed { stream: u32, placed: Placed },
    /// A new segment is encrypted.
    Sealed { number: u64, segment: SealedSegment },
}

/// Range of a segment or a list that the new snapshot uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RangeUse {
    pub(super) block: [u8; 32],
    pub(super) start: u32,
    pub(super) end: u32,
    /// Length of the whole segment.
    pub(super) len: u32,
    pub(super) sealed_len: u32,
    /// True if the source of the segment uses the range.
    pub(super) is_own: bool,
    /// True if the last snapshot of this source left some bytes of the segment unused.
    pub(super) was_partial: bool,
}

/// Lists of a stream or a path index.
#[derive(Default)]
struct Lists {
    builder: ListBuilder,
    done: Vec<ListRef>,
    /// Last extent, which the next one may continue.
    last: Option<Extent>,
    bytes: u64,
}

#[derive(Default)]
struct OpenStream {
    source: u64,
    lists: Lists,
    index: Lists,
    /// Extents of a table, which are sorted by segment when it ends.
    rows_extents: Vec<RowsExtent>,
    content: ContentHash,
    rows: u64,
    unit: Vec<ChunkKey>,
    outline: Vec<ChunkKey>,
}

/// Extent of a table.
#[derive(Clone, Copy)]
struct RowsExtent {
    extent: Extent,
    /// True if the extent continues a row, and must therefore follow the extent before it.
    begins_in_row: bool,
}

/// Result of all streams, without the manifest.
pub(super) struct Collected<'d> {
    pub(super) destination: Destination<'d>,
    pub(super) streams: Vec<(u32, Stream)>,
    pub(super) uses: Vec<RangeUse>,
    pub(super) report: ExportReport,
    /// Number of new segments and lists.
    pub(super) sealed: u64,
}

pub(super) struct Collector<'a, 'd> {
    known: &'a KnownData<'a>,
    segment_sealer: SegmentSealer<'a>,
    sealer: Sealer,
    chunks_key: &'a [u8; 32],
    sources: &'a [u64],
    opened: OpenedStreams,
    progress: &'a Progress,
    /// Parts of streams that wait for a new segment.
    waiting: VecDeque<(u32, Placed)>,
    segments: HashMap<u64, SegmentRecord>,
    streams: HashMap<u32, OpenStream>,
    /// Length of `uses` after ranges were last merged.
    uses_len: usize,
    uncommitted: u64,
    collected: Collected<'d>,
}

impl<'a, 'd> Collector<'a, 'd> {
    pub(super) fn new(
        known: &'a KnownData<'a>,
        segment_sealer: SegmentSealer<'a>,
        chunks_key: &'a [u8; 32],
        sources: &'a [u64],
        opened: OpenedStreams,
        destination: Destination<'d>,
        progress: &'a Progress,
    ) -> Result<Self, ExportError> {
        Ok(Self {
            known,
            sealer: segment_sealer.sealer()?,
            segment_sealer,
            chunks_key,
            sources,
            opened,
            progress,
            waiting: VecDeque::new(),
            segments: HashMap::new(),
            streams: HashMap::new(),
            uses_len: 0,
            uncommitted: 0,
            collected: Collected {
                destination,
                streams: Vec::new(),
                uses: Vec::new(),
                report: ExportReport::default(),
                sealed: 0,
            },
        })
    }

    /// Collects events until the channel is closed.
    pub(super) fn run(
        mut self,
        events: &Receiver<Event>,
        committer: Option<&Committer<'_>>,
    ) -> Result<Collected<'d>, ExportError> {
        for event in events {
            // Only a new segment can complete the parts that are waiting already.
            let unchecked = match event {
                Event::Placed { stream, placed } => {
                    self.waiting.push_back((stream, placed));
                    1
                }
                Event::Sealed { number, segment } => {
                    self.sealed(number, segment)?;
                    self.waiting.len()
                }
            };
            while self
                .waiting
                .front()
                .is_some_and(|(_, placed)| self.is_ready(placed))
            {
                let (stream, placed) = self.waiting.pop_front().expect("just seen");
                self.placed(stream, placed)?;
            }
            self.record_waiting(unchecked)?;
            if let Some(committer) = committer
                && self.uncommitted >= self.segment_sealer.options.commit_every
                && committer.request()?
            {
                self.uncommitted = 0;
            }
        }
        if self.waiting.is_empty() {
            Ok(self.collected)
        } else {
            // The threads before this one have stopped.
            Err(ExportError::Interrupted)
        }
    }

    /// Returns the store if later exports can use records of this one.
    fn store_for_records(&self) -> Option<&'d store::Store> {
        match self.collected.destination {
            Destination::Store(store) if self.segment_sealer.options.is_reusable => Some(store),
            _ => None,
        }
    }

    fn is_ready(&self, placed: &Placed) -> bool {
        let is_sealed = |place: &Place| match place {
            Place::Stored(_) => true,
            Place::New { segment, .. } => self.segments.contains_key(segment),
        };
        match placed {
            Placed::Chunk(chunk) => chunk.places.iter().all(is_sealed),
            Placed::UnitEnd(unit) => unit.index.as_ref().is_none_or(is_sealed),
            Placed::End(_) => true,
        }
    }

    fn sealed(&mut self, number: u64, segment: SealedSegment) -> Result<(), ExportError> {
        let record = segment.record;
        self.put(segment)?;
        self.segments.insert(number, record);
        if self.segments.len() > 2 * NEW_SEGMENTS_MAX {
            let oldest = number.saturating_sub(NEW_SEGMENTS_MAX as u64);
            self.segments.retain(|number, _| *number >= oldest);
        }
        Ok(())
    }

    /// Writes a new segment or list to the destination, and stages its record.
    fn put(&mut self, segment: SealedSegment) -> Result<(), ExportError> {
        let SealedSegment {
            record,
            block,
            fingerprints,
        } = segment;
        let fingerprints_len = fingerprints.as_ref().map_or(0, |block| block.bytes().len());
        let len = u64::from(record.sealed_len) + fingerprints_len as u64;
        match &mut self.collected.destination {
            Destination::Store(store) => {
                reuse::put_segment(store, block, &record)?;
                // After the record, which names them: a crash must not leave blocks that nothing names.
                if let Some(fingerprints) = fingerprints {
                    store.put(fingerprints)?;
                }
            }
            Destination::Car(write) => write(&block).map_err(ExportError::Car)?,
            Destination::DryRun(_) => {}
        }
        self.collected.sealed += 1;
        self.collected.report.bytes_written += len;
        self.uncommitted += len + COMMIT_COST;
        self.progress
            .bytes_written
            .fetch_add(len, Ordering::Relaxed);
        Ok(())
    }

    fn placed(&mut self, number: u32, placed: Placed) -> Result<(), ExportError> {
        match placed {
            Placed::Chunk(chunk) => self.chunk(number, chunk),
            Placed::UnitEnd(unit) => self.end_unit(number, unit),
            Placed::End(end) => self.end_stream(number, end),
        }
    }

    fn stream(&mut self, number: u32) -> &mut OpenStream {
        let (opened, sources) = (&self.opened, self.sources);
        self.streams.entry(number).or_insert_with(|| OpenStream {
            source: sources[opened.stream(number).source as usize],
            ..OpenStream::default()
        })
    }

    /// Returns the range of a segment that is in the store, or was sealed by this export.
    fn range(&self, place: &Place) -> StoredRange {
        match *place {
            Place::Stored(range) => range,
            Place::New {
                segment,
                offset,
                len,
            } => StoredRange {
                segment: self.segments[&segment],
                offset,
                len,
            },
        }
    }

    fn chunk(&mut self, number: u32, chunk: PlacedChunk) -> Result<(), ExportError> {
        let ranges: Vec<StoredRange> = chunk.places.iter().map(|place| self.range(place)).collect();
        if !chunk.is_known {
            self.record_chunk(number, &chunk)?;
        }
        if chunk.is_skipped {
            let len = ranges.iter().map(|range| u64::from(range.len)).sum();
            self.progress
                .bytes_skipped
                .fetch_add(len, Ordering::Relaxed);
        }
        let stream = self.stream(number);
        let source = stream.source;
        stream.content += chunk.content;
        stream.content += chunk.long_line;
        stream.rows += u64::from(chunk.rows);
        stream.outline.push(chunk.key);
        stream.unit.push(chunk.key);
        let is_table = self.opened.kind(number) == StreamKind::Table;
        let mut begins_in_row = chunk.begins_in_line;
        for range in ranges {
            self.count_use(&range, source);
            let extent = extent(&range, 0);
            let stream = self.stream(number);
            if is_table {
                let begins_in_row = std::mem::take(&mut begins_in_row);
                let next = RowsExtent {
                    extent,
                    begins_in_row,
                };
                push_merged(&mut stream.rows_extents, next);
            } else if let Some(list) = stream.lists.push(extent) {
                let list = self.list(&list)?;
                self.stream(number).lists.done.push(list);
            }
        }
        Ok(())
    }

    fn record_chunk(&mut self, number: u32, chunk: &PlacedChunk) -> Result<(), ExportError> {
        let ranges = chunk.places.iter().map(|place| self.range(place));
        let ranges: Vec<StoredRange> = ranges.collect();
        self.record_ranges(number, &chunk.key, chunk.content, chunk.rows, &ranges)
    }

    /// Stages the record of a chunk in a stream, or of a part of its path index.
    fn record_ranges(
        &mut self,
        number: u32,
        key: &ChunkKey,
        content: ContentHash,
        rows: u32,
        ranges: &[StoredRange],
    ) -> Result<(), ExportError> {
        let source = self.stream(number).source;
        if let Some(store) = self.store_for_records() {
            let record = ChunkRecord {
                content,
                rows,
                ranges: ranges.iter().map(segment_range).collect(),
            };
            // Other sources can use whole segments only.
            self.uncommitted += if ranges.iter().all(StoredRange::is_whole) {
                reuse::set_whole_chunk(store, key, source, &record)?
            } else {
                reuse::set_chunk(store, &reuse::own_key(key, source), &record)?
            } as u64;
        }
        Ok(())
    }

    /// Records chunks whose data is stored, although an earlier part of the stream still waits for its segment. If the
    /// export is interrupted, the next one finds them. Looks at the last `count` parts that wait.
    fn record_waiting(&mut self, count: usize) -> Result<(), ExportError> {
        let mut waiting = std::mem::take(&mut self.waiting);
        for (number, placed) in waiting.range_mut(waiting.len().saturating_sub(count)..) {
            if matches!(placed, Placed::Chunk(chunk) if !chunk.is_known)
                && self.is_ready(placed)
                && let Placed::Chunk(chunk) = placed
            {
                self.record_chunk(*number, chunk)?;
                chunk.is_known = true;
            }
        }
        self.waiting = waiting;
        Ok(())
    }

    fn end_unit(&mut self, number: u32, unit: PlacedUnit) -> Result<(), ExportError> {
        let index = unit.index.as_ref().map(|place| self.range(place));
        let stream = self.stream(number);
        let source = stream.source;
        stream.content += unit.content;
        let chunks = std::mem::take(&mut stream.unit);
        if let (Some(key), Some(store)) = (unit.key, self.store_for_records())
            && chunks.len() <= UNIT_CHUNKS_MAX
        {
            let key = unit_key(self.chunks_key, &key);
            let record = UnitRecord {
                content: unit.content,
                index: index
                    .as_ref()
                    .map_or_else(SegmentRange::default, segment_range),
                tar_len: unit.tar_len,
                chunks,
                file_hash: unit.file_hash,
            };
            // Count the record: an export of unchanged content stages nothing else, but must commit as well.
            self.uncommitted += reuse::set_unit(store, &key, &record)? as u64 + COMMIT_COST;
        }
        let Some(index) = index else {
            return Ok(());
        };
        if let Some(key) = unit.new_index_key {
            self.record_ranges(number, &key, ContentHash::default(), 0, &[index])?;
        }
        self.count_use(&index, source);
        if let Some(list) = self.stream(number).index.push(extent(&index, unit.tar_len)) {
            let list = self.list(&list)?;
            self.stream(number).index.done.push(list);
        }
        Ok(())
    }

    fn end_stream(&mut self, number: u32, end: StreamEnd) -> Result<(), ExportError> {
        let mut stream = std::mem::take(self.stream(number));
        self.streams.remove(&number);
        let (head, tail) = (u64::from(end.head), u64::from(end.tail));
        for rows in by_segment(std::mem::take(&mut stream.rows_extents), head, tail) {
            if let Some(list) = stream.lists.push(rows.extent) {
                stream.lists.done.push(self.list(&list)?);
            }
        }
        for lists in [&mut stream.lists, &mut stream.index] {
            for list in lists.finish() {
                lists.done.push(self.list(&list)?);
            }
        }
        if !end.front.is_empty() {
            let list = self.front(&end.front, stream.source)?;
            stream.lists.bytes += list.bytes;
            stream.lists.done.insert(0, list);
        }
        if let Some(store) = self.store_for_records() {
            let key = self.opened.outline_key(number, stream.source);
            self.uncommitted +=
                reuse::replace_outline(store, &key, &stream.outline, stream.source)? as u64;
        }
        stream.content += end.last_line;
        let is_table = end.decl.kind == StreamKind::Table;
        let report = &mut self.collected.report;
        report.bytes += stream.lists.bytes;
        report.rows += stream.rows;
        report.streams += 1;
        let meta = StreamMeta {
            source: end.decl.source,
            kind: end.decl.kind,
            name: end.decl.name,
            head: end.head,
            tail: end.tail,
            bytes: stream.lists.bytes,
            rows: is_table.then_some(stream.rows),
            columns: end.decl.columns,
            keys: end.decl.keys,
            content: stream.content.to_string(),
        };
        let stream = Stream {
            file: end.decl.file,
            meta,
            lists: stream.lists.done,
            index: stream.index.done,
        };
        self.collected.streams.push((end.decl.position, stream));
        Ok(())
    }

    /// Encrypts bytes that belong before the rest of a stream, and returns a list of their own for them.
    fn front(&mut self, bytes: &[u8], source: u64) -> Result<ListRef, ExportError> {
        let sealed = self.segment_sealer.seal(&mut self.sealer, bytes, source)?;
        let segment = sealed.record;
        self.put(sealed)?;
        let whole = StoredRange {
            segment,
            offset: 0,
            len: segment.segment.len,
        };
        self.count_use(&whole, source);
        let mut builder = ListBuilder::default();
        builder.push(&segment.segment.whole());
        self.list(&builder.finish().expect("it has an extent"))
    }

    /// Encrypts a list, unless the store has it already.
    fn list(&mut self, list: &List) -> Result<ListRef, ExportError> {
        let text = list.text.as_bytes();
        let hash = blake3::keyed_hash(self.chunks_key, text);
        let (halves, _) = hash.as_bytes().as_chunks();
        let key: ChunkKey = halves[0];
        let known = self.known.chunk(&key, 0)?;
        let record = match known.and_then(|known| known.ranges.first().copied()) {
            Some(range) => range.segment,
            None => {
                let sealed = self.segment_sealer.seal(&mut self.sealer, text, 0)?;
                let record = sealed.record;
                self.put(sealed)?;
                if let Some(store) = self.store_for_records() {
                    let ranges = vec![SegmentRange {
                        block: record.segment.block,
                        offset: 0,
                        len: record.segment.len,
                    }];
                    let record = ChunkRecord {
                        content: ContentHash::default(),
                        rows: 0,
                        ranges,
                    };
                    reuse::set_chunk(store, &key, &record)?;
                }
                record
            }
        };
        let segment = record.segment;
        let whole = StoredRange {
            segment: record,
            offset: 0,
            len: segment.len,
        };
        self.count_use(&whole, 0);
        Ok(ListRef {
            block: segment.block,
            len: segment.len,
            extents: list.extents,
            format: Format::V2,
            bytes: list.bytes,
        })
    }

    fn count_use(&mut self, range: &StoredRange, source: u64) {
        let record = &range.segment;
        let used = RangeUse {
            block: record.segment.block,
            start: range.offset,
            end: range.offset + range.len,
            len: record.segment.len,
            sealed_len: record.sealed_len,
            is_own: record.source == source,
            was_partial: record.unused_since > 0,
        };
        let uses = &mut self.collected.uses;
        uses.push(used);
        if uses.len() > 2 * self.uses_len + 4096 {
            merge_uses(uses);
            self.uses_len = uses.len();
        }
    }
}

/// Sorts by segment, and merges adjacent and overlapping ranges. A range that is used twice must not hide that another
/// one is unused.
pub(super) fn merge_uses(uses: &mut Vec<RangeUse>) {
    uses.sort_unstable();
    uses.dedup_by(|next, first| {
        let continues = next.block == first.block && next.start <= first.end;
        if continues {
            first.end = first.end.max(next.end);
            first.is_own |= next.is_own;
            first.was_partial |= next.was_partial;
        }
        continues
    });
}

impl Lists {
    /// Adds an extent, and returns a list that is complete.
    fn push(&mut self, extent: Extent) -> Option<List> {
        self.bytes += u64::from(extent.len);
        // Extents of a path index stay apart, so that a reader can skip some of them.
        if extent.covers == 0
            && let Some(last) = &mut self.last
            && last.merge(&extent)
        {
            return None;
        }
        let last = self.last.replace(extent)?;
        self.builder.push(&last)
    }

    fn finish(&mut self) -> Vec<List> {
        let last = self.last.take();
        let before = last.and_then(|last| self.builder.push(&last));
        before.into_iter().chain(self.builder.finish()).collect()
    }
}

fn extent(range: &StoredRange, covers: u64) -> Extent {
    Extent {
        segment: range.segment.segment,
        offset: range.offset,
        len: range.len,
        covers,
    }
}

fn segment_range(range: &StoredRange) -> SegmentRange {
    SegmentRange {
        block: range.segment.segment.block,
        offset: range.offset,
        len: range.len,
    }
}

fn push_merged(extents: &mut Vec<RowsExtent>, next: RowsExtent) {
    let last = extents.last_mut();
    if !last.is_some_and(|last| last.extent.merge(&next.extent)) {
        extents.push(next);
    }
}

/// Sorts the extents of a table, whose rows have no order, so that a reader opens each segment once. The extents with
/// the first `head` and the last `tail` bytes keep their places.
fn by_segment(extents: Vec<RowsExtent>, head: u64, tail: u64) -> Vec<RowsExtent> {
    let covering = |extents: &mut dyn Iterator<Item = &RowsExtent>, bytes: u64| {
        let mut left = bytes;
        let is_needed = |rows: &&RowsExtent| {
            let is_needed = left > 0;
            left = left.saturating_sub(rows.extent.len.into());
            is_needed
        };
        extents.take_while(is_needed).count()
    };
    let mut first = covering(&mut extents.iter(), head);
    let mut last = extents.len() - covering(&mut extents.iter().rev(), tail);
    // Rows that continue beyond the ends of the range stay in one piece.
    while extents.get(first).is_some_and(|rows| rows.begins_in_row) {
        first += 1;
    }
    while extents.get(last).is_some_and(|rows| rows.begins_in_row) {
        last -= 1;
    }
    if first >= last {
        return extents;
    }
    let mut order = HashMap::new();
    for rows in &extents {
        let next = order.len();
        order.entry(rows.extent.segment.block).or_insert(next);
    }
    if order.len() == extents.len() {
        return extents;
    }
    let mut keyed = Vec::with_capacity(last - first);
    let mut key = (0, 0);
    for rows in &extents[first..last] {
        // The sort is stable, so all parts of a row stay together.
        if !rows.begins_in_row {
            key = (order[&rows.extent.segment.block], rows.extent.offset);
        }
        keyed.push((key, *rows));
    }
    keyed.sort_by_key(|(key, _)| *key);
    let sorted = keyed.into_iter().map(|(_, rows)| rows);
    let (head, tail) = (&extents[..first], &extents[last..]);
    let mut merged = Vec::with_capacity(extents.len());
    for rows in head
        .iter()
        .copied()
        .chain(sorted)
        .chain(tail.iter().copied())
    {
        push_merged(&mut merged, rows);
    }
    merged
}
