//! Reads a large table as ranges of pages, on several connections.
//!
//! One thread writes the ranges in their order, so the stream has the same bytes as that of a single COPY.

use std::{
    sync::{
        Mutex,
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    time::{Duration, Instant},
};

use snapshot::{
    source::SourceError,
    writing::{Stopped, StreamWriter},
};

use super::{
    encoding::StreamEncoding,
    tables::{CHUNK_SIZE, Table},
};
use crate::postgres::{
    client::{Client, Stop},
    failure::Failure,
    name::COPY_TAIL,
};

/// Average size of a range on the server's disk, with its long values.
const RANGE_SIZE: u64 = 4 << 20;
/// Number of chunks of a range that can wait for their turn. After these, its connection waits.
const WAITING_CHUNKS_MAX: usize = (6 << 20) / CHUNK_SIZE;
/// Minimum server version. Older ones read the whole table for each range.
const SERVER_VERSION_MIN: u32 = 14;
/// Round trip from which a query for each range costs more than further connections gain.
const ROUND_TRIP_MAX: Duration = Duration::from_millis(10);
const ROUND_TRIP_ATTEMPTS: u32 = 8;
/// Settings that leave only the plan that reads the pages of a range in their order.
const PLAN: &str = "SET LOCAL enable_tidscan = on; SET LOCAL enable_seqscan = off; SET LOCAL enable_indexscan = off;
    SET LOCAL enable_bitmapscan = off; SET LOCAL max_parallel_workers_per_gather = 0;";

/// Chunks of a range. `None` follows the last one, unless the reader has failed.
pub(super) type RangeRows = Receiver<Option<Vec<u8>>>;

#[derive(Default)]
pub(super) struct Ranges {
    tables: Vec<SplitTable>,
    /// Numbers of the table and of its range that nobody has taken yet.
    next: Mutex<(usize, u64)>,
}

struct SplitTable {
    table: Table,
    pages_per_range: u64,
    range_count: u64,
}

impl Ranges {
    /// Takes the tables that would leave some of the connections idle. `tables` begins with the largest.
    ///
    /// The others stay whole, because the server reads a range a little more slowly, and through its shared cache.
    pub(super) fn take_from(
        tables: &mut Vec<Table>,
        leader: &mut Client,
        connections: usize,
    ) -> Result<Self, Failure> {
        let share = tables.iter().map(|table| table.size_bytes).sum::<u64>() / connections as u64;
        let mut ranges = Self::default();
        while leader.major_version() >= SERVER_VERSION_MIN
            && largest_load(tables, connections) > share + share / 10
            && tables[0].size_bytes >= 2 * RANGE_SIZE
            && tables[0].condition.is_none()
            && is_near(leader)?
            && let Some(pages @ 2..) = heap_pages(leader, &tables[0])?
        {
            let table = tables.remove(0);
            let pages_per_range = pages.div_ceil(table.size_bytes.div_ceil(RANGE_SIZE));
            ranges.tables.push(SplitTable {
                table,
                pages_per_range,
                range_count: pages.div_ceil(pages_per_range),
            });
        }
        Ok(ranges)
    }

    pub(super) fn tables(&self) -> impl Iterator<Item = &Table> {
        self.tables.iter().map(|split| &split.table)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.tables.is_empty()
    }

    /// Reads ranges until none is left. Each is announced in `order`, whose capacity limits the memory.
    pub(super) fn read(
        &self,
        client: &mut Client,
        order: &SyncSender<RangeRows>,
        encoding: &StreamEncoding,
        stop: &Stop,
    ) -> Result<(), SourceError> {
        loop {
            let (chunks, rows) = sync_channel(WAITING_CHUNKS_MAX);
            let mut next = self.next.lock().expect("no reader panicked");
            let (position, number) = *next;
            let Some(split) = self.tables.get(position) else {
                return Ok(());
            };
            // The lock keeps the announcements in the order of the ranges.
            order.send(rows).map_err(|_| Stopped)?;
            *next = match number + 1 < split.range_count {
                true => (position, number + 1),
                false => (position + 1, 0),
            };
            drop(next);
            let send = |chunk| chunks.send(chunk).map_err(|_| Stopped);
            let sql = split.copy_out(number);
            split
                .table
                .copy(client, &sql, encoding, stop, &mut |rows| {
                    (rows.chunks(CHUNK_SIZE)).try_for_each(|chunk| send(Some(chunk.to_vec())))
                })?;
            send(None)?;
        }
    }

    /// Writes the streams of the tables, each of which `open` begins.
    pub(super) fn write<'a>(
        &self,
        order: Receiver<RangeRows>,
        open: impl Fn(&Table) -> Result<StreamWriter<'a>, SourceError>,
    ) -> Result<(), SourceError> {
        for split in &self.tables {
            let mut writer = open(&split.table)?;
            for _ in 0..split.range_count {
                let rows = order.recv().map_err(|_| Stopped)?;
                while let Some(chunk) = rows.recv().map_err(|_| Stopped)? {
                    writer.write(&chunk)?;
                }
            }
            writer.finish(COPY_TAIL)?;
        }
        Ok(())
    }
}

impl SplitTable {
    fn copy_out(&self, number: u64) -> String {
        let start = number * self.pages_per_range;
        let mut condition = format!("WHERE ctid >= '({start},0)'");
        if number + 1 < self.range_count {
            condition += &format!(" AND ctid < '({},0)'", start + self.pages_per_range);
        }
        let copy = self.table.copy_out(&condition);
        format!("SAVEPOINT pages; {PLAN} {copy}; ROLLBACK TO pages; RELEASE pages")
    }
}

/// Returns the most bytes that one connection reads, if the first free one takes each table.
fn largest_load(tables: &[Table], connections: usize) -> u64 {
    let mut loads = vec![0; connections];
    for table in tables {
        loads[0] += table.size_bytes;
        loads.sort_unstable();
    }
    loads[connections - 1]
}

fn is_near(client: &mut Client) -> Result<bool, Failure> {
    for _ in 0..ROUND_TRIP_ATTEMPTS {
        let start = Instant::now();
        client.execute("")?;
        if start.elapsed() < ROUND_TRIP_MAX {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the number of pages of a table, or `None` if an extension stores its rows.
fn heap_pages(client: &mut Client, table: &Table) -> Result<Option<u64>, Failure> {
    client.optional(&format!(
        "SELECT pg_relation_size(c.oid) / current_setting('block_size')::int
         FROM pg_class c JOIN pg_am a ON a.oid = relam WHERE c.oid = {} AND amname = 'heap'",
        table.oid
    ))
}
