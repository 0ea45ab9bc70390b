//! Exports databases to streams in memory, and imports these.

use std::{
    io::{BufRead, Cursor, Read},
    ops::Range,
    thread,
};

use connectors::postgres::{restore::PostgresTarget, source::PostgresSource};
use protocol::{
    chunker::Chunker,
    content::ContentKey,
    manifest::{self, SourceMeta, StreamKind, StreamMeta},
};
use snapshot::{
    source::{Source, SourceError},
    target::{Content, Existing, ImportOptions, StreamReport, Target, TargetError},
    writing::{Body, Chunk, SnapshotWriter, StreamDecl},
};

/// The tests connect as a superuser, who can restore snapshots of other nodes only if they are trusted.
pub(crate) const TRUSTED: ImportOptions = ImportOptions {
    existing: Existing::Refuse,
    partial: false,
    has_selected_streams: false,
    skip_damaged: false,
    is_trusted: true,
    restores_grants: false,
    keeps_going: false,
    jobs: None,
};
/// Maximum number of messages between the source and the collector.
const QUEUE: usize = 8;

/// A complete stream.
#[derive(Clone, Debug)]
pub(crate) struct Stream {
    pub(crate) decl: StreamDecl,
    pub(crate) meta: StreamMeta,
    pub(crate) bytes: Vec<u8>,
    /// Lengths of its chunks.
    pub(crate) pieces: Vec<usize>,
}

/// All streams of a source, in the order of restoring.
#[derive(Clone, Debug)]
pub(crate) struct Export {
    pub(crate) meta: SourceMeta,
    pub(crate) streams: Vec<Stream>,
}

#[derive(Default)]
struct Partial {
    bytes: Vec<u8>,
    pieces: Vec<usize>,
    rows: u64,
}

/// Exports a database, and calls `watch` after each chunk with the number of chunks so far.
pub(crate) fn export_watched(
    url: &str,
    mut watch: impl FnMut(u64) + Send,
) -> Result<Export, SourceError> {
    let mut source = PostgresSource::open(url, 0)?;
    let (send, receive) = crossbeam_channel::bounded(QUEUE);
    let output = SnapshotWriter::new(
        Chunker::new(&[7; 32]),
        ContentKey::new([8; 32]),
        send,
        Box::new(|_, _| None),
    );
    thread::scope(|scope| {
        let collector = scope.spawn(move || {
            let mut open: Vec<Partial> = Vec::new();
            let mut streams = Vec::new();
            let mut seen = 0;
            for message in receive {
                let stream = message.stream as usize;
                if open.len() <= stream {
                    open.resize_with(stream + 1, Partial::default);
                }
                match message.body {
                    Body::Chunk(Chunk { bytes, rows, .. }) => {
                        seen += 1;
                        watch(seen);
                        open[stream].pieces.push(bytes.len());
                        open[stream].bytes.extend(bytes);
                        open[stream].rows += u64::from(rows);
                    }
                    Body::End(end) => {
                        let partial = std::mem::take(&mut open[stream]);
                        streams.push(finished(partial, end.decl, end.head, end.tail));
                    }
                    body => panic!("a database has no units: {body:?}"),
                }
            }
            streams.sort_by_key(|s: &Stream| s.decl.position);
            streams
        });
        let meta = source.read(&output);
        drop(output);
        let streams = collector.join().expect("the collector does not panic");
        Ok(Export {
            meta: meta?,
            streams,
        })
    })
}

fn finished(partial: Partial, decl: StreamDecl, head: u32, tail: u32) -> Stream {
    let meta = StreamMeta {
        source: decl.source,
        kind: decl.kind,
        name: decl.name.clone(),
        head,
        tail,
        bytes: partial.bytes.len() as u64,
        rows: (decl.kind == StreamKind::Table).then_some(partial.rows),
        columns: decl.columns.clone(),
        keys: decl.keys.clone(),
        content: String::new(),
    };
    Stream {
        decl,
        meta,
        bytes: partial.bytes,
        pieces: partial.pieces,
    }
}

pub(crate) fn export(url: &str) -> Result<Export, SourceError> {
    export_watched(url, |_| ())
}

impl Export {
    /// Returns the script that `recover.sh` creates: all streams, one after the other.
    pub(crate) fn script(&self) -> Vec<u8> {
        self.streams
            .iter()
            .flat_map(|s| s.bytes.iter().copied())
            .collect()
    }

    pub(crate) fn stream(&mut self, name: &str) -> &mut Stream {
        let found = self.streams.iter_mut().find(|s| s.meta.name == name);
        found.unwrap_or_else(|| panic!("no stream {name}"))
    }
}

/// Stream content in memory, with an optional gap.
pub(crate) struct Memory {
    bytes: Cursor<Vec<u8>>,
    gap: Option<Range<u64>>,
}

impl Memory {
    pub(crate) fn whole(bytes: Vec<u8>) -> Self {
        Self {
            bytes: Cursor::new(bytes),
            gap: None,
        }
    }

    /// Returns the content of a stream in which the chunk `lost` is damaged.
    pub(crate) fn without_piece(stream: &Stream, lost: usize) -> Self {
        let start: usize = stream.pieces[..lost].iter().sum();
        let end = start + stream.pieces[lost];
        let mut bytes = stream.bytes.clone();
        bytes.drain(start..end);
        let gap = Some(start as u64..end as u64);
        Self {
            bytes: Cursor::new(bytes),
            gap,
        }
    }
}

impl Read for Memory {
    fn read(&mut self, buf: &mut [u8]) -> std::io::Result<usize> {
        self.bytes.read(buf)
    }
}

impl BufRead for Memory {
    fn fill_buf(&mut self) -> std::io::Result<&[u8]> {
        self.bytes.fill_buf()
    }

    fn consume(&mut self, amt: usize) {
        self.bytes.consume(amt);
    }
}

impl Content for Memory {
    fn gaps(&self) -> &[Range<u64>] {
        self.gap.as_slice()
    }
}

/// Imports the streams that `keep` selects, and commits.
pub(crate) fn import_chosen(
    export: &Export,
    url: &str,
    options: ImportOptions,
    keep: impl Fn(&Stream) -> bool,
) -> Result<Vec<StreamReport>, TargetError> {
    let mut target = Box::new(PostgresTarget::open(url)?);
    target.begin(&export.meta, options)?;
    let mut reports = Vec::new();
    for stream in export.streams.iter().filter(|s| keep(s)) {
        let mut content = Memory::whole(stream.bytes.clone());
        reports.push(target.stream(&stream.meta, &mut content)?);
    }
    target.commit()?;
    Ok(reports)
}

/// Imports all streams.
pub(crate) fn import(
    export: &Export,
    url: &str,
    options: ImportOptions,
) -> Result<Vec<StreamReport>, TargetError> {
    import_chosen(export, url, options, |_| true)
}

/// Runs the checks of [`import_chosen`] without changing the target.
pub(crate) fn check_chosen(
    export: &Export,
    url: &str,
    options: ImportOptions,
    keep: impl Fn(&Stream) -> bool,
) -> Result<(), TargetError> {
    let mut target = PostgresTarget::open(url)?;
    target.check(&export.meta, options)?;
    let tables = export.streams.iter().filter(|s| keep(s));
    let mut checked = Vec::new();
    for stream in tables.filter(|s| s.meta.kind == StreamKind::Table) {
        target.check_table(&stream.meta)?;
        checked.push(manifest::Stream {
            file: String::new(),
            meta: stream.meta.clone(),
            lists: Vec::new(),
            index: Vec::new(),
        });
    }
    if options.existing == Existing::Replace {
        target.deletion(&Vec::from_iter(&checked), options)?;
    }
    Ok(())
}
