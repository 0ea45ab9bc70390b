//! Chooses the tables whose rows are exported.
//!
//! The schema always contains all tables, because views and triggers can need them. The exception are virtual tables:
//! without the rows of the tables in which they keep their data, they would be damaged.

use std::collections::BTreeSet;

use protocol::manifest::{ForeignKey, SourceWarning, TableKeys, WarningKind};
use rusqlite::Connection;
use snapshot::source::SourceError;
use tables::pattern::TableRules;

use super::schema::Object;

/// Tables that an export leaves out.
#[derive(Debug, Default)]
pub(super) struct LeftOut {
    /// Tables without rows, but with a place in the schema.
    rows: BTreeSet<String>,
    pub(super) warnings: Vec<SourceWarning>,
}

impl LeftOut {
    pub(super) fn has_rows_of(&self, table: &str) -> bool {
        self.rows.contains(table)
    }

    /// Returns a warning for each foreign key of an exported table to rows that were left out.
    pub(super) fn dangling_keys(&self, table: &str, keys: &TableKeys) -> Vec<SourceWarning> {
        let is_left_out = |key: &&ForeignKey| {
            let mut rows = self.rows.iter();
            rows.any(|name| name.eq_ignore_ascii_case(&key.table))
        };
        let warning = |key: &ForeignKey| {
            let columns = key.columns.join(", ");
            WarningKind::DanglingKey.with(format!(
                "table {table} ({columns}) refers to rows of {}, which were left out",
                key.table
            ))
        };
        keys.foreign
            .iter()
            .filter(is_left_out)
            .map(warning)
            .collect()
    }

    /// Applies the rules, and removes virtual tables that they leave out from `objects`.
    pub(super) fn choose(
        connection: &Connection,
        objects: &mut Vec<Object>,
        rules: &TableRules,
        failed: impl Fn(rusqlite::Error) -> SourceError,
    ) -> Result<Self, SourceError> {
        let mut left_out = Self::default();
        if rules.is_empty() {
            return Ok(left_out);
        }
        let shadows = shadow_tables(connection).map_err(failed)?;
        let is_user_table = |o: &&Object| o.kind == "table" && !o.is_internal();
        let virtual_tables = objects.iter().filter(|o| o.is_virtual());
        let virtual_tables: Vec<String> = virtual_tables.map(|o| o.name.clone()).collect();
        // A virtual table and the tables with its data are one.
        let owner = |name: &String| {
            let owns = |table: &&String| name.starts_with(&format!("{table}_"));
            let owner = virtual_tables
                .iter()
                .filter(owns)
                .max_by_key(|table| table.len());
            owner
                .filter(|_| shadows.contains(name))
                .unwrap_or(name)
                .clone()
        };
        let names: Vec<String> = objects
            .iter()
            .filter(is_user_table)
            .map(|o| o.name.clone())
            .collect();
        let owners: Vec<Vec<String>> = names.iter().map(|name| vec![owner(name)]).collect();
        let chosen = rules.choose(&owners)?;
        let mut removed = BTreeSet::new();
        for ((name, owner), _) in names.iter().zip(&owners).zip(&chosen).filter(|(_, c)| !**c) {
            if virtual_tables.contains(&owner[0]) {
                removed.insert(name.clone());
            } else {
                left_out.rows.insert(name.clone());
            }
        }
        objects.retain(|object| !removed.contains(&object.table));
        let removed = virtual_tables
            .iter()
            .filter(|table| removed.contains(*table));
        left_out.warnings.extend(removed.map(|table| {
            WarningKind::Other.with(format!("virtual table {table} was left out; triggers and views that use it do not work without it"))
        }));
        // Statistics contain samples of the data.
        let statistics = objects.iter().map(|object| &object.name);
        let statistics = statistics.filter(|name| name.starts_with("sqlite_stat"));
        left_out.rows.extend(statistics.cloned());
        Ok(left_out)
    }
}

/// Returns the tables in which virtual tables keep their data.
fn shadow_tables(connection: &Connection) -> rusqlite::Result<BTreeSet<String>> {
    let sql = "SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'shadow'";
    connection
        .prepare(sql)?
        .query_map([], |row| row.get(0))?
        .collect()
}
