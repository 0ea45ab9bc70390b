//! Decides which decrypted segments stay in memory.
//!
//! After many exports, a file tree uses some segments in many places. The lists show all later uses, so the segment that is
//! needed last can make room.

use std::collections::{BTreeMap, HashMap};

use protocol::list::Segment;

use super::Part;

/// Maximum size in bytes of the kept segments.
const BYTES_MAX: u64 = 48 << 20;

/// Everything that a list says about a segment. Malicious lists can give one block different lengths.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct SegmentKey([u8; 32], [u8; 32], u32);

impl SegmentKey {
    pub(crate) fn of(segment: &Segment) -> Self {
        Self(segment.block, segment.hash, segment.len)
    }

    /// Returns the length of the plaintext in bytes.
    pub(super) fn segment_len(&self) -> u64 {
        self.2.into()
    }
}

/// Returns true for each part whose segment stays in memory until its next use.
pub(super) fn plan(parts: &[Part]) -> Vec<bool> {
    let mut next_uses = vec![None; parts.len()];
    let mut later = HashMap::new();
    for (number, part) in parts.iter().enumerate().rev() {
        next_uses[number] = later.insert(SegmentKey::of(&part.segment), number);
    }
    let len = |number: usize| u64::from(parts[number].segment.len);
    let mut keeps = vec![false; parts.len()];
    // Last use of each kept segment, by its next use.
    let (mut kept, mut bytes) = (BTreeMap::new(), 0);
    for (number, next_use) in next_uses.into_iter().enumerate() {
        if let Some(last_use) = kept.remove(&number) {
            keeps[last_use] = true;
            bytes -= len(number);
        }
        if let Some(next_use) = next_use {
            kept.insert(next_use, number);
            bytes += len(number);
        }
        while bytes > BYTES_MAX
            && let Some((_, last_use)) = kept.pop_last()
        {
            bytes -= len(last_use);
        }
    }
    keeps
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plans the uses of segments, of which two fit into the cache.
    fn keeps(segments: &[u8]) -> Vec<bool> {
        let len = u32::try_from(BYTES_MAX / 2).expect("small");
        let part = |&number: &u8| Part {
            segment: Segment {
                block: [number; 32],
                hash: [0; 32],
                len,
            },
            ranges: vec![(0, 1)],
            len: 1,
        };
        plan(&segments.iter().map(part).collect::<Vec<_>>())
    }

    #[test]
    fn a_segment_stays_until_its_last_use() {
        assert_eq!(keeps(&[1, 2, 1, 3, 1]), [true, false, true, false, false]);
    }

    #[test]
    fn the_segment_that_is_needed_last_makes_room() {
        assert_eq!(
            keeps(&[1, 2, 3, 1, 3, 2]),
            [true, false, true, false, false, false]
        );
    }
}
