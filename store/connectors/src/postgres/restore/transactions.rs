//! Transactions of an import. The server has room for a limited number of locks, which each transaction keeps until it ends.

use std::{thread, time::Duration};

use crate::postgres::{
    client::Client,
    failure::Failure,
    name::quote,
    session::{self, Purpose},
};

/// Number of locks that a step is expected to take at most. Counting is slow, so it waits until they could be used up.
const LOCKS_PER_STEP: u64 = 12;
/// Range of the number of steps between two counts.
const COUNT_INTERVALS: (u64, u64) = (8, 64);
/// Key of the advisory lock of the import that stages objects in the database.
pub(super) const TURN: &str = "hashtext('souverain staging'), 0";
/// Number of attempts to take the turn of another import, whose session may still be ending after a kill.
const TURN_ATTEMPTS_MAX: u32 = 20;
const TURN_INTERVAL: Duration = Duration::from_millis(500);

/// Connection to the target, with its current transaction.
pub(super) struct Transactions {
    pub(super) client: Client,
    /// Number of locks that the server has room for, in all sessions together.
    pub(super) capacity: u64,
    /// Statements that each transaction begins with.
    pub(super) settings: Vec<String>,
    /// True if no event trigger of the role may fire.
    pub(super) is_silent: bool,
    /// Statements that enable the event triggers again. Other sessions never see them disabled.
    reenable: String,
    /// Id of the transaction, to detect SQL of the snapshot that ends it.
    id: String,
    steps_until_count: u64,
}

impl Transactions {
    pub(super) fn new(client: Client) -> Self {
        Self {
            client,
            capacity: 0,
            settings: Vec::new(),
            is_silent: false,
            reenable: String::new(),
            id: String::new(),
            steps_until_count: 0,
        }
    }

    /// Begins a transaction. With [`Purpose::Stage`], fails if another import stages objects in the database.
    pub(super) fn begin(&mut self, purpose: Purpose) -> Result<(), Failure> {
        match purpose {
            Purpose::Stage => self.take_turn()?,
            _ => session::begin(&mut self.client, purpose)?,
        }
        let rows = self.client.query(&format!(
            "{} SELECT txid_current(), current_setting('max_locks_per_transaction')::int8
                * (current_setting('max_connections')::int + current_setting('max_prepared_transactions')::int)",
            self.settings.concat()
        ))?;
        if let Some(row) = rows.last() {
            (self.id, self.capacity) = (row.get(0)?, row.get(1)?);
        }
        self.reenable.clear();
        if self.is_silent {
            self.silence()?;
        }
        Ok(())
    }

    fn take_turn(&mut self) -> Result<(), Failure> {
        for _ in 0..TURN_ATTEMPTS_MAX {
            session::begin(&mut self.client, Purpose::Stage)?;
            let sql = format!("SELECT pg_try_advisory_xact_lock({TURN})");
            if self.client.value(&sql)? {
                return Ok(());
            }
            self.client.execute("ROLLBACK")?;
            thread::sleep(TURN_INTERVAL);
        }
        Err(Failure::new(
            "another import is running in this database",
            "wait until it has ended; after a kill, the server first finishes its last statement",
        ))
    }

    fn silence(&mut self) -> Result<(), Failure> {
        let triggers = self.client.query(
            "SELECT evtname, CASE evtenabled WHEN 'A' THEN 'ALWAYS' WHEN 'R' THEN 'REPLICA' ELSE '' END
             FROM pg_event_trigger e WHERE evtenabled <> 'D' AND pg_has_role(evtowner, 'USAGE')
                AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = e.tableoid AND objid = e.oid AND deptype = 'e')",
        )?;
        for row in triggers {
            let alter = format!("ALTER EVENT TRIGGER {}", quote(&row.get::<String>(0)?));
            self.client.execute(&format!("{alter} DISABLE"))?;
            self.reenable += &format!("{alter} ENABLE {};", row.get::<String>(1)?);
        }
        Ok(())
    }

    /// Returns false if SQL of the snapshot has ended the transaction.
    pub(super) fn is_intact(&mut self) -> Result<bool, Failure> {
        Ok(self.client.value::<String>("SELECT txid_current()")? == self.id)
    }

    /// Counts a step. Returns true if the transaction should end, to leave most locks to other sessions.
    pub(super) fn is_full(&mut self) -> Result<bool, Failure> {
        if self.steps_until_count > 1 {
            self.steps_until_count -= 1;
            return Ok(false);
        }
        let sql = "SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid()";
        let room = (self.capacity / 4).saturating_sub(self.client.value(sql)?);
        let (shortest, longest) = COUNT_INTERVALS;
        self.steps_until_count = (room / LOCKS_PER_STEP).clamp(shortest, longest);
        Ok(room <= self.capacity / 16)
    }

    pub(super) fn commit(&mut self) -> Result<(), Failure> {
        if !self.is_intact()? {
            return Err(Failure::plain(
                "SQL of the snapshot has ended the transaction",
            ));
        }
        // Override role and database defaults: COMMIT must not return before the data is durable.
        let sql = format!(
            "{} SET LOCAL synchronous_commit = on; COMMIT",
            self.reenable
        );
        self.client.execute(&sql)
    }

    /// Commits, and begins the next of several transactions.
    pub(super) fn renew(&mut self) -> Result<(), Failure> {
        self.commit()?;
        self.begin(Purpose::Stage)
    }

    /// Runs a statement as one step of a task that can take several transactions.
    pub(super) fn step(&mut self, sql: &str) -> Result<(), Failure> {
        if self.is_full()? {
            self.renew()?;
        }
        self.client.execute(sql)
    }
}
