//! Makes a snapshot in which rules have replaced the personal data.

mod report_file;

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
};

use cid::Cid;
use connectors::{AllEngines, SourceOptions, files::source::StoredTree};
use masking::{
    anonymize::{MaskedSource, Plan},
    domain::DomainKey,
    rules::Rules,
};
use owners::{
    map::Map,
    subset::{Filter, Request},
};
use persons::StoredMap;
use protocol::log::entry::Action;
use snapshot::{
    catalog,
    export::{self, Destination, ExportOptions},
    home::{ClassSecrets, Home},
    keys::{RecipientSet, keyring::Keyring},
    location,
    name::Name,
};
use store::Store;
use tables::database::Database;

use crate::{
    Error, Session,
    erasures::ErasureOptions,
    export::{DetectedDialect, DialectOptions, EncryptionOptions, RowOptions},
    input::KeyOptions,
    portal_zip, privacy_files,
    settings::{InvalidOption, conflict, required, text},
    text::Printable,
};

use self::report_file::ReportFile;
pub use masking::report::Report;

#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Options {
    /// Database as for `souverain export` (postgres://…, mysql://…, sqlite:, csv:, jsonl: or json:), a snapshot, or a CAR file
    #[arg(value_name = "SOURCE|CID")]
    #[serde(deserialize_with = "text::one")]
    pub input: OsString,
    /// Apply the rules in this TOML file
    #[arg(long, value_name = "FILE", required_unless_present = "draft")]
    pub rules: Option<PathBuf>,
    /// Print proposed rules, each with its reason
    #[arg(long, conflicts_with_all = ["rules", "domain", "ephemeral", "reports", "dry_run", "filters"])]
    pub draft: bool,
    /// Derive the pseudonyms from the key of this domain, which stays in the home [default: that of the rules, or `default`]
    #[arg(long, value_name = "NAME")]
    #[serde(deserialize_with = "text::option")]
    pub domain: Option<Name>,
    /// Derive the pseudonyms from a key that is never stored
    #[arg(long, conflicts_with = "domain")]
    pub ephemeral: bool,
    /// Write the risk report to this new file, as .html, .json or .txt; can be repeated [default: text on standard error]
    #[arg(long = "report", value_name = "FILE")]
    #[serde(rename = "report")]
    pub reports: Vec<PathBuf>,
    /// Run all checks and report the risks, but store neither a snapshot nor a key
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub encryption: EncryptionOptions,
    /// Decrypt the snapshot with the identities in this file, in addition to the home's own; can be repeated
    #[arg(long = "identity", short = 'i', value_name = "FILE")]
    #[serde(rename = "identity")]
    pub identities: Vec<PathBuf>,
    #[command(flatten)]
    pub erasures: ErasureOptions,
    #[command(flatten, next_help_heading = "Selection")]
    pub rows: RowOptions,
    /// Leave out the rows of a table that do not match a condition, with their children; can be repeated
    #[arg(long = "where", value_name = "TABLE=SQL")]
    #[serde(deserialize_with = "text::list", rename = "where")]
    pub filters: Vec<Filter>,
    /// Leave out the rows of tables that match this pattern; can be repeated
    #[arg(long = "exclude-table", value_name = "PATTERN")]
    #[serde(rename = "exclude-table")]
    pub exclude_tables: Vec<String>,
    /// Read only this source of the snapshot (see `souverain show`); can be repeated
    #[arg(long = "source", value_name = "NAME")]
    #[serde(rename = "source")]
    pub source_names: Vec<String>,
    #[command(flatten)]
    pub csv: DialectOptions,
}

/// Result that is known before [`run`] returns.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Event<'a> {
    /// A CSV file is read in another dialect than the default.
    Dialect(&'a DetectedDialect),
    /// The copy has passed the leak check and is complete, even if the log entry fails afterwards.
    Masked(&'a Report),
}

type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

/// Masks a database by the rules, searches the copy for identifiers, stores it as a snapshot, and adds an entry to the log.
pub fn run(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<Report, Error> {
    options.check()?;
    let request = options.request()?;
    let Some(path) = &options.rules else {
        return Err(Error::usage("cannot mask a database without rules"));
    };
    options
        .rows
        .admit(session, std::slice::from_ref(&options.input))?;
    let rules = Rules::read(path)?;
    let files = (options.reports.iter().map(|path| ReportFile::create(path)))
        .collect::<Result<Vec<_>, _>>()?;
    let report = session.logged(|| options.anonymize(session, rules, request, on_event))?;
    let printed = on_event(Event::Masked(&report));
    let short: u64 = report.leak_check.too_short.values().sum();
    session.log_entry.add_counts(&report.tables);
    session.log_entry.add_detail(
        "leak-check",
        &format!(
            "found none of {} identifiers; too short to search for: {short}",
            report.leak_check.identifiers
        ),
    );
    session.log_entry.record_printed(printed)?;
    for (column, count) in &report.other_addresses {
        let text = format!(
            "e-mail addresses that stay in {}: {count}",
            Printable(column)
        );
        session.warn("identifiers-kept", text)?;
    }
    if !options.dry_run {
        let text = match files.is_empty() {
            true => report.to_text(),
            false => report.verdict(),
        };
        session.note(text.trim_end());
    }
    files.into_iter().try_for_each(|file| file.write(&report))?;
    Ok(report)
}

/// Returns proposed rules, as TOML with the reason beside each line.
pub fn draft(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<String, Error> {
    let options = &Options {
        draft: true,
        ..options.clone()
    };
    options.check()?;
    let given = options.request()?.map;
    let home = session.open_home_if_any()?;
    let made = options.with_database(session, on_event, |database, trees| {
        let mut map = Map::default();
        if let Some(home) = &home
            && let Some(stored) =
                StoredMap::find(home, &AllEngines, &database.description().identity)?
        {
            // Tenants get no rows of its excluded tables, but a copy needs them.
            map.extend(Map {
                exclude: Vec::new(),
                ..stored.map
            });
        }
        map.extend(given);
        let _bar = session.step("reading");
        Ok(masking::draft::draft(
            database,
            !trees.is_empty(),
            map,
            &session.progress,
        )?)
    })?;
    for warning in &made.warnings {
        let warning = Printable(warning);
        session.warn(
            "draft",
            format!("no rule can prevent this, so the draft will fail: {warning}"),
        )?;
    }
    Ok(made.rules)
}

impl Options {
    /// Refuses what the command line refuses: values out of their range, and options that do not fit together.
    pub fn check(&self) -> Result<(), InvalidOption> {
        required("a source", !self.input.is_empty())?;
        required("'--rules'", self.rules.is_some() || self.draft)?;
        let (domain, ephemeral) = (
            ("domain", self.domain.is_some()),
            ("ephemeral", self.ephemeral),
        );
        for other in [
            ("rules", self.rules.is_some()),
            domain,
            ephemeral,
            ("report", !self.reports.is_empty()),
            ("dry-run", self.dry_run),
            ("where", !self.filters.is_empty()),
        ] {
            conflict(("draft", self.draft), other)?;
        }
        conflict(ephemeral, domain)?;
        self.encryption.check()?;
        self.erasures.check()?;
        self.rows.check()?;
        self.csv.check()
    }

    fn request(&self) -> Result<Request, Error> {
        self.csv.check_input(&self.input)?;
        let request = self.rows.request(Map {
            exclude: self.exclude_tables.clone(),
            ..Map::default()
        })?;
        Ok(Request {
            filters: self.filters.clone(),
            ..request
        })
    }

    fn with_database<T>(
        &self,
        session: &Session,
        on_event: OnEvent<'_>,
        f: impl for<'a> FnOnce(Box<dyn Database + 'a>, Vec<StoredTree<'a>>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let text = self.input.to_string_lossy();
        if connectors::has_prefix(&self.input) || location::may_hold_password(&text) {
            self.erasures.refuse()?;
            session.warn_of_password(&text)?;
            session
                .log_entry
                .add_detail("source", &location::redact(&text));
            let options = SourceOptions {
                csv: self.csv.options(),
                csv_findings: self.csv.findings.clone(),
                ..SourceOptions::default()
            };
            let mut database = connectors::open_database_with(&self.input, &options)?;
            if self.rows.has_tenant() {
                crate::export::binding::admit(session, &mut *database, &self.request()?)?;
            }
            self.csv.require_real_header(&*database)?;
            self.csv.require_real_names(&mut *database)?;
            self.csv
                .report(session, &mut |found| on_event(Event::Dialect(found)))?;
            return f(database, Vec::new());
        }
        let (mut is_open, keys) = (false, KeyOptions::with_identities(&self.identities));
        let erasures = self.erasures.load(session, &keys)?;
        let result = session.with_stored_database(
            &text.parse().map_err(Error::usage)?,
            &self.source_names,
            &keys,
            |blocks, snapshot, source| erasures.apply_to_origin(session, blocks, snapshot, source),
            |mut database, trees| {
                is_open = true;
                self.csv.require_real_names(&mut *database)?;
                f(database, trees)
            },
        );
        let is_other_file = !is_open
            && Path::new(&self.input).exists()
            && !text.ends_with(".car")
            && !portal_zip::is_zip(Path::new(&self.input));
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
        session: &Session,
        rules: Rules,
        request: Request,
        on_event: OnEvent<'_>,
    ) -> Result<Report, Error> {
        let in_rules = rules.domain.as_deref().unwrap_or("default").parse::<Name>();
        let domain =
            self.domain.clone().map_or(in_rules, Ok).map_err(|error| {
                Error::usage("the rules have an invalid `domain`").with_hint(error)
            })?;
        let home = session.open_home()?;
        if !self.dry_run {
            session.log_entry.begin(&home, Action::ANONYMIZE)?;
            session.log_entry.add_detail("rules", &rules.hash);
        }
        let recipients = self.encryption.recipients(session, Some(&home))?;
        self.with_database(session, on_event, |database, trees| {
            let trees = privacy_files::stored(trees, &SourceOptions::default());
            let mut plan = Plan::new(database, trees, rules, request, &session.progress)?;
            plan.kept_identifiers()?
                .iter()
                .try_for_each(|warning| session.warn("identifiers-kept", Printable(warning)))?;
            let key = self.key(
                session,
                Some(domain).filter(|_| plan.needs_key() && !self.ephemeral),
            )?;
            let bar = session.step("reading");
            let mut source = plan.prepare(&key)?;
            drop(bar);
            source
                .warnings()
                .iter()
                .try_for_each(|warning| session.warn(warning.kind.code(), Printable(warning)))?;
            (source.cautions().iter())
                .try_for_each(|text| session.caution("masking", Printable(text)))?;
            let root = self.export(session, &home, &recipients, &mut source)?;
            root.iter()
                .for_each(|root| session.log_entry.add_subject(root));
            Ok(Report {
                cid: root.map(|root| root.to_string()),
                ..source.into_report()
            })
        })
    }

    fn open_store(&self, session: &Session) -> Result<Store, Error> {
        match self.dry_run {
            true => session.open_store_to_read("anonymize"),
            false => session.open_store_to_write("anonymize"),
        }
    }

    fn key(&self, session: &Session, domain: Option<Name>) -> Result<DomainKey, Error> {
        session.log_entry.add_detail(
            "domain",
            domain.as_ref().map_or("(no stored key)", Name::as_str),
        );
        let mut key = DomainKey::generate(domain.clone())?;
        match domain {
            Some(_) if self.dry_run => drop(key.load(&self.open_store(session)?)?),
            Some(name) if key.load_or_store(&self.open_store(session)?)? => {
                session.note(format!("created a new key for the pseudonym domain {name}"))
            }
            _ => {}
        }
        Ok(key)
    }

    /// Encrypts the copy with new keys and random secrets, so that it shares nothing with any other snapshot.
    fn export(
        &self,
        session: &Session,
        home: &Home,
        recipients: &RecipientSet,
        source: &mut MaskedSource<'_>,
    ) -> Result<Option<Cid>, Error> {
        let (store, sources, mode) = (
            self.open_store(session)?,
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
        session.progress.reset();
        let _bar = session.step("masking");
        // Pseudonyms are random, so a higher level gains little.
        let options = ExportOptions {
            level: 1,
            is_reusable: false,
            keeps_summary: session.is_job(),
            ..ExportOptions::default()
        };
        let snapshot = self.encryption.snapshot(session, Some(home));
        Ok(export::export(
            sources,
            &keys,
            &ClassSecrets::generate()?,
            destination,
            snapshot,
            &options,
            &session.progress,
        )?
        .root)
    }
}
