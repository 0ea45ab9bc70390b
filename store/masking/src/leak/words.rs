//! Reduces text to its words, so that a search ignores case, accents and punctuation: `+33 6 12-34` equals `3361234`.

use std::ops::Range;

use unicode_normalization::char::compose;

use super::ascii::{self, ALPHANUMERIC, DIGIT, HEX, LOWER, UPPER};
use owners::spelling::letters::{
    Accents, ascii_punctuation, expansion, fold_letter, is_accent, is_foldable,
};

/// Byte between words that no identifier spans, unless it has the same break itself.
const BREAK: u8 = b'|';
/// Invisible place at which a line may break inside a word.
const SOFT_HYPHEN: char = '\u{ad}';

/// Letters and digits of a text in lower case, and the places where an identifier can begin and end.
#[derive(Debug, Default)]
pub(super) struct Words {
    pub(super) bytes: Vec<u8>,
    pub(super) words: Vec<Word>,
    has_accents: bool,
    has_umlauts: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Word {
    /// Position in [`Words::bytes`].
    pub(super) reduced: Range<usize>,
    /// Position in the text.
    pub(super) original: Range<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    Digit,
    Lower,
    Upper,
    /// A letter of a script that may have no spaces between words.
    Caseless,
    Other,
}

fn class(c: char) -> Class {
    match c {
        'a'..='z' => Class::Lower,
        '0'..='9' => Class::Digit,
        'A'..='Z' => Class::Upper,
        // Decoded binary data is full of these, and the tables of Unicode are slow.
        char::REPLACEMENT_CHARACTER => Class::Other,
        _ if c.is_ascii() || !c.is_alphanumeric() => Class::Other,
        // Unicode counts some apostrophes and accents as letters.
        _ if is_accent(c) || ascii_punctuation(c).is_some() => Class::Other,
        _ if c.is_lowercase() => Class::Lower,
        _ if c.is_uppercase() => Class::Upper,
        _ => Class::Caseless,
    }
}

impl Words {
    /// Splits a text at punctuation, between letters and digits, and before a capital in `camelCase`.
    pub(super) fn read(&mut self, text: &str, accents: Accents) {
        (self.has_accents, self.has_umlauts) = (false, false);
        self.bytes.clear();
        self.words.clear();
        let (bytes, mut at) = (text.as_bytes(), 0);
        // End of the present group of numbers with dots between them, and the decision on its dots.
        let mut dotted = (0, false);
        while let Some(c) = text[at..].chars().next() {
            if ascii::is(bytes[at], ALPHANUMERIC) || (!c.is_ascii() && class(c) != Class::Other) {
                let start = self.bytes.len();
                let end = self.word(text, at, c, accents);
                self.words.push(Word {
                    reduced: start..self.bytes.len(),
                    original: at..end,
                });
                at = end;
                continue;
            }
            let is_between_digits = || {
                at > 0
                    && bytes[at - 1].is_ascii_digit()
                    && bytes.get(at + 1).is_some_and(u8::is_ascii_digit)
            };
            // Without these breaks, times, lists, fractions and binary data would contain every phone number by chance.
            let is_break = match c {
                ' ' => false,
                ':' | ',' => is_between_digits(),
                '.' if is_between_digits() => {
                    if at >= dotted.0 {
                        dotted = dotted_group(bytes, at);
                    }
                    dotted.1
                }
                _ => c == char::REPLACEMENT_CHARACTER || (c.is_control() && !c.is_whitespace()),
            };
            self.bytes.extend(is_break.then_some(BREAK));
            at += c.len_utf8();
        }
    }

    /// Returns the ways to read the last text that can give other words than [`Accents::Dropped`]. ASCII has none.
    pub(super) fn other_readings(&self) -> impl Iterator<Item = Accents> + use<> {
        let kept = self.has_accents.then_some(Accents::Kept);
        kept.into_iter()
            .chain(self.has_umlauts.then_some(Accents::Expanded))
    }

    /// Appends the word that begins at `start`, and returns its end.
    fn word(&mut self, text: &str, start: usize, first: char, accents: Accents) -> usize {
        let rest = &text.as_bytes()[start..];
        let capitals = ascii::run(rest, UPPER);
        let mut len = match first.is_ascii_digit() {
            true => ascii::run(rest, DIGIT),
            false => capitals + ascii::run(&rest[capitals..], LOWER),
        };
        let continues = |len: usize| {
            rest.get(len)
                .is_some_and(|next| ascii::is(*next, ALPHANUMERIC))
        };
        // The digits in hashes and UUIDs are not numbers of their own.
        if continues(len)
            && self
                .words
                .last()
                .is_none_or(|last| last.original.end < start)
        {
            len = Some(ascii::run(rest, HEX))
                .filter(|digits| !continues(*digits))
                .unwrap_or(len);
        }
        if rest.get(len).is_none_or(u8::is_ascii) {
            // Digits have the bit of lower case too.
            self.bytes
                .extend(rest[..len].iter().map(|byte| byte | 0x20));
            return start + len;
        }
        start + self.word_beyond_ascii(&text[start..], class(first), accents)
    }

    /// Appends the first word of a text, and returns its length.
    fn word_beyond_ascii(&mut self, text: &str, mut previous: Class, accents: Accents) -> usize {
        let mut chars = text.char_indices().peekable();
        while let Some((offset, mut c)) = chars.next() {
            let current = match c {
                SOFT_HYPHEN if accents != Accents::Kept => {
                    self.has_accents = true;
                    continue;
                }
                // Words in capitals often keep this letter.
                'ß' if accents != Accents::Kept && previous == Class::Upper => previous,
                _ => class(c),
            };
            let continues = (current == previous && current != Class::Caseless)
                || (previous, current) == (Class::Upper, Class::Lower);
            if offset > 0 && !continues {
                return offset;
            }
            previous = current;
            while let Some((_, accent)) = chars.next_if(|(_, next)| is_accent(*next)) {
                c = compose(c, accent).unwrap_or(c);
            }
            if c.is_ascii() {
                self.bytes.push(c.to_ascii_lowercase() as u8);
                continue;
            }
            self.has_accents |= is_foldable(c);
            self.has_umlauts |= expansion(c).is_some();
            fold_letter(c, accents, |c| {
                self.bytes
                    .extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes())
            });
        }
        text.len()
    }
}

/// Returns the end of the numbers after a first dot, and true if they belong to a fraction or an IP address.
fn dotted_group(bytes: &[u8], mut at: usize) -> (usize, bool) {
    let mut dots = 0;
    while bytes.get(at) == Some(&b'.') && bytes.get(at + 1).is_some_and(u8::is_ascii_digit) {
        dots += 1;
        at += 1 + bytes[at + 1..]
            .iter()
            .take_while(|byte| byte.is_ascii_digit())
            .count();
    }
    (at, dots == 1 || dots == 3)
}
