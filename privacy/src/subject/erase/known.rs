//! The versions of rows that are known to be those of one person.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::delivered::{NO_KEY, Note, Tag};
use crate::subject::person::{Digest, KnownRow, Person};

/// Number of values at the start of a note that usually are a name.
pub(super) const NAME_VALUES: usize = 2;

/// Versions of the rows of a person. An open request keeps them, because her rows and her notes are gone by then.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Known {
    /// Her identifiers at the erasure. Earlier ones can be somebody else's by now.
    pub(super) identifiers: BTreeSet<Digest>,
    pub(super) versions: Vec<Version>,
    /// Tables in which notes of her were found.
    #[serde(default)]
    pub(super) tables: BTreeSet<Tag>,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Version {
    pub(super) key: Digest,
    pub(super) row: KnownRow,
    /// False if the row has only identifiers.
    pub(super) has_values: bool,
}

impl Known {
    pub(super) fn is_empty(&self) -> bool {
        self.identifiers.is_empty() && self.versions.is_empty()
    }

    pub(super) fn extend(&mut self, other: Self) {
        self.identifiers.extend(other.identifiers);
        self.versions.extend(other.versions);
        self.tables.extend(other.tables);
    }

    pub(super) fn add_rows(&mut self, person: &Person) {
        for (&key, row) in person.rows.values().flatten() {
            // The values of such a row include its identifiers.
            let has_values = row.values.len() > row.identifiers.len();
            self.versions.push(Version {
                key,
                row: row.clone(),
                has_values,
            });
        }
    }

    /// Returns true if an identifier is hers, or was at some time.
    pub(super) fn has_had(&self, identifier: Digest) -> bool {
        self.identifiers.contains(&identifier)
            || self
                .versions
                .iter()
                .any(|one| one.row.identifiers.contains(&identifier))
    }

    pub(super) fn has_had_identifier(&self, note: &Note) -> bool {
        note.identifiers().any(|one| self.has_had(one))
    }

    pub(super) fn has_key(&self, key: Digest) -> bool {
        key != NO_KEY && self.versions.iter().any(|one| one.key == key)
    }
}

impl Version {
    /// Returns true if the values of a note have a wholly different name, and share at most one other, such as the phone of a desk.
    pub(super) fn contradicts(&self, values: &[Digest]) -> bool {
        let shared = |part: &[Digest]| {
            part.iter()
                .filter(|one| self.row.values.contains(one))
                .count()
        };
        self.has_values
            && values
                .split_at_checked(NAME_VALUES)
                .is_some_and(|(name, rest)| shared(name) == 0 && shared(rest) <= 1)
    }

    pub(super) fn has_all(&self, values: &[Digest]) -> bool {
        values.iter().all(|value| self.row.values.contains(value))
    }
}

impl From<&Note> for KnownRow {
    fn from(note: &Note) -> Self {
        Self {
            identifiers: note.identifiers().collect(),
            values: note.values.iter().copied().collect(),
            evidence: BTreeSet::new(),
        }
    }
}

impl From<&Note> for Version {
    fn from(note: &Note) -> Self {
        Self {
            key: note.key,
            row: KnownRow::from(note),
            has_values: !note.values.is_empty(),
        }
    }
}

/// Returns true if the first values of a note are among the `known` ones.
pub(super) fn has_name_in(values: &[Digest], known: &BTreeSet<Digest>) -> bool {
    !values.is_empty()
        && values
            .iter()
            .take(NAME_VALUES)
            .all(|one| known.contains(one))
}
