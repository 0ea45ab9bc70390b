//! Transactions on the PostgreSQL database that several servers share.
//!
//! Each one waits for the end of a short outage before it begins. Keep it short: the database ends an idle one. After a statement
//! has failed, the transaction can only fail. A transaction inside another one has its own connection, and does not see its changes.

use std::{
    cell::Cell,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use crate::{Connection, Dialect, Error, Result, Row, Value, params};

/// Time after which an outage is no longer waited out.
const OUTAGE_MAX: Duration = Duration::from_secs(20);
const PAUSE_MAX: Duration = Duration::from_millis(500);

static INSTALLED: OnceLock<(Arc<dyn Pool>, i64)> = OnceLock::new();

pub trait Pool: Send + Sync {
    /// Lends a connection until it is dropped, which rolls back an open transaction. Nested loans cause no deadlock.
    fn connection(&self) -> Result<Box<dyn Connection + Send>>;
}

/// Sets the database and the session of this process. Only the first call counts.
pub fn install(pool: Arc<dyn Pool>, session: i64) {
    INSTALLED.get_or_init(|| (pool, session));
}

#[must_use]
pub fn is_installed() -> bool {
    INSTALLED.get().is_some()
}

/// Returns the id of the session in `souverain.sessions`, or 0 if there is none.
#[must_use]
pub fn session() -> i64 {
    INSTALLED.get().map_or(0, |(_, session)| *session)
}

/// Lends a connection without a transaction, a schema or a fence. Fails at once in an outage.
pub fn connection() -> Result<Box<dyn Connection + Send>> {
    let missing = || Error::Unusable("this process has no access to it".to_owned());
    INSTALLED.get().ok_or_else(missing)?.0.connection()
}

/// Runs one query that changes nothing, in one round trip.
pub fn query(schema: &str, sql: &str, values: &[Value]) -> Result<Vec<Row>> {
    let choose = "SELECT set_config('search_path', ?1, true), set_config('transaction_read_only', 'on', true)";
    let mut results = Patience::new()
        .insist(|| connection()?.pipeline(&[(choose, params![schema]), (sql, values)]))?;
    Ok(results.pop().unwrap_or_default())
}

/// Runs queries on one snapshot.
pub fn read<T, E: From<Error>>(
    schema: &str,
    work: impl FnOnce(&dyn Connection) -> Result<T, E>,
) -> Result<T, E> {
    Transaction::begin(&reading(schema), Patience::new())?.run(work)
}

/// Makes changes, which commit only while the session holds. Each statement sees what others have committed before it.
pub fn write<T, E: From<Error>>(
    schema: &str,
    work: impl FnOnce(&dyn Connection) -> Result<T, E>,
) -> Result<T, E> {
    Transaction::begin(&writing(schema), Patience::new())?.run(work)
}

/// Calls [`write()`] with the [`lock`] that has the name of the schema, like `BEGIN IMMEDIATE` in SQLite.
pub fn write_locked<T, E: From<Error>>(
    schema: &str,
    work: impl FnOnce(&dyn Connection) -> Result<T, E>,
) -> Result<T, E> {
    let opening = format!(
        "{}; SELECT pg_advisory_xact_lock(hashtextextended('{schema}', 0))",
        writing(schema)
    );
    Transaction::begin(&opening, Patience::new())?.run(work)
}

/// Calls [`read`], and again if an outage interrupts it.
pub fn read_retrying<T, E: From<Error>>(
    schema: &str,
    work: impl Fn(&dyn Connection) -> Result<T, E>,
) -> Result<T, E> {
    repeat(&reading(schema), work)
}

/// Calls [`write()`], and again after an outage or a deadlock.
///
/// If the answer to the commit is lost, the work can commit twice. That must do no harm.
pub fn write_retrying<T, E: From<Error>>(
    schema: &str,
    work: impl Fn(&dyn Connection) -> Result<T, E>,
) -> Result<T, E> {
    repeat(&writing(schema), work)
}

/// Waits for a lock, and holds it until the transaction ends. Does nothing in SQLite, which has one writer.
pub fn lock(transaction: &dyn Connection, name: &str) -> Result<()> {
    if transaction.dialect() == Dialect::Postgres {
        transaction.execute(
            "SELECT pg_advisory_xact_lock(hashtextextended(?1, 0))",
            params![name],
        )?;
    }
    Ok(())
}

/// Runs `ddl` in a schema if that is missing or has an earlier version. Refuses a later one. Versions begin at 1.
pub fn ensure_schema(schema: &str, version: u32, ddl: &str) -> Result<()> {
    if read_retrying(schema, |sql| has_version(sql, schema, version))? {
        return Ok(());
    }
    write_retrying(schema, |sql| {
        lock(sql, schema)?;
        if has_version(sql, schema, version)? {
            return Ok(());
        }
        sql.batch(&format!(
            "CREATE SCHEMA IF NOT EXISTS {schema};
            CREATE TABLE IF NOT EXISTS schema_version (version bigint PRIMARY KEY);
            INSERT INTO schema_version VALUES ({version});
            {ddl}"
        ))
    })
}

fn has_version(sql: &dyn Connection, schema: &str, known: u32) -> Result<bool> {
    let table = "SELECT 1 FROM pg_tables WHERE schemaname = ?1 AND tablename = 'schema_version'";
    if sql.query(table, params![schema])?.is_empty() {
        return Ok(false);
    }
    match sql.value::<u32>(
        &format!("SELECT version FROM {schema}.schema_version ORDER BY 1 DESC"),
        &[],
    )? {
        Some(found) if found > known => Err(Error::LaterVersion {
            schema: schema.to_owned(),
            found,
            known,
        }),
        found => Ok(found == Some(known)),
    }
}

fn reading(schema: &str) -> String {
    format!("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL search_path = {schema}")
}

fn writing(schema: &str) -> String {
    format!(
        "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL search_path = {schema}; SELECT souverain.fence({})",
        session()
    )
}

fn repeat<T, E: From<Error>>(
    opening: &str,
    work: impl Fn(&dyn Connection) -> Result<T, E>,
) -> Result<T, E> {
    let patience = Patience::new();
    loop {
        let transaction = Transaction::begin(opening, patience)?;
        let result = transaction.run(&work);
        let may_repeat = result.is_err() && transaction.was_interrupted.get();
        drop(transaction);
        if !may_repeat || !patience.pause() {
            return result;
        }
    }
}

/// Start of the first attempt.
#[derive(Clone, Copy)]
struct Patience(Instant);

impl Patience {
    fn new() -> Self {
        Self(Instant::now())
    }

    /// Waits before another attempt. Returns false if it is too late for one.
    fn pause(self) -> bool {
        let waited = self.0.elapsed();
        if waited >= OUTAGE_MAX {
            return false;
        }
        std::thread::sleep(waited.min(PAUSE_MAX));
        true
    }

    fn insist<T>(self, attempt: impl Fn() -> Result<T>) -> Result<T> {
        loop {
            match attempt() {
                Err(error) if error.is_passing() && self.pause() => {}
                result => return result,
            }
        }
    }
}

struct Transaction {
    connection: Box<dyn Connection + Send>,
    /// True after a passing failure, which the caller's type of error can hide.
    was_interrupted: Cell<bool>,
}

impl Transaction {
    fn begin(opening: &str, patience: Patience) -> Result<Self> {
        patience.insist(|| {
            let connection = connection()?;
            connection.batch(opening)?;
            Ok(Self {
                connection,
                was_interrupted: Cell::new(false),
            })
        })
    }

    fn run<T, E: From<Error>>(
        &self,
        work: impl FnOnce(&dyn Connection) -> Result<T, E>,
    ) -> Result<T, E> {
        let result = work(self)?;
        // If the work has ignored an error, COMMIT alone would roll back and report success.
        self.batch("SELECT; COMMIT")?;
        Ok(result)
    }

    fn note<T>(&self, result: Result<T>) -> Result<T> {
        if result.as_ref().is_err_and(Error::is_passing) {
            self.was_interrupted.set(true);
        }
        result
    }
}

impl Connection for Transaction {
    fn dialect(&self) -> Dialect {
        Dialect::Postgres
    }

    fn execute(&self, sql: &str, values: &[Value]) -> Result<u64> {
        self.note(self.connection.execute(sql, values))
    }

    fn query(&self, sql: &str, values: &[Value]) -> Result<Vec<Row>> {
        self.note(self.connection.query(sql, values))
    }

    fn batch(&self, sql: &str) -> Result<()> {
        self.note(self.connection.batch(sql))
    }

    fn pipeline(&self, statements: &[(&str, &[Value])]) -> Result<Vec<Vec<Row>>> {
        self.note(self.connection.pipeline(statements))
    }
}
