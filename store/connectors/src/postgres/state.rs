//! Connection to the database in which several servers keep their state.

use std::{cell::RefCell, time::Duration};

use sql::{Connection, Dialect, Error, Result, Row, Value};

use super::{
    client::{Answer, Client, Statements, Stop},
    endpoint::Endpoint,
    failure::Failure,
    session,
};
use crate::fault::Fault;

const SETTINGS: [(&str, &str); 9] = [
    // A paused server must not keep its locks, whether it has stopped sending or reading.
    ("idle_in_transaction_session_timeout", "10s"),
    ("tcp_user_timeout", "10s"),
    ("statement_timeout", "25s"),
    ("lock_timeout", "0"),
    ("default_transaction_isolation", "read committed"),
    ("client_encoding", "UTF8"),
    ("standard_conforming_strings", "on"),
    ("bytea_output", "hex"),
    ("jit", "off"),
];
/// Code with which a primary refuses to write after it has become a standby.
const READ_ONLY: &str = "25006";

/// Address and login, with the same meaning as those of a source.
#[derive(Debug)]
pub struct StateAddress(Endpoint);

pub struct StateConnection {
    client: RefCell<Client>,
    statements: RefCell<Statements>,
    /// Settings that each transaction needs again, because the connection leads to a pooler.
    local_settings: Vec<(&'static str, &'static str)>,
}

impl StateAddress {
    pub fn parse(address: &str) -> Result<Self> {
        let mut endpoint =
            Endpoint::from_url(address).map_err(|failure| Error::Unusable(explain(&failure)))?;
        endpoint
            .application
            .get_or_insert_with(|| "souverain state".to_owned());
        Ok(Self(endpoint))
    }

    /// Opens a connection that fails whenever the server is silent for `timeout`.
    pub fn connect(&self, timeout: Duration) -> Result<StateConnection> {
        let mut endpoint = self.0.clone();
        endpoint.connect_timeout = endpoint.connect_timeout.min(timeout);
        let chosen = session::choose(&endpoint, &Stop::default(), Some(timeout));
        chosen
            .and_then(|(_, client)| StateConnection::new(client))
            .map_err(|failure| match failure.fault() {
                Some(Fault::Unreachable | Fault::Busy) => {
                    Error::Unavailable(format!("{endpoint}: {failure}"))
                }
                _ => Error::Unusable(format!("{endpoint}: {}", explain(&failure))),
            })
    }
}

impl StateConnection {
    /// Rolls back an open transaction. Returns false if the connection is broken, or the server has closed it.
    pub fn reset(&mut self) -> bool {
        let client = self.client.get_mut();
        (!client.is_in_transaction() || client.execute("ROLLBACK").is_ok())
            && client.is_still_open()
    }

    fn new(mut client: Client) -> Result<Self, Failure> {
        let encoding = client.parameter("server_encoding");
        if !["UTF8", "SQL_ASCII"].contains(&encoding.as_str()) {
            return Err(Failure::new(
                format!("the database has the encoding {encoding}"),
                "create one with ENCODING 'UTF8'",
            ));
        }
        let mut settings = SETTINGS.to_vec();
        // The other values also say how long a commit waits for standbys, which the operator decides.
        let durability: String = client.value("SHOW synchronous_commit")?;
        let mut durable = ["local", "remote_write", "remote_apply"].into_iter();
        settings.push((
            "synchronous_commit",
            durable.find(|one| *one == durability).unwrap_or("on"),
        ));
        let is_pooled = client.is_pooled()?;
        if !is_pooled {
            client.execute(&assignments("SESSION", &settings))?;
            settings.clear();
        }
        Ok(Self {
            client: RefCell::new(client),
            statements: RefCell::new(Statements::new(is_pooled)),
            local_settings: settings,
        })
    }

    fn missing_settings(&self) -> &[(&'static str, &'static str)] {
        if self.client.borrow().is_in_transaction() {
            &[]
        } else {
            &self.local_settings
        }
    }

    fn run(&self, statements: &[(&str, &[Value])]) -> Result<Vec<Answer>> {
        let calls: Vec<_> = self
            .missing_settings()
            .iter()
            .map(|(name, value)| format!("set_config('{name}', '{value}', true)"))
            .collect();
        let setting = (!calls.is_empty()).then(|| format!("SELECT {}", calls.join(", ")));
        let mut all: Vec<(&str, &[Value])> =
            Vec::from_iter(setting.as_deref().map(|sql| (sql, &[][..])));
        all.extend(statements);
        let mut answers = self.call(|client| self.statements.borrow_mut().run(client, &all))?;
        Ok(answers.split_off(usize::from(setting.is_some())))
    }

    fn call<T>(&self, work: impl FnOnce(&mut Client) -> Result<T, Failure>) -> Result<T> {
        let client = &mut *self.client.borrow_mut();
        work(client).map_err(|failure| {
            if !client.is_usable() {
                return Error::Unavailable(failure.to_string());
            }
            if failure.is(&[READ_ONLY]) {
                client.abandon();
            }
            let Some(code) = failure.notice().map(|notice| notice.code.clone()) else {
                return Error::Unusable(failure.to_string());
            };
            let harmless = failure.without_value();
            let message = harmless
                .refusal()
                .map_or_else(|| harmless.to_string(), str::to_owned);
            Error::Postgres { code, message }
        })
    }
}

impl Connection for StateConnection {
    fn dialect(&self) -> Dialect {
        Dialect::Postgres
    }

    fn execute(&self, sql: &str, values: &[Value]) -> Result<u64> {
        Ok(self
            .run(&[(sql, values)])?
            .pop()
            .unwrap_or_default()
            .changes)
    }

    fn query(&self, sql: &str, values: &[Value]) -> Result<Vec<Row>> {
        Ok(self.run(&[(sql, values)])?.pop().unwrap_or_default().rows)
    }

    fn batch(&self, sql: &str) -> Result<()> {
        // A BEGIN includes the earlier statements of its query in the transaction.
        let sql = assignments("LOCAL", self.missing_settings()) + sql;
        self.call(|client| client.execute(&sql))
    }

    fn pipeline(&self, statements: &[(&str, &[Value])]) -> Result<Vec<Vec<Row>>> {
        if statements.is_empty() {
            return Ok(Vec::new());
        }
        Ok(self
            .run(statements)?
            .into_iter()
            .map(|answer| answer.rows)
            .collect())
    }
}

fn assignments(scope: &str, settings: &[(&str, &str)]) -> String {
    settings
        .iter()
        .map(|(name, value)| format!("SET {scope} {name} = '{value}';"))
        .collect()
}

fn explain(failure: &Failure) -> String {
    failure
        .hint()
        .map_or_else(|| failure.to_string(), |hint| format!("{failure}; {hint}"))
}
