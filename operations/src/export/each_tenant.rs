//! Reads a database once, and exports the share of each tenant into the home of that tenant.

use std::ffi::OsString;

use cid::Cid;
use connectors::SourceOptions;
use delivery::{Contents, Table, account::Selection, homes};
use privacy::{
    map::Map,
    subject::Reach,
    subset::Request,
    tenant::{self, Division, EachTenant, ExportableTable, FileClaims, TenantSource, Tree},
};
use protocol::{log::entry::Action, manifest::WarningKind};
use snapshot::{home::Home, location, source::Source};
use store::Store;
use tables::database::Database;

use super::{
    ExportReport, ForeignRowsAction, KeyMode, Options, RowOptions, TenantOptions,
    binding::Bindings,
    databases::Databases,
    gaps::{self, Folders, MissingFiles},
    one_time::AcceptedLosses,
    report,
    spared::Newest,
    tenant::OpenSources,
    uploads::Present,
};
use crate::{
    Error, Session, omissions,
    pin::KuboOptions,
    settings::{InvalidOption, conflict},
    text::Printable,
};

/// Stands for the id in a draft while no tenant is hosted.
const ANY_ID: &str = "ID";

/// Database whose rows are assigned to tenants. Several threads can export from it.
pub(crate) struct Divided<'a> {
    /// Options of the export of one tenant.
    options: Options,
    accepted_losses: AcceptedLosses,
    ids: &'a [String],
    bindings: &'a Bindings,
    shares: Shares<'a>,
    trees: &'a [Tree<'a>],
    claims: FileClaims,
    source_options: &'a SourceOptions,
    /// Snapshot of another node that the rows come from. An import must not trust the new snapshots more than that one.
    foreign: Vec<Cid>,
}

enum Shares<'a> {
    Rows(Box<Division<'a>>),
    Databases(Databases),
}

/// Snapshot of one tenant.
pub(crate) struct TenantExport {
    pub(crate) report: ExportReport,
    pub(crate) contents: Contents,
    pub(crate) selection: Selection,
    pub(crate) reach: Reach,
    pub(crate) has_files: bool,
    pub(crate) missing_files: MissingFiles,
}

impl Options {
    /// Refuses options that contradict a snapshot for the keys and the home of each tenant.
    pub(super) fn check_each_tenant(&self) -> Result<(), InvalidOption> {
        let each = ("each-tenant", self.tenant.each_tenant.is_some());
        let encryption = &self.encryption;
        let others = [
            ("car", self.car.is_some()),
            ("to", !encryption.to.is_empty()),
            ("passphrase", encryption.passphrase),
            ("passphrase-file", encryption.passphrase_file.is_some()),
            ("mode erasable", encryption.mode == KeyMode::Erasable),
            (
                "backend",
                self.backend.backend != KuboOptions::default().backend,
            ),
            ("pin-service", self.service.pin_service.is_some()),
        ];
        others.into_iter().try_for_each(|other| {
            conflict(each, other).map_err(|error| {
                error.with_hint("each tenant gets its snapshot in its own home, for its own keys")
            })
        })
    }

    /// Returns the options and the sources with the first hosted tenant in place of `each-tenant`.
    pub(super) fn of_first_tenant(
        &self,
        session: &Session,
    ) -> Result<(TenantOptions, Vec<OsString>), Error> {
        if self.tenant.each_tenant.is_none() {
            return Ok((self.tenant.clone(), self.sources.clone()));
        }
        let example = self.example(&self.tenant.known_ids(session)?)?;
        let any = (!self.tenant.each().is_schema()).then(|| ANY_ID.to_owned());
        let id = example.id.or(any).ok_or_else(|| {
            Error::usage("cannot draft a map: no tenant has an id")
                .with_hint("add one with `souverain tenant add NAME --id VALUE`, or name one with `--tenant-schema NAME`")
        })?;
        Ok((self.tenant.of_tenant(&id)?, example.sources))
    }

    /// Returns the tables that tenants can get, without reading rows.
    pub(crate) fn exportable_tables(
        &self,
        session: &Session,
        home: &Home,
    ) -> Result<Vec<ExportableTable>, Error> {
        let (tenant, options) = (&self.tenant, self.source_options(session, Some(home))?);
        let example = self.example(&tenant.hosted_ids(home)?)?;
        tenant.with_database_and_trees(session, &example.sources, &options, |database, _| {
            let (request, _) = tenant.request(session, &*database, &options)?;
            let (each, progress) = (tenant.each(), &session.progress);
            Ok(tenant::describe(
                database,
                request,
                each,
                example.id.as_deref(),
                progress,
            )?)
        })
    }

    /// Reads the database for the tenants with these ids, and calls `f` with it. Begins the entry in the operator's log.
    pub(crate) fn with_divided<T>(
        &self,
        session: &Session,
        home: &Home,
        ids: &[String],
        f: impl FnOnce(&Divided<'_>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.check_selection()?;
        let (tenant, source_options) = (&self.tenant, &self.source_options(session, Some(home))?);
        if !self.dry_run {
            let entry = &session.log_entry;
            entry.begin(home, Action::EXPORT_TENANTS)?;
            entry.add_detail("each-tenant", &tenant.each().to_string());
            for source in &self.sources {
                entry.add_detail("source", &location::redact(&source.to_string_lossy()));
            }
        }
        let bindings = &Bindings::read(session, home, self)?;
        let example = self.example(ids);
        // No database of a tenant has opened, but the server may say that they are gone.
        if example.is_err()
            && let Ok((name, census)) = self.census(session, ids, None)
        {
            ids.iter()
                .try_for_each(|id| bindings.compare(&name, &census, Some(id)))?;
        }
        let example = example?;
        let sources = &example.sources;
        tenant.with_database_and_trees(session, sources, source_options, |mut database, trees| {
            let (request, _) = tenant.request(session, &*database, source_options)?;
            let of_any = tenant.each().request(request.clone(), "");
            let mut claims = tenant.file_claims(session, &of_any)?;
            super::tenant_files::skip_dropped(session, &mut claims, &*database, &of_any)?;
            if let Some(pattern) = &example.pattern {
                let mut hosted = tenant.hosted_ids(home)?;
                hosted.extend(Vec::from_iter(hosted.iter().map(|id| pattern.name(id))));
                claims.assume(&hosted);
            } else {
                let known = bindings.known_column();
                let (name, census) =
                    tenant.census(session, &mut *database, &request, &bindings.ids(), known)?;
                bindings.compare(&name, &census, None)?;
                bindings.first_doubts(&name, &census).report(session)?;
                claims.read(&mut *database, &of_any, trees, &session.progress)?;
            }
            let shares = match example.pattern {
                None => Shares::Rows(Box::new(tenant.divide(
                    session,
                    database,
                    Request {
                        reads_all: self.dry_run,
                        ..request
                    },
                    ids,
                )?)),
                Some(pattern) => {
                    let (each, name) = (tenant.each(), example.id.as_deref());
                    let tables =
                        tenant::describe(database, request, each, name, &session.progress)?;
                    Shares::Databases(self.databases(
                        session,
                        pattern,
                        ids,
                        source_options,
                        tables,
                    )?)
                }
            };
            let mut options = self.clone();
            // The tenant decides what it deletes, and its own node warns of it.
            options.one_time.accept_smaller = true;
            let foreign = session.log_entry.subjects();
            f(&Divided {
                options,
                accepted_losses: self.one_time.accepted_losses(),
                ids,
                bindings,
                shares,
                trees,
                claims,
                source_options,
                foreign,
            })
        })
    }
}

impl TenantOptions {
    pub(super) fn each(&self) -> &EachTenant {
        (self.each_tenant.as_ref()).expect("the caller has checked the options")
    }

    fn divide<'a>(
        &self,
        session: &Session,
        database: Box<dyn Database + 'a>,
        request: Request,
        ids: &[String],
    ) -> Result<Division<'a>, Error> {
        let bar = session.step("selecting rows");
        let division = Division::read(database, request, self.each(), ids, &session.progress)?;
        drop(bar);
        session.progress.reset();
        if let Some(map) = self.rows.map_file() {
            super::last_round::refuse_emptied_map(
                &session.home()?,
                &self.plan,
                map,
                &division.exportable(),
            )?;
        }
        for warning in division.warnings() {
            session.warn(warning.kind.code(), Printable(&warning))?;
        }
        (division.cautions().iter())
            .try_for_each(|text| session.caution("tenant", Printable(text)))?;
        Ok(division)
    }

    pub(super) fn hosted_ids(&self, home: &Home) -> Result<Vec<String>, Error> {
        let Some(directory) = homes::directory(home.path(), self.tenants.as_deref())? else {
            return Ok(Vec::new());
        };
        let hosted = homes::list(&directory)?.into_iter();
        Ok(hosted.filter_map(|hosted| hosted.state.ok()?.id).collect())
    }

    /// Returns the hosted ids, or none if the home or the directory of the tenants does not exist yet.
    pub(super) fn known_ids(&self, session: &Session) -> Result<Vec<String>, Error> {
        match session.open_home_if_any()? {
            Some(home)
                if homes::directory(home.path(), self.tenants.as_deref())?
                    .is_some_and(|path| path.exists()) =>
            {
                self.hosted_ids(&home)
            }
            _ => Ok(Vec::new()),
        }
    }

    /// Returns the options with one tenant in place of `each-tenant`.
    fn of_tenant(&self, id: &str) -> Result<Self, Error> {
        let request = self
            .each()
            .request(RowOptions::default().request(Map::default())?, id);
        let mut options = self.clone();
        options.each_tenant = None;
        (options.rows.tenant, options.rows.tenant_schema) = (request.tenant, request.tenant_schema);
        Ok(options)
    }
}

impl Divided<'_> {
    pub(crate) fn owner_counts(&self) -> &[super::OwnerCount] {
        match &self.shares {
            Shares::Rows(division) => division.owner_counts(),
            Shares::Databases(_) => &[],
        }
    }

    pub(crate) fn exportable(&self) -> Vec<ExportableTable> {
        match &self.shares {
            Shares::Rows(division) => division.exportable(),
            Shares::Databases(databases) => databases.exportable.clone(),
        }
    }

    /// Returns the warnings about the open decisions that concern all tenants.
    pub(crate) fn undecided(&self) -> Vec<String> {
        let Shares::Rows(division) = &self.shares else {
            return Vec::new();
        };
        division
            .warnings()
            .iter()
            .filter(|warning| warning.kind == WarningKind::Undecided)
            .map(|warning| Printable(warning).to_string())
            .collect()
    }

    /// Exports the share of the tenant at a position among the ids. `session` and `home` are those of the tenant.
    pub(crate) fn export(
        &self,
        plan: &str,
        position: usize,
        session: &Session,
        home: &Home,
    ) -> Result<(Store, TenantExport), Error> {
        let (options, entry) = (&self.options, &session.log_entry);
        if !options.dry_run {
            options.begin_log_entry(session, home)?;
            self.foreign.iter().for_each(|root| entry.add_subject(root));
            options
                .tenant
                .of_tenant(&self.ids[position])?
                .add_to_log(session);
        }
        let recipients = options.encryption.recipients(session, Some(home))?;
        let mut source = self.select(position, session, home)?;
        let mut files = source.select_files(self.trees, &self.claims)?;
        session.progress.reset();
        let has_files = !files.sources.is_empty() || files.withheld > 0;
        let found = std::mem::take(&mut files.folders);
        let folders = Folders::compare(home, plan, &found);
        let mut lost = folders.lost();
        let withheld = files.withheld;
        folders.record(&mut source);
        if withheld > 0 {
            source.record_gap(connectors::gaps::withheld_files());
        }
        gaps::record_hidden(session, &mut source);
        // The state of each tenant then names the privilege.
        if let (Shares::Rows(_), Some(hidden)) = (&self.shares, gaps::hidden_objects(&source)) {
            session.warn(hidden.kind.code(), Printable(&hidden))?;
        }
        let files = super::tenant_files::undisputed(session, files)?;
        for warning in source.warnings() {
            session.warn(warning.kind.code(), Printable(&warning))?;
        }
        (source.cautions().iter())
            .try_for_each(|text| session.caution("tenant", Printable(text)))?;
        // Unlike the counts for the operator, these tables name no schema or partition of others.
        let mut contents = Contents::default();
        for table in source.tables() {
            let (name, rows) = (table.name, table.rows);
            match table.is_withheld {
                true => contents.withheld.push(name),
                false => contents.tables.push(Table { name, rows }),
            }
        }
        contents.omissions.extend(
            source
                .records()
                .iter()
                .filter_map(|record| omissions::for_contents(record)),
        );
        entry.add_tables(
            contents
                .tables
                .iter()
                .map(|table| (&*table.name, table.rows)),
        );
        let selection = Selection {
            database: source.database_name(),
            tenant: source.name(),
        };
        let foreign_rows = options.tenant.rows.foreign_rows;
        let reach = Reach {
            has_foreign_rows: matches!(foreign_rows, Some(ForeignRowsAction::Include)),
            shared: source.shared_tables(),
            ..Reach::of_omissions(source.omissions())
        };
        let source: Box<dyn Source> = Box::new(source);
        let sources = OpenSources {
            sources: [source].into_iter().chain(files).collect(),
            counts: Vec::new(),
            owners: Vec::new(),
        };
        let (store, report) =
            options.to_store(session, home, &recipients, sources, &mut |_| Ok(()))?;
        let mut missing_files = MissingFiles::default();
        if let (Some(root), false) = (report.root, options.dry_run) {
            report::add_to_log(session, &report, &root);
            entry.record_success()?;
            options.one_time.record_accepted(&store, &root)?;
            let newest = Newest {
                plan,
                root,
                files: Present::new(found.values()),
                former_samples: &folders.former_samples,
                accepts_losses: self.accepted_losses != AcceptedLosses::None,
            };
            let spared = newest.spare(session, home, &store)?;
            folders.keep()?;
            missing_files = folders.warn_of_unaccepted(
                session,
                &store,
                plan,
                withheld,
                self.accepted_losses,
            )?;
            // After the loss of a whole folder, all deliveries stay.
            for text in spared.iter().filter(|_| !missing_files.has_any) {
                session.caution("smaller", text)?;
            }
            if lost.is_empty() && !self.trees.is_empty() {
                lost = gaps::lost_sources(&store, &root)?;
            }
        }
        for name in &lost {
            let text = format!(
                "all its files in {name}, or nearly all, are gone or empty since its last delivery; find out whether they were lost"
            );
            session.caution("smaller", Printable(&text))?;
        }
        for text in &report.shrinkage {
            session.caution("smaller", Printable(text))?;
        }
        Ok((
            store,
            TenantExport {
                report,
                contents,
                selection,
                reach,
                has_files,
                missing_files,
            },
        ))
    }

    /// Returns true if the tenant at a position has lost its row.
    pub(crate) fn is_stopped(&self, position: usize) -> bool {
        self.bindings.is_stopped(&self.ids[position])
    }

    fn select(
        &self,
        position: usize,
        session: &Session,
        home: &Home,
    ) -> Result<TenantSource<'_>, Error> {
        match &self.shares {
            Shares::Rows(division) => {
                let id = &self.ids[position];
                self.bindings.admit(home, id)?;
                let source = division.select(position, &session.progress);
                source.map_err(|error| self.bindings.explain(id, error.into()))
            }
            Shares::Databases(databases) => {
                databases.select(session, home, self.bindings, self.ids, position)
            }
        }
    }

    /// Warns of patterns that had no effect for any tenant. Call this after all of them were exported.
    pub(crate) fn warn_of_unused(&self, session: &Session, has_files: bool) -> Result<(), Error> {
        if !has_files && self.claims.expects_files() {
            session.warn("unused-pattern", super::tenant_files::NO_FILES)?;
        }
        (self.options.selection).warn_of_unused(session, &self.source_options.files.exclude)
    }
}
