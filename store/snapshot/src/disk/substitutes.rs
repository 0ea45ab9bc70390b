//! Other names for the files whose names a file system cannot hold, or cannot tell apart.

use system::names::fits_windows;
use unicode_normalization::UnicodeNormalization;

/// Maximum length in bytes of the part of a name that its substitute keeps.
const STEM_LEN_MAX: usize = 100;
/// Maximum length of an extension that a substitute keeps.
const EXTENSION_LEN_MAX: usize = 10;

/// Returns a name that every file system accepts. It ends with a hash of the original, so that a merge replaces only the
/// result of an earlier restore.
#[must_use]
pub fn substitute(name: &[u8]) -> String {
    let text = String::from_utf8_lossy(name);
    let is_extension = |text: &str| {
        (1..=EXTENSION_LEN_MAX).contains(&text.len())
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric())
    };
    let (stem, extension) = match text.rfind('.') {
        Some(dot @ 1..) if is_extension(&text[dot + 1..]) => text.split_at(dot),
        _ => (&*text, ""),
    };
    let plain = |c: char| match c.is_alphanumeric() || " .-".contains(c) {
        true => c,
        false => '_',
    };
    let kept = stem.char_indices().take_while(|(at, _)| *at < STEM_LEN_MAX);
    let stem: String = kept.map(|(_, c)| plain(c)).collect();
    let name = format!("{stem}~{}{extension}", &blake3::hash(name).to_hex()[..8]);
    if fits_windows(name.as_bytes()) {
        name
    } else {
        // Windows takes `con.a` and all that follows for a device.
        name.replacen('.', "_", 1)
    }
}

/// Returns the path of the text file that stands for a symbolic link where there are none. It holds the target of the link.
#[must_use]
pub fn link_file(path: &[u8]) -> Vec<u8> {
    [path, b".link.txt"].concat()
}

/// Returns the same text for all names that any file system takes for one: with other upper and lower case, or in another form of Unicode.
#[must_use]
pub fn folded(name: &[u8]) -> String {
    let decomposed = String::from_iter(String::from_utf8_lossy(name).nfd());
    // Only the second step joins both forms of a capital sharp S.
    let lower = decomposed.to_lowercase().to_uppercase().to_lowercase();
    lower.nfd().collect()
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn substitutes_fit_windows_and_stay_apart() {
        let long = "é".repeat(300);
        let names = [
            "CON",
            "con",
            "con.txt",
            "con.a.b",
            "nul .tar.gz",
            "LPT1..",
            "a:b",
            "a?b",
            r"..\..\a",
            "a.",
            "a ",
            ".",
            "..",
            "",
            &long,
        ];
        let substitutes = names.map(|name| substitute(name.as_bytes()));
        for name in &substitutes {
            assert!(fits_windows(name.as_bytes()), "{name}");
        }
        let distinct =
            HashSet::<_>::from_iter(substitutes.iter().map(|one| folded(one.as_bytes())));
        assert_eq!(distinct.len(), names.len());
        assert!(substitute(b"10:30.txt").starts_with("10_30~"));
    }

    #[test]
    fn case_and_form_of_unicode_are_folded() {
        for (one, other) in [
            ("README", "readme"),
            ("É", "e\u{301}"),
            ("ΟΔΟΣ", "οδοσ"),
            ("ẞ", "ß"),
        ] {
            assert_eq!(folded(one.as_bytes()), folded(other.as_bytes()));
        }
        assert_ne!(folded("é".as_bytes()), folded(b"e"));
    }
}
