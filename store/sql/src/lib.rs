//! Runs the same statements on SQLite and on PostgreSQL.
//!
//! ```
//! use souverain_sql::{Connection, params};
//!
//! let sql: &dyn Connection = &rusqlite::Connection::open_in_memory()?;
//! assert_eq!(sql.value("SELECT ?1 + 1", params![2])?, Some(3));
//! # Ok::<(), souverain_sql::Error>(())
//! ```

mod error;
pub mod shared;
mod sqlite;
mod value;

pub use error::{Error, Result};
pub use value::{FromValue, Row, ToValue, Value};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    Sqlite,
    Postgres,
}

/// A connection, or a transaction on it. Placeholders are `?1`, `?2` and so on, or `?` for the next number.
///
/// PostgreSQL gets an integer as `bigint`, and infers the type of a text or of NULL from its first use.
pub trait Connection {
    fn dialect(&self) -> Dialect;
    /// Runs one statement, and returns the number of rows that it has changed.
    fn execute(&self, sql: &str, values: &[Value]) -> Result<u64>;
    fn query(&self, sql: &str, values: &[Value]) -> Result<Vec<Row>>;
    /// Runs statements without placeholders, up to the first that fails.
    fn batch(&self, sql: &str) -> Result<()>;

    /// Runs statements up to the first that fails, and returns the rows of each.
    ///
    /// PostgreSQL needs one round trip for all. Outside a transaction, it commits all or none.
    fn pipeline(&self, statements: &[(&str, &[Value])]) -> Result<Vec<Vec<Row>>> {
        statements
            .iter()
            .map(|(sql, values)| self.query(sql, values))
            .collect()
    }
}

impl dyn Connection + '_ {
    /// Returns the first column of the first row.
    pub fn value<T: FromValue>(&self, sql: &str, values: &[Value]) -> Result<Option<T>> {
        self.query(sql, values)?
            .first_mut()
            .map(|row| row.take(0))
            .transpose()
    }

    /// Returns the first column of each row.
    pub fn values<T: FromValue>(&self, sql: &str, values: &[Value]) -> Result<Vec<T>> {
        self.query(sql, values)?
            .iter_mut()
            .map(|row| row.take(0))
            .collect()
    }

    /// Runs one statement for each list of values, as a [`Connection::pipeline`].
    pub fn execute_each(&self, sql: &str, lists: &[Vec<Value>]) -> Result<()> {
        let statements: Vec<_> = lists.iter().map(|values| (sql, &values[..])).collect();
        self.pipeline(&statements).map(drop)
    }
}

/// Converts its arguments to a `&[Value]`.
#[macro_export]
macro_rules! params {
    ($($value:expr),* $(,)?) => {
        &[$($crate::ToValue::to_value(&$value)),*] as &[$crate::Value]
    };
}
