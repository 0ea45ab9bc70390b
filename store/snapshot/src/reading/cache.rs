//! Decides which decrypted bytes stay in memory.
//!
//! After many exports, a file tree returns to hundreds of segments again and again. The lists show all later uses, so the reader
//! keeps only the parts that it will need, and those that are needed last make room.

use std::collections::{BTreeMap, HashMap};

use protocol::list::Segment;

use super::Part;

/// Maximum size in bytes of the kept parts and segments.
const BYTES_MAX: u64 = 40 << 20;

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

/// Origin of the bytes of a part. Parts are named by their positions in the planned sequence.
#[derive(Clone, Copy, Debug)]
pub(super) struct Origin {
    /// First part that gets its bytes from the same decryption.
    pub(super) first: usize,
    /// Next part that does so.
    pub(super) next: Option<usize>,
    /// True if the parts repeat bytes of the segment, which is then smaller than they are, and stays as a whole.
    pub(super) is_repeated: bool,
}

/// Returns the origin of each part.
pub(super) fn plan(parts: &[Part]) -> Vec<Origin> {
    let mut origins = without_limit(parts);
    let weights = parts
        .iter()
        .zip(&origins)
        .map(|(part, origin)| match origin.is_repeated {
            true => u64::from(part.segment.len),
            false => part.len,
        });
    let weights = Vec::from_iter(weights);
    // For each kept part, the first part of its decryption.
    let (mut kept, mut bytes) = (BTreeMap::new(), 0);
    for number in 0..parts.len() {
        let first = kept.remove(&number).inspect(|_| bytes -= weights[number]);
        let origin = &mut origins[number];
        origin.first = first.unwrap_or(number);
        let origin = *origin;
        let mut later = origin
            .next
            .filter(|_| first.is_none() || origin.is_repeated);
        while let Some(next) = later {
            kept.insert(next, origin.first);
            bytes += weights[next];
            while bytes > BYTES_MAX
                && let Some((last, _)) = kept.pop_last()
            {
                bytes -= weights[last];
            }
            let goes_on = !origin.is_repeated && kept.contains_key(&next);
            later = origins[next].next.filter(|_| goes_on);
        }
    }
    for number in 0..parts.len() {
        let Origin { first, next, .. } = origins[number];
        origins[number].next = next.filter(|next| origins[*next].first == first);
    }
    origins
}

/// Returns true if a segment has several of the parts.
pub(super) fn is_scattered(parts: &[Part]) -> bool {
    without_limit(parts)
        .iter()
        .any(|origin| origin.next.is_some())
}

/// Returns the origins if each segment is decrypted once.
fn without_limit(parts: &[Part]) -> Vec<Origin> {
    let mut origins: Vec<Origin> = Vec::with_capacity(parts.len());
    let (mut last_uses, mut used) = (HashMap::new(), vec![0; parts.len()]);
    for (number, part) in parts.iter().enumerate() {
        let last = last_uses.insert(SegmentKey::of(&part.segment), number);
        let first = last.map_or(number, |last| {
            origins[last].next = Some(number);
            origins[last].first
        });
        used[first] += part.len;
        origins.push(Origin {
            first,
            next: None,
            is_repeated: false,
        });
    }
    for (origin, part) in origins.iter_mut().zip(parts) {
        origin.is_repeated = used[origin.first] > u64::from(part.segment.len);
    }
    origins
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(segment: u64, segment_len: u64, len: u64) -> Part {
        let mut block = [0; 32];
        block[..8].copy_from_slice(&segment.to_le_bytes());
        Part {
            segment: Segment {
                block,
                hash: [0; 32],
                len: u32::try_from(segment_len).expect("small"),
            },
            ranges: vec![(0, u32::try_from(len).expect("small"))],
            len,
        }
    }

    /// Plans uses of whole segments, of which two fit into the cache.
    fn firsts(segments: &[u64]) -> Vec<usize> {
        let whole = |&segment: &u64| part(segment, BYTES_MAX / 2, BYTES_MAX / 2);
        let origins = plan(&Vec::from_iter(segments.iter().map(whole)));
        origins.iter().map(|origin| origin.first).collect()
    }

    #[test]
    fn a_segment_stays_until_its_last_use() {
        assert_eq!(firsts(&[1, 2, 1, 3, 1]), [0, 1, 0, 3, 0]);
    }

    #[test]
    fn the_segment_that_is_needed_last_makes_room() {
        assert_eq!(firsts(&[1, 2, 3, 1, 3, 2]), [0, 1, 2, 0, 2, 5]);
    }

    #[test]
    fn segments_that_take_turns_are_decrypted_once_for_each_full_cache() {
        // As after 300 nights with changes all over a large file.
        let (segments, segment_len, len) = (300, 800 << 10, 4 << 10);
        let count = segments * segment_len / len;
        let parts = Vec::from_iter((0..count).map(|n| part(n % segments, segment_len, len)));
        let origins = plan(&parts);
        let (mut decryptions, mut kept) = (0, 0);
        for (number, origin) in origins.iter().enumerate() {
            if origin.first == number {
                decryptions += 1;
                let cut = std::iter::successors(Some(number), |at| origins[*at].next);
                kept += cut.map(|at| parts[at].len).sum::<u64>();
            }
            assert_eq!(parts[origin.first].segment, parts[number].segment);
            kept -= len;
            assert!(kept <= BYTES_MAX, "{kept} bytes at part {number}");
        }
        assert_eq!(kept, 0);
        assert!(
            decryptions <= segments * (count * len).div_ceil(BYTES_MAX),
            "{decryptions}"
        );
    }
}
