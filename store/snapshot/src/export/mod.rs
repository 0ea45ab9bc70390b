//! Exports sources: reads them, encrypts their data, and returns a root CID.
//!
//! Several threads work together through bounded channels. Data flows one way:
//!
//! 1. One thread reads the sources, and divides their streams into chunks ([`crate::writing`]).
//! 2. One thread per core looks chunks up in the store, and computes fingerprints of new ones (`recognize`).
//! 3. One thread compares changed chunks with the last snapshot, and fills new segments (`place`).
//! 4. One thread per core encrypts segments (`seal`).
//! 5. One thread stores segments and builds lists (`collect`), and then the manifest and the root (`finish`). Another
//!    one commits the store meanwhile (`commit`).

use std::{
    collections::BTreeSet,
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use cid::Cid;
use crossbeam_channel::bounded;
use protocol::{
    block::Block,
    capsule::Mode,
    chunker::Chunker,
    content::ContentKey,
    keys::ClassIdentity,
    manifest::{SnapshotMeta, SourceMeta, SourceWarning},
    seal::SealError,
    snapshot::SnapshotError,
    unixfs::BuildError,
};
use store::{Store, StoreError};

use crate::{
    catalog::{
        CatalogError, SourceId,
        series::{self, ExportedSize, FileSizes, Series},
    },
    clock,
    home::ClassSecrets,
    keys::keyring::{ExportKeys, KeyringError},
    progress::Progress,
    source::{Source, SourceError},
    source_names,
    writing::SnapshotWriter,
};

mod chain;
mod collect;
mod commit;
mod file_hash;
mod finish;
mod full_read;
mod known;
mod place;
mod previous;
mod recognize;
mod seal;
mod shrinkage;

pub use self::file_hash::FileHash;
pub use crate::coverage::Coverage;
pub use chain::Chain;
pub use full_read::FullRead;

/// Capacity of the channels between threads.
const QUEUE: usize = 4;
/// Default of [`ExportOptions::commit_every`], in bytes.
const COMMIT_EVERY: u64 = 64 << 20;
/// Bytes counted per block or unit on top of its size, so that many small ones also trigger a commit.
const COMMIT_COST: u64 = 16 << 10;

/// Destination of the blocks of an export.
pub enum Destination<'a> {
    /// The store of the node, whose unchanged chunks are reused.
    Store(&'a Store),
    /// A CAR file, without a store. Nothing is reused.
    Car(&'a mut (dyn FnMut(&Block) -> io::Result<()> + Send)),
    /// A dry run, which computes the size of the output to within a few bytes. Looks up existing blocks in the
    /// store, if there is one.
    DryRun(Option<&'a Store>),
}

impl std::fmt::Debug for Destination<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Store(_) => "Store",
            Self::Car(_) => "Car",
            Self::DryRun(_) => "DryRun",
        })
    }
}

impl<'a> Destination<'a> {
    fn reusable_store(&self) -> Option<&'a Store> {
        match self {
            Self::Store(store) => Some(store),
            Self::Car(_) => None,
            Self::DryRun(store) => *store,
        }
    }
}

/// Options of an export.
#[derive(Clone, Debug)]
pub struct ExportOptions {
    pub level: i32,
    /// Pads encrypted sizes (Padmé).
    pub padded: bool,
    /// Number of staged bytes (blocks and records) that triggers a commit while the export continues.
    pub commit_every: u64,
    /// Time after which data that the source no longer has must not be in new snapshots.
    pub purge_deleted: PurgeDeleted,
    pub chain: Option<Chain>,
    /// For each source, the time in milliseconds since 1970 at which a person was last erased from it. The export uses no
    /// parts of segments from before that time.
    pub last_erasures: Vec<Option<i64>>,
    /// Date of the export in days since 1970.
    pub today: u32,
    /// Stores fingerprints and records of chunks, for later exports with the same secrets.
    pub is_reusable: bool,
    /// Reads all files, even if their metadata are unchanged.
    pub rereads: bool,
    /// Keeps a [summary](crate::catalog::summary) of the snapshot in the home.
    pub keeps_summary: bool,
}

/// Time after which data that the source no longer has must not be in new snapshots.
///
/// Segments can only be encrypted as a whole. So a snapshot that uses a part of an old segment also contains the rest of
/// it, for everybody who can decrypt the snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PurgeDeleted {
    /// 14 to 21 days after an export has found the data gone, so that segments are replaced a few at a time.
    #[default]
    Default,
    AfterDays(u32),
    /// At once. Every segment with deleted data is replaced.
    Now,
}

impl Default for ExportOptions {
    fn default() -> Self {
        Self {
            level: protocol::seal::LEVEL_DEFAULT,
            padded: false,
            commit_every: COMMIT_EVERY,
            purge_deleted: PurgeDeleted::Default,
            chain: None,
            last_erasures: Vec::new(),
            today: clock::today(),
            is_reusable: true,
            rereads: false,
            keeps_summary: false,
        }
    }
}

/// Result of an export.
#[derive(Clone, Debug, Default)]
pub struct ExportReport {
    /// Root of the snapshot, or `None` after a dry run.
    pub root: Option<Cid>,
    /// Size of all streams in bytes.
    pub bytes: u64,
    /// Number of bytes read from sources.
    pub bytes_read: u64,
    /// Bytes of new blocks, including public nodes.
    pub bytes_written: u64,
    /// Number of segments, including lists.
    pub segments: u64,
    /// Number of segments that were in the store already.
    pub segments_reused: u64,
    pub streams: u64,
    pub rows: u64,
    /// Tables and file trees.
    pub contents: Vec<crate::catalog::summary::StreamSummary>,
    /// Parts of the sources that could not be exported unchanged.
    pub warnings: Vec<SourceWarning>,
    pub coverage: Coverage,
    /// Warnings about sources that are empty, much smaller than in their last accepted export, or without one of their disks. If
    /// there are any, the snapshot does not count towards retention rules until the caller
    /// [accepts it](crate::catalog::circumstances::set_lacks_data).
    pub shrinkage: Vec<String>,
    /// Sizes of the sources. The caller decides whether [`series::accept_sizes`] accepts them.
    pub sizes: Vec<ExportedSize>,
    /// Snapshot before this one in its [`Chain`], unless this one leaves out all deleted data.
    pub built_on: Option<Cid>,
    /// `None` if the snapshot has no file tree.
    pub file_hash: Option<FileHash>,
}

/// Errors of an export. Committed blocks are kept, and the next export reuses them.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    #[error(transparent)]
    Source(#[from] SourceError),
    #[error(transparent)]
    Seal(#[from] SealError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error(transparent)]
    Keyring(#[from] KeyringError),
    /// Another command forgot the last listed snapshot with the same keys.
    #[error("`souverain forget` destroyed the keys of this erasable snapshot during the export")]
    KeysDestroyed,
    #[error("cannot write the CAR file")]
    Car(#[source] io::Error),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error("cannot build the snapshot's directory")]
    Directory(#[from] BuildError),
    /// All readers would refuse the manifest.
    #[error(
        "the list of streams and columns is too large ({size} bytes): export fewer sources at once"
    )]
    ManifestTooLarge { size: usize },
    #[error("interrupted")]
    Interrupted,
}

/// Exports sources.
///
/// The snapshot is durable on return. A failed export leaves no snapshot, but keeps its sealed segments in the
/// store.
pub fn export(
    sources: Vec<Box<dyn Source + '_>>,
    keys: &ExportKeys,
    secrets: &ClassSecrets,
    destination: Destination<'_>,
    snapshot: SnapshotMeta,
    options: &ExportOptions,
    progress: &Progress,
) -> Result<ExportReport, ExportError> {
    if let Destination::Store(store) = &destination {
        // Other processes can only write to the store after the epoch of `keys` is committed.
        store.commit()?;
        store.mark_damage(&progress.stop)?;
    }
    let store = destination.reusable_store().filter(|_| options.is_reusable);
    let recorded = sources
        .iter()
        .map(|s| RecordedSource::new(&destination, &**s));
    let mut recorded: Vec<_> = recorded.collect::<Result<_, _>>()?;
    let identities: Vec<u64> = (sources.iter().zip(&recorded).enumerate())
        .map(|(index, (source, recorded))| {
            let last_erasure = options.last_erasures.get(index).copied().flatten();
            source_identity(secrets, &**source, &recorded.series, last_erasure)
        })
        .collect();
    let known = known::KnownData::new(store, keys, options)?;
    let recognizer = recognize::Recognizer::new(&known, secrets, &identities);
    let private = ClassIdentity::derive(&secrets.private);
    let segment_sealer = seal::SegmentSealer {
        keys,
        options,
        private: &private,
        keeps_fingerprints: options.is_reusable && !matches!(destination, Destination::Car(_)),
    };
    let content_key = ContentKey::new(secrets.content);
    let snapshot = SnapshotMeta {
        key: content_key.to_hex(),
        ..snapshot
    };
    let stop = StopFlag {
        flag: progress.stop.clone(),
    };
    let was_stopped_by_user = || progress.stop.load(Ordering::Relaxed);
    let (message_sender, messages) = bounded(QUEUE);
    let (recognized_sender, recognized) = bounded(QUEUE);
    let (segment_sender, segments) = bounded(QUEUE);
    let (event_sender, events) = bounded(QUEUE);
    let find_unit = |source: u32, key: &[u8; 32]| {
        if options.rereads {
            return None;
        }
        let key = known::unit_key(&secrets.chunks, key);
        let source = identities[source as usize];
        known.unit(&key, source).ok().flatten()
    };
    let (collected, metas) = thread::scope(|scope| {
        let output = SnapshotWriter::new(
            Chunker::new(&secrets.boundaries),
            content_key,
            message_sender,
            Box::new(find_unit),
        )
        .with_progress(progress);
        let opened = output.opened();
        let reader = scope.spawn(|| {
            let _guard = stop.on_panic();
            read_all(sources, &mut recorded, output)
        });
        let mut workers = Vec::new();
        for _ in 0..thread_count() {
            let (messages, recognized_sender) = (messages.clone(), recognized_sender.clone());
            let (segments, event_sender) = (segments.clone(), event_sender.clone());
            let (recognizer, segment_sealer, stop) = (&recognizer, &segment_sealer, &stop);
            workers.push(
                scope.spawn(move || stop.guard(|| recognizer.work(&messages, &recognized_sender))),
            );
            workers.push(
                scope.spawn(move || stop.guard(|| segment_sealer.work(&segments, &event_sender))),
            );
        }
        let placer = place::Placer::new(
            &known,
            private.clone(),
            &identities,
            opened.clone(),
            segment_sender,
            event_sender,
        );
        // The thread owns the receiver, so that the others stop if it fails.
        let placer_stop = &stop;
        workers.push(scope.spawn(move || placer_stop.guard(|| placer.work(&recognized))));
        drop((messages, recognized_sender, segments));
        let committer = match &destination {
            Destination::Store(store) => Some(commit::Committer::spawn(store, scope)),
            _ => None,
        };
        let collected = stop.guard(|| {
            collect::Collector::new(
                &known,
                segment_sealer,
                &secrets.chunks,
                &identities,
                opened,
                destination,
                progress,
            )?
            .run(&events, committer.as_ref())
        });
        drop(events);
        let committed = committer.map_or(Ok(()), commit::Committer::join);
        let metas = join(reader);
        let results = workers.into_iter().map(join).collect();
        first_failure(metas, committed, results, collected)
    })?;
    if was_stopped_by_user() {
        return Err(ExportError::Interrupted);
    }
    let mut sealer = segment_sealer.sealer()?;
    let mut report = finish::finish(
        collected,
        metas,
        recorded,
        snapshot,
        known,
        &mut sealer,
        options,
    )?;
    report.coverage.items += progress.entries.load(Ordering::Relaxed);
    report.bytes_read = progress.bytes_read.load(Ordering::Relaxed);
    Ok(report)
}

/// Returns the results, or the error that made the other threads stop.
fn first_failure<'d>(
    metas: Result<Vec<SourceMeta>, ExportError>,
    committed: Result<(), ExportError>,
    workers: Vec<Result<(), ExportError>>,
    collected: Result<collect::Collected<'d>, ExportError>,
) -> Result<(collect::Collected<'d>, Vec<SourceMeta>), ExportError> {
    let mut was_stopped = false;
    let mut check = |result: Result<(), ExportError>| match result {
        // A thread whose neighbours have stopped returns one of these.
        Err(ExportError::Interrupted | ExportError::Source(SourceError::Stopped(_))) => {
            was_stopped = true;
            Ok(())
        }
        result => result,
    };
    check(committed)?;
    let (metas, read) = match metas {
        Ok(metas) => (metas, Ok(())),
        Err(error) => (Vec::new(), Err(error)),
    };
    check(read)?;
    workers.into_iter().try_for_each(&mut check)?;
    match collected {
        Ok(collected) if !was_stopped => Ok((collected, metas)),
        Ok(_) => Err(ExportError::Interrupted),
        Err(error) => Err(error),
    }
}

/// A source in the records of the home.
struct RecordedSource {
    id: SourceId,
    /// Id of the exported part of the source.
    part: SourceId,
    series: Series,
    /// Empty until the source was read.
    files: FileSizes,
    purged_tables: Vec<String>,
}

impl RecordedSource {
    /// Finds the series that the export continues, or begins it.
    fn new(destination: &Destination<'_>, source: &dyn Source) -> Result<Self, CatalogError> {
        let (id, selection) = (SourceId::new(&source.identity()), source.selection());
        let series = match destination {
            Destination::Store(store) => series::begin(store, &id, &selection)?,
            Destination::DryRun(Some(store)) => series::find(store, &id, &selection)?,
            Destination::DryRun(None) | Destination::Car(_) => Series::default(),
        };
        let part = SourceId::new(&source.part_identity());
        Ok(Self {
            id,
            part,
            series,
            files: FileSizes::default(),
            purged_tables: source.purged_tables(),
        })
    }
}

/// Returns the ids by which an export chooses its keys.
///
/// Chosen tables or files have keys of their own, so that a recipient who is added to them can read nothing else. An erasable
/// export has keys for its sources. If it newly leaves out data, it gets new ones, so that the earlier ones can be destroyed.
pub fn key_sources(
    store: &Store,
    sources: &[Box<dyn Source + '_>],
    mode: Mode,
) -> Result<BTreeSet<SourceId>, CatalogError> {
    if mode == Mode::Portable {
        let parts = sources
            .iter()
            .filter(|source| !source.selection().only.is_empty());
        return Ok(parts
            .map(|part| SourceId::new(&part.part_identity()))
            .collect());
    }
    let ids = sources.iter().map(|source| {
        let series = series::find(
            store,
            &SourceId::new(&source.identity()),
            &source.selection(),
        )?;
        Ok(SourceId::new(&in_series(source.part_identity(), &series)))
    });
    ids.collect()
}

/// Returns bytes that identify a source in one series of exports.
fn in_series(mut identity: Vec<u8>, series: &Series) -> Vec<u8> {
    if series.number > 0 {
        identity.push(0);
        identity.extend_from_slice(&series.number.to_le_bytes());
    }
    identity
}

/// Returns the number by which the records of the store name a source. Each series has its own, because only exports of the
/// same source use parts of segments. An erasure changes the number too.
fn source_identity(
    secrets: &ClassSecrets,
    source: &dyn Source,
    series: &Series,
    last_erasure: Option<i64>,
) -> u64 {
    let mut identity = in_series(source.identity(), series);
    identity.extend(last_erasure.into_iter().flat_map(i64::to_le_bytes));
    let hash = blake3::keyed_hash(&secrets.chunks, &identity);
    let (words, _) = hash.as_bytes().as_chunks();
    // 0 stands for lists, which belong to no source.
    u64::from_le_bytes(words[0]).max(1)
}

/// Returns the number of threads for each kind of work: one per core, because they do not wait for I/O.
fn thread_count() -> usize {
    thread::available_parallelism()
        .map_or(1, usize::from)
        .min(64)
}

fn read_all(
    sources: Vec<Box<dyn Source + '_>>,
    recorded: &mut [RecordedSource],
    output: SnapshotWriter<'_>,
) -> Result<Vec<SourceMeta>, ExportError> {
    let mut metas = Vec::with_capacity(sources.len());
    for (mut source, recorded) in sources.into_iter().zip(recorded) {
        source.watch_mounts(&recorded.series.mounts);
        metas.push(source.read(&output)?);
        recorded.files = source.file_sizes();
    }
    source_names::make_unique(&mut metas);
    Ok(metas)
}

fn join<T>(handle: thread::ScopedJoinHandle<'_, T>) -> T {
    handle
        .join()
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Flag that stops every thread of the export when one of them fails.
struct StopFlag {
    flag: Arc<AtomicBool>,
}

impl StopFlag {
    fn set(&self) {
        self.flag.store(true, Ordering::Relaxed);
    }

    /// Runs a part of the export. Stops the others if it fails.
    fn guard<R>(&self, work: impl FnOnce() -> Result<R, ExportError>) -> Result<R, ExportError> {
        let _guard = self.on_panic();
        work().inspect_err(|_| self.set())
    }

    fn on_panic(&self) -> StopGuard<'_> {
        StopGuard(self)
    }
}

struct StopGuard<'a>(&'a StopFlag);

impl Drop for StopGuard<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            self.0.set();
        }
    }
}
