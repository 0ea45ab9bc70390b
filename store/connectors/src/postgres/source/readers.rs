//! Reads the tables of an export over several connections, as far as the server has them to spare.
//!
//! The leader can read everything alone. Helpers only take tables from its queue, so one that cannot connect, or that a pooler
//! lets wait, costs nothing. When the queue is empty, all share the ranges of the largest tables (see `ranges.rs`), and so end together.

use std::{
    collections::VecDeque,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
        mpsc::{SyncSender, sync_channel},
    },
    thread,
};

use snapshot::{
    source::SourceError,
    writing::{SnapshotWriter, StreamWriter},
};

use super::{
    PostgresSource,
    encoding::StreamEncoding,
    error::failed,
    ranges::{RangeRows, Ranges},
    tables::Table,
};
use crate::postgres::{
    client::{Client, Stop},
    failure::{Failure, code},
    name::{COPY_TAIL, literal},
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
    helper_count: usize,
    queue: Mutex<VecDeque<Table>>,
    ranges: Ranges,
    /// Tables that another session waits to lock exclusively. Only the leader can read them, because it already has its lock.
    contested: Mutex<Vec<Table>>,
    /// Set when the user stops the export, or a reader fails.
    stop: Stop,
    has_failed: Arc<AtomicBool>,
    /// Set when nothing is left to take.
    is_late: Arc<AtomicBool>,
}

impl<'a> Readers<'a> {
    pub(super) fn new(
        source: &'a PostgresSource,
        encoding: &'a StreamEncoding,
        output: &'a SnapshotWriter<'a>,
        mut tables: Vec<Table>,
        leader: &mut Client,
    ) -> Result<Self, SourceError> {
        for (position, table) in (1..).zip(&mut tables) {
            table.position = position;
        }
        // Small tables keep their order, so that a restore finds neighbours in the same segment.
        if !output.needs_order() {
            tables.sort_by_key(|table| std::cmp::Reverse(table.size_bytes.max(HELPED_SIZE_MIN)));
        }
        let connections = match output.needs_order() {
            true => 1,
            false => {
                thread::available_parallelism().map_or(1, |cores| cores.get().min(CONNECTIONS_MAX))
            }
        };
        let ranges = Ranges::take_from(&mut tables, leader, connections)
            .map_err(failed("cannot measure the tables"))?;
        let helper_count = match tables.iter().skip(1).map(|t| t.size_bytes).sum::<u64>() {
            _ if !ranges.is_empty() => connections - 1,
            ..HELPED_SIZE_MIN => 0,
            _ => connections.min(tables.len()) - 1,
        };
        let has_failed = Arc::<AtomicBool>::default();
        Ok(Self {
            source,
            encoding,
            output,
            helper_count,
            queue: Mutex::new(tables.into()),
            ranges,
            contested: Mutex::default(),
            stop: Stop(vec![output.stop_flag(), has_failed.clone()]),
            has_failed,
            is_late: Arc::default(),
        })
    }

    /// Writes the streams of all tables.
    pub(super) fn run(self, leader: &mut Client) -> Result<(), SourceError> {
        let helpers = self.helper_count;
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
            let (order, announced) = sync_channel(helpers + 1);
            let (readers, snapshot) = (&self, &snapshot);
            let help = |order| scope.spawn(move || watched(readers.help(snapshot, &order)));
            let mut threads: Vec<_> = (0..helpers).map(|_| help(order.clone())).collect();
            // Its error follows that of a reader, or stops the readers by closing their channels.
            threads.push(scope.spawn(|| self.ranges.write(announced, |table| self.open(table))));
            let mut tables = std::iter::from_fn(|| self.next());
            let whole = tables.try_for_each(|table| self.read(leader, &table));
            let own = watched(
                whole.and_then(|()| self.ranges.read(leader, &order, self.encoding, &self.stop)),
            );
            drop(order);
            self.is_late.store(true, Ordering::Relaxed);
            let helped = threads
                .into_iter()
                .map(|h| h.join().expect("readers do not panic"));
            helped.fold(own, more_informative)
        })?;
        let contested = std::mem::take(&mut *self.contested.lock().expect("no reader panicked"));
        contested
            .iter()
            .try_for_each(|table| self.read(leader, table))
    }

    fn next(&self) -> Option<Table> {
        self.queue.lock().expect("no reader panicked").pop_front()
    }

    fn read(&self, client: &mut Client, table: &Table) -> Result<(), SourceError> {
        let mut writer = self.open(table)?;
        let sql = table.copy_out(table.condition.as_deref().unwrap_or_default());
        table.copy(client, &sql, self.encoding, &self.stop, &mut |rows| {
            writer.write(rows)
        })?;
        Ok(writer.finish(COPY_TAIL)?)
    }

    /// Begins the stream of a table.
    fn open(&self, table: &Table) -> Result<StreamWriter<'a>, SourceError> {
        let mut writer = self.output.stream(self.source.table_decl(table));
        let head = table.head.encode();
        writer.head(&self.encoding.text(&head).map_err(table.unreadable())?)?;
        Ok(writer)
    }

    fn help(&self, snapshot: &str, order: &SyncSender<RangeRows>) -> Result<(), SourceError> {
        let mut client = match self.join(snapshot) {
            Ok(client) => client,
            Err(error) => {
                tracing::debug!(%error, "reading with one connection less");
                return Ok(());
            }
        };
        while let Some(table) = self.next() {
            let Err(failure) = lock(&mut client, std::iter::once(&table)) else {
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
        if !self.ranges.is_empty() && lock(&mut client, self.ranges.tables()).is_ok() {
            self.ranges
                .read(&mut client, order, self.encoding, &self.stop)?;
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

/// Locks tables for a helper, and frees its earlier locks.
fn lock<'a>(client: &mut Client, tables: impl Iterator<Item = &'a Table>) -> Result<(), Failure> {
    let names = Vec::from_iter(tables.map(|table| format!("ONLY {}", table.name.quoted())));
    client.execute(&format!(
        "ROLLBACK TO joined; LOCK TABLE {} IN ACCESS SHARE MODE NOWAIT",
        names.join(", ")
    ))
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
