//! The database of a server with a disk.

use std::{
    path::{Path, PathBuf},
    sync::Mutex,
    time::Duration,
};

use connectors::roots::PRIVATE_DATABASE;
use rusqlite::{Connection, ErrorCode, TransactionBehavior};
use system::locks::{self, Access};

use super::lock;
use crate::error::{Refusal, Result, ServeError, at};

const SCHEMA: &str = include_str!("schema.sql");
const ADDITIONS: &str = include_str!("additions.sql");
/// Size in bytes of a file that is deleted when the disk is full, so that the server can still store and send an alert.
const RESERVE_SIZE: u64 = 4 << 20;
/// Maximum time to wait for another process that writes.
const BUSY_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of prepared statements that a connection keeps.
const STATEMENTS_MAX: usize = 128;

/// Two connections, so that readers never wait for the disk.
pub(super) struct Sqlite {
    pub(super) reader: Mutex<Connection>,
    writer: Mutex<Connection>,
    reserve: PathBuf,
}

impl Sqlite {
    pub(super) fn open(path: &Path) -> Result<Self> {
        // SQLite does not wait for another process that creates the database.
        let directory = locks::open_directory(path.parent().unwrap_or(path)).map_err(at(path))?;
        locks::lock(&directory, Access::Exclusive)?;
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

    pub(super) fn unused() -> Result<Self> {
        Ok(Self {
            reader: Mutex::new(Connection::open_in_memory()?),
            writer: Mutex::new(Connection::open_in_memory()?),
            reserve: PathBuf::new(),
        })
    }

    /// Returns a number that changes with each transaction, also with those of other processes.
    pub(super) fn version(&self) -> Result<u64> {
        Ok(lock(&self.reader)
            .prepare_cached("PRAGMA data_version")?
            .query_row([], |row| row.get(0))?)
    }

    pub(super) fn write<T>(
        &self,
        change: impl FnOnce(&dyn sql::Connection) -> Result<T>,
    ) -> Result<T> {
        self.transact(change).inspect_err(|error| {
            if let ServeError::Database(cause) = error
                && cause.sqlite_code() == Some(ErrorCode::DiskFull)
            {
                let _ = std::fs::remove_file(&self.reserve);
            }
        })
    }

    /// Sets disk space aside, if there is plenty.
    pub(super) fn reserve_space(&self) -> Result<()> {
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

    fn transact<T>(&self, change: impl FnOnce(&dyn sql::Connection) -> Result<T>) -> Result<T> {
        let mut connection = lock(&self.writer);
        let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
        let result = change(&*transaction)?;
        transaction.commit()?;
        Ok(result)
    }
}
