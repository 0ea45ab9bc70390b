//! Statements within a transaction of either engine, and the conversion of their values.

use std::{
    path::{Path, PathBuf},
    str::FromStr,
};

use ::sql::{Connection, Error, FromValue, Result, ToValue, Value};
use rusqlite::params_from_iter;
use store::backing;
use system::names;

use super::{postgres, sealing::Keys};

#[derive(Clone, Copy)]
pub(super) enum Sql<'a> {
    Sqlite(&'a rusqlite::Connection),
    Postgres(&'a postgres::Statements<'a>),
}

/// Row of a result, which converts only the values that are asked for.
pub(super) struct Row<'a> {
    cell: &'a dyn Fn(usize) -> Result<Value>,
    pub(super) width: usize,
    pub(super) keys: Keys,
}

pub(super) trait Params {
    fn into_values(self) -> Vec<Value>;
}

impl Sql<'_> {
    /// Runs a statement. PostgreSQL gets it only with the next query or the commit, which then reports its failure.
    pub(super) fn run(self, statement: &str, values: impl Params) -> Result<()> {
        match self {
            Self::Sqlite(connection) => {
                connection.query(statement, &values.into_values()).map(drop)
            }
            Self::Postgres(statements) => statements.queue(statement, values.into_values()),
        }
    }

    /// Lets PostgreSQL answer a query together with the next one. No statement may change its rows until the caller asks for them.
    pub(super) fn read_ahead(self, query: &str, values: impl Params) -> Result<()> {
        match self {
            Self::Sqlite(_) => Ok(()),
            Self::Postgres(statements) => statements.read_ahead(query, values.into_values()),
        }
    }

    pub(super) fn rows<T>(
        self,
        query: &str,
        values: impl Params,
        mut convert: impl FnMut(&Row<'_>) -> Result<T>,
    ) -> Result<Vec<T>> {
        let keys = self.keys();
        match self {
            Self::Sqlite(connection) => {
                let mut statement = connection.prepare_cached(query)?;
                let width = statement.column_count();
                let rows =
                    statement.query_and_then(params_from_iter(values.into_values()), |row| {
                        convert(&Row {
                            cell: &|column| Ok(row.get(column)?),
                            width,
                            keys,
                        })
                    });
                rows?.collect()
            }
            Self::Postgres(statements) => {
                let rows = statements.query(query, values.into_values())?.into_iter();
                rows.map(|row| {
                    convert(&Row {
                        cell: &|column| row.get(column),
                        width: row.0.len(),
                        keys,
                    })
                })
                .collect()
            }
        }
    }

    /// Returns the first column of the first row.
    pub(super) fn value<T: FromValue>(self, query: &str, values: impl Params) -> Result<Option<T>> {
        Ok(self
            .rows(query, values, |row| row.get(0))?
            .into_iter()
            .next())
    }

    pub(super) fn keys(self) -> Keys {
        match self {
            Self::Sqlite(_) => Keys::NONE,
            Self::Postgres(statements) => statements.keys,
        }
    }
}

impl Row<'_> {
    pub(super) fn get<T: FromValue>(&self, column: usize) -> Result<T> {
        T::from_value((self.cell)(column)?).ok_or_else(|| invalid(column))
    }

    pub(super) fn values(&self) -> Result<Vec<Value>> {
        (0..self.width).map(self.cell).collect()
    }
}

impl Params for [Value; 0] {
    fn into_values(self) -> Vec<Value> {
        Vec::new()
    }
}

impl<T: ToValue> Params for [T; 1] {
    fn into_values(self) -> Vec<Value> {
        self.as_slice().into_values()
    }
}

impl<T: ToValue> Params for &[T] {
    fn into_values(self) -> Vec<Value> {
        self.iter().map(T::to_value).collect()
    }
}

macro_rules! tuples {
    ($(($($type:ident $at:tt),*))*) => {$(
        impl<$($type: ToValue),*> Params for ($($type,)*) {
            fn into_values(self) -> Vec<Value> {
                vec![$(self.$at.to_value()),*]
            }
        }
    )*};
}

tuples! {
    (A 0, B 1)
    (A 0, B 1, C 2)
    (A 0, B 1, C 2, D 3)
    (A 0, B 1, C 2, D 3, E 4)
    (A 0, B 1, C 2, D 3, E 4, F 5)
    (A 0, B 1, C 2, D 3, E 4, F 5, G 6)
}

/// Limits a number to the range of SQL. A subscriber can sign any time.
pub(super) fn number(value: u64) -> i64 {
    value.try_into().unwrap_or(i64::MAX)
}

pub(super) fn bytes(path: &Path) -> Vec<u8> {
    backing::portable_path(path)
        .into_os_string()
        .into_encoded_bytes()
}

pub(super) fn path(row: &Row<'_>, column: usize) -> Result<PathBuf> {
    let stored: Vec<u8> = row.get(column)?;
    Ok(backing::local_path(names::os_str(&stored).as_ref()))
}

pub(super) fn parsed<T: FromStr>(row: &Row<'_>, column: usize) -> Result<T> {
    row.get::<String>(column)?
        .parse()
        .map_err(|_| invalid(column))
}

fn invalid(column: usize) -> Error {
    Error::Conversion(format!("column {column} of a query of the roster"))
}
