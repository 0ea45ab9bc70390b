//! Reads any part of a snapshot in any order, for a file system.
//!
//! [`reading`](crate::reading) knows all ranges before it begins. Here they come one by one, from several threads. So all
//! snapshots share bounded caches, and workers decrypt ahead of each reader that goes forward.

mod cache;
mod index;
mod stream;

use std::{sync::Arc, thread};

use crossbeam_channel::{Sender, bounded};
use protocol::{list::Segment, seal::Opener};

pub use self::{
    cache::{Cache, lock},
    index::SeekableIndex,
    stream::SeekableStream,
};
use crate::{
    blocks::Blocks,
    contents::IndexedEntry,
    open::OpenSnapshot,
    progress::Progress,
    reading::{ContentsError, SegmentKey},
};

/// Maximum size in bytes of the decrypted segments in memory.
const SEGMENTS_SIZE_MAX: u64 = 24 << 20;
/// Maximum size in bytes of the parsed lists in memory.
const LISTS_SIZE_MAX: u64 = 6 << 20;
/// Maximum size in bytes of the parsed parts of path indexes in memory.
const PAGES_SIZE_MAX: u64 = 10 << 20;
/// Maximum number of threads that decrypt ahead. No more segments are ahead of a reader.
const WORKERS_MAX: usize = 16;
/// Maximum number of segments that wait for a worker.
const JOBS_MAX: usize = 64;

/// Caches and workers that all snapshots share. The workers end when it is dropped.
pub struct Seeker {
    segments: Cache<SegmentKey, Vec<u8>>,
    lists: Cache<stream::ListKey, Vec<stream::PlacedExtent>>,
    pages: Cache<index::PageKey, Vec<IndexedEntry>>,
    jobs: Sender<(Arc<SeekableStream>, Segment)>,
    progress: Progress,
}

impl Seeker {
    /// Starts one worker for each core.
    #[must_use]
    pub fn start(progress: Progress) -> Arc<Self> {
        let (jobs, todo) = bounded::<(Arc<SeekableStream>, Segment)>(JOBS_MAX);
        let cores = thread::available_parallelism().map_or(1, usize::from);
        for _ in 0..cores.min(WORKERS_MAX) {
            let todo = todo.clone();
            thread::spawn(move || {
                for (stream, segment) in todo {
                    // The reader tries again, and reports the error.
                    let _ = stream.segment(&segment);
                }
            });
        }
        Arc::new(Self {
            segments: Cache::new(SEGMENTS_SIZE_MAX),
            lists: Cache::new(LISTS_SIZE_MAX),
            pages: Cache::new(PAGES_SIZE_MAX),
            jobs,
            progress,
        })
    }

    /// Drops all cached plaintext.
    pub fn clear(&self) {
        self.segments.clear();
        self.lists.clear();
        self.pages.clear();
    }
}

/// Open snapshot with its blocks.
pub struct SeekableSnapshot {
    pub seeker: Arc<Seeker>,
    pub blocks: Arc<dyn Blocks + Send>,
    pub snapshot: OpenSnapshot,
}

impl SeekableSnapshot {
    /// Returns a copy of the snapshot, to which no erasures are applied yet. This needs no identity.
    #[must_use]
    pub fn reopen(&self) -> OpenSnapshot {
        OpenSnapshot {
            root: self.snapshot.root,
            manifest: self.snapshot.manifest.clone(),
            identities: self.snapshot.identities.clone(),
            erased: Default::default(),
            shared_segments: Default::default(),
            derived_indexes: Default::default(),
        }
    }

    fn opener(&self) -> Result<Opener<'_>, ContentsError> {
        // This fails only if memory ran out.
        Opener::new(&self.snapshot.identities).map_err(|_| ContentsError::Interrupted)
    }
}
