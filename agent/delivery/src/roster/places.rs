//! Names and paths of the tenants, which change when homes are moved.

use std::path::{Path, PathBuf};

use ::sql::Result;

use super::{
    Cause, sealing,
    sql::{self, Params, Sql, bytes},
};

/// Location of a tenant, and the point up to which the roster has read its home.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) name: String,
    pub(super) path: PathBuf,
    pub(super) added: u64,
    seen: u64,
    pub(super) stamp: Option<Vec<u8>>,
    pub(super) log: Option<[u8; 32]>,
    /// Size and root of the newest checkpoint.
    pub(super) head: Option<(u64, [u8; 32])>,
    pub(super) is_behind: bool,
    pub(super) defect: Option<Cause>,
}

pub(super) fn all(sql: Sql<'_>) -> Result<Vec<Place>> {
    select(sql, "", [])
}

pub(super) fn at(sql: Sql<'_>, path: &Path) -> Result<Option<Place>> {
    Ok(select(sql, "WHERE path = ?1", [bytes(path)])?.pop())
}

pub(super) fn named(sql: Sql<'_>, name: &str) -> Result<Option<Place>> {
    Ok(select(sql, "WHERE name = ?1", [name])?.pop())
}

/// Returns the tenants with any of these names. Works only in PostgreSQL.
pub(super) fn all_named(sql: Sql<'_>, names: &[&str]) -> Result<Vec<Place>> {
    select(
        sql,
        "WHERE name = ANY (string_to_array(?1, '/'))",
        [names.join("/")],
    )
}

/// Returns the tenants with one log, oldest first. There are several if a home was copied under another name.
pub(super) fn with_log(sql: Sql<'_>, log: Option<[u8; 32]>) -> Result<Vec<Place>> {
    select(sql, "WHERE log = ?1 ORDER BY added", [log])
}

pub(super) fn has_directory(sql: Sql<'_>, directory: &Path) -> Result<bool> {
    let query = "SELECT 1 FROM directories WHERE path = ?1";
    Ok(sql.value::<u8>(query, [bytes(directory)])?.is_some())
}

/// Adds a tenant, and returns its name.
pub(super) fn add(sql: Sql<'_>, path: &Path) -> Result<String> {
    let name = free_name(sql, local_name(path))?;
    sql.run(
        "INSERT INTO tenants (name, path, added, seen) SELECT ?1, ?2, revision, revision FROM roster",
        (&name, bytes(path)),
    )?;
    add_directory(sql, path)?;
    Ok(name)
}

/// Changes the path of a tenant. Another tenant at that path is marked as gone, until its own home is found.
pub(super) fn relocate(sql: Sql<'_>, place: &Place, path: &Path) -> Result<()> {
    let update =
        "UPDATE tenants SET name = ?2, path = ?3, defect = ?4, stamp = NULL WHERE path = ?1";
    if let Some(other) = at(sql, path)? {
        let name = free_name(sql, &format!("{}@replaced", local_name(path)))?;
        let nowhere = path.with_file_name(&name);
        let gone = Cause::HomeGone.name();
        sql.run(update, (bytes(&other.path), name, bytes(&nowhere), gone))?;
    }
    let name = if place.name == local_name(path) {
        place.name.clone()
    } else {
        free_name(sql, local_name(path))?
    };
    sql.run(
        update,
        (bytes(&place.path), name, bytes(path), None::<&str>),
    )?;
    add_directory(sql, path)
}

/// Gives a tenant the name of its home, and a number to the tenant that had this name.
pub(super) fn give_plain_name(sql: Sql<'_>, path: &Path) -> Result<()> {
    let name = local_name(path);
    let numbered = free_name(sql, name)?;
    sql.run(
        "UPDATE tenants SET name = ?2 WHERE name = ?1",
        (name, numbered),
    )?;
    sql.run(
        "UPDATE tenants SET name = ?2 WHERE path = ?1",
        (bytes(path), name),
    )
}

pub(super) fn remove(sql: Sql<'_>, name: &str) -> Result<()> {
    sql.run("DELETE FROM tenants WHERE name = ?1", [name])
}

pub(super) fn local_name(path: &Path) -> &str {
    let name = path.file_name().and_then(|name| name.to_str());
    name.unwrap_or_default()
}

pub(super) fn add_directory(sql: Sql<'_>, home: &Path) -> Result<()> {
    let insert = "INSERT INTO directories VALUES (?1) ON CONFLICT DO NOTHING";
    sql.run(insert, [home.parent().map(bytes)])
}

fn free_name(sql: Sql<'_>, wanted: &str) -> Result<String> {
    let mut name = wanted.to_owned();
    let mut number = 1;
    while named(sql, &name)?.is_some() {
        number += 1;
        name = format!("{wanted}@{number}");
    }
    Ok(name)
}

fn select(sql: Sql<'_>, condition: &str, values: impl Params) -> Result<Vec<Place>> {
    let proven = sql.keys().proven_columns();
    let query = format!(
        "SELECT name, path, added, seen, stamp, log, log_size, log_root, is_behind, defect{proven} FROM tenants {condition}"
    );
    sql.rows(&query, values, |row| {
        Ok(Place {
            name: row.get(0)?,
            path: sql::path(row, 1)?,
            added: row.get(2)?,
            seen: row.get(3)?,
            stamp: if sealing::is_proven(row)? {
                row.get(4)?
            } else {
                None
            },
            log: row.get(5)?,
            head: Option::zip(row.get(6)?, row.get(7)?),
            is_behind: row.get(8)?,
            defect: row.get(9)?,
        })
    })
}
