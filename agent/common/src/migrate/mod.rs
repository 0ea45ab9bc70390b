//! Migrations: pull a snapshot from peers and import it into a target in one step, with a signed statement
//! about the result.
//!
//! The import runs while later segments still arrive. Afterwards the target is read back, and the statement
//! contains the hashes of both the snapshot and the target.

mod comparison;
mod converted;
mod origin;
mod read_back;
mod report;
mod tenant;
mod transfer;

use std::{ffi::OsString, path::PathBuf};

use holders::{
    pull::{PullReport, Scope},
    puller::{Puller, pull_streams},
};
use protocol::migration::Migration;
use serde::Serialize;
use snapshot::{
    blocks::{Blocks, arrivals::Arrivals},
    home::Home,
    import::{PlannedSource, SourceReport, Targets},
    open::OpenSnapshot,
    target::TargetError,
};

use self::{
    comparison::Comparison,
    origin::Origin,
    report::{differs, report, sign},
};
use crate::{
    Error, Session, buckets,
    copy::StorageOptions,
    erasures::{ErasureOptions, Erasures},
    input::{KeyOptions, SnapshotRef},
    output_file::OutputFile,
    pull::{self, add_holders},
    put_back,
    restore::{
        ConversionOptions, Preview, ReplaceOptions, Restored, Sequence, Settings, TrustOptions,
        parse_targets, report::is_complete,
    },
};

pub use self::tenant::{MoveOptions, Moved};
pub(crate) use self::{
    read_back::{only_file, read_back},
    transfer::MigrateError,
};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Full CID of the snapshot, also as ipfs://CID, its name if this home lists it, or a CAR file
    #[arg(value_name = "CID", value_parser = origin::snapshot_or_file)]
    pub snapshot: SnapshotRef,
    #[command(flatten)]
    pub pull_sources: pull::Sources,
    /// Read at this holder or mirror instead of fetching, as `souverain import` does; can be repeated
    #[arg(long, value_name = "PLACE")]
    pub from: Vec<String>,
    /// Directory, bucket or database to restore to, as for `souverain import`. With SOURCE=, can be repeated
    #[arg(long, value_name = "[SOURCE=]TARGET", required = true)]
    pub into: Vec<OsString>,
    /// Migrate only this stream, a table or a file tree; can be repeated
    #[arg(long = "stream", value_name = "NAME")]
    pub streams: Vec<String>,
    /// Migrate only this source; can be repeated
    #[arg(long = "source", value_name = "NAME")]
    pub sources: Vec<String>,
    #[command(flatten)]
    pub keys: KeyOptions,
    /// Add to a target that is not empty, as `souverain import` does
    #[arg(long, conflicts_with = "replace")]
    pub merge: bool,
    #[command(flatten)]
    pub replace: ReplaceOptions,
    /// Restore the owners and privileges of a PostgreSQL database, as far as the roles exist
    #[arg(long)]
    pub grants: bool,
    /// Leave out the objects and tables that the server refuses, and list them; the exit code is then 3
    #[arg(long, conflicts_with = "replace")]
    pub keep_going: bool,
    /// Load tables and build indexes on this many connections to PostgreSQL or MySQL [default: several for a large database]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=32))]
    pub jobs: Option<u8>,
    #[command(flatten)]
    pub conversion: ConversionOptions,
    #[command(flatten)]
    pub trust: TrustOptions,
    #[command(flatten)]
    pub erasures: ErasureOptions,
    /// Write the statement to this new file instead of standard output
    #[arg(long, value_name = "FILE")]
    pub statement: Option<PathBuf>,
    /// Print what would be restored and deleted; rows are fetched only if the checks need them
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub storage: StorageOptions,
    // At the end, because its heading also applies to everything after it.
    #[command(flatten)]
    pub tenant: MoveOptions,
}

#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// The targets are checked, and still unchanged. An error cancels the migration, and a dry run ends here.
    Planned(&'a Preview),
    Restored(&'a Restored<'a>),
    /// The result. It comes before the error of a migration whose data differs.
    Compared(&'a Report),
    /// The new keys of a tenant that moves, or the way to remove its rows again.
    Tenant(put_back::Event<'a>),
    /// The rows of a tenant are committed, and its files follow. A dry run ends here.
    Moved(&'a Moved),
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub cid: String,
    /// True if data and schemas in the targets equal the snapshot. Of a conversion, only the values are compared.
    pub same: bool,
    pub bytes_pulled: u64,
    /// Signed text. Empty if there are too many streams for it.
    pub statement: String,
}

type OnEvent<'a> = dyn FnMut(Event<'_>) -> Result<(), Error> + 'a;

/// Restored and compared data.
struct Finished {
    sources: Vec<SourceReport>,
    pulled: PullReport,
    migration: Migration,
    statement_file: Option<OutputFile>,
    /// See [`Comparison::schema_differences`].
    schema_differences: Vec<(String, String)>,
}

/// Snapshot to restore.
struct Input<'a> {
    blocks: &'a dyn Blocks,
    snapshot: &'a OpenSnapshot,
    /// `None` if `blocks` has all of the snapshot.
    puller: Option<&'a Puller>,
    /// Directories that the restore must not change.
    folders: &'a [PathBuf],
    began: String,
}

/// Fetches, restores and compares a snapshot, signs the statement, and logs the migration. Returns `None` after a dry run.
pub fn run(
    session: &Session,
    options: &Options,
    on_event: &mut dyn FnMut(Event<'_>) -> Result<(), Error>,
) -> Result<Option<Report>, Error> {
    session.logged(|| {
        let home = session.open_home()?;
        let done = if options.tenant.new_ids || options.tenant.tenant.is_some() {
            tenant::run(session, options, &home, on_event)?
        } else {
            options.migrate(session, &home, on_event)?
        };
        let Some(done) = done else {
            return Ok(None);
        };
        let statement = sign(session, &done.migration, &home)?;
        let mut data = done
            .migration
            .streams
            .iter()
            .filter(|stream| stream.is_data());
        if is_complete(&done.sources) && !data.any(differs) {
            session.log_entry.record_success()?;
        }
        if let Ok(root) = done.migration.root.parse() {
            session.describe_imported(&[root], &options.keys);
        }
        report(session, done, statement, on_event).map(Some)
    })
}

impl Options {
    /// Migrates with all defaults of the command line.
    pub fn new(
        snapshot: SnapshotRef,
        pull_sources: pull::Sources,
        target: impl Into<OsString>,
    ) -> Self {
        Self {
            snapshot,
            pull_sources,
            into: vec![target.into()],
            streams: Vec::new(),
            sources: Vec::new(),
            keys: KeyOptions::default(),
            replace: ReplaceOptions::default(),
            grants: false,
            keep_going: false,
            jobs: None,
            conversion: ConversionOptions::default(),
            trust: TrustOptions::default(),
            erasures: ErasureOptions::default(),
            statement: None,
            dry_run: false,
            storage: StorageOptions::default(),
            from: Vec::new(),
            merge: false,
            tenant: MoveOptions::default(),
        }
    }

    /// Begins the log entry, restores, and reads the targets back. Returns `None` after a dry run.
    fn migrate(
        &self,
        session: &Session,
        home: &Home,
        on_event: &mut OnEvent<'_>,
    ) -> Result<Option<Finished>, Error> {
        let into = parse_targets(session, &self.into)?;
        let began = session.now();
        let mut settings = self.settings(session)?;
        if let Some(origin) = Origin::in_place(session, self, home, &mut settings)? {
            session.log_entry.add_detail("target", &into.to_string());
            let erasures = self.fetch_erasures(session)?;
            let input = Input {
                blocks: &*origin.input.blocks,
                snapshot: &origin.snapshot,
                puller: None,
                folders: &origin.folders,
                began,
            };
            return self
                .restore(session, input, &into, &settings, &erasures, on_event)
                .map_err(|error| origin.input.explain(error));
        }
        session.examine_name(&self.snapshot, &self.keys)?;
        let root = session.root_to_fetch(&self.snapshot)?;
        self.begin_log_entry(session, home, &root)?;
        session.log_entry.add_detail("target", &into.to_string());
        let erasures = self.fetch_erasures(session)?;
        let puller = self
            .pull_sources
            .or_gateway(session)?
            .puller(session, root)?;
        puller.pull(&Scope::Top, &began, &Arrivals::default(), &session.progress)?;
        let store = &*puller.store()?;
        let snapshot = &session.open_snapshot(store, &root, &self.keys)?;
        let input = Input {
            blocks: store,
            snapshot,
            puller: Some(&puller),
            folders: &[],
            began,
        };
        self.restore(session, input, &into, &settings, &erasures, on_event)
    }

    fn restore(
        &self,
        session: &Session,
        input: Input<'_>,
        into: &Targets,
        settings: &Settings,
        erasures: &Erasures,
        on_event: &mut OnEvent<'_>,
    ) -> Result<Option<Finished>, Error> {
        let Input {
            blocks,
            snapshot,
            puller,
            folders,
            began,
        } = input;
        let progress = &session.progress;
        let sequence = Sequence::plan(session, blocks, snapshot, into, true, settings)?;
        let planned = &sequence.sources;
        refuse_plain_files(planned)?;
        // Otherwise the migration would fail after it has filled the target.
        (planned.iter()).try_for_each(|part| connectors::check_reading(&part.target))?;
        // A conversion, a load and the search for erased persons need all tables before the first row is restored.
        let mut needed = converted::needed_streams(snapshot, planned, settings);
        let is_converted = !needed.is_empty();
        needed.extend(erasures.needed_streams(snapshot, planned));
        let erase = || -> Result<_, Error> {
            let pull = |puller| {
                pull_streams(
                    puller,
                    snapshot,
                    &needed,
                    &began,
                    &Arrivals::default(),
                    progress,
                )
            };
            let early = puller.map(pull).transpose()?.unwrap_or_default();
            Ok((early, erasures.apply(session, blocks, snapshot, planned)?))
        };
        let erased = is_converted.then(erase).transpose()?;
        let checked = sequence.check(session, blocks, settings, folders)?;
        let preview = Preview::new(&sequence, Some(&checked), settings);
        on_event(Event::Planned(&preview))?;
        if self.dry_run {
            return Ok(None);
        }
        preview.warn_of_deletions(session)?;
        let statement_file = self.statement.as_deref().map(OutputFile::create);
        let (statement_file, conversions) = (statement_file.transpose()?, &checked.conversions);
        let script = conversions.write_script(planned)?;
        let (early, erased) = erased.map_or_else(erase, Ok)?;
        let (created, step) = (session.now(), session.step("migrating"));
        let result = match puller.zip(blocks.store()) {
            Some((puller, store)) => transfer::pull_and_import(
                puller, store, &sequence, &checked, erased, &created, progress,
            ),
            None => sequence
                .write(blocks, &checked, erased, progress)
                .map(|sources| (sources, PullReport::default()))
                .map_err(MigrateError::from),
        };
        drop(step);
        let (sources, mut pulled) = result.map_err(|error| {
            let error = match error {
                MigrateError::Import(error) => {
                    conversions.explain(session, blocks, (&sequence, settings), error)
                }
                other => other.into(),
            };
            checked.explain(session, error)
        })?;
        conversions.conclude(session, script)?;
        if let Some(puller) = puller {
            self.pull_rest(session, puller, &created, &mut pulled)?;
        }
        add_holders(session, &pulled);
        pulled.add(early);
        let compared = Comparison::new(session, blocks, &sequence, &checked, settings)?;
        let migration = Migration {
            root: snapshot.root.to_string(),
            source: snapshot.manifest.snapshot.node.clone(),
            target: session.open_home()?.peer_id().to_string(),
            began,
            ended: session.now(),
            streams: compared.streams,
            omitted: compared.omitted,
        };
        Ok(Some(Finished {
            sources,
            pulled,
            migration,
            statement_file,
            schema_differences: compared.schema_differences,
        }))
    }

    fn settings(&self, session: &Session) -> Result<Settings, Error> {
        Ok(Settings {
            buckets: buckets::access(session, &self.storage)?,
            streams: self.streams.clone(),
            sources: self.sources.clone(),
            keys: self.keys.clone(),
            replace: self.replace.clone(),
            merge: self.merge,
            grants: self.grants,
            keep_going: self.keep_going,
            jobs: self.jobs,
            conversion: self.conversion.clone(),
            trust: self.trust.clone(),
            dry_run: self.dry_run,
            ..Settings::default()
        })
    }

    /// Reads the lists of erasures, after fetching those that have a CID.
    fn fetch_erasures(&self, session: &Session) -> Result<Erasures, Error> {
        for root in self.erasures.roots() {
            let puller = self
                .pull_sources
                .or_gateway(session)?
                .puller(session, root)?;
            puller.pull(
                &Scope::Whole,
                &session.now(),
                &Arrivals::default(),
                &session.progress,
            )?;
        }
        self.erasures.load(session, &self.keys)
    }

    /// Fetches the rest of the snapshot, unless only some streams or sources are migrated.
    fn pull_rest(
        &self,
        session: &Session,
        puller: &Puller,
        created: &str,
        pulled: &mut PullReport,
    ) -> Result<(), Error> {
        if self.streams.is_empty() && self.sources.is_empty() {
            match puller.pull(
                &Scope::Whole,
                created,
                &Arrivals::default(),
                &session.progress,
            ) {
                Ok(rest) => pulled.add(rest),
                // Do not fail: all data is restored.
                Err(error) => session.warn(
                    "partial-snapshot",
                    format!(
                        "all data is restored, but this home does not have the whole snapshot \
                         ({error}); `souverain pull` fetches the rest"
                    ),
                )?,
            }
        }
        Ok(())
    }
}

fn refuse_plain_files(planned: &[PlannedSource<'_>]) -> Result<(), TargetError> {
    match planned.iter().find(|part| part.format.is_some()) {
        Some(part) => Err(TargetError::Unsuitable(format!(
            "cannot migrate {} to a directory: plain files cannot be compared with the snapshot",
            part.source.name
        ))),
        None => Ok(()),
    }
}
