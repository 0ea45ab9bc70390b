//! Moves a tenant of another operator into a shared database: `souverain migrate --new-ids`.
//!
//! All checks come first, then the commit of the rows, and then the files. Files before the commit could go to the next customer
//! with the same id.

mod options;
mod record;
mod statement;
mod uploads;

use std::{ffi::OsString, io::Write, path::Path, slice};

use connectors::{
    database::{StoredDatabase, open_writer},
    is_bucket, may_have_erasures,
};
use owners::{
    map::Map,
    tenant::{
        FilePattern,
        put_back::{Holding, Mode, Plan, Receipt, Wanted, Written},
    },
};
use protocol::{
    manifest::StreamKind,
    migration::{HEADER, Migration},
};
use serde::Serialize;
use snapshot::{
    home::Home,
    import::{Selection, Targets},
    open::OpenSnapshot,
};
use tables::database::{Database, Intent};

pub use self::options::MoveOptions;
use self::{
    record::{Record, Records},
    uploads::{Paths, Uploads},
};
use super::{Event, Finished, OnEvent, Options, origin::Origin};
use crate::{
    Error, ErrorCode, Session,
    erasures::Erasures,
    export,
    output_file::OutputFile,
    put_back::{self, Run, TableChanges},
    restore::{Settings, gaps::warn_of_gaps},
    text::Printable,
};

/// Rows and files that a tenant has brought or, in a dry run, would bring.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Moved {
    /// Tenant in the target, such as `tenants.id=7`.
    pub tenant: String,
    /// Empty if an earlier run has inserted the rows.
    pub tables: Vec<TableChanges>,
    /// Number of files that were not known to be in place.
    pub files: usize,
    pub dry_run: bool,
}

struct Move<'a> {
    session: &'a Session,
    options: &'a Options,
    run: Run<'a>,
    snapshot: &'a OpenSnapshot,
    /// Position of the database among the sources.
    index: usize,
    wanted: Wanted,
    erasures: Erasures,
    uploads: Uploads<'a>,
    began: String,
}

/// Returns `None` after a dry run.
pub(super) fn run(
    session: &Session,
    options: &Options,
    home: &Home,
    on_event: &mut OnEvent<'_>,
) -> Result<Option<Finished>, Error> {
    let began = session.now();
    let mut settings = options.settings(session)?;
    let rows = options.tenant.rows();
    rows.check(&settings)?;
    require_trust(&settings)?;
    let tenant = rows.tenant.as_ref().expect("the options are checked");
    let (origin, pulled) = Origin::whole(session, options, home, &mut settings)?;
    let erasures = options.fetch_erasures(session)?;
    let blocks = &*origin.input.blocks;
    let snapshot = &origin.snapshot;
    let (index, url, named) = targets(snapshot, options)?;
    session.warn_of_password(&url)?;
    let run = Run::new(session, &rows, &settings, &url)?;
    session.log_entry.add_detail("target", &run.location.url);
    let request = run.request()?;
    let database = &snapshot.manifest.sources[index].name;
    let selection = Selection {
        sources: options.sources.clone(),
        ..Selection::default()
    };
    warn_of_gaps(
        session,
        &snapshot.manifest,
        &connectors::PLANNER.select(snapshot, &selection)?,
        &[],
    )?;

    let mut uploads = Uploads::open(
        session,
        blocks,
        snapshot,
        &patterns(&options.tenant, &request.map)?,
        &settings.buckets,
    )?;
    uploads.read(database, &options.sources, &named)?;
    uploads.follow_rows(
        &mut StoredDatabase::open(blocks, snapshot, index, &session.progress)?,
        tenant,
    )?;
    let (mut wanted, mut stored) = put_back::select(
        session,
        blocks,
        snapshot,
        (index, false),
        (request, Mode::NewIds),
        &erasures,
    )?;
    uploads.follow_rows(&mut stored, tenant)?;
    wanted.distrust(uploads.rules(), options.tenant.not_a_path.clone())?;

    let mut records = Records::lock(
        session,
        home,
        &[&snapshot.manifest.snapshot.node, database, &tenant.value],
        &run.location.identity,
    )?;
    let moving = Move {
        session,
        options,
        run,
        snapshot,
        index,
        wanted,
        erasures,
        uploads,
        began,
    };
    let record = match records.find(|receipt| moving.read_back(receipt))? {
        Some(record) => moving.resume(&records, record, on_event)?,
        None => moving.insert(&records, &mut stored, on_event)?,
    };
    let Some(mut record) = record else {
        return Ok(None);
    };
    session
        .log_entry
        .add_detail("new-ids", &moving.name(&record.receipt.tenant));
    let finished = moving
        .finish(home, &records, &mut record)
        .and_then(|migration| {
            let own = |path| {
                OutputFile::replacing_own(path, &format!("{HEADER}\nroot {}\n", record.root))
            };
            let statement_file = options.statement.as_deref().map(own).transpose()?;
            Ok(Finished {
                sources: Vec::new(),
                pulled,
                migration,
                statement_file,
                schema_differences: Vec::new(),
            })
        });
    finished
        .map(Some)
        .map_err(|error| moving.unfinished(&record, error))
}

impl Move<'_> {
    /// Checks rows and files, and commits the rows. Returns `None` after a dry run.
    fn insert(
        &self,
        records: &Records,
        stored: &mut dyn Database,
        on_event: &mut OnEvent<'_>,
    ) -> Result<Option<Record>, Error> {
        let Self {
            session,
            options,
            run,
            ..
        } = self;
        let intent = if options.dry_run {
            Intent::DryRun
        } else {
            Intent::Write
        };
        if intent == Intent::Write {
            for path in options.statement.iter().chain(&options.tenant.key_table) {
                OutputFile::create(path)?;
            }
            // Wait for other exports now, and not in the transaction.
            drop(session.open_store_to_write("migrate")?);
        }
        let mut database = open_writer(run.url, intent)?;
        let step = session.step("checking the tenant");
        let mut plan = Plan::new(
            &mut *database,
            &self.wanted,
            stored,
            (intent, run.triggers()),
            run.credentials(),
            &session.progress,
        )?;
        let mut joining = std::mem::take(&mut plan.joining);
        let files = self.uploads.check(
            std::mem::take(&mut joining.placements),
            &options.conversion.allow_loss,
        )?;
        self.require_safe_writes(&files)?;
        drop(step);
        let replaced = joining.replaced().join(", ");
        plan.withheld.extend(
            (!replaced.is_empty()).then(|| {
                format!("values in these columns become NULL or a placeholder: {replaced}")
            }),
        );
        for text in &plan.warnings {
            session.warn("put-back-incomplete", Printable(text))?;
        }
        for text in &plan.withheld {
            session.caution("put-back", Printable(text))?;
        }
        let keys = plan.new_keys.clone();
        let moved = self.moved(
            plan.tenant().map_or("", |tenant| &tenant.value),
            plan.changes(),
            &files,
        );
        if options.dry_run {
            on_event(Event::Tenant(put_back::Event::NewKeys(&keys)))?;
            return on_event(Event::Moved(&moved)).map(|()| None);
        }
        let saved = export::save_before_import(
            session,
            &run.location.url,
            plan.undo_source(&session.id.to_string()),
        )?;
        let undo = run.undo(saved, plan.tenant());
        let step = session.step("writing rows");
        let trigger_columns = match plan.write(options.tenant.keep_trigger_values)? {
            Written::Verified { trigger_columns } => trigger_columns,
            Written::Overtaken(error) => return Err(error.into()),
        };
        drop(step);
        run.warn_of_triggers(&trigger_columns)?;
        self.erasures.refuse_newer(session, &options.erasures)?;
        let record = Record {
            root: self.snapshot.root.to_string(),
            began: self.began.clone(),
            receipt: joining.receipt(&self.snapshot.manifest.content_key(), &trigger_columns),
            keys,
            files,
            read_back: None,
            statement: None,
        };
        on_event(Event::Tenant(put_back::Event::Saved(&undo)))?;
        session.stop_if_interrupted()?;
        records.save(&record)?;
        database.commit()?;
        session.log_entry.add_detail("undo", &saved.to_string());
        session.log_entry.add_tables(
            moved
                .tables
                .iter()
                .map(|table| (&*table.table, table.inserted)),
        );
        self.announce(&record, &moved, on_event)
            .map_err(|error| self.unfinished(&record, error))?;
        Ok(Some(record))
    }

    fn require_safe_writes(&self, files: &Paths) -> Result<(), Error> {
        if self.options.dry_run || self.options.tenant.uploads_paused {
            return Ok(());
        }
        self.uploads.require_safe_writes(files)
    }

    /// Takes up a move whose rows are in the database. Returns `None` after a dry run.
    fn resume(
        &self,
        records: &Records,
        record: Record,
        on_event: &mut OnEvent<'_>,
    ) -> Result<Option<Record>, Error> {
        if record.root != self.snapshot.root.to_string() {
            return Err(records.refusal(&record, "this is another snapshot of it"));
        }
        self.require_safe_writes(&record.files)?;
        let moved = self.moved(&record.receipt.tenant, Vec::new(), &record.files);
        self.session.caution(
            "already-moved",
            format!(
                "the run of {} has inserted the rows of the tenant, as {}",
                record.began,
                Printable(&moved.tenant)
            ),
        )?;
        self.announce(&record, &moved, on_event)?;
        Ok((!self.options.dry_run).then_some(record))
    }

    /// Does what the record still lacks, and returns the statement.
    fn finish(
        &self,
        home: &Home,
        records: &Records,
        record: &mut Record,
    ) -> Result<Migration, Error> {
        if record.read_back.is_none() {
            // Now, because the tenant can work while its files arrive.
            record.read_back = Some(self.read_back(&record.receipt)?.contents);
            records.save(record)?;
        }
        if let Some(path) = &self.options.tenant.key_table {
            write_once(path, &put_back::key_table(&record.keys))?;
        }
        // The tenant can have deleted files since, which must not return.
        if let Some(text) = &record.statement {
            return Migration::parse(text).map_err(|cause| {
                Error::failed(format!("{} is damaged", records.path.display())).with_cause(&cause)
            });
        }
        let (streams, omitted) = statement::lines(
            self.snapshot,
            self.index,
            &record.receipt,
            record.read_back.as_deref().unwrap_or_default(),
        );
        let mut migration = Migration {
            root: record.root.clone(),
            source: self.snapshot.manifest.snapshot.node.clone(),
            target: home.peer_id().to_string(),
            began: record.began.clone(),
            ended: String::new(),
            streams,
            omitted,
        };
        let _step = self.session.step("adding the files");
        self.uploads.write(&record.files, &mut migration)?;
        migration.ended = self.session.now();
        if migration
            .streams
            .iter()
            .all(|stream| stream.kind != StreamKind::Tree || stream.is_same())
        {
            record.files.clear();
            record.statement = Some(migration.encode());
            records.save(record)?;
        }
        Ok(migration)
    }

    /// Reads the tenant in a new transaction.
    fn read_back(&self, receipt: &Receipt) -> Result<Holding, Error> {
        let _step = self.session.step("reading back");
        let mut database = open_writer(self.run.url, Intent::DryRun)?;
        Ok(receipt.read_back(
            &mut *database,
            &self.wanted,
            &self.snapshot.manifest.content_key(),
            &self.session.progress,
        )?)
    }

    fn announce(
        &self,
        record: &Record,
        moved: &Moved,
        on_event: &mut OnEvent<'_>,
    ) -> Result<(), Error> {
        if self.options.tenant.key_table.is_none() {
            on_event(Event::Tenant(put_back::Event::NewKeys(&record.keys)))?;
        }
        on_event(Event::Moved(moved))
    }

    /// Corrects an error after the commit, whose hint would say that nothing has changed.
    fn unfinished(&self, record: &Record, error: Error) -> Error {
        // An interruption replaces the error, and leaves the warning.
        let text = format!(
            "the rows of {} are in the database; the same command completes the move",
            Printable(&self.name(&record.receipt.tenant))
        );
        let _ = self.session.warn("partly-restored", text);
        error
            .with_code(ErrorCode::PartlyRestored)
            .with_hint("remove the cause, and run the same command again")
    }

    fn moved(&self, id: &str, tables: Vec<TableChanges>, files: &Paths) -> Moved {
        Moved {
            tenant: self.name(id),
            tables,
            files: files.values().flatten().count(),
            dry_run: self.options.dry_run,
        }
    }

    fn name(&self, id: &str) -> String {
        self.options
            .tenant
            .tenant
            .as_ref()
            .map(|tenant| format!("{}={id}", tenant.column))
            .unwrap_or_default()
    }
}

fn require_trust(settings: &Settings) -> Result<(), Error> {
    if settings.trust.trust_snapshot {
        return Ok(());
    }
    Err(Error::failed("a tenant can forge the rows and files that it brings")
        .with_hint("nothing was changed; it decides on all its values, such as roles, plans and balances: if you accept that, pass `--trust-snapshot`"))
}

/// Sources of a snapshot, each with its target.
type Named = Vec<(String, OsString)>;

/// Returns the position of the database among the sources, its target, and the folders that `--into` names.
fn targets(snapshot: &OpenSnapshot, options: &Options) -> Result<(usize, String, Named), Error> {
    let mut databases = Vec::new();
    let mut folders = Vec::new();
    for given in &options.into {
        let Targets::BySource(named) = Targets::parse(slice::from_ref(given))? else {
            databases.push((options.sources.clone(), given.clone()));
            continue;
        };
        for (name, target) in named {
            match snapshot
                .manifest
                .sources
                .iter()
                .find(|source| source.name == name)
            {
                Some(source) if may_have_erasures(&source.engine) => {
                    databases.push((vec![name], target))
                }
                Some(_) => folders.push((name, target)),
                None => databases.push((options.sources.clone(), given.clone())),
            }
        }
    }
    let [(sources, url)] = &databases[..] else {
        return Err(Error::usage("a tenant goes into exactly one database").with_hint("pass `--into URL` once; further ones need a source of `souverain show`, as in `--into media=/srv/media`"));
    };
    Ok((
        put_back::database(snapshot, sources)?,
        url.to_string_lossy().into_owned(),
        folders,
    ))
}

/// Returns the patterns of the map and of the options, with absolute paths.
fn patterns(options: &MoveOptions, map: &Map) -> Result<Vec<FilePattern>, Error> {
    if options.files.iter().any(|pattern| pattern.is_unnamed(None)) {
        return Err(Error::usage("a pattern of `--files` names no tenant")
            .with_hint("put {id} or a column in the pattern, as in 'uploads/{id}/**'"));
    }
    let directory = std::env::current_dir()?;
    let all = export::uploads(map, options.map.as_deref())?
        .into_iter()
        .chain(options.files.iter().cloned());
    Ok(all
        .map(|pattern| {
            if is_bucket(pattern.as_str().as_ref()) {
                pattern
            } else {
                pattern.within(&directory)
            }
        })
        .collect())
}

/// Writes a new file, or the same one again.
fn write_once(path: &Path, text: &str) -> Result<(), Error> {
    if std::fs::read(path).is_ok_and(|found| found == text.as_bytes()) {
        return Ok(());
    }
    let mut file = OutputFile::create(path)?;
    file.writer().write_all(text.as_bytes())?;
    file.publish()
}
