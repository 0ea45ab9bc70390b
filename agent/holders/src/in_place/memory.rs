//! Keeps the blocks that were fetched ahead, and those that were read last.

use std::{
    collections::{BTreeMap, HashMap},
    time::{Duration, Instant},
};

use bytes::Bytes;

use super::Digest;

/// Maximum size in bytes of the blocks that no reader has announced.
const SPARE_BYTES_MAX: u64 = 6 << 20;
/// Bytes counted per block on top of its size.
const ENTRY_COST: u64 = 256;
/// Time after which the reader that announced a block may be gone.
const AHEAD_LIFETIME: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct MemoryCache {
    /// Announced blocks that nobody has read, with their arrival. The caller limits their size.
    ahead: HashMap<Digest, (Bytes, Instant)>,
    pub(super) ahead_bytes: u64,
    /// Other blocks, with their keys in `order`.
    spare: HashMap<Digest, (Bytes, u64)>,
    spare_bytes: u64,
    order: BTreeMap<u64, Digest>,
}

impl MemoryCache {
    pub(super) fn contains(&self, digest: &Digest) -> bool {
        self.ahead.contains_key(digest) || self.spare.contains_key(digest)
    }

    /// Returns a block, which can be dropped from now on.
    pub(super) fn read(&mut self, digest: &Digest) -> Option<Bytes> {
        let bytes = self.remove(digest)?;
        self.insert(*digest, bytes.clone(), false);
        Some(bytes)
    }

    pub(super) fn insert(&mut self, digest: Digest, bytes: Bytes, is_announced: bool) {
        self.remove(&digest);
        if is_announced {
            self.ahead_bytes += cost(&bytes);
            self.ahead.insert(digest, (bytes, Instant::now()));
            return;
        }
        let number = self.order.last_key_value().map_or(0, |(last, _)| last + 1);
        self.spare_bytes += cost(&bytes);
        self.spare.insert(digest, (bytes, number));
        self.order.insert(number, digest);
        while self.spare_bytes > SPARE_BYTES_MAX
            && let Some((_, oldest)) = self.order.pop_first()
        {
            self.remove(&oldest);
        }
    }

    /// Makes room by giving up the announced blocks that have waited too long.
    pub(super) fn expire(&mut self) {
        let old = self
            .ahead
            .iter()
            .filter(|(_, (_, arrival))| arrival.elapsed() > AHEAD_LIFETIME);
        for digest in Vec::from_iter(old.map(|(digest, _)| *digest)) {
            self.read(&digest);
        }
    }

    fn remove(&mut self, digest: &Digest) -> Option<Bytes> {
        if let Some((bytes, _)) = self.ahead.remove(digest) {
            self.ahead_bytes -= cost(&bytes);
            return Some(bytes);
        }
        let (bytes, number) = self.spare.remove(digest)?;
        self.order.remove(&number);
        self.spare_bytes -= cost(&bytes);
        Some(bytes)
    }
}

fn cost(bytes: &Bytes) -> u64 {
    bytes.len() as u64 + ENTRY_COST
}
