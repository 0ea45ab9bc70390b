//! Restores streams to their targets.

use std::{collections::HashMap, fs, path::Path, sync::atomic::Ordering};

use protocol::manifest::{Engine, Stream, StreamKind};

use super::{
    PlannedSource,
    error::{ImportError, manifest_mismatch},
    space::check_space,
};
use crate::{
    blocks::Blocks,
    disk::parents::CreatedParents,
    location,
    open::OpenSnapshot,
    progress::Progress,
    reading::{self, Excerpt, Item, PartFilter, PartReader, StreamDamage, content::StreamContent},
    target::{Content, ImportOptions, StreamReport, Target, TargetError},
};

/// Result of an import for one source.
#[derive(Clone, Debug)]
pub struct SourceReport {
    /// Name of the source.
    pub source: String,
    /// Kind of the source.
    pub engine: Engine,
    /// Path or URL of the target, without secrets.
    pub target: String,
    /// Results for the streams, in the order of the manifest.
    pub streams: Vec<RestoredStream>,
    /// Differences from the source that lose no rows.
    pub warnings: Vec<String>,
    /// Remarks about the form of data that is complete and exact.
    pub cautions: Vec<String>,
    /// Values that the target lacks, although the snapshot is undamaged.
    pub gaps: Vec<String>,
}

/// Result of an import for one stream.
#[derive(Clone, Debug)]
pub struct RestoredStream {
    /// Name of the stream.
    pub name: String,
    /// Kind of the content.
    pub kind: StreamKind,
    /// Size in the snapshot, in bytes.
    pub bytes: u64,
    /// Number of inserted rows.
    pub rows: u64,
    /// Number of rows that were deleted or overwritten, because they were erased after the snapshot was made.
    pub erased: u64,
    /// Number of created files, links and directories.
    pub entries: u64,
    /// Skipped parts, each with the reason.
    pub skipped: Vec<String>,
    /// Number of the `skipped` parts that the file system of the target cannot store as they are.
    pub unfit: usize,
    /// Remarks about parts that were left out on purpose.
    pub notes: Vec<String>,
}

/// Directory for several sources. If it is new, it is removed again if nothing was restored into it.
pub(super) struct SharedDirectory {
    _created: CreatedParents,
}

impl SharedDirectory {
    /// Returns the path of the directory that contains the first target.
    fn of(first: &Path) -> Option<&Path> {
        first.parent().filter(|path| !path.as_os_str().is_empty())
    }

    /// Checks that the directory can be created, or is one. The targets check an existing one themselves.
    pub(super) fn check(first: &Path) -> Result<(), TargetError> {
        let Some(path) = Self::of(first) else {
            return Ok(());
        };
        let checked =
            std::path::absolute(path).and_then(|absolute| match fs::metadata(&absolute) {
                Ok(metadata) => Ok(metadata.is_dir()),
                Err(_) => CreatedParents::check(&absolute).map(|()| true),
            });
        match checked {
            Ok(true) => Ok(()),
            Ok(false) => Err(TargetError::NotDirectory(path.to_owned())),
            Err(cause) => Err(TargetError::unwritable(path)(cause)),
        }
    }

    /// Creates the directory and its missing parents.
    fn create(first: &Path) -> Result<Self, TargetError> {
        let mut created = CreatedParents::default();
        if let Some(path) = Self::of(first) {
            std::path::absolute(path)
                .and_then(|absolute| created.create(&absolute))
                .map_err(TargetError::unwritable(path))?;
        }
        Ok(Self { _created: created })
    }
}

/// Restores the planned sources to `targets`, one for each.
///
/// All targets are committed at the end, one right after the other.
///
/// # Errors
/// Fails if a target cannot take the data, or if data is damaged and `options` do not allow skipping it.
pub fn import(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    planned: &[PlannedSource<'_>],
    targets: Vec<Box<dyn Target>>,
    options: ImportOptions,
    progress: &Progress,
) -> Result<Vec<SourceReport>, ImportError> {
    let excerpts = planned.iter().flat_map(PlannedSource::excerpts);
    let total = excerpts.map(|part| part.stream.meta.bytes).sum();
    progress.bytes_total.store(total, Ordering::Relaxed);
    check_space(planned, &targets, options)?;
    let _shared = match planned {
        [first, ..] if first.shares_directory => {
            Some(SharedDirectory::create(Path::new(&first.target))?)
        }
        _ => None,
    };
    // Dropped before the shared directory, which can only be removed once the targets have cleaned up in it.
    let mut targets = targets;
    let mut arranged = Vec::with_capacity(planned.len());
    for (part, target) in planned.iter().zip(&mut targets) {
        target.begin(part.source, part.options(options))?;
        arranged.push(arrange(part, target.as_mut())?);
        for stream in &part.streams {
            preview(blocks, snapshot, stream, target.as_mut(), progress);
        }
    }
    let excerpts: Vec<_> = arranged
        .iter()
        .flatten()
        .map(|(_, excerpt)| *excerpt)
        .collect();
    let mut restored: Vec<Vec<_>> = reading::read_streams(
        blocks,
        &snapshot.identities,
        &excerpts,
        &|_, _| true,
        progress,
        |chunks| {
            let mut restored = Vec::with_capacity(planned.len());
            for (excerpts, target) in arranged.iter().zip(&mut targets) {
                let mut done = Vec::with_capacity(excerpts.len());
                for &(position, excerpt) in excerpts {
                    let damage = sql_damage(blocks, snapshot, excerpt.stream, options, progress)?;
                    let target = target.as_mut();
                    let stream = restore_stream(
                        target, snapshot, excerpt, chunks, damage, options, progress,
                    )?;
                    done.push((position, stream));
                }
                done.sort_by_key(|(position, _)| *position);
                restored.push(done.into_iter().map(|(_, stream)| stream).collect());
            }
            Ok::<_, ImportError>(restored)
        },
    )?;
    for ((excerpts, target), done) in arranged.iter().zip(&mut targets).zip(&mut restored) {
        for &(position, excerpt) in excerpts {
            if target.needs_again(&excerpt.stream.meta) {
                let target = target.as_mut();
                done[position] = repeat(blocks, snapshot, excerpt, target, options, progress)?;
            }
        }
    }
    let mut reports = Vec::with_capacity(planned.len());
    for ((part, target), streams) in planned.iter().zip(&mut targets).zip(restored) {
        stop_if_asked(progress)?;
        reports.push(finish(part, target.as_mut(), streams)?);
    }
    stop_if_asked(progress)?;
    commit_all(targets)?;
    Ok(reports)
}

/// A target can work for long after the last byte was read, without noticing a signal.
fn stop_if_asked(progress: &Progress) -> Result<(), ImportError> {
    match progress.stop.load(Ordering::Relaxed) {
        true => Err(ImportError::Interrupted),
        false => Ok(()),
    }
}

fn commit_all(targets: Vec<Box<dyn Target>>) -> Result<(), ImportError> {
    let all = targets.len();
    for (done, target) in targets.into_iter().enumerate() {
        match target.commit() {
            Ok(()) => {}
            Err(cause) if done == 0 => return Err(cause.into()),
            Err(cause) => return Err(ImportError::PartlyDone { done, all, cause }),
        }
    }
    Ok(())
}

/// Shows a stream to its target in advance, if the target needs that.
fn preview(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    stream: &Stream,
    target: &mut dyn Target,
    progress: &Progress,
) {
    if target.needs_preview(&stream.meta) {
        read_uncounted(
            blocks,
            snapshot,
            stream.into(),
            &|_, _| true,
            progress,
            |chunks, progress| {
                target.preview(
                    &stream.meta,
                    &mut StreamContent::new(chunks, stream, false, progress),
                );
            },
        );
    }
}

/// Passes a table to its target for the second time.
fn repeat(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    excerpt: Excerpt<'_>,
    target: &mut dyn Target,
    options: ImportOptions,
    progress: &Progress,
) -> Result<RestoredStream, ImportError> {
    let bytes = excerpt.stream.meta.bytes;
    progress.bytes_total.fetch_add(bytes, Ordering::Relaxed);
    let (identities, all) = (&snapshot.identities, &|_: &_, _| true);
    reading::read_streams(blocks, identities, &[excerpt], all, progress, |chunks| {
        restore_stream(target, snapshot, excerpt, chunks, None, options, progress)
    })
}

/// Returns the streams of a source in the order in which its target needs them, each with its position in the plan.
fn arrange<'a>(
    part: &'a PlannedSource<'_>,
    target: &mut dyn Target,
) -> Result<Vec<(usize, Excerpt<'a>)>, TargetError> {
    let mut excerpts: Vec<_> = part.excerpts().into_iter().enumerate().collect();
    let mut streams: Vec<&Stream> = excerpts.iter().map(|(_, part)| part.stream).collect();
    target.arrange(&mut streams)?;
    let ranks: HashMap<_, usize> = streams
        .into_iter()
        .map(std::ptr::from_ref)
        .zip(0..)
        .collect();
    excerpts.sort_by_key(|(_, part)| ranks.get(&std::ptr::from_ref(part.stream)));
    Ok(excerpts)
}

/// Lets a target do the work after its last stream, whose report gets the parts that this leaves out.
fn finish(
    part: &PlannedSource<'_>,
    target: &mut dyn Target,
    mut streams: Vec<RestoredStream>,
) -> Result<SourceReport, TargetError> {
    let conclusion = target.finish()?;
    if let Some(last) = streams.last_mut() {
        last.skipped.extend(conclusion.skipped);
    }
    Ok(SourceReport {
        source: part.source.name.clone(),
        engine: part.source.engine.clone(),
        target: location::redact(&part.target.to_string_lossy()),
        streams,
        warnings: conclusion.warnings,
        cautions: conclusion.cautions,
        gaps: conclusion.gaps,
    })
}

/// Calls `take` with the content of a stream, or of the selected part of one.
///
/// # Errors
/// The content is damaged, or `take` fails.
pub fn read<R>(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    excerpt: Excerpt<'_>,
    progress: &Progress,
    take: impl FnOnce(&mut dyn Content) -> Result<R, TargetError>,
) -> Result<R, ImportError> {
    let (identities, all) = (&snapshot.identities, &|_: &_, _| true);
    reading::read_streams(blocks, identities, &[excerpt], all, progress, |chunks| {
        let mut content = StreamContent::new(chunks, excerpt, false, progress);
        let taken = take(&mut snapshot.without_erased(excerpt, &mut content));
        let taken = taken.map_err(|refusal| content.explain(refusal))?;
        content.drain()?;
        Ok(taken)
    })
}

/// Returns true if a stream contains SQL statements instead of data.
pub(super) fn is_sql(stream: &Stream) -> bool {
    matches!(stream.meta.kind, StreamKind::Before | StreamKind::After)
}

/// Returns the first damage in a stream of SQL, which is then skipped as a whole. Returns `None` for other streams.
///
/// No statement may run before all of them are known to be undamaged. The stream is read twice, because it can be
/// larger than memory (large objects) and plaintext must not be written to temporary files.
pub(super) fn sql_damage(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    stream: &Stream,
    options: ImportOptions,
    progress: &Progress,
) -> Result<Option<StreamDamage>, ImportError> {
    if !options.skip_damaged || !is_sql(stream) {
        return Ok(None);
    }
    match first_damage(blocks, snapshot, stream, progress)? {
        Some(damage) if stream.meta.kind == StreamKind::Before => {
            Err(ImportError::SchemaDamaged(damage))
        }
        damage => Ok(damage),
    }
}

/// Reads a stream up to its first damage, and returns that damage.
fn first_damage(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    stream: &Stream,
    progress: &Progress,
) -> Result<Option<StreamDamage>, ImportError> {
    read_uncounted(
        blocks,
        snapshot,
        stream.into(),
        &|_, _| true,
        progress,
        |chunks, _| loop {
            match chunks.next_item()? {
                Some(Item::Damaged(damage)) => return Ok(Some(damage)),
                Some(Item::End) => return Ok(None),
                Some(Item::Data { .. } | Item::Skipped(_)) => {}
                None => return Err(ImportError::Interrupted),
            }
        },
    )
}

/// Reads one stream, in addition to the import itself: `progress` only stops it, and does not count its bytes.
pub(super) fn read_uncounted<R>(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    excerpt: Excerpt<'_>,
    wanted: &PartFilter<'_>,
    progress: &Progress,
    body: impl FnOnce(&mut PartReader, &Progress) -> R,
) -> R {
    let progress = progress.uncounted();
    let identities = &snapshot.identities;
    reading::read_streams(
        blocks,
        identities,
        &[excerpt],
        wanted,
        &progress,
        |chunks| body(chunks, &progress),
    )
}

/// Restores one stream. With `damage` from [`sql_damage`], none of its SQL runs.
fn restore_stream(
    target: &mut dyn Target,
    snapshot: &OpenSnapshot,
    excerpt: Excerpt<'_>,
    chunks: &mut PartReader,
    damage: Option<StreamDamage>,
    options: ImportOptions,
    progress: &Progress,
) -> Result<RestoredStream, ImportError> {
    let stream = excerpt.stream;
    let (meta, erased) = (
        &*snapshot.restored_meta(stream),
        snapshot.erased_rows(stream),
    );
    // Damage that appears in SQL only now is an error, because some statements have run already.
    let is_changed = snapshot
        .changes(stream)
        .is_some_and(|all| !all.lines.is_empty())
        || !snapshot.erased_entries(stream).is_empty();
    let skip_damaged = options.skip_damaged && !is_changed && (!is_sql(stream) || damage.is_some());
    let mut content = StreamContent::new(chunks, excerpt, skip_damaged, progress);
    let taken = match damage {
        Some(_) => Ok(StreamReport::default()),
        None => target.stream(meta, &mut snapshot.without_erased(excerpt, &mut content)),
    };
    let report = match taken {
        Ok(report) => report,
        Err(refusal) => return Err(content.explain(refusal)),
    };
    content.drain()?;
    let mut skipped = report.skipped;
    let damaged = !content.damage.is_empty() || !skipped.is_empty();
    skipped.extend(content.damage.iter().map(ToString::to_string));
    if let (Some(expected), false) = (meta.rows, damaged)
        && report.rows != expected
    {
        return Err(manifest_mismatch(stream, "rows", expected, report.rows));
    }
    Ok(RestoredStream {
        name: meta.name.clone(),
        kind: meta.kind,
        bytes: meta.bytes,
        rows: report.rows,
        erased,
        entries: report.entries,
        skipped,
        unfit: report.unfit,
        notes: report.notes,
    })
}
