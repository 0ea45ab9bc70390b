//! The steps of every restore: of `import`, `recover`, `migrate` and `drill`.
//!
//! [`Sequence::write`] takes the results of the check and of the erasures, so no caller can leave them out. Only their order
//! differs: a migration searches for erased persons last, when the tables have arrived.

use std::{ffi::OsString, fs, path::PathBuf};

use connectors::{Buckets, PLANNER, conversion::can_share};
use snapshot::{
    blocks::Blocks,
    import::{self, ImportError, PlannedSource, Selection, SourceReport, Targets},
    open::OpenSnapshot,
    progress::Progress,
    target::{Deletion, Existing, ImportOptions, Target, TargetError},
};

use super::{
    Settings,
    conversion::Conversions,
    gaps::warn_of_gaps,
    parts::{refuse_part_for_whole, warn_of_parts},
    replace::refuse_deletion_of_inputs,
};
use crate::{Error, Session, erasures::Erased, plain_files, text::Printable};

/// The selected streams of a snapshot, with their targets.
pub(crate) struct Sequence<'a> {
    pub(crate) snapshot: &'a OpenSnapshot,
    pub(crate) sources: Vec<PlannedSource<'a>>,
}

/// Result of checking the targets.
pub(crate) struct Checked {
    options: ImportOptions,
    /// Canonical paths of the files that the restore reads.
    inputs: Vec<PathBuf>,
    pub(super) deletions: Vec<Deletion>,
    buckets: Buckets,
    pub(crate) conversions: Conversions,
}

impl Checked {
    /// Adds to an error of [`Sequence::write`] the changes that stay.
    pub(crate) fn explain(&self, session: &Session, error: Error) -> Error {
        crate::buckets::explain(session, &self.buckets, error)
    }
}

impl<'a> Sequence<'a> {
    /// Selects the data to restore, and warns about the parts of it that the snapshot lacks. `has_targets` is false if the
    /// data goes to a writer.
    pub(crate) fn plan(
        session: &Session,
        blocks: &dyn Blocks,
        snapshot: &'a OpenSnapshot,
        into: &Targets,
        has_targets: bool,
        settings: &Settings,
    ) -> Result<Self, Error> {
        settings.check()?;
        connectors::check_target_names(into)?;
        let (selection, paths) = (&settings.selection(), &settings.paths);
        let into = &for_each_plain_file(snapshot, into, selection).unwrap_or_else(|| into.clone());
        let mut sources = match paths.is_empty() && has_targets {
            true => PLANNER.plan(snapshot, into, selection)?,
            false => PLANNER.select(snapshot, selection)?,
        };
        // First, because a gap can be the reason why a path matches nothing.
        warn_of_gaps(session, &snapshot.manifest, &sources, paths)?;
        if !paths.is_empty() {
            sources =
                PLANNER.plan_files(blocks, snapshot, into, selection, paths, &session.progress)?;
        }
        Ok(Self { snapshot, sources })
    }

    /// Checks the targets and the trust in the snapshot, and finds the data that the restore deletes. That may include neither
    /// the keys, the blocks, nor `inputs`. Then warns about the sources that were exported in part.
    ///
    /// A source that goes to another engine or into existing tables is read, so its erasures must be applied.
    pub(crate) fn check(
        &self,
        session: &Session,
        blocks: &dyn Blocks,
        settings: &Settings,
        inputs: &[PathBuf],
    ) -> Result<Checked, Error> {
        if settings.merge {
            refuse_linked_files(self.snapshot, &self.sources)?;
        }
        let (trust, options) = (&settings.trust, settings.import_options());
        let conversions = Conversions::plan(session, blocks, self, settings, settings.dry_run)?;
        let open = || conversions.open_targets(&self.sources, &settings.buckets);
        let (options, mut deletions) = trust.check(
            session,
            blocks,
            self.snapshot,
            &self.sources,
            options,
            &open,
        )?;
        deletions.extend(conversions.deletions(&self.sources));
        let allowed = &settings.conversion.allow_loss;
        refuse_part_for_whole(session, blocks, self, &deletions, allowed)?;
        conversions.announce(session)?;
        let mut inputs = [&settings.keys.files(), inputs].concat();
        inputs.extend(blocks.file().and_then(|file| fs::canonicalize(file).ok()));
        refuse_deletion_of_inputs(session, &deletions, &inputs)?;
        if !settings.dry_run {
            conversions.refuse_losses(session, &self.sources)?;
            warn_of_parts(session, &self.sources)?;
        }
        Ok(Checked {
            options,
            inputs,
            deletions,
            buckets: settings.buckets.clone(),
            conversions,
        })
    }

    /// Plans and checks the restore of one source into a new target of a drill. This needs no session, so it can run in a
    /// thread without a network. It does not warn: the statement of the drill counts the gaps.
    pub(crate) fn private(
        blocks: &dyn Blocks,
        snapshot: &'a OpenSnapshot,
        (source, target): (String, OsString),
        is_trusted: bool,
        progress: &Progress,
    ) -> Result<(Self, Checked), ImportError> {
        let into = Targets::BySource(vec![(source, target)]);
        let sources = PLANNER.plan(snapshot, &into, &Selection::default())?;
        let options = ImportOptions {
            is_trusted,
            ..ImportOptions::default()
        };
        let targets = connectors::open_targets(&sources, &Buckets::default())?;
        let checked = Checked {
            deletions: import::check(blocks, snapshot, &sources, targets, options, progress)?,
            inputs: Vec::new(),
            buckets: Buckets::default(),
            conversions: Conversions::default(),
            options,
        };
        Ok((Self { snapshot, sources }, checked))
    }

    /// Finds, for a dry run, the problems that [`Sequence::write`] finds before it changes anything.
    pub(super) fn rehearse(
        &self,
        session: &Session,
        blocks: &dyn Blocks,
        checked: &Checked,
    ) -> Result<(), Error> {
        warn_of_parts(session, &self.sources)?;
        plain_files::rehearse(session, blocks, self.snapshot, &self.sources)?;
        let progress = &session.progress;
        let (targets, options) = (self.open_targets(checked)?, checked.options);
        import::check_space(&self.sources, &targets, options)?;
        if options.existing == Existing::Merge {
            import::check_merged_paths(
                blocks,
                self.snapshot,
                &self.sources,
                targets,
                options,
                progress,
            )?;
        }
        Ok(())
    }

    /// Restores the data. It appears in the targets all at once at the end, except in buckets.
    pub(crate) fn write(
        &self,
        blocks: &dyn Blocks,
        checked: &Checked,
        _: Erased,
        progress: &Progress,
    ) -> Result<Vec<SourceReport>, ImportError> {
        let (targets, options) = (self.open_targets(checked)?, checked.options);
        let mut reports = import::import(
            blocks,
            self.snapshot,
            &self.sources,
            targets,
            options,
            progress,
        )?;
        for (position, report) in reports.iter_mut().enumerate() {
            report.streams.retain(|stream| {
                !stream.skipped.is_empty()
                    || !checked
                        .conversions
                        .ignores(position, stream.kind, &stream.name)
            });
        }
        Ok(reports)
    }

    /// Opens the targets, none of which may replace a file that the restore reads.
    fn open_targets(&self, checked: &Checked) -> Result<Vec<Box<dyn Target>>, TargetError> {
        let mut targets = (checked.conversions).open_targets(&self.sources, &checked.buckets)?;
        for target in &mut targets {
            target.protect_files(&checked.inputs);
        }
        Ok(targets)
    }
}

/// Gives one database to each of several plain files. For other sources, a common target is a directory.
fn for_each_plain_file(
    snapshot: &OpenSnapshot,
    into: &Targets,
    selection: &Selection,
) -> Option<Targets> {
    let Targets::Common(target) = into else {
        return None;
    };
    let sources = PLANNER.select(snapshot, selection).ok()?;
    let named = (sources.iter()).map(|part| (part.source.name.clone(), target.clone()));
    (sources.len() > 1 && can_share(&sources, target)).then(|| Targets::BySource(named.collect()))
}

/// Fails if the selected files include a hard link without its first file: a merge would replace that file too.
fn refuse_linked_files(
    snapshot: &OpenSnapshot,
    planned: &[PlannedSource<'_>],
) -> Result<(), Error> {
    let mut files = planned.iter().flat_map(|part| &part.files);
    let Some(linked) = files.find_map(|files| files.linked_file(snapshot)) else {
        return Ok(());
    };
    let message = format!(
        "`--path` selects a hard link to {}, which `--merge` would replace too",
        Printable(linked.trim_start_matches("./"))
    );
    Err(Error::failed(message).with_hint(
        "write only the content with `souverain dump`, or select that file too; nothing was changed",
    ))
}
