//! Names of persons: as the operator gives them, and as hashes that recognise a person in any state of a database.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

use serde::{Deserialize, Serialize};

use super::traces::Traces;
use crate::{PrivacyError, input::Row, schema::Table, spelling::letters::equivalents};

/// A person, as the value of an identity column (`alice@example.org`) or as a row (`users.id=7`).
#[derive(Clone)]
pub struct Who(String);

impl FromStr for Who {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let who = Self(text.trim().to_owned());
        match who.value().is_empty() {
            true => Err("not a person, such as alice@example.org or users.id=7"),
            false => Ok(who),
        }
    }
}

impl fmt::Debug for Who {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Who")
    }
}

impl Who {
    pub(super) fn text(&self) -> &str {
        &self.0
    }

    /// Returns `TABLE.COLUMN`, or `None` for the value of an identity column.
    pub(super) fn column(&self) -> Option<&str> {
        self.parts().map(|(column, _)| column)
    }

    pub(super) fn value(&self) -> &str {
        self.parts().map_or(&self.0, |(_, value)| value)
    }

    fn parts(&self) -> Option<(&str, &str)> {
        self.0
            .split_once('=')
            .filter(|(name, _)| name.contains('.') && !name.contains('@'))
    }
}

/// First 128 bits of a hash.
pub(super) type Digest = u128;

/// References to one or more persons in one database.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Person {
    /// Values of identity columns.
    pub(super) identifiers: BTreeSet<Digest>,
    /// Rows by their table and their key. A key alone proves nothing: SQLite reuses keys, and other databases have the same ones.
    pub(super) rows: BTreeMap<String, BTreeMap<Digest, KnownRow>>,
    #[serde(default, skip_serializing_if = "Traces::is_empty")]
    pub(super) traces: Traces,
    /// For the keys in `rows`, true if an erasure for one tenant left the row to the other tenants.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) is_spared: BTreeMap<Digest, bool>,
    /// Identifiers that may be somebody else's in the searched state. They never become `identifiers`.
    #[serde(skip)]
    pub(super) disputed: BTreeSet<Digest>,
}

/// Hashed values of a row of a person.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct KnownRow {
    pub(super) identifiers: BTreeSet<Digest>,
    /// Values of the columns that [`super::evidence`] chooses.
    pub(super) values: BTreeSet<Digest>,
    /// The values that no other row had, or all if there were none.
    pub(super) evidence: BTreeSet<Digest>,
}

/// Member of [`KnownRow::evidence`] that says that the erasure did not delete the row. It equals no hash of a value, so
/// releases that do not know it can read the list.
const REMAINED: Digest = 0;

impl KnownRow {
    pub(super) fn has_remained(&self) -> bool {
        self.evidence.contains(&REMAINED)
    }

    pub(super) fn set_remained(&mut self) {
        self.evidence.insert(REMAINED);
    }

    fn extend(&mut self, other: &Self) {
        self.identifiers.extend(&other.identifiers);
        self.values.extend(&other.values);
        self.evidence.extend(&other.evidence);
    }
}

impl Person {
    /// Returns the references that a name gives without a search.
    pub(super) fn named(who: &Who) -> Self {
        let identifier = identifier(who.value()).filter(|_| who.column().is_none());
        Self {
            identifiers: identifier.into_iter().collect(),
            ..Self::default()
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.identifiers.is_empty() && self.rows.is_empty() && self.traces.is_empty()
    }

    pub(super) fn extend(&mut self, other: Self) {
        self.identifiers
            .extend(other.identifiers.difference(&self.disputed));
        self.traces.extend(other.traces);
        for (key, is_spared) in other.is_spared {
            *self.is_spared.entry(key).or_insert(true) &= is_spared;
        }
        for (table, rows) in other.rows {
            let own = self.rows.entry(table).or_default();
            for (key, row) in rows {
                own.entry(key).or_default().extend(&row);
            }
        }
    }

    /// Adds what `other` knows about the rows that both have. So a row is still recognised if an earlier erasure overwrote it.
    pub(super) fn add_evidence(&mut self, other: &Self) {
        for (table, rows) in &mut self.rows {
            for (key, row) in rows {
                if let Some(other) = other.rows.get(table).and_then(|rows| rows.get(key)) {
                    row.extend(other);
                }
            }
        }
    }

    /// Returns references for use in the same transaction, in which keys are enough.
    pub(super) fn without_evidence(mut self) -> Self {
        self.rows
            .values_mut()
            .flat_map(BTreeMap::values_mut)
            .for_each(|row| row.evidence.clear());
        self
    }

    pub(super) fn has_row(
        &self,
        row: Row<'_>,
        evidence_columns: &[usize],
    ) -> Result<bool, PrivacyError> {
        let Some(rows) = self.rows.get(row.table.name()) else {
            return Ok(false);
        };
        Ok(match rows.get(&key(row)?) {
            Some(known) => {
                known.evidence.is_empty()
                    || evidence(row, evidence_columns)?
                        .iter()
                        .any(|value| known.evidence.contains(value))
            }
            None => false,
        })
    }
}

/// Hashes the value of an identity column, whatever its case. Returns `None` for blank text.
pub(super) fn identifier(text: &str) -> Option<Digest> {
    let text = text.trim().to_lowercase();
    (!text.is_empty()).then(|| digest(["identifier", &text]))
}

/// Hashes an identifier as it is, and with its accents composed and decomposed. Lists hold only the first, and any of them matches.
/// A text without the accents is another identifier: `rene@example.org` and `rené@example.org` can be two persons.
pub(super) fn equivalent_identifiers(text: &str) -> impl Iterator<Item = Digest> {
    equivalents(text)
        .into_iter()
        .filter_map(|form| identifier(&form))
}

/// Hashes all equivalent forms of the values that a row has in some identity columns.
pub(super) fn matching_identifiers(
    row: Row<'_>,
    columns: &[usize],
) -> Result<BTreeSet<Digest>, PrivacyError> {
    let mut digests = BTreeSet::new();
    for &column in columns {
        if let Some(value) = row.value(column)? {
            digests.extend(equivalent_identifiers(&value.text));
        }
    }
    Ok(digests)
}

/// Hashes the values that a row has in some identity columns.
pub(super) fn identifiers(
    row: Row<'_>,
    columns: &[usize],
) -> Result<BTreeSet<Digest>, PrivacyError> {
    let mut digests = BTreeSet::new();
    for &column in columns {
        digests.extend(row.value(column)?.and_then(|value| identifier(&value.text)));
    }
    Ok(digests)
}

/// Hashes the primary key of a row, or all its values if it has none.
pub(super) fn key(row: Row<'_>) -> Result<Digest, PrivacyError> {
    let is_key =
        |column: &usize| row.table.primary.is_empty() || row.table.primary.contains(column);
    let mut parts = Vec::new();
    for column in (0..row.table.columns.len()).filter(is_key) {
        parts.push(
            row.value(column)?
                .map(|value| value.text)
                .unwrap_or_default(),
        );
    }
    Ok(key_of(row.table, parts.iter().map(|part| &**part)))
}

/// Hashes the values of a primary key, in the order of their columns.
pub(super) fn key_of<'a>(table: &'a Table, values: impl IntoIterator<Item = &'a str>) -> Digest {
    digest([table.name()].into_iter().chain(values))
}

/// Hashes a value in a column.
pub(super) fn value_of(column: &str, text: &str) -> Digest {
    digest([column, text])
}

/// Hashes the values that a row has in the columns that [`super::evidence`] chooses.
pub(super) fn evidence(row: Row<'_>, columns: &[usize]) -> Result<Vec<Digest>, PrivacyError> {
    let mut digests = Vec::new();
    for &column in columns {
        let value = row.value(column)?.filter(|value| !value.text.is_empty());
        digests.extend(value.map(|value| value_of(&row.table.columns[column].name, &value.text)));
    }
    Ok(digests)
}

fn digest(parts: impl IntoIterator<Item = impl AsRef<str>>) -> Digest {
    let mut hasher = blake3::Hasher::new();
    hasher.update(b"souverain 1 erased person");
    for part in parts {
        // No text contains this byte.
        hasher.update(&[0xff]).update(part.as_ref().as_bytes());
    }
    u128::from_le_bytes(hasher.finalize().as_bytes().as_chunks().0[0])
}
