//! Keys of a table, as the manifest describes them.

use std::collections::{BTreeMap, btree_map::Entry};

use protocol::manifest::{ForeignKey, TableKeys};
use rusqlite::Connection;

use crate::sqlite::quoted;

pub(super) fn read(connection: &Connection, table: &str) -> rusqlite::Result<TableKeys> {
    Ok(TableKeys {
        primary: primary(connection, table)?,
        unique: unique(connection, table)?,
        foreign: foreign(connection, table)?,
    })
}

fn primary(connection: &Connection, table: &str) -> rusqlite::Result<Vec<String>> {
    let mut info = connection.prepare(&format!("PRAGMA main.table_xinfo({})", quoted(table)))?;
    let mut rows = info.query([])?;
    let mut columns = BTreeMap::new();
    while let Some(row) = rows.next()? {
        let position: i64 = row.get("pk")?;
        if position > 0 {
            columns.insert(position, row.get("name")?);
        }
    }
    Ok(columns.into_values().collect())
}

fn unique(connection: &Connection, table: &str) -> rusqlite::Result<Vec<Vec<String>>> {
    let mut list = connection.prepare(&format!("PRAGMA main.index_list({})", quoted(table)))?;
    let mut rows = list.query([])?;
    let mut found = BTreeMap::new();
    while let Some(row) = rows.next()? {
        let is_unique = row.get("unique")? && !row.get::<_, bool>("partial")?;
        if !is_unique || row.get_ref("origin")?.as_bytes() == Ok(b"pk") {
            continue;
        }
        let index: String = row.get("name")?;
        let mut info =
            connection.prepare(&format!("PRAGMA main.index_info({})", quoted(&index)))?;
        // An expression has no name.
        let columns = info.query_map([], |row| row.get::<_, Option<String>>("name"))?;
        if let Some(columns) = columns.collect::<rusqlite::Result<Option<Vec<String>>>>()? {
            found.insert(index, columns);
        }
    }
    Ok(found.into_values().collect())
}

fn foreign(connection: &Connection, table: &str) -> rusqlite::Result<Vec<ForeignKey>> {
    let sql = format!("PRAGMA main.foreign_key_list({})", quoted(table));
    let mut list = connection.prepare(&sql)?;
    let mut rows = list.query([])?;
    let mut found: BTreeMap<i64, ForeignKey> = BTreeMap::new();
    while let Some(row) = rows.next()? {
        let key = match found.entry(row.get("id")?) {
            Entry::Occupied(key) => key.into_mut(),
            Entry::Vacant(new) => new.insert(ForeignKey {
                columns: Vec::new(),
                table: row.get("table")?,
                references: Vec::new(),
            }),
        };
        key.columns.push(row.get("from")?);
        key.references.extend(row.get::<_, Option<String>>("to")?);
    }
    Ok(found.into_values().collect())
}
