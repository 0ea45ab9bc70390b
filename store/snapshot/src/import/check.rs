//! Checks an import before it begins.

use std::{
    path::Path,
    sync::atomic::{AtomicU64, Ordering},
};

use protocol::manifest::{Stream, StreamKind};

use super::{
    PlannedSource,
    error::ImportError,
    plan,
    restore::{SharedDirectory, is_sql, read_uncounted, sql_damage},
};
use crate::{
    blocks::Blocks,
    open::OpenSnapshot,
    progress::Progress,
    reading::{Part, content::StreamContent},
    target::Deletion,
    target::{Existing, ImportOptions, Target},
};

/// Checks the targets, one for each planned source, and returns the data that [`import`](super::import()) would
/// delete in them. Changes nothing.
///
/// A merge also reads the schema, to compare it with that of the target.
///
/// # Errors
/// Fails if the import would fail because of the state of a target.
pub fn check(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    planned: &[PlannedSource<'_>],
    targets: Vec<Box<dyn Target>>,
    options: ImportOptions,
    progress: &Progress,
) -> Result<Vec<Deletion>, ImportError> {
    if let Some(first) = planned.first().filter(|part| part.shares_directory) {
        SharedDirectory::check(Path::new(&first.target))?;
    }
    if options.existing == Existing::Replace {
        for part in planned {
            plan::refuse_shared_directory(snapshot, part)?;
        }
    }
    let takes_grants =
        |part: &PlannedSource<'_>| part.format.is_none() && part.placement().takes_grants;
    if options.restores_grants && !planned.iter().any(takes_grants) {
        return Err(ImportError::NoGrants);
    }
    let mut deletions = Vec::new();
    for (part, mut target) in planned.iter().zip(targets) {
        target.check(part.source, part.options(options))?;
        for stream in &part.streams {
            if stream.meta.kind == StreamKind::Table {
                target.check_table(&stream.meta)?;
            } else if is_sql(stream)
                && options.existing == Existing::Merge
                && sql_damage(blocks, snapshot, stream, options, progress)?.is_none()
            {
                check_schema(target.as_mut(), blocks, snapshot, stream, progress)?;
            }
        }
        if options.existing == Existing::Replace {
            deletions.extend(target.deletion(&part.streams, part.options(options))?);
        }
    }
    Ok(deletions)
}

fn check_schema(
    target: &mut dyn Target,
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    stream: &Stream,
    progress: &Progress,
) -> Result<(), ImportError> {
    read_uncounted(
        blocks,
        snapshot,
        stream.into(),
        &|_, _| true,
        progress,
        |chunks, progress| {
            let mut content = StreamContent::new(chunks, stream, false, progress);
            let checked = target.check_schema(&stream.meta, &mut content);
            checked.map_err(|refusal| content.explain(refusal))
        },
    )
}

/// Checks, after [`check`], that a merge into directories can put every file and directory in its place.
///
/// This reads the headers of all files, and skips their contents as far as possible. It is meant for dry runs:
/// [`import`](super::import()) finds the same problems before it changes anything.
///
/// # Errors
/// Fails if a file and a directory conflict, or the headers are damaged.
pub fn check_merged_paths(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    planned: &[PlannedSource<'_>],
    targets: Vec<Box<dyn Target>>,
    options: ImportOptions,
    progress: &Progress,
) -> Result<(), ImportError> {
    let parts = planned.iter().zip(targets);
    for (part, mut target) in parts.filter(|(part, _)| part.placement().is_tree) {
        for excerpt in part.excerpts() {
            let stream = excerpt.stream;
            let ignored = AtomicU64::new(0);
            let wanted =
                |part: &Part, offset: u64| offset + part.len > ignored.load(Ordering::Relaxed);
            read_uncounted(
                blocks,
                snapshot,
                excerpt,
                &wanted,
                progress,
                |chunks, progress| {
                    let skip_damaged = options.skip_damaged;
                    let content = StreamContent::new(chunks, excerpt, skip_damaged, progress);
                    let mut content = content.report_ignored(&ignored);
                    let checked = target.check_paths(&stream.meta, &mut content, options);
                    checked.map_err(|refusal| content.explain(refusal))
                },
            )?;
        }
    }
    Ok(())
}
