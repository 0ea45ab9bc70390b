//! Lets other connections work on the staged tables, and removes these if the import is killed.

use std::collections::HashMap;

use super::{Staging, names};
use crate::postgres::{
    client::Client,
    failure::Failure,
    restore::{
        statement::Statement,
        transactions::{TURN, Transactions},
    },
    session::{self, Purpose},
};

impl Staging {
    /// Commits the work so far, so that other connections see it and find nothing locked.
    pub(in crate::postgres::restore) fn share(
        &mut self,
        transactions: &mut Transactions,
    ) -> Result<(), Failure> {
        if self.open_schemas.is_empty() {
            return Ok(());
        }
        self.close(&mut transactions.client)?;
        transactions.renew()
    }

    /// Returns the real names of the schemas in which other connections can work, by their staged names.
    ///
    /// If objects move one by one, the indexes of other connections would be unknown.
    pub(in crate::postgres::restore) fn shared_schemas(&self) -> HashMap<String, String> {
        let shared =
            (self.schemas.iter()).filter(|(_, schema)| self.opens_all || !schema.is_fixed());
        shared
            .map(|(name, schema)| (schema.staged_name().to_owned(), name.clone()))
            .collect()
    }

    /// Returns true if a part of a statement can name a staged object.
    pub(in crate::postgres::restore) fn is_named_in(&self, sql: &str) -> bool {
        let part = Statement::parse(sql.to_owned());
        !names::mentioned(&part, &|name| self.schemas.contains_key(name)).is_empty()
    }
}

/// Connection whose query waits for the session of the import to end, and then drops what that has left.
///
/// The server completes a query even if its client is gone.
pub(in crate::postgres::restore) struct Watchdog(Client);

impl Watchdog {
    pub(in crate::postgres::restore) fn new(client: Client) -> Self {
        Self(client)
    }

    /// Makes the leader keep its turn between its transactions, and queues for the next turn. No pooler may be in between.
    pub(in crate::postgres::restore) fn start(
        &mut self,
        leader: &mut Client,
        staging: &Staging,
    ) -> Result<(), Failure> {
        leader.execute(&format!("SELECT pg_advisory_lock({TURN})"))?;
        session::begin(&mut self.0, Purpose::Import)?;
        if self.0.major_version() >= 14 {
            (self.0).execute("SET LOCAL client_connection_check_interval = 0")?;
        }
        let removal = staging.mark.removal();
        (self.0).send_query(&format!(
            "SELECT pg_advisory_xact_lock({TURN}); {removal}; COMMIT"
        ))
    }

    /// Ends the query, after the leader has cleaned up itself.
    pub(in crate::postgres::restore) fn dismiss(
        mut self,
        leader: &mut Client,
    ) -> Result<(), Failure> {
        leader.execute("SELECT pg_catalog.pg_advisory_unlock_all()")?;
        if let Err(error) = self.0.await_answer() {
            tracing::debug!(%error, "the watchdog has ended early");
        }
        Ok(())
    }
}
