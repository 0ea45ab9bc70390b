//! `souverain import`: restores a snapshot into a database or a directory.

use std::{collections::BTreeSet, ffi::OsString, fs, path::PathBuf};

use cid::Cid;
use connectors::files::restore::UNFIT;
use operations::{
    Error,
    input::{KeyOptions, SnapshotInput, path_pattern},
    text::{Printable, Size},
};
use protocol::manifest::{Engine, StreamKind};
use serde::Serialize;
use snapshot::{
    blocks::Blocks,
    contents::PathPattern,
    import::{self, PlannedSource, Selection, SourceReport, Targets},
    location,
    open::OpenSnapshot,
    target::{Existing, ImportOptions, Target, TargetError},
};

use super::{
    dump::{begin_log_entry, print_cautions, write_selected},
    options::{
        ErasureOptions, FormatArg, ReplaceOptions, TrustOptions, parse_targets, replace,
        warn_of_gaps, warn_of_parts,
    },
};
use crate::context::Context;

/// Restore a snapshot, or some of its streams, into a target
///
/// A TARGET is a directory, or sqlite:PATH, postgres://USER@HOST/DATABASE or env:VARIABLE for a database of the same type. In a
/// directory, a PostgreSQL database becomes schema.sql and a file for each table. The target must be empty, unless you pass --merge or
/// --replace. The data appears all at once at the end. If an import fails, the target is unchanged.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain import bafybei… --into ./restored\n  \
    souverain import bafybei… --source shop --into sqlite:shop.sqlite\n  \
    souverain import latest --into files=/srv/files --into shop=postgres://me@db/shop\n  \
    souverain import backup.car -i identity.txt --into postgres://me@db/shop --stream public.orders")]
pub(crate) struct Args {
    /// Snapshot (see `souverain list --help`), or a CAR file
    #[arg(value_name = "CID|FILE.car")]
    input: SnapshotInput,
    /// Directory or database to restore to; or - to write one file or table to standard output. With SOURCE=, can be repeated
    #[arg(long, value_name = "[SOURCE=]TARGET", required = true)]
    into: Vec<OsString>,
    #[command(flatten)]
    options: RestoreOptions,
}

// Options that `souverain recover` has too.
#[derive(Debug, clap::Args)]
pub(super) struct RestoreOptions {
    /// Directories of the holder that `recover` reads from.
    #[arg(skip)]
    pub(super) holder: Vec<PathBuf>,
    /// Restore only this stream, a table or a file tree (see `souverain show`); can be repeated
    #[arg(long = "stream", value_name = "NAME")]
    streams: Vec<String>,
    /// Restore only this source (see `souverain show`); can be repeated
    #[arg(long = "source", value_name = "NAME")]
    sources: Vec<String>,
    /// Restore only this file, or this directory and everything in it (see `souverain ls`); can be a glob, and repeated
    #[arg(long = "path", value_name = "PATH", value_parser = path_pattern(), conflicts_with_all = ["streams", "replace"])]
    paths: Vec<PathPattern>,
    /// Write tables to a directory or to standard output in this plain format [default for PostgreSQL: csv]
    #[arg(long, value_name = "FORMAT", value_enum)]
    format: Option<FormatArg>,
    #[command(flatten)]
    pub(super) keys: KeyOptions,
    /// Add to a target that is not empty, and replace files with the same names
    #[arg(long, conflicts_with = "replace")]
    merge: bool,
    #[command(flatten)]
    replace: ReplaceOptions,
    /// Leave out damaged parts, and list them; the exit code is then 3
    #[arg(long)]
    pub(super) skip_damaged: bool,
    /// Restore the owners and privileges of a PostgreSQL database, as far as the roles exist
    #[arg(long)]
    grants: bool,
    /// Leave out the objects and tables that PostgreSQL refuses, and list them; the exit code is then 3
    #[arg(long, conflicts_with = "replace")]
    keep_going: bool,
    #[command(flatten)]
    trust: TrustOptions,
    #[command(flatten)]
    erasures: ErasureOptions,
    /// Print what would be restored and deleted, and write nothing
    #[arg(long)]
    pub(super) dry_run: bool,
}

#[derive(Serialize)]
pub(super) struct Restored<'a> {
    source: &'a str,
    target: &'a str,
    stream: &'a str,
    kind: StreamKind,
    bytes: u64,
    rows: u64,
    erased: u64,
    entries: u64,
    skipped: &'a [String],
    notes: &'a [String],
}

#[derive(Serialize)]
struct WouldRestore<'a> {
    source: &'a str,
    target: &'a str,
    stream: &'a str,
    kind: StreamKind,
    bytes: u64,
    rows: Option<u64>,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let into = parse_targets(context, &self.into)?;
        context.with_blocks(&self.input, &self.options.keys, "import", |blocks, root| {
            let open = || context.open_snapshot(blocks, &root, &self.options.keys);
            self.options.restore(context, blocks, root, &into, open)
        })
    }
}

impl RestoreOptions {
    /// Returns true if an option selects data, or changes what is written.
    pub(super) fn is_any_given(&self) -> bool {
        !(self.streams.is_empty() && self.sources.is_empty() && self.paths.is_empty())
            || self.format.is_some()
            || self.merge
            || self.skip_damaged
            || self.keep_going
            || self.dry_run
    }

    /// Restores a snapshot, which `open` decrypts after the log entry has begun.
    pub(super) fn restore(
        &self,
        context: &Context,
        blocks: &dyn Blocks,
        root: Cid,
        into: &Targets,
        open: impl FnOnce() -> Result<OpenSnapshot, Error>,
    ) -> Result<(), Error> {
        if !self.dry_run {
            begin_log_entry(context, &root, &into.to_string())?;
        }
        let snapshot = open()?;
        let selection = Selection {
            sources: self.sources.clone(),
            streams: self.streams.clone(),
            format: self.format.map(Into::into),
        };
        connectors::check_target_names(into)?;
        let to_stdout = into.locations() == ["-"];
        let planned = self.plan(context, blocks, &snapshot, into, &selection)?;
        let erasures = self.erasures.load(context, &self.keys)?;
        erasures.apply(context, blocks, &snapshot, &planned)?;
        if to_stdout && !self.dry_run {
            write_selected(context, blocks, &snapshot, &planned, &selection)?;
            return context.log_entry.record_restore();
        }
        let format = planned.iter().find_map(|part| part.format);
        if let Some(format) = format {
            context.log_entry.add_detail("format", format.name());
        }
        if self.merge {
            refuse_linked_files(&planned)?;
        }
        let options = ImportOptions {
            existing: match self.merge {
                true => Existing::Merge,
                false => self.replace.existing(),
            },
            skip_damaged: self.skip_damaged,
            restores_grants: self.grants,
            keeps_going: self.keep_going,
            ..ImportOptions::default()
        };
        let trust = &self.trust;
        let (options, deletions) =
            trust.check(context, blocks, &root, &snapshot, &planned, options)?;
        replace::refuse_deletion_of_inputs(context, &deletions, &self.inputs(blocks))?;
        warn_of_parts(context, &planned)?;
        if self.dry_run {
            let targets = self.open_targets(blocks, &planned)?;
            import::check_space(&planned, &targets, options)?;
            if self.merge {
                let progress = &context.progress;
                import::check_merged_paths(
                    blocks, &snapshot, &planned, targets, options, progress,
                )?;
            }
            print_plan(context, &snapshot, &planned)?;
            return replace::print_deletions(context, &deletions);
        }
        self.replace.confirm(context, &deletions)?;
        let bar = context.step("restoring");
        let targets = self.open_targets(blocks, &planned)?;
        let progress = &context.progress;
        let reports = import::import(blocks, &snapshot, &planned, targets, options, progress)?;
        drop(bar);
        let plain = planned.iter().filter(|part| part.format.is_some());
        let directories: BTreeSet<_> = plain
            .filter_map(|part| into.of(&part.source.name))
            .collect();
        for directory in directories {
            let target = directory.to_string_lossy();
            let text = format!("the tables in {} are not encrypted", Printable(&target));
            context.ui.warn(text)?;
        }
        let skipped = |source: &SourceReport| source.streams.iter().any(|s| !s.skipped.is_empty());
        if !reports.iter().any(skipped) {
            context.log_entry.record_restore()?;
        }
        print_restored(context, &reports, |kind, restored, text| {
            context.ui.print_result(kind, restored, text)
        })
    }

    /// Selects the data to restore, and warns about the parts of it that the snapshot lacks.
    fn plan<'a>(
        &self,
        context: &Context,
        blocks: &dyn Blocks,
        snapshot: &'a OpenSnapshot,
        into: &Targets,
        selection: &Selection,
    ) -> Result<Vec<PlannedSource<'a>>, Error> {
        let (paths, progress) = (&self.paths, &context.progress);
        let sources = match paths.is_empty() && into.locations() != ["-"] {
            true => connectors::PLANNER.plan(snapshot, into, selection)?,
            false => connectors::PLANNER.select(snapshot, selection)?,
        };
        // First, because a gap can be the reason why a path matches nothing.
        warn_of_gaps(context, &sources, paths)?;
        Ok(match paths.is_empty() {
            true => sources,
            false => connectors::PLANNER
                .plan_files(blocks, snapshot, into, selection, paths, progress)?,
        })
    }

    /// Opens the targets, none of which may replace a file that the import reads.
    fn open_targets(
        &self,
        blocks: &dyn Blocks,
        planned: &[PlannedSource<'_>],
    ) -> Result<Vec<Box<dyn Target>>, TargetError> {
        let (mut targets, inputs) = (connectors::open_targets(planned)?, self.inputs(blocks));
        for target in &mut targets {
            target.protect_files(&inputs);
        }
        Ok(targets)
    }

    /// Returns the canonical paths of the files that the import reads.
    fn inputs(&self, blocks: &dyn Blocks) -> Vec<PathBuf> {
        let mut inputs = self.keys.files();
        inputs.extend_from_slice(&self.holder);
        if let Some(file) = blocks.file() {
            inputs.extend(fs::canonicalize(file));
        }
        inputs
    }
}

/// Fails if the selected files include a hard link without its first file: a merge would replace that file too.
fn refuse_linked_files(planned: &[PlannedSource<'_>]) -> Result<(), Error> {
    let mut files = planned.iter().flat_map(|part| &part.files);
    let Some(linked) = files.find_map(|files| files.linked_file.as_ref()) else {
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

/// Prints the streams that would be restored, and their targets.
pub(super) fn print_plan(
    context: &Context,
    snapshot: &OpenSnapshot,
    planned: &[PlannedSource<'_>],
) -> Result<(), Error> {
    for part in planned {
        let target = location::redact(&part.target.to_string_lossy());
        for stream in part.excerpts().into_iter().map(|excerpt| excerpt.stream) {
            let meta = snapshot.restored_meta(stream);
            let object = WouldRestore {
                source: &part.source.name,
                target: &target,
                stream: &stream.meta.name,
                kind: stream.meta.kind,
                bytes: meta.bytes,
                rows: meta.rows,
            };
            let rows = meta.rows.map(|rows| format!(", {rows} rows"));
            let text = format!(
                "would restore {}/{} to {}: {}{}{}",
                Printable(object.source),
                Printable(object.stream),
                Printable(&target),
                schema_prefix(object.kind),
                Size(object.bytes),
                rows.unwrap_or_default()
            );
            context.ui.print_result("would_restore", &object, text)?;
        }
    }
    Ok(())
}

/// Returns a text that distinguishes the two schema streams of a database, which have the same name.
fn schema_prefix(kind: StreamKind) -> &'static str {
    match kind {
        StreamKind::Before => "schema, ",
        StreamKind::After => "indexes and constraints, ",
        StreamKind::Table | StreamKind::Tree => "",
    }
}

/// Prints the result of each stream. Fails if something was left out.
pub(super) fn print_restored(
    context: &Context,
    reports: &[SourceReport],
    print: impl Fn(&str, &Restored<'_>, String) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut skipped = 0;
    for source in reports {
        for stream in &source.streams {
            let restored = Restored {
                source: &source.source,
                target: &source.target,
                stream: &stream.name,
                kind: stream.kind,
                bytes: stream.bytes,
                rows: stream.rows,
                erased: stream.erased,
                entries: stream.entries,
                skipped: &stream.skipped,
                notes: &stream.notes,
            };
            let what = match (stream.rows, stream.entries) {
                (0, 0) => schema_prefix(stream.kind).to_owned(),
                (rows, 0) => format!("{rows} rows, "),
                (_, 1) => "1 file or directory, ".to_owned(),
                (_, entries) => format!("{entries} files and directories, "),
            };
            let erased = match stream.erased {
                0 => String::new(),
                rows => format!("; rows erased again: {rows}"),
            };
            let text = format!(
                "restored {}/{} to {}: {what}{}{erased}",
                Printable(&source.source),
                Printable(&stream.name),
                Printable(&source.target),
                Size(stream.bytes)
            );
            print("restored", &restored, text)?;
            for note in &stream.notes {
                // A note about SQLite asks for a `REINDEX`, which `--quiet` must not hide.
                match source.engine == Engine::SQLITE {
                    true => context.ui.warn(Printable(note))?,
                    false => context.note(Printable(note)),
                }
            }
            for reason in &stream.skipped {
                // The reason already names the file.
                let what = match stream.kind {
                    StreamKind::Tree if reason.starts_with("./") => "",
                    _ => "left out: ",
                };
                context.ui.warn(format!("{what}{}", Printable(reason)))?;
            }
            skipped += stream.skipped.len();
        }
        for warning in &source.warnings {
            context.ui.warn(Printable(warning))?;
        }
        print_cautions(context, &source.cautions);
    }
    if skipped == 0 {
        return Ok(());
    }
    let streams = reports.iter().flat_map(|source| &source.streams);
    let mut reasons = streams.flat_map(|stream| &stream.skipped);
    if reasons.all(|reason| reason.contains(UNFIT)) {
        let message = format!("entries that are renamed or left out: {skipped}");
        return Err(Error::unverified(message).with_hint(
            "the content of all files is restored, and the snapshot is undamaged; for an exact \
             copy, restore to a Linux file system such as ext4",
        ));
    }
    Err(Error::unverified(match skipped {
        1 => "1 part was left out".to_owned(),
        _ => format!("{skipped} parts were left out"),
    })
    .with_hint(
        "everything else is restored, and the warnings give the reasons; if parts of the \
         snapshot are damaged, get an undamaged copy",
    ))
}
