//! Equality and order of texts. The tables of a collation are on its server, so only the rules that all of a family share apply.

use std::{borrow::Cow, cmp::Ordering};

use tables::{rows::Failure, values::Folding};
use unicode_normalization::{UnicodeNormalization, char::is_combining_mark};

use super::{
    row::{Doubt, Row},
    term::Term,
};

#[derive(Clone, Copy, Default)]
pub(crate) struct Collation {
    pub(crate) strength: Strength,
    /// Decides between collations of the same strength. The highest wins.
    pub(crate) rank: u8,
    pub(crate) order: Order,
    pub(crate) folding: Option<Folding>,
    pub(crate) equality: Equality,
    pub(crate) padding: Padding,
    pub(crate) casing: Casing,
    /// Number of bytes of each character, unless the server stores UTF-8.
    pub(crate) width: Option<usize>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Strength {
    #[default]
    Default,
    Column,
    Explicit,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Order {
    #[default]
    Bytes,
    /// The codes of the letters in upper case.
    Capitals,
    /// Punctuation, digits, and the alphabet.
    Alphabet,
    /// The alphabet, with or without punctuation.
    Dictionary,
    /// Bytes, or a dictionary.
    Unknown,
    /// The alphabet of a language, in which even the letters of ASCII can move.
    Tailored,
}

/// Texts that can be equal although their folded forms differ.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Equality {
    #[default]
    Exact,
    /// Texts with characters that [`Folding`] does not know.
    RareLetters,
    /// Texts with characters outside of ASCII.
    Accents,
    /// Texts that differ only in case, accents or punctuation.
    Unknown,
}

/// Way in which `lower` and `upper` change letters.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Casing {
    /// Only the letters of ASCII have a case.
    Ascii,
    /// Each letter becomes one letter.
    #[default]
    Simple,
    /// `ß` can also become `SS`.
    Unknown,
    /// `I` and `i` are different letters.
    Turkish,
}

/// Meaning of the spaces at the end of a text.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Padding {
    #[default]
    Counts,
    Ignored,
    Unknown,
}

impl Collation {
    pub(crate) fn strongest(terms: &[Term]) -> Self {
        let all = terms.iter().rev().map(|term| term.collation);
        all.max_by_key(|collation| (collation.strength, collation.rank))
            .unwrap_or_default()
    }

    pub(super) fn are_equal(&self, texts: [&str; 2], row: &Row<'_>) -> bool {
        let texts = self.unpadded(texts, row);
        if self.fold(texts[0]) == self.fold(texts[1]) {
            return true;
        }
        let may_be = self.is_unsure(texts) && self.skeleton(texts[0]) == self.skeleton(texts[1]);
        row.one_of(Doubt::Letters, [false, may_be, may_be])
    }

    pub(super) fn order(&self, texts: [&str; 2], row: &Row<'_>) -> Result<Ordering, Failure> {
        if self.are_equal(texts, row) {
            return Ok(Ordering::Equal);
        }
        let mut folded = self.unpadded(texts, row).map(|text| self.fold(text));
        if self.padding == Padding::Ignored {
            // A tab comes before the spaces that fill the shorter text.
            let len = folded[0].len().max(folded[1].len());
            folded = folded
                .map(|text| Cow::Owned(format!("{text}{}", " ".repeat(len + 1 - text.len()))));
        }
        let texts = [&*folded[0], &*folded[1]];
        let bytes = texts[0].cmp(texts[1]);
        let alphabet = || self.alphabetical(texts, |_| true);
        let dictionary = || self.alphabetical(texts, char::is_alphanumeric);
        let known = match self.order {
            Order::Bytes => Some(bytes),
            Order::Capitals | Order::Tailored => self.first_difference(texts.map(str::chars)),
            // A letter that keeps its accent here has a place of its own.
            Order::Alphabet if self.folding.is_some_and(|folding| folding.ignores_accents) => {
                self.first_difference(texts.map(str::chars))
            }
            Order::Alphabet => alphabet(),
            Order::Dictionary => row.one_of(Doubt::Order, [alphabet(), alphabet(), dictionary()]),
            Order::Unknown => row.one_of(Doubt::Order, [Some(bytes), alphabet(), dictionary()]),
        };
        known.map_or_else(|| row.guess(bytes, Doubt::Order.failure()), Ok)
    }

    pub(crate) fn fold<'t>(&self, text: &'t str) -> Cow<'t, str> {
        self.folding
            .map_or(text.into(), |folding| folding.apply(text).into())
    }

    /// Returns true if the server may take letters of these texts for equal that [`Collation::fold`] keeps apart.
    pub(crate) fn is_unsure(&self, texts: [&str; 2]) -> bool {
        let mut letters = texts
            .iter()
            .flat_map(|text| text.chars())
            .filter(|letter| !(' '..='~').contains(letter));
        match self.equality {
            Equality::Exact => false,
            Equality::RareLetters => letters.any(|letter| !Folding::knows(letter)),
            Equality::Accents => letters.next().is_some(),
            Equality::Unknown => true,
        }
    }

    /// Returns the same text for all that any collation of the family may take for equal.
    pub(crate) fn skeleton(&self, text: &str) -> String {
        let letters = bare(text).filter_map(|letter| match letter {
            '\0'..='\x08'
            | '\x0e'..='\x1f'
            | '\x7f'..='\u{9f}'
            | '\u{ad}'
            | '\u{640}'
            | '\u{200b}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}'
            | '\u{feff}' => None,
            _ if self.equality == Equality::Unknown
                && (letter == '0' || !letter.is_alphanumeric()) =>
            {
                None
            }
            'ァ'..='ヶ' => char::from_u32(u32::from(letter) - 0x60),
            '\u{10000}'.. => Some(char::REPLACEMENT_CHARACTER),
            _ => Some(letter),
        });
        let spellings = [
            ("ss", "s"),
            ("ae", "a"),
            ("oe", "o"),
            ("ue", "u"),
            ("aa", "a"),
            ("y", "u"),
        ];
        let text = spellings
            .iter()
            .fold(String::from_iter(letters), |text, (long, short)| {
                text.replace(long, short)
            });
        if self.padding == Padding::Counts {
            text
        } else {
            text.trim_end_matches(' ').to_owned()
        }
    }

    fn unpadded<'t>(&self, texts: [&'t str; 2], row: &Row<'_>) -> [&'t str; 2] {
        let trimmed = texts.map(|text| text.trim_end_matches(' '));
        match self.padding {
            Padding::Counts => texts,
            Padding::Ignored => trimmed,
            Padding::Unknown => row.one_of(Doubt::Letters, [texts, texts, trimmed]),
        }
    }

    /// Orders different texts by some of their characters. Case counts only if all else is equal.
    fn alphabetical(&self, texts: [&str; 2], counts: fn(char) -> bool) -> Option<Ordering> {
        match self
            .first_difference(texts.map(|text| bare(text).filter(move |letter| counts(*letter))))?
        {
            Ordering::Equal if texts[0].eq_ignore_ascii_case(texts[1]) => {
                Some(texts[1].cmp(texts[0]))
            }
            Ordering::Equal if texts[0].starts_with(texts[1]) || texts[1].starts_with(texts[0]) => {
                Some(texts[0].cmp(texts[1]))
            }
            Ordering::Equal => None,
            decided => Some(decided),
        }
    }

    fn first_difference(
        &self,
        [mut left, mut right]: [impl Iterator<Item = char>; 2],
    ) -> Option<Ordering> {
        loop {
            match [left.next(), right.next()] {
                [Some(one), Some(other)] if one == other => {}
                [Some(one), Some(other)] => return self.order_letters([one, other]),
                [one, other] => return Some(one.cmp(&other)),
            }
        }
    }

    fn order_letters(&self, pair: [char; 2]) -> Option<Ordering> {
        if self.order == Order::Capitals && pair.iter().all(char::is_ascii) {
            return Some(
                pair[0]
                    .to_ascii_uppercase()
                    .cmp(&pair[1].to_ascii_uppercase()),
            );
        }
        let is_plain = self.order != Order::Tailored;
        // Characters with the same weight have an unknown order.
        let weight = |letter: char| match letter {
            '\t'..='\r' => Some((0, ' ')),
            ' ' => Some((1, ' ')),
            _ if letter.is_ascii_punctuation() && is_plain && self.order != Order::Capitals => {
                Some((2, ' '))
            }
            '0'..='9' if self.equality != Equality::Unknown => Some((3, letter)),
            'a'..='z' if is_plain => Some((4, letter)),
            // These scripts come after the Latin one.
            '\u{370}'..'\u{1d00}' | '\u{3040}'..'\u{a000}' | '\u{ac00}'..'\u{d7a4}'
                if is_plain && letter.is_alphabetic() =>
            {
                Some((5, ' '))
            }
            _ if letter.is_alphanumeric() && pair.contains(&' ') => Some((5, ' ')),
            _ => None,
        };
        if is_plain
            && pair
                .iter()
                .all(|letter| matches!(letter, 'α'..='ω' | 'а'..='я'))
        {
            return Some(pair[0].cmp(&pair[1]));
        }
        Some(weight(pair[0])?.cmp(&weight(pair[1])?)).filter(|order| order.is_ne())
    }
}

/// Iterates over the letters of a text in lower case and without accents.
fn bare(text: &str) -> impl Iterator<Item = char> {
    let letters = text
        .nfkd()
        .filter(|letter| !is_combining_mark(*letter))
        .flat_map(char::to_lowercase);
    letters.flat_map(|letter| {
        let plain = match letter {
            'ß' => "ss",
            'æ' => "ae",
            'œ' => "oe",
            'ø' => "o",
            'ł' => "l",
            'đ' | 'ð' => "d",
            'ħ' => "h",
            'ς' => "σ",
            _ => "",
        };
        plain.chars().chain(plain.is_empty().then_some(letter))
    })
}
