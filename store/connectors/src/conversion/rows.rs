//! Converts the stream of a table on a second thread, while the target reads the result.

use std::{
    io::{self, BufRead, Read},
    ops::Range,
    thread,
};

use crossbeam_channel::{Receiver, Sender, bounded};
use protocol::manifest::StreamMeta;
use snapshot::target::{Content, TargetError};
use tables::{
    convert::{Part, RowReader, Table, WrittenTable},
    rows::{MalformedRow, RowCodec, RowSyntax, memory},
    values::Value,
};

use super::{Conversion, scan};
use crate::lines::ROW_LEN_MAX;

/// Number of bytes after which the next newline ends a batch of rows.
const BATCH_SIZE: usize = 128 << 10;
/// Maximum number of batches that the second thread has. A row that is larger than all of them is there alone.
const BATCHES_MAX: usize = 4;

/// Converter for the lines of one stream.
pub(super) struct LineConverter<'a> {
    conversion: &'a Conversion,
    table: &'a Table,
    stream: &'a str,
    reader: RowReader,
    codec: RowCodec,
    padding: usize,
    replacement: String,
}

impl<'a> LineConverter<'a> {
    pub(super) fn new(
        conversion: &'a Conversion,
        syntax: RowSyntax,
        (table, written): (&'a Table, &WrittenTable),
        part: &Part,
    ) -> Self {
        let (description, columns) = (
            &conversion.description,
            scan::typed(table, 0..table.stored().len()),
        );
        Self {
            conversion,
            table,
            stream: &description.tables[part.table].name,
            reader: RowReader::for_table(description, table, part, &columns),
            codec: RowCodec::new(syntax, &written.description),
            padding: written.padding,
            replacement: String::new(),
        }
    }

    /// Calls `take` with the converted content of a stream, between the head and the tail of the target.
    pub(super) fn pipe<R>(
        mut self,
        meta: &StreamMeta,
        source: &mut dyn Content,
        (head, tail): (Vec<u8>, Vec<u8>),
        take: impl FnOnce(&mut dyn Content) -> Result<R, TargetError>,
    ) -> Result<R, TargetError> {
        pipe(
            meta,
            source,
            |line, out| self.convert_line(line, out),
            |content| {
                content.current = io::Cursor::new(head);
                content.tail = Some(tail);
                take(content)
            },
        )
    }

    fn convert_line(&mut self, line: &[u8], out: &mut Vec<u8>) -> Result<(), TargetError> {
        let (writer, columns) = (self.conversion.writer, &self.table.columns);
        let (codec, padding, mut lost) = (&self.codec, self.padding, None);
        codec.begin_row(out);
        for position in 0..padding {
            codec.write_value(position, None, out);
        }
        let read = self.reader.read(line, |column, value| {
            let replaced = match value {
                Value::Null | Value::Integer(_) => None,
                _ => writer.replace(value, &mut self.replacement),
            };
            lost = lost.or(replaced.map(|(kind, _)| (column, kind)));
            codec.write_field(padding + column, b"", out);
            codec.syntax.write(
                replaced.map_or(value, |(_, other)| other),
                &columns[column].kind,
                out,
            );
        });
        read.map_err(|MalformedRow| TargetError::hostile(self.stream, "a row is malformed"))?;
        codec.end_row(out);
        match lost.filter(|_| !self.conversion.is_examined) {
            None => Ok(()),
            Some((column, kind)) => Err(TargetError::Unsuitable(format!(
                "cannot convert column {:?} of table {:?} without a loss: a row has {}",
                columns[column].name,
                self.table.source_name,
                kind.cause()
            ))),
        }
    }
}

/// Calls `take` with the rows of a stream, after `convert` has appended each line to a batch on a second thread.
pub(crate) fn pipe<R>(
    meta: &StreamMeta,
    source: &mut dyn Content,
    mut convert: impl FnMut(&[u8], &mut Vec<u8>) -> Result<(), TargetError> + Send,
    take: impl FnOnce(&mut Converted<'_>) -> Result<R, TargetError>,
) -> Result<R, TargetError> {
    let skipped = io::copy(&mut (&mut *source).take(meta.head.into()), &mut io::sink());
    skipped.map_err(TargetError::unreadable(&meta.name))?;
    let (batches, inbox) = bounded::<Vec<u8>>(BATCHES_MAX);
    let (outbox, results) = bounded(BATCHES_MAX);
    let mut convert_batch = move |mut rest: &[u8]| {
        let mut out = Vec::with_capacity(rest.len() * 2);
        while !rest.is_empty() {
            let len = memchr::memchr(b'\n', rest).map_or(rest.len(), |at| at + 1);
            convert(&rest[..len], &mut out)?;
            rest = &rest[len..];
        }
        Ok(out)
    };
    thread::scope(|scope| {
        scope.spawn(move || {
            inbox
                .iter()
                .try_for_each(|batch| outbox.send(convert_batch(&batch)).ok())
        });
        let mut content = Converted {
            source,
            left: (meta.bytes).saturating_sub(u64::from(meta.head) + u64::from(meta.tail)),
            batches,
            results,
            pending: 0,
            is_large: false,
            current: io::Cursor::default(),
            tail: None,
            failure: None,
        };
        let taken = take(&mut content);
        content.failure.take().map_or(taken, Err)
    })
}

/// Stream in the syntax of the target.
pub(crate) struct Converted<'a> {
    source: &'a mut dyn Content,
    /// Number of bytes of rows that the source still has.
    left: u64,
    batches: Sender<Vec<u8>>,
    results: Receiver<Result<Vec<u8>, TargetError>>,
    /// Number of batches without a result.
    pending: usize,
    /// The last batch has a large row.
    is_large: bool,
    current: io::Cursor<Vec<u8>>,
    tail: Option<Vec<u8>>,
    failure: Option<TargetError>,
}

impl Converted<'_> {
    /// Returns the next part of the stream, or `None` at its end.
    pub(crate) fn next_part(&mut self) -> io::Result<Option<Vec<u8>>> {
        let stopped = || io::Error::other("the conversion has stopped");
        if self.failure.is_some() {
            return Err(stopped());
        }
        while self.left > 0 && (self.pending == 0 || (self.pending < BATCHES_MAX && !self.is_large))
        {
            let batch = self.read_batch()?;
            self.is_large = batch.len() > BATCHES_MAX * BATCH_SIZE;
            self.batches.send(batch).map_err(|_| stopped())?;
            self.pending += 1;
        }
        if self.pending == 0 {
            return Ok(self.tail.take());
        }
        self.pending -= 1;
        let result = self.results.recv().map_err(|_| stopped())?;
        result.map(Some).map_err(|failure| {
            self.failure = Some(failure);
            stopped()
        })
    }

    fn read_batch(&mut self) -> io::Result<Vec<u8>> {
        let mut batch = Vec::new();
        while self.left > 0 && !(batch.len() >= BATCH_SIZE && batch.ends_with(b"\n")) {
            let bytes = self.source.fill_buf()?;
            let bytes = &bytes[..bytes.len().min(self.left.try_into().unwrap_or(usize::MAX))];
            if bytes.is_empty() || batch.len() > ROW_LEN_MAX + BATCH_SIZE {
                return Err(io::ErrorKind::InvalidData.into());
            }
            let wanted = BATCH_SIZE.saturating_sub(batch.len()).min(bytes.len());
            let len =
                memchr::memchr(b'\n', &bytes[wanted..]).map_or(bytes.len(), |at| wanted + at + 1);
            memory::append(&mut batch, &bytes[..len])?;
            self.source.consume(len);
            self.left -= len as u64;
        }
        Ok(batch)
    }
}

impl BufRead for Converted<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.current.fill_buf()?.is_empty()
            && let Some(next) = self.next_part()?
        {
            self.current = io::Cursor::new(next);
        }
        self.current.fill_buf()
    }

    fn consume(&mut self, len: usize) {
        self.current.consume(len);
    }
}

impl Read for Converted<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        self.fill_buf()?;
        self.current.read(out)
    }
}

impl Content for Converted<'_> {
    fn gaps(&self) -> &[Range<u64>] {
        &[]
    }
}
