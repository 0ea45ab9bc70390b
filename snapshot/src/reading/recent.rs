//! Remembers the segments that short streams used last, because hundreds of small tables can be in one segment.

use std::{collections::VecDeque, fmt, sync::Mutex};

use super::cache::SegmentKey;

/// Maximum size in bytes of the remembered segments.
const BYTES_MAX: u64 = 8 << 20;
/// Maximum number of remembered segments.
const SEGMENTS_MAX: usize = 256;

/// Segments in the order of their last use, each with a value.
#[derive(Default)]
pub(crate) struct RecentSegments<T> {
    entries: VecDeque<(SegmentKey, T)>,
    bytes: u64,
}

impl<T> RecentSegments<T> {
    pub(crate) fn remove(&mut self, key: &SegmentKey) -> Option<T> {
        let position = self.entries.iter().rposition(|(known, _)| known == key)?;
        self.bytes -= key.segment_len();
        self.entries.remove(position).map(|(_, value)| value)
    }

    /// Adds a segment that is not among the entries. Returns the segments that made room for it.
    pub(crate) fn insert(&mut self, key: SegmentKey, value: T) -> Vec<SegmentKey> {
        self.bytes += key.segment_len();
        self.entries.push_back((key, value));
        let mut removed = Vec::new();
        while (self.bytes > BYTES_MAX || self.entries.len() > SEGMENTS_MAX)
            && let Some((oldest, _)) = self.entries.pop_front()
        {
            self.bytes -= oldest.segment_len();
            removed.push(oldest);
        }
        removed
    }
}

/// Plaintext of the segments that short streams of a snapshot used last.
#[derive(Default)]
pub(crate) struct SharedSegments(pub(crate) Mutex<RecentSegments<Vec<u8>>>);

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
        assert!(recent.insert(a, 'a').is_empty() && recent.insert(b, 'b').is_empty());
        assert_eq!(recent.remove(&a), Some('a'));
        assert!(recent.insert(a, 'a').is_empty());
        assert!(recent.insert(c, 'c') == [b]);
        assert_eq!(recent.remove(&b), None);
    }
}
