//! `souverain export`: encrypts data into a snapshot.

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
    sync::atomic::Ordering,
    time::Instant,
};

use connectors::{SourceOptions, files::selection::Patterns};
use operations::{Error, input::KeyOptions, text::Printable};
use protocol::{capsule::Mode, log::entry::Action};
use snapshot::{
    catalog::{self, SourceId, series},
    export::{self, Destination, ExportOptions, ExportReport, FullRead, PurgeDeleted},
    home::{ClassSecrets, Home},
    keys::{
        Identities, RecipientSet,
        keyring::{ExportKeys, Keyring},
    },
    location,
};
use store::Store;

use self::{
    car_file::write_car,
    reread::RereadOptions,
    tenant::{OpenSources, TenantOptions},
};
use super::pin;
use crate::{
    commands::options::{CsvArgs, EncryptionOptions, KuboOptions, Selection, last_erasures},
    context::Context,
};

mod car_file;
mod draft;
mod one_time;
mod report;
mod reread;
mod tenant;

pub(super) use one_time::OneTimeOptions;

/// Export data into an encrypted snapshot, and print its CID
///
/// A SOURCE is a directory or file, sqlite:PATH, postgres://USER@HOST/DATABASE (with the password in PGPASSWORD, PGPASSFILE or
/// ~/.pgpass), env:VARIABLE for a URL in a variable, a table as csv:FILE, jsonl:FILE or json:FILE, or - for standard input. Data that earlier exports contain is reused. If an export is interrupted, run the same command
/// again to continue.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain export ~/photos sqlite:shop.sqlite\n  \
    souverain export postgres://backup@db/shop --to age1…\n  \
    souverain export ~/photos --car - | ssh host 'cat > photos.car'\n  \
    souverain export postgres://backup@db/shop --exclude-table 'log_*'\n  \
    souverain export postgres://backup@db/shop --tenant tenant_id=42 --files 'uploads/{tenant_id}/**'\n  \
    mysqldump shop | souverain export - --stdin-name shop.sql\n  \
    souverain export ~/photos --backend kubo=http://127.0.0.1:5001")]
pub(crate) struct Args {
    /// Directories, files and databases to export
    #[arg(value_name = "SOURCE", required_unless_present = "from")]
    sources: Vec<OsString>,
    #[command(flatten)]
    encryption: EncryptionOptions,
    /// Pad encrypted blocks to hide their exact sizes (adds up to 12%)
    #[arg(long)]
    pad: bool,
    /// Set the zstd compression level, from 1 (fast) to 19 (small)
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(i32).range(1..=19))]
    level: i32,
    /// Write the snapshot to this new CAR file instead of the home; with -, to standard output, and the CID to standard error
    #[arg(long, value_name = "FILE", conflicts_with_all = ["backend", "pin_service"])]
    car: Option<PathBuf>,
    #[command(flatten)]
    backend: KuboOptions,
    #[command(flatten)]
    service: operations::pin::ServiceOptions,
    #[command(flatten)]
    pub(super) one_time: OneTimeOptions,
    #[command(flatten)]
    reread: RereadOptions,
    /// Name of the file in the snapshot that contains standard input
    #[arg(long, value_name = "NAME", default_value = "stdin")]
    stdin_name: String,
    /// Leave out files that cannot be read, with a warning for each
    #[arg(long)]
    skip_unreadable: bool,
    /// Print how much would be read, reused and written, and write nothing
    #[arg(long, conflicts_with = "car")]
    dry_run: bool,
    /// Flush encrypted data to disk after this many MiB
    #[arg(long, value_name = "MIB", hide = true, default_value_t = 64,
          value_parser = clap::value_parser!(u64).range(1..=1024))]
    commit_every: u64,
    // At the end, because its heading also applies to everything after it.
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    pub(super) csv: CsvArgs,
    #[command(flatten)]
    pub(super) tenant: TenantOptions,
}

/// Time at which the sizes of the sources become those that later exports are compared with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SizeUpdate {
    /// At the end of the export, unless it warns of a source that is much smaller.
    Now,
    /// Later, if the caller calls [`series::accept_sizes`].
    Later,
}

impl Args {
    /// Returns true if the next run can continue an interrupted one.
    pub(crate) fn is_resumable(&self) -> bool {
        self.car.is_none()
            && !self.dry_run
            && !self.tenant.draft
            && !self.sources.iter().any(|source| source == "-")
    }

    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        for source in &self.sources {
            context.warn_of_password(&source.to_string_lossy())?;
        }
        if self.tenant.draft {
            self.check_selection()?;
            let options = self.source_options(None)?;
            return self.tenant.print_draft(context, &self.sources, &options);
        }
        match &self.car {
            Some(file) => self.to_car(context, file),
            None => self.run_to_store(context, SizeUpdate::Now).map(|_| ()),
        }
    }

    /// Checks that the sources can be opened, and the recipients read.
    pub(super) fn check(&self, context: &Context, home: &Home) -> Result<(), Error> {
        self.check_selection()?;
        self.encryption.recipients(context, Some(home))?;
        self.with_sources(context, Some(home), |_, _| Ok(()))
    }

    fn check_selection(&self) -> Result<(), Error> {
        self.csv.check(&self.sources)?;
        // The sources of a tenant can come from `--from` and `--files`.
        match self.tenant.rows.has_tenant() {
            true => Ok(()),
            false => self.selection.check(&self.sources),
        }
    }

    /// Exports to the home.
    pub(super) fn run_to_store(
        &self,
        context: &Context,
        size_update: SizeUpdate,
    ) -> Result<ExportReport, Error> {
        self.check_selection()?;
        let home = context.open_home()?;
        if !self.dry_run {
            self.begin_log_entry(context, &home)?;
        }
        // Connect first: a wrong address or token must fail before the export, not after it.
        let places =
            operations::pin::Places::connect(context, &home, &self.backend, &self.service)?;
        let recipients = self.encryption.recipients(context, Some(&home))?;
        let started = Instant::now();
        let (store, report) = self.with_sources(context, Some(&home), |sources, exclude| {
            let exported = self.to_store(context, &home, &recipients, sources)?;
            self.selection.warn_of_unused(context, exclude)?;
            Ok(exported)
        })?;
        let (Some(root), false) = (report.root, self.dry_run) else {
            report::print(context, &report, started)?;
            return Ok(report);
        };
        report::add_to_log(context, &report, &root);
        let printed = report::print(context, &report, started);
        context.log_entry.record_printed(printed)?;
        self.one_time.record_accepted(&store, &root)?;
        if size_update == SizeUpdate::Now && self.one_time.accepts_sizes(&report) {
            series::accept_sizes(&store, &report.sizes)?;
        }
        places.pin_exported(&store, &root, &mut |event| pin::print(context, event, None))?;
        Ok(report)
    }

    fn to_store(
        &self,
        context: &Context,
        home: &Home,
        recipients: &RecipientSet,
        sources: OpenSources<'_>,
    ) -> Result<(Store, ExportReport), Error> {
        let identities = load_own_identities(context, home)?;
        let store = match self.dry_run {
            true => Store::open_read(home.path(), "export")?,
            false => Store::open_within(home.path(), "export", &context.wait_limit())?,
        };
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
        let exported = self.export(context, Some(home), sources, &keys, &secrets, destination);
        if exported.is_err() && !self.dry_run {
            // The next run reuses these blocks.
            if let Err(error) = store.commit() {
                tracing::debug!(%error, "cannot keep the blocks of the failed export");
            }
        }
        Ok((store, exported?))
    }

    /// Begins the log entry of the export.
    fn begin_log_entry(&self, context: &Context, home: &Home) -> Result<(), Error> {
        context.log_entry.begin(home, Action::EXPORT)?;
        for source in &self.sources {
            let source = location::redact(&source.to_string_lossy());
            context.log_entry.add_detail("source", &source);
        }
        Ok(())
    }

    /// Exports to a CAR file. This needs no store, and with named recipients also no home.
    fn to_car(&self, context: &Context, file: &Path) -> Result<(), Error> {
        self.check_selection()?;
        if self.encryption.mode() == Mode::Erasable {
            return Err(Error::usage(
                "cannot export an erasable snapshot directly to a CAR file",
            )
            .with_hint(
                "leave out `--car`, then run `souverain car export`; the keys of the snapshot \
                 stay in the home",
            ));
        }
        let home = context.open_home_if_any()?;
        if home.is_none() && !self.encryption.names_readers() {
            context.open_home()?;
        }
        if let Some(home) = &home {
            self.begin_log_entry(context, home)?;
            context.log_entry.add_holder_path(file);
            tlog::check_disk_space(home)?;
        }
        let recipients = self.encryption.recipients(context, home.as_ref())?;
        context.log_entry.add_readers(recipients.strings());
        let keys = ExportKeys::once(self.encryption.kind(&recipients), &recipients)?;
        let secrets = match &home {
            Some(home) => home.class_secrets(keys.domain),
            None => ClassSecrets::generate()?,
        };
        self.with_sources(context, home.as_ref(), |sources, exclude| {
            write_car(context, file, |destination| {
                let report = self.export(
                    context,
                    home.as_ref(),
                    sources,
                    &keys,
                    &secrets,
                    destination,
                )?;
                self.selection.warn_of_unused(context, exclude)?;
                Ok(report)
            })
        })
    }

    fn export(
        &self,
        context: &Context,
        home: Option<&Home>,
        OpenSources { sources, counts }: OpenSources<'_>,
        keys: &ExportKeys,
        secrets: &ClassSecrets,
        destination: Destination<'_>,
    ) -> Result<ExportReport, Error> {
        let snapshot = self.encryption.snapshot(context, home);
        let full_read = FullRead::of(&sources, secrets);
        let options = ExportOptions {
            rereads: self.one_time.reread || self.reread.is_due(&full_read, &destination)?,
            last_erasures: last_erasures(context, home, &sources)?,
            level: self.level,
            padded: self.pad,
            keeps_summary: context.ui.is_job(),
            commit_every: self.commit_every << 20,
            // A row that has left a tenant may now belong to another one.
            purge_deleted: match self.tenant.rows.has_tenant() {
                true => PurgeDeleted::Now,
                false => self.one_time.purge_deleted(),
            },
            ..ExportOptions::default()
        };
        let store = match destination {
            Destination::Store(store) => Some(store),
            Destination::Car(_) | Destination::DryRun(_) => None,
        };
        if let Some(store) = store {
            for source in &sources {
                catalog::record_source(store, &source.part_identity())?;
            }
        }
        let ids = sources
            .iter()
            .map(|source| SourceId::new(&source.part_identity()));
        let (ids, tags) = (ids.collect(), snapshot.tags.clone());
        let hints = sources.iter().map(|source| source.size_hint());
        if let Some(total) = hints.sum() {
            context.progress.bytes_total.store(total, Ordering::Relaxed);
        }
        let bar = context.step("exporting");
        let progress = &context.progress;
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
        if let Some(store) = store.filter(|_| options.rereads) {
            full_read.record(store)?;
        }
        report::add_facts_to_log(context, &report, ids, tags);
        self.csv.report(context)?;
        for warning in &report.warnings {
            context.ui.warn(Printable(warning))?;
        }
        self.one_time.warn_of_shrinkage(context, &report)?;
        if self.dry_run {
            tenant::print_counts(context, &counts)?;
        }
        Ok(report)
    }

    /// Opens the sources, and calls `f` with them.
    fn with_sources<T>(
        &self,
        context: &Context,
        home: Option<&Home>,
        f: impl FnOnce(OpenSources<'_>, &Patterns) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let options = self.source_options(home)?;
        self.tenant
            .with_sources(context, &self.sources, &options, |sources| {
                f(sources, &options.files.exclude)
            })
    }

    fn source_options(&self, home: Option<&Home>) -> Result<SourceOptions, Error> {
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
        })
    }
}

/// Returns the identities of the home. They decrypt earlier capsules, so that more data can be reused; an export also works
/// without them.
fn load_own_identities(context: &Context, home: &Home) -> Result<Option<Identities>, Error> {
    if home.identity_path().is_none() {
        return Ok(None);
    }
    match KeyOptions::default().load(Some(home), &context.reporter) {
        Ok(identities) => Ok(Some(identities)),
        Err(error) => {
            context.ui.warn(format!(
                "cannot use the identity of this home, so that less data can be reused: {error}"
            ))?;
            Ok(None)
        }
    }
}
