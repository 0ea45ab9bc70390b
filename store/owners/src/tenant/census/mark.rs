//! Facts of a row that an application does not change: its primary key, its UUID, and its time of creation.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tables::{
    schema::{ColumnDefinition, Schema, Table},
    values::{TypeKind, is_uuid},
};

use super::{
    creation::{self, Creation},
    names::Names,
};
use crate::{PrivacyError, input::Row, subset::columns::is_unique};

/// Unique columns that are a second key. Others, such as `api_key`, can get a new UUID.
const UUID_COLUMNS: [&str; 3] = ["uuid", "guid", "public_id"];

/// Identifies the row of a tenant. Only the columns that two marks share are compared, so that a migration changes nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RowMark {
    /// Column with the id, such as `tenants.slug`. `None` if the tenant has no row.
    pub column: Option<String>,
    /// Columns of the primary key and the UUID, without that of the id.
    key: BTreeMap<String, KeyPart>,
    created: BTreeMap<String, Option<Creation>>,
    /// True if the keys show each reuse of the id within one database.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    has_sure_key: bool,
    #[serde(skip_serializing_if = "Names::is_empty")]
    names: Names,
    /// True if another name means another row.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    needs_names: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct KeyPart {
    /// A key can be personal data.
    hash: String,
    is_number: bool,
    sql_type: String,
}

/// Positions of the columns of a mark in one table.
pub(super) struct MarkColumns {
    id: usize,
    key: Vec<usize>,
    uuids: Vec<usize>,
    created: Vec<usize>,
    names: Vec<usize>,
    has_sure_key: bool,
}

impl RowMark {
    /// Returns true if the mark can tell two rows with the same id apart.
    #[must_use]
    pub fn has_facts(&self) -> bool {
        !self.key.is_empty() || !self.created.is_empty() || self.needs_names
    }

    /// Returns true if a name has changed, in a row that has no better sign of a new customer.
    #[must_use]
    pub fn is_renamed(&self, earlier: &Self) -> bool {
        let is_proven = self.has_sure_key
            || earlier.has_sure_key
            || (self.has_time() && earlier.has_time())
            || (self.has_uuid() && earlier.has_uuid());
        !is_proven && self.names.differ_from(&earlier.names)
    }

    /// Returns true if the row has several names, such as a name and an address, and most of them are new.
    #[must_use]
    pub fn has_several_new_names(&self, earlier: &Self) -> bool {
        self.names.count_replaced(&earlier.names) > 1
    }

    /// Returns true if the row has names, and no better sign of a new customer.
    pub(super) fn has_only_names(&self) -> bool {
        !(self.names.is_empty() || self.has_sure_key || self.has_time())
    }

    pub(super) fn names(&self) -> &Names {
        &self.names
    }

    fn has_uuid(&self) -> bool {
        self.uuid_hashes().next().is_some()
    }

    fn uuid_hashes(&self) -> impl Iterator<Item = &String> {
        UUID_COLUMNS
            .iter()
            .filter_map(|name| Some(&self.key.get(*name)?.hash))
    }

    /// Returns true if both rows have the same UUID, in any of their columns.
    pub(super) fn shares_uuid(&self, other: &Self) -> bool {
        self.uuid_hashes()
            .any(|own| other.uuid_hashes().any(|hash| hash == own))
    }

    /// Returns true if both rows have the same time of creation, in any of their columns.
    pub(super) fn shares_time(&self, earlier: &Self) -> bool {
        let mut times = self.created.values().flatten();
        times.any(|now| {
            earlier
                .created
                .values()
                .flatten()
                .any(|then| now.can_be(then))
        })
    }

    /// Lets a row with another name count as another row. A server that went back in time can have forgotten that the row was gone.
    pub fn insist_on_names(&mut self) {
        self.needs_names = self.has_only_names();
    }

    /// Returns true if the row lacks a name on which `earlier` [insists](Self::insist_on_names).
    #[must_use]
    pub fn lacks_names_of(&self, earlier: &Self) -> bool {
        earlier.needs_names && self.is_renamed(earlier)
    }

    /// Returns true if the row was created after a time in milliseconds since 1970, in any time zone.
    #[must_use]
    pub fn is_created_after(&self, time_ms: u64) -> bool {
        self.created
            .values()
            .flatten()
            .any(|time| time.is_after(time_ms))
    }

    #[must_use]
    pub fn has_time(&self) -> bool {
        self.earliest_time().is_some()
    }

    /// Returns the earliest time of creation, also in microseconds since 1970. A column such as `joined_at` can be set later.
    pub(super) fn earliest_time(&self) -> Option<(i128, &Creation)> {
        let times = self.created.values().flatten();
        times
            .filter_map(|time| Some((time.time_us()?, time)))
            .min_by_key(|(time_us, _)| *time_us)
    }

    pub(super) fn contradicts(&self, earlier: &Self) -> bool {
        let is_other_key = |(now, then): (&KeyPart, &KeyPart)| {
            // A migration from numbers to UUIDs gives each row a new key.
            let is_migrated = now.sql_type != then.sql_type && now.is_number != then.is_number;
            now.hash != then.hash && !is_migrated
        };
        common(&self.key, &earlier.key).any(is_other_key)
            || common(&self.created, &earlier.created).any(|times| match times {
                (Some(now), Some(then)) => !now.can_be(then),
                (None, Some(_)) => true,
                (_, None) => false,
            })
    }

    pub(super) fn has_key_of(&self, earlier: &Self) -> bool {
        common(&self.key, &earlier.key).any(|(now, then)| now.hash == then.hash)
    }

    pub(super) fn has_gained_time(&self, earlier: &Self) -> bool {
        earlier.is_undated()
            && common(&self.created, &earlier.created).any(|(now, _)| now.is_some())
    }

    /// Returns true if the row has a recent time in place of a missing one, or of one in a column that is gone.
    pub(super) fn has_new_time(&self, earlier: &Self, since_ms: u64) -> bool {
        let mut times = self.created.values().flatten();
        !earlier.created.is_empty()
            && times.any(|now| now.can_be_after(since_ms))
            && !self.shares_time(earlier)
    }

    pub(super) fn has_time_of(&self, other: &Self) -> bool {
        self.created == other.created
    }

    /// Returns true if the row has a column for its time of creation, but no time.
    #[must_use]
    pub fn is_undated(&self) -> bool {
        !self.created.is_empty() && self.created.values().all(Option::is_none)
    }

    pub(super) fn keep_common(&mut self, other: &Self) {
        self.key
            .retain(|name, part| other.key.get(name) == Some(&*part));
        self.created
            .retain(|name, time| other.created.get(name) == Some(&*time));
        self.names.keep_common(&other.names);
    }
}

impl MarkColumns {
    pub(super) fn find(schema: &Schema, table: &Table, id: usize) -> Self {
        // A time or a period in a key tells the versions of one row apart.
        let is_key = |column: &usize| {
            *column != id
                && !table.columns[*column].domain.is_date()
                && table
                    .temporal_keys
                    .iter()
                    .all(|key| key.last() != Some(column))
        };
        let is_uuid = |column: &usize| {
            *column != id
                && UUID_COLUMNS.contains(&&*table.columns[*column].name.to_lowercase())
                && is_unique(table, &[*column])
        };
        let mut columns = Self {
            id,
            key: table.primary.iter().copied().filter(is_key).collect(),
            uuids: (0..table.columns.len()).filter(is_uuid).collect(),
            created: creation_columns(schema, table),
            names: Names::columns(table, id),
            has_sure_key: false,
        };
        columns.has_sure_key = columns.flaw_of_keys(schema, table).is_none();
        columns
    }

    /// Leaves out columns, such as those with placeholders.
    pub(super) fn retain(&mut self, is_real: impl Fn(usize) -> bool) {
        for columns in [&mut self.uuids, &mut self.created, &mut self.names] {
            columns.retain(|column| is_real(*column));
        }
    }

    pub(super) fn positions(&self) -> impl Iterator<Item = usize> {
        self.key
            .iter()
            .chain(&self.uuids)
            .chain(&self.created)
            .chain(&self.names)
            .copied()
            .chain([self.id])
    }

    pub(super) fn blind_spot(&self, schema: &Schema, table: &Table) -> Option<String> {
        if !self.created.is_empty() {
            return None;
        }
        let flaw = self.flaw_of_keys(schema, table)?;
        Some(format!(
            "the table {} has no time of creation, such as created_at, and {flaw}",
            table.name()
        ))
    }

    /// Returns the reason why a new row can have the keys of a deleted one.
    fn flaw_of_keys(&self, schema: &Schema, table: &Table) -> Option<String> {
        let is_required = |column: &usize| table.columns[*column].domain.is_required;
        if self.uuids.iter().any(is_required) {
            return None;
        }
        let or_nullable = |flaw: String| match self.uuids.first() {
            Some(&uuid) => format!("{flaw}, and its {} can be NULL", table.columns[uuid].name),
            None => flaw,
        };
        Some(or_nullable(match self.key[..] {
            [] => format!("no primary key other than {}", table.columns[self.id].name),
            // SQLite assigns the greatest key plus one, so it can reuse the key of a deleted row.
            [key]
                if !schema.syntax.features().row_number_names.is_empty()
                    && table.columns[key]
                        .domain
                        .sql
                        .eq_ignore_ascii_case("integer")
                    && !schema
                        .definition(table, key)
                        .is_some_and(ColumnDefinition::never_reuses_keys) =>
            {
                "a primary key that can be used again".to_owned()
            }
            _ => return None,
        }))
    }

    pub(super) fn read(&self, row: Row<'_>) -> Result<RowMark, PrivacyError> {
        let mut mark = RowMark {
            column: Some(row.table.label(self.id)),
            has_sure_key: self.has_sure_key,
            ..RowMark::default()
        };
        for &position in self.key.iter().chain(&self.uuids) {
            let column = &row.table.columns[position];
            let text = row
                .value(position)?
                .map(|value| value.text)
                .unwrap_or_default();
            // A migration can add the column first, and fill it later.
            if text.is_empty() && !self.key.contains(&position) {
                continue;
            }
            let part = KeyPart::new(&text, &column.domain.sql);
            mark.key.insert(column.name.to_lowercase(), part);
        }
        for &position in &self.created {
            let column = &row.table.columns[position];
            let time = row
                .value(position)?
                .map(|value| Creation::new(&value.text, &column.domain.sql));
            mark.created.insert(column.name.to_lowercase(), time);
        }
        mark.names = Names::read(row, &self.names)?;
        Ok(mark)
    }
}

impl KeyPart {
    /// Gives a number or a UUID the same hash in each type that can hold it.
    fn new(text: &str, sql_type: &str) -> Self {
        let text = text.trim_end().trim_start_matches("\\x");
        let plain = if is_uuid(text) || text.len() == 32 {
            text.replace('-', "").to_ascii_lowercase()
        } else {
            text.to_owned()
        };
        let (whole, fraction) = plain.split_once('.').unwrap_or((&plain, ""));
        let number = whole
            .parse::<i128>()
            .ok()
            .filter(|_| fraction.bytes().all(|digit| digit == b'0'));
        let is_number = number.is_some() && plain.len() < 32;
        let plain = number.map_or(plain, |number| number.to_string());
        Self {
            hash: blake3::hash(plain.as_bytes()).to_hex()[..32].to_owned(),
            is_number,
            sql_type: sql_type.to_owned(),
        }
    }
}

/// Returns the positions of the columns that hold the time at which a row was created.
pub(crate) fn creation_columns(schema: &Schema, table: &Table) -> Vec<usize> {
    let is_creation = |column: &usize| {
        let found = &table.columns[*column];
        creation::is_name(&found.name)
            && found.domain.kind != TypeKind::Boolean
            && !schema
                .definition(table, *column)
                .is_some_and(ColumnDefinition::changes_on_update)
    };
    (0..table.columns.len()).filter(is_creation).collect()
}

/// Iterates over the values that two maps have for the same key.
fn common<'a, T>(
    a: &'a BTreeMap<String, T>,
    b: &'a BTreeMap<String, T>,
) -> impl Iterator<Item = (&'a T, &'a T)> {
    a.iter()
        .filter_map(|(name, value)| Some((value, b.get(name)?)))
}
