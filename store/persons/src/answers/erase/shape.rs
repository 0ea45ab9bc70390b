//! Describes a table as a delivery had it, so that an erasure can find and name its rows after a migration.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::finding::person::{self, Digest};
pub(super) use owners::person_columns::{Kind, PersonColumns, Shape};
use owners::{PrivacyError, input::Row};

/// The tables with notes in the deliveries from one database.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shapes {
    pub(super) by_id: BTreeMap<u32, Shape>,
    /// Sets of tables that had rows in one delivery. None of them is a new name of another.
    pub(super) together: BTreeSet<BTreeSet<String>>,
    /// Order in which the deliveries first had each table, with rows or without. Tables that came together have one number.
    #[serde(default)]
    pub(super) arrivals: BTreeMap<String, usize>,
}

/// Hashes of a value that tells persons apart.
#[derive(Clone, Copy)]
pub(super) struct Value {
    pub(super) kind: Kind,
    pub(super) digest: Digest,
    pub(super) text: TextHash,
}

/// Short hash of a value without the name of its column. It confirms a match, but is too short to find one.
pub(super) type TextHash = [u8; 3];

impl Shapes {
    pub(super) fn is_empty(&self) -> bool {
        self.by_id.is_empty() && self.arrivals.is_empty()
    }

    pub(super) fn extend(&mut self, other: Self) {
        self.by_id.extend(other.by_id);
        let next = self.arrivals.len();
        for table in other.arrivals.into_keys() {
            self.arrivals.entry(table).or_insert(next);
        }
        for new in other.together {
            if !self.together.iter().any(|old| new.is_subset(old)) {
                self.together.retain(|old| !old.is_subset(&new));
                self.together.insert(new);
            }
        }
    }
}

impl Value {
    /// Returns `None` for NULL and for empty text.
    pub(super) fn read(
        row: Row<'_>,
        column: usize,
        kind: Kind,
    ) -> Result<Option<Self>, PrivacyError> {
        let value = row.value(column)?.filter(|value| !value.text.is_empty());
        Ok(value.map(|value| Self {
            kind,
            digest: person::value_of(&row.table.columns[column].name, &value.text),
            text: xxh3_64(value.text.as_bytes()).to_le_bytes().as_chunks().0[0],
        }))
    }
}

/// Hashes a primary key without the name of its table. Returns 0 if there is none.
pub(super) fn bare_key(row: Row<'_>) -> Result<u64, PrivacyError> {
    let mut hash = 0;
    for &column in &row.table.primary {
        let text = row
            .value(column)?
            .map(|value| value.text)
            .unwrap_or_default();
        hash = xxh3_64_with_seed(text.as_bytes(), hash);
    }
    Ok(hash)
}
