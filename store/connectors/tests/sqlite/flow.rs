//! Exports databases to streams, and restores them with this program and with `sqlite3`.

use std::{
    io::{self, BufRead, Read, Write},
    ops::Range,
    path::Path,
    process::{Command, Stdio},
};

use protocol::{
    chunker::Chunker,
    content::ContentKey,
    manifest::{SourceMeta, StreamKind, StreamMeta},
};
use rusqlite::Connection;
use snapshot::{
    source::{Source, SourceError},
    target::{Content, ImportOptions, StreamReport, Target, TargetError},
    writing::{Body, Message, SnapshotWriter},
};
use souverain_connectors::sqlite::{restore::SqliteTarget, source::SqliteSource};

/// An exported database.
#[derive(Clone, Debug)]
pub(crate) struct Exported {
    pub(crate) meta: SourceMeta,
    pub(crate) streams: Vec<Stream>,
}

#[derive(Clone, Debug)]
pub(crate) struct Stream {
    pub(crate) meta: StreamMeta,
    pub(crate) chunks: Vec<Vec<u8>>,
}

impl Stream {
    pub(crate) fn bytes(&self) -> Vec<u8> {
        self.chunks.concat()
    }
}

impl Exported {
    pub(crate) fn script(&self) -> Vec<u8> {
        let all: Vec<Vec<u8>> = self.streams.iter().map(Stream::bytes).collect();
        all.concat()
    }

    pub(crate) fn stream(&mut self, name: &str) -> &mut Stream {
        let mut named = self.streams.iter_mut().filter(|s| s.meta.name == name);
        named.next().expect("there is one")
    }
}

pub(crate) fn export(path: &Path) -> Exported {
    try_export(path).expect("a sound database")
}

pub(crate) fn try_export(path: &Path) -> Result<Exported, SourceError> {
    export_while(path, || ())
}

/// Exports a database, and calls `meanwhile` while the first table is being read.
pub(crate) fn export_while(
    path: &Path,
    meanwhile: impl FnOnce() + Send + 'static,
) -> Result<Exported, SourceError> {
    read_while(&mut SqliteSource::open(path, 0)?, meanwhile)
}

pub(crate) fn read_source(source: &mut dyn Source) -> Result<Exported, SourceError> {
    read_while(source, || ())
}

fn read_while(
    source: &mut dyn Source,
    meanwhile: impl FnOnce() + Send + 'static,
) -> Result<Exported, SourceError> {
    let (sender, receiver) = crossbeam_channel::bounded::<Message>(1);
    let gatherer = std::thread::spawn(move || {
        let mut streams = Vec::new();
        let (mut chunks, mut rows) = (Vec::new(), 0);
        let mut meanwhile = Some(meanwhile);
        for message in receiver {
            if message.stream == 1
                && let Some(meanwhile) = meanwhile.take()
            {
                meanwhile();
            }
            match message.body {
                Body::Chunk(chunk) => {
                    chunks.push(chunk.bytes.into());
                    rows += u64::from(chunk.rows);
                }
                Body::End(end) => {
                    let chunks = std::mem::take(&mut chunks);
                    let meta = meta(&end, &chunks, std::mem::take(&mut rows));
                    streams.push(Stream { meta, chunks });
                }
                Body::UnitEnd(_) => {}
                Body::Reused(_) | Body::ReusedChunk(_) => panic!("nothing is looked up"),
            }
        }
        streams
    });
    let output = SnapshotWriter::new(
        Chunker::new(&[9; 32]),
        ContentKey::new([8; 32]),
        sender,
        Box::new(|_, _| None),
    );
    let meta = source.read(&output);
    drop(output);
    let streams = gatherer.join().expect("it does not panic");
    Ok(Exported {
        meta: meta?,
        streams,
    })
}

fn meta(end: &snapshot::writing::StreamEnd, chunks: &[Vec<u8>], rows: u64) -> StreamMeta {
    let is_table = end.decl.kind == protocol::manifest::StreamKind::Table;
    StreamMeta {
        source: end.decl.source,
        kind: end.decl.kind,
        name: end.decl.name.clone(),
        head: end.head,
        tail: end.tail,
        bytes: chunks.iter().map(|chunk| chunk.len() as u64).sum(),
        rows: is_table.then_some(rows),
        columns: end.decl.columns.clone(),
        keys: end.decl.keys.clone(),
        content: String::new(),
    }
}

/// Provides chunks in order, some of which are damaged.
pub(crate) struct ChunkedContent<'a> {
    rest: &'a [Vec<u8>],
    at: usize,
    offset: u64,
    damaged: Vec<usize>,
    number: usize,
    gaps: Vec<Range<u64>>,
}

impl<'a> ChunkedContent<'a> {
    pub(crate) fn new(chunks: &'a [Vec<u8>], damaged: &[usize]) -> Self {
        Self {
            rest: chunks,
            at: 0,
            offset: 0,
            damaged: damaged.to_vec(),
            number: 0,
            gaps: Vec::new(),
        }
    }
}

impl BufRead for ChunkedContent<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while let Some(chunk) = self.rest.first() {
            let is_damaged = self.damaged.contains(&self.number);
            if !is_damaged && self.at < chunk.len() {
                return Ok(&chunk[self.at..]);
            }
            let end = self.offset + chunk.len() as u64;
            if is_damaged {
                self.gaps.push(self.offset..end);
            }
            self.offset = end;
            self.at = 0;
            self.number += 1;
            self.rest = &self.rest[1..];
        }
        Ok(&[])
    }

    fn consume(&mut self, amount: usize) {
        self.at += amount;
    }
}

impl Read for ChunkedContent<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.fill_buf()?.read(buffer)?;
        self.consume(read);
        Ok(read)
    }
}

impl Content for ChunkedContent<'_> {
    fn gaps(&self) -> &[Range<u64>] {
        &self.gaps
    }
}

pub(crate) fn import(
    exported: &Exported,
    path: &Path,
    options: ImportOptions,
) -> Result<Vec<StreamReport>, TargetError> {
    import_damaged(exported, path, options, |_| Vec::new())
}

pub(crate) fn import_damaged(
    exported: &Exported,
    path: &Path,
    options: ImportOptions,
    damaged: impl Fn(&str) -> Vec<usize>,
) -> Result<Vec<StreamReport>, TargetError> {
    let mut target: Box<dyn Target> = Box::new(SqliteTarget::open(path));
    target.begin(&exported.meta, options)?;
    let mut reports = Vec::new();
    for stream in &exported.streams {
        let mut content = ChunkedContent::new(&stream.chunks, &damaged(&stream.meta.name));
        reports.push(target.stream(&stream.meta, &mut content)?);
    }
    target.commit()?;
    Ok(reports)
}

/// Runs the checks of [`import`] without changing the target.
pub(crate) fn check(
    exported: &Exported,
    path: &Path,
    options: ImportOptions,
) -> Result<(), TargetError> {
    let mut target = SqliteTarget::open(path);
    target.check(&exported.meta, options)?;
    for stream in &exported.streams {
        match stream.meta.kind {
            StreamKind::Table => target.check_table(&stream.meta)?,
            _ => {
                target.check_schema(&stream.meta, &mut ChunkedContent::new(&stream.chunks, &[]))?
            }
        }
    }
    Ok(())
}

/// Loads a script with `sqlite3`, which must not print anything.
pub(crate) fn load_with_stock_client(script: &[u8], path: &Path) {
    let mut client = Command::new("sqlite3")
        .arg("-init")
        .arg("/dev/null")
        .arg("-batch")
        .arg(path)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("sqlite3 is installed");
    let mut input = client.stdin.take().expect("it was asked for");
    let script = script.to_vec();
    let feeder = std::thread::spawn(move || input.write_all(&script));
    let output = client.wait_with_output().expect("it ends");
    feeder.join().expect("no panic").expect("it reads all");
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(
        said.replace("-- Loading resources from /dev/null\n", ""),
        ""
    );
    assert!(output.status.success());
}

/// Creates a database, and returns the open connection.
pub(crate) fn database(path: &Path, sql: &str) -> Connection {
    let connection = Connection::open(path).expect("a new file");
    connection.execute_batch(sql).expect("sound SQL");
    connection
}

pub(crate) fn hash(path: &Path) -> String {
    let hash = souverain_connectors::sqlite::compare::content_hash(path).expect("a sound database");
    hash.to_string()
}

/// Exports a database, restores it with this program and with `sqlite3`, and compares the results.
pub(crate) fn round_trip(path: &Path) -> Exported {
    let exported = export(path);
    let directory = tempfile::tempdir().expect("a directory");
    let ours = directory.path().join("ours.db");
    let stock = directory.path().join("stock.db");
    import(&exported, &ours, ImportOptions::default()).expect("own streams");
    load_with_stock_client(&exported.script(), &stock);
    for copy in [&ours, &stock] {
        check_integrity(copy);
        assert_eq!(hash(copy), hash(path), "{}", copy.display());
    }
    exported
}

pub(crate) fn check_integrity(path: &Path) {
    let connection = Connection::open(path).expect("a database");
    // One of the tables violates its CHECK constraint intentionally.
    connection
        .execute_batch("PRAGMA ignore_check_constraints=ON")
        .expect("a setting");
    let word: String = connection
        .query_row("PRAGMA integrity_check", [], |row| row.get(0))
        .expect("it can be checked");
    assert_eq!(word, "ok", "{}", path.display());
}
