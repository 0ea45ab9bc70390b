//! State of the server, in SQLite or in the PostgreSQL of a shared state. Commands such as `token create` change it while
//! the server runs.

mod catalogue;
mod sealing;
mod sqlite;
mod tables;
mod transfer;

use std::{
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    path::Path,
    sync::{Mutex, MutexGuard, OnceLock, PoisonError},
};

use serde::{Serialize, de::DeserializeOwned};
use sql::{Connection, Row, ToValue, Value, shared};
use store::backing::{self, Backing};

use self::sqlite::Sqlite;
pub use self::transfer::copy_database;
pub(crate) use self::{sealing::RecordKey, tables::Tables};
use crate::error::Result;

/// Name of the SQLite file in the directory of the server.
pub(crate) const FILE: &str = "state.sqlite";
const SCHEMA: &str = "souverain_service";
const SCHEMA_VERSION: u32 = 1;

/// Document in a table of `catalogue.rs`.
pub(crate) trait Record: Serialize + DeserializeOwned {
    const TABLE: &str;
}

pub(crate) type Parameters<'a> = &'a [&'a dyn ToValue];

pub(crate) struct Database(Engine);

enum Engine {
    Sqlite(Box<Sqlite>),
    Shared(&'static RecordKey),
}

/// Locks a mutex whose content stays usable after a panic.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Parses the JSON of a row.
pub(crate) fn parse<T: DeserializeOwned>(text: &str) -> Result<T> {
    Ok(serde_json::from_str(text).map_err(|error| sql::Error::Conversion(error.to_string()))?)
}

/// Deletes the revoked tokens that a restore of the shared state has brought back, and the tokens below them.
fn repeat_revocations(backing: &dyn Backing) -> Result<()> {
    let delete = "WITH RECURSIVE family (id) AS (
            SELECT id FROM tokens WHERE id = ANY (string_to_array(?1, ' ')) UNION SELECT tokens.id FROM tokens JOIN family ON parent = family.id)
        DELETE FROM tokens WHERE id IN (SELECT id FROM family)";
    let revoked = backing.revocations()?;
    if !revoked.is_empty() {
        shared::write_locked(SCHEMA, |sql| {
            sql.execute(delete, &[Value::Text(revoked.join(" "))])
        })?;
    }
    Ok(())
}

impl Database {
    /// Opens or creates a file. A path in the cache stands for the shared state.
    pub(crate) fn open(path: &Path) -> Result<Self> {
        match backing::of(path) {
            Some(backing) => Self::shared(backing),
            None => Ok(Self(Engine::Sqlite(Box::new(Sqlite::open(path)?)))),
        }
    }

    /// Opens the shared state. Only the first call in a process makes queries.
    pub(crate) fn shared(backing: &dyn Backing) -> Result<Self> {
        static KEY: OnceLock<RecordKey> = OnceLock::new();
        if let Some(key) = KEY.get() {
            return Ok(Self(Engine::Shared(key)));
        }
        shared::ensure_schema(SCHEMA, SCHEMA_VERSION, &catalogue::definition())?;
        repeat_revocations(backing)?;
        let key = RecordKey::new(backing.derive_key("records of the service")?);
        Ok(Self(Engine::Shared(KEY.get_or_init(|| key))))
    }

    /// Returns a database without a file and without tables, for a command that makes no query.
    pub(crate) fn unused() -> Result<Self> {
        Ok(Self(Engine::Sqlite(Box::new(Sqlite::unused()?))))
    }

    pub(crate) fn is_shared(&self) -> bool {
        self.key().is_some()
    }

    pub(crate) fn read(&self) -> Tables<'_> {
        Tables {
            database: self,
            transaction: None,
        }
    }

    /// Returns records as JSON that is not parsed, each with a number that stays while the record does not change.
    ///
    /// `shortened` is `json`, or an expression with which SQLite leaves out members that the caller does not need.
    pub(crate) fn rows<R: Record>(
        &self,
        shortened: &str,
        condition: &str,
        parameters: Parameters<'_>,
    ) -> Result<Vec<(i64, String)>> {
        if self.is_shared() {
            let hasher = BuildHasherDefault::<DefaultHasher>::default();
            let texts = self.read().texts(R::TABLE, condition, parameters)?;
            return Ok(texts
                .into_iter()
                .map(|text| (hasher.hash_one(&text).cast_signed(), text))
                .collect());
        }
        let sql = format!(
            "SELECT rowid, {shortened} FROM {} WHERE {condition}",
            R::TABLE
        );
        let rows = self.read().query(&sql, parameters)?;
        rows.into_iter()
            .map(|mut row| Ok((row.take(0)?, row.take(1)?)))
            .collect()
    }

    /// Returns a number that changes with each transaction. A shared state has none.
    pub(crate) fn version(&self) -> Result<Option<u64>> {
        match &self.0 {
            Engine::Sqlite(file) => file.version().map(Some),
            Engine::Shared(_) => Ok(None),
        }
    }

    /// Makes changes in one transaction, which excludes the writers of all servers. They are durable on return.
    pub(crate) fn write<T>(&self, change: impl FnOnce(Tables<'_>) -> Result<T>) -> Result<T> {
        let work = |transaction: &dyn Connection| change(self.within(transaction));
        match &self.0 {
            Engine::Sqlite(file) => file.write(work),
            Engine::Shared(_) => shared::write_locked(SCHEMA, work),
        }
    }

    /// Changes records of a shared state that can be computed again. Waits neither for other writers nor for the disk.
    pub(crate) fn write_cache(&self, change: impl FnOnce(Tables<'_>) -> Result<()>) -> Result<()> {
        shared::write(SCHEMA, |transaction| {
            transaction.batch("SET LOCAL synchronous_commit = off")?;
            change(self.within(transaction))
        })
    }

    /// Sets disk space aside, if there is plenty.
    pub(crate) fn reserve_space(&self) -> Result<()> {
        match &self.0 {
            Engine::Sqlite(file) => file.reserve_space(),
            Engine::Shared(_) => Ok(()),
        }
    }

    fn within<'a>(&'a self, transaction: &'a dyn Connection) -> Tables<'a> {
        Tables {
            database: self,
            transaction: Some(transaction),
        }
    }

    fn key(&self) -> Option<&RecordKey> {
        match self.0 {
            Engine::Sqlite(_) => None,
            Engine::Shared(key) => Some(key),
        }
    }

    fn query(&self, sql: &str, values: &[Value]) -> sql::Result<Vec<Row>> {
        match &self.0 {
            Engine::Sqlite(file) => lock(&file.reader).query(sql, values),
            Engine::Shared(_) => shared::query(SCHEMA, sql, values),
        }
    }
}
