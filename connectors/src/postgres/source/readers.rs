//! Reads the tables of an export over several connections, as far as the server has them to spare.
//!
//! The leader can read everything alone. Helpers only take tables from its queue, so one that cannot connect, or that a pooler
//! lets wait, costs nothing.

use std::{
    collections::VecDeque,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use snapshot::{source::SourceError, writing::SnapshotWriter};

use super::{PostgresSource, encoding::StreamEncoding, error::failed, tables::Table};
use crate::postgres::{
    client::{Client, Stop},
    failure::{Failure, code},
    name::literal,
    session::{self, Purpose},
};

/// Maximum number of connections that read tables, with the leader.
const CONNECTIONS_MAX: usize = 4;
/// Size of the tables besides the largest from which helpers are worth their connections.
const HELPED_SIZE_MIN: u64 = 1 << 20;

pub(super) struct Readers<'a> {
    source: &'a PostgresSource,
    encoding: &'a StreamEncoding,
    output: &'a SnapshotWriter<'a>,
    queue: Mutex<VecDeque<Table>>,
    /// Tables that another session waits to lock exclusively. Only the leader can read them, because it already has its lock.
    contested: Mutex<Vec<Table>>,
    /// Set when the user stops the export, or a reader fails.
    stop: Stop,
    has_failed: Arc<AtomicBool>,
    /// Set when the queue is empty.
    is_late: Arc<AtomicBool>,
}

impl<'a> Readers<'a> {
    pub(super) fn new(
        source: &'a PostgresSource,
        encoding: &'a StreamEncoding,
        output: &'a SnapshotWriter<'a>,
        mut tables: Vec<Table>,
    ) -> Self {
        for (position, table) in (1..).zip(&mut tables) {
            table.position = position;
        }
        // Small tables keep their order, so that a restore finds neighbours in the same segment.
        if !output.needs_order() {
            tables.sort_by_key(|table| std::cmp::Reverse(table.size_bytes.max(HELPED_SIZE_MIN)));
        }
        let has_failed = Arc::<AtomicBool>::default();
        Self {
            source,
            encoding,
            output,
            queue: Mutex::new(tables.into()),
            contested: Mutex::default(),
            stop: Stop(vec![output.stop_flag(), has_failed.clone()]),
            has_failed,
            is_late: Arc::default(),
        }
    }

    /// Writes the streams of all tables.
    pub(super) fn run(self, leader: &mut Client) -> Result<(), SourceError> {
        let helpers = self.helper_count();
        let snapshot: String = match helpers {
            0 => String::new(),
            _ => (leader.value("SELECT pg_export_snapshot()"))
                .map_err(failed("cannot export the snapshot of the transaction"))?,
        };
        let watched = |done: Result<(), SourceError>| {
            self.has_failed.fetch_or(done.is_err(), Ordering::Relaxed);
            done
        };
        thread::scope(|scope| {
            let help = || watched(self.help(&snapshot));
            let helpers: Vec<_> = (0..helpers).map(|_| scope.spawn(help)).collect();
            let mut tables = std::iter::from_fn(|| self.next());
            let own = watched(tables.try_for_each(|table| self.read(leader, &table)));
            self.is_late.store(true, Ordering::Relaxed);
            let helped = helpers
                .into_iter()
                .map(|h| h.join().expect("readers do not panic"));
            helped.fold(own, more_informative)
        })?;
        let contested = std::mem::take(&mut *self.contested.lock().expect("no reader panicked"));
        contested
            .iter()
            .try_for_each(|table| self.read(leader, table))
    }

    fn helper_count(&self) -> usize {
        let queue = self.queue.lock().expect("no reader panicked");
        let cores = thread::available_parallelism().map_or(1, usize::from);
        match queue.iter().skip(1).map(|t| t.size_bytes).sum::<u64>() {
            ..HELPED_SIZE_MIN => 0,
            _ if self.output.needs_order() => 0,
            _ => cores.min(CONNECTIONS_MAX).min(queue.len()) - 1,
        }
    }

    fn next(&self) -> Option<Table> {
        self.queue.lock().expect("no reader panicked").pop_front()
    }

    fn read(&self, client: &mut Client, table: &Table) -> Result<(), SourceError> {
        let decl = self.source.table_decl(table);
        table.read(client, decl, self.encoding, self.output, &self.stop)
    }

    fn help(&self, snapshot: &str) -> Result<(), SourceError> {
        let mut client = match self.join(snapshot) {
            Ok(client) => client,
            Err(error) => {
                tracing::debug!(%error, "reading with one connection less");
                return Ok(());
            }
        };
        while let Some(table) = self.next() {
            // The rollback frees the lock on the last table.
            let lock = format!(
                "ROLLBACK TO joined; LOCK TABLE ONLY {} IN ACCESS SHARE MODE NOWAIT",
                table.name.quoted()
            );
            let Err(failure) = client.execute(&lock) else {
                self.read(&mut client, &table)?;
                continue;
            };
            self.contested
                .lock()
                .expect("no reader panicked")
                .push(table);
            if !failure.is(&[code::LOCK_NOT_AVAILABLE]) {
                break;
            }
        }
        // A pooler closes a connection that ends within a transaction. Nothing else depends on this.
        let _ = client.execute("ROLLBACK");
        Ok(())
    }

    /// Opens a connection with the snapshot of the leader. Gives up when there is nothing left to read.
    fn join(&self, snapshot: &str) -> Result<Client, Failure> {
        let mut endpoint = self.source.endpoint.clone();
        let waiting = Stop(vec![self.is_late.clone()]);
        let mut client = session::connect(&mut endpoint, Some(self.encoding.charset()), &waiting)?;
        session::begin(&mut client, Purpose::Export)?;
        let snapshot = literal(snapshot);
        client.execute(&format!(
            "SET TRANSACTION SNAPSHOT {snapshot}; SAVEPOINT joined"
        ))?;
        client.set_stop(self.stop.clone());
        Ok(client)
    }
}

/// Returns the more informative of two results.
fn more_informative(
    a: Result<(), SourceError>,
    b: Result<(), SourceError>,
) -> Result<(), SourceError> {
    match (&a, &b) {
        (Ok(()) | Err(SourceError::Stopped(_)), Err(_)) => b,
        _ => a,
    }
}
