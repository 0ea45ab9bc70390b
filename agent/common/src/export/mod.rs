//! Encrypts directories, files and databases into a snapshot.

mod before_import;
pub mod binding;
mod car_file;
mod census;
mod csv;
mod databases;
mod divided;
mod divider;
mod draft;
mod each_tenant;
mod encryption;
mod entries;
pub mod feed;
mod folder;
mod gaps;
mod handover;
mod json_file;
mod last_round;
mod leftovers;
mod mounts;
mod one_time;
mod options;
mod orphans;
pub mod plan_map;
mod report;
mod reread;
mod rows;
mod selection;
pub mod spared;
pub(crate) mod strays;
mod tenant;
mod tenant_files;
mod uploads;
mod versions;
pub mod whole_database;

use std::{sync::atomic::Ordering, time::Instant};

use connectors::{SourceOptions, files::selection::Patterns};
use jiff::SignedDuration;
use protocol::{capsule::Mode, log::entry::Action};
use snapshot::{
    catalog::{self, ListedSnapshot, SourceId, series},
    clock,
    export::{self, Destination, ExportOptions, FullRead, PurgeDeleted},
    home::{ClassSecrets, Home},
    keys::{
        Identities, RecipientSet,
        keyring::{ExportKeys, Keyring},
    },
    location,
};
use store::Store;

use self::tenant::OpenSources;
use crate::{Error, Session, erasures::last_erasures, input::KeyOptions, pin, text::Printable};

pub use self::census::require_decisions;
pub use self::{
    before_import::save_before_import,
    divided::{Divided, TenantExport},
    handover::{HandoverHead, WorkerFindings},
    leftovers::Arrivals,
    one_time::PortableOneTime,
    tenant_files::uploads,
    versions::{Choice, Content, Digest, Reading, Surroundings, Tracking, Version},
};
pub use self::{
    csv::{DetectedDialect, DialectOptions, describe_dialect},
    encryption::{EncryptionOptions, KeyMode},
    json_file::{FileFormat, FileOptions, FileReport, to_file},
    one_time::OneTimeOptions,
    options::Options,
    reread::RereadOptions,
    rows::{ForeignRowsAction, RowOptions},
    selection::{Selection, describe},
    tenant::TenantOptions,
};
pub use masking::report::{owner_counts, table_counts};
pub use owners::subset::{OwnerCount, TableCount};
pub use snapshot::export::ExportReport;

/// Longest time between two exports with which [`PurgeDeleted::Default`] removes deleted data within 30 days.
const PAUSE_MAX: SignedDuration = SignedDuration::from_hours(8 * 24);

/// Result that is known before [`run`] returns.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// A CSV file is read in another dialect than the default.
    Dialect(&'a DetectedDialect),
    /// A dry run has selected these rows of a tenant.
    Tables(&'a [TableCount]),
    /// The CAR file is about to go to standard output.
    Streaming,
    /// The snapshot is complete, even if the log entry or a pin fails afterwards.
    Exported {
        report: &'a ExportReport,
        seconds: f64,
    },
    Pin(pin::Event<'a>),
    /// A dry run has counted the rows of each table by their owner.
    Owners(&'a [OwnerCount]),
}

type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

/// Exports the sources to the home or to a CAR file, and adds an entry to the log.
///
/// Refuses `each-tenant`, which makes many snapshots, and needs a run.
pub fn run(
    session: &Session,
    options: &Options,
    on_event: OnEvent<'_>,
) -> Result<ExportReport, Error> {
    options.check()?;
    if options.tenant.draft {
        return Err(Error::usage("cannot export and draft a map at once"));
    }
    if options.tenant.each_tenant.is_some() {
        return Err(
            Error::usage("cannot make a single snapshot with `each-tenant`")
                .with_hint("call `run::deliver::export`"),
        );
    }
    if !options.dry_run {
        options.tenant.rows.admit(session, &options.sources)?;
    }
    options.warn_of_passwords(session)?;
    session.logged(|| match &options.car {
        Some(file) => options.to_car(session, file, on_event),
        None => options.run_to_store(session, SizeUpdate::Now, on_event),
    })
}

/// Returns a complete map for the exports of a tenant, as TOML with the reason beside each line.
pub fn draft(session: &Session, options: &Options) -> Result<String, Error> {
    options.check()?;
    options.warn_of_passwords(session)?;
    options.check_selection()?;
    let (tenant, sources) = options.of_first_tenant(session)?;
    tenant.draft(session, &sources, &options.source_options(session, None)?)
}

/// Time at which the sizes of the sources become those that later exports are compared with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SizeUpdate {
    /// At the end of the export, unless it warns of a source that is much smaller.
    Now,
    /// Later, if the caller calls [`series::accept_sizes`].
    Later,
}

impl Options {
    /// Returns true if the next run can continue an interrupted one.
    pub fn is_resumable(&self) -> bool {
        self.car.is_none()
            && !self.dry_run
            && !self.tenant.draft
            && !self.sources.iter().any(|source| source == "-")
    }

    pub fn warn_of_passwords(&self, session: &Session) -> Result<(), Error> {
        (self.sources.iter())
            .try_for_each(|source| session.warn_of_password(&source.to_string_lossy()))
    }

    /// Checks that the sources can be opened, and the recipients read.
    pub fn check_sources(&self, session: &Session, home: &Home) -> Result<(), Error> {
        self.check_selection()?;
        if self.tenant.each_tenant.is_some() {
            return self.trial(session, home).check(session);
        }
        self.encryption.recipients(session, Some(home))?;
        self.with_sources(session, Some(home), |_, _| Ok(()))
    }

    fn check_selection(&self) -> Result<(), Error> {
        self.csv.check_sources(&self.sources)?;
        // The sources of a tenant can come from `--from` and `--files`.
        match self.tenant.has_tenant() {
            true => Ok(()),
            false => self.selection.check(&self.sources),
        }
    }

    /// Exports to the home.
    pub fn run_to_store(
        &self,
        session: &Session,
        size_update: SizeUpdate,
        on_event: OnEvent<'_>,
    ) -> Result<ExportReport, Error> {
        self.check_selection()?;
        let home = session.open_home()?;
        if !self.dry_run {
            self.begin_log_entry(session, &home)?;
        }
        // Connect first: a wrong address or token must fail before the export, not after it.
        let places = pin::Places::connect(session, &home, &self.backend, &self.service)?;
        let recipients = self.encryption.recipients(session, Some(&home))?;
        let started = Instant::now();
        let (store, report) = self.with_sources(session, Some(&home), |sources, exclude| {
            let exported = self.to_store(session, &home, &recipients, sources, on_event)?;
            self.selection.warn_of_unused(session, exclude)?;
            Ok(exported)
        })?;
        let (Some(root), false) = (report.root, self.dry_run) else {
            on_event(exported(&report, started))?;
            return Ok(report);
        };
        report::add_to_log(session, &report, &root);
        let printed = on_event(exported(&report, started));
        session.log_entry.record_printed(printed)?;
        if self.one_time.accept_smaller {
            catalog::circumstances::accept_losses(&store, &root)?;
        }
        self.one_time.record_accepted(&store, &root)?;
        if size_update == SizeUpdate::Now && self.one_time.accepts_sizes(&report) {
            series::accept_sizes(&store, &report.sizes)?;
        }
        places.pin_exported(&store, &root, &mut |event| on_event(Event::Pin(event)))?;
        Ok(report)
    }

    fn to_store(
        &self,
        session: &Session,
        home: &Home,
        recipients: &RecipientSet,
        sources: OpenSources<'_>,
        on_event: OnEvent<'_>,
    ) -> Result<(Store, ExportReport), Error> {
        let identities = load_own_identities(session, home)?;
        let store = match self.dry_run {
            true => Store::open_read(home.path(), "export")?,
            false => Store::open_within(home.path(), "export", &session.wait_limit())?,
        };
        // Nobody relies on such a snapshot before its entries in the log.
        if session.is_in_round() {
            store.postpone_small_commits();
        }
        let (keyring, destination) = match self.dry_run {
            true => (Keyring::dry_run(&store), Destination::DryRun(Some(&store))),
            false => (Keyring::new(&store), Destination::Store(&store)),
        };
        let key_sources = export::key_sources(&store, &sources.sources, self.encryption.mode())?;
        let keys = keyring.for_export(
            self.encryption.mode(),
            self.encryption.kind(recipients),
            recipients,
            identities.as_ref(),
            &key_sources,
            // Copies of earlier snapshots contain the deleted data, and would stay readable with the same keys.
            self.one_time.new_keys
                || (self.encryption.mode() == Mode::Erasable
                    && self.one_time.purge_deleted() == PurgeDeleted::Now),
        )?;
        let secrets = home.class_secrets(keys.domain);
        let exported = self.export(
            session,
            Some(home),
            sources,
            (&keys, &secrets),
            destination,
            on_event,
        );
        if exported.is_err() && !self.dry_run {
            // The next run reuses these blocks.
            if let Err(error) = store.commit() {
                tracing::debug!(%error, "cannot keep the blocks of the failed export");
            }
        }
        Ok((store, exported?))
    }

    /// Begins the log entry of the export.
    fn begin_log_entry(&self, session: &Session, home: &Home) -> Result<(), Error> {
        session.log_entry.begin(home, Action::EXPORT)?;
        for source in &self.sources {
            let source = location::redact(&source.to_string_lossy());
            session.log_entry.add_detail("source", &source);
        }
        Ok(())
    }

    fn export(
        &self,
        session: &Session,
        home: Option<&Home>,
        OpenSources {
            sources,
            counts,
            owners,
        }: OpenSources<'_>,
        (keys, secrets): (&ExportKeys, &ClassSecrets),
        destination: Destination<'_>,
        on_event: OnEvent<'_>,
    ) -> Result<ExportReport, Error> {
        let snapshot = self.encryption.snapshot(session, home);
        let full_read = FullRead::of(&sources, secrets);
        let purges = self.one_time.purge_deleted() == PurgeDeleted::Now;
        let store = match destination {
            Destination::Store(store) => Some(store),
            Destination::Car(_) | Destination::DryRun(_) => None,
        };
        let ids: Vec<SourceId> = sources
            .iter()
            .map(|source| SourceId::new(&source.part_identity()))
            .collect();
        let options = ExportOptions {
            chain: home.and_then(|home| session.chain(home, purges)),
            rereads: self.one_time.reread || self.reread.is_due(&full_read, &destination)?,
            last_erasures: last_erasures(session, home, &sources)?,
            level: self.level,
            padded: self.pad,
            // A delivery has its list of tables.
            keeps_summary: session.is_job() || !session.is_in_round(),
            commit_every: self.commit_every << 20,
            purge_deleted: self.purge_deleted(&ids, store)?,
            ..ExportOptions::default()
        };
        if let Some(store) = store {
            for source in &sources {
                catalog::record_source(store, &source.part_identity())?;
            }
        }
        let tags = snapshot.tags.clone();
        let hints = sources.iter().map(|source| source.size_hint());
        if let Some(total) = hints.sum() {
            session.progress.bytes_total.store(total, Ordering::Relaxed);
        }
        let bar = session.step("exporting");
        let progress = &session.progress;
        let report = export::export(
            sources,
            keys,
            secrets,
            destination,
            snapshot,
            &options,
            progress,
        )?;
        drop(bar);
        session.built_on.set(report.built_on);
        if let Some(store) = store.filter(|_| options.rereads) {
            full_read.record(store)?;
        }
        report::add_facts_to_log(session, &report, ids, tags);
        self.csv
            .report(session, &mut |found| on_event(Event::Dialect(found)))?;
        if let Some(store) = store {
            gaps::mark_hidden(session, store, &report)?;
        }
        for warning in &report.warnings {
            // The selection of a tenant reports its gaps itself.
            if !(self.tenant.has_tenant() && warning.kind.gap().is_some()) {
                session.warn(warning.kind.code(), Printable(warning))?;
            }
        }
        self.one_time.warn_of_shrinkage(session, &report)?;
        if self.dry_run {
            on_event(Event::Tables(&counts))?;
            on_event(Event::Owners(&owners))?;
        }
        Ok(report)
    }

    fn purge_deleted(
        &self,
        ids: &[SourceId],
        store: Option<&Store>,
    ) -> Result<PurgeDeleted, Error> {
        // A row that has left a tenant may now belong to another one.
        if self.tenant.has_tenant() {
            return Ok(PurgeDeleted::Now);
        }
        let chosen = self.one_time.purge_deleted();
        let Some(store) = store.filter(|_| chosen == PurgeDeleted::Default) else {
            return Ok(chosen);
        };

        // The age of deleted data counts from the export that finds it gone, so a long pause would add to it.
        let listed = catalog::listed(store)?;
        let has_paused = ids.iter().any(|id| {
            let last = listed
                .iter()
                .rfind(|one| one.record.source_ids.contains(id));
            let exported = last.and_then(ListedSnapshot::created);
            exported.is_some_and(|time| clock::now().duration_since(time) > PAUSE_MAX)
        });
        Ok(if has_paused {
            PurgeDeleted::Now
        } else {
            chosen
        })
    }

    /// Opens the sources, and calls `f` with them.
    fn with_sources<T>(
        &self,
        session: &Session,
        home: Option<&Home>,
        f: impl FnOnce(OpenSources<'_>, &Patterns) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let options = self.source_options(session, home)?;
        self.tenant
            .with_sources(session, &self.sources, &options, self.dry_run, |sources| {
                f(sources, &options.files.exclude)
            })
    }

    fn source_options(
        &self,
        session: &Session,
        home: Option<&Home>,
    ) -> Result<SourceOptions, Error> {
        Ok(SourceOptions {
            // An export of the home into itself would never end, and would give away its keys.
            home: home.map(|home| home.path().to_owned()),
            skip_unreadable: self.skip_unreadable,
            trusts_times: self.reread.trust_times,
            stdin_name: self.stdin_name.clone(),
            files: self.selection.files(home)?,
            tables: self.selection.tables(),
            csv: self.csv.options(),
            csv_findings: self.csv.findings.clone(),
            buckets: crate::buckets::access(session, &self.storage)?,
            stop: session.progress.stop.clone(),
        })
    }
}

fn exported(report: &ExportReport, started: Instant) -> Event<'_> {
    let seconds = started.elapsed().as_secs_f64();
    Event::Exported { report, seconds }
}

/// Returns the identities of the home. They decrypt earlier capsules, so that more data can be reused; an export also works
/// without them.
fn load_own_identities(session: &Session, home: &Home) -> Result<Option<Identities>, Error> {
    if home.identity_path().is_none() {
        return Ok(None);
    }
    match KeyOptions::default().load(Some(home), &session.reporter) {
        Ok(identities) => Ok(Some(identities)),
        Err(error) => {
            session.warn(
                "identity-unusable",
                format!(
                    "cannot use the identity of this home, so that less data can be reused: {error}"
                ),
            )?;
            Ok(None)
        }
    }
}
