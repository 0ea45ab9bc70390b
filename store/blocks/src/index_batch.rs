//! Changes of the index that are written together.

use sled::IVec;

use crate::limits::PENDING_BLOCKS_MAX;

/// A garbage collection frees up to 512 objects, and a write leaves fewer than 32.
const WRITES_PER_COLLECTION: usize = 8;
/// An object can be freed only two collections after its last use, and reads leave garbage too.
const COLLECTIONS_MIN: usize = 8;

#[derive(Default)]
pub(crate) struct Batch {
    changes: sled::Batch,
    writes: usize,
}

impl Batch {
    pub(crate) fn insert(&mut self, key: impl Into<IVec>, value: impl Into<IVec>) {
        self.changes.insert(key, value);
        self.writes += 1;
    }

    pub(crate) fn remove(&mut self, key: impl Into<IVec>) {
        self.changes.remove(key);
        self.writes += 1;
    }

    /// Applies the changes, and frees the pages that they have replaced. Each write replaces a page, and sled alone frees them
    /// more slowly than batches replace them.
    pub(crate) fn write(self, db: &sled::Db) -> sled::Result<()> {
        db.apply_batch(self.changes)?;
        for _ in 0..COLLECTIONS_MIN + self.writes.min(PENDING_BLOCKS_MAX) / WRITES_PER_COLLECTION {
            sled::pin().flush();
        }
        Ok(())
    }
}
