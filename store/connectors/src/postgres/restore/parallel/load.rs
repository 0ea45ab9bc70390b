//! Loads the rows of one table on the workers.

use std::sync::{
    Arc, Mutex, MutexGuard,
    atomic::{AtomicU64, Ordering},
    mpsc::{Receiver, sync_channel},
};

use snapshot::target::StreamReport;

use super::{
    Parallel,
    binary::{self, BinaryRows},
    workers::Worker,
};
use crate::postgres::{
    client::Client,
    failure::Failure,
    name::CopyHead,
    restore::{
        encoding::Encodings,
        existing,
        rows::{CopyTarget, LoadError, Rows},
    },
};

/// Size from which the workers divide the rows of a table.
const DIVIDED_SIZE_MIN: u64 = 1 << 20;
/// Size from which a batch ends after a row. It ends within a row that reaches twice this size.
const BATCH_SIZE: usize = 256 << 10;
const WAITING_BATCHES_MAX: usize = 4;

impl Parallel {
    /// Returns true if the workers can load these rows. A missing column would get its default, which can look up names.
    pub(in crate::postgres::restore) fn takes(&self, head: &CopyHead) -> bool {
        let table = self.tables.get(&head.table);
        table.is_some_and(|table| table.column_count == head.columns.len())
    }

    /// Returns the reason why a large table is loaded on one connection, if it is.
    pub(in crate::postgres::restore) fn reason_not_to_divide(
        &self,
        rows: &Rows<'_>,
    ) -> Option<String> {
        let reason = match self.takes(&rows.head) {
            _ if rows.meta.bytes < DIVIDED_SIZE_MIN => return None,
            false => "can depend on other objects while it is loaded",
            true if rows.meta.keys.primary.is_empty() => {
                "has no primary key, so its rows keep their order"
            }
            true => return None,
        };
        Some(format!("table {} {reason}", rows.meta.name))
    }

    /// Loads rows for which [`Parallel::takes`] is true.
    pub(in crate::postgres::restore) fn load(
        &mut self,
        mut rows: Rows<'_>,
        encodings: &Encodings,
    ) -> Result<StreamReport, LoadError> {
        let table = self.tables.get_mut(&rows.head.table);
        let table = table.expect("the workers take the table");
        table.rows = table
            .rows
            .saturating_add(rows.meta.rows.unwrap_or_default());
        rows.head.table = table.staged.clone();
        self.is_ahead = true;
        // Without a key, nothing but their places gives rows an order.
        if rows.meta.bytes >= DIVIDED_SIZE_MIN && !rows.meta.keys.primary.is_empty() {
            return self.divide(rows, encodings);
        }
        self.workers.first().transaction(|client| {
            let id = existing::id(&rows.head.table);
            // Only a transaction that has created or truncated a table can freeze its rows.
            let freezes = rows.meta.bytes >= DIVIDED_SIZE_MIN
                && client.value(&format!("SELECT pg_relation_size({id}) = 0"))?;
            if freezes {
                client.execute(&format!("TRUNCATE ONLY {}", rows.head.table.quoted()))?;
            }
            rows.load(client, encodings, freezes)
        })
    }

    fn divide(
        &mut self,
        mut rows: Rows<'_>,
        encodings: &Encodings,
    ) -> Result<StreamReport, LoadError> {
        let target = &CopyTarget {
            head: &rows.head.clone(),
            encodings,
            freezes: false,
        };
        let (batches, queue) = sync_channel(WAITING_BATCHES_MAX);
        // The queue closes with the last worker, so that the feed does not wait after a failure.
        let (queue, count) = (Arc::new(Mutex::new(queue)), &AtomicU64::new(0));
        let work = move |mut worker: Worker<'_>| {
            let copied = worker.transaction(|client| drain(client, target, &queue))?;
            count.fetch_add(copied, Ordering::Relaxed);
            Ok(())
        };
        let (mut fed, stop) = (Ok(()), self.workers.stop());
        let copied = self.workers.run(work, || {
            fed = feed(&mut rows, move |batch| {
                !stop.is_set() && batches.send(batch).is_ok()
            });
        });
        // A stream that breaks off within a row also makes a worker fail.
        fed?;
        copied?;
        let report = rows.report(count.load(Ordering::Relaxed));
        report.map_err(LoadError::Content)
    }
}

/// Passes the rows to `send` in batches, until it returns false.
fn feed(rows: &mut Rows<'_>, send: impl Fn(Vec<u8>) -> bool) -> Result<(), LoadError> {
    let mut batch = Vec::new();
    rows.feed(&mut |bytes| {
        let end = match memchr::memrchr(b'\n', bytes) {
            Some(newline) if batch.len() + newline >= BATCH_SIZE => newline + 1,
            None if batch.len() >= 2 * BATCH_SIZE => bytes.len(),
            _ => {
                batch.extend_from_slice(bytes);
                return Ok(true);
            }
        };
        batch.extend_from_slice(&bytes[..end]);
        let full = std::mem::replace(&mut batch, Vec::with_capacity(2 * BATCH_SIZE));
        batch.extend_from_slice(&bytes[end..]);
        Ok(send(full))
    })?;
    send(batch);
    Ok(())
}

/// Copies batches until there are no more, and returns the number of their rows. From the first unusual batch on, it sends text.
fn drain(
    client: &mut Client,
    target: &CopyTarget<'_>,
    queue: &Mutex<Receiver<Vec<u8>>>,
) -> Result<u64, Failure> {
    let mut batches = Batches { queue, held: None }.peekable();
    let mut count = 0;
    if target.encodings.are_all_utf8(client.charset())
        && let Some(rows) = BinaryRows::of(client, target.head)?
    {
        let relation = target.head.relation();
        let mut copy =
            client.copy_in(&format!("COPY {relation} FROM STDIN WITH (FORMAT binary)"))?;
        let mut converted = binary::HEAD.to_vec();
        while copy.write(&converted)? {
            if batches
                .next_if(|batch| rows.convert(batch, &mut converted).is_some())
                .is_none()
            {
                copy.write(binary::TAIL)?;
                break;
            }
        }
        count = copy.finish()?;
    }
    let rest = target.copy(client, |write| {
        for batch in batches {
            if !write(&batch)? {
                break;
            }
        }
        Ok::<_, Failure>(())
    })?;
    Ok(count + rest)
}

/// Batches of one worker.
struct Batches<'a> {
    queue: &'a Mutex<Receiver<Vec<u8>>>,
    /// The queue, while the rest of a long row must go to the same connection.
    held: Option<MutexGuard<'a, Receiver<Vec<u8>>>>,
}

impl Iterator for Batches<'_> {
    type Item = Vec<u8>;

    fn next(&mut self) -> Option<Vec<u8>> {
        let queue = match self.held.take() {
            Some(queue) => queue,
            None => self.queue.lock().expect("no worker panicked"),
        };
        let batch = queue.recv().ok()?;
        self.held = (!batch.ends_with(b"\n")).then_some(queue);
        Some(batch)
    }
}

impl Drop for Batches<'_> {
    /// Skips the rest of a long row. Another worker would refuse it, and hide the error of this one.
    fn drop(&mut self) {
        while self.held.is_some() {
            self.next();
        }
    }
}
