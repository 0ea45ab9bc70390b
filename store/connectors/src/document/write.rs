//! Writes the streams of a source as one JSON file.
//!
//! One thread reads the source, the calling thread encodes its rows, and a third one writes them.

use std::{
    io::{self, Write},
    sync::atomic::Ordering,
    thread,
};

use crossbeam_channel::{Receiver, Sender, bounded};
use protocol::{
    chunker::Chunker,
    content::ContentKey,
    manifest::{Engine, SourceInSentences, SourceMeta, StreamKind},
};
use serde::Serialize;
use snapshot::{
    progress::Progress,
    source::{Source, SourceError},
    writing::{Body, Message, SnapshotWriter, Stopped, StreamDecl, StreamEnd},
};
use tables::rows::{RowSyntax, TableDescription, cell::put_bytes, memory};

use super::{
    BATCH_LEN, FORMAT, Origin, SECTIONS, VERSION, check::Digest, row::LineCodec, syntax_of,
};

/// Capacity of the channels between the threads.
const QUEUE: usize = 8;

/// Result of [`write()`].
#[derive(Clone, Debug)]
pub struct Written {
    /// Hash of the content of the file, which does not depend on its formatting.
    pub id: [u8; 32],
    pub source: SourceMeta,
    /// Names of the tables, each with its number of rows.
    pub tables: Vec<(String, u64)>,
    pub streams: u64,
    /// Size of the file.
    pub bytes: u64,
}

/// Reads a source of an engine, and writes the file to `out`. The inner error is that of `out`.
pub fn write(
    source: &mut dyn Source,
    (engine, origin): (&Engine, &Origin),
    out: &mut (dyn Write + Send),
    progress: &Progress,
) -> Result<io::Result<Written>, SourceError> {
    let syntax = syntax_of(engine).ok_or_else(|| unsupported("the source has no tables"))?;
    let ((sender, messages), (announcer, announcements)) = (bounded(QUEUE), bounded(QUEUE));
    let (batch_sender, batches) = bounded::<Vec<u8>>(QUEUE);
    let (returner, returned) = bounded(2 * QUEUE);
    // The chunks are not stored, so their keys do not matter.
    let (chunker, key) = (Chunker::new(&[0; 32]), ContentKey::new([0; 32]));
    let output = SnapshotWriter::new(chunker, key, sender, Box::new(|_, _| None));
    let output = output.with_progress(progress).in_order(announcer);
    thread::scope(|scope| {
        let reader = scope.spawn(move || source.read(&output));
        let writer = scope.spawn(move || {
            for batch in batches {
                out.write_all(&batch)?;
                (progress.bytes_written).fetch_add(batch.len() as u64, Ordering::Relaxed);
                if batch.capacity() <= 4 * BATCH_LEN {
                    let _ = returner.try_send(batch);
                }
            }
            out.flush()
        });
        let mut file = Encoder::new(syntax, batch_sender, returned);
        file.begin(engine, origin);
        let encoded = file.streams(messages, announcements);
        let read = reader.join().expect("sources do not panic");
        // The closure owns the encoder, whose end lets the writer end.
        let written = encoded.and(read).and_then(move |meta| file.finish(meta));
        match writer.join().expect("writers do not panic") {
            Ok(()) => written.map(Ok),
            Err(cause) => Ok(Err(cause)),
        }
    })
}

struct Encoder {
    syntax: RowSyntax,
    out: Vec<u8>,
    batches: Sender<Vec<u8>>,
    /// Buffers that were written.
    returned: Receiver<Vec<u8>>,
    /// Check of the whole file.
    members: Digest,
    /// Number of the sections that have begun.
    sections: usize,
    is_section_empty: bool,
    tables: Vec<(String, u64)>,
    streams: u64,
    bytes: u64,
}

/// Stream that has begun.
struct OpenStream {
    name: String,
    codec: LineCodec,
    lines: Digest,
    /// Head and tail of a table, as an import would write them.
    usual: (Vec<u8>, Vec<u8>),
    has_columns: bool,
    head: Vec<u8>,
    head_len: usize,
    /// The last line so far, which can be incomplete, or be the tail.
    last: Vec<u8>,
}

impl Encoder {
    fn new(syntax: RowSyntax, batches: Sender<Vec<u8>>, returned: Receiver<Vec<u8>>) -> Self {
        Self {
            syntax,
            out: Vec::new(),
            batches,
            returned,
            members: Digest::default(),
            sections: 0,
            is_section_empty: true,
            tables: Vec::new(),
            streams: 0,
            bytes: 0,
        }
    }

    fn begin(&mut self, engine: &Engine, origin: &Origin) {
        self.member("{\n", "format", &FORMAT);
        self.member(",\n", "version", &VERSION);
        self.member(",\n", "engine", engine);
        self.member(",\n", "origin", origin);
    }

    /// Takes the channels, so that the source stops after an error.
    fn streams(
        &mut self,
        messages: Receiver<Message>,
        announcements: Receiver<(StreamDecl, u32)>,
    ) -> Result<(), SourceError> {
        let mut open: Option<OpenStream> = None;
        for message in messages {
            let mut stream = match (open.take(), message.index) {
                (None, 0) => self.begin_stream(announcements.recv().map_err(|_| Stopped)?)?,
                (Some(stream), 1..) => stream,
                _ => return Err(unsupported("the source reads several tables at once")),
            };
            match message.body {
                Body::Chunk(chunk) => {
                    if self.sections == 1 && message.index == 0 {
                        self.syntax = self.syntax.for_schema(&chunk.bytes);
                    }
                    self.chunk(&mut stream, &chunk.bytes)?;
                    open = Some(stream);
                }
                Body::End(end) => self.end_stream(stream, &end)?,
                _ => return Err(unsupported("the source has files")),
            }
        }
        Ok(())
    }

    fn finish(mut self, source: SourceMeta) -> Result<Written, SourceError> {
        self.begin_sections(SECTIONS.len());
        self.member("\n],\n", "source", &SourceInSentences::from(source.clone()));
        let check = self.members.check();
        self.unchecked_member(",\n", "check", &check);
        self.out.extend_from_slice(b"\n}\n");
        self.send()?;
        Ok(Written {
            id: check.id(),
            source,
            tables: self.tables,
            streams: self.streams,
            bytes: self.bytes,
        })
    }

    /// Begins sections until there are `count`.
    fn begin_sections(&mut self, count: usize) {
        while self.sections < count {
            let before = if self.sections == 0 { ",\n" } else { "\n],\n" };
            let (name, _, _) = SECTIONS[self.sections];
            self.out.extend(format!("{before}\"{name}\":[").bytes());
            (self.sections, self.is_section_empty) = (self.sections + 1, true);
        }
    }

    fn begin_stream(
        &mut self,
        (decl, head_len): (StreamDecl, u32),
    ) -> Result<OpenStream, SourceError> {
        let section = SECTIONS.iter().position(|(_, kind, _)| *kind == decl.kind);
        let section = section.filter(|section| section + 1 >= self.sections);
        let section =
            section.ok_or_else(|| unsupported("its streams are not in the usual order"))?;
        self.begin_sections(section + 1);
        let before = if std::mem::take(&mut self.is_section_empty) {
            "\n{"
        } else {
            ",\n{"
        };
        self.member(before, "name", &decl.name);
        let table = TableDescription {
            name: decl.name,
            columns: decl.columns,
            keys: decl.keys,
        };
        let (mut codec, mut usual) = (LineCodec::Script, None);
        if decl.kind == StreamKind::Table {
            codec = LineCodec::of_table(self.syntax, &table);
            usual = self.syntax.head_and_tail(&table, &table.name);
        }
        if !table.columns.is_empty() {
            self.member(",\n", "columns", &table.columns);
        }
        if !table.keys.is_empty() {
            self.member(",\n", "keys", &table.keys);
        }
        let (head, tail) = usual.unwrap_or_default();
        let stream = OpenStream {
            has_columns: !table.columns.is_empty(),
            name: table.name,
            codec,
            lines: Digest::default(),
            usual: (head.into_bytes(), tail),
            head: Vec::new(),
            head_len: head_len as usize,
            last: Vec::new(),
        };
        if head_len == 0 {
            self.begin_lines(&stream);
        }
        Ok(stream)
    }

    /// Begins the rows or the SQL, when the head is complete.
    fn begin_lines(&mut self, stream: &OpenStream) {
        if stream.head != stream.usual.0 {
            self.out.extend_from_slice(b",\n\"head\":");
            let start = self.out.len();
            put_bytes(&stream.head, &mut self.out);
            self.members.add_member("head", &self.out[start..], 0);
        }
        let (_, _, lines) = SECTIONS[self.sections - 1];
        self.out.extend(format!(",\n\"{lines}\":[").bytes());
    }

    fn chunk(&mut self, stream: &mut OpenStream, bytes: &[u8]) -> Result<(), SourceError> {
        let (head, mut rest) = bytes.split_at(bytes.len().min(stream.head_len - stream.head.len()));
        stream.head.extend_from_slice(head);
        if !head.is_empty() && stream.head.len() == stream.head_len {
            self.begin_lines(stream);
        }
        let append = |last: &mut Vec<u8>, part| memory::append(last, part).map_err(unsupported);
        let line_len =
            |bytes: &[u8]| memchr::memchr(b'\n', bytes).map_or(bytes.len(), |end| end + 1);
        if !stream.last.is_empty() && !stream.last.ends_with(b"\n") {
            let (end, after) = rest.split_at(line_len(rest));
            append(&mut stream.last, end)?;
            rest = after;
        }
        while !rest.is_empty() {
            if !stream.last.is_empty() {
                let last = std::mem::take(&mut stream.last);
                self.line(stream, &last)?;
            }
            let (line, after) = rest.split_at(line_len(rest));
            match after.is_empty() {
                true => append(&mut stream.last, line)?,
                false => self.line(stream, line)?,
            }
            rest = after;
        }
        Ok(())
    }

    fn line(&mut self, stream: &mut OpenStream, line: &[u8]) -> Result<(), SourceError> {
        let number = stream.lines.count() + 1;
        let malformed = || unsupported(format!("row {number} of {:?} is malformed", stream.name));
        self.out
            .extend_from_slice(if number == 1 { b"\n" } else { b",\n" });
        (stream.codec.put_json(line, &mut self.out)).map_err(|_| malformed())?;
        let checked = stream.codec.checked(line).map_err(|_| malformed())?;
        stream.lines.add(checked, 0);
        if self.out.len() >= BATCH_LEN {
            self.send()?;
        }
        Ok(())
    }

    fn end_stream(&mut self, mut stream: OpenStream, end: &StreamEnd) -> Result<(), SourceError> {
        let last = std::mem::take(&mut stream.last);
        let (line, tail) = last.split_at(last.len().saturating_sub(end.tail as usize));
        if !line.is_empty() {
            self.line(&mut stream, line)?;
        }
        self.out.extend_from_slice(b"\n]");
        if tail != stream.usual.1 {
            return Err(unsupported(format!(
                "the end of {:?} is malformed",
                stream.name
            )));
        }
        // The columns of a JSON file are known only after its last row.
        if !stream.has_columns && !end.decl.columns.is_empty() {
            self.member(",\n", "columns", &end.decl.columns);
        }
        let check = stream.lines.check();
        let kind = SECTIONS[self.sections - 1].0;
        self.members.add_member(kind, check.hash.as_bytes(), 0);
        self.unchecked_member(",\n", "check", &check);
        self.out.push(b'}');
        self.streams += 1;
        if end.decl.kind == StreamKind::Table {
            self.tables.push((stream.name, check.count));
        }
        if self.out.len() >= BATCH_LEN {
            self.send()?;
        }
        Ok(())
    }

    fn member(&mut self, before: &str, name: &str, value: &impl Serialize) {
        let start = self.unchecked_member(before, name, value);
        self.members.add_member(name, &self.out[start..], 0);
    }

    /// Returns the position of the value in the buffer.
    fn unchecked_member(&mut self, before: &str, name: &str, value: &impl Serialize) -> usize {
        self.out.extend(format!("{before}\"{name}\":").bytes());
        let start = self.out.len();
        serde_json::to_writer(&mut self.out, value).expect("plain structures serialize");
        start
    }

    fn send(&mut self) -> Result<(), Stopped> {
        let mut next = self.returned.try_recv().unwrap_or_default();
        next.clear();
        self.bytes += self.out.len() as u64;
        let batch = std::mem::replace(&mut self.out, next);
        self.batches.send(batch).map_err(|_| Stopped)
    }
}

fn unsupported(cause: impl std::fmt::Display) -> SourceError {
    SourceError::Unsupported {
        what: format!("cannot write a JSON file: {cause}"),
    }
}
