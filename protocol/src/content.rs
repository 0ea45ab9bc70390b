//! Content hashes of streams, which do not depend on how the data was divided into chunks and segments.
//!
//! The content hash of a stream is the sum of a keyed BLAKE3 hash of each item: a line of a table or an SQL script,
//! or an entry of a file tree. Items can therefore be hashed in any order and in parallel, and the hash of an
//! unchanged part can be reused. The key is in the manifest, so that only readers of a snapshot can test guesses.

use std::{
    fmt,
    ops::{AddAssign, Sub},
};

use zeroize::{Zeroize, ZeroizeOnDrop};

use crate::hashes::keyed_hashes;

/// Number of lines that are hashed together.
const BATCH_LINES: usize = 512;

/// Sum of the hashes of some items, modulo 2^256.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ContentHash([u64; 4]);

impl ContentHash {
    /// Length of an encoded hash in bytes.
    pub const LEN: usize = 32;

    /// Encodes the sum as a little-endian number.
    #[must_use]
    pub fn to_bytes(self) -> [u8; Self::LEN] {
        let mut bytes = [0; Self::LEN];
        for (out, word) in bytes.chunks_exact_mut(8).zip(self.0) {
            out.copy_from_slice(&word.to_le_bytes());
        }
        bytes
    }

    #[must_use]
    pub fn from_bytes(bytes: &[u8; Self::LEN]) -> Self {
        let (words, _) = bytes.as_chunks::<8>();
        Self(std::array::from_fn(|i| u64::from_le_bytes(words[i])))
    }
}

impl From<blake3::Hash> for ContentHash {
    fn from(hash: blake3::Hash) -> Self {
        Self::from_bytes(hash.as_bytes())
    }
}

impl AddAssign for ContentHash {
    fn add_assign(&mut self, other: Self) {
        let mut carry = false;
        for (word, add) in self.0.iter_mut().zip(other.0) {
            let (sum, first) = word.overflowing_add(add);
            let (sum, second) = sum.overflowing_add(u64::from(carry));
            *word = sum;
            carry = first || second;
        }
    }
}

impl Sub for ContentHash {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        let mut difference = self;
        let mut borrow = false;
        for (word, less) in difference.0.iter_mut().zip(other.0) {
            let (rest, first) = word.overflowing_sub(less);
            let (rest, second) = rest.overflowing_sub(u64::from(borrow));
            *word = rest;
            borrow = first || second;
        }
        difference
    }
}

/// Encodes the hash in hexadecimal, as in a manifest.
impl fmt::Display for ContentHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        blake3::Hash::from(self.to_bytes()).fmt(f)
    }
}

/// Key of the content hashes of a snapshot.
#[derive(Clone, PartialEq, Eq, Zeroize, ZeroizeOnDrop)]
pub struct ContentKey([u8; 32]);

impl fmt::Debug for ContentKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ContentKey")
    }
}

impl ContentKey {
    #[must_use]
    pub fn new(key: [u8; 32]) -> Self {
        Self(key)
    }

    /// Parses the key in a manifest: 64 lowercase hexadecimal digits.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let key = blake3::Hash::from_hex(text).ok()?;
        (key.to_string() == text).then(|| Self(*key.as_bytes()))
    }

    /// Encodes the key for a manifest.
    #[must_use]
    pub fn to_hex(&self) -> String {
        blake3::Hash::from(self.0).to_string()
    }

    /// Hashes one item, for example a line with its newline.
    #[must_use]
    pub fn item(&self, bytes: &[u8]) -> ContentHash {
        blake3::keyed_hash(&self.0, bytes).into()
    }

    /// Returns the sum of the hashes of the whole lines in `bytes`. If `begins_in_line`, the first line is incomplete.
    #[must_use]
    pub fn lines(&self, bytes: &[u8], begins_in_line: bool) -> ContentHash {
        let mut sum = ContentHash::default();
        let mut is_whole = !begins_in_line;
        self.for_each_line(bytes, |_, hash| {
            if std::mem::replace(&mut is_whole, true) {
                sum += ContentHash::from_bytes(hash);
            }
        });
        sum
    }

    /// Calls `visit` with each line that ends in a newline, and its hash.
    pub(crate) fn for_each_line<'a>(
        &self,
        bytes: &'a [u8],
        mut visit: impl FnMut(&'a [u8], &[u8; 32]),
    ) {
        let mut start = 0;
        let mut lines = memchr::memchr_iter(b'\n', bytes)
            .map(|newline| &bytes[std::mem::replace(&mut start, newline + 1)..=newline]);
        let mut batch = Vec::new();
        loop {
            batch.clear();
            batch.extend(lines.by_ref().take(BATCH_LINES));
            for (line, hash) in batch.iter().zip(&keyed_hashes(&self.0, &batch)) {
                visit(line, hash);
            }
            if batch.len() < BATCH_LINES {
                return;
            }
        }
    }

    /// Returns a hasher for an item that is not in memory as a whole.
    #[must_use]
    pub fn long_item(&self) -> LongItem {
        LongItem(Box::new(blake3::Hasher::new_keyed(&self.0)))
    }

    /// Hashes an entry of a file tree: its tar headers, and the BLAKE3 hash of its data.
    #[must_use]
    pub fn entry(&self, headers: &[u8], data: &blake3::Hash) -> ContentHash {
        let mut item = self.long_item();
        item.update(headers);
        item.update(data.as_bytes());
        item.finish()
    }
}

/// Hashes one item in parts.
#[derive(Clone, Debug)]
pub struct LongItem(Box<blake3::Hasher>);

impl LongItem {
    pub fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    #[must_use]
    pub fn finish(&self) -> ContentHash {
        self.0.finalize().into()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_order_of_items_does_not_matter_but_their_number_does() {
        let key = ContentKey::new([7; 32]);
        let sum = |items: &[&str]| {
            let mut sum = ContentHash::default();
            for item in items {
                sum += key.item(item.as_bytes());
            }
            sum
        };
        assert_eq!(sum(&["a\n", "b\n"]), sum(&["b\n", "a\n"]));
        assert_ne!(sum(&["a\n", "a\n"]), sum(&["a\n"]));
        assert_ne!(sum(&["a\n"]), sum(&["b\n"]));
        let mut parts = key.long_item();
        parts.update(b"a");
        parts.update(b"\n");
        assert_eq!(parts.finish(), sum(&["a\n"]));
        assert_eq!(key.lines(b"a\nb\nc", false), sum(&["a\n", "b\n"]));
        assert_eq!(key.lines(b"a\nb\nc", true), sum(&["b\n"]));
    }

    #[test]
    fn keys_round_trip_as_text() {
        let key = ContentKey::new([0xab; 32]);
        assert_eq!(ContentKey::parse(&key.to_hex()), Some(key.clone()));
        assert_eq!(ContentKey::parse(&key.to_hex().to_uppercase()), None);
        assert_eq!(format!("{key:?}"), "ContentKey");
    }

    proptest! {
        #[test]
        fn sums_carry_and_can_be_subtracted(a: [u8; 32], b: [u8; 32]) {
            let (a, b) = (ContentHash::from_bytes(&a), ContentHash::from_bytes(&b));
            let mut sum = a;
            sum += b;
            prop_assert_eq!(sum - b, a);
            prop_assert_eq!(ContentHash::from_bytes(&sum.to_bytes()), sum);
        }
    }
}
