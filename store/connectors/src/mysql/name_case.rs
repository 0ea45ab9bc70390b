//! Compares the names of databases, tables and views as a server does, by its `lower_case_table_names`.

use crate::mysql::{client::Client, failure::Failure};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NameCase {
    Sensitive,
    Ignored,
}

impl NameCase {
    pub(super) fn read(client: &mut Client) -> Result<Self, Failure> {
        Ok(match client.value("SELECT @@lower_case_table_names")? {
            0_u8 => Self::Sensitive,
            _ => Self::Ignored,
        })
    }

    /// Returns the same text for all spellings of a name.
    pub(super) fn key(self, name: &str) -> String {
        match self {
            Self::Sensitive => name.to_owned(),
            Self::Ignored => lowered(name).collect(),
        }
    }

    pub(super) fn is_same(self, one: &str, other: &str) -> bool {
        one == other || (self == Self::Ignored && lowered(one).eq(lowered(other)))
    }

    pub(super) fn contains(self, names: &[String], name: &str) -> bool {
        names.iter().any(|other| self.is_same(other, name))
    }
}

/// The server maps each letter to one letter, wherever it stands. `str::to_lowercase` differs for `İ` and `Σ`.
fn lowered(name: &str) -> impl Iterator<Item = char> {
    name.chars()
        .filter_map(|letter| letter.to_lowercase().next())
}
