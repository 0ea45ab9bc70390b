//! Fingerprints of small chunks, by which an export finds unchanged parts of a changed chunk.
//!
//! An export encrypts chunks of up to 960 KiB (see [`crate::chunker`]). If such a chunk changed a little, most of its
//! small chunks (whole rows of about 512 bytes, or about 2 KiB of a file tree) are still in segments of the previous
//! snapshot, and only the others are encrypted. Fingerprints never leave the home of the node.

use std::ops::Range;

use zeroize::{Zeroize, ZeroizeOnDrop};

use crate::{
    content::{ContentHash, ContentKey},
    hashes::keyed_hashes,
};

/// Length of a fingerprint in bytes.
pub const FINGERPRINT_LEN: usize = 16;
/// Keyed hash of a small chunk.
pub type Fingerprint = [u8; FINGERPRINT_LEN];

/// Minimum and mean size in bytes of a small chunk of rows, so that fingerprints take less than 4 %. One long row can be larger.
const ROWS_SIZE_MIN: usize = 256;
const ROWS_SIZE_MEAN: usize = 512;
/// Size in bytes of a small chunk from which whole rows decide on its end. The starts of rows may have too few values.
const ROWS_SIZE_LARGE: usize = 1024;
/// Number of bytes on each side of the first difference between two rows that decide on a boundary.
const ROW_WINDOW: usize = 16;
/// Minimum and maximum size in bytes of a small chunk of a file tree. The usual tar headers are shorter than the minimum, so
/// they stay in one piece. With these sizes, fingerprints take less than 1 % of large files.
const TREE_SIZE_MIN: usize = 1664;
const TREE_SIZE_MAX: usize = 8 << 10;
/// A boundary in a file tree follows one of this many bytes, within the minimum and maximum.
const TREE_MASK: u64 = !(u64::MAX >> 9);
/// Number of bytes that determine a boundary in a file tree.
const TREE_WINDOW: usize = 32;
/// Size in bytes of the hashes of lines from which the fingerprints of their small chunks are computed together.
const BATCH_SIZE: usize = 64 << 10;

/// Small chunk of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SmallChunk {
    pub fingerprint: Fingerprint,
    /// Length in bytes.
    pub len: u32,
}

/// Divides chunks into small chunks, and computes their fingerprints.
#[derive(Clone, Zeroize, ZeroizeOnDrop)]
pub struct Fingerprinter {
    /// Key for small chunks that consist of whole lines.
    lines_key: [u8; 32],
    /// Key for all others. It differs, because readers of a snapshot know the content hashes of lines.
    bytes_key: [u8; 32],
    gear: Box<[u64; 256]>,
}

impl std::fmt::Debug for Fingerprinter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Fingerprinter")
    }
}

impl Fingerprinter {
    /// Derives the keys from a 32-byte secret that never leaves the home.
    #[must_use]
    pub fn new(secret: &[u8; 32]) -> Self {
        let mut gear = Box::new([0u64; 256]);
        let mut reader = blake3::Hasher::new_derive_key("souverain 2 fingerprint gear")
            .update(secret)
            .finalize_xof();
        for slot in gear.iter_mut() {
            let mut bytes = [0; 8];
            reader.fill(&mut bytes);
            *slot = u64::from_le_bytes(bytes);
        }
        Self {
            lines_key: blake3::derive_key("souverain 2 fingerprint of lines", secret),
            bytes_key: blake3::derive_key("souverain 2 fingerprint of bytes", secret),
            gear,
        }
    }

    /// Divides lines into small chunks of whole lines, and returns the sum of their content hashes.
    ///
    /// `bytes` can begin and end within a line. Such parts of lines are chunks of their own, and not in the sum: the
    /// caller hashes lines that are longer than a chunk.
    pub fn lines(
        &self,
        bytes: &[u8],
        begins_in_line: bool,
        key: &ContentKey,
        out: &mut Vec<SmallChunk>,
    ) -> ContentHash {
        let mut total = ContentHash::default();
        let mut rest = bytes;
        if begins_in_line {
            let end = memchr::memchr(b'\n', bytes).map_or(bytes.len(), |at| at + 1);
            self.push_bytes(&[&bytes[..end]], out);
            rest = &bytes[end..];
        }
        let mut batch = LineBatch::default();
        let mut last_line = &[][..];
        // `len` is the length of the small chunk so far, and `certain` that of the rows that it needs in any case.
        let mut len = 0;
        let mut certain = 0;
        key.for_each_line(rest, |line, hash| {
            total += ContentHash::from_bytes(hash);
            batch.hashes.extend_from_slice(hash);
            let previous = std::mem::replace(&mut last_line, line);
            len += line.len();
            if len < ROWS_SIZE_MIN {
                certain = len;
                return;
            }
            let draw = if len < ROWS_SIZE_LARGE {
                self.draw(line, previous)
            } else {
                u32::from_le_bytes([hash[0], hash[1], hash[2], hash[3]]).into()
            };
            // The chance is proportional to the length, so that rows of any length give similar chunks.
            if draw * ((ROWS_SIZE_MEAN - certain) as u64) < (line.len() as u64) << 32 {
                batch.end_chunk(len);
                (len, certain) = (0, 0);
                if batch.hashes.len() >= BATCH_SIZE {
                    batch.flush(&self.lines_key, out);
                }
            }
        });
        if len > 0 {
            batch.end_chunk(len);
        }
        batch.flush(&self.lines_key, out);
        let end = memchr::memrchr(b'\n', rest).map_or(0, |at| at + 1);
        if end < rest.len() {
            self.push_bytes(&[&rest[end..]], out);
        }
        total
    }

    /// Returns 32 random bits for a row, from its first bytes that differ from the previous row.
    ///
    /// These bytes are usually the primary key. An update of other columns then moves no boundary, which would change the next
    /// few small chunks too.
    fn draw(&self, line: &[u8], previous: &[u8]) -> u64 {
        let common = line
            .iter()
            .zip(previous)
            .take_while(|(a, b)| a == b)
            .count();
        let window = &line[common.saturating_sub(ROW_WINDOW)..line.len().min(common + ROW_WINDOW)];
        let roll = |hash: u64, &byte: &u8| (hash << 1).wrapping_add(self.gear[usize::from(byte)]);
        // The sum is linear, so its values for consecutive keys would follow a pattern.
        let sum = window.iter().fold(0, roll);
        (sum ^ (sum >> 32)).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32
    }

    /// Divides a part of a file tree. Each of `marks`, in ascending order, begins a small chunk.
    pub fn tree(&self, bytes: &[u8], marks: &[u32], out: &mut Vec<SmallChunk>) {
        let mut chunks = Vec::new();
        let mut start = 0;
        for mark in marks.iter().map(|&mark| mark as usize).chain([bytes.len()]) {
            let mut part = &bytes[start..mark];
            while !part.is_empty() {
                let (chunk, rest) = part.split_at(self.tree_len(part));
                chunks.push(chunk);
                part = rest;
            }
            start = mark;
        }
        self.push_bytes(&chunks, out);
    }

    fn tree_len(&self, bytes: &[u8]) -> usize {
        if bytes.len() <= TREE_SIZE_MIN {
            return bytes.len();
        }
        let bytes = &bytes[..bytes.len().min(TREE_SIZE_MAX)];
        let mut hash = 0u64;
        let mut roll = |&byte: &u8| {
            hash = (hash << 1).wrapping_add(self.gear[usize::from(byte)]);
            hash & TREE_MASK == 0
        };
        for byte in &bytes[TREE_SIZE_MIN - TREE_WINDOW..TREE_SIZE_MIN - 1] {
            roll(byte);
        }
        let found = bytes[TREE_SIZE_MIN - 1..].iter().position(roll);
        found.map_or(bytes.len(), |at| TREE_SIZE_MIN + at)
    }

    fn push_bytes(&self, chunks: &[&[u8]], out: &mut Vec<SmallChunk>) {
        for (hash, chunk) in keyed_hashes(&self.bytes_key, chunks).iter().zip(chunks) {
            out.push(small_chunk(hash, chunk.len()));
        }
    }
}

/// Small chunks that wait for their fingerprints. They are identified by the hashes of their lines, which are needed anyway.
#[derive(Default)]
struct LineBatch {
    hashes: Vec<u8>,
    /// Range in `hashes` and length in bytes of each small chunk.
    chunks: Vec<(Range<usize>, usize)>,
}

impl LineBatch {
    fn end_chunk(&mut self, len: usize) {
        let start = self.chunks.last().map_or(0, |(range, _)| range.end);
        self.chunks.push((start..self.hashes.len(), len));
    }

    fn flush(&mut self, key: &[u8; 32], out: &mut Vec<SmallChunk>) {
        let inputs = self
            .chunks
            .iter()
            .map(|(range, _)| &self.hashes[range.clone()]);
        let hashes = keyed_hashes(key, &Vec::from_iter(inputs));
        for (hash, (_, len)) in hashes.iter().zip(self.chunks.drain(..)) {
            out.push(small_chunk(hash, len));
        }
        self.hashes.clear();
    }
}

fn small_chunk(hash: &[u8; 32], len: usize) -> SmallChunk {
    let (halves, _) = hash.as_chunks::<FINGERPRINT_LEN>();
    SmallChunk {
        fingerprint: halves[0],
        len: u32::try_from(len).expect("a chunk is smaller than 4 GiB"),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    fn lines(bytes: &[u8], begins_in_line: bool) -> (ContentHash, Vec<SmallChunk>) {
        let mut chunks = Vec::new();
        let key = ContentKey::new([1; 32]);
        let sum = Fingerprinter::new(&[2; 32]).lines(bytes, begins_in_line, &key, &mut chunks);
        let len: usize = chunks.iter().map(|chunk| chunk.len as usize).sum();
        assert_eq!(len, bytes.len());
        (sum, chunks)
    }

    fn rows(changed: Option<u32>) -> Vec<u8> {
        let row = |i: u32| match Some(i) == changed {
            true => "a changed row\n".to_owned(),
            false => format!("{i}\t{}\tsome more text\n", i.wrapping_mul(2_654_435_761)),
        };
        (0..20_000).map(row).collect::<String>().into_bytes()
    }

    fn fresh(old: &[SmallChunk], new: &[SmallChunk]) -> u32 {
        let old: HashSet<_> = old.iter().map(|chunk| chunk.fingerprint).collect();
        let fresh = new.iter().filter(|chunk| !old.contains(&chunk.fingerprint));
        fresh.map(|chunk| chunk.len).sum()
    }

    #[test]
    fn a_changed_row_changes_about_one_small_chunk() {
        let (before, after) = (rows(None), rows(Some(9_000)));
        let ((old_sum, old), (new_sum, new)) = (lines(&before, false), lines(&after, false));
        assert_ne!(old_sum, new_sum);
        let mean = before.len() / old.len();
        assert!((350..700).contains(&mean), "{mean} bytes on average");
        assert!((1..4096).contains(&fresh(&old, &new)));
    }

    #[test]
    fn rows_of_any_length_give_the_mean_size_and_updates_move_few_boundaries() {
        for width in [40, 100, 220, 300, 450] {
            let table = |updated: &str| {
                let row = |id| {
                    format!(
                        "{id:06}\t{:>width$}\n",
                        if id % 100 == 0 { updated } else { "a" }
                    )
                };
                lines((0..20_000).map(row).collect::<String>().as_bytes(), false).1
            };
            let (old, new) = (table("a"), table("b"));
            let mean = 20_000 * (width + 8) / old.len();
            assert!(
                (480..550).contains(&mean),
                "{width}: {mean} bytes on average"
            );
            assert!(
                fresh(&old, &new) < 200 * 850,
                "{width}: {}",
                fresh(&old, &new)
            );
        }
    }

    #[test]
    fn parts_of_lines_are_small_chunks_outside_the_sum() {
        let (sum, chunks) = lines(b"end of a row\nrow\nbegin", true);
        let lens: Vec<u32> = chunks.iter().map(|chunk| chunk.len).collect();
        assert_eq!(lens, [13, 4, 5]);
        assert_eq!(sum, ContentKey::new([1; 32]).item(b"row\n"));
        assert_eq!(lines(b"no newline", true).1.len(), 1);
    }

    #[test]
    fn marks_divide_a_file_tree() {
        let mut data = vec![0; 300_000];
        let mut noise = blake3::Hasher::new().finalize_xof();
        noise.fill(&mut data);
        let fingerprinter = Fingerprinter::new(&[2; 32]);
        let chunks = |data: &[u8], marks: &[u32]| {
            let mut chunks = Vec::new();
            fingerprinter.tree(data, marks, &mut chunks);
            chunks
        };
        let old = chunks(&data, &[0, 512, 100_000, 100_512]);
        assert_eq!(old[0].len, 512);
        let mean = data.len() / old.len();
        assert!((1500..2500).contains(&mean), "{mean} bytes on average");
        data[100_001] ^= 1;
        let new = chunks(&data, &[0, 512, 100_000, 100_512]);
        assert_eq!(fresh(&old, &new), 512);
        data.splice(200_000..200_000, *b"some more");
        let new = chunks(&data, &[0, 512, 100_000, 100_512]);
        assert!(fresh(&old, &new) < 512 + 16_384);
        assert_eq!(chunks(&[], &[]), []);
    }

    /// With other fingerprints, the first export after an upgrade would write each changed chunk again as a whole.
    #[test]
    fn fingerprints_are_those_of_earlier_releases() {
        let digest = |chunks: &[SmallChunk]| {
            let all: Vec<u8> = chunks.iter().flat_map(|chunk| chunk.fingerprint).collect();
            (chunks.len(), format!("{:.16}", blake3::hash(&all).to_hex()))
        };
        let mut noise = vec![0; 4 << 20];
        blake3::Hasher::new().finalize_xof().fill(&mut noise);
        // The rows have all lengths around the limits, and long equal beginnings.
        let row = |(id, &len): (usize, &u8)| {
            format!("{id:024}\t{}\n", "x".repeat(usize::from(len) >> (id % 3)))
        };
        let table: String = noise[..30_000].iter().enumerate().map(row).collect();
        assert_eq!(
            digest(&lines(table.as_bytes(), false).1),
            (5889, "fb165d6ef2a36d4a".to_owned())
        );

        // With these rows, small chunks reach the large size exactly.
        let table: String = (0..5000).map(|id| format!("{id:0127}\n")).collect();
        assert_eq!(
            digest(&lines(table.as_bytes(), false).1),
            (1251, "e653c55588fd26c3".to_owned())
        );

        let mut chunks = Vec::new();
        noise[1 << 20..][..40_000].fill(0);
        Fingerprinter::new(&[2; 32]).tree(&noise, &[], &mut chunks);
        assert_eq!(digest(&chunks), (1920, "c65708c724977cf8".to_owned()));
    }

    #[test]
    fn debug_output_has_no_key() {
        assert_eq!(
            format!("{:?}", Fingerprinter::new(&[2; 32])),
            "Fingerprinter"
        );
    }
}
