//! State of the server in SQLite. Commands such as `token create` change it while the server runs.

use std::{
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use connectors::roots::PRIVATE_DATABASE;
use rusqlite::{Connection, ErrorCode, ToSql, TransactionBehavior, types::Type};
use serde::{Serialize, de::DeserializeOwned};

use crate::error::{Refusal, Result, at};

const SCHEMA: &str = include_str!("schema.sql");
const ADDITIONS: &str = include_str!("schema_additions.sql");
/// Size in bytes of a file that is deleted when the disk is full, so that the server can still store and send an alert.
const RESERVE_SIZE: u64 = 4 << 20;
/// Maximum time to wait for another process that writes.
const BUSY_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of prepared statements that a connection keeps.
const STATEMENTS_MAX: usize = 128;

/// Document in a table of `schema.sql`.
pub(crate) trait Record: Serialize + DeserializeOwned {
    const TABLE: &str;
}

pub(crate) type Parameters<'a> = &'a [&'a dyn ToSql];

/// Two connections, so that readers never wait for the disk.
pub(crate) struct Database {
    reader: Mutex<Connection>,
    writer: Mutex<Connection>,
    reserve: PathBuf,
}

/// Access to the tables, for reading or within a transaction.
#[derive(Clone, Copy)]
pub(crate) enum Tables<'a> {
    Committed(&'a Database),
    Transaction(&'a Connection),
}

/// Locks a mutex whose content stays usable after a panic.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Parses the JSON of a row.
pub(crate) fn parse<T: DeserializeOwned>(text: &str) -> Result<T> {
    let malformed =
        |error| rusqlite::Error::FromSqlConversionFailure(0, Type::Text, Box::new(error));
    Ok(serde_json::from_str(text).map_err(malformed)?)
}

impl Database {
    pub(crate) fn open(path: &Path) -> Result<Self> {
        // SQLite does not wait for another process that creates the database.
        let directory = std::fs::File::open(path.parent().unwrap_or(path)).map_err(at(path))?;
        rustix::fs::flock(&directory, rustix::fs::FlockOperation::LockExclusive)
            .map_err(std::io::Error::from)?;
        let connect = || -> Result<_> {
            let connection = Connection::open(path)?;
            connection.busy_timeout(BUSY_TIMEOUT)?;
            connection.set_prepared_statement_cache_capacity(STATEMENTS_MAX);
            connection.execute_batch(
                "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA secure_delete = ON",
            )?;
            Ok(connection)
        };
        let writer = connect()?;
        match writer.query_row("PRAGMA user_version", [], |row| row.get(0))? {
            0 => writer.execute_batch(&format!(
                "BEGIN; PRAGMA application_id = {PRIVATE_DATABASE}; {SCHEMA} COMMIT"
            ))?,
            1 => {}
            _ => {
                return Err(Refusal::Unavailable.with(
                    format!("{} has a later format", path.display()),
                    "use a later version of souverain",
                ));
            }
        }
        writer.execute_batch(ADDITIONS)?;
        Ok(Self {
            reader: Mutex::new(connect()?),
            writer: Mutex::new(writer),
            reserve: path.with_file_name("reserve"),
        })
    }

    /// Returns a database without a file and without tables, for a command that makes no query.
    pub(crate) fn unused() -> Result<Self> {
        Ok(Self {
            reader: Mutex::new(Connection::open_in_memory()?),
            writer: Mutex::new(Connection::open_in_memory()?),
            reserve: PathBuf::new(),
        })
    }

    pub(crate) fn read(&self) -> Tables<'_> {
        Tables::Committed(self)
    }

    /// Runs a query with two columns: the number of a row, and its JSON, which is not parsed.
    pub(crate) fn rows(&self, sql: &str, parameters: Parameters<'_>) -> Result<Vec<(i64, String)>> {
        Ok(lock(&self.reader)
            .prepare_cached(sql)?
            .query_map(parameters, |row| Ok((row.get(0)?, row.get(1)?)))?
            .collect::<Result<_, _>>()?)
    }

    /// Returns a number that changes with each transaction, also with those of other processes.
    pub(crate) fn version(&self) -> Result<u64> {
        Ok(lock(&self.reader)
            .prepare_cached("PRAGMA data_version")?
            .query_row([], |row| row.get(0))?)
    }

    /// Makes changes in one transaction. They are durable on return.
    pub(crate) fn write<T>(&self, change: impl FnOnce(Tables<'_>) -> Result<T>) -> Result<T> {
        self.transact(change).inspect_err(|error| {
if matches!(error, crate::ServeError::Database(cause) if cause.sqlite_error_code() == Some(ErrorCode::DiskFull)) { let _ = std::fs::remove_file(&self.reserve); } })
    }

    /// Sets disk space aside, if there is plenty.
    pub(crate) fn reserve_space(&self) -> Result<()> {
        if self.reserve.exists()
            || store::free_space(&self.reserve.with_file_name("")) < 4 * RESERVE_SIZE
        {
            return Ok(());
        }
        // A file system could compress zeros.
        let mut noise = std::io::Read::take(blake3::Hasher::new().finalize_xof(), RESERVE_SIZE);
        std::fs::File::create(&self.reserve)
            .and_then(|mut file| std::io::copy(&mut noise, &mut file))
            .map(drop)
            .map_err(at(&self.reserve))
    }

    fn transact<T>(&self, change: impl FnOnce(Tables<'_>) -> Result<T>) -> Result<T> {
        let mut connection = lock(&self.writer);
        let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
        let result = change(Tables::Transaction(&transaction))?;
        transaction.commit()?;
        Ok(result)
    }
}

impl Tables<'_> {
    /// Returns the records that match a condition in SQL, which can end with an order and a limit.
    pub(crate) fn all<R: Record>(
        self,
        condition: &str,
        parameters: Parameters<'_>,
    ) -> Result<Vec<R>> {
        self.select(
            &format!("SELECT json FROM {} WHERE {condition}", R::TABLE),
            parameters,
        )
    }

    pub(crate) fn first<R: Record>(
        self,
        condition: &str,
        parameters: Parameters<'_>,
    ) -> Result<Option<R>> {
        Ok(self.all(&format!("{condition} LIMIT 1"), parameters)?.pop())
    }

    pub(crate) fn count<R: Record>(
        self,
        condition: &str,
        parameters: Parameters<'_>,
    ) -> Result<usize> {
        Ok(self.select(
            &format!("SELECT json(count(*)) FROM {} WHERE {condition}", R::TABLE),
            parameters,
        )?[0])
    }

    /// Adds a record, or replaces the one with the same key.
    pub(crate) fn put<R: Record>(self, record: &R) -> Result<()> {
        let json = serde_json::to_string(record).expect("plain structures serialize");
        self.execute(&format!("REPLACE INTO {} VALUES (?)", R::TABLE), &[&json])
    }

    pub(crate) fn delete<R: Record>(
        self,
        condition: &str,
        parameters: Parameters<'_>,
    ) -> Result<()> {
        self.execute(
            &format!("DELETE FROM {} WHERE {condition}", R::TABLE),
            parameters,
        )
    }

    pub(crate) fn execute(self, sql: &str, parameters: Parameters<'_>) -> Result<()> {
        self.texts(sql, parameters).map(drop)
    }

    /// Runs a query with one column of JSON.
    pub(crate) fn select<T: DeserializeOwned>(
        self,
        sql: &str,
        parameters: Parameters<'_>,
    ) -> Result<Vec<T>> {
        let texts = self.texts(sql, parameters)?;
        texts.iter().map(|text| parse(text)).collect()
    }

    fn texts(self, sql: &str, parameters: Parameters<'_>) -> Result<Vec<String>> {
        match self {
            Self::Committed(database) => {
                Tables::Transaction(&lock(&database.reader)).texts(sql, parameters)
            }
            Self::Transaction(connection) => Ok(connection
                .prepare_cached(sql)?
                .query_map(parameters, |row| row.get(0))?
                .collect::<Result<_, _>>()?),
        }
    }
}
