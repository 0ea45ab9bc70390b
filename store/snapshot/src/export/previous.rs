//! Compares changed chunks with the last snapshot of the same source.
//!
//! The store keeps the order of the chunks of each stream (its *outline*), and the fingerprints of the small chunks of
//! each segment. While an export reads a stream, [`Previous`] moves along the outline, and has the fingerprints around
//! the current position in memory.

use std::collections::{HashMap, HashSet, VecDeque};

use protocol::{
    fingerprint::{FINGERPRINT_LEN, Fingerprint, SmallChunk},
    keys::ClassIdentity,
    seal::{Opener, Sealed, Sealer},
};
use store::{Store, StoreError};

use super::{ExportError, known::KnownData};
use crate::catalog::reuse::{self, ChunkKey, SegmentRecord};
use crate::reusable::StoredRange;

/// Number of chunks before and after the current position whose fingerprints are in memory.
const CHUNKS_BEFORE: usize = 8;
const CHUNKS_AFTER: usize = 24;
/// Number of chunks after the current position among which an unchanged one is looked for.
const SEARCH_CHUNKS: usize = 1 << 12;
/// Maximum number of fingerprints in memory, of about 70 bytes each.
const FINGERPRINTS_MAX: usize = 1 << 18;
/// Maximum number of fingerprints that a short stream takes over from those before it.
const SHARED_FINGERPRINTS_MAX: usize = FINGERPRINTS_MAX / 4;
/// Minimum length in bytes of a range that is used again. A shorter one costs about as much as it saves.
const RANGE_LEN_MIN: u32 = 192;
/// Maximum number of segments with parts of one chunk in a chain. Each export adds one, and names them all in its lists. By then,
/// these lists have cost about as much as the chunk.
const CHAINED_SEGMENTS_MAX: usize = 64;

/// Encrypts and decrypts the fingerprints of segments. They never leave the home, but every block is encrypted.
pub(super) struct FingerprintFile;

impl FingerprintFile {
    /// Returns a sealer to the private key of a class.
    pub(super) fn sealer(private: &ClassIdentity) -> Result<Sealer, ExportError> {
        Ok(Sealer::new(Box::new(private.to_public()), 1, false)?)
    }

    pub(super) fn seal(sealer: &mut Sealer, chunks: &[SmallChunk]) -> Result<Sealed, ExportError> {
        let mut bytes = Vec::with_capacity(chunks.len() * ENTRY_LEN);
        for chunk in chunks {
            bytes.extend_from_slice(&chunk.fingerprint);
            bytes.extend_from_slice(&chunk.len.to_le_bytes()[..LEN_LEN]);
        }
        Ok(sealer.seal(&bytes)?)
    }

    /// Reads the fingerprints of a segment. Returns `None` if they are missing or damaged: the export then only
    /// encrypts more.
    fn open(
        store: &Store,
        opener: &mut Opener<'_>,
        record: &SegmentRecord,
    ) -> Result<Option<Vec<SmallChunk>>, StoreError> {
        if record.fingerprints == [0; 32] {
            return Ok(None);
        }
        let cid = protocol::block::raw_cid(&record.fingerprints);
        let block = match store.get(&cid) {
            Err(outage @ StoreError::Unavailable(_)) => return Err(outage),
            read => read.ok().flatten().and_then(|block| block.verify().ok()),
        };
        let bytes = block.and_then(|block| opener.open_bounded(block.bytes()).ok());
        Ok(bytes.and_then(|bytes| Self::decode(&bytes, record)))
    }

    fn decode(bytes: &[u8], record: &SegmentRecord) -> Option<Vec<SmallChunk>> {
        let (entries, []) = bytes.as_chunks::<ENTRY_LEN>() else {
            return None;
        };
        let small_chunk = |entry: &[u8; ENTRY_LEN]| {
            let (fingerprint, len) = entry.split_at(FINGERPRINT_LEN);
            let mut padded = [0; 4];
            padded[..LEN_LEN].copy_from_slice(len);
            SmallChunk {
                fingerprint: fingerprint.try_into().expect("split there"),
                len: u32::from_le_bytes(padded),
            }
        };
        let chunks: Vec<_> = entries.iter().map(small_chunk).collect();
        let len: u64 = chunks.iter().map(|chunk| u64::from(chunk.len)).sum();
        (len == u64::from(record.segment.len)).then_some(chunks)
    }
}

/// Length of a small chunk in a fingerprint file: segments are below 16 MiB.
const LEN_LEN: usize = 3;
const ENTRY_LEN: usize = FINGERPRINT_LEN + LEN_LEN;

/// Part of a changed chunk.
#[derive(Clone, Copy, Debug)]
pub(super) enum ChunkPart {
    /// The part is in the store.
    Stored(StoredRange),
    /// The part is new: the next `len` bytes, in `chunks` small chunks.
    New { len: u32, chunks: usize },
}

impl ChunkPart {
    fn len(&self) -> u32 {
        match self {
            Self::Stored(range) => range.len,
            Self::New { len, .. } => *len,
        }
    }
}

struct LoadedSegment {
    record: SegmentRecord,
    chunks: Vec<SmallChunk>,
    offsets: Vec<u32>,
    /// Position in the outline where the segment was first needed.
    position: usize,
}

/// A stream in the last snapshot of its source.
pub(super) struct Previous {
    source: u64,
    outline: Vec<ChunkKey>,
    /// Position in the outline that corresponds to the current position in the new stream.
    position: usize,
    /// Loaded segments, and the number of the first one.
    segments: VecDeque<LoadedSegment>,
    first: usize,
    /// Segment and small chunk with a fingerprint.
    places: HashMap<Fingerprint, (usize, usize)>,
    loaded_until: usize,
}

impl Previous {
    pub(super) fn new(outline: Vec<ChunkKey>, source: u64) -> Self {
        Self {
            source,
            outline,
            position: 0,
            segments: VecDeque::new(),
            first: 0,
            places: HashMap::new(),
            loaded_until: 0,
        }
    }

    /// Returns true if the stream had a single chunk. Hundreds of such streams can be in one segment.
    pub(super) fn is_short(&self) -> bool {
        self.outline.len() == 1
    }

    /// Continues with a short stream. Keeps the fingerprints of earlier ones of the same source, because loading those of a
    /// segment takes much longer than comparing a small table.
    pub(super) fn continue_with(&mut self, short: &Self) -> &mut Self {
        if self.source != short.source || self.places.len() > SHARED_FINGERPRINTS_MAX {
            *self = Self::new(Vec::new(), short.source);
        }
        self.outline.clone_from(&short.outline);
        (self.position, self.loaded_until) = (0, 0);
        self
    }

    /// Moves behind an unchanged chunk.
    pub(super) fn pass(&mut self, key: &ChunkKey) {
        let end = self.outline.len().min(self.position + SEARCH_CHUNKS);
        let ahead = self.outline.get(self.position..end).unwrap_or_default();
        if let Some(at) = ahead.iter().position(|known| known == key) {
            self.position += at + 1;
        }
    }

    /// Divides a changed chunk into parts that are in the store, and new ones.
    pub(super) fn compare(
        &mut self,
        known: &KnownData<'_>,
        private: &[ClassIdentity],
        chunks: &[SmallChunk],
    ) -> Result<Vec<ChunkPart>, ExportError> {
        if self.outline.is_empty() || !known.allows_parts() {
            return Ok(whole(chunks));
        }
        self.load(known, private)?;
        let mut parts: Vec<ChunkPart> = Vec::new();
        let mut last: Option<(usize, usize)> = None;
        let mut furthest = self.position;
        for chunk in chunks {
            let place = last
                .map(|(segment, index)| (segment, index + 1))
                .filter(|&place| self.is_at(place, chunk))
                .or_else(|| {
                    let place = *self.places.get(&chunk.fingerprint)?;
                    self.is_at(place, chunk).then_some(place)
                });
            match place {
                Some(place) => {
                    let segment = &self.segments[place.0 - self.first];
                    furthest = furthest.max(segment.position);
                    let range = StoredRange {
                        segment: segment.record,
                        offset: segment.offsets[place.1],
                        len: chunk.len,
                    };
                    match parts.last_mut() {
                        Some(ChunkPart::Stored(before)) if follows(before, &range) => {
                            before.len += range.len;
                        }
                        _ => parts.push(ChunkPart::Stored(range)),
                    }
                }
                None => push_new(&mut parts, chunk.len, 1),
            }
            last = place;
        }
        self.position = furthest;
        if known.link.is_some() && count_segments(&parts) >= CHAINED_SEGMENTS_MAX {
            return Ok(whole(chunks));
        }
        Ok(without_short_ranges(parts, chunks))
    }

    fn is_at(&self, (segment, index): (usize, usize), chunk: &SmallChunk) -> bool {
        segment
            .checked_sub(self.first)
            .and_then(|at| self.segments.get(at)?.chunks.get(index))
            .is_some_and(|there| there == chunk)
    }

    /// Loads the fingerprints of the segments around the current position.
    fn load(
        &mut self,
        known: &KnownData<'_>,
        private: &[ClassIdentity],
    ) -> Result<(), ExportError> {
        let Some(store) = known.store() else {
            return Ok(());
        };
        let start = self
            .position
            .saturating_sub(CHUNKS_BEFORE)
            .max(self.loaded_until);
        let end = (self.position + CHUNKS_AFTER).min(self.outline.len());
        if start >= end {
            return Ok(());
        }
        let mut opener = Opener::new(private).map_err(|_| ExportError::Interrupted)?;
        for position in start..end {
            let key = &self.outline[position];
            let own = reuse::chunk(store, &reuse::own_key(key, self.source))?;
            let Some(chunk) = own.map_or_else(|| reuse::chunk(store, key), |own| Ok(Some(own)))?
            else {
                continue;
            };
            for range in chunk.ranges {
                let is_loaded = |loaded: &LoadedSegment| loaded.record.segment.block == range.block;
                if self.segments.iter().any(is_loaded) {
                    continue;
                }
                let usable = known.segment(&range.block)?;
                let Some(record) = usable.filter(|record| known.may_divide(record, self.source))
                else {
                    continue;
                };
                if let Some(chunks) = FingerprintFile::open(store, &mut opener, &record)? {
                    self.add(record, chunks, position);
                }
            }
        }
        self.loaded_until = end;
        Ok(())
    }

    fn add(&mut self, record: SegmentRecord, chunks: Vec<SmallChunk>, position: usize) {
        while self.places.len() + chunks.len() > FINGERPRINTS_MAX
            && let Some(oldest) = self.segments.pop_front()
        {
            for chunk in oldest.chunks {
                if self
                    .places
                    .get(&chunk.fingerprint)
                    .is_some_and(|p| p.0 == self.first)
                {
                    self.places.remove(&chunk.fingerprint);
                }
            }
            self.first += 1;
        }
        let number = self.first + self.segments.len();
        let mut offsets = Vec::with_capacity(chunks.len());
        let mut offset = 0;
        for (index, chunk) in chunks.iter().enumerate() {
            self.places.insert(chunk.fingerprint, (number, index));
            offsets.push(offset);
            offset += chunk.len;
        }
        self.segments.push_back(LoadedSegment {
            record,
            chunks,
            offsets,
            position,
        });
    }
}

fn count_segments(parts: &[ChunkPart]) -> usize {
    let blocks = parts.iter().filter_map(|part| match part {
        ChunkPart::Stored(range) => Some(range.segment.segment.block),
        ChunkPart::New { .. } => None,
    });
    blocks.collect::<HashSet<_>>().len()
}

fn follows(before: &StoredRange, next: &StoredRange) -> bool {
    before.segment.segment.block == next.segment.segment.block
        && before.offset + before.len == next.offset
}

fn push_new(parts: &mut Vec<ChunkPart>, more: u32, more_chunks: usize) {
    match parts.last_mut() {
        Some(ChunkPart::New { len, chunks }) => {
            *len += more;
            *chunks += more_chunks;
        }
        _ => parts.push(ChunkPart::New {
            len: more,
            chunks: more_chunks,
        }),
    }
}

/// Returns a chunk that is completely new.
fn whole(chunks: &[SmallChunk]) -> Vec<ChunkPart> {
    let mut parts = Vec::with_capacity(1);
    for chunk in chunks {
        push_new(&mut parts, chunk.len, 1);
    }
    parts
}

/// Replaces short ranges by new data.
fn without_short_ranges(parts: Vec<ChunkPart>, chunks: &[SmallChunk]) -> Vec<ChunkPart> {
    let is_short = |part: &ChunkPart| matches!(part, ChunkPart::Stored(r) if r.len < RANGE_LEN_MIN);
    if parts.len() == 1 || !parts.iter().any(is_short) {
        return parts;
    }
    let mut kept = Vec::with_capacity(parts.len());
    let mut rest = chunks;
    for part in parts {
        let mut left = part.len();
        let count = rest.iter().take_while(|chunk| {
            let is_inside = left > 0;
            left -= chunk.len.min(left);
            is_inside
        });
        let count = count.count();
        rest = &rest[count..];
        match part {
            part if is_short(&part) => push_new(&mut kept, part.len(), count),
            ChunkPart::New { len, chunks } => push_new(&mut kept, len, chunks),
            stored => kept.push(stored),
        }
    }
    kept
}
