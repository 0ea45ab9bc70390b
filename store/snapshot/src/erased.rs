//! Rows and files that a restore leaves out or overwrites, because they were erased after the snapshot was made.
//!
//! The changes belong to an [`OpenSnapshot`](crate::open::OpenSnapshot), so that they apply to every way of restoring it. Targets never see the old rows.

use std::{
    collections::HashMap,
    fmt,
    io::{self, BufRead, Read},
    ops::Range,
    sync::OnceLock,
};

use crate::target::{Content, Heir};

/// Maximum length of a row in bytes. PostgreSQL and SQLite have lower limits.
const ROW_LEN_MAX: u64 = 1 << 30;

#[derive(Debug, Default)]
pub struct Changes {
    /// Changes to lines, by the index of the source and the name of the stream.
    pub rows: HashMap<(u32, String), RowChanges>,
    /// What file trees lose, by the index of the source.
    pub files: HashMap<u32, ErasedEntries>,
}

#[derive(Debug, Default)]
pub struct ErasedEntries {
    /// Places in the archive, in their order.
    pub ranges: Vec<Range<u64>>,
    /// Number of entries that are no directories.
    pub count: u64,
    pub linked: Vec<LinkedFile>,
}

/// Erased file that has the content of hard links which stay.
#[derive(Debug)]
pub struct LinkedFile {
    /// Place of the file in the archive.
    pub range: Range<u64>,
    pub path: Vec<u8>,
    /// Place and path of each link.
    pub links: Vec<(Range<u64>, Vec<u8>)>,
}

/// Changes to a snapshot. There are none until [`erase`](crate::open::OpenSnapshot::erase) is called.
#[derive(Debug, Default)]
pub struct ErasedRows(pub(crate) OnceLock<Changes>);

/// Changes to the rows of one table. Equal rows change in the same way.
#[derive(Default)]
pub struct RowChanges {
    pub(crate) lines: HashMap<Vec<u8>, Change>,
    /// True for a part of an index, which the target builds again.
    pub is_rebuilt: bool,
}

pub(crate) struct Change {
    /// New line, or nothing if the row is deleted.
    pub(crate) new: Vec<u8>,
    /// Number of equal rows.
    pub(crate) count: u64,
}

impl RowChanges {
    /// Replaces one row, given as its line. An empty `new` deletes the row.
    pub fn insert(&mut self, old: &[u8], new: Vec<u8>) {
        let change = Change { new, count: 0 };
        self.lines.entry(old.to_owned()).or_insert(change).count += 1;
    }

    /// Appends the next bytes of a table to `output`, with its rows changed. `line` keeps a row until its end arrives.
    pub(crate) fn apply(&self, bytes: &[u8], line: &mut Vec<u8>, output: &mut Vec<u8>) {
        for part in bytes.split_inclusive(|&byte| byte == b'\n') {
            line.extend_from_slice(part);
            if part.ends_with(b"\n") {
                let change = self.lines.get(&line[..]);
                output.extend_from_slice(change.map_or(&line[..], |change| &change.new));
                line.clear();
            }
        }
    }
}

impl fmt::Debug for RowChanges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RowChanges({})", self.lines.len())
    }
}

/// Content of a stream without its erased rows.
pub struct WithoutErased<'a, R> {
    pub(crate) inner: R,
    pub(crate) changes: Option<&'a RowChanges>,
    pub(crate) line: Vec<u8>,
    /// Number of bytes of `line` that were consumed.
    pub(crate) at: usize,
    /// Ranges of `inner` that are left out, the next one last.
    pub(crate) holes: Vec<Range<u64>>,
    pub(crate) heirs: Vec<Heir<'a>>,
    /// Number of bytes of `inner` that were consumed, if there are no `changes`.
    pub(crate) position: u64,
}

impl<R: BufRead> WithoutErased<'_, R> {
    fn fill_around_holes(&mut self) -> io::Result<&[u8]> {
        while let Some(hole) = self.holes.pop_if(|hole| hole.start <= self.position) {
            io::copy(
                &mut (&mut self.inner).take(hole.end - self.position),
                &mut io::sink(),
            )?;
            self.position = hole.end;
        }
        let len_max = self.holes.last().map(|hole| hole.start - self.position);
        let bytes = self.inner.fill_buf()?;
        Ok(&bytes[..(bytes.len() as u64).min(len_max.unwrap_or(u64::MAX)) as usize])
    }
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
            return self.fill_around_holes();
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
            if let Some(change) = changes.lines.get(&self.line) {
                self.line.clone_from(&change.new);
            }
        }
        Ok(&self.line[self.at..])
    }

    fn consume(&mut self, len: usize) {
        match self.changes {
            Some(_) => self.at += len,
            None => {
                self.position += len as u64;
                self.inner.consume(len);
            }
        }
    }
}

/// Streams with erased rows have no gaps: damage in them is always an error.
impl<C: Content> Content for WithoutErased<'_, &mut C> {
    fn gaps(&self) -> &[Range<u64>] {
        self.inner.gaps()
    }

    fn heirs(&self) -> &[Heir<'_>] {
        &self.heirs
    }

    fn ignore(&mut self, len: u64) {
        if self.changes.is_none() {
            self.inner.ignore(len);
        }
    }
}
