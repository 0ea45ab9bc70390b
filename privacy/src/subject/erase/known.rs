//! The versions of rows that are known to be those of one person.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::delivered::{NO_KEY, Note};
use crate::subject::person::{Digest, KnownRow, Person};

/// Versions of the rows of a person. An open request keeps them, because her rows and her notes are gone by then.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Known {
    /// Her identifiers at the erasure. Earlier ones can be somebody else's by now.
    pub(super) identifiers: BTreeSet<Digest>,
    pub(super) versions: Vec<Version>,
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

    pub(super) fn has_key(&self, key: Digest) -> bool {
        key != NO_KEY && self.versions.iter().any(|one| one.key == key)
    }
}

impl Version {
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
