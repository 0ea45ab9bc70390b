//! Finds the words of a text that may be identifiers, in a fixed amount of memory.

use std::{collections::BTreeSet, ops::Range};

use xxhash_rust::xxh3::xxh3_128;

use super::{DECODINGS_MAX, LEN_MAX, LEN_MIN, SHORT_LEN, decode, windows, words::Words};
use owners::spelling::letters::Accents;

/// Length from which a single word also matches several words: `Martin` is not in `mart in`.
pub(super) const SPLIT_LEN_MIN: usize = 9;
/// Logarithms of the numbers of entries in the tables of the filter: 2 MiB and 16 MiB.
const PREFIX_BITS: u32 = 20;
const BLOOM_BITS: u32 = 21;

/// Set of identifiers that can also claim to contain other text.
pub(crate) struct Filter {
    /// For each hash of the first bytes of an identifier, a bit for each length modulo 16. Most words end the search here.
    lengths: Vec<u16>,
    bloom: Vec<u64>,
    pub(super) is_empty: bool,
    /// An identifier has an entry with its accents.
    pub(super) has_accents: bool,
    /// An entry has only [`SHORT_LEN`] bytes.
    pub(super) has_short: bool,
}

/// Identifier in the form that the filter needs.
pub(super) struct Entry {
    pub(super) hash: u128,
    prefix: usize,
    len: usize,
}

/// Part of a text that the filter contains.
pub(super) struct Match {
    pub(super) span: Range<usize>,
    pub(super) hash: u128,
    /// Another reading of the same part has matched before, as `muller` before `mueller`.
    pub(super) is_repeat: bool,
}

impl Entry {
    pub(super) fn new(bytes: &[u8], is_split: bool) -> Self {
        Self {
            hash: hash(bytes, is_split),
            prefix: if bytes.len() < LEN_MIN {
                0
            } else {
                prefix_slot(bytes)
            },
            len: bytes.len(),
        }
    }
}

impl Filter {
    pub(crate) fn new() -> Self {
        Self {
            lengths: vec![0; 1 << PREFIX_BITS],
            bloom: vec![0; 1 << BLOOM_BITS],
            is_empty: true,
            has_accents: false,
            has_short: false,
        }
    }

    /// Returns the parts of a text that may be identifiers.
    pub(crate) fn spans(&self, text: &str) -> Vec<Range<usize>> {
        let mut spans = Vec::new();
        self.search(text, &mut Words::default(), |found| spans.push(found.span));
        spans
    }

    /// Returns the hash and the text of each part that may be an identifier, also in encodings.
    pub(crate) fn occurrences(&self, text: &str) -> Vec<(u128, String)> {
        let mut found = Vec::new();
        self.add_occurrences(text, DECODINGS_MAX, &mut found);
        found.sort_by_key(|(hash, _)| *hash);
        found.dedup_by_key(|(hash, _)| *hash);
        found
    }

    fn add_occurrences(&self, text: &str, decodings: u32, found: &mut Vec<(u128, String)>) {
        for (window, _) in windows::of(text) {
            self.search(window, &mut Words::default(), |one| {
                found.push((one.hash, window[one.span].to_owned()));
            });
        }
        if decodings > 0 {
            decode::variants(text, &mut |variant| {
                self.add_occurrences(variant, decodings - 1, found)
            });
        }
    }

    pub(super) fn insert(&mut self, &Entry { hash, prefix, len }: &Entry) {
        self.is_empty = false;
        match len {
            SHORT_LEN => self.has_short = true,
            _ => self.lengths[prefix] |= 1 << (len % 16),
        }
        let (slot, bits) = bloom_bits(hash);
        self.bloom[slot] |= bits;
    }

    /// Passes the matches in each reading of a text to `visit`. `words` is only a buffer.
    pub(super) fn search(&self, text: &str, words: &mut Words, mut visit: impl FnMut(Match)) {
        words.read(text, Accents::Dropped);
        let mut others = words
            .other_readings()
            .filter(|accents| *accents != Accents::Kept || self.has_accents)
            .peekable();
        let (has_others, mut seen) = (others.peek().is_some(), BTreeSet::new());
        let mut report = |span: Range<usize>, hash| {
            let is_repeat = has_others && !seen.insert((span.start, span.end));
            visit(Match {
                span,
                hash,
                is_repeat,
            });
        };
        self.matches(words, &mut report);
        if self.has_short {
            self.short_matches(text, words, &mut report);
        }
        for accents in others {
            words.read(text, accents);
            self.matches(words, &mut report);
        }
    }

    fn contains(&self, hash: u128) -> bool {
        let (slot, bits) = bloom_bits(hash);
        self.bloom[slot] & bits == bits
    }

    /// Finds `CHLOE` for `Chloé`. So few letters appear in tokens and binary data by chance, so they must stand alone.
    fn short_matches(
        &self,
        text: &str,
        Words { bytes, words, .. }: &Words,
        mut visit: impl FnMut(Range<usize>, u128),
    ) {
        let is_gap = |c: char| c.is_whitespace() || ",.;:!?\"'’()«»".contains(c);
        for word in words.iter().filter(|word| word.reduced.len() == SHORT_LEN) {
            let (span, hash) = (
                word.original.clone(),
                hash(&bytes[word.reduced.clone()], false),
            );
            if text[..span.start].chars().next_back().is_none_or(is_gap)
                && text[span.end..].chars().next().is_none_or(is_gap)
                && self.contains(hash)
            {
                visit(span, hash);
            }
        }
    }

    fn matches(
        &self,
        Words { bytes, words, .. }: &Words,
        mut visit: impl FnMut(Range<usize>, u128),
    ) {
        for (position, first) in words.iter().enumerate() {
            let rest = &bytes[first.reduced.start..];
            let lengths = if rest.len() < LEN_MIN {
                return;
            } else {
                self.lengths[prefix_slot(rest)]
            };
            for (further, last) in words[position..]
                .iter()
                .enumerate()
                .take_while(|_| lengths != 0)
            {
                let len = (last.reduced.end - first.reduced.start).min(LEN_MAX);
                if len >= LEN_MIN && lengths >> (len % 16) & 1 == 1 {
                    let hash = hash(&rest[..len], further > 0);
                    if self.contains(hash) {
                        visit(first.original.start..last.original.end, hash);
                    }
                }
                if len == LEN_MAX {
                    break;
                }
            }
        }
    }
}

fn prefix_slot(bytes: &[u8]) -> usize {
    let prefix = bytes[..LEN_MIN]
        .iter()
        .fold(0, |prefix, byte| prefix << 8 | u64::from(*byte));
    (prefix.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - PREFIX_BITS)) as usize
}

fn bloom_bits(hash: u128) -> (usize, u64) {
    (
        (hash >> (128 - BLOOM_BITS)) as usize,
        (0..6).fold(0, |bits, part| bits | 1 << (hash as u64 >> (6 * part) & 63)),
    )
}

fn hash(bytes: &[u8], is_split: bool) -> u128 {
    let hash = xxh3_128(bytes);
    if is_split && bytes.len() < SPLIT_LEN_MIN {
        !hash
    } else {
        hash
    }
}
