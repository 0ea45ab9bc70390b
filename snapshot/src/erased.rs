//! Rows that a restore leaves out or overwrites, because they were erased after the snapshot was made.
//!
//! The changes belong to an [`OpenSnapshot`], so that they apply to every way of restoring it. Targets never see the old rows.

use std::{
    borrow::Cow,
    collections::HashMap,
    fmt,
    io::{self, BufRead, Read},
    ops::Range,
    sync::OnceLock,
};

use protocol::{
    content::ContentHash,
    manifest::{Stream, StreamKind, StreamMeta},
};

use crate::{open::OpenSnapshot, target::Content};

/// Maximum length of a row in bytes. PostgreSQL and SQLite have lower limits.
const ROW_LEN_MAX: u64 = 1 << 30;

/// Changes to tables, by the index of the source and the name of the stream.
pub type TableChanges = HashMap<(u32, String), RowChanges>;

/// Changes to the tables of a snapshot. There are none until [`OpenSnapshot::erase`] is called.
#[derive(Debug, Default)]
pub struct ErasedRows(OnceLock<TableChanges>);

/// Changes to the rows of one table. Equal rows change in the same way.
#[derive(Default)]
pub struct RowChanges(HashMap<Vec<u8>, Change>);

struct Change {
    /// New line, or nothing if the row is deleted.
    new: Vec<u8>,
    /// Number of equal rows.
    count: u64,
}

impl RowChanges {
    /// Replaces one row, given as its line. An empty `new` deletes the row.
    pub fn insert(&mut self, old: &[u8], new: Vec<u8>) {
        let change = Change { new, count: 0 };
        self.0.entry(old.to_owned()).or_insert(change).count += 1;
    }
}

impl fmt::Debug for RowChanges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RowChanges({})", self.0.len())
    }
}

impl OpenSnapshot {
    /// Applies changes to all later restores of this snapshot. Only the first call has an effect.
    pub fn erase(&self, changes: TableChanges) {
        self.erased.0.get_or_init(|| changes);
    }

    /// Returns the number of rows of a stream that a restore deletes or overwrites.
    #[must_use]
    pub fn erased_rows(&self, stream: &Stream) -> u64 {
        let changes = self.changes(stream).into_iter();
        changes
            .flat_map(|all| all.0.values())
            .map(|change| change.count)
            .sum()
    }

    /// Returns the description of a stream, with the size, the rows and the content hash that it has without the erased rows.
    #[must_use]
    pub fn restored_meta<'s>(&self, stream: &'s Stream) -> Cow<'s, StreamMeta> {
        let Some(changes) = self.changes(stream) else {
            return Cow::Borrowed(&stream.meta);
        };
        let key = self.manifest.content_key();
        let mut meta = stream.meta.clone();
        let mut hash = blake3::Hash::from_hex(&meta.content)
            .map(ContentHash::from)
            .unwrap_or_default();
        for (old, Change { new, count }) in &changes.0 {
            for _ in 0..*count {
                hash = hash - key.item(old);
                meta.bytes = meta
                    .bytes
                    .saturating_sub(old.len() as u64)
                    .saturating_add(new.len() as u64);
                match new.is_empty() {
                    true => meta.rows = meta.rows.map(|rows| rows.saturating_sub(1)),
                    false => hash += key.item(new),
                }
            }
        }
        meta.content = hash.to_string();
        Cow::Owned(meta)
    }

    /// Returns a reader that removes the erased rows from the content of a stream.
    pub fn without_erased<R: BufRead>(&self, stream: &Stream, content: R) -> WithoutErased<'_, R> {
        WithoutErased {
            inner: content,
            changes: self.changes(stream),
            line: Vec::new(),
            at: 0,
        }
    }

    fn changes(&self, stream: &Stream) -> Option<&RowChanges> {
        let meta = &stream.meta;
        let changes = self.erased.0.get()?.get(&(meta.source, meta.name.clone()));
        changes.filter(|_| meta.kind == StreamKind::Table)
    }
}

/// Content of a stream without its erased rows.
pub struct WithoutErased<'a, R> {
    inner: R,
    changes: Option<&'a RowChanges>,
    line: Vec<u8>,
    /// Number of bytes of `line` that were consumed.
    at: usize,
}

impl<R: BufRead> Read for WithoutErased<'_, R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let len = self.fill_buf()?.read(out)?;
        self.consume(len);
        Ok(len)
    }
}

impl<R: BufRead> BufRead for WithoutErased<'_, R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        let Some(changes) = self.changes else {
            return self.inner.fill_buf();
        };
        while self.at == self.line.len() {
            self.line.clear();
            self.at = 0;
            match (&mut self.inner)
                .take(ROW_LEN_MAX)
                .read_until(b'\n', &mut self.line)
            {
                Ok(0) => break,
                Ok(_) => {}
                Err(error) => {
                    // The start of an erased row must not be delivered either.
                    self.line.clear();
                    return Err(error);
                }
            }
            if let Some(change) = changes.0.get(&self.line) {
                self.line.clone_from(&change.new);
            }
        }
        Ok(&self.line[self.at..])
    }

    fn consume(&mut self, len: usize) {
        match self.changes {
            Some(_) => self.at += len,
            None => self.inner.consume(len),
        }
    }
}

/// Streams with erased rows have no gaps: damage in them is always an error.
impl<C: Content> Content for WithoutErased<'_, &mut C> {
    fn gaps(&self) -> &[Range<u64>] {
        self.inner.gaps()
    }

    fn ignore(&mut self, len: u64) {
        if self.changes.is_none() {
            self.inner.ignore(len);
        }
    }
}
