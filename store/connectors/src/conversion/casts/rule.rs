//! The value of `--cast`.

use std::{fmt, str::FromStr};

use serde::{Serialize, Serializer};
use tables::convert::{Cast, UnknownCast};

/// `TABLE.COLUMN=TYPE`, or `COLUMN=TYPE` for that column in all tables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CastRule {
    pub(super) column: String,
    pub(super) cast: Cast,
}

#[derive(Clone, Copy, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidCastRule {
    #[error("expected COLUMN=TYPE, such as users.active=boolean")]
    NoType,
    #[error(transparent)]
    Type(#[from] UnknownCast),
}

impl CastRule {
    /// Returns the option, ready for a shell.
    #[must_use]
    pub fn option(&self) -> String {
        let text = self.to_string();
        let is_plain = text
            .chars()
            .all(|c| c.is_alphanumeric() || "._=-".contains(c));
        if is_plain && text.starts_with(char::is_alphanumeric) {
            format!("--cast {text}")
        } else {
            format!("--cast='{}'", text.replace('\'', "'\\''"))
        }
    }

    /// Returns the options of some rules for a message that offers a choice.
    pub(super) fn alternatives(rules: &[Self]) -> String {
        Vec::from_iter(rules.iter().map(|rule| format!("`{}`", rule.option()))).join(" or ")
    }
}

impl FromStr for CastRule {
    type Err = InvalidCastRule;

    fn from_str(text: &str) -> Result<Self, InvalidCastRule> {
        let (column, cast) = text.rsplit_once('=').ok_or(InvalidCastRule::NoType)?;
        Ok(Self {
            column: column.to_owned(),
            cast: cast.parse()?,
        })
    }
}

impl fmt::Display for CastRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.column, self.cast)
    }
}

impl Serialize for CastRule {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
