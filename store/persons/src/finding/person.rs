//! Names of persons: as the operator gives them, and as hashes that recognise a person in any state of a database.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

use serde::{Deserialize, Serialize};
use tables::schema::Table;

use super::traces::Traces;
use owners::{PrivacyError, input::Row, spelling::letters::equivalents};

/// A person, as the value of an identity column (`alice@example.org`) or as a row (`users.id=7`).
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Who {
    /// `TABLE.COLUMN` of a row.
    column: Option<String>,
    value: String,
    is_from_tenant: bool,
}

impl FromStr for Who {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let who = match row_parts(text.trim()) {
            Some((column, value)) => Self::new(Some(column.to_owned()), value),
            None => Self::identifier(text),
        };
        who.ok_or("not a person, such as alice@example.org or users.id=7")
    }
}

impl fmt::Debug for Who {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Who")
    }
}

impl Who {
    /// Names a person by the value of an identity column, even if it looks like a row. Returns `None` for blank text.
    #[must_use]
    pub fn identifier(text: &str) -> Option<Self> {
        Self::new(None, text.trim())
    }

    /// Names a person by a row. Returns `None` if a part is empty.
    #[must_use]
    pub fn row(table: &str, column: &str, value: &str) -> Option<Self> {
        let is_named = !table.is_empty() && !column.is_empty();
        Self::new(Some(format!("{table}.{column}")), value).filter(|_| is_named)
    }

    /// Marks the name as chosen by the tenant of the request. For this name, rows that the tenant lacks seem not to exist.
    #[must_use]
    pub fn chosen_by_tenant(self) -> Self {
        Self {
            is_from_tenant: true,
            ..self
        }
    }

    /// Returns the identifier, or the value in the row.
    #[must_use]
    pub fn value(&self) -> &str {
        &self.value
    }

    fn new(column: Option<String>, value: &str) -> Option<Self> {
        (!value.is_empty()).then(|| Self {
            column,
            value: value.to_owned(),
            is_from_tenant: false,
        })
    }

    /// Returns the name for the register. An identifier that looks like a row has quotes, so that it is another name.
    pub(crate) fn text(&self) -> String {
        match &self.column {
            Some(column) => format!("{column}={}", self.value),
            None if row_parts(&self.value).is_some() => format!("\"{}\"", self.value),
            None => self.value.clone(),
        }
    }

    /// Returns `TABLE.COLUMN`, or `None` for the value of an identity column.
    #[must_use]
    pub fn column(&self) -> Option<&str> {
        self.column.as_deref()
    }

    pub(crate) fn is_from_tenant(&self) -> bool {
        self.is_from_tenant
    }
}

fn row_parts(text: &str) -> Option<(&str, &str)> {
    text.split_once('=')
        .filter(|(name, _)| name.contains('.') && !name.contains('@'))
}

/// First 128 bits of a hash.
pub(crate) type Digest = u128;

/// References to one or more persons in one database.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Person {
    /// Values of identity columns.
    pub(crate) identifiers: BTreeSet<Digest>,
    /// Rows by their table and their key. A key alone proves nothing: SQLite reuses keys, and other databases have the same ones.
    pub(crate) rows: BTreeMap<String, BTreeMap<Digest, KnownRow>>,
    #[serde(default, skip_serializing_if = "Traces::is_empty")]
    pub(crate) traces: Traces,
    /// For the keys in `rows`, true if an erasure for one tenant left the row to the other tenants.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) is_spared: BTreeMap<Digest, bool>,
    /// Identifiers that may be somebody else's in the searched state. They never become `identifiers`.
    #[serde(skip)]
    pub(crate) disputed: BTreeSet<Digest>,
}

/// Hashed values of a row of a person.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct KnownRow {
    pub(crate) identifiers: BTreeSet<Digest>,
    /// Values of the columns that [`crate::evidence`] chooses.
    pub(crate) values: BTreeSet<Digest>,
    /// The values that no other row had, or all if there were none.
    pub(crate) evidence: BTreeSet<Digest>,
}

/// Member of [`KnownRow::evidence`] that says that the erasure did not delete the row. It equals no hash of a value, so
/// releases that do not know it can read the list.
const REMAINED: Digest = 0;

/// Member of [`KnownRow::evidence`] that says that all deliveries show some of the values, although they withhold the identifiers.
const SHOWN: Digest = 1;

/// Member of [`KnownRow::values`] that stands for withheld ones.
const WITHHELD: Digest = 2;

impl KnownRow {
    /// Keeps a row whose values are all withheld from counting as one without any, for which the key is enough.
    pub(crate) fn distrust_key(&mut self) {
        if self.values.is_empty() {
            self.values.insert(WITHHELD);
        }
    }

    /// Describes a row by the hash of its key, and by the values that no delivery withholds.
    pub(crate) fn by_key(key: BTreeSet<Digest>, shown: BTreeSet<Digest>) -> Self {
        Self {
            identifiers: key,
            evidence: (!shown.is_empty()).then_some(SHOWN).into_iter().collect(),
            values: shown,
        }
    }

    /// Returns true if the row was described [by its key](Self::by_key), and a row with these values has none of those shown.
    pub(crate) fn shows_other_than(&self, values: &[Digest]) -> bool {
        self.evidence.contains(&SHOWN) && !values.iter().any(|value| self.values.contains(value))
    }

    pub(crate) fn has_remained(&self) -> bool {
        self.evidence.contains(&REMAINED)
    }

    pub(crate) fn set_remained(&mut self) {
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
    pub(crate) fn named(who: &Who) -> Self {
        let identifier = identifier(who.value()).filter(|_| who.column().is_none());
        Self {
            identifiers: identifier.into_iter().collect(),
            ..Self::default()
        }
    }

    /// Returns the hashes of the identifiers, and those of the rows in a database.
    pub(crate) fn digests<'a>(&'a self, database: &'a str) -> impl Iterator<Item = Digest> + 'a {
        let keys = self.rows.values().flat_map(BTreeMap::keys);
        let rows = keys.map(move |key| digest([database, &key.to_string()]));
        self.identifiers.iter().copied().chain(rows)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.identifiers.is_empty() && self.rows.is_empty() && self.traces.is_empty()
    }

    pub(crate) fn extend(&mut self, other: Self) {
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
    pub(crate) fn add_evidence(&mut self, other: &Self) {
        for (table, rows) in &mut self.rows {
            for (key, row) in rows {
                if let Some(other) = other.rows.get(table).and_then(|rows| rows.get(key)) {
                    row.extend(other);
                }
            }
        }
    }

    /// Returns references for use in the same transaction, in which keys are enough.
    pub(crate) fn without_evidence(mut self) -> Self {
        self.rows
            .values_mut()
            .flat_map(BTreeMap::values_mut)
            .for_each(|row| row.evidence.clear());
        self
    }

    pub(crate) fn has_key(&self, table: &str, key: Digest) -> bool {
        self.rows
            .get(table)
            .is_some_and(|rows| rows.contains_key(&key))
    }

    pub(crate) fn has_row(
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
pub(crate) fn identifier(text: &str) -> Option<Digest> {
    let text = text.trim().to_lowercase();
    let is_blank = text.is_empty() || text_in_bytes(&text).is_some_and(|inner| inner.is_empty());
    (!is_blank).then(|| digest(["identifier", &text]))
}

/// Returns the text that a binary value holds, without the zeros that fill its column.
fn text_in_bytes(value: &str) -> Option<String> {
    let bytes = data_encoding::HEXLOWER
        .decode(value.strip_prefix("\\x")?.as_bytes())
        .ok()?;
    Some(
        std::str::from_utf8(&bytes)
            .ok()?
            .trim_end_matches('\0')
            .to_owned(),
    )
}

/// Hashes an identifier as it is, and with its accents composed and decomposed. Lists hold only the first, and any of them matches.
/// A text without the accents is another identifier: `rene@example.org` and `rené@example.org` can be two persons.
pub(crate) fn equivalent_identifiers(text: &str) -> impl Iterator<Item = Digest> {
    equivalents(text)
        .into_iter()
        .filter_map(|form| identifier(&form))
        .chain(text_in_bytes(text).and_then(|inner| identifier(&inner)))
}

/// Hashes all equivalent forms of the values that a row has in some identity columns.
pub(crate) fn matching_identifiers(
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
pub(crate) fn identifiers(
    row: Row<'_>,
    columns: &[usize],
) -> Result<BTreeSet<Digest>, PrivacyError> {
    let mut digests = BTreeSet::new();
    for &column in columns {
        if let Some(value) = row.value(column)? {
            digests.extend(identifier(
                text_in_bytes(&value.text).as_deref().unwrap_or(&value.text),
            ));
        }
    }
    Ok(digests)
}

/// Hashes the primary key of a row, or all its values if it has none.
pub(crate) fn key(row: Row<'_>) -> Result<Digest, PrivacyError> {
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
pub(crate) fn key_of<'a>(table: &'a Table, values: impl IntoIterator<Item = &'a str>) -> Digest {
    digest([table.name()].into_iter().chain(values))
}

/// Hashes a value in a column.
pub(crate) fn value_of(column: &str, text: &str) -> Digest {
    digest([column, text])
}

/// Hashes the values that a row has in the columns that [`crate::evidence`] chooses.
pub(crate) fn evidence(row: Row<'_>, columns: &[usize]) -> Result<Vec<Digest>, PrivacyError> {
    let mut digests = Vec::new();
    for &column in columns {
        let value = row.value(column)?.filter(|value| !value.text.is_empty());
        digests.extend(value.map(|value| value_of(&row.table.columns[column].name, &value.text)));
    }
    Ok(digests)
}

pub(crate) fn digest(parts: impl IntoIterator<Item = impl AsRef<str>>) -> Digest {
    let mut hasher = blake3::Hasher::new();
    hasher.update(b"souverain 1 erased person");
    for part in parts {
        // No text contains this byte.
        hasher.update(&[0xff]).update(part.as_ref().as_bytes());
    }
    u128::from_le_bytes(hasher.finalize().as_bytes().as_chunks().0[0])
}
