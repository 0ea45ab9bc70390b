//! The versions of rows that are known to be those of one person.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{
    delivered::{NO_KEY, Note, Tag},
    shape::{Kind, TextHash, Value, bare_key},
};
use crate::finding::person::{self, Digest, KnownRow, Person};
use owners::{PrivacyError, input::Row};

/// Versions of the rows of a person. An open request keeps them, because her rows and her notes are gone by then.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Known {
    /// Her identifiers at the erasure. Earlier ones can be somebody else's by now.
    pub(super) identifiers: BTreeSet<Digest>,
    pub(super) versions: Vec<Version>,
    /// Her earlier identifiers in the notes of all databases. They raise doubt, but prove nothing.
    #[serde(default)]
    pub(super) elsewhere: BTreeSet<Digest>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Version {
    pub(super) key: Digest,
    pub(super) row: KnownRow,
    /// False if the row has only identifiers.
    pub(super) has_values: bool,
    pub(super) table: String,
    /// 0 if it is unknown.
    pub(super) bare_key: u64,
    pub(super) texts: BTreeSet<TextHash>,
    pub(super) departure: Option<Tag>,
    /// False for a row that an erasure has found in the database.
    pub(super) is_noted: bool,
}

impl Known {
    pub(super) fn is_empty(&self) -> bool {
        self.identifiers.is_empty() && self.versions.is_empty() && self.elsewhere.is_empty()
    }

    pub(super) fn extend(&mut self, other: Self) {
        self.identifiers.extend(other.identifiers);
        self.versions.extend(other.versions);
        self.elsewhere.extend(other.elsewhere);
    }

    pub(super) fn add_rows(&mut self, person: &Person) {
        for (table, rows) in &person.rows {
            self.versions.extend(
                rows.iter()
                    .map(|(&key, row)| Version::new(table, key, row.clone())),
            );
        }
    }

    /// Returns the identifiers of the versions in notes, or those of the others.
    pub(super) fn identifiers_of(&self, is_noted: bool) -> BTreeSet<Digest> {
        let versions = self.versions.iter().filter(|one| one.is_noted == is_noted);
        versions
            .flat_map(|one| &one.row.identifiers)
            .copied()
            .collect()
    }

    /// Returns true if an identifier is hers, or was at some time.
    pub(super) fn has_had(&self, identifier: Digest) -> bool {
        self.identifiers.contains(&identifier)
            || self.elsewhere.contains(&identifier)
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
    /// Describes a present row with all its columns. `telling` are those of [`crate::evidence`].
    pub(super) fn read(
        row: Row<'_>,
        identifiers: &[usize],
        telling: &[usize],
    ) -> Result<Self, PrivacyError> {
        let mut known = KnownRow {
            identifiers: person::identifiers(row, identifiers)?,
            ..KnownRow::default()
        };
        let mut texts = BTreeSet::new();
        for &column in telling {
            if let Some(value) = Value::read(row, column, Kind::Other)? {
                known.values.insert(value.digest);
                texts.insert(value.text);
            }
        }
        Ok(Self {
            texts,
            bare_key: bare_key(row)?,
            ..Self::new(row.table.name(), person::key(row)?, known)
        })
    }

    fn new(table: &str, key: Digest, row: KnownRow) -> Self {
        Self {
            table: table.to_owned(),
            key,
            // The values of such a row include its identifiers.
            has_values: row.values.len() > row.identifiers.len(),
            row,
            ..Self::default()
        }
    }

    /// Returns true if the row has a value, perhaps in a column with another name.
    pub(super) fn has(&self, value: &Value) -> bool {
        self.row.values.contains(&value.digest) || self.texts.contains(&value.text)
    }

    pub(super) fn has_any(&self, values: &[Value]) -> bool {
        values.iter().any(|value| self.has(value))
    }

    pub(super) fn has_all(&self, values: &[Value]) -> bool {
        values.iter().all(|value| self.has(value))
    }
}

impl From<&Note> for KnownRow {
    fn from(note: &Note) -> Self {
        Self {
            identifiers: note.identifiers().collect(),
            values: note.digests().collect(),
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
            table: note.shape.table.clone(),
            bare_key: note.bare_key,
            texts: note.values.iter().map(|value| value.text).collect(),
            departure: note.departure,
            is_noted: true,
        }
    }
}
