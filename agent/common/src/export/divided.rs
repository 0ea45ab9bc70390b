//! Exports the share of each tenant into the home of that tenant.

use std::borrow::Cow;

use cid::Cid;
use connectors::SourceOptions;
use delivery::{Contents, OrphanCheck, Table, account::Selection};
use owners::tenant::{Division, ExportableTable, FileClaims, FileIndex, TenantSource, Tree};
use persons::Reach;
use protocol::manifest::{Omission, WarningKind};
use snapshot::{home::Home, source::Source};
use store::Store;

use super::{
    Content, Digest, ExportReport, ForeignRowsAction, Options, Tracking,
    binding::{Bindings, SampleMode, Succession, database_name},
    databases::Databases,
    gaps::{self, Folders, MissingFiles},
    one_time::AcceptedLosses,
    orphans, report,
    spared::Newest,
    strays::{Comparison, Findings, Losses},
    tenant::OpenSources,
    uploads::Present,
};
use crate::{Error, Session, text::Printable};

/// Database whose rows are assigned to tenants. Several threads can export from it.
pub struct Divided<'a> {
    /// Options of the export of one tenant.
    pub(super) options: Options,
    pub(super) accepted_losses: AcceptedLosses,
    /// Identity of the database, or of the one that stands for all.
    pub(super) identity: Vec<u8>,
    pub(super) ids: &'a [String],
    pub(super) bindings: &'a Bindings,
    pub(super) shares: Shares<'a>,
    pub(super) trees: &'a [Tree<'a>],
    pub(super) claims: FileClaims,
    pub(super) source_options: &'a SourceOptions,
    /// Snapshot of another node that the rows come from. An import must not trust the new snapshots more than that one.
    pub(super) foreign: Vec<Cid>,
    pub orphan_check: Option<OrphanCheck>,
    pub strays: Findings,
}

pub(super) enum Shares<'a> {
    Rows(Box<Division<'a>>),
    Databases(Databases),
}

/// Snapshot of one tenant.
pub struct TenantExport {
    pub report: ExportReport,
    pub(crate) contents: Contents,
    pub(crate) selection: Selection,
    pub(crate) reach: Reach,
    pub has_files: bool,
    pub missing_files: MissingFiles,
    /// True if it may have lost rows to an id that nobody has.
    pub has_strays: bool,
}

impl Divided<'_> {
    pub fn owner_counts(&self) -> &[super::OwnerCount] {
        match &self.shares {
            Shares::Rows(division) => division.owner_counts(),
            Shares::Databases(_) => &[],
        }
    }

    pub fn exportable(&self) -> Vec<ExportableTable> {
        match &self.shares {
            Shares::Rows(division) => division.exportable(),
            Shares::Databases(databases) => databases.exportable.clone(),
        }
    }

    /// Returns true if indexes have found the rows.
    pub fn is_excerpt(&self) -> bool {
        matches!(&self.shares, Shares::Rows(division) if !division.is_whole())
    }

    pub fn has_all_rows(&self) -> bool {
        matches!(&self.shares, Shares::Rows(division) if division.is_whole())
    }

    /// Returns the tables that have rows without an owner.
    pub fn ownerless(&self) -> Vec<String> {
        match &self.shares {
            Shares::Rows(division) => division.ownerless_tables(),
            Shares::Databases(_) => Vec::new(),
        }
    }

    /// Lists the files of all tenants again.
    pub fn list_files(&self) -> Result<FileIndex, Error> {
        Ok(FileIndex::read(self.trees, &self.claims)?)
    }

    /// Returns the warnings of a kind that concern all tenants.
    pub fn common_warnings(&self, kind: WarningKind) -> Vec<String> {
        let Shares::Rows(division) = &self.shares else {
            return Vec::new();
        };
        division
            .warnings()
            .iter()
            .filter(|warning| warning.kind == kind)
            .map(|warning| Printable(warning).to_string())
            .collect()
    }

    /// Exports the share of the tenant at a position among the ids. `session` and `home` are those of the tenant.
    ///
    /// Returns `None` if `tracking` needs no export. The store and the log are then unchanged. Otherwise the caller
    /// ends with [`Session::record_export`].
    pub fn export(
        &self,
        plan: &str,
        position: usize,
        session: &Session,
        home: &Home,
        tracking: Option<&Tracking<'_>>,
    ) -> Result<Option<(Store, TenantExport)>, Error> {
        let options = self.options_for(tracking);
        let entry = &session.log_entry;
        if !options.dry_run && tracking.is_none() {
            self.begin_log_entry(position, session, home)?;
        }
        let recipients = options.encryption.recipients(session, Some(home))?;
        let seed = tracking.map(|tracking| &tracking.seed);
        let (mut source, own_sum) = self.select(position, session, home, seed)?;
        let mode = match tracking {
            _ if options.dry_run => SampleMode::Read,
            Some(tracking) if !tracking.is_new_day => SampleMode::Keep,
            _ => SampleMode::Renew,
        };
        Succession {
            session,
            home,
            plan,
            database: &database_name(&self.identity),
            location: &self.bindings.location,
            mode,
        }
        .check(&mut source)?;
        let mut files = source.select_files(self.trees, &self.claims)?;
        session.progress.reset();
        let has_files = !files.sources.is_empty() || files.has_withheld;
        let found = std::mem::take(&mut files.folders);
        let folders = Folders::compare(home, plan, &found);
        let mut lost = folders.lost();
        let has_withheld = files.has_withheld;
        folders.record(&mut source);
        gaps::record_hidden(session, &mut source);
        // The state of each tenant then names the privilege.
        if let (Shares::Rows(_), Some(hidden)) = (&self.shares, gaps::hidden_objects(&source)) {
            session.warn(hidden.kind.code(), Printable(&hidden))?;
        }
        let files_sum = tracking.and_then(|one| one.files.sum_of_selected(self.trees, &files));
        let depends_on_others = has_withheld || !files.disputes.is_empty();
        let watch = match tracking.filter(|_| !depends_on_others) {
            Some(tracking) => {
                source.watch_files(self.trees, &self.claims, tracking.files, &files)?
            }
            None => None,
        };
        let directories = files.watch_directories(self.trees);
        let files = super::tenant_files::undisputed(session, &mut source, &mut files)?;
        for warning in source.warnings() {
            session.warn(warning.kind.code(), Printable(&warning))?;
        }
        (source.cautions().iter())
            .try_for_each(|text| session.caution("tenant", Printable(text)))?;
        let losses = match &self.shares {
            Shares::Rows(division) => {
                let accepts_losses = self.accepted_losses == AcceptedLosses::Reported;
                Comparison {
                    session,
                    home,
                    plan,
                    position,
                    findings: &self.strays,
                    accepts_losses,
                    is_dry_run: options.dry_run,
                }
                .losses(&source, division.strays())?
            }
            Shares::Databases(_) => Losses::default(),
        };
        if let Some(tracking) = tracking {
            let content = Content {
                rows: source.content_digest(&content_key(home))?,
                files: files_sum,
                claims: watch.as_ref().map_or(0, |watch| self.claims.sum(watch)),
                watch,
                own_sum,
                directories,
            };
            session.progress.reset();
            if !(tracking.is_needed)(content) {
                return Ok(None);
            }
            self.begin_log_entry(position, session, home)?;
        }
        let stray_marks = losses.record(&mut source);
        let has_strays = !stray_marks.is_empty();
        let mut contents = contents_of(&source);
        if let Shares::Rows(division) = &self.shares
            && !options.dry_run
        {
            let mut keys = division.row_keys(position);
            // Other tables can be hidden from this tenant.
            keys.retain(|name, _| contents.tables.iter().any(|table| table.name == *name));
            contents.orphan_marks = orphans::marks(home, plan, keys, self.orphan_check.is_none())?;
            contents.orphan_marks.extend(stray_marks);
            contents.orphan_check = self.orphan_check;
        }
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
            persons: persons::DeliveredPersons::of(&mut source)?,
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
            // In a shared state, the caller first marks and verifies the snapshot, so that one commit stores all.
            if store::backing::of(home.path()).is_none() {
                session.record_export()?;
            }
            if self.accepted_losses != AcceptedLosses::None {
                snapshot::catalog::circumstances::accept_losses(&store, &root)?;
            }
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
                has_withheld,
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
        Ok(Some((
            store,
            TenantExport {
                report,
                contents,
                selection,
                reach,
                has_files,
                missing_files,
                has_strays,
            },
        )))
    }

    /// Returns true if the tenant at a position has lost its row.
    pub fn is_stopped(&self, position: usize) -> bool {
        self.bindings.is_stopped(&self.ids[position])
    }

    /// Makes the first delivery of a day read the files on disks, because times can hide a write. Buckets have versions.
    fn options_for(&self, tracking: Option<&Tracking<'_>>) -> Cow<'_, Options> {
        let mut options = Cow::Borrowed(&self.options);
        if tracking.is_some_and(|one| one.is_new_day)
            && options.reread.reread_every.is_none()
            && self.trees.iter().any(|tree| matches!(tree, Tree::Live(..)))
        {
            options.to_mut().one_time.reread = true;
        }
        options
    }

    fn begin_log_entry(
        &self,
        position: usize,
        session: &Session,
        home: &Home,
    ) -> Result<(), Error> {
        self.options.begin_log_entry(session, home)?;
        for root in &self.foreign {
            session.log_entry.add_subject(root);
        }
        self.options
            .tenant
            .of_tenant(&self.ids[position])?
            .add_to_log(session);
        Ok(())
    }

    /// Also returns [`Content::own_sum`].
    fn select(
        &self,
        position: usize,
        session: &Session,
        home: &Home,
        seed: Option<&[u8; 32]>,
    ) -> Result<(TenantSource<'_>, Option<Digest>), Error> {
        match &self.shares {
            Shares::Rows(division) => {
                let id = &self.ids[position];
                self.bindings.admit(home, id)?;
                let source = match seed {
                    Some(seed) => division.select_seeded(position, seed, &session.progress),
                    None => division.select(position, &session.progress),
                };
                let source = source.map_err(|error| self.bindings.explain(id, error.into()))?;
                Ok((source, None))
            }
            Shares::Databases(databases) => {
                databases.select(session, home, self.bindings, self.ids, position, seed)
            }
        }
    }

    /// Warns of patterns that had no effect for any tenant. Call this after all of them were exported.
    pub fn warn_of_unused(&self, session: &Session, has_files: bool) -> Result<(), Error> {
        if !has_files && self.claims.expects_files() {
            session.warn("unused-pattern", super::tenant_files::NO_FILES)?;
        }
        (self.options.selection).warn_of_unused(session, &self.source_options.files.exclude)
    }
}

fn content_key(home: &Home) -> [u8; 32] {
    let key = home.node_key().derive_secret(b"content of a tenant");
    key.expect("the key of a node is Ed25519")
}

/// Lists the tables for the tenant. Unlike the counts for the operator, they name no schema or partition of others.
fn contents_of(source: &TenantSource<'_>) -> Contents {
    let mut contents = Contents::default();
    let purged = source.purged_tables();
    for table in source.tables() {
        if purged.contains(&table.name) {
            contents.purged.push(table.name.clone());
        }
        if table.is_withheld {
            contents.withheld.push(table.name);
        } else {
            contents.shapes.push(table.shape);
            contents.tables.push(Table {
                name: table.name,
                rows: table.rows,
            });
        }
    }
    let omissions = source
        .omissions()
        .iter()
        .map(|one| one.for_manifest().for_contents());
    let gaps = source.gaps().iter().filter_map(|gap| gap.kind.gap());
    contents.omissions.extend(omissions);
    contents
        .omissions
        .extend(gaps.map(|kind| Omission::new(kind, Vec::new())));
    contents
}
