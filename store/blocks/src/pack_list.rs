//! The packs that an index lists.

use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, Default)]
pub(crate) struct Packs {
    /// Durable length of each pack.
    pub(crate) lengths: BTreeMap<u32, u64>,
    /// Packs without blocks, whose files may still exist.
    pub(crate) retired: BTreeSet<u32>,
    /// Number of packs that ever went to a bucket. The other fields leave them out.
    pub(crate) uploaded: u32,
}

impl Packs {
    /// Returns the number for the next pack. The last pack is never retired, so that no number is used again: readers
    /// can still have locations in a deleted pack.
    pub(crate) fn next(&self) -> u32 {
        self.lengths
            .keys()
            .next_back()
            .map_or(self.uploaded, |last| last + 1)
    }
}
