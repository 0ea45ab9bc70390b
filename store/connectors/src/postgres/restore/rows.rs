//! Copies the rows of a stream into a table, unchanged.

use std::io::Read;

use protocol::manifest::StreamMeta;
use snapshot::target::{Content, StreamReport, TargetError};

use super::{encoding::Encodings, failed};
use crate::postgres::{
    charset::Charset,
    client::Client,
    failure::Failure,
    name::{COPY_TAIL, CopyHead, TableName},
};

/// Maximum size of a head in bytes: twice the size with the most columns and the longest names.
const HEAD_SIZE_MAX: u32 = 512 << 10;
/// Number of bytes to pass to the connection at once.
const CHUNK_SIZE: usize = 64 << 10;

/// Rows of a stream whose head was read.
pub(super) struct Rows<'a> {
    pub(super) meta: &'a StreamMeta,
    pub(super) head: CopyHead,
    content: &'a mut dyn Content,
}

/// Table that rows go into.
pub(super) struct CopyTarget<'a> {
    pub(super) head: &'a CopyHead,
    pub(super) encodings: &'a Encodings,
    pub(super) freezes: bool,
}

/// Function that takes a part of the rows, and returns false if the server has refused one.
pub(super) type Writer<'a> = dyn FnMut(&[u8]) -> Result<bool, Failure> + 'a;

impl CopyTarget<'_> {
    /// Runs one COPY with the rows that `feed` writes, and returns their number.
    pub(super) fn copy<E: From<Failure>>(
        &self,
        client: &mut Client,
        feed: impl FnOnce(&mut Writer<'_>) -> Result<(), E>,
    ) -> Result<u64, E> {
        let (encodings, target) = (self.encodings, client.charset().clone());
        let options = [
            Some(if self.freezes {
                "FREEZE"
            } else {
                "FORMAT text"
            }),
            encodings.copy_option(&target),
        ];
        let options = options.into_iter().flatten().collect::<Vec<_>>().join(", ");
        let mut copy = client.copy_in(&format!(
            "COPY {} FROM STDIN WITH ({options})",
            self.head.relation()
        ))?;
        let mut escapes = encodings
            .forbids_escapes(&target)
            .then(EscapeFinder::default);
        feed(
            &mut |rows| match escapes.as_mut().is_some_and(|escapes| escapes.find(rows)) {
                true => Err(encodings.mismatch(&target, "a value has a byte that is no character")),
                false => copy.write(rows),
            },
        )?;
        Ok(copy
            .finish()
            .map_err(|failure| encodings.explain(&target, failure))?)
    }
}

/// Reason why rows were not loaded.
pub(super) enum LoadError {
    /// The stream is damaged or malformed.
    Content(TargetError),
    Server(Failure),
}

impl From<Failure> for LoadError {
    fn from(failure: Failure) -> Self {
        Self::Server(failure)
    }
}

impl LoadError {
    pub(super) fn of(self, meta: &StreamMeta) -> TargetError {
        match self {
            Self::Content(error) => error,
            Self::Server(failure) => failed(format!("cannot load table {}", meta.name))(failure),
        }
    }
}

impl<'a> Rows<'a> {
    /// Reads the head of a stream. If it is damaged, creates it from the manifest.
    pub(super) fn open(
        meta: &'a StreamMeta,
        content: &'a mut dyn Content,
        encodings: &Encodings,
        target: &Charset,
    ) -> Result<Self, TargetError> {
        if meta.head > HEAD_SIZE_MAX || meta.tail as usize != COPY_TAIL.len() {
            return Err(TargetError::hostile(
                &meta.name,
                "its head or tail has the wrong size",
            ));
        }
        // Gaps are only known after the first read.
        content
            .fill_buf()
            .map_err(TargetError::unreadable(&meta.name))?;
        let first_gap = content.gaps().first();
        let head = if first_gap.is_some_and(|gap| gap.start < u64::from(meta.head)) {
            head_from_manifest(meta)?
        } else {
            let mut text = vec![0; meta.head as usize];
            content
                .read_exact(&mut text)
                .map_err(TargetError::unreadable(&meta.name))?;
            CopyHead::parse(&encodings.decode(&text, target)).ok_or_else(|| {
                TargetError::hostile(
                    &meta.name,
                    "its head is not the COPY statement of its table",
                )
            })?
        };
        Ok(Self {
            meta,
            head,
            content,
        })
    }

    /// Loads the rows. `freezes` needs a table that this transaction has created.
    pub(super) fn load(
        mut self,
        client: &mut Client,
        encodings: &Encodings,
        freezes: bool,
    ) -> Result<StreamReport, LoadError> {
        let head = &self.head.clone();
        let target = CopyTarget {
            head,
            encodings,
            freezes,
        };
        let rows = target.copy(client, |write| self.feed(write))?;
        self.report(rows).map_err(LoadError::Content)
    }

    /// Checks that the stream has no rows, as the manifest says.
    pub(super) fn skip(mut self) -> Result<StreamReport, LoadError> {
        let mut len = 0;
        self.feed(&mut |rows| {
            len += rows.len();
            Ok(true)
        })?;
        self.report(u64::from(len > 0)).map_err(LoadError::Content)
    }

    pub(super) fn report(&self, rows: u64) -> Result<StreamReport, TargetError> {
        let (gaps, said) = (self.content.gaps(), self.meta.rows.unwrap_or_default());
        let mut report = StreamReport {
            rows,
            ..StreamReport::default()
        };
        if !gaps.is_empty() {
            let bytes: u64 = gaps.iter().map(|gap| gap.end - gap.start).sum();
            let (name, lost) = (&self.meta.name, said.saturating_sub(rows));
            report
                .skipped
                .push(format!("{name}: {lost} rows in {bytes} damaged bytes"));
        } else if self.meta.rows != Some(rows) {
            let what = format!("it should have {said} rows, but {rows} were inserted");
            return Err(TargetError::hostile(&self.meta.name, what));
        }
        Ok(report)
    }

    /// Passes the rows to `write`, without the tail of the stream, until it returns false.
    pub(super) fn feed(&mut self, write: &mut Writer<'_>) -> Result<(), LoadError> {
        let meta = self.meta;
        let mut chunk: Vec<u8> = Vec::with_capacity(CHUNK_SIZE);
        loop {
            let mut portion = (&mut *self.content).take((CHUNK_SIZE - chunk.len()) as u64);
            let read = portion
                .read_to_end(&mut chunk)
                .map_err(TargetError::unreadable(&meta.name));
            if read.map_err(LoadError::Content)? == 0 {
                break;
            }
            let rows = chunk.len().saturating_sub(COPY_TAIL.len());
            if rows > 0 && !write(&chunk[..rows])? {
                return Ok(());
            }
            chunk.drain(..rows);
        }
        let last_gap = self.content.gaps().last();
        if last_gap.is_some_and(|gap| gap.end > meta.bytes.saturating_sub(u64::from(meta.tail))) {
            write(&chunk)?;
        } else if chunk != COPY_TAIL {
            return Err(LoadError::Content(TargetError::hostile(
                &meta.name,
                "its tail is malformed",
            )));
        }
        Ok(())
    }
}

/// Returns the head for inserting the rows into the table that the stream is named after.
pub(super) fn head_from_manifest(meta: &StreamMeta) -> Result<CopyHead, TargetError> {
    let table = TableName::parse(&meta.name)
        .ok_or_else(|| TargetError::hostile(&meta.name, "its name is not the name of a table"))?;
    let columns = meta.row_columns().map(|c| c.name.clone()).collect();
    Ok(CopyHead { table, columns })
}

/// Returns the error for rows that can only be inserted through the root of their partition tree. Replacing
/// them would empty all other partitions too.
pub(super) fn loaded_through_parent(table: &TableName) -> TargetError {
    TargetError::OtherSchema(format!("rows of {table} are loaded through another table"))
}

/// Finds `\x` in rows that come in portions.
#[derive(Default)]
struct EscapeFinder {
    follows_backslash: bool,
}

impl EscapeFinder {
    fn find(&mut self, rows: &[u8]) -> bool {
        rows.iter().any(|&byte| {
            let is_escaped = self.follows_backslash;
            self.follows_backslash = !is_escaped && byte == b'\\';
            is_escaped && byte == b'x'
        })
    }
}
