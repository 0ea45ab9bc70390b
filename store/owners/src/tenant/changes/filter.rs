//! Remembers which tenants depend on which keys.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
};

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::tenant::division::strays::NamedIds;

/// Stands for all tenants.
pub(super) const EVERYBODY: u32 = u32::MAX;

/// Rows with a key that concern a tenant.
#[derive(Clone, Copy, Debug)]
pub(super) enum Interest {
    /// The row that the log names by the key.
    Row = 1,
    /// The rows that refer to the key.
    Children = 2,
    /// The rows that have the key.
    Parents = 4,
    /// The rows that refer to the key, whose own row has been deleted or has got another key.
    Orphans = 8,
}

/// Hash of a key. Its halves need no padding beside the number of a tenant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct KeyHash(u32, u32);

pub(super) struct Filter {
    /// Secret, because tenants choose their keys.
    seed: u64,
    /// Bits of [`Interest`].
    entries: BTreeMap<(KeyHash, u32), u8>,
    /// Ids that rows have had, also those of tenants that are not hosted.
    pub(super) named: NamedIds,
}

impl Filter {
    pub(super) fn new() -> Self {
        Self {
            seed: RandomState::new().hash_one(0),
            entries: BTreeMap::new(),
            named: NamedIds::default(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Hashes a key. `space` tells apart the keys of different tables.
    pub(super) fn hash(&self, space: usize, key: &[u8]) -> KeyHash {
        let hash = xxh3_64_with_seed(key, xxh3_64_with_seed(&space.to_le_bytes(), self.seed));
        KeyHash((hash >> 32) as u32, hash as u32)
    }

    /// Returns true if the interest is new.
    pub(super) fn insert(&mut self, key: KeyHash, tenant: u32, interest: Interest) -> bool {
        let bits = self.entries.entry((key, tenant)).or_default();
        let is_new = *bits & interest as u8 == 0;
        *bits |= interest as u8;
        is_new
    }

    pub(super) fn tenants(&self, key: KeyHash, interest: Interest) -> impl Iterator<Item = u32> {
        self.entries
            .range((key, 0)..=(key, EVERYBODY))
            .filter(move |(_, bits)| **bits & interest as u8 != 0)
            .map(|((_, tenant), _)| *tenant)
    }
}
