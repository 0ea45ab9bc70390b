//! Copies an SQLite database row by row, so that a later copy needs only the rows that have changed.

use std::{io, path::Path, time::Duration};

use rusqlite::{Connection, OpenFlags, Params, Result, params_from_iter};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use sql::Value;
use store::private_file;

use crate::{DeliveryError, files};

const BUSY_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Row {
    /// Statements that create the empty database.
    Schema(String),
    Values(String, Vec<Cell>),
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Cell {
    Null,
    Integer(i64),
    Real(f64),
    Text(String),
    Blob(ByteBuf),
}

/// Opens a database that exists.
pub(crate) fn open(path: &Path) -> Result<Connection> {
    let connection = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    connection.busy_timeout(BUSY_TIMEOUT)?;
    Ok(connection)
}

/// Opens a database. Creates it as a private file if necessary.
pub(crate) fn create(path: &Path) -> Result<Connection, DeliveryError> {
    if !path.exists() {
        files::make_parents(path)
            .and_then(|()| private_file().create(true).truncate(false).open(path))
            .map_err(DeliveryError::io("create", path))?;
    }
    open(path).map_err(failure(path))
}

pub(crate) fn schema(connection: &Connection) -> Result<Row> {
    let query = "SELECT format('PRAGMA user_version = %d; PRAGMA application_id = %d; %s',
        (SELECT * FROM pragma_user_version), (SELECT * FROM pragma_application_id), group_concat(sql, ';' ORDER BY rowid))
        FROM sqlite_schema WHERE name NOT LIKE 'sqlite%'";
    connection
        .query_row(query, [], |row| row.get(0))
        .map(Row::Schema)
}

/// Returns the result of a query as rows of `table`.
pub(crate) fn select(
    connection: &Connection,
    table: &str,
    query: &str,
    values: impl Params,
) -> Result<Vec<Row>> {
    let mut statement = connection.prepare_cached(query)?;
    let width = statement.column_count();
    let rows = statement.query_map(values, |row| {
        let cells = (0..width).map(|at| row.get::<_, Value>(at).map(Cell::from));
        Ok(Row::Values(table.to_owned(), cells.collect::<Result<_>>()?))
    })?;
    rows.collect()
}

/// Fills an empty database with rows in any order.
pub(crate) fn load(connection: &mut Connection, mut rows: Vec<Row>) -> Result<()> {
    rows.sort_by_key(|row| !matches!(row, Row::Schema(_)));
    connection.execute_batch("PRAGMA foreign_keys = OFF")?;
    let transaction = connection.transaction()?;
    for row in rows {
        match row {
            Row::Schema(statements) => transaction.execute_batch(&statements)?,
            Row::Values(table, cells) => {
                let marks = vec!["?"; cells.len()].join(", ");
                let mut insert = transaction
                    .prepare_cached(&format!("REPLACE INTO {table} VALUES ({marks})"))?;
                insert.execute(params_from_iter(cells.into_iter().map(Value::from)))?;
            }
        }
    }
    transaction.commit()
}

pub(crate) fn failure(path: &Path) -> impl Fn(rusqlite::Error) -> DeliveryError {
    move |error| DeliveryError::io("use", path)(io::Error::other(error.to_string()))
}

impl From<Value> for Cell {
    fn from(value: Value) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Boolean(flag) => Self::Integer(flag.into()),
            Value::Integer(number) => Self::Integer(number),
            Value::Real(number) => Self::Real(number),
            Value::Text(text) => Self::Text(text),
            Value::Bytes(bytes) => Self::Blob(bytes.into()),
        }
    }
}

impl From<Cell> for Value {
    fn from(cell: Cell) -> Self {
        match cell {
            Cell::Null => Self::Null,
            Cell::Integer(number) => Self::Integer(number),
            Cell::Real(number) => Self::Real(number),
            Cell::Text(text) => Self::Text(text),
            Cell::Blob(bytes) => Self::Bytes(bytes.into_vec()),
        }
    }
}
