//! `--format json --output FILE`: writes a database as one JSON file, or as a folder of plain files, without encryption.

use std::{
    io::{self, Write},
    path::{Path, PathBuf},
    sync::atomic::Ordering,
    time::Instant,
};

use connectors::{
    database::StoredSource,
    document::{self, Origin},
};
use protocol::{
    block::raw_cid,
    manifest::{Engine, SourceMeta},
};
use serde::Serialize;
use snapshot::{export::ExportReport, home::Home, source::Source, target::TableFormat};

use super::{Event, OnEvent, Options, plan_map::Occasion, report, tenant::OpenSources};
use crate::{
    Error, Session,
    input::{KeyOptions, SnapshotInput},
    output_file::{OutputFile, cannot_write},
    settings::{InvalidOption, conflict},
    text::Printable,
};

/// Options of an export to a plain file. Plans and the API do not have them.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Plain files")]
#[non_exhaustive]
pub struct FileOptions {
    /// Write the schema and the rows of one database to this new file or directory, not encrypted, instead of a snapshot; with -, to standard output
    #[arg(long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Choose the format of --output [default: json]
    #[arg(long, value_name = "FORMAT", value_enum, requires = "output")]
    pub format: Option<FileFormat>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
#[non_exhaustive]
pub enum FileFormat {
    /// One JSON object, which `souverain import --input` reads
    Json,
    /// A directory with a Parquet file for each table, and datapackage.json
    Parquet,
    /// The same with CSV files
    Csv,
    /// The same with JSON Lines
    Jsonl,
}

impl FileFormat {
    /// Returns the format of the tables, unless they are all in one file.
    fn of_tables(self) -> Option<TableFormat> {
        match self {
            Self::Json => None,
            Self::Parquet => Some(TableFormat::Parquet),
            Self::Csv => Some(TableFormat::Csv),
            Self::Jsonl => Some(TableFormat::Jsonl),
        }
    }
}

/// Result of [`to_file`].
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct FileReport {
    pub path: String,
    /// Hash of the content, by which the log knows the file. `None` after a dry run.
    pub id: Option<String>,
    pub tables: u64,
    pub rows: u64,
    /// Size of the file.
    pub bytes: u64,
    pub seconds: f64,
}

impl FileOptions {
    /// Returns the options for a new JSON file.
    pub fn new(output: impl Into<PathBuf>) -> Self {
        Self {
            output: Some(output.into()),
            format: Some(FileFormat::Json),
        }
    }

    pub fn is_standard_output(&self) -> bool {
        self.output.as_deref() == Some(Path::new("-"))
    }
}

/// Writes the schema and the rows of one source to a file that only its owner can read, and adds an entry to the log. The file
/// is not encrypted. It appears complete or not at all. For another format than JSON, writes a folder as a restore does.
pub fn to_file(
    session: &Session,
    options: &Options,
    file: &FileOptions,
    on_event: OnEvent<'_>,
) -> Result<FileReport, Error> {
    let path =
        (file.output.as_deref()).ok_or_else(|| Error::usage("`--format` needs `--output FILE`"))?;
    let mut options = options.clone();
    options.tenant.is_for_file = true;
    options.check()?;
    options.check_for_file()?;
    options.warn_of_passwords(session)?;
    let format = file.format.and_then(FileFormat::of_tables);
    session.logged(|| {
        let home = options.begin_plain_export(session, path, format)?;
        let report = match format {
            Some(format) => {
                options.write_folder(session, home.as_ref(), (path, format), on_event)?
            }
            None => options.write_file(session, home.as_ref(), path, on_event)?,
        };
        if !options.dry_run {
            warn_of_plaintext(session, path, home.is_some())?;
        }
        Ok(report)
    })
}

impl Options {
    /// Refuses the options that only a snapshot can have.
    fn check_for_file(&self) -> Result<(), InvalidOption> {
        let (keys, once, tenant) = (&self.encryption, &self.one_time, &self.tenant);
        let usual = Self::default();
        let of_snapshots = [
            ("car", self.car.is_some()),
            ("to", !keys.to.is_empty()),
            ("passphrase", keys.passphrase),
            ("passphrase-file", keys.passphrase_file.is_some()),
            ("mode", keys.mode != usual.encryption.mode),
            ("post-quantum", keys.post_quantum),
            ("tag", !keys.tags.is_empty()),
            ("pad", self.pad),
            // Callers may spell out the default of earlier releases.
            ("level", ![usual.level, 3].contains(&self.level)),
            ("backend", self.backend.backend != usual.backend.backend),
            ("pin-service", self.service.pin_service.is_some()),
            ("new-keys", once.new_keys),
            ("purge-deleted", once.purge_deleted.is_some()),
            ("each-tenant", tenant.each_tenant.is_some()),
            ("draft", tenant.draft),
            ("files", !tenant.files.is_empty()),
            ("shared-files", !tenant.shared_files.is_empty()),
        ];
        (of_snapshots.into_iter()).try_for_each(|other| conflict(("output", true), other))?;
        let (whole, tables) = (
            ("from", self.whole_snapshot().is_some()),
            self.selection.tables(),
        );
        conflict(whole, ("table", !tables.only.is_empty()))?;
        conflict(whole, ("exclude-table", !tables.without.is_empty()))?;
        conflict(whole, ("map", tenant.rows.map.is_some()))?;
        conflict(whole, ("foreign-rows", tenant.rows.foreign_rows.is_some()))
    }

    /// Checks the source, and begins the entry of the log. Returns the home, if there is one.
    fn begin_plain_export(
        &self,
        session: &Session,
        path: &Path,
        format: Option<TableFormat>,
    ) -> Result<Option<Home>, Error> {
        if path.to_string_lossy().starts_with("s3://") {
            return Err(Error::usage("`--output` cannot write to a bucket")
                .with_hint("write a local file and upload it, or pipe JSON from `--output -`"));
        }
        self.check_only_source()?;
        self.check_selection()?;
        let home = session.open_home_if_any()?;
        if let Some(home) = home.as_ref().filter(|_| !self.dry_run) {
            self.begin_log_entry(session, home)?;
            session.log_entry.add_holder_path(path);
            session
                .log_entry
                .add_detail("format", format.map_or("json", TableFormat::name));
            tlog::check_disk_space(home)?;
        }
        Ok(home)
    }

    /// Reports the dialect and the warnings of a source that has been read.
    pub(super) fn report_source(
        &self,
        session: &Session,
        source: &SourceMeta,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        (self.csv).report(session, &mut |found| on_event(Event::Dialect(found)))?;
        if !self.tenant.has_tenant() {
            crate::omissions::warn_of_losses(session, &source.omissions)?;
        }
        (source.warnings.iter())
            .try_for_each(|warning| session.warn(warning.kind.code(), Printable(warning)))
    }

    fn write_file(
        &self,
        session: &Session,
        home: Option<&Home>,
        path: &Path,
        on_event: OnEvent<'_>,
    ) -> Result<FileReport, Error> {
        let (started, is_piped) = (Instant::now(), path == Path::new("-"));
        let mut file = (!is_piped).then(|| OutputFile::create(path)).transpose()?;
        let origin = self.origin(session, home);
        let written = self.with_only_source(session, home, on_event, |source, engine| {
            let (mut sink, mut stdout) = (io::sink(), io::stdout());
            let out: &mut (dyn Write + Send) = match &mut file {
                _ if self.dry_run => &mut sink,
                Some(file) => file.writer(),
                None => &mut stdout,
            };
            let (progress, size) = (&session.progress, source.size_hint().unwrap_or(0));
            progress.bytes_total.store(size, Ordering::Relaxed);
            let _step = session.step("exporting");
            document::write(source, (engine, &origin), out, progress)?.map_err(|cause| {
                match is_piped {
                    true => Error::from(cause),
                    false => cannot_write(path, &cause),
                }
            })
        })?;
        self.report_source(session, &written.source, on_event)?;
        let rows = written.tables.iter().map(|(_, rows)| rows).sum();
        if !self.dry_run {
            file.as_mut().map(OutputFile::sync).transpose()?;
            let counts = ExportReport {
                bytes: written.bytes,
                streams: written.streams,
                rows,
                ..ExportReport::default()
            };
            report::add_to_log(session, &counts, &raw_cid(&written.id));
            // Record before publishing: an export that cannot be recorded must leave no file.
            session.log_entry.record_before_publishing()?;
            file.map(OutputFile::publish).transpose()?;
        }
        Ok(FileReport {
            path: path.display().to_string(),
            id: (!self.dry_run).then(|| raw_cid(&written.id).to_string()),
            tables: written.tables.len() as u64,
            rows,
            bytes: written.bytes,
            seconds: started.elapsed().as_secs_f64(),
        })
    }

    fn check_only_source(&self) -> Result<(), Error> {
        match &self.sources[..] {
            [] => Ok(()),
            [source] if connectors::has_prefix(source) => Ok(()),
            [_] => Err(no_tables()),
            several => Err(Error::usage(format!(
                "`--output` takes one source, and not {}",
                several.len()
            ))
            .with_hint("export each database to a file of its own")),
        }
    }

    /// Returns the snapshot of `--from`, if all rows of its database are exported.
    fn whole_snapshot(&self) -> Option<&SnapshotInput> {
        self.tenant
            .from
            .as_ref()
            .filter(|_| !self.tenant.has_tenant())
    }

    /// Opens the source, and calls `write` with it and its engine.
    pub(super) fn with_only_source<T>(
        &self,
        session: &Session,
        home: Option<&Home>,
        on_event: OnEvent<'_>,
        write: impl FnOnce(&mut dyn Source, &Engine) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let (tenant, options) = (&self.tenant, self.source_options(session, home)?);
        if let Some(input) = self.whole_snapshot() {
            let keys = KeyOptions::with_identities(&tenant.identities);
            let erasures = tenant.erasures.load(session, &keys)?;
            return session.with_stored_source(
                input,
                &tenant.source_names,
                &keys,
                |blocks, snapshot, index| {
                    erasures.apply_to_origin(session, blocks, snapshot, index)?;
                    let progress = session.progress.uncounted();
                    let mut source = StoredSource {
                        blocks,
                        snapshot,
                        index,
                        progress,
                    };
                    write(&mut source, &snapshot.manifest.sources[index].engine)
                },
            );
        }
        if !tenant.has_tenant() {
            return self.with_sources(session, home, |mut opened, _| {
                let engine = connectors::engine_of(&self.sources[0])
                    .filter(|engine| !connectors::is_tree(engine));
                write(&mut *opened.sources[0], &engine.ok_or_else(no_tables)?)
            });
        }
        tenant.add_to_log(session);
        tenant.with_database(session, &self.sources, &options, |mut database, _| {
            let engine = database.description().source.engine.clone();
            let mut request =
                tenant.mapped_request(session, &mut *database, &options, Occasion::dry(&[]))?;
            request.reads_all = self.dry_run;
            let OpenSources {
                mut sources,
                counts,
                owners,
            } = tenant.select(session, database, request, &[])?;
            if self.dry_run {
                on_event(Event::Tables(&counts))?;
                on_event(Event::Owners(&owners))?;
            }
            write(&mut *sources[0], &engine)
        })
    }

    pub(super) fn origin(&self, session: &Session, home: Option<&Home>) -> Origin {
        let meta = self.encryption.snapshot(session, home);
        Origin {
            created: meta.created,
            node: meta.node,
            session: meta.session,
            program: meta.program,
        }
    }
}

fn no_tables() -> Error {
    Error::usage("cannot export to `--output`: the source has no tables").with_hint(
        "name a database as postgres://…, mysql://… or sqlite:PATH, or a table as csv:FILE, jsonl:FILE or json:FILE",
    )
}

fn warn_of_plaintext(session: &Session, path: &Path, is_logged: bool) -> Result<(), Error> {
    let name = match path == Path::new("-") {
        true => "the output".into(),
        false => path.to_string_lossy(),
    };
    let text = format!(
        "{} is not encrypted: everybody who gets it can read its rows",
        Printable(&name)
    );
    session.warn("not-encrypted", text)?;
    match is_logged {
        true => Ok(()),
        false => session.warn(
            "not-logged",
            "no log has this export, because there is no home; `souverain init` creates one",
        ),
    }
}
