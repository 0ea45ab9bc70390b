//! Checks the foreign keys of changed tables.

use std::{collections::BTreeMap, path::Path};

use rusqlite::Connection;
use snapshot::target::TargetError;

use super::{
    catalog::{self, Reference},
    failed,
};
use crate::{
    load::engine::{MISSING_PARENT, column_names},
    sqlite::{message, quoted},
};

/// Fails if a row breaks a key that `is_chosen` selects by the names of its child and its parent, in lower case.
/// Returns a remark for each table whose keys SQLite cannot enforce.
pub(crate) fn check(
    connection: &Connection,
    path: &Path,
    is_chosen: &dyn Fn(&str, &str) -> bool,
) -> Result<Vec<String>, TargetError> {
    let cannot = failed("check the foreign keys of", path);
    let mut remarks = Vec::new();
    for child in catalog::names(connection, "table")
        .map_err(cannot)?
        .into_keys()
    {
        let mut keys = catalog::references(connection, &child).map_err(cannot)?;
        keys.retain(|_, key| {
            is_chosen(
                &child.to_ascii_lowercase(),
                &key.parent.to_ascii_lowercase(),
            )
        });
        if keys.is_empty() {
            continue;
        }
        // This fails if a key refers to columns that are not unique.
        let mut check = match connection.prepare(&format!(
            "PRAGMA main.foreign_key_check({})",
            quoted(&child)
        )) {
            Ok(check) => check,
            Err(cause)
                if cause
                    .sqlite_error_code()
                    .is_none_or(|code| code == rusqlite::ErrorCode::Unknown) =>
            {
                remarks.push(format!(
                    "the foreign keys of table {child} were not checked: {}",
                    message(&cause)
                ));
                continue;
            }
            Err(cause) => return Err(cannot(cause)),
        };
        if let Some(key) = first_broken(&mut check, &keys).map_err(cannot)? {
            let columns = column_names(&child, &key.columns);
            return Err(TargetError::Database {
                what: "cannot load the rows".to_owned(),
                hint: Some(MISSING_PARENT.to_owned()),
                cause: format!(
                    "rows of {child} would refer to rows that {} lacks (foreign key in {columns})",
                    key.parent
                )
                .into(),
            });
        }
    }
    Ok(remarks)
}

fn first_broken<'a>(
    check: &mut rusqlite::Statement<'_>,
    keys: &'a BTreeMap<i64, Reference>,
) -> rusqlite::Result<Option<&'a Reference>> {
    let mut rows = check.query([])?;
    while let Some(row) = rows.next()? {
        if let Some(key) = keys.get(&row.get::<_, i64>("fkid")?) {
            return Ok(Some(key));
        }
    }
    Ok(None)
}
