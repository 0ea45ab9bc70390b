//! Names that the user gives to peers and groups. Both share one set of names.

use std::{fmt, str::FromStr};

const NAME_LEN_MAX: usize = 64;

/// Name of a peer or a group: lower-case letters and digits, and after the first character also `-`, `_` and
/// `.`. The words `public` and `all` are reserved.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name(String);

/// Error for an invalid name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a name consists of at most {NAME_LEN_MAX} characters of a-z, 0-9, `-`, `_` and `.`, and must not be `public` or `all`"
)]
pub struct NameError;

impl Name {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Name {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
        let is_name = (1..=NAME_LEN_MAX).contains(&text.len())
            && text.starts_with(is_plain)
            && text.chars().all(|c| is_plain(c) || "-_.".contains(c))
            && !["public", "all"].contains(&text);
        if is_name {
            Ok(Self(text.to_owned()))
        } else {
            Err(NameError)
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
