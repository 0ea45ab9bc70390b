//! Reads the tables of a database, and the way in which their columns store values.

use std::collections::BTreeMap;

use rusqlite::Connection;
use tables::values::TypeKind;

use super::rows;
use crate::{
    load::catalog::{Accepts, Affinity, Catalog, Column, ForeignKey, Table, TableName},
    sqlite::{quoted, types},
};

/// Foreign key as SQLite lists it.
#[derive(Default)]
pub(super) struct Reference {
    pub(super) columns: Vec<String>,
    pub(super) parent: String,
    /// Columns of the parent, or none for its primary key.
    references: Vec<String>,
}

pub(super) fn read(connection: &Connection) -> rusqlite::Result<Catalog> {
    let mut tables = Vec::new();
    for (name, is_strict) in names(connection, "table")? {
        let mut table = read_columns(connection, &name, is_strict)?;
        read_keys(connection, &mut table)?;
        table.has_row_numbers = has_hidden_rowid(connection, &table);
        tables.push(table);
    }
    let parents = BTreeMap::from_iter(tables.iter().map(|table| {
        let primary = table
            .primary
            .iter()
            .map(|&at| table.columns[at].name.clone());
        (
            table.name.name.to_ascii_lowercase(),
            (table.name.clone(), Vec::from_iter(primary)),
        )
    }));
    for key in tables.iter_mut().flat_map(|table| &mut table.foreign) {
        if let Some((name, primary)) = parents.get(&key.parent.name.to_ascii_lowercase()) {
            key.parent.clone_from(name);
            if key.references.is_empty() {
                key.references.clone_from(primary);
            }
        }
    }
    Ok(Catalog {
        tables,
        default_namespace: None,
        ignores_case: true,
    })
}

/// Returns the tables of the kind `table`, `virtual` or `shadow`, each with true if it is strict.
pub(super) fn names(
    connection: &Connection,
    kind: &str,
) -> rusqlite::Result<BTreeMap<String, bool>> {
    let all = rows(connection, "PRAGMA main.table_list", |row| {
        let name: String = row.get("name")?;
        let is_wanted = row.get::<_, String>("type")? == kind && !name.starts_with("sqlite_");
        Ok(is_wanted.then_some((name, row.get("strict")?)))
    })?;
    Ok(all.into_iter().flatten().collect())
}

/// Returns the foreign keys of a table by their numbers.
pub(super) fn references(
    connection: &Connection,
    table: &str,
) -> rusqlite::Result<BTreeMap<i64, Reference>> {
    let mut keys = BTreeMap::<i64, Reference>::new();
    rows(
        connection,
        &format!("PRAGMA main.foreign_key_list({})", quoted(table)),
        |row| {
            let key = keys.entry(row.get("id")?).or_default();
            key.parent = row.get("table")?;
            key.columns.push(row.get("from")?);
            key.references.extend(row.get::<_, Option<String>>("to")?);
            Ok(())
        },
    )?;
    Ok(keys)
}

fn read_columns(connection: &Connection, name: &str, is_strict: bool) -> rusqlite::Result<Table> {
    let mut primary = BTreeMap::<usize, usize>::new();
    let columns = rows(
        connection,
        &format!("PRAGMA main.table_xinfo({})", quoted(name)),
        |row| {
            primary.insert(row.get("pk")?, row.get("cid")?);
            Ok(Column {
                name: row.get("name")?,
                accepts: accepts(row.get("type")?, is_strict),
                is_required: row.get("notnull")?,
                has_default: row
                    .get_ref("dflt_value")?
                    .as_bytes()
                    .is_ok_and(|sql| !sql.eq_ignore_ascii_case(b"NULL")),
                is_generated: row.get::<_, i64>("hidden")? != 0,
                has_counter: false,
            })
        },
    )?;
    // Columns outside of the key have the place 0.
    primary.remove(&0);
    Ok(Table {
        name: TableName::plain(name),
        columns,
        primary: primary.into_values().collect(),
        ..Table::default()
    })
}

fn read_keys(connection: &Connection, table: &mut Table) -> rusqlite::Result<()> {
    let mut has_key_index = false;
    let unique = rows(
        connection,
        &format!("PRAGMA main.index_list({})", quoted(&table.name.name)),
        |row| {
            let is_primary = row.get::<_, String>("origin")? == "pk";
            has_key_index |= is_primary;
            let is_key = row.get("unique")? && !is_primary && !row.get::<_, bool>("partial")?;
            Ok(is_key.then_some(row.get::<_, String>("name")?))
        },
    )?;
    for index in unique.into_iter().flatten() {
        // An expression has a negative number.
        let columns = rows(
            connection,
            &format!("PRAGMA main.index_info({})", quoted(&index)),
            |row| Ok(usize::try_from(row.get::<_, i64>("cid")?).ok()),
        )?;
        table
            .unique
            .extend(columns.into_iter().collect::<Option<Vec<_>>>());
    }
    // A primary key without an index is the rowid. It takes only integers, and puts a new one in the place of NULL.
    if let [only] = table.primary[..]
        && !has_key_index
    {
        let column = &mut table.columns[only];
        column.accepts.affinity = None;
        column.is_required = true;
        column.has_default = true;
        column.has_counter = true;
    }
    for key in references(connection, &table.name.name)?.into_values() {
        if let Some(columns) = table.positions(&key.columns) {
            table.foreign.push(ForeignKey {
                name: String::new(),
                columns,
                parent: TableName::plain(key.parent),
                references: key.references,
            });
        }
    }
    Ok(())
}

/// Returns true if a table has a rowid, and no column is that or has one of its names.
fn has_hidden_rowid(connection: &Connection, table: &Table) -> bool {
    let hides = |column: &Column| {
        column.has_counter
            || matches!(
                &*column.name.to_ascii_lowercase(),
                "rowid" | "_rowid_" | "oid"
            )
    };
    let query = format!("SELECT rowid FROM main.{}", quoted(&table.name.name));
    !table.columns.iter().any(hides) && connection.prepare(&query).is_ok()
}

fn accepts(sql: String, is_strict: bool) -> Accepts {
    let affinity = match types::affinity(&sql) {
        _ if is_strict => sql.eq_ignore_ascii_case("ANY").then_some(Affinity::None),
        TypeKind::Text { .. } => Some(Affinity::Text),
        TypeKind::Float { .. } => Some(Affinity::Real),
        kind if kind == TypeKind::Binary || sql.is_empty() => Some(Affinity::None),
        _ => Some(Affinity::Numeric),
    };
    let kind = match types::declared(&sql) {
        TypeKind::Integer { .. } => TypeKind::BIGINT,
        // The codec writes a long decimal as text, and any other as a number.
        TypeKind::Decimal { size, .. } => TypeKind::Decimal {
            size,
            is_long: affinity == Some(Affinity::Text),
        },
        kind => kind,
    };
    let is_integer = matches!(kind, TypeKind::Integer { .. } | TypeKind::Boolean);
    Accepts {
        range: is_integer.then(|| i64::MIN.into()..=i64::MAX.into()),
        kind,
        sql,
        affinity,
        ..Accepts::default()
    }
}
