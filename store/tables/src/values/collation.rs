//! Reduces the texts that a collation considers equal to one. In doubt, two letters stay different: they could name two tenants.

use unicode_normalization::UnicodeNormalization;

use super::Folding;

impl Folding {
    #[must_use]
    pub fn apply(self, text: &str) -> String {
        let mut folded = String::with_capacity(text.len());
        for letter in text.chars() {
            if let Some((_, equal)) = self.exceptions.iter().find(|(own, _)| *own == letter) {
                folded.push_str(equal);
            } else if Self::knows(letter) {
                let lower = letter.to_lowercase().next().unwrap_or(letter);
                let is_bare = self.ignores_accents && !self.accented.contains(lower);
                folded.push(lower.nfd().next().filter(|_| is_bare).unwrap_or(lower));
            } else {
                folded.push(letter.to_ascii_lowercase());
            }
        }
        folded
    }

    /// Returns true for the letters outside of ASCII whose case and accents all collations know.
    #[must_use]
    pub fn knows(letter: char) -> bool {
        letter.is_alphabetic()
            && matches!(
                u32::from(letter),
                0xc0..=0x12f | 0x131..=0x17f | 0x1a0 | 0x1a1 | 0x1af | 0x1b0 | 0x218..=0x21b | 0x386..=0x3ce | 0x400..=0x45f | 0x490 | 0x491 | 0x1e00..=0x1e95 | 0x1ea0..=0x1ef9
            )
    }
}
