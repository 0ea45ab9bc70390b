//! Returns one tenant of a live database to its state in a snapshot, or adds it to another database: `souverain import
//! --put-back` and `--new-ids`.
//!
//! Unlike a restore, this has no separate step that prepares: the rows of the tenant are locked from the comparison to the
//! commit, which must not wait for a caller.

mod id_holders;
mod snapshot;
mod successor;

use std::{fs::File, io::Write, path::Path};

use cid::Cid;
use connectors::{AllEngines, database};
use owners::{
    map::Map,
    subset::{Request, Tenant},
    tenant::put_back::{Credentials, Plan, Wanted, Written},
};
use persons::StoredMap;
use tables::database::{Database, Intent, Location, Triggers, Writer};

pub(crate) use self::snapshot::{database, select};
pub use crate::restore::tenant_options::PutBackOptions;
use crate::{
    Error, ErrorCode, Session,
    erasures::Erasures,
    export,
    restore::{self, Settings},
    text::{Printable, shell_quoted},
};
pub use owners::tenant::put_back::{NewKey, TableChanges};

/// Maximum number of attempts while other sessions add rows to the tenant.
const ATTEMPTS_MAX: usize = 3;

/// Result that is known before the commit.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// These keys get new values. The option `key_table` writes them to a file instead.
    NewKeys(&'a [NewKey]),
    /// The present state of the tenant is in the home, and nothing is written yet.
    Saved(&'a Undo),
}

/// Snapshot with the state of the tenant before the import.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Undo {
    pub root: Cid,
    /// Arguments of the program that undo the import, quoted for a shell.
    pub arguments: String,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Report {
    /// Tenant in the target, such as `tenants.id=42`.
    pub tenant: String,
    /// Tables with rows that were written or, in a dry run, would be.
    pub tables: Vec<TableChanges>,
    /// `None` if nothing was written.
    pub undo: Option<Undo>,
}

pub(crate) struct Run<'a> {
    session: &'a Session,
    options: &'a PutBackOptions,
    settings: &'a Settings,
    pub(crate) url: &'a str,
    pub(crate) location: Location,
    doubt: Option<successor::Doubt>,
}

type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

/// Writes the tenant of [`restore::Options::tenant`] in one transaction, and adds entries to the log. After an error, the
/// database is unchanged, unless the error says otherwise.
pub fn run(
    session: &Session,
    options: &restore::Options,
    on_event: OnEvent<'_>,
) -> Result<Report, Error> {
    let (tenant, settings) = (&options.tenant, &options.settings);
    tenant.check(settings)?;
    let url = restore::tenant_options::target(&options.into)?;
    session.warn_of_password(url)?;
    let mut run = Run::new(session, tenant, settings, url)?;
    if let Some(path) = tenant.key_table.as_ref().filter(|path| path.exists()) {
        return Err(Error::usage(format!("{} exists", path.display()))
            .with_code(ErrorCode::TargetExists)
            .with_hint("name a new file with `--key-table`"));
    }
    let request = run.request()?;
    let (input, opening) = snapshot::hold(session, options)?;
    session.logged(|| {
        if !settings.dry_run {
            restore::begin_log_entry(session, &input.root, &run.location.url)?;
            let mode = if tenant.new_ids {
                "new-ids"
            } else {
                "put-back"
            };
            (session.log_entry).add_detail(mode, &run.name(tenant.tenant.as_ref()));
        }
        let erasures = settings.erasures.load(session, &settings.keys)?;
        let read = snapshot::read(
            session,
            (&input, opening),
            (tenant, settings),
            (request, &erasures),
            |wanted, stored, provenance| {
                if tenant.put_back && !tenant.accept_row {
                    run.doubt = run.refuse_successor(wanted, stored, provenance)?;
                }
                run.write((wanted, provenance.time_ms), stored, &erasures, on_event)
            },
        );
        read.map_err(|error| input.explain(error))?
    })
}

impl<'a> Run<'a> {
    pub(crate) fn new(
        session: &'a Session,
        options: &'a PutBackOptions,
        settings: &'a Settings,
        url: &'a str,
    ) -> Result<Self, Error> {
        Ok(Self {
            session,
            options,
            settings,
            url,
            location: database::locate(url)?,
            doubt: None,
        })
    }

    /// Returns the request with the map of `--map`, or with the one that the home has for the target.
    pub(crate) fn request(&self) -> Result<Request, Error> {
        let stored = StoredMap::find(
            &self.session.open_home()?,
            &AllEngines,
            &self.location.identity,
        )?;
        let stored = stored.filter(|_| self.options.map.is_none());
        (self.options.rows()).request(stored.map_or_else(Map::default, |stored| stored.map))
    }

    fn write(
        &self,
        (wanted, time_ms): (&Wanted, u64),
        stored: &mut dyn Database,
        erasures: &Erasures,
        on_event: OnEvent<'_>,
    ) -> Result<Report, Error> {
        let session = self.session;
        let intent = match self.settings.dry_run {
            true => Intent::DryRun,
            false => Intent::Write,
        };
        if intent == Intent::Write {
            // Wait for other exports now, and not while the tenant is locked.
            drop(session.open_store_to_write("import")?);
        }
        let mut database = database::open_writer(self.url, intent)?;
        let own = &database.description().source.name;
        let name = &stored.description().source.name;
        if self.options.put_back && own != name {
            let text = format!("the snapshot is of the database {name}, and the target is {own}");
            session.caution("put-back", Printable(&text))?;
        }
        let mut attempts = 1..;
        loop {
            let attempt = attempts.next().expect("the range has no end");
            match self.attempt(
                &mut *database,
                stored,
                (wanted, time_ms, erasures),
                (intent, attempt),
                on_event,
            )? {
                Ok(report) => return Ok(report),
                Err(error) if attempt == ATTEMPTS_MAX || self.options.new_ids => return Err(error),
                Err(_) => session.note("the tenant has got new rows meanwhile; starting again"),
            }
            database.restart()?;
        }
    }

    /// Compares, saves, writes and commits. The inner error says that another attempt may succeed.
    fn attempt(
        &self,
        database: &mut dyn Writer,
        stored: &mut dyn Database,
        (wanted, time_ms, erasures): (&Wanted, u64, &Erasures),
        (intent, attempt): (Intent, usize),
        on_event: OnEvent<'_>,
    ) -> Result<Result<Report, Error>, Error> {
        let (session, step) = (self.session, self.session.step("comparing rows"));
        let plan = Plan::new(
            database,
            wanted,
            stored,
            (intent, self.triggers()),
            self.credentials(),
            &session.progress,
        )?;
        drop(step);
        if let Some(doubt) = self.doubt.as_ref().filter(|_| attempt == 1) {
            doubt.settle(session, &plan)?;
        }
        if self.options.put_back && !self.options.delete_older_rows {
            plan.check_arrivals(wanted, time_ms)?;
        }
        for text in plan.warnings.iter().filter(|_| attempt == 1) {
            session.warn("put-back-incomplete", Printable(text))?;
        }
        for text in plan.withheld.iter().filter(|_| attempt == 1) {
            session.caution("put-back", Printable(text))?;
        }
        let mut report = Report {
            tenant: self.name(plan.tenant()),
            tables: plan.changes(),
            undo: None,
        };
        if intent == Intent::DryRun {
            on_event(Event::NewKeys(&plan.new_keys))?;
            return Ok(Ok(report));
        }
        if !report.tables.is_empty() {
            let source = plan.undo_source(&format!("{}.{attempt}", session.id));
            let root = export::save_before_import(session, &self.location.url, source)?;
            let undo = report.undo.insert(self.undo(root, plan.tenant()));
            on_event(Event::Saved(undo))?;
            let (step, keys) = (session.step("writing rows"), plan.new_keys.clone());
            let trigger_columns = match plan.write(self.options.keep_trigger_values)? {
                Written::Verified { trigger_columns } => trigger_columns,
                Written::Overtaken(error) => return Ok(Err(error.into())),
            };
            drop(step);
            self.warn_of_triggers(&trigger_columns)?;
            erasures.refuse_newer(session, &self.settings.erasures)?;
            // The keys must be known if the program is killed after the commit.
            match &self.options.key_table {
                Some(path) => write_key_table(path, &keys)?,
                None => on_event(Event::NewKeys(&keys))?,
            }
            session.stop_if_interrupted()?;
            database.commit()?;
            session.log_entry.add_detail("undo", &root.to_string());
        }
        let rows = |table: &TableChanges| table.inserted + table.changed + table.deleted;
        (session.log_entry).add_tables(report.tables.iter().map(|t| (&*t.table, rows(t))));
        session.log_entry.record_restore()?;
        Ok(Ok(report))
    }

    pub(crate) fn triggers(&self) -> Triggers {
        if self.options.without_triggers {
            Triggers::Skip
        } else {
            Triggers::Run
        }
    }

    pub(crate) fn credentials(&self) -> Credentials {
        if self.options.with_credentials {
            Credentials::Restore
        } else {
            Credentials::Leave
        }
    }

    pub(crate) fn warn_of_triggers(&self, columns: &[String]) -> Result<(), Error> {
        if columns.is_empty() {
            return Ok(());
        }
        let text = format!(
            "these columns have the values of their triggers: {}",
            columns.join(", ")
        );
        self.session.caution("put-back", Printable(&text))
    }

    fn name(&self, tenant: Option<&Tenant>) -> String {
        let tenant = tenant.map(|Tenant { column, value }| format!("{column}={value}"));
        (tenant.or(self.options.tenant_schema.clone())).unwrap_or_default()
    }

    pub(crate) fn undo(&self, root: Cid, tenant: Option<&Tenant>) -> Undo {
        let options = self.options;
        let absolute = |path: &Path| {
            let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
            absolute.to_string_lossy().into_owned()
        };
        let url = match self.url.starts_with("env:") {
            true => self.url,
            false => &self.location.url,
        };
        let values = [("--into", url.to_owned())].into_iter();
        let values = values
            .chain(tenant.map(|_| ("--tenant", self.name(tenant))))
            .chain((options.tenant_schema.iter()).map(|name| ("--tenant-schema", name.clone())))
            .chain(options.map.iter().map(|path| ("--map", absolute(path))))
            .chain(options.shared.iter().map(|name| ("--shared", name.clone())));
        let mut arguments = format!("import {root}");
        for (option, value) in values {
            arguments += &format!(" {option} {}", shell_quoted(&value));
        }
        for (flag, is_set) in [
            (" --put-back", true),
            (" --accept-row", options.accept_row),
            (" --without-triggers", options.without_triggers),
            (" --keep-trigger-values", options.keep_trigger_values),
        ] {
            arguments.extend(is_set.then_some(flag));
        }
        Undo { root, arguments }
    }
}

/// Returns the keys as CSV.
pub(crate) fn key_table(keys: &[NewKey]) -> String {
    let mut text = String::from("table,column,old,new\n");
    for key in keys {
        let fields = [&key.table, &key.column, &key.old, &key.new].map(|field| {
            match field.contains([',', '"', '\n', '\r']) {
                true => format!("\"{}\"", field.replace('"', "\"\"")),
                false => field.clone(),
            }
        });
        text += &(fields.join(",") + "\n");
    }
    text
}

/// Writes a new file. Durable on return.
fn write_key_table(path: &Path, keys: &[NewKey]) -> Result<(), Error> {
    let written = File::create_new(path).and_then(|mut file| {
        file.write_all(key_table(keys).as_bytes())
            .and_then(|()| file.sync_all())
    });
    written.map_err(|cause| {
        Error::failed(format!("cannot write {}: {cause}", path.display()))
            .with_hint("the database is unchanged; name another file with `--key-table`")
    })
}
