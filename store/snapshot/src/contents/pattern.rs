//! Patterns for the names of files.

use std::{ffi::OsStr, fmt, str::FromStr};

use globset::{GlobBuilder, GlobMatcher};
use system::names;

use crate::disk::names::{glob_text, name_text, unescape};

/// Characters with a special meaning in globs.
const SPECIAL: &[u8] = b"*?[{\\";

/// A path or a glob, as `souverain ls` prints paths or with their real bytes. `*` does not match slashes, and `**` does.
#[derive(Clone, Debug)]
pub struct PathPattern {
    given: Vec<u8>,
    /// The pattern without the escapes of printed names.
    decoded: Vec<u8>,
    glob: Option<GlobMatcher>,
    /// False if the glob needs names as [`glob_text`] returns them.
    is_utf8: bool,
}

/// Way in which a pattern selects a name, from the most exact one on.
#[derive(Clone, Copy, Debug)]
pub(super) enum Match {
    Name,
    PrintedName,
    Glob,
}

/// Error of an empty pattern.
#[derive(Debug, thiserror::Error)]
#[error("the pattern is empty")]
pub struct PatternError;

impl FromStr for PathPattern {
    type Err = PatternError;

    fn from_str(text: &str) -> Result<Self, PatternError> {
        Self::new(text.as_ref())
    }
}

impl fmt::Display for PathPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&name_text(&self.given))
    }
}

impl PathPattern {
    /// Parses an argument of a command.
    ///
    /// # Errors
    /// The pattern is empty.
    pub fn new(given: &OsStr) -> Result<Self, PatternError> {
        let given = given.as_encoded_bytes();
        let given = given.strip_prefix(b"./").unwrap_or(given);
        let last = given.iter().rposition(|&byte| byte != b'/');
        let given = given[..=last.ok_or(PatternError)?].to_vec();
        let decoded = unescape(&given);
        let glob = || {
            GlobBuilder::new(&glob_text(&decoded))
                .literal_separator(true)
                .backslash_escape(true)
                .build()
        };
        // A malformed glob, such as `a[`, can still be the name of a file.
        let is_glob = decoded.iter().any(|byte| SPECIAL.contains(byte));
        let glob = is_glob.then(glob).and_then(Result::ok);
        Ok(Self {
            glob: glob.map(|glob| glob.compile_matcher()),
            is_utf8: str::from_utf8(&decoded).is_ok(),
            given,
            decoded,
        })
    }

    /// Returns true if the pattern matches the whole name. A name with special characters matches itself. The root of a tree,
    /// whose name can be empty, does not match.
    #[must_use]
    pub fn matches(&self, name: &[u8]) -> bool {
        let is_match = |glob: &GlobMatcher| match self.is_utf8 {
            true => glob.is_match(names::path(name)),
            false => glob.is_match(&*glob_text(name)),
        };
        let glob = self.glob.as_ref().filter(|_| !name.is_empty());
        name == self.given || name == self.decoded || glob.is_some_and(is_match)
    }

    /// Returns true if the pattern selects the name, or can select something below it.
    #[must_use]
    pub fn may_select(&self, name: &[u8]) -> bool {
        let mut above = memchr::memchr_iter(b'/', name).map(|slash| &name[..slash]);
        let is_deep_glob = self.glob.is_some() && self.given.contains(&b'/');
        self.matches(name)
            || above.any(|directory| self.matches(directory))
            || is_within(&self.decoded, name)
            || (is_deep_glob && is_within(name, self.common_path().as_bytes()))
    }

    /// Returns the way in which the pattern selects a name that it matches, or that is in a matching directory.
    pub(super) fn match_of(&self, name: &[u8]) -> Match {
        if is_within(name, &self.given) {
            Match::Name
        } else if is_within(name, &self.decoded) {
            Match::PrintedName
        } else {
            Match::Glob
        }
    }

    /// Returns true if the pattern matches the name, or its last part if the pattern has no slash.
    #[must_use]
    pub(crate) fn matches_anywhere(&self, name: &[u8]) -> bool {
        match self.given.contains(&b'/') {
            true => self.matches(name),
            false => self.matches(name.rsplit(|&byte| byte == b'/').next().unwrap_or(name)),
        }
    }

    pub(super) fn is_absolute(&self) -> bool {
        self.given.starts_with(b"/")
    }

    /// Returns the directory, or the whole path, that all matching names have in common.
    pub(super) fn common_path(&self) -> &str {
        let chunk = self.given.utf8_chunks().next();
        let text = chunk.map_or("", |chunk| chunk.valid());
        let special = text.bytes().position(|byte| SPECIAL.contains(&byte));
        match special.unwrap_or(text.len()) {
            end if end == self.given.len() => text,
            end => &text[..text[..end].rfind('/').unwrap_or(0)],
        }
    }
}

/// Returns true if a name is `directory` or below it. Everything is below the root, whose name is empty.
fn is_within(name: &[u8], directory: &[u8]) -> bool {
    let below = name.strip_prefix(directory);
    below.is_some_and(|rest| directory.is_empty() || rest.is_empty() || rest.starts_with(b"/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pattern(text: &str) -> PathPattern {
        text.parse().expect(text)
    }

    #[test]
    fn stars_match_within_a_directory() {
        for (text, name, expected) in [
            ("uploads/42", "uploads/42", true),
            ("./uploads/42/", "uploads/42", true),
            ("uploads/4", "uploads/42", false),
            ("uploads/*", "uploads/42", true),
            ("uploads/*", "uploads/42/a.txt", false),
            ("uploads/**", "uploads/42/a.txt", true),
            ("**/*.txt", "a.txt", true),
            ("*.{txt,md}", "a.md", true),
            ("a[1].txt", "a1.txt", true),
            ("a[1].txt", "a[1].txt", true),
            ("a[", "a[", true),
            ("{a", "a", false),
            ("*", "\u{fffd}", true),
            ("**", "", false),
        ] {
            assert_eq!(
                pattern(text).matches(name.as_bytes()),
                expected,
                "{text} {name}"
            );
        }
        assert!(pattern("a*").matches(b"a\xff"));
    }

    #[test]
    fn names_without_a_slash_match_in_every_directory() {
        assert!(pattern("*.txt").matches_anywhere(b"uploads/42/a.txt"));
        assert!(!pattern("42/*.txt").matches_anywhere(b"uploads/42/a.txt"));
    }

    #[test]
    fn common_path_ends_before_the_first_special_character() {
        for (text, expected) in [
            ("uploads/42/a.txt", "uploads/42/a.txt"),
            ("uploads/4*/a.txt", "uploads"),
            ("*.txt", ""),
        ] {
            assert_eq!(pattern(text).common_path(), expected);
        }
    }

    #[test]
    fn rejects_empty_patterns() {
        for bad in ["", "./", "/"] {
            assert!(bad.parse::<PathPattern>().is_err(), "{bad}");
        }
    }
}
