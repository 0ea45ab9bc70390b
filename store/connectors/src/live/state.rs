//! The table in the target that says which delivery each live copy has, and which tables it has made.

use std::collections::{BTreeMap, HashSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use tables::values::{TypeKind, Value};

use super::{LiveCopy, LiveError, target::Target};
use crate::load::dialect::{Found, MARK, rows};

/// Number of hexadecimal digits of a digest.
const DIGEST_LEN: usize = 32;

/// Delivery that a live copy has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    pub delivery: String,
    pub as_of: Timestamp,
    /// Text by which the caller recognises the erasures that were applied.
    pub erasures: String,
}

/// Row of one live copy. None of its texts is ever run as SQL.
#[derive(Debug, Default)]
pub(super) struct State {
    id: String,
    pub(super) stamp: Option<Stamp>,
    /// False between the steps of an update, in an engine that commits each change of the schema.
    pub(super) is_complete: bool,
    pub(super) tables: BTreeMap<String, Record>,
    /// Folded names of the tables of other live copies.
    pub(super) others: HashSet<String>,
    /// `tables` as the target has them, if it has the row.
    saved: Option<String>,
}

/// Table that a live copy has made, or is about to make.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) source: String,
    /// Name in that source. Empty until the first update by a release that records it.
    #[serde(default)]
    pub(super) table: String,
    pub(super) digests: Digests,
    /// Our columns. Any other one belongs to the tenant.
    pub(super) columns: BTreeMap<String, ColumnRecord>,
    pub(super) key: Vec<String>,
    pub(super) indexes: Vec<Vec<String>>,
}

/// Digests of a table. They are empty while its schema changes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Digests {
    /// Columns and keys in the source.
    pub(super) declaration: String,
    /// Streams without their erased rows.
    pub(super) rows: String,
    /// Types and keys in the target, which can depend on the values.
    pub(super) shape: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct ColumnRecord {
    /// Type as it was written, or `None` while it changes.
    pub(super) written: Option<String>,
    /// Type as the engine has reported it afterwards, or `None` while the column is new.
    pub(super) reported: Option<String>,
}

impl LiveCopy<'_> {
    /// Returns the key of its row.
    pub(super) fn id(&self) -> String {
        digest(&serde_json::json!([self.subscription, self.plan]).to_string())
    }
}

impl State {
    pub(super) fn read(target: &mut Target, copy: &LiveCopy<'_>) -> Result<Self, LiveError> {
        let mut state = Self {
            id: copy.id(),
            ..Self::default()
        };
        if !target.catalog.has(MARK) {
            return Ok(state);
        }
        if target.catalog.own(MARK).is_none() {
            return Err(LiveError::Taken {
                object: format!("table {MARK}"),
            });
        }
        let sql = format!(
            "SELECT id, CASE WHEN is_complete THEN 1 END, stamp, own_tables FROM {}",
            target.table(MARK)
        );
        for [id, is_complete, stamp, saved] in rows(&mut *target.session, &sql)? {
            let tables = serde_json::from_str::<BTreeMap<String, Record>>(&saved);
            if id == state.id {
                state.tables = tables.map_err(|_| LiveError::State)?;
                state.stamp = serde_json::from_str(&stamp).ok();
                state.is_complete = is_complete == "1";
                state.saved = Some(saved);
            } else {
                let names = tables.unwrap_or_default().into_keys();
                state
                    .others
                    .extend(names.map(|name| (target.catalog.fold)(&name)));
            }
        }
        Ok(state)
    }

    /// Takes the names of tables that do not exist from the other live copies, which may have ended long ago.
    pub(super) fn claim(&self, target: &mut Target, names: &[&str]) -> Result<(), LiveError> {
        let fold = target.catalog.fold;
        let names: HashSet<_> = names.iter().map(|name| fold(name)).collect();
        if names.is_disjoint(&self.others) {
            return Ok(());
        }
        let table = target.table(MARK);
        let sql = format!(
            "SELECT id, own_tables FROM {table} WHERE id <> '{}'",
            self.id
        );
        for [id, saved] in rows(&mut *target.session, &sql)? {
            let mut tables: BTreeMap<String, Record> =
                serde_json::from_str(&saved).unwrap_or_default();
            let len = tables.len();
            tables.retain(|name, _| !names.contains(&fold(name)));
            if tables.len() < len {
                let [id, tables] = [id, json(&tables)].map(|text| target.dialect.literal(&text));
                target.execute(&format!(
                    "UPDATE {table} SET is_complete = FALSE, own_tables = {tables} WHERE id = {id}"
                ))?;
            }
        }
        Ok(())
    }

    /// Creates the table and the row, unless they exist.
    pub(super) fn create(&self, target: &mut Target, copy: &LiveCopy<'_>) -> Result<(), LiveError> {
        let table = target.table(MARK);
        if !target.catalog.has(MARK) {
            let kinds = [TypeKind::TEXT, TypeKind::TimestampTz, TypeKind::Boolean];
            let [text, time, truth] = kinds.map(|kind| target.writer.native_type(&kind));
            let items = format!(
                "subscription {text}, plan {text}, delivery {text}, as_of {time}, is_complete {truth}, \
                 id varchar({DIGEST_LEN}) PRIMARY KEY, stamp {text}, own_tables {text}"
            );
            target.execute(&target.dialect.create(&table, &items))?;
        }
        if self.saved.is_none() {
            let values = [copy.subscription, copy.plan, &self.id, "{}"]
                .map(|text| target.dialect.literal(text));
            target.execute(&format!(
                "INSERT INTO {table} (subscription, plan, id, own_tables) VALUES ({})",
                values.join(", ")
            ))?;
        }
        Ok(())
    }

    pub(super) fn save(&mut self, target: &mut Target) -> Result<(), LiveError> {
        let literal = |text: &str| target.dialect.literal(text);
        let mut values = vec![format!("is_complete = {}", self.is_complete)];
        if let Some(stamp) = &self.stamp {
            let time = stamp.as_of.strftime("%F %T").to_string();
            let mut field = Vec::new();
            target.syntax.write(
                Value::TimestampTz(&time),
                &TypeKind::TimestampTz,
                &mut field,
            );
            let time = target.syntax.decode(&field).ok().flatten();
            values.extend(time.map(|time| format!("as_of = {}", literal(&time.text))));
            values.push(format!("delivery = {}", literal(&stamp.delivery)));
            values.push(format!("stamp = {}", literal(&json(stamp))));
        }
        let tables = json(&self.tables);
        if self.saved.as_ref() != Some(&tables) {
            values.push(format!("own_tables = {}", literal(&tables)));
            self.saved = Some(tables);
        }
        let table = target.table(MARK);
        target.execute(&format!(
            "UPDATE {table} SET {} WHERE id = '{}'",
            values.join(", "),
            self.id
        ))?;
        Ok(())
    }
}

impl Record {
    /// Returns true if the table exists, with the columns and the key that it was given.
    pub(super) fn describes(&self, found: Option<&Found>) -> bool {
        found.is_some_and(|found| {
            found.primary.columns == self.key
                && self
                    .columns
                    .keys()
                    .all(|name| self.type_of(found, name).is_some())
        })
    }

    /// Returns the type that was written for a column, unless somebody has changed it.
    pub(super) fn type_of(&self, found: &Found, name: &str) -> Option<&str> {
        let column = self.columns.get(name)?;
        (found.column(name)?.sql == *column.reported.as_ref()?)
            .then_some(column.written.as_deref()?)
    }
}

pub(super) fn digest(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..DIGEST_LEN].to_owned()
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("all keys are texts")
}
