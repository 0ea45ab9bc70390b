//! Chooses the statements in which a script marks the collations of the application.

use std::collections::BTreeMap;

use protocol::manifest::{SourceWarning, WarningKind};
use rusqlite::{Connection, config::DbConfig};

use super::schema::Object;
use crate::sqlite::{collation, quoted};

/// Statements in which `sqlite3` gets a collation that it knows.
#[derive(Debug, Default)]
pub(super) struct Marks {
    /// Marked SQL by the name of its table or index.
    marked: BTreeMap<String, String>,
    pub(super) warnings: Vec<SourceWarning>,
}

impl Marks {
    pub(super) fn choose(connection: &Connection, objects: &[Object]) -> rusqlite::Result<Self> {
        let mut by_table = BTreeMap::<String, Vec<&Object>>::new();
        for kind in ["table", "index"] {
            for object in objects.iter().filter(|o| o.kind == kind && !o.is_virtual()) {
                let table = object.table.to_ascii_lowercase();
                by_table.entry(table).or_default().push(object);
            }
        }
        let mut marks = Self::default();
        for (table, objects) in &by_table {
            let Some(name) = objects.iter().find_map(|o| collation::names(&o.sql).next()) else {
                continue;
            };
            let marked: Vec<String> = objects.iter().map(|o| collation::mark(&o.sql)).collect();
            if marked
                .iter()
                .all(|sql| collation::names(sql).next().is_none())
                && keeps_layout(connection, table, &marked)?
            {
                let names = objects.iter().map(|object| object.name.clone());
                marks.marked.extend(names.zip(marked));
            } else {
                marks.warnings.push(WarningKind::Other.with(format!(
                    "table {} needs the collation {name}, which SQLite does not include: \
                     `souverain import` can restore it, but recover.sh cannot",
                    objects[0].table
                )));
            }
        }
        Ok(marks)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.marked.is_empty()
    }

    /// Returns the SQL of an object for the script.
    pub(super) fn sql<'a>(&'a self, object: &'a Object) -> &'a str {
        // A trigger can have the name of a table.
        let marked = self.marked.get(&object.name);
        marked
            .filter(|_| object.kind != "trigger")
            .unwrap_or(&object.sql)
    }
}

/// Returns true if the marked statements create the same indexes. SQLite merges keys, and columns of keys, that differ only in
/// their collation once this is the same.
fn keeps_layout(source: &Connection, table: &str, marked: &[String]) -> rusqlite::Result<bool> {
    let scratch = Connection::open_in_memory()?;
    scratch.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, false)?;
    for sql in marked {
        // A missing function has its own warning.
        let _ = scratch
            .prepare(sql)
            .and_then(|mut create| create.raw_execute());
    }
    let (own, made) = (indexes(source, table)?, indexes(&scratch, table)?);
    let is_key = |name: &&String| name.starts_with("sqlite_autoindex_");
    let same_keys = own.keys().filter(is_key).eq(made.keys().filter(is_key));
    let is_made = scratch.table_exists(None, table)?;
    Ok(!is_made
        || same_keys
            && made
                .iter()
                .all(|(name, columns)| own.get(name) == Some(columns)))
}

/// Returns the numbers of the stored columns of each index of a table.
fn indexes(connection: &Connection, table: &str) -> rusqlite::Result<BTreeMap<String, Vec<i64>>> {
    let mut list = connection.prepare(&format!("PRAGMA main.index_list({})", quoted(table)))?;
    let with_columns = |row: &rusqlite::Row<'_>| {
        let name: String = row.get("name")?;
        let mut info =
            connection.prepare(&format!("PRAGMA main.index_xinfo({})", quoted(&name)))?;
        let columns = info.query_map([], |row| row.get("cid"))?;
        Ok((name, columns.collect::<Result<_, _>>()?))
    };
    list.query_map([], with_columns)?.collect()
}
