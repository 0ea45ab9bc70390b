//! Records by which an export finds data that is in the store already.
//!
//! | table | key | record |
//! |---|---|---|
//! | `Segments` | SHA-256 hash of the encrypted segment | [`SegmentRecord`] |
//! | `Chunks` | keyed hash of a chunk, or [`own_key`] if it is in parts of segments | [`ChunkRecord`]: the extents that it consists of |
//! | `Units` | keyed hash of the metadata of some files | [`UnitRecord`]: the chunks of these files |
//! | `Outlines` | keyed hash of source and stream, and a number | the chunks of the stream in the last snapshot |
//!
//! All of them only describe blocks. If a record is lost, or names a segment that was deleted, the export encrypts the
//! data again.

use std::collections::{HashMap, HashSet};

use protocol::{block::Block, content::ContentHash, list::Segment};
use store::{Store, StoreError, Table};

use super::CatalogError;

/// Keyed hash of a chunk.
pub type ChunkKey = [u8; 16];

/// Returns the key for the record of a chunk that only one source can use. Other sources with the same chunk have records of
/// their own, so that they do not replace each other's.
#[must_use]
pub fn own_key(key: &ChunkKey, source: u64) -> ChunkKey {
    (u128::from_le_bytes(*key) ^ u128::from(source)).to_le_bytes()
}

/// A segment in the store, with what its source uses of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentRecord {
    pub segment: Segment,
    /// Length of the encrypted block in bytes.
    pub sealed_len: u32,
    /// Number of the epoch that the segment is encrypted to, within its class.
    pub epoch: u32,
    /// Source whose data the segment holds; see [`crate::source::Source::identity`].
    pub source: u64,
    /// Number of bytes that the last snapshot of this source used.
    pub used: u32,
    /// Day on which a snapshot first left some bytes unused, counted from 1970; 0 if it uses all of them.
    pub unused_since: u32,
    /// SHA-256 hash of the block with the fingerprints of its small chunks. Zeros if there is none.
    pub fingerprints: [u8; 32],
}

const SEGMENT_VALUE_LEN: usize = 32 + 32 + 8 + 5 * 4;

/// A segment is replaced this many days after a snapshot first left some of its bytes unused. The exact number depends
/// on the segment, so that no single export has to replace many of them.
const UNUSED_DAYS_MIN: u32 = 14;
const UNUSED_DAYS_MORE: u32 = 8;

impl SegmentRecord {
    /// Returns true if the last snapshot of the source used at least half of the segment. Otherwise, the next export
    /// writes the used parts again.
    #[must_use]
    pub(crate) fn is_half_used(&self) -> bool {
        self.used >= self.segment.len / 2
    }

    /// Returns true if the segment has contained unused bytes for too long. `today` is a number of days since 1970.
    #[must_use]
    pub(crate) fn is_expired(&self, today: u32) -> bool {
        let [first, second, ..] = self.segment.block;
        let spread = u32::from(u16::from_le_bytes([first, second])) % UNUSED_DAYS_MORE;
        self.is_expired_after(UNUSED_DAYS_MIN + spread, today)
    }

    /// Returns true if the segment has contained unused bytes for at least this many days.
    #[must_use]
    pub(crate) fn is_expired_after(&self, days: u32, today: u32) -> bool {
        self.unused_since > 0 && today >= self.unused_since.saturating_add(days)
    }

    fn encode(&self) -> [u8; SEGMENT_VALUE_LEN] {
        let mut out = [0; SEGMENT_VALUE_LEN];
        out[..32].copy_from_slice(&self.segment.hash);
        out[32..64].copy_from_slice(&self.fingerprints);
        out[64..72].copy_from_slice(&self.source.to_le_bytes());
        let numbers = [
            self.segment.len,
            self.sealed_len,
            self.epoch,
            self.used,
            self.unused_since,
        ];
        for (slot, number) in out[72..].chunks_exact_mut(4).zip(numbers) {
            slot.copy_from_slice(&number.to_le_bytes());
        }
        out
    }

    fn decode(block: [u8; 32], value: &[u8]) -> Option<Self> {
        let (hash, rest) = value.split_first_chunk::<32>()?;
        let (fingerprints, rest) = rest.split_first_chunk::<32>()?;
        let (source, rest) = rest.split_first_chunk::<8>()?;
        let (numbers, []) = rest.as_chunks::<4>() else {
            return None;
        };
        let [len, sealed_len, epoch, used, unused_since] = numbers else {
            return None;
        };
        Some(Self {
            segment: Segment {
                block,
                hash: *hash,
                len: u32::from_le_bytes(*len),
            },
            sealed_len: u32::from_le_bytes(*sealed_len),
            epoch: u32::from_le_bytes(*epoch),
            source: u64::from_le_bytes(*source),
            used: u32::from_le_bytes(*used),
            unused_since: u32::from_le_bytes(*unused_since),
            fingerprints: *fingerprints,
        })
    }
}

/// Range of a segment, as records name it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SegmentRange {
    /// SHA-256 hash of the encrypted segment.
    pub block: [u8; 32],
    pub offset: u32,
    pub len: u32,
}

const RANGE_LEN: usize = 32 + 2 * 4;

impl SegmentRange {
    fn encode(&self) -> [u8; RANGE_LEN] {
        let mut out = [0; RANGE_LEN];
        out[..32].copy_from_slice(&self.block);
        out[32..36].copy_from_slice(&self.offset.to_le_bytes());
        out[36..].copy_from_slice(&self.len.to_le_bytes());
        out
    }

    fn decode(bytes: &[u8; RANGE_LEN]) -> Option<Self> {
        let (block, rest) = bytes.split_first_chunk()?;
        let (offset, rest) = rest.split_first_chunk()?;
        Some(Self {
            block: *block,
            offset: u32::from_le_bytes(*offset),
            len: u32::from_le_bytes(rest.try_into().ok()?),
        })
    }
}

/// Places of a chunk that was exported before.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChunkRecord {
    /// Sum of the content hashes of the whole lines in the chunk.
    pub content: ContentHash,
    /// Number of rows that end in the chunk.
    pub rows: u32,
    /// Parts of the chunk, in order.
    pub ranges: Vec<SegmentRange>,
}

/// Length of a range in a chunk record: the number of its segment, the offset and the length.
const SHORT_RANGE_LEN: usize = 2 + 2 * 3;

impl ChunkRecord {
    /// Encodes the record. After many exports, a chunk consists of hundreds of ranges in a few segments, so each segment
    /// is named once.
    fn encode(&self) -> Vec<u8> {
        let mut out = self.content.to_bytes().to_vec();
        out.extend_from_slice(&self.rows.to_le_bytes());
        let mut numbers: HashMap<[u8; 32], u16> = HashMap::new();
        let (mut blocks, mut ranges) = (Vec::new(), Vec::new());
        for range in &self.ranges {
            let next = u16::try_from(numbers.len()).expect("a chunk has fewer than 2^16 segments");
            let number = *numbers.entry(range.block).or_insert_with(|| {
                blocks.extend_from_slice(&range.block);
                next
            });
            ranges.extend_from_slice(&number.to_le_bytes());
            for value in [range.offset, range.len] {
                ranges.extend_from_slice(&value.to_le_bytes()[..3]);
            }
        }
        let count = u16::try_from(numbers.len()).expect("a chunk has fewer than 2^16 segments");
        out.extend_from_slice(&count.to_le_bytes());
        out.extend_from_slice(&blocks);
        out.extend_from_slice(&ranges);
        out
    }

    pub(crate) fn decode(value: &[u8]) -> Option<Self> {
        let (content, rest) = value.split_first_chunk()?;
        let (rows, rest) = rest.split_first_chunk()?;
        let (count, rest) = rest.split_first_chunk()?;
        let (blocks, rest) = rest.split_at_checked(32 * usize::from(u16::from_le_bytes(*count)))?;
        let (blocks, _) = blocks.as_chunks::<32>();
        let (ranges, []) = rest.as_chunks::<SHORT_RANGE_LEN>() else {
            return None;
        };
        let range = |&[n0, n1, o0, o1, o2, l0, l1, l2]: &[u8; SHORT_RANGE_LEN]| {
            Some(SegmentRange {
                block: *blocks.get(usize::from(u16::from_le_bytes([n0, n1])))?,
                offset: u32::from_le_bytes([o0, o1, o2, 0]),
                len: u32::from_le_bytes([l0, l1, l2, 0]),
            })
        };
        Some(Self {
            content: ContentHash::from_bytes(content),
            rows: u32::from_le_bytes(*rows),
            ranges: ranges.iter().map(range).collect::<Option<_>>()?,
        })
    }
}

/// Chunks of some files that can be recognised by their metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnitRecord {
    /// Sum of the content hashes of the files.
    pub content: ContentHash,
    /// Entries of the files in the path index. Empty if the stream has no index.
    pub index: SegmentRange,
    /// Length of the files in the tar stream.
    pub tar_len: u64,
    pub chunks: Vec<ChunkKey>,
    /// BLAKE3 hash of the data, if the unit is a single file. An export then need not read all of it to replace a segment.
    pub file_hash: Option<[u8; 32]>,
}

/// Last byte of a unit record that ends with the hash of a file.
const FILE_HASH_MARK: u8 = 1;

/// Maximum number of chunks in the record of a unit. Larger units are read again in each export.
pub(crate) const UNIT_CHUNKS_MAX: usize = 1 << 17;

impl UnitRecord {
    fn encode(&self) -> Vec<u8> {
        let mut out = self.content.to_bytes().to_vec();
        out.extend_from_slice(&self.index.encode());
        out.extend_from_slice(&self.tar_len.to_le_bytes());
        out.extend_from_slice(self.chunks.as_flattened());
        if let Some(hash) = &self.file_hash {
            out.extend_from_slice(hash);
            out.push(FILE_HASH_MARK);
        }
        out
    }

    pub(crate) fn decode(value: &[u8]) -> Option<Self> {
        let (content, rest) = value.split_first_chunk()?;
        let (index, rest) = rest.split_first_chunk()?;
        let (tar_len, rest) = rest.split_first_chunk()?;
        let (chunks, file_hash) = match rest.as_chunks::<16>() {
            (chunks, []) => (chunks, None),
            (words, [FILE_HASH_MARK]) => {
                let (chunks, hash) = words.split_last_chunk::<2>()?;
                (chunks, hash.as_flattened().try_into().ok())
            }
            _ => return None,
        };
        Some(Self {
            content: ContentHash::from_bytes(content),
            index: SegmentRange::decode(index)?,
            tar_len: u64::from_le_bytes(*tar_len),
            chunks: chunks.to_vec(),
            file_hash,
        })
    }
}

fn decoded<R>(
    value: Option<Vec<u8>>,
    table: &'static str,
    decode: impl FnOnce(&[u8]) -> Option<R>,
) -> Result<Option<R>, CatalogError> {
    let malformed = || CatalogError::Malformed { table };
    value
        .map(|value| decode(&value).ok_or_else(malformed))
        .transpose()
}

pub fn segment(store: &Store, block: &[u8; 32]) -> Result<Option<SegmentRecord>, CatalogError> {
    let value = store.value(Table::Segments, block)?;
    decoded(value, "segments", |value| {
        SegmentRecord::decode(*block, value)
    })
}

/// Iterates over all segments, sorted by the digest of the encrypted block.
pub(crate) fn segments(store: &Store) -> impl Iterator<Item = Result<SegmentRecord, CatalogError>> {
    store.scan(Table::Segments).map(|entry| {
        let (key, value) = entry?;
        let block = key.as_slice().try_into().ok();
        let record = block.and_then(|block| SegmentRecord::decode(block, &value));
        record.ok_or(CatalogError::Malformed { table: "segments" })
    })
}

/// Stores a new segment with its record. Both become durable in the same commit.
pub fn put_segment(store: &Store, block: Block, record: &SegmentRecord) -> Result<(), StoreError> {
    let key = &record.segment.block;
    store.put_with(block, Table::Segments, key, &record.encode())?;
    Ok(())
}

/// Stages the record of a segment, and returns its size in bytes.
pub(crate) fn set_segment(store: &Store, record: &SegmentRecord) -> Result<usize, StoreError> {
    store.set(Table::Segments, &record.segment.block, &record.encode())?;
    Ok(32 + SEGMENT_VALUE_LEN)
}

pub fn chunk(store: &Store, key: &ChunkKey) -> Result<Option<ChunkRecord>, CatalogError> {
    decoded(
        store.value(Table::Chunks, key)?,
        "chunks",
        ChunkRecord::decode,
    )
}

/// Stages the record of a chunk, and returns its size in bytes.
pub fn set_chunk(store: &Store, key: &ChunkKey, record: &ChunkRecord) -> Result<usize, StoreError> {
    set(store, Table::Chunks, key, &record.encode())
}

/// Does what [`set_chunk`] does, and removes an older record under the [`own_key`], which would lead to outdated segments.
pub(crate) fn set_whole_chunk(
    store: &Store,
    key: &ChunkKey,
    source: u64,
    record: &ChunkRecord,
) -> Result<usize, StoreError> {
    let own = own_key(key, source);
    if store.value(Table::Chunks, &own)?.is_some() {
        store.remove(Table::Chunks, &own)?;
    }
    set_chunk(store, key, record)
}

pub(crate) fn unit(store: &Store, key: &[u8; 32]) -> Result<Option<UnitRecord>, CatalogError> {
    decoded(store.value(Table::Units, key)?, "units", UnitRecord::decode)
}

/// Stages the record of a unit, and returns its size in bytes.
pub(crate) fn set_unit(
    store: &Store,
    key: &[u8; 32],
    record: &UnitRecord,
) -> Result<usize, StoreError> {
    set(store, Table::Units, key, &record.encode())
}

fn set(store: &Store, table: Table, key: &[u8], value: &[u8]) -> Result<usize, StoreError> {
    store.set(table, key, value)?;
    Ok(key.len() + value.len())
}

/// Number of chunks in one part of an outline: about 40 GiB of data, in 1 MiB.
const OUTLINE_PART_CHUNKS: usize = 1 << 16;

/// Returns the chunks of a stream in the last snapshot of its source, in order.
pub(crate) fn outline(store: &Store, stream: &[u8; 16]) -> Result<Vec<ChunkKey>, CatalogError> {
    let mut chunks = Vec::new();
    for part in 0u32.. {
        let Some(value) = store.value(Table::Outlines, &outline_key(stream, part))? else {
            break;
        };
        let (keys, []) = value.as_chunks() else {
            return Err(CatalogError::Malformed { table: "outlines" });
        };
        chunks.extend_from_slice(keys);
        if keys.len() < OUTLINE_PART_CHUNKS {
            break;
        }
    }
    Ok(chunks)
}

fn set_outline(store: &Store, stream: &[u8; 16], chunks: &[ChunkKey]) -> Result<usize, StoreError> {
    let mut size = 0;
    // The last part is incomplete, or empty, which marks the end.
    let mut parts = chunks.chunks_exact(OUTLINE_PART_CHUNKS);
    let last = parts.remainder();
    for (part, keys) in (0u32..).zip(parts.by_ref().chain([last])) {
        let key = outline_key(stream, part);
        size += set(store, Table::Outlines, &key, keys.as_flattened())?;
    }
    Ok(size)
}

/// Stages a new outline of a stream, and returns its size in bytes.
///
/// Also removes the records of chunks that are no longer in the stream and consist of several ranges. Such chunks belong
/// to a table that changes often. They would hardly be found again, and their records are long.
pub(crate) fn replace_outline(
    store: &Store,
    stream: &[u8; 16],
    chunks: &[ChunkKey],
    source: u64,
) -> Result<usize, CatalogError> {
    let before = outline(store, stream)?;
    if before == chunks {
        return Ok(0);
    }
    // Stage the outline first: some changes may become durable earlier than others.
    let size = set_outline(store, stream, chunks)?;
    let still_used: HashSet<&ChunkKey> = chunks.iter().collect();
    for key in before.iter().filter(|key| !still_used.contains(key)) {
        let key = own_key(key, source);
        if chunk(store, &key)?.is_some_and(|chunk| chunk.ranges.len() > 1) {
            store.remove(Table::Chunks, &key)?;
        }
    }
    Ok(size)
}

fn outline_key(stream: &[u8; 16], part: u32) -> [u8; 20] {
    let mut key = [0; 20];
    key[..16].copy_from_slice(stream);
    key[16..].copy_from_slice(&part.to_be_bytes());
    key
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(n: u8) -> SegmentRange {
        SegmentRange {
            block: [n; 32],
            offset: n.into(),
            len: 7,
        }
    }

    #[test]
    fn records_round_trip() {
        let segment = SegmentRecord {
            segment: Segment {
                block: [1; 32],
                hash: [2; 32],
                len: 3,
            },
            sealed_len: 4,
            epoch: 5,
            source: 6,
            used: 7,
            unused_since: 8,
            fingerprints: [9; 32],
        };
        assert_eq!(
            SegmentRecord::decode([1; 32], &segment.encode()),
            Some(segment)
        );
        assert_eq!(SegmentRecord::decode([1; 32], &segment.encode()[1..]), None);
        let chunk = ChunkRecord {
            content: ContentHash::from_bytes(&[1; 32]),
            rows: 2,
            ranges: vec![range(1), range(2), range(1)],
        };
        assert_eq!(ChunkRecord::decode(&chunk.encode()), Some(chunk.clone()));
        assert_eq!(ChunkRecord::decode(&chunk.encode()[1..]), None);
        for file_hash in [None, Some([8; 32])] {
            let unit = UnitRecord {
                content: ContentHash::from_bytes(&[3; 32]),
                index: range(4),
                tar_len: 5,
                chunks: vec![[6; 16], [7; 16]],
                file_hash,
            };
            assert_eq!(UnitRecord::decode(&unit.encode()), Some(unit.clone()));
            assert_eq!(UnitRecord::decode(&unit.encode()[2..]), None);
        }
    }

    #[test]
    fn outlines_of_any_length_are_replaced() {
        let home = tempfile::tempdir().expect("temp");
        let store = Store::open(home.path(), "test").expect("opens");
        let lens = [2 * OUTLINE_PART_CHUNKS, OUTLINE_PART_CHUNKS + 1, 3, 0];
        for len in lens {
            let chunks = vec![[1; 16]; len];
            set_outline(&store, &[5; 16], &chunks).expect("sets");
            assert_eq!(outline(&store, &[5; 16]).expect("reads"), chunks);
        }
    }
}
