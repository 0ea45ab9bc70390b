//! Session with a temporary replication slot. The server drops the slot at the first error of the session, and at its end.

use std::{
    thread,
    time::{Duration, Instant},
};

use data_encoding::HEXLOWER;

use crate::postgres::{
    client::Client,
    failure::Failure,
    name::literal,
    session::{self, Purpose},
};

/// First version that can end an idle session.
const VERSION_MIN: u32 = 14;
/// Maximum time to wait for other transactions, or for the WAL to reach the disk.
const WAIT_MAX: Duration = Duration::from_secs(10);
const WAIT_STEP: Duration = Duration::from_millis(20);
const DECODING_TIME_MAX: Duration = Duration::from_secs(60);
/// Maximum size of the WAL that the slot may hold. Each round reads it from the start of the oldest open transaction.
const WAL_BYTES_MAX: u64 = 2 << 30;
/// Maximum number of lines that the server decodes for one round. It finishes the last transaction.
const LINES_MAX: usize = 1 << 20;
/// Length at which a line is cut.
const LINE_BYTES_MAX: usize = 1 << 20;
/// Lines travel in parts, so that each answer fits into the buffers of a socket. No timeout ends a session that waits to write.
const PART_BYTES: usize = 512;
const PARTS_PER_ANSWER: usize = 100;
/// Error code of a statement that has reached its timeout.
const CANCELED: &str = "57014";
const BUSY: &str = "a long transaction keeps the slot from starting";
const TOO_MANY: &str = "too many rows have changed";

pub(super) struct Slot {
    pub(super) client: Client,
    /// Name as a literal of SQL.
    name: String,
}

/// Output of the plugin for one change.
pub(super) struct Line {
    pub(super) xid: u32,
    pub(super) text: String,
    pub(super) is_cut: bool,
}

impl Slot {
    /// Checks the server, and gives the session its settings. Does not create the slot yet.
    pub(super) fn prepare(mut client: Client, idle_timeout: Duration) -> Result<Self, Failure> {
        if client.major_version() < VERSION_MIN {
            return Err(Failure::plain(format!(
                "the server is older than version {VERSION_MIN}"
            )));
        }
        if client.is_pooled()? {
            return Err(Failure::plain("the address leads to a pooler"));
        }
        session::begin(&mut client, Purpose::Export)?;
        if client.value("SELECT pg_is_in_recovery()")? {
            return Err(Failure::plain("the server is a standby"));
        }
        if client.value("SELECT current_setting('wal_level') <> 'logical'")? {
            return Err(Failure::plain("wal_level is not logical"));
        }
        let idle_ms = idle_timeout.as_millis();
        // Values need the same text as in an export, so its settings stay for the whole session.
        client.execute(&format!(
            "SELECT set_config(name, setting, false) FROM pg_settings
             WHERE source = 'session' AND name !~ '^transaction_(isolation|read_only|deferrable)$';
             SET idle_session_timeout = {idle_ms}; SET idle_in_transaction_session_timeout = {idle_ms};
             SET tcp_user_timeout = {idle_ms}; SET default_transaction_isolation = 'read committed';
             SET statement_timeout = {}; COMMIT",
            WAIT_MAX.as_millis()
        ))?;
        let name = format!("'souverain_{:016x}'", fastrand::u64(..));
        Ok(Self { client, name })
    }

    /// Creates the slot. It reports each transaction that a later snapshot does not see.
    pub(super) fn create(&mut self) -> Result<(), Failure> {
        let name = &self.name;
        let sql =
            format!("SELECT pg_create_logical_replication_slot({name}, 'test_decoding', true)");
        match self.client.execute(&sql) {
            Err(failure) if failure.is(&[CANCELED]) => return Err(Failure::plain(BUSY)),
            created => created?,
        }
        // A commit before the start of the slot can still be invisible, while it waits for a standby.
        let next: u64 = self.client.value("SELECT txid_current()")?;
        self.wait_until(
            &format!("SELECT txid_snapshot_xmin(txid_current_snapshot()) > {next}"),
            BUSY,
        )?;
        self.client.execute(&format!(
            "SET statement_timeout = {}",
            DECODING_TIME_MAX.as_millis()
        ))
    }

    /// Consumes the changes of all transactions that have committed before a position in the WAL.
    pub(super) fn read(
        &mut self,
        lsn: &str,
        visit: &mut dyn FnMut(Line) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let lsn = format!("{}::pg_lsn", literal(lsn));
        if self.is(&format!("{lsn} - restart_lsn > {WAL_BYTES_MAX}"))? {
            return Err(Failure::plain("the slot holds too much WAL"));
        }
        self.await_flush(&lsn)?;
        self.client.execute(&format!(
            "BEGIN; DECLARE changes NO SCROLL CURSOR FOR
             SELECT xid, length(data), encode(substr(data, start, {PART_BYTES}), 'hex')
             FROM pg_logical_slot_get_binary_changes({}, {lsn}, {LINES_MAX}, 'skip-empty-xacts', 'on'),
                generate_series(1, least(length(data), {LINE_BYTES_MAX}), {PART_BYTES}) AS start
             WHERE substr(data, 1, 6) = 'table '",
            self.name
        ))?;
        self.fetch(visit)?;
        self.client.execute("COMMIT")?;
        if self.is(&format!("confirmed_flush_lsn < {lsn}"))? {
            return Err(Failure::plain(TOO_MANY));
        }
        Ok(())
    }

    fn fetch(&mut self, visit: &mut dyn FnMut(Line) -> Result<(), Failure>) -> Result<(), Failure> {
        let started = Instant::now();
        let mut bytes = Vec::new();
        while started.elapsed() < DECODING_TIME_MAX {
            let parts = self
                .client
                .query(&format!("FETCH {PARTS_PER_ANSWER} FROM changes"))?;
            for part in &parts {
                let len: usize = part.get(1)?;
                let hex: String = part.get(2)?;
                bytes.extend(HEXLOWER.decode(hex.as_bytes()).map_err(|_| malformed())?);
                if bytes.len() >= len.min(LINE_BYTES_MAX) {
                    visit(Line {
                        xid: part.get(0)?,
                        text: self.client.charset().decode(&bytes).into_owned(),
                        is_cut: bytes.len() < len,
                    })?;
                    bytes.clear();
                }
            }
            if parts.len() < PARTS_PER_ANSWER {
                return bytes.is_empty().then_some(()).ok_or_else(malformed);
            }
        }
        Err(Failure::plain(TOO_MANY))
    }

    /// Waits until the server can decode up to a position. An asynchronous commit is visible before it is on disk.
    fn await_flush(&mut self, lsn: &str) -> Result<(), Failure> {
        let is_flushed = format!("SELECT pg_current_wal_flush_lsn() >= {lsn}");
        if self.client.value(&is_flushed)? {
            return Ok(());
        }
        // The server writes the last page of the WAL only for a commit. This one changes nothing.
        self.client.execute("SELECT txid_current()")?;
        self.wait_until(&is_flushed, "the server is slow to write its WAL")
    }

    /// Evaluates a condition for the slot's row of `pg_replication_slots`.
    fn is(&mut self, condition: &str) -> Result<bool, Failure> {
        let sql = format!(
            "SELECT {condition} FROM pg_replication_slots WHERE slot_name = {}",
            self.name
        );
        let answer: Option<Option<bool>> = self.client.optional(&sql)?;
        answer
            .flatten()
            .ok_or_else(|| Failure::plain("the server has dropped the slot"))
    }

    fn wait_until(&mut self, question: &str, problem: &str) -> Result<(), Failure> {
        let started = Instant::now();
        while !self.client.value::<bool>(question)? {
            if started.elapsed() > WAIT_MAX {
                return Err(Failure::plain(problem));
            }
            thread::sleep(WAIT_STEP);
        }
        Ok(())
    }
}

pub(super) fn malformed() -> Failure {
    Failure::plain("a change has an unknown form")
}
