//! Finds the lines in which two versions of a stream differ, in one pass and without decoding them.

use std::{collections::HashMap, iter, mem, ops::ControlFlow, thread};

use crossbeam_channel::{Receiver, bounded};
use snapshot::source::SourceError;
use tables::database::{Database, Scan};

use crate::load::session::BATCH_SIZE;

/// Memory in bytes for the differences of all tables. The target compares those that have more.
pub(super) const MEMORY: usize = 32 << 20;
/// Bytes that a line takes beside its text.
const LINE_COST: usize = 96;
/// Maximum number of the unchanged rows in a sample, and of their bytes.
const SAMPLE_LEN: u64 = 512;
const SAMPLE_SIZE: usize = 128 << 10;

#[derive(Debug, Default)]
pub(super) struct Delta {
    pub(super) removed: Bag,
    pub(super) added: Bag,
    /// Unchanged lines from all parts of the stream.
    pub(super) sample: Bag,
}

/// Lines, each with the number of its copies.
#[derive(Debug, Default)]
pub(super) struct Bag {
    counts: HashMap<Vec<u8>, usize>,
    size: usize,
}

/// Table of a database.
pub(super) struct Version<'a> {
    pub(super) database: &'a mut dyn Database,
    pub(super) table: usize,
}

impl Delta {
    /// Compares two versions, of which the new one has about `rows` rows. Returns `None` if the old one cannot be read, or if
    /// the result needs more than `memory` bytes.
    pub(super) fn find(
        old: Version<'_>,
        new: Version<'_>,
        rows: u64,
        memory: usize,
    ) -> Result<Option<Self>, SourceError> {
        let (sender, batches) = bounded(2);
        thread::scope(|scope| {
            let reader = scope.spawn(move || {
                let mut batch = Vec::new();
                let read = old.database.read_rows(Scan::all(old.table), &mut |line| {
                    batch.extend_from_slice(line);
                    proceed(batch.len() < BATCH_SIZE || sender.send(mem::take(&mut batch)).is_ok())
                });
                read.is_ok() && sender.send(batch).is_ok()
            });
            let mut old = OldLines {
                batches,
                batch: Vec::new(),
                at: 0,
            };
            let mut delta = Self::default();
            let mut until_sample = 0;
            new.database.read_rows(Scan::all(new.table), &mut |line| {
                if delta.pair(line, &mut old) {
                    if until_sample == 0 {
                        until_sample = rows / SAMPLE_LEN + 1;
                        if delta.sample.size + line.len() <= SAMPLE_SIZE {
                            delta.sample.add(line);
                        }
                    }
                    until_sample -= 1;
                }
                proceed(delta.size() <= memory)
            })?;
            while delta.size() <= memory
                && let Some(line) = old.next()
            {
                if !delta.added.take(line) {
                    delta.removed.add(line);
                }
            }
            drop(old);
            let is_read = reader.join().expect("reading does not panic");
            Ok((is_read && delta.size() <= memory).then_some(delta))
        })
    }

    pub(super) fn size(&self) -> usize {
        self.removed.size + self.added.size + self.sample.size
    }

    /// Returns true if a new line has an old one so far. A side that is behind advances alone, so both get into step again.
    fn pair(&mut self, line: &[u8], old: &mut OldLines) -> bool {
        if old.skip(line) || self.removed.take(line) {
            return true;
        }
        while let Some(other) = old.next() {
            if other == line {
                return true;
            }
            if !self.added.take(other) {
                self.removed.add(other);
                break;
            }
        }
        self.added.add(line);
        false
    }
}

impl Bag {
    pub(super) fn lines(&self) -> impl Iterator<Item = &[u8]> {
        self.counts
            .iter()
            .flat_map(|(line, count)| iter::repeat_n(&line[..], *count))
    }

    pub(super) fn add(&mut self, line: &[u8]) {
        *self.counts.entry(line.to_vec()).or_default() += 1;
        self.size += line.len() + LINE_COST;
    }

    fn take(&mut self, line: &[u8]) -> bool {
        match self.counts.get_mut(line) {
            None => return false,
            Some(1) => drop(self.counts.remove_entry(line)),
            Some(count) => *count -= 1,
        }
        self.size -= line.len() + LINE_COST;
        true
    }
}

/// Lines that another thread reads.
struct OldLines {
    batches: Receiver<Vec<u8>>,
    batch: Vec<u8>,
    at: usize,
}

impl OldLines {
    /// Skips the next line of the current batch if it is `line`.
    fn skip(&mut self, line: &[u8]) -> bool {
        let is_next = line.ends_with(b"\n") && self.batch[self.at..].starts_with(line);
        if is_next {
            self.at += line.len();
        }
        is_next
    }

    fn next(&mut self) -> Option<&[u8]> {
        while self.at == self.batch.len() {
            self.batch = self.batches.recv().ok()?;
            self.at = 0;
        }
        let rest = &self.batch[self.at..];
        let len = memchr::memchr(b'\n', rest).map_or(rest.len(), |end| end + 1);
        self.at += len;
        Some(&rest[..len])
    }
}

pub(super) fn proceed(goes_on: bool) -> ControlFlow<()> {
    if goes_on {
        ControlFlow::Continue(())
    } else {
        ControlFlow::Break(())
    }
}
