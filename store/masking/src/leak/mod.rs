//! The leak check: searches a copy for the identifiers of the original, in bounded memory.
//!
//! The first pass adds each identifier to a Bloom filter, and its keyed hash to a temporary file. The second pass looks up each
//! sequence of words of the copy in the filter. At the end, sorting tells real matches from those of the filter.

mod ascii;
mod collect;
mod decode;
mod filter;
mod windows;
mod words;

use std::collections::{BTreeMap, BTreeSet};

use aes::{
    Aes256Dec, Aes256Enc, Block,
    cipher::{BlockDecrypt, BlockEncrypt, KeyInit},
};
use serde::Serialize;

use self::words::Words;
pub(crate) use self::{
    collect::{Collector, Ignored},
    filter::Filter,
};
use owners::{
    PrivacyError,
    schema::starts_with_date,
    sort::{RecordFile, Sorter, random_key},
    spelling::letters::is_accent,
    subset::RowSet,
};

/// Minimum length in bytes of an identifier, and of one that has only digits. Shorter ones appear everywhere by chance.
const LEN_MIN: usize = 6;
const DIGITS_MIN: usize = 9;
/// Length of a word such as `Chloé` without its accent. With it, the word is long enough.
const SHORT_LEN: usize = 5;
/// Number of bytes of a longer identifier that the search compares.
const LEN_MAX: usize = 64;
/// Maximum number of encodings inside each other.
const DECODINGS_MAX: u32 = 3;
/// Flag in the records of occurrences, which sorts them after their identifier.
const OCCURRENCE: u64 = 1 << 63;
/// Flag in the records of occurrences that another record counts already.
const REPEAT: u64 = 1 << 62;
/// Number of bits for the row in a record. The place has the bits above.
const ROW_BITS: u32 = 40;
/// Size of [`LeakCheck::suspected`].
const SUSPECTED_BITS: u64 = 1 << 20;

/// Result of a leak check that found nothing.
#[derive(Clone, Debug, Default, Serialize)]
pub struct LeakSummary {
    /// Number of values that were searched for, with repetitions.
    pub identifiers: u64,
    /// Number of values that were too short to search for, by column.
    pub too_short: BTreeMap<String, u64>,
    /// Columns with `allow-identifiers`.
    pub not_searched: BTreeSet<String>,
}

/// Returns true for a date with a time. It identifies nobody, and its digits equal those of other values by chance.
fn is_timestamp(text: &str) -> bool {
    starts_with_date(text)
        && text.len() <= 35
        && text.get(13..14) == Some(":")
        && text.bytes().all(|byte| {
            matches!(
                byte,
                b'0'..=b'9' | b' ' | b':' | b'.' | b'+' | b'-' | b'T' | b'Z'
            )
        })
}

/// A column or another part of a database, as a position in the names of a [`LeakCheck`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place(usize);

/// Text that the filter contains.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Suspect {
    hash: u128,
    is_repeat: bool,
    place: Place,
    /// Position in the table from 1, or 0 outside of tables.
    row: u64,
}

/// Occurrence of an identifier in the copy.
pub(crate) struct Leak<'a> {
    pub(crate) hash: u128,
    pub(crate) place: Place,
    /// Columns that hide the identifier.
    pub(crate) origins: &'a [Place],
    row: u64,
    is_repeat: bool,
}

/// Searches texts in one thread.
pub(crate) struct Searcher<'a> {
    filter: &'a Filter,
    words: Words,
    pub(crate) suspects: Vec<Suspect>,
}

impl<'a> Searcher<'a> {
    pub(crate) fn new(filter: &'a Filter) -> Self {
        Self {
            filter,
            words: Words::default(),
            suspects: Vec::new(),
        }
    }

    pub(crate) fn search(&mut self, text: &str, place: Place, row: u64) {
        self.search_start(text, text.len(), place, row);
    }

    /// Searches a text for the identifiers that lie within its first `len` bytes.
    pub(crate) fn search_start(&mut self, text: &str, len: usize, place: Place, row: u64) {
        let is_short_number =
            text.len() < DIGITS_MIN && text.bytes().all(|byte| byte.is_ascii_digit());
        if self.filter.is_empty || is_short_number || is_timestamp(text) {
            return;
        }
        let mut hashes = Vec::new();
        self.collect(&text[..len], DECODINGS_MAX, &mut hashes);
        if len < text.len() && !hashes.is_empty() {
            // The cut can make a word of the start of a longer one.
            let mut in_whole = Vec::new();
            self.collect(text, DECODINGS_MAX, &mut in_whole);
            hashes.retain(|(hash, _)| in_whole.iter().any(|(other, _)| other == hash));
        }
        self.add(hashes, place, row);
    }

    /// Searches a part of a file, whose encoding is unknown.
    pub(crate) fn search_bytes(&mut self, bytes: &[u8], place: Place) {
        let mut hashes = Vec::new();
        if !self.filter.is_empty {
            decode::texts(bytes, &mut |text| {
                self.collect(text, DECODINGS_MAX, &mut hashes)
            });
        }
        self.add(hashes, place, 0);
    }

    /// Searches a name in SQL. A single word is no sign of a leak: somebody is called Street, and so is a column.
    pub(crate) fn search_name(&mut self, name: &str, place: Place) {
        let mut hashes = Vec::new();
        self.filter.search(name, &mut self.words, |found| {
            if !name[found.span]
                .chars()
                .all(|c| c.is_alphabetic() || is_accent(c))
            {
                hashes.push((found.hash, found.is_repeat));
            }
        });
        self.add(hashes, place, 0);
    }

    fn collect(&mut self, text: &str, decodings: u32, hashes: &mut Vec<(u128, bool)>) {
        if text.len()
            < if self.filter.has_short {
                SHORT_LEN
            } else {
                LEN_MIN
            }
        {
            return;
        }
        for (window, core) in windows::of(text) {
            let mut found = Vec::new();
            self.filter.search(window, &mut self.words, |one| {
                if core.contains(&one.span.start) {
                    found.push((one.hash, one.is_repeat));
                }
            });
            found.sort_unstable();
            found.dedup();
            hashes.append(&mut found);
        }
        if decodings > 0 {
            decode::variants(text, &mut |variant| {
                self.collect(variant, decodings - 1, hashes)
            });
        }
    }

    fn add(&mut self, mut hashes: Vec<(u128, bool)>, place: Place, row: u64) {
        hashes.sort_unstable();
        hashes.dedup_by_key(|(hash, _)| *hash);
        let suspect = |(hash, is_repeat)| Suspect {
            hash,
            is_repeat,
            place,
            row,
        };
        self.suspects.extend(hashes.into_iter().map(suspect));
    }
}

/// Exact record of identifiers and suspects.
pub(crate) struct LeakCheck {
    /// Encrypts hashes before they reach the temporary file.
    cipher: Aes256Enc,
    identifiers: RecordFile<3>,
    count: u64,
    suspects: Sorter<3>,
    /// Low bits of the hashes of the suspects. Only identifiers with the same bits need sorting.
    suspected: RowSet,
    /// Name of each place, with its number of values that are too short.
    places: Vec<(String, u64)>,
}

impl LeakCheck {
    pub(crate) fn new() -> Result<Self, PrivacyError> {
        Ok(Self {
            cipher: Aes256Enc::new((&*random_key()?).into()),
            identifiers: RecordFile::default(),
            count: 0,
            suspects: Sorter::default(),
            suspected: RowSet::default(),
            places: Vec::new(),
        })
    }

    pub(crate) fn place(&mut self, name: String) -> Place {
        self.places.push((name, 0));
        Place(self.places.len() - 1)
    }

    pub(crate) fn add_identifiers(
        &mut self,
        found: &Collector,
        filter: &mut Filter,
    ) -> Result<(), PrivacyError> {
        self.count += found.count;
        filter.has_accents |= found.has_accents;
        found
            .too_short
            .iter()
            .for_each(|place| self.places[place.0].1 += 1);
        found
            .entries
            .iter()
            .for_each(|(entry, _)| filter.insert(entry));
        // The cipher is several times faster with many blocks at once.
        let mut hashes: Vec<Block> = found
            .entries
            .iter()
            .map(|(entry, _)| entry.hash.to_le_bytes().into())
            .collect();
        self.cipher.encrypt_blocks(&mut hashes);
        let records: Vec<_> = hashes
            .into_iter()
            .zip(&found.entries)
            .map(|(hash, (_, place))| record(hash, *place, 0))
            .collect();
        Ok(self.identifiers.append(&records)?)
    }

    pub(crate) fn add_suspects(&mut self, suspects: &mut Vec<Suspect>) -> Result<(), PrivacyError> {
        for suspect in suspects.drain(..) {
            let mut hash = suspect.hash.to_le_bytes().into();
            self.cipher.encrypt_block(&mut hash);
            let flags = OCCURRENCE | if suspect.is_repeat { REPEAT } else { 0 };
            let record = record(hash, suspect.place, flags | suspect.row);
            self.suspected.insert(record[0] % SUSPECTED_BITS);
            self.suspects.push(record)?;
        }
        Ok(())
    }

    pub(crate) fn name(&self, place: Place) -> &str {
        &self.places[place.0].0
    }

    /// Compares the suspects with the identifiers, and passes each real match to `visit`.
    pub(crate) fn matches(&mut self, mut visit: impl FnMut(Leak<'_>)) -> Result<(), PrivacyError> {
        let mut records = std::mem::take(&mut self.suspects);
        if self.suspected.first_from(0).is_none() {
            return Ok(());
        }
        for part in self.identifiers.parts() {
            part?
                .into_iter()
                .filter(|record| self.suspected.contains(record[0] % SUSPECTED_BITS))
                .try_for_each(|record| records.push(record))?;
        }
        let (cipher, mut identifier, mut origins) =
            (Aes256Dec::from(&self.cipher), None, Vec::new());
        records.drain(|[low, high, word]| {
            let place = Place(((word & !(OCCURRENCE | REPEAT)) >> ROW_BITS) as usize);
            if word & OCCURRENCE == 0 {
                if identifier.replace([low, high]) != Some([low, high]) {
                    origins.clear();
                }
                origins.extend((origins.last() != Some(&place)).then_some(place));
            } else if identifier == Some([low, high]) {
                let mut hash = (u128::from(high) << 64 | u128::from(low))
                    .to_le_bytes()
                    .into();
                cipher.decrypt_block(&mut hash);
                visit(Leak {
                    hash: u128::from_le_bytes(hash.into()),
                    place,
                    origins: &origins,
                    row: word % (1 << ROW_BITS),
                    is_repeat: word & REPEAT != 0,
                });
            }
            Ok(())
        })
    }

    /// Fails if the copy contains an identifier.
    pub(crate) fn finish(&mut self) -> Result<LeakSummary, PrivacyError> {
        // For each place and origin: the number of occurrences, and the first row.
        let mut leaks: BTreeMap<(String, String), (u64, u64)> = BTreeMap::new();
        let names: Vec<String> = self.places.iter().map(|(name, _)| name.clone()).collect();
        self.matches(|leak| {
            let origin = leak.origins[leak.origins.len() - 1];
            let pair = (names[leak.place.0].clone(), names[origin.0].clone());
            let (count, first) = leaks.entry(pair).or_insert((0, leak.row));
            (*count, *first) = (*count + u64::from(!leak.is_repeat), leak.row.min(*first));
        })?;
        if !leaks.is_empty() {
            // A repeat can follow a match that was none.
            leaks
                .values_mut()
                .for_each(|(count, _)| *count = 1.max(*count));
            let describe =
                |((place, origin), (count, row)): (&(String, String), &(u64, u64))| match row {
                    0 => format!("{place}: {count} of {origin}"),
                    _ => format!("{place}: {count} of {origin}, first in row {row}"),
                };
            return Err(PrivacyError::Leak {
                count: leaks.values().map(|(count, _)| count).sum(),
                places: leaks.iter().map(describe).collect(),
            });
        }
        let mut summary = LeakSummary {
            identifiers: self.count,
            ..LeakSummary::default()
        };
        for (name, count) in self.places.iter().filter(|(_, count)| *count > 0) {
            *summary.too_short.entry(name.clone()).or_default() += count;
        }
        Ok(summary)
    }
}

fn record(encrypted_hash: Block, place: Place, flag_and_row: u64) -> [u64; 3] {
    let hash = u128::from_le_bytes(encrypted_hash.into());
    [
        hash as u64,
        (hash >> 64) as u64,
        (place.0 as u64) << ROW_BITS | flag_and_row,
    ]
}

/// Returns true if the leak check finds an identifier in a text.
pub fn finds(identifier: &str, text: &str) -> Result<bool, PrivacyError> {
    let (mut check, mut filter) = (LeakCheck::new()?, Filter::new());
    let place = check.place(String::new());
    let mut collector = Collector::default();
    collector.add(identifier, place, &Ignored::default());
    check.add_identifiers(&collector, &mut filter)?;
    let mut searcher = Searcher::new(&filter);
    searcher.search(text, place, 0);
    check.add_suspects(&mut searcher.suspects)?;
    Ok(matches!(check.finish(), Err(PrivacyError::Leak { .. })))
}

#[cfg(test)]
mod tests {
    use super::finds;

    #[test]
    fn finds_identifiers_in_other_spellings_and_encodings() {
        for (identifier, text) in [
            ("ann@mail.test", "Write to <ANN@Mail.Test>."),
            ("ann@mail.test", r#"{"to":"Hi\nann\u0040mail.test"}"#),
            ("ann@mail.test", "/?next=%2F%3Fu%3Dann%2540mail.test"),
            ("ann@mail.test", "ann&#64;mail&#x2e;test"),
            ("ann@mail.test", "https://x.test/u/YW5uQG1haWwudGVzdA=="),
            ("Dupont", "\\x4400750070006f006e007400"),
            ("Dupont", "cv_JeanDupont2024.pdf"),
            ("O'Brien", "obrien"),
            ("Müller", "MÜLLER"),
            ("Müller", "Mu\u{308}ller"),
            ("Mu\u{308}ller", "Müller"),
            ("Bérénice Lefèvre", "appeler BERENICE LEFEVRE"),
            ("Chloé", "vu CHLOE, hier"),
            ("Chloé", "cv_Chloé.pdf"),
            ("Bérénice", "B&eacute;r&eacute;nice"),
            ("Bérénice", "?q=B%E9r%E9nice"),
            ("Berenice", r#"{"a":"B\u00e9re\u0301nice"}"#),
            ("Lefèvre", "Le\u{ad}fèvre"),
            ("山田太郎", "こちらは山田太郎です"),
            ("06 12 34 56 78", "7,06.12.34.56.78"),
            ("10.1.2.3", "from 10.1.2.3:80"),
        ] {
            assert!(finds(identifier, text).unwrap(), "{text}");
        }
    }

    #[test]
    fn finds_each_spelling_of_a_name_by_each_other() {
        for spellings in [
            &[
                "Hélène",
                "He\u{301}le\u{300}ne",
                "HÉLÈNE",
                "HELENE",
                "helene",
            ][..],
            &["Lebœuf", "LEBŒUF", "Leboeuf"],
            &["Lætitia", "Laetitia"],
            &["Meißner", "MEIßNER", "MEIẞNER", "Meissner"],
            &["Müller", "Mu\u{308}ller", "MUELLER"],
            &["Müller", "Muller"],
            &["Jürgen Müller", "Jürgen Mueller", "JUERGEN MUELLER"],
            &["Łukasz", "Lukasz"],
            &["Griﬃth", "Griffith"],
            &["N'Diaye", "N’Diaye", "NʼDiaye"],
            &["Jean-Luc", "Jean\u{2011}Luc", "Jean\u{a0}Luc"],
            &["06 39 98 00 01", "06\u{202f}39\u{202f}98\u{a0}00\u{a0}01"],
        ] {
            for identifier in spellings {
                for spelling in spellings {
                    let text = format!("voir {spelling}.");
                    assert!(finds(identifier, &text).unwrap(), "{identifier}: {text}");
                }
            }
        }
    }

    #[test]
    fn ignores_the_same_characters_inside_other_values() {
        for (identifier, text) in [
            ("Martin", "Martinique"),
            ("Bernard", "Bernardé"),
            ("Chloé", "9xChloe4Q"),
            ("Manuel", "Manul"),
            ("Martin", "a mart in town"),
            ("0612101530", "at 2026-06-12 10:15:30"),
            ("123456789", "1234567.89"),
            ("123456789", "ab123456789cdef0"),
            ("10.1.2.3", "10.1.2.34"),
        ] {
            assert!(!finds(identifier, text).unwrap(), "{text}");
        }
    }
}
