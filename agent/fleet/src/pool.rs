//! Connections of one process to the state database.

use std::{
    sync::{
        Arc, Condvar, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use connectors::postgres::state::{StateAddress, StateConnection};
use secrecy::{ExposeSecret, SecretString};
use sql::{Connection, Dialect, Error, Result, Row, Value, shared::Pool};

/// Number of connections above which a borrower first waits for another one.
const USUAL_MAX: usize = 4;
/// Time after which a borrower gets a further connection. It may hold one already, for which all others wait.
const QUEUE_TIMEOUT: Duration = Duration::from_millis(500);
/// Time after which an unused connection is closed, at the next use of the pool.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time without an answer after which a connection is lost. The database cancels a statement earlier.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct PostgresPool {
    address: StateAddress,
    timeout: Duration,
    has_connected: AtomicBool,
    stock: Arc<Stock>,
}

#[derive(Default)]
struct Stock {
    connections: Mutex<Connections>,
    returned: Condvar,
}

#[derive(Default)]
struct Connections {
    /// Unused connections with the times of their return, oldest first.
    idle: Vec<(Instant, StateConnection)>,
    lent: usize,
}

struct Loan {
    connection: Option<StateConnection>,
    stock: Arc<Stock>,
}

impl PostgresPool {
    /// Checks the form of an address. Does not connect yet.
    pub(crate) fn new(address: &SecretString) -> Result<Self> {
        Ok(Self {
            address: StateAddress::parse(address.expose_secret())?,
            timeout: SILENCE_TIMEOUT,
            has_connected: AtomicBool::new(false),
            stock: Arc::default(),
        })
    }

    /// Sets the time without an answer after which connecting, or a statement, fails.
    pub(crate) fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    fn connect(&self) -> Result<StateConnection> {
        let connection = self
            .address
            .connect(self.timeout)
            .map_err(|error| match error {
                // The settings have worked, so this can be a failover or a restore.
                Error::Unusable(cause) if self.has_connected.load(Ordering::Relaxed) => {
                    Error::Unavailable(cause)
                }
                error => error,
            })?;
        self.has_connected.store(true, Ordering::Relaxed);
        Ok(connection)
    }
}

impl Pool for PostgresPool {
    fn connection(&self) -> Result<Box<dyn Connection + Send>> {
        let mut loan = self.stock.lend();
        if !loan.connection.as_mut().is_some_and(StateConnection::reset) {
            loan.connection = Some(self.connect()?);
        }
        Ok(Box::new(loan))
    }
}

impl Stock {
    fn lock(&self) -> MutexGuard<'_, Connections> {
        self.connections
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn lend(self: &Arc<Self>) -> Loan {
        let is_exhausted = |all: &mut Connections| all.idle.is_empty() && all.lent >= USUAL_MAX;
        let waited = self
            .returned
            .wait_timeout_while(self.lock(), QUEUE_TIMEOUT, is_exhausted);
        let (mut all, _) = waited.unwrap_or_else(PoisonError::into_inner);
        all.lent += 1;
        let old = all
            .idle
            .partition_point(|(since, _)| since.elapsed() > IDLE_TIMEOUT);
        let closing = Vec::from_iter(all.idle.drain(..old));
        let connection = all.idle.pop().map(|(_, connection)| connection);
        // Closing waits for the server.
        drop(all);
        drop(closing);
        Loan {
            connection,
            stock: Arc::clone(self),
        }
    }
}

impl Loan {
    fn connection(&self) -> &StateConnection {
        self.connection.as_ref().expect("the pool has connected it")
    }
}

impl Drop for Loan {
    fn drop(&mut self) {
        let is_sound = self.connection.as_mut().is_some_and(StateConnection::reset);
        let mut all = self.stock.lock();
        all.lent -= 1;
        if is_sound && all.idle.len() < USUAL_MAX {
            all.idle
                .extend(self.connection.take().map(|one| (Instant::now(), one)));
        }
        self.stock.returned.notify_one();
    }
}

impl Connection for Loan {
    fn dialect(&self) -> Dialect {
        Dialect::Postgres
    }

    fn execute(&self, sql: &str, values: &[Value]) -> Result<u64> {
        self.connection().execute(sql, values)
    }

    fn query(&self, sql: &str, values: &[Value]) -> Result<Vec<Row>> {
        self.connection().query(sql, values)
    }

    fn batch(&self, sql: &str) -> Result<()> {
        self.connection().batch(sql)
    }

    fn pipeline(&self, statements: &[(&str, &[Value])]) -> Result<Vec<Vec<Row>>> {
        self.connection().pipeline(statements)
    }
}
