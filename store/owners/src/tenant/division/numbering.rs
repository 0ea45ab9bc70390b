//! Gives numbers to keys and to the values of tenant columns.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    hash::{BuildHasher, Hasher},
};

use tables::values::Type;
use xxhash_rust::xxh3::xxh3_64_with_seed;
use zeroize::Zeroizing;

use crate::{
    PrivacyError,
    sort::{keyed_hash, random_key},
    subset::keys::{KeyUse, PART_END},
};

/// Tenant of a row that names none.
pub(super) const NOBODY: u32 = u32::MAX;
/// Tenant of a row that names one outside the division.
pub(super) const STRANGER: u32 = u32::MAX - 1;

/// Number of consecutive integers in a page.
const PAGE_LEN: usize = 256;
/// Number of entries by which the pages may exceed four for each key.
const SPARE_ENTRIES: usize = 1 << 20;

/// A short key with its length in the last byte, or the keyed hash of a longer one.
type Digest = [u8; 16];

/// Consecutive numbers for keys.
pub(super) struct KeyNumbers {
    by_target: Vec<HashMap<Digest, u32, FastHash>>,
    /// Start of each page in `entries`, by its target and its first integer. Neighbouring integers thus share lines of the cache.
    pages: HashMap<u128, usize, FastHash>,
    /// For each integer of each page, one more than its number, or 0.
    entries: Vec<u32>,
    /// For each target, true once an integer has got no page. No later page may hide that integer.
    is_sparse: Vec<bool>,
    /// Last key of each target. Neighbouring rows often have the same parent.
    recent: Vec<Option<(Digest, u32)>>,
    secret: Zeroizing<[u8; 32]>,
    pub(super) len: u32,
}

/// Positions of the ids of a division, as the tenant columns spell them.
pub(super) struct TenantNumbers<'s> {
    by_domain: Vec<(&'s Type, HashMap<String, u32, FastHash>)>,
    lower_case: HashSet<String>,
    /// Tenants whose id is equal to another one in some column.
    pub(super) ambiguous: BTreeSet<usize>,
    /// Number of the values that differ from an id only in their spelling.
    pub(super) similar: u64,
}

impl KeyNumbers {
    pub(super) fn new(references: usize) -> Result<Self, PrivacyError> {
        Ok(Self {
            by_target: vec![HashMap::with_hasher(FastHash::new()); references],
            pages: HashMap::with_hasher(FastHash::new()),
            entries: Vec::new(),
            is_sparse: vec![false; references],
            recent: vec![None; references],
            secret: random_key()?,
            len: 0,
        })
    }

    pub(super) fn number(&mut self, key: KeyUse<'_>) -> u32 {
        if let Some(at) = self.entry(key) {
            if self.entries[at] == 0 {
                self.len += 1;
                self.entries[at] = self.len;
            }
            return self.entries[at] - 1;
        }
        let mut digest = Digest::default();
        if key.bytes.len() < digest.len() {
            digest[..key.bytes.len()].copy_from_slice(key.bytes);
            digest[15] = key.bytes.len() as u8;
        } else {
            let words = keyed_hash(&self.secret, key.bytes).map(u64::to_le_bytes);
            digest.copy_from_slice(words.as_flattened());
            digest[15] |= 0x80;
        }
        if let Some((_, number)) = self.recent[key.target].filter(|(last, _)| *last == digest) {
            return number;
        }
        let number = *self.by_target[key.target].entry(digest).or_insert(self.len);
        self.len += u32::from(number == self.len);
        self.recent[key.target] = Some((digest, number));
        number
    }

    /// Returns the position of a key in `entries`, if it is an integer with a page.
    fn entry(&mut self, key: KeyUse<'_>) -> Option<usize> {
        let integer = positive_integer(key.bytes.strip_suffix(&[PART_END])?)?;
        let offset = integer % PAGE_LEN as u64;
        let page = ((key.target as u128) << 64) | u128::from(integer - offset);
        if let Some(start) = self.pages.get(&page) {
            return Some(start + offset as usize);
        }
        let start = self.entries.len();
        self.is_sparse[key.target] |= start > 4 * self.len as usize + SPARE_ENTRIES;
        if self.is_sparse[key.target] {
            return None;
        }
        self.entries.resize(start + PAGE_LEN, 0);
        self.pages.insert(page, start);
        Some(start + offset as usize)
    }
}

/// Parses up to 19 digits without a leading zero, so no two texts give the same integer.
pub(super) fn positive_integer(text: &[u8]) -> Option<u64> {
    if text.len() > 19 || *text.first()? == b'0' {
        return None;
    }
    text.iter().try_fold(0, |number, digit| {
        digit
            .is_ascii_digit()
            .then(|| number * 10 + u64::from(digit - b'0'))
    })
}

impl<'s> TenantNumbers<'s> {
    pub(super) fn new(ids: &[String]) -> Self {
        Self {
            by_domain: Vec::new(),
            lower_case: ids.iter().map(|id| id.to_ascii_lowercase()).collect(),
            ambiguous: BTreeSet::new(),
            similar: 0,
        }
    }

    /// Returns the position by which [`TenantNumbers::number`] knows a type.
    pub(super) fn add_domain(&mut self, domain: &'s Type, ids: &[String]) -> usize {
        if let Some(known) = (self.by_domain.iter()).position(|(known, _)| *known == domain) {
            return known;
        }
        let mut numbers = HashMap::with_hasher(FastHash::new());
        for (number, id) in (0..).zip(ids) {
            if let Some(other) = numbers.insert(domain.canonical(id).into_owned(), number) {
                self.ambiguous.extend([number as usize, other as usize]);
            }
        }
        self.by_domain.push((domain, numbers));
        self.by_domain.len() - 1
    }

    pub(super) fn number(&mut self, domain: usize, text: &str) -> u32 {
        let (domain, numbers) = &self.by_domain[domain];
        if let Some(number) = numbers.get(&*domain.canonical(text)) {
            return *number;
        }
        let plain = text.trim().trim_end_matches(".0").to_ascii_lowercase();
        self.similar += u64::from(self.lower_case.contains(&plain));
        STRANGER
    }
}

/// Hash for keys that arrive in one piece. Its seed is random, because tenants choose their keys.
#[derive(Clone)]
pub(super) struct FastHash(u64);

impl FastHash {
    pub(super) fn new() -> Self {
        Self(std::hash::RandomState::new().hash_one(0))
    }
}

impl BuildHasher for FastHash {
    type Hasher = Self;

    fn build_hasher(&self) -> Self {
        self.clone()
    }
}

impl Hasher for FastHash {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        self.0 = xxh3_64_with_seed(bytes, self.0);
    }

    /// Ignores the mark at the end of a text.
    fn write_u8(&mut self, _: u8) {}

    /// Ignores the length before an array.
    fn write_usize(&mut self, _: usize) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dense_and_sparse_keys_keep_numbers_of_their_own() {
        let integers = (0..5000)
            .chain((1..6000).map(|n| n * 100_003))
            .chain(5000..9000);
        let odd = ["", "07", "+7", "-7", "7 ", "18446744073709551623"].map(str::to_owned);
        let texts = Vec::from_iter(integers.map(|n: u64| n.to_string()).chain(odd));
        let mut numbers = KeyNumbers::new(2).unwrap();
        for _ in 0..2 {
            let keys = texts.iter().flat_map(|text| [(0, text), (1, text)]);
            for (expected, (target, text)) in (0..).zip(keys) {
                let bytes = &[text.as_bytes(), &[PART_END]].concat();
                let key = KeyUse {
                    reference: target,
                    target,
                    is_child: false,
                    bytes,
                };
                assert_eq!(numbers.number(key), expected);
            }
        }
        assert_eq!(numbers.is_sparse, [true; 2]);
    }
}
