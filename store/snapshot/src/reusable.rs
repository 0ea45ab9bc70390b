//! Data in the store that an export can use again, as sources and the writer see it.

use protocol::content::ContentHash;

use crate::catalog::reuse::{ChunkKey, SegmentRecord};

/// Range of a segment in the store.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StoredRange {
    pub(crate) segment: SegmentRecord,
    pub(crate) offset: u32,
    pub(crate) len: u32,
}

impl StoredRange {
    pub(crate) fn is_whole(&self) -> bool {
        self.offset == 0 && self.len == self.segment.segment.len
    }
}

/// Chunk that is in the store.
#[derive(Clone, Debug)]
pub(crate) struct KnownChunk {
    pub(crate) content: ContentHash,
    pub(crate) rows: u32,
    pub(crate) ranges: Vec<StoredRange>,
}

/// Unchanged files that an earlier export has read.
#[derive(Debug)]
pub enum FoundUnit {
    /// All chunks can be used again.
    Complete(Box<KnownUnit>),
    /// The unit is a single file, and some of its segments must be replaced.
    File(KnownFile),
}

/// Unchanged files whose chunks are in the store.
#[derive(Debug, Default)]
pub struct KnownUnit {
    pub(crate) content: ContentHash,
    pub(crate) index: Option<StoredRange>,
    pub(crate) tar_len: u64,
    pub(crate) chunks: Vec<ReusedChunk>,
}

/// Chunk of an unchanged file, which the export uses again without reading it.
#[derive(Debug)]
pub struct ReusedChunk {
    pub(crate) key: ChunkKey,
    pub(crate) chunk: KnownChunk,
}

/// Unchanged file, of which the export must read only some ranges.
#[derive(Debug)]
pub struct KnownFile {
    /// BLAKE3 hash of its data.
    pub hash: blake3::Hash,
    /// Chunks of its tar entry, in order.
    pub chunks: Vec<FileChunk>,
}

#[derive(Debug)]
pub struct FileChunk {
    /// Length in bytes.
    pub len: u64,
    /// `None` if the source must write the chunk again.
    pub reused: Option<ReusedChunk>,
}
