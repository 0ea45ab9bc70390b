//! Reduces letters and punctuation to one form, so that `Lefèvre` equals `LEFEVRE`.

use std::borrow::Cow;

use unicode_normalization::{UnicodeNormalization, char::decompose_compatible, is_nfc};

/// Ways to write a letter that is not in ASCII.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Accents {
    /// `Müller` is `muller`, and `Weiß` is `weiss`.
    Dropped,
    /// `Müller` is `müller`.
    Kept,
    /// `Müller` is `mueller`, as in a passport. Other accents are dropped.
    Expanded,
}

/// Returns a text in lower case, without accents, ligatures and typographic punctuation.
pub fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut folded = String::with_capacity(text.len());
    for c in composed(text).chars().filter(|c| !is_accent(*c)) {
        match ascii_punctuation(c) {
            Some(plain) => folded.push(plain),
            None if c.is_alphanumeric() => fold_letter(c, Accents::Dropped, |c| folded.push(c)),
            None => folded.push(c),
        }
    }
    folded
}

/// Passes the letters that stand for a composed letter to `emit`, in lower case.
pub fn fold_letter(letter: char, accents: Accents, mut emit: impl FnMut(char)) {
    for lower in letter.to_lowercase() {
        if accents == Accents::Kept || !is_foldable(lower) {
            emit(lower);
            continue;
        }
        let expanded = expansion(lower).filter(|_| accents == Accents::Expanded);
        match expanded.or_else(|| base_letters(lower)) {
            Some(letters) => letters.chars().for_each(&mut emit),
            None => decompose_compatible(lower, |part| {
                if !is_accent(part) {
                    emit(part);
                }
            }),
        }
    }
}

/// Returns true for the characters of scripts in which people leave out accents. In others, a mark makes another letter.
pub fn is_foldable(c: char) -> bool {
    matches!(c, '\u{80}'..='\u{3ff}' | 'ё' | 'Ё' | '\u{1e00}'..='\u{1fff}' | 'ﬀ'..='ﬆ' | '０'..='ｚ')
}

/// Returns true for an accent that is a character of its own.
pub fn is_accent(c: char) -> bool {
    matches!(c, '\u{300}'..='\u{36f}')
}

/// Returns the two letters that can replace a German or Nordic one.
pub fn expansion(letter: char) -> Option<&'static str> {
    Some(match letter {
        'ä' | 'Ä' => "ae",
        'ö' | 'Ö' | 'ø' | 'Ø' => "oe",
        'ü' | 'Ü' => "ue",
        'å' | 'Å' => "aa",
        _ => return None,
    })
}

/// Replaces the letters that Unicode does not decompose.
fn base_letters(lower: char) -> Option<&'static str> {
    Some(match lower {
        'ß' => "ss",
        'œ' => "oe",
        'æ' => "ae",
        'þ' => "th",
        'ø' => "o",
        'đ' | 'ð' => "d",
        'ł' => "l",
        'ħ' => "h",
        'ı' => "i",
        'ς' => "σ",
        _ => return None,
    })
}

/// Returns the space, the hyphen or the apostrophe that a typographic character stands for.
pub fn ascii_punctuation(c: char) -> Option<char> {
    match c {
        '\u{a0}' | '\u{2000}'..='\u{200a}' | '\u{202f}' => Some(' '),
        '\u{2010}'..='\u{2013}' | '\u{2212}' => Some('-'),
        '‘' | '’' | '´' | '′' | '\u{2b9}' | '\u{2bb}' | '\u{2bc}' => Some('\''),
        _ => None,
    }
}

/// Returns a character as a typewriter has it.
pub fn typed(c: char) -> char {
    ascii_punctuation(c).unwrap_or(c)
}

/// Joins letters with accents that are characters of their own.
pub fn composed(text: &str) -> Cow<'_, str> {
    if text.is_ascii() || is_nfc(text) {
        text.into()
    } else {
        text.nfc().collect()
    }
}

/// Returns a text, and its composed and decomposed forms if they differ. Unicode defines all of them as the same text.
pub fn equivalents(text: &str) -> Vec<Cow<'_, str>> {
    let mut forms = vec![Cow::from(text)];
    if !text.is_ascii() {
        for form in [text.nfc().collect(), text.nfd().collect()] {
            if !forms.contains(&form) {
                forms.push(form);
            }
        }
    }
    forms
}
