//! `souverain migrate`: fetches, restores and compares a snapshot, and signs a statement of the result.

use std::{ffi::OsString, path::PathBuf};

use holders::{
    pull::Scope,
    puller::{Puller, pull_streams},
};
use operations::{
    Error,
    input::{KeyOptions, SnapshotRef},
    migrate::{self, MigrationReport, StatementError},
    output_file::OutputFile,
    text::{Printable, Size},
};
use protocol::{
    log::entry::Action,
    migration::{Migrated, Migration},
    note::NoteError,
};
use serde::Serialize;
use snapshot::{
    blocks::arrivals::Arrivals,
    import::{self, PlannedSource, Selection, SourceReport},
    open::OpenSnapshot,
    target::{ImportOptions, TargetError},
};
use store::Store;

use super::{
    import::{print_plan, print_restored},
    options::{
        ErasureOptions, Erasures, ReplaceOptions, TrustOptions, parse_targets, replace,
        warn_of_gaps, warn_of_parts,
    },
    pull::PullSources,
};
use crate::{context::Context, output::ProgressBar};

/// Fetch and restore a snapshot, compare the result, and sign a statement
///
/// The data is restored while it arrives, and appears all at once at the end. Then the target is read back and compared with
/// the snapshot. The statement of the result is signed by this node, and `souverain verify FILE` verifies it. After an
/// interruption, run the same command again: it fetches only missing blocks.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain migrate bafybei… --peer /dns/old.example/tcp/4001/p2p/12D3… -i key.txt --into ./data --dry-run\n  \
    souverain migrate bafybei… --peer … -i key.txt --into postgres://me@db/shop > statement.txt\n  \
    souverain verify statement.txt")]
pub(crate) struct Args {
    /// Full CID of the snapshot, or its name if this home lists it
    #[arg(value_name = "CID")]
    snapshot: SnapshotRef,
    #[command(flatten)]
    pull_sources: PullSources,
    /// Directory or database to restore to, as for `souverain import`. With SOURCE=, can be repeated
    #[arg(long, value_name = "[SOURCE=]TARGET", required = true)]
    into: Vec<OsString>,
    /// Migrate only this stream, a table or a file tree; can be repeated
    #[arg(long = "stream", value_name = "NAME")]
    streams: Vec<String>,
    /// Migrate only this source; can be repeated
    #[arg(long = "source", value_name = "NAME")]
    sources: Vec<String>,
    #[command(flatten)]
    keys: KeyOptions,
    #[command(flatten)]
    replace: ReplaceOptions,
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
    /// Write the statement to this new file instead of standard output
    #[arg(long, value_name = "FILE")]
    statement: Option<PathBuf>,
    /// Print what would be restored and deleted; only the description of the snapshot is fetched
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct JsonResult<'a> {
    cid: String,
    same: bool,
    bytes_pulled: u64,
    statement: &'a str,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let into = parse_targets(context, &self.into)?;
        context.examine_name(&self.snapshot, &self.keys)?;
        let root = context.root_to_fetch(&self.snapshot)?;
        let home = context.open_home()?;
        let began = context.now();
        if !self.dry_run {
            context.log_entry.begin(&home, Action::MIGRATE)?;
            context.log_entry.add_subject(&root);
            context.log_entry.add_detail("target", &into.to_string());
        }
        let erasures = self.fetch_erasures(context)?;
        let puller = self.pull_sources.puller(context, root)?;
        let (arrivals, progress) = (Arrivals::default(), &context.progress);
        puller.pull(&Scope::Top, &began, &arrivals, progress)?;
        let store = puller.store()?;
        let snapshot = context.open_snapshot(&*store, &root, &self.keys)?;
        let selection = Selection {
            sources: self.sources.clone(),
            streams: self.streams.clone(),
            ..Selection::default()
        };
        connectors::check_target_names(&into)?;
        let planned = connectors::PLANNER.plan(&snapshot, &into, &selection)?;
        if let Some(part) = planned.iter().find(|part| part.format.is_some()) {
            return Err(TargetError::Unsuitable(format!(
                "cannot migrate {} to a directory: plain files cannot be compared with the snapshot",
                part.source.name
            ))
            .into());
        }
        warn_of_gaps(context, &planned, &[])?;
        let trust = &self.trust;
        let (options, deletions) =
            trust.check(context, &*store, &root, &snapshot, &planned, self.options())?;
        replace::refuse_deletion_of_inputs(context, &deletions, &self.keys.files())?;
        if self.dry_run {
            print_plan(context, &snapshot, &planned)?;
            return replace::print_deletions(context, &deletions);
        }
        warn_of_parts(context, &planned)?;
        self.replace.confirm(context, &deletions)?;
        let out = self
            .statement
            .as_deref()
            .map(OutputFile::create)
            .transpose()?;
        // The search for erased persons needs all tables before the first row is restored.
        let needed = erasures.needed_streams(&snapshot, &planned);
        let early = pull_streams(&puller, &snapshot, &needed, &began, &arrivals, progress)?;
        erasures.apply(context, &*store, &snapshot, &planned)?;
        let mut done = self.migrate(context, &puller, &store, &snapshot, &planned, options)?;
        done.pulled.add(early);
        let bar = ProgressBar::start(&context.ui, "reading back", &Default::default());
        let streams = migrate::read_back(&*store, &snapshot, &planned, progress)?;
        drop(bar);
        let migration = Migration {
            root: root.to_string(),
            source: snapshot.manifest.snapshot.node.clone(),
            target: home.peer_id().to_string(),
            began,
            ended: context.now(),
            streams,
            omitted: migrate::omitted(&snapshot, &planned),
        };
        let statement = match migrate::sign(&migration, home.node_key()) {
            // Do not fail: the data is restored and compared.
            Err(StatementError::Note(NoteError::TooLong)) => {
                let count = migration.streams.len();
                let text =
                    format!("cannot write the statement: {count} streams are too many for it");
                context.ui.warn(text)?;
                String::new()
            }
            signed => signed?,
        };
        let skipped = |source: &SourceReport| source.streams.iter().any(|s| !s.skipped.is_empty());
        let differs = |stream: &Migrated| stream.restored.is_some() && !stream.is_same();
        let mut data = migration.streams.iter().filter(|stream| stream.is_data());
        if !done.sources.iter().any(skipped) && !data.any(differs) {
            context.log_entry.record_success()?;
        }
        drop((store, puller));
        context.describe_imported(&[root], &self.keys);
        self.print_report(context, &done, &migration, &statement, out)
    }

    /// Reads the lists of erasures, after fetching those that have a CID.
    fn fetch_erasures(&self, context: &Context) -> Result<Erasures, Error> {
        for root in self.erasures.roots() {
            let puller = self.pull_sources.puller(context, root)?;
            puller.pull(
                &Scope::Whole,
                &context.now(),
                &Arrivals::default(),
                &context.progress,
            )?;
        }
        self.erasures.load(context, &self.keys)
    }

    fn options(&self) -> ImportOptions {
        ImportOptions {
            existing: self.replace.existing(),
            restores_grants: self.grants,
            keeps_going: self.keep_going,
            ..ImportOptions::default()
        }
    }

    /// Restores data while it arrives. Without `--stream` and `--source`, then fetches the rest of the snapshot.
    fn migrate(
        &self,
        context: &Context,
        puller: &Puller,
        store: &Store,
        snapshot: &OpenSnapshot,
        planned: &[PlannedSource<'_>],
        options: ImportOptions,
    ) -> Result<MigrationReport, Error> {
        let (created, progress) = (context.now(), &context.progress);
        let bar = ProgressBar::start(&context.ui, "migrating", progress);
        let arrivals = Arrivals::default();
        let mut done = migrate::pull_and_import(
            puller, store, snapshot, planned, options, &created, progress,
        )?;
        drop(bar);
        if self.streams.is_empty() && self.sources.is_empty() {
            match puller.pull(&Scope::Whole, &created, &arrivals, progress) {
                Ok(rest) => done.pulled.add(rest),
                // Do not fail: all data is restored.
                Err(error) => context.ui.warn(format!(
                    "all data is restored, but this home does not have the whole snapshot \
                     ({error}); `souverain pull` fetches the rest"
                ))?,
            }
        }
        super::pull::add_holders(context, &done.pulled);
        Ok(done)
    }

    fn print_report(
        &self,
        context: &Context,
        done: &MigrationReport,
        migration: &Migration,
        statement: &str,
        out: Option<OutputFile>,
    ) -> Result<(), Error> {
        let ui = &context.ui;
        let restored = print_restored(context, &done.sources, |kind, restored, text| {
            if ui.is_json() {
                return ui.print_object(kind, restored);
            }
            ui.note(text);
            Ok(())
        });
        ui.note(format!(
            "fetched {} in {} blocks",
            Size(done.pulled.bytes),
            done.pulled.blocks
        ));
        let differs = |stream: &&Migrated| stream.restored.is_some() && !stream.is_same();
        let (data, schema): (Vec<_>, Vec<_>) = migration
            .streams
            .iter()
            .filter(differs)
            .partition(|stream| stream.is_data());
        if let Some(mut out) = out {
            std::io::Write::write_all(out.writer(), statement.as_bytes())?;
            out.publish()?;
        }
        let body = JsonResult {
            cid: migration.root.clone(),
            same: data.is_empty() && schema.is_empty(),
            bytes_pulled: done.pulled.bytes,
            statement,
        };
        match &self.statement {
            _ if ui.is_json() => ui.print_object("migrated", &body)?,
            Some(path) => ui.print_result("migrated", &body, path.display())?,
            None => ui.print_raw(statement.as_bytes())?,
        }
        for stream in schema {
            ui.warn(format!(
                "the schema of {} differs in the target; another version of the database can \
                 cause this",
                Printable(&stream.source)
            ))?;
        }
        restored?;
        if let Some(first) = data.first() {
            return Err(Error::unverified(format!(
                "{} of {} restored streams differ from the snapshot; the first is {}",
                data.len(),
                migration.streams.len(),
                Printable(&first.name)
            ))
            .with_hint(
                "the statement lists the hashes of both. Another program may have changed the \
                 target meanwhile, or the target cannot store everything, such as the owners \
                 of files",
            ));
        }
        Ok(())
    }
}
