//! The session of a cache, to which all its leases belong. Losing it ends the process, as a power failure would.

use std::{
    io,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicI64, Ordering::SeqCst},
    },
    thread,
    time::{Duration, Instant},
};

use secrecy::SecretString;
use sql::{Connection, FromValue, Row, params, shared::Pool};
use store::backing::unavailable;

use crate::{
    deadline, directory::CacheDirectory, keys::random_id, lock, marks::Mark, pool::PostgresPool,
    restart,
};

/// Time after a renewal at which others may end the session.
const TERM_SECONDS: i64 = 15;
/// Time after a renewal in which effects outside the state may begin.
const SAFE_TERM: Duration = Duration::from_secs(10);
/// Time for which a command waits for the database. A server waits without a limit.
const OUTAGE_MAX: Duration = Duration::from_secs(60);
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

const ENDED: &str = "SV001";
const RESTORED: &str = "SV010";

pub(crate) struct Session {
    pub(crate) id: i64,
    pub(crate) generation: String,
    pub(crate) is_server: bool,
    pub(crate) directory: CacheDirectory,
    pool: Arc<dyn Pool>,
    /// Renewals never wait for a free connection, and give up a silent one in time.
    renewals: Arc<dyn Pool>,
    epoch: i64,
    /// Highest revision that this process has seen.
    seen: AtomicI64,
    /// Start of the last renewal that succeeded.
    renewed: Mutex<Instant>,
    has_ended: AtomicBool,
}

impl Session {
    pub(crate) fn begin(
        pool: Arc<dyn Pool>,
        state: &SecretString,
        directory: CacheDirectory,
        is_server: bool,
    ) -> Result<Self, sql::Error> {
        let id = random_id();
        let began = Instant::now();
        let machine = std::env::var("HOSTNAME")
            .or_else(|_| std::fs::read_to_string("/etc/hostname"))
            .unwrap_or_default();
        let name = format!("{} (process {})", machine.trim(), std::process::id());
        let connection = pool.connection()?;
        connection.execute(
            "INSERT INTO souverain.sessions VALUES (?1, clock_timestamp() + CAST(?2 AS bigint) * interval '1 second', ?3, ?4, ?5)",
            params![id, TERM_SECONDS, name, env!("CARGO_PKG_VERSION"), is_server],
        )?;
        // A restore between these statements ends the session.
        Ok(Self {
            id,
            generation: first(connection.query("SELECT generation FROM souverain.state", &[])?)?,
            epoch: first(connection.query("SELECT epoch FROM souverain.state", &[])?)?,
            is_server,
            directory,
            pool,
            renewals: Arc::new(PostgresPool::new(state)?.with_timeout(RENEWAL_TIMEOUT)),
            seen: AtomicI64::new(0),
            renewed: Mutex::new(began),
            has_ended: AtomicBool::new(false),
        })
    }

    pub(crate) fn seen(&self) -> Mark {
        Mark {
            epoch: self.epoch,
            revision: self.seen.load(SeqCst),
        }
    }

    pub(crate) fn see(&self, revision: i64) {
        self.seen.fetch_max(revision, SeqCst);
    }

    pub(crate) fn renew(&self) -> io::Result<()> {
        let began = Instant::now();
        let renew = |connection: &dyn Connection| {
            connection.execute(
                "SELECT souverain.renew(?1, ?2) WHERE souverain.require(?3, ?4)",
                params![self.id, TERM_SECONDS, self.generation, self.seen().revision],
            )
        };
        match self.run(&*self.renewals, renew, || self.check().is_ok()) {
            Ok(_) => *lock(&self.renewed) = began,
            Err(error) if !self.is_server && self.age() > OUTAGE_MAX => {
                self.stop(&error.to_string())
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    pub(crate) fn check(&self) -> io::Result<()> {
        if self.age() > SAFE_TERM || self.has_ended() {
            return Err(unavailable(
                "the state database has not renewed the leases of this process",
            ));
        }
        Ok(())
    }

    /// Runs statements that can be repeated. Outlasts a short outage, and fails at once during a long one.
    pub(crate) fn ask<T>(
        &self,
        statements: impl FnMut(&dyn Connection) -> Result<T, sql::Error>,
    ) -> io::Result<T> {
        let began = Instant::now();
        self.run(&*self.pool, statements, || {
            self.check().is_ok() && began.elapsed() < SAFE_TERM
        })
    }

    /// Runs statements that can be repeated, and outlasts any outage.
    pub(crate) fn insist<T>(
        &self,
        statements: impl FnMut(&dyn Connection) -> Result<T, sql::Error>,
    ) -> io::Result<T> {
        self.run(&*self.pool, statements, || true)
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.has_ended.load(SeqCst)
    }

    /// Frees all leases at once, and deletes the cache.
    pub(crate) fn end(&self) {
        self.begin_to_end();
        self.directory.remove(deadline::has_time_to_tidy);
    }

    /// Gives up the cache with all that is not committed. A server starts anew, and a command fails.
    pub(crate) fn stop(&self, reason: &str) -> ! {
        self.begin_to_end();
        if self.is_server && !deadline::is_stopping() {
            restart::start_anew(reason);
        }
        self.directory.remove(deadline::has_time_to_tidy);
        restart::fail(reason)
    }

    /// Never returns to a second caller, because the first one ends the process.
    fn begin_to_end(&self) {
        while self.has_ended.swap(true, SeqCst) {
            thread::park();
        }
        // If this fails, the session expires.
        let _ = self.renewals.connection().and_then(|connection| {
            self.seen().detect_restore(&*connection)?;
            connection.execute(
                "DELETE FROM souverain.sessions WHERE id = ?1",
                params![self.id],
            )
        });
    }

    fn age(&self) -> Duration {
        lock(&self.renewed).elapsed()
    }

    fn run<T>(
        &self,
        pool: &dyn Pool,
        mut statements: impl FnMut(&dyn Connection) -> Result<T, sql::Error>,
        may_wait: impl Fn() -> bool,
    ) -> io::Result<T> {
        while !self.has_ended() {
            let error = match pool
                .connection()
                .and_then(|connection| statements(&*connection))
            {
                Ok(value) => return Ok(value),
                Err(error) => error,
            };
            match error.code() {
                Some(ENDED) => self.stop("the leases of this process have expired"),
                Some(RESTORED) => self.stop("the state database was restored from a backup"),
                _ if error.is_unavailable() => {}
                _ => return Err(error.into()),
            }
            if !may_wait() {
                return Err(error.into());
            }
            thread::sleep(RETRY_INTERVAL);
        }
        Err(unavailable("this process has left the shared state"))
    }
}

/// Returns the first value of a result.
pub(crate) fn first<T: FromValue>(rows: Vec<Row>) -> Result<T, sql::Error> {
    rows.into_iter().next().unwrap_or(Row(Vec::new())).get(0)
}

pub(crate) fn transaction<T, E: From<sql::Error>>(
    connection: &dyn Connection,
    begin: &str,
    work: impl FnOnce() -> Result<T, E>,
) -> Result<T, E> {
    connection.batch(begin)?;
    let value = work().inspect_err(|_| drop(connection.batch("ROLLBACK")))?;
    connection.batch("COMMIT")?;
    Ok(value)
}

/// An error of work that uses both the database and files.
pub(crate) enum Failure {
    Database(sql::Error),
    Local(io::Error),
}

impl Failure {
    /// Separates the errors that [`Session::ask`] may retry from the others.
    pub(crate) fn separate<T>(result: Result<T, Self>) -> Result<io::Result<T>, sql::Error> {
        match result {
            Ok(value) => Ok(Ok(value)),
            Err(Self::Local(error)) => Ok(Err(error)),
            Err(Self::Database(error)) => Err(error),
        }
    }
}

impl From<sql::Error> for Failure {
    fn from(error: sql::Error) -> Self {
        Self::Database(error)
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Local(error)
    }
}
