//! Checks that detect a change of the lines of a stream, and find the first changed line.

use data_encoding::BASE64;
use protocol::block::sha256;
use serde::{Deserialize, Serialize};

/// Maximum number of marks. Longer streams have one mark for 2, 4, 8… lines.
const MARKS_MAX: usize = 1 << 17;
/// Number of bytes that are hashed at once. BLAKE3 is fast only for long inputs.
const HASHED_LEN: usize = 64 << 10;

/// Member `check` of a stream or of the whole file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Check {
    pub(super) count: u64,
    /// BLAKE3 hash of all items, in hexadecimal.
    pub(super) hash: String,
    /// Two bytes for each group of items, in Base64. They only serve to find a change.
    marks: String,
}

impl Check {
    /// Returns the digest by which the log knows a file with this check.
    pub(super) fn id(&self) -> [u8; 32] {
        sha256(self.hash.as_bytes())
    }
}

/// Computes a [`Check`].
#[derive(Debug, Default)]
pub(super) struct Digest {
    hasher: blake3::Hasher,
    pending: Vec<u8>,
    count: u64,
    /// Each group has `1 << level` items.
    level: u32,
    marks: Vec<u16>,
    /// Line of the file in which each group begins.
    lines: Vec<u64>,
}

/// Place of the first change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Change {
    /// `None` if items are missing at the end, or if the marks do not show the change.
    pub(super) line: Option<u64>,
    /// Number of items from that line on, of which at least one has changed.
    pub(super) among: u64,
}

impl Digest {
    /// Adds an item, which is in a line of the file.
    pub(super) fn add(&mut self, item: &[u8], line: u64) {
        if self.pending.len() + item.len() <= HASHED_LEN {
            self.pending.extend_from_slice(item);
        } else {
            // Equal sizes keep the input aligned to the tree of the hash.
            let (first, rest) = item.split_at(HASHED_LEN - self.pending.len());
            let (whole, rest) = rest.split_at(rest.len() - rest.len() % HASHED_LEN);
            self.pending.extend_from_slice(first);
            self.hasher.update(&self.pending).update(whole);
            self.pending.clear();
            self.pending.extend_from_slice(rest);
        }
        if self.count.trailing_zeros() >= self.level {
            if self.marks.len() == MARKS_MAX {
                (self.marks, self.level) = (joined(&self.marks, 1), self.level + 1);
                self.lines = self.lines.iter().copied().step_by(2).collect();
            }
            self.marks.push(0);
            self.lines.push(line);
        }
        let last = self
            .marks
            .last_mut()
            .expect("the first item begins a group");
        *last = last.wrapping_add(mark(item));
        self.count += 1;
    }

    /// Adds a member of the file as an item: its name and its value as compact JSON.
    pub(super) fn add_member(&mut self, name: &str, json: &[u8], line: u64) {
        self.add(&[name.as_bytes(), b" ", json, b"\n"].concat(), line);
    }

    pub(super) fn count(&self) -> u64 {
        self.count
    }

    pub(super) fn check(&self) -> Check {
        let marks: Vec<u8> = self
            .marks
            .iter()
            .flat_map(|mark| mark.to_be_bytes())
            .collect();
        let hash = self.hasher.clone().update(&self.pending).finalize();
        Check {
            count: self.count,
            hash: hash.to_string(),
            marks: BASE64.encode(&marks),
        }
    }

    /// Finds the first item that differs from those of another check.
    pub(super) fn first_change(&self, expected: &Check) -> Change {
        let bytes = BASE64.decode(expected.marks.as_bytes()).unwrap_or_default();
        let (pairs, _) = bytes.as_chunks();
        let marks: Vec<u16> = pairs.iter().map(|pair| u16::from_be_bytes(*pair)).collect();
        let groups = expected.count.div_ceil(MARKS_MAX as u64);
        let expected_level = groups.next_power_of_two().trailing_zeros();
        let level = self.level.max(expected_level);
        let marks = joined(&marks, level - expected_level);
        let own = joined(&self.marks, level - self.level);
        let group = (0..own.len()).find(|&group| marks.get(group) != Some(&own[group]));
        Change {
            line: group.map(|group| self.lines[group << (level - self.level)]),
            among: 1 << level,
        }
    }
}

/// Returns the marks of groups that are `1 << levels` times as large.
fn joined(marks: &[u16], levels: u32) -> Vec<u16> {
    let sum = |group: &[u16]| group.iter().fold(0, |sum, mark| mark.wrapping_add(sum));
    marks.chunks(1 << levels).map(sum).collect()
}

fn mark(item: &[u8]) -> u16 {
    const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
    let (words, rest) = item.as_chunks::<8>();
    let mut last = [0; 8];
    last[..rest.len()].copy_from_slice(rest);
    let mix = |state: u64, word: &[u8; 8]| {
        (state.rotate_left(29) ^ u64::from_le_bytes(*word)).wrapping_mul(FACTOR)
    };
    (mix(words.iter().fold(item.len() as u64, mix), &last) >> 48) as u16
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(items: impl Iterator<Item = u64>) -> Digest {
        let mut digest = Digest::default();
        for (item, line) in items.zip(1..) {
            digest.add(format!("{item}\n").as_bytes(), line);
        }
        digest
    }

    #[test]
    fn finds_the_group_of_a_changed_item() {
        let limit = MARKS_MAX as u64;
        for (count, among) in [(200, 1), (limit, 1), (limit + 1, 2), (3 * limit, 4)] {
            let expected = digest(0..count).check();
            let all: String = (0..count).map(|item| format!("{item}\n")).collect();
            assert_eq!(expected.hash, blake3::hash(all.as_bytes()).to_string());
            let change = Change {
                line: Some(101),
                among,
            };
            let changed = digest((0..count).map(|item| if item == 100 { 7 } else { item }));
            assert_eq!(changed.first_change(&expected), change);
            let shorter = digest((0..count).filter(|item| *item != 100));
            assert_eq!(shorter.first_change(&expected), change);
        }
    }
}
