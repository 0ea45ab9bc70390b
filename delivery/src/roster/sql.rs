//! Statements within a transaction, and the conversion of their values.

use std::{
    ffi::OsString,
    os::unix::ffi::{OsStrExt, OsStringExt},
    path::{Path, PathBuf},
    str::FromStr,
};

use rusqlite::{
    Connection, Error, OptionalExtension, Params, Result, Row,
    types::{FromSql, Type},
};

#[derive(Clone, Copy)]
pub(super) struct Sql<'a>(pub(super) &'a Connection);

impl Sql<'_> {
    pub(super) fn run(self, statement: &str, values: impl Params) -> Result<()> {
        self.0.prepare_cached(statement)?.execute(values).map(drop)
    }

    pub(super) fn rows<T>(
        self,
        query: &str,
        values: impl Params,
        convert: impl FnMut(&Row<'_>) -> Result<T>,
    ) -> Result<Vec<T>> {
        let mut statement = self.0.prepare_cached(query)?;
        statement.query_map(values, convert)?.collect()
    }

    /// Returns the first column of the first row.
    pub(super) fn value<T: FromSql>(self, query: &str, values: impl Params) -> Result<Option<T>> {
        let mut statement = self.0.prepare_cached(query)?;
        statement.query_row(values, |row| row.get(0)).optional()
    }
}

/// Limits a number to the range of SQL. A subscriber can sign any time.
pub(super) fn number(value: u64) -> i64 {
    value.try_into().unwrap_or(i64::MAX)
}

pub(super) fn bytes(path: &Path) -> &[u8] {
    path.as_os_str().as_bytes()
}

pub(super) fn path(row: &Row<'_>, column: usize) -> Result<PathBuf> {
    Ok(OsString::from_vec(row.get(column)?).into())
}

pub(super) fn parsed<T: FromStr>(row: &Row<'_>, column: usize) -> Result<T> {
    let invalid = |_| Error::FromSqlConversionFailure(column, Type::Text, "invalid value".into());
    row.get::<_, String>(column)?.parse().map_err(invalid)
}
