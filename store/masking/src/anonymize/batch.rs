//! Processes batches of rows in several threads, and keeps their order.

use std::{collections::VecDeque, mem, sync::LazyLock, thread};

use crossbeam_channel::{Receiver, Sender, bounded};
use tables::{rows::memory, schema::Table};

use owners::{PrivacyError, Problem, input::Row};

/// Size of a batch in bytes. `shuffle` exchanges values within a batch.
const BATCH_SIZE: usize = 256 << 10;
/// Size in bytes from which a batch is processed alone, so that the memory does not grow with the number of threads.
const LARGE_SIZE: usize = 2 << 20;
/// Number of copies of a long row: in the source, as a line, in a batch, as values, decoded for the leak check, and masked.
const ROW_COPIES: u64 = 6;
/// Memory in bytes for each element of JSON in a value.
const ELEMENT_SIZE: u64 = 200;
/// Maximum number of threads. More would wait for the database.
const THREADS_MAX: usize = 4;

/// Number of threads. Asking the system reads several files, which takes longer than masking a small table.
static THREADS: LazyLock<usize> = LazyLock::new(|| {
    thread::available_parallelism()
        .map_or(1, usize::from)
        .min(THREADS_MAX)
});

/// Function that receives a line, with its position in the table.
pub(super) type LineSink<'a> = dyn FnMut(u64, &[u8]) -> Result<(), PrivacyError> + 'a;

#[derive(Debug, Default)]
pub(crate) struct Batch {
    bytes: Vec<u8>,
    /// Position in the table of each row, and its end in `bytes`.
    rows: Vec<(u64, usize)>,
}

impl Batch {
    pub(crate) fn push(&mut self, number: u64, line: &[u8]) {
        if self.size().max(line.len()) >= LARGE_SIZE {
            self.bytes.reserve_exact(line.len());
        }
        self.bytes.extend_from_slice(line);
        self.rows.push((number, self.bytes.len()));
    }

    pub(crate) fn lines(&self) -> impl Iterator<Item = (u64, &[u8])> {
        self.rows.iter().scan(0, |start, &(number, end)| {
            Some((number, &self.bytes[mem::replace(start, end)..end]))
        })
    }

    pub(crate) fn size(&self) -> usize {
        self.bytes.len()
    }
}

/// Refuses a long row if the process has too little memory to mask it. `number` counts from 0.
pub(crate) fn check_memory(table: &Table, number: u64, line: &[u8]) -> Result<(), PrivacyError> {
    if line.len() < LARGE_SIZE || !memory::is_limited() {
        return Ok(());
    }
    let mut fields = Vec::new();
    let row = Row::split(table, number, line, &mut fields)?;
    let check = |size| {
        memory::check(size).map_err(|cause| {
            let what = format!("the row has {} MiB: {cause}", line.len() >> 20);
            row.error(Problem::new(what, memory::HINT))
        })
    };
    let mut size = ROW_COPIES * line.len() as u64;
    check(size)?;
    for column in 0..table.columns.len() {
        if let Some(json) = row
            .value(column)?
            .filter(|value| value.text.starts_with(['{', '[']))
        {
            let elements = memchr::memchr3_iter(b',', b'[', b'{', json.text.as_bytes()).count();
            size += ELEMENT_SIZE * elements as u64;
        }
    }
    check(size)
}

/// Passes the lines of `read` in batches to `work`, and its results in their order to `finish`. Returns the result of `read`.
pub(super) fn process<T: Send, R>(
    table: &Table,
    read: impl FnOnce(&mut LineSink<'_>) -> Result<R, PrivacyError>,
    work: impl Fn(&Batch) -> Result<T, PrivacyError> + Sync,
    mut finish: impl FnMut(T) -> Result<(), PrivacyError>,
) -> Result<R, PrivacyError> {
    let threads = *THREADS;
    thread::scope(|scope| {
        // The threads live as long as the table: with a thread for each batch, the allocator would keep free memory in many arenas.
        let (queue, batches) = bounded::<(Batch, Sender<_>)>(threads + 1);
        let (mut running, mut unstarted, work) = (VecDeque::new(), 0..threads, &work);
        let mut start = |batch: Batch, running_max: usize| {
            let is_only_batch = running_max == 0 && unstarted.start == 0;
            if batch.size() > 0 && (is_only_batch || batch.size() >= LARGE_SIZE) {
                for result in running.drain(..) {
                    finish(wait(&result)?)?;
                }
                finish(work(&batch)?)?;
            } else if batch.size() > 0 {
                if unstarted.next().is_some() {
                    let batches = batches.clone();
                    scope.spawn(move || {
                        batches
                            .iter()
                            .try_for_each(|(batch, reply)| reply.send(work(&batch)).ok())
                    });
                }
                let (reply, result) = bounded(1);
                queue
                    .send((batch, reply))
                    .expect("this thread has a receiver");
                running.push_back(result);
            }
            while running.len() > running_max
                && let Some(oldest) = running.pop_front()
            {
                finish(wait(&oldest)?)?;
            }
            Ok::<(), PrivacyError>(())
        };
        // The last rows join the batch before them, so that no batch is too small to shuffle.
        let (mut full, mut next) = (Batch::default(), Batch::default());
        let result = read(&mut |number, line| {
            check_memory(table, number, line)?;
            let fills_batch = next.size() + line.len() >= BATCH_SIZE;
            if fills_batch {
                start(mem::take(&mut full), threads)?;
            }
            next.push(number, line);
            if fills_batch {
                let empty = Batch {
                    bytes: Vec::with_capacity(BATCH_SIZE + BATCH_SIZE / 8),
                    rows: Vec::with_capacity(next.rows.capacity()),
                };
                full = mem::replace(&mut next, empty);
            }
            Ok(())
        })?;
        next.lines()
            .for_each(|(number, line)| full.push(number, line));
        start(full, 0)?;
        Ok(result)
    })
}

fn wait<T>(result: &Receiver<T>) -> T {
    result.recv().expect("a worker replies unless it panics")
}
