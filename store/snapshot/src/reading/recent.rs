//! Remembers the segments that short streams used last, because hundreds of small tables can be in one segment.

use std::{collections::VecDeque, fmt, sync::Mutex};

use super::cache::SegmentKey;

/// Maximum size in bytes of the remembered segments.
const BYTES_MAX: u64 = 8 << 20;
/// Maximum number of remembered segments.
const SEGMENTS_MAX: usize = 256;

/// Plaintext of segments in the order of their last use.
#[derive(Default)]
pub(crate) struct RecentSegments {
    entries: VecDeque<(SegmentKey, Vec<u8>)>,
    bytes: u64,
}

impl RecentSegments {
    pub(crate) fn remove(&mut self, key: &SegmentKey) -> Option<Vec<u8>> {
        let position = self.entries.iter().rposition(|(known, _)| known == key)?;
        self.bytes -= key.segment_len();
        self.entries.remove(position).map(|(_, plain)| plain)
    }

    /// Adds a segment that is not among the entries.
    pub(crate) fn insert(&mut self, key: SegmentKey, plain: Vec<u8>) {
        self.bytes += key.segment_len();
        self.entries.push_back((key, plain));
        while (self.bytes > BYTES_MAX || self.entries.len() > SEGMENTS_MAX)
            && let Some((oldest, _)) = self.entries.pop_front()
        {
            self.bytes -= oldest.segment_len();
        }
    }
}

/// Plaintext of the segments that short streams of a snapshot used last.
#[derive(Default)]
pub(crate) struct SharedSegments(pub(crate) Mutex<RecentSegments>);

impl fmt::Debug for SharedSegments {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SharedSegments")
    }
}

#[cfg(test)]
mod tests {
    use protocol::list::Segment;

    use super::*;

    #[test]
    fn the_segment_that_was_used_longest_ago_makes_room() {
        let [a, b, c] = [1, 2, 3].map(|number| {
            SegmentKey::of(&Segment {
                block: [number; 32],
                hash: [0; 32],
                len: u32::try_from(BYTES_MAX / 2).expect("small"),
            })
        });
        let mut recent = RecentSegments::default();
        recent.insert(a, vec![1]);
        recent.insert(b, vec![2]);
        assert_eq!(recent.remove(&a), Some(vec![1]));
        recent.insert(a, vec![1]);
        recent.insert(c, vec![3]);
        let kept = [a, b, c].map(|key| recent.remove(&key));
        assert_eq!(kept, [Some(vec![1]), None, Some(vec![3])]);
    }
}
