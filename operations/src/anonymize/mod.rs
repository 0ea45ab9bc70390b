//! `souverain anonymize`: makes a snapshot in which rules have replaced the personal data.

use std::{
    ffi::OsString,
    io::{self, Write},
    path::{Path, PathBuf},
};

use cid::Cid;
use connectors::{SourceOptions, database::Database, files::source::StoredTree};
use operations::{Error, input::KeyOptions, output_file::OutputFile, text::Printable};
use privacy::{
    anonymize::{MaskedSource, Plan},
    domain::DomainKey,
    draft::draft,
    map::Map,
    report::Report,
    rules::Rules,
    subject::StoredMap,
    subset::{Filter, Request},
};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{
    catalog,
    export::{self, Destination, ExportOptions},
    home::{ClassSecrets, Home},
    keys::{RecipientSet, keyring::Keyring},
    location,
    name::Name,
};
use store::Store;

use super::options::{CsvArgs, EncryptionOptions, ErasureOptions, RowOptions};
use crate::context::Context;

/// Make a snapshot of a database with its personal data masked, and print its CID
///
/// Every column needs a rule: start with --draft, and check the result. The command searches the copy for the identifiers of
/// the original, and makes no snapshot if it finds one (exit code 3). docs/anonymize.md describes the rules.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain anonymize postgres://backup@db/shop --draft > rules.toml\n  \
    souverain anonymize postgres://backup@db/shop --rules rules.toml --report risk.html\n  \
    souverain anonymize nightly --rules rules.toml --tenant tenant_id=42 --ephemeral --to age1…")]
pub(crate) struct Args {
    /// Database as for `souverain export` (postgres://…, sqlite:, csv:, jsonl: or json:), a snapshot, or a CAR file
    #[arg(value_name = "SOURCE|CID")]
    input: OsString,
    /// Apply the rules in this TOML file
    #[arg(long, value_name = "FILE", required_unless_present = "draft")]
    rules: Option<PathBuf>,
    /// Print proposed rules, each with its reason
    #[arg(long, conflicts_with_all = ["rules", "domain", "ephemeral", "reports", "dry_run", "filters"])]
    draft: bool,
    /// Derive the pseudonyms from the key of this domain, which stays in the home [default: that of the rules, or `default`]
    #[arg(long, value_name = "NAME")]
    domain: Option<Name>,
    /// Derive the pseudonyms from a key that is never stored
    #[arg(long, conflicts_with = "domain")]
    ephemeral: bool,
    /// Write the risk report to this new file, as .html, .json or .txt; can be repeated [default: text on standard error]
    #[arg(long = "report", value_name = "FILE")]
    reports: Vec<PathBuf>,
    /// Run all checks and report the risks, but store neither a snapshot nor a key
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    encryption: EncryptionOptions,
    /// Decrypt the snapshot with the identities in this file, in addition to the home's own; can be repeated
    #[arg(long = "identity", short = 'i', value_name = "FILE")]
    identities: Vec<PathBuf>,
    #[command(flatten)]
    erasures: ErasureOptions,
    #[command(flatten, next_help_heading = "Selection")]
    rows: RowOptions,
    /// Leave out the rows of a table that do not match a condition, with their children; can be repeated
    #[arg(long = "where", value_name = "TABLE=SQL")]
    filters: Vec<Filter>,
    /// Leave out the rows of tables that match this pattern; can be repeated
    #[arg(long = "exclude-table", value_name = "PATTERN")]
    exclude_tables: Vec<String>,
    /// Read only this source of the snapshot (see `souverain show`); can be repeated
    #[arg(long = "source", value_name = "NAME")]
    source_names: Vec<String>,
    #[command(flatten)]
    csv: CsvArgs,
}

#[derive(Serialize)]
struct Draft<'a> {
    rules: &'a str,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        self.csv.check_input(&self.input)?;
        let request = self.rows.request(Map {
            exclude: self.exclude_tables.clone(),
            ..Map::default()
        })?;
        let Some(path) = &self.rules else {
            return self.draft(context, request.map);
        };
        let rules = Rules::read(path)?;
        let files = self
            .reports
            .iter()
            .map(|path| ReportFile::create(path))
            .collect::<Result<Vec<_>, _>>()?;
        let report = self.anonymize(
            context,
            rules,
            Request {
                filters: self.filters.clone(),
                ..request
            },
        )?;
        let printed = match &report.cid {
            Some(cid) => context.ui.print_result("anonymized", &report, cid),
            None => context
                .ui
                .print_result("dry_run", &report, report.to_text().trim_end()),
        };
        let short: u64 = report.leak_check.too_short.values().sum();
        context.log_entry.add_counts(&report.tables);
        context.log_entry.add_detail(
            "leak-check",
            &format!(
                "found none of {} identifiers; too short to search for: {short}",
                report.leak_check.identifiers
            ),
        );
        context.log_entry.record_printed(printed)?;
        for (column, count) in &report.other_addresses {
            context.ui.warn(format!(
                "e-mail addresses that stay in {}: {count}",
                Printable(column)
            ))?;
        }
        if !self.dry_run {
            context.note(
                if files.is_empty() {
                    report.to_text()
                } else {
                    report.verdict()
                }
                .trim_end(),
            );
        }
        files.into_iter().try_for_each(|file| file.write(&report))
    }

    fn draft(&self, context: &Context, given: Map) -> Result<(), Error> {
        let home = context.open_home_if_any()?;
        let made = self.with_database(context, |database, trees| {
            let mut map = Map::default();
            if let Some(home) = &home
                && let Some(stored) = StoredMap::find(home, &database.description().identity)?
            {
                // Tenants get no rows of its excluded tables, but a copy needs them.
                map.extend(Map {
                    exclude: Vec::new(),
                    ..stored.map
                });
            }
            map.extend(given);
            let _bar = context.step("reading");
            Ok(draft(database, !trees.is_empty(), map, &context.progress)?)
        })?;
        for warning in &made.warnings {
            let warning = Printable(warning);
            context.ui.warn(format!(
                "no rule can prevent this, so the draft will fail: {warning}"
            ))?;
        }
        let rules = &made.rules;
        context
            .ui
            .print_result("draft", &Draft { rules }, rules.trim_end())
    }

    fn with_database<T>(
        &self,
        context: &Context,
        f: impl for<'a> FnOnce(Box<dyn Database + 'a>, Vec<StoredTree<'a>>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let text = self.input.to_string_lossy();
        if connectors::has_prefix(&self.input) || location::may_hold_password(&text) {
            self.erasures.refuse()?;
            context.warn_of_password(&text)?;
            context
                .log_entry
                .add_detail("source", &location::redact(&text));
            let options = SourceOptions {
                csv: self.csv.options(),
                csv_findings: self.csv.findings.clone(),
                ..SourceOptions::default()
            };
            let mut database = connectors::open_database_with(&self.input, &options)?;
            self.csv.require_real_header(&*database)?;
            self.csv.require_real_names(&mut *database)?;
            self.csv.report(context)?;
            return f(database, Vec::new());
        }
        let (mut is_open, keys) = (false, KeyOptions::with_identities(&self.identities));
        let erasures = self.erasures.load(context, &keys)?;
        let result = context.with_stored_database(
            &text.parse().map_err(Error::usage)?,
            &self.source_names,
            &keys,
            |blocks, snapshot, source| erasures.apply_to_origin(context, blocks, snapshot, source),
            |mut database, trees| {
                is_open = true;
                self.csv.require_real_names(&mut *database)?;
                f(database, trees)
            },
        );
        let is_other_file = !is_open && Path::new(&self.input).exists() && !text.ends_with(".car");
        result.map_err(|error| {
            if is_other_file {
                error.with_hint("name a database with its prefix, such as sqlite:PATH or csv:PATH")
            } else {
                error
            }
        })
    }

    fn anonymize(
        &self,
        context: &Context,
        rules: Rules,
        request: Request,
    ) -> Result<Report, Error> {
        let in_rules = rules.domain.as_deref().unwrap_or("default").parse::<Name>();
        let domain =
            self.domain.clone().map_or(in_rules, Ok).map_err(|error| {
                Error::usage("the rules have an invalid `domain`").with_hint(error)
            })?;
        let home = context.open_home()?;
        if !self.dry_run {
            context.log_entry.begin(&home, Action::ANONYMIZE)?;
            context.log_entry.add_detail("rules", &rules.hash);
        }
        let recipients = self.encryption.recipients(context, Some(&home))?;
        self.with_database(context, |database, trees| {
            let mut plan = Plan::new(database, trees, rules, request, &context.progress)?;
            plan.kept_identifiers()?
                .iter()
                .try_for_each(|warning| context.ui.warn(Printable(warning)))?;
            let key = self.key(
                context,
                Some(domain).filter(|_| plan.needs_key() && !self.ephemeral),
            )?;
            let bar = context.step("reading");
            let mut source = plan.prepare(&key)?;
            drop(bar);
            source
                .warnings()
                .iter()
                .try_for_each(|warning| context.ui.warn(Printable(warning)))?;
            (source.cautions().iter()).try_for_each(|text| context.ui.caution(Printable(text)))?;
            let root = self.export(context, &home, &recipients, &mut source)?;
            root.iter()
                .for_each(|root| context.log_entry.add_subject(root));
            Ok(Report {
                cid: root.map(|root| root.to_string()),
                ..source.into_report()
            })
        })
    }

    fn open_store(&self, context: &Context) -> Result<Store, Error> {
        match self.dry_run {
            true => context.open_store_to_read("anonymize"),
            false => context.open_store_to_write("anonymize"),
        }
    }

    fn key(&self, context: &Context, domain: Option<Name>) -> Result<DomainKey, Error> {
        context.log_entry.add_detail(
            "domain",
            domain.as_ref().map_or("(no stored key)", Name::as_str),
        );
        let mut key = DomainKey::generate(domain.clone())?;
        match domain {
            Some(_) if self.dry_run => drop(key.load(&self.open_store(context)?)?),
            Some(name) if key.load_or_store(&self.open_store(context)?)? => {
                context.note(format!("created a new key for the pseudonym domain {name}"))
            }
            _ => {}
        }
        Ok(key)
    }

    /// Encrypts the copy with new keys and random secrets, so that it shares nothing with any other snapshot.
    fn export(
        &self,
        context: &Context,
        home: &Home,
        recipients: &RecipientSet,
        source: &mut MaskedSource<'_>,
    ) -> Result<Option<Cid>, Error> {
        let (store, sources, mode) = (
            self.open_store(context)?,
            source.sources(),
            self.encryption.mode(),
        );
        let (keyring, destination) = match self.dry_run {
            true => (Keyring::dry_run(&store), Destination::DryRun(None)),
            false => {
                sources.iter().try_for_each(|source| {
                    catalog::record_source(&store, &source.part_identity())
                })?;
                (Keyring::new(&store), Destination::Store(&store))
            }
        };
        let keys = keyring.for_export(
            mode,
            self.encryption.kind(recipients),
            recipients,
            None,
            &export::key_sources(&store, &sources, mode)?,
            true,
        )?;
        context.progress.reset();
        let _bar = context.step("masking");
        // Pseudonyms are random, so a higher level gains little.
        let options = ExportOptions {
            level: 1,
            is_reusable: false,
            keeps_summary: context.ui.is_job(),
            ..ExportOptions::default()
        };
        let snapshot = self.encryption.snapshot(context, Some(home));
        Ok(export::export(
            sources,
            &keys,
            &ClassSecrets::generate()?,
            destination,
            snapshot,
            &options,
            &context.progress,
        )?
        .root)
    }
}

/// File for the report. It is created first, so that a wrong path fails before the work.
struct ReportFile {
    file: OutputFile,
    render: fn(&Report) -> io::Result<String>,
}

impl ReportFile {
    fn create(path: &Path) -> Result<Self, Error> {
        let render: fn(&Report) -> io::Result<String> =
            match path.extension().and_then(|ending| ending.to_str()) {
                Some("html") => |report| Ok(report.to_html()),
                Some("json") => |report| Ok(serde_json::to_string_pretty(report)? + "\n"),
                Some("txt") => |report| Ok(report.to_text()),
                _ => {
                    return Err(Error::usage(format!(
                        "cannot tell the format of the report {}",
                        path.display()
                    ))
                    .with_hint("end its name with .html, .json or .txt"));
                }
            };
        Ok(Self {
            file: OutputFile::create(path)?,
            render,
        })
    }

    fn write(mut self, report: &Report) -> Result<(), Error> {
        self.file
            .writer()
            .write_all((self.render)(report)?.as_bytes())?;
        self.file.publish()
    }
}
