//! Hashes the identifiers in a batch of rows.

use std::collections::HashSet;

use super::{
    DIGITS_MIN, LEN_MAX, LEN_MIN, Place, SHORT_LEN,
    filter::{Entry, SPLIT_LEN_MIN},
    is_timestamp, windows,
    words::Words,
};
use owners::spelling::letters::{Accents, composed};

/// Values that are no identifiers, reduced to their words.
#[derive(Default)]
pub(crate) struct Ignored(HashSet<Vec<u8>>);

impl Ignored {
    pub(crate) fn new(texts: &[String]) -> Self {
        let (mut words, mut reduced) = (Words::default(), HashSet::new());
        for text in texts {
            for accents in [Accents::Dropped, Accents::Expanded] {
                words.read(&composed(text), accents);
                reduced.insert(words.bytes.clone());
            }
        }
        Self(reduced)
    }
}

#[derive(Default)]
pub(crate) struct Collector {
    words: Words,
    pub(super) entries: Vec<(Entry, Place)>,
    /// Number of identifiers. Some have several entries.
    pub(super) count: u64,
    /// An identifier has an entry with its accents.
    pub(super) has_accents: bool,
    pub(super) too_short: Vec<Place>,
}

impl Collector {
    pub(crate) fn add(&mut self, text: &str, place: Place, ignored: &Ignored) {
        // Only the first words count.
        let text = match text.len() > windows::CORE_LEN {
            true => {
                let words = text.trim_start_matches(|c: char| !c.is_alphanumeric());
                windows::of(words).next().map_or("", |(window, _)| window)
            }
            false => text,
        };
        let text = &composed(text);
        self.words.read(text, Accents::Dropped);
        let Words { bytes, words, .. } = &self.words;
        if words.is_empty() || is_timestamp(text) || ignored.0.contains(bytes) {
            return;
        }
        let is_short = words.len() == 1
            && bytes.len() == SHORT_LEN
            && bytes.iter().all(u8::is_ascii_lowercase);
        let short = (is_short && !text.is_ascii()).then(|| Entry::new(bytes, false));
        let before = self.entries.len();
        self.add_reading(text, place);
        for accents in self.words.other_readings() {
            self.words.read(text, accents);
            self.has_accents |= accents == Accents::Kept;
            self.add_reading(text, place);
        }
        if self.entries.len() == before {
            return self.too_short.push(place);
        }
        self.count += 1;
        self.entries.extend(short.map(|entry| (entry, place)));
    }

    /// Adds the present words, unless they are too short.
    fn add_reading(&mut self, text: &str, place: Place) {
        let Words { bytes, words, .. } = &self.words;
        let Some((first, last)) = words.first().zip(words.last()) else {
            return;
        };
        let bytes =
            &bytes[first.reduced.start..last.reduced.end.min(first.reduced.start + LEN_MAX)];
        let is_number = || bytes.iter().all(u8::is_ascii_digit) || text.parse::<f64>().is_ok();
        if bytes.len() < LEN_MIN || (bytes.len() < DIGITS_MIN && is_number()) {
            return;
        }
        self.entries.push((Entry::new(bytes, false), place));
        if words.len() > 1 && bytes.len() < SPLIT_LEN_MIN {
            self.entries.push((Entry::new(bytes, true), place));
        }
    }
}
