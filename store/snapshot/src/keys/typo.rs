//! Finds the typing error in an age key, by trying all small corrections against its Bech32 checksum.

use bech32::{Bech32, primitives::decode::CheckedHrpstring};
use zeroize::Zeroizing;

const ALPHABET: &str = "qpzry9x8gf2tvdw0s3jn54khce6mua7l";
const PREFIXES: [&str; 4] = ["age-secret-key-1", "age-secret-key-pq-1", "age1pq1", "age1"];
/// A shorter text is no attempt to type a key.
const LEN_MIN: usize = 50;
/// Maximum length of a key in which an error is searched. In much longer ones, several corrections fit the checksum.
const SEARCH_LEN_MAX: usize = 128;

/// Typing error in a key. Positions count from 1. It contains no character of the key, which may be secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Typo {
    #[error("character {0} of the key is wrong")]
    Wrong(usize),
    #[error("characters {0} and {next} of the key are swapped", next = .0 + 1)]
    Swapped(usize),
    #[error("character {0} of the key is missing")]
    Missing(usize),
    #[error("character {0} of the key is one too many")]
    Extra(usize),
    #[error("the checksum of the key fails, but cannot tell at which characters")]
    Unknown,
}

impl Typo {
    /// Advice for the user.
    pub(crate) const HINT: &str =
        "compare the key with the original; after its prefix, it never contains 1, b, i or o";

    /// Returns `None` if the text does not look like a key, or if its checksum is right.
    pub(crate) fn find(text: &str) -> Option<Self> {
        let key = Zeroizing::new(text.to_ascii_lowercase());
        let start = PREFIXES
            .iter()
            .find(|prefix| key.starts_with(**prefix))?
            .len();
        if key.len() < LEN_MIN || is_valid(&key) {
            return None;
        }
        let invalid = key[start..].find(|c| !ALPHABET.contains(c));
        let is_searched = key.is_ascii() && key.len() <= SEARCH_LEN_MAX;
        let found = is_searched.then(|| (start..=key.len()).find_map(|at| Self::at(&key, at)));
        let invalid = invalid.map(|at| Self::Wrong(start + at + 1));
        Some(found.flatten().or(invalid).unwrap_or(Self::Unknown))
    }

    /// Returns the error at an offset, if one correction there makes the key valid.
    fn at(key: &str, at: usize) -> Option<Self> {
        let fits = |removed: usize, inserted: [&str; 2]| {
            let corrected =
                |rest| Zeroizing::new([&key[..at], inserted[0], inserted[1], rest].concat());
            key.get(at + removed..)
                .is_some_and(|rest| is_valid(&corrected(rest)))
        };
        let any_fits = |removed| (0..ALPHABET.len()).any(|n| fits(removed, [&ALPHABET[n..=n], ""]));
        let letter = |at: usize| key.get(at..=at).unwrap_or_default();
        if any_fits(1) {
            Some(Self::Wrong(at + 1))
        } else if fits(2, [letter(at + 1), letter(at)]) {
            Some(Self::Swapped(at + 1))
        } else if any_fits(0) {
            Some(Self::Missing(at + 1))
        } else {
            fits(1, ["", ""]).then_some(Self::Extra(at + 1))
        }
    }
}

fn is_valid(key: &str) -> bool {
    CheckedHrpstring::new::<Bech32>(key).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";

    #[test]
    fn finds_a_wrong_character_at_every_position() {
        for at in 4..KEY.len() {
            for wrong in ["c", "1", "O", "é"] {
                let typed = [&KEY[..at], wrong, &KEY[at + 1..]].concat();
                assert_eq!(Typo::find(&typed), Some(Typo::Wrong(at + 1)), "{typed}");
            }
        }
    }

    #[test]
    fn tells_kinds_of_errors_apart() {
        for (typed, typo) in [
            ("zvky", None),
            ("zkvy", Some(Typo::Swapped(6))),
            ("zky", Some(Typo::Missing(6))),
            ("zv ky", Some(Typo::Extra(7))),
            ("cvkc", Some(Typo::Unknown)),
        ] {
            assert_eq!(Typo::find(&KEY.replace("zvky", typed)), typo, "{typed}");
        }
        assert_eq!(Typo::find("age1.txt"), None);
    }
}
