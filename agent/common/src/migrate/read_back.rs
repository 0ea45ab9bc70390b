//! Reads a target back, and hashes its content like the streams of a snapshot.

use std::{
    collections::HashMap,
    ffi::{OsStr, OsString},
    fs,
    path::{Path, PathBuf},
    thread,
};

use connectors::{
    Buckets,
    files::{bucket::BucketTree, source::StoredTree},
};
use crossbeam_channel::bounded;
use protocol::{
    chunker::Chunker,
    content::{ContentHash, ContentKey},
    manifest::{Engine, Stream, StreamKind},
    migration::{Content, Migrated, Omitted},
};
use snapshot::{
    blocks::Blocks,
    format1,
    import::{ImportError, PlannedSource},
    open::OpenSnapshot,
    progress::Progress,
    source::{Source, SourceError},
    writing::{Body, ChunkLayout, SnapshotWriter},
};
use system::System;

use super::MigrateError;

/// Maximum number of chunks in the queue for hashing.
const QUEUE: usize = 4;

/// Reads the targets of an import back. Returns the content of each stream in the snapshot and in the target.
///
/// # Errors
/// A target cannot be read.
pub(crate) fn read_back(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    planned: &[PlannedSource<'_>],
    buckets: &Buckets,
    progress: &Progress,
) -> Result<Vec<Migrated>, MigrateError> {
    let mut migrated = Vec::new();
    for part in planned {
        let expected = part
            .streams
            .iter()
            .map(|stream| expected_content(blocks, snapshot, stream, progress));
        let expected = expected.collect::<Result<Vec<_>, _>>()?;
        let mut found = HashMap::new();
        for target in candidate_paths(part) {
            let lacks_modes =
                System::CURRENT == System::Windows && connectors::is_tree(&part.source.engine);
            // A hard link that has taken over an erased file has other headers than in the snapshot.
            let has_heirs = (part.streams.iter()).any(|one| !snapshot.linked_files(one).is_empty());
            found = match connectors::is_bucket(&target) || lacks_modes || has_heirs {
                true => files_alone(blocks, snapshot, part, buckets, progress)?,
                false => contents(snapshot, part, &target, progress)?,
            };
            if all_same(part, &expected, &found) {
                break;
            }
        }
        migrated.extend(
            part.streams
                .iter()
                .zip(expected)
                .filter(|(stream, _)| !snapshot.is_rebuilt(stream))
                .map(|(stream, expected)| Migrated {
                    source: part.source.name.clone(),
                    kind: stream.meta.kind,
                    name: stream.meta.name.clone(),
                    snapshot: expected,
                    erased: snapshot.erased_rows(stream),
                    restored: found.remove(&key(
                        &part.source.engine,
                        stream.meta.kind,
                        &stream.meta.name,
                    )),
                    converted: None,
                }),
        );
    }
    Ok(migrated)
}

/// Returns the streams of the snapshot that an import leaves out.
#[must_use]
pub(crate) fn omitted(snapshot: &OpenSnapshot, planned: &[PlannedSource<'_>]) -> Vec<Omitted> {
    let manifest = &snapshot.manifest;
    let is_planned = |stream: &Stream| {
        let mut streams = planned.iter().flat_map(|part| &part.streams);
        streams.any(|planned| std::ptr::eq(*planned, stream))
    };
    let streams = manifest.streams.iter().filter(|stream| !is_planned(stream));
    let omitted = streams.map(|stream| Omitted {
        source: manifest.sources[stream.meta.source as usize].name.clone(),
        kind: stream.meta.kind,
        name: stream.meta.name.clone(),
    });
    omitted.collect()
}

/// Returns the content of a stream according to the snapshot, without erased rows.
pub(super) fn expected_content(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    stream: &Stream,
    progress: &Progress,
) -> Result<Content, ImportError> {
    let (mut stream, key) = (stream.clone(), snapshot.manifest.content_key());
    stream.meta.content = format1::content_hash(blocks, snapshot, &stream, &key, progress)?;
    let meta = snapshot.restored_meta(&stream);
    let erased = snapshot.erased_entries(&stream).iter();
    Ok(Content {
        bytes: meta.bytes - erased.map(|range| range.end - range.start).sum::<u64>(),
        rows: meta.rows,
        hash: meta.content.clone(),
    })
}

fn all_same(part: &PlannedSource<'_>, expected: &[Content], found: &HashMap<Key, Content>) -> bool {
    part.streams.iter().zip(expected).all(|(stream, expected)| {
        let key = key(&part.source.engine, stream.meta.kind, &stream.meta.name);
        found.get(&key) == Some(expected)
    })
}

/// Returns the possible ways to read a target back. If a single file was exported, it is now in a directory.
fn candidate_paths(part: &PlannedSource<'_>) -> Vec<OsString> {
    let mut candidate_paths = vec![part.target.clone()];
    if connectors::is_tree(&part.source.engine)
        && let Some(file) = only_file(part.target.as_ref())
    {
        candidate_paths.insert(0, file.into());
    }
    candidate_paths
}

/// Returns the file in a directory that contains nothing else.
pub(crate) fn only_file(directory: &Path) -> Option<PathBuf> {
    let mut entries = fs::read_dir(directory).ok()?;
    let only = entries.next()?.ok()?;
    (entries.next().is_none() && only.file_type().ok()?.is_file()).then(|| only.path())
}

/// Identity of a stream. The name is empty for a kind that exists once in a source: its name may depend on the source.
type Key = (StreamKind, String);

fn key(engine: &Engine, kind: StreamKind, name: &str) -> Key {
    let is_named =
        connectors::of(engine).is_ok_and(|known| known.about().named_streams.contains(&kind));
    (kind, if is_named { name } else { "" }.to_owned())
}

fn contents(
    snapshot: &OpenSnapshot,
    part: &PlannedSource<'_>,
    target: &OsStr,
    progress: &Progress,
) -> Result<HashMap<Key, Content>, MigrateError> {
    let content_key = snapshot.manifest.content_key();
    let is_compared = |stream: &&&Stream| {
        !part.partial || matches!(stream.meta.kind, StreamKind::Table | StreamKind::Tree)
    };
    let mut found: HashMap<Key, StreamContent> = HashMap::new();
    for stream in part.streams.iter().filter(is_compared) {
        found.insert(
            key(&part.source.engine, stream.meta.kind, &stream.meta.name),
            StreamContent::default(),
        );
    }
    let tables = found.keys().filter(|(kind, _)| *kind == StreamKind::Table);
    let tables = Vec::from_iter(tables.map(|(_, name)| name.clone()));
    let mut source = connectors::open_restored(target, &part.source.engine, &tables)?;
    hash(
        source.as_mut(),
        &part.source.engine,
        &content_key,
        &mut found,
        progress,
    )?;
    let content = |((kind, name), content): (Key, StreamContent)| {
        let found = Content {
            bytes: content.bytes,
            rows: (kind == StreamKind::Table).then_some(content.rows),
            hash: content.hash.to_string(),
        };
        ((kind, name), found)
    };
    Ok(found.into_iter().map(content).collect())
}

/// Reads back a file tree that was restored to a place without owners and permissions: a bucket, or a directory on Windows.
fn files_alone(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    part: &PlannedSource<'_>,
    buckets: &Buckets,
    progress: &Progress,
) -> Result<HashMap<Key, Content>, MigrateError> {
    let bucket =
        connectors::is_bucket(&part.target).then(|| BucketTree::open(&part.target, buckets));
    let bucket = bucket.transpose()?;
    let mut found = HashMap::new();
    let content_key = snapshot.manifest.content_key();
    for stream in &part.streams {
        let stored = StoredTree::new(blocks, snapshot, stream, progress);
        let (bytes, hash) = match &bucket {
            Some(tree) => connectors::tree::read_back(&stored, tree, &content_key)?,
            None => {
                connectors::tree::read_back_contents(&stored, part.target.as_ref(), &content_key)?
            }
        };
        let (rows, hash) = (None, hash.to_string());
        let key = key(&part.source.engine, stream.meta.kind, &stream.meta.name);
        found.insert(key, Content { bytes, rows, hash });
    }
    Ok(found)
}

#[derive(Default)]
struct StreamContent {
    bytes: u64,
    rows: u64,
    hash: ContentHash,
}

impl StreamContent {
    fn add(&mut self, body: Body, key: &ContentKey) {
        match body {
            Body::Chunk(chunk) => {
                self.bytes += chunk.bytes.len() as u64;
                self.rows += u64::from(chunk.rows);
                if let ChunkLayout::Lines {
                    begins_in_line,
                    long_line,
                } = chunk.layout
                {
                    self.hash += key.lines(&chunk.bytes, begins_in_line);
                    self.hash += long_line.unwrap_or_default();
                }
            }
            Body::UnitEnd(unit) => self.hash += unit.content,
            Body::End(end) => self.hash += end.last_line,
            Body::Reused(_) | Body::ReusedChunk(_) => unreachable!("nothing is looked up"),
        }
    }
}

/// Reads a source, and adds up the content of its streams.
fn hash(
    source: &mut dyn Source,
    engine: &Engine,
    content_key: &ContentKey,
    found: &mut HashMap<Key, StreamContent>,
    progress: &Progress,
) -> Result<(), MigrateError> {
    let (sender, messages) = bounded(QUEUE);
    // The chunk boundaries do not change the content hashes.
    let chunker = Chunker::new(&[0; 32]);
    let output = SnapshotWriter::new(chunker, content_key.clone(), sender, Box::new(|_, _| None))
        .with_progress(progress);
    let opened = output.opened();
    thread::scope(|threads| {
        let reader = threads.spawn(move || source.read(&output).map(drop));
        for message in messages {
            let decl = opened.stream(message.stream);
            if let Some(content) = found.get_mut(&key(engine, decl.kind, &decl.name)) {
                content.add(message.body, content_key);
            }
        }
        let read = reader
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        match read {
            Err(SourceError::Stopped(_)) => Err(ImportError::Interrupted.into()),
            read => Ok(read?),
        }
    })
}
