//! Restores to MySQL and MariaDB databases.
//!
//! DDL has no transactions. So an import builds new tables beside the target (`build`), and then swaps them in (`swap`). Only
//! rows for tables that exist need no DDL, and load in a transaction (`fill`).

pub(super) mod batch;
mod build;
mod check_names;
pub(super) mod comparisons;
mod dialect;
pub(super) mod equality;
pub(super) mod fill;
mod generated_key;
pub(super) mod labels;
mod loaders;
mod old_code;
mod pairing;
pub(super) mod readback;
mod rehearsal;
mod rounding;
pub(crate) mod schema;
mod semicolons;
pub(super) mod session;
mod stage;
mod swap;
mod tables;
pub(super) mod triggers;

use std::collections::HashMap;

use protocol::manifest::{SourceMeta, Stream, StreamKind, StreamMeta};
use snapshot::target::{
    Conclusion, Content, Deletion, Existing, ImportOptions, StreamReport, Target, TargetError,
};

use self::{
    build::Build,
    fill::Fill,
    schema::Schema,
    stage::Stage,
    swap::{REPLACED, SwapError},
};
use super::{
    address::Endpoint,
    catalog::{Inventory, Rights},
    client::Client,
    failure::{Failure, refused},
    name_case::NameCase,
    old_collation::OldCollation,
};
use crate::{
    connector::{FILLING, without_jobs},
    fault::Fault,
    load::engine::fired_triggers,
};

/// Privileges that building tables and swapping them needs. Without DROP, a failed import could not clean up.
const BUILDING: [&str; 5] = ["SELECT", "INSERT", "CREATE", "ALTER", "DROP"];

pub(crate) struct MysqlTarget {
    import: Import,
    rights: Rights,
    /// Name of the first table of the snapshot that the target has, and of the first that it lacks.
    first_tables: [Option<String>; 2],
    /// Names of the tables of the snapshot, by their keys.
    spellings: HashMap<String, String>,
    build: Option<Build>,
    fill: Option<Fill>,
}

/// State that all steps of an import share.
struct Import {
    client: Client,
    endpoint: Endpoint,
    account: String,
    case: NameCase,
    options: ImportOptions,
    /// Name of the database in the snapshot.
    source: String,
    schema: Schema,
    /// Objects of the target at the start.
    existing: Inventory,
}

impl Import {
    fn replaces_all(&self) -> bool {
        self.options.existing == Existing::Replace && !self.options.keeps_other_tables()
    }

    /// Returns the defaults of an older source, if the target is MySQL with the new ones.
    fn upgrade(&self) -> Option<&OldCollation> {
        let old = self.schema.old_collation.as_ref();
        old.filter(|_| !self.client.is_mariadb())
    }

    fn has_table(&self, name: &str) -> bool {
        self.existing.has_table(&self.case.key(name))
            || self.case.contains(&self.existing.tables, name)
    }

    /// Returns the text for the report if `--keep-going` covers an error.
    fn tolerate(&self, error: TargetError) -> Result<String, TargetError> {
        match error {
            TargetError::Database { what, cause, .. }
                if self.options.keeps_going && self.client.is_usable() =>
            {
                Ok(format!("{what}: {cause}"))
            }
            _ => Err(error),
        }
    }
}

impl MysqlTarget {
    pub(crate) fn open(url: &str) -> Result<Self, TargetError> {
        let (endpoint, mut client, case) = session::open(url)?;
        let rights =
            Rights::read(&mut client).map_err(refused(format!("cannot connect to {endpoint}")))?;
        let import = Import {
            case,
            client,
            endpoint,
            account: rights.account.clone(),
            options: ImportOptions::default(),
            source: String::new(),
            schema: Schema::default(),
            existing: Inventory::default(),
        };
        Ok(Self {
            import,
            rights,
            first_tables: [None, None],
            spellings: HashMap::new(),
            build: None,
            fill: None,
        })
    }

    fn cannot(&self) -> impl FnOnce(Failure) -> TargetError + use<> {
        refused(format!("cannot restore to {}", self.import.endpoint))
    }

    /// Returns true if the rows of a table go into an existing one. That must hold for all tables or for none.
    fn fills(&mut self, table: &str) -> Result<bool, TargetError> {
        let exists = !self.import.replaces_all() && self.import.has_table(table);
        let first = self.spellings.entry(self.import.case.key(table));
        let first = first.or_insert_with(|| table.to_owned()).clone();
        if first != table && (exists || !self.import.options.keeps_going) {
            return Err(self.cannot()(Failure::new(
                format!("the server takes {first} and {table} for one table"),
                "use a server with lower_case_table_names=0, or select one of them with `--stream`",
            )));
        }
        self.first_tables[usize::from(!exists)].get_or_insert_with(|| table.to_owned());
        match &self.first_tables {
            [Some(present), Some(missing)] => Err(TargetError::OtherSchema(format!(
                "the database has table {present}, but no table {missing}"
            ))),
            _ => Ok(exists),
        }
    }

    fn require(&self, privileges: &[&str]) -> Result<(), TargetError> {
        let database = &self.import.endpoint.database;
        let missing = Vec::from_iter(
            privileges
                .iter()
                .copied()
                .filter(|name| !self.rights.has(name, database)),
        );
        if missing.is_empty() {
            return Ok(());
        }
        Err(self.cannot()(
            Failure::new(
                format!(
                    "{} lacks these privileges on the database: {}",
                    self.import.account,
                    missing.join(", ")
                ),
                format!("run `GRANT ALL ON {database}.* TO …` as an administrator"),
            )
            .with_fault(Fault::PermissionDenied),
        ))
    }

    /// Fails if another database refers to a table that would be replaced. Its key would follow the old table.
    fn refuse_references(&mut self) -> Result<(), TargetError> {
        let keys = fill::foreign_keys(&mut self.import.client).map_err(self.cannot())?;
        let is_own = |name: &str| {
            self.import
                .case
                .is_same(name, &self.import.endpoint.database)
        };
        match keys
            .into_keys()
            .find(|[home, _, parent_home, ..]| !is_own(home) && is_own(parent_home))
        {
            Some([home, child, _, table, _]) => Err(TargetError::Referenced {
                table,
                by: format!("{home}.{child}"),
            }),
            None => Ok(()),
        }
    }

    fn building(&mut self) -> Result<(&mut Build, &mut Import), TargetError> {
        let build = match self.build.take() {
            Some(build) => build,
            None => self
                .require(&BUILDING)
                .and_then(|()| Build::begin(&mut self.import))?,
        };
        Ok((self.build.insert(build), &mut self.import))
    }

    /// Finds out through a new connection what became of a swap. Returns true if it is complete, and false if it has not begun.
    fn find_outcome(&mut self) -> Option<bool> {
        let (build, import) = (self.build.as_ref()?, &mut self.import);
        (!import.client.is_usable()).then_some(())?;
        import.client = session::reconnect(&import.endpoint).ok()?;
        let staged = build.stage.path(build.created.first()?);
        if import
            .client
            .attempt(&format!("SELECT 1 FROM {staged} LIMIT 0"))
            .ok()?
        {
            return Some(false);
        }
        let now = Inventory::read(&mut import.client, &import.endpoint.database).ok()?;
        let has_all = (build.objects.iter()).all(|new| {
            let mut found = now.objects.iter();
            found.any(|(kind, name)| *kind == new.kind && import.case.is_same(name, &new.name))
        });
        (has_all && !now.tables.iter().any(|name| name.starts_with(REPLACED))).then_some(true)
    }
}

impl Target for MysqlTarget {
    fn check(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        let (cannot, import) = (self.cannot(), &mut self.import);
        (import.options, import.source) = (options, import.case.key(&source.name));
        import.schema.old_collation =
            OldCollation::between(source.version.as_deref(), &import.client.version);
        let database = &import.endpoint.database;
        if let Some(rights) = self.rights.beyond(database).filter(|_| !options.is_trusted) {
            return Err(TargetError::PowerfulRole {
                role: import.account.clone(),
                rights,
            });
        }
        import.existing = Inventory::read(&mut import.client, database).map_err(cannot)?;
        match options.existing {
            _ if import.existing == Inventory::default() => Ok(()),
            Existing::Refuse => Err(TargetError::DatabaseNotEmpty(format!(
                "database {database}"
            ))),
            _ if import.replaces_all() => self.refuse_references(),
            _ => Ok(()),
        }
    }

    fn deletion(
        &mut self,
        streams: &[&Stream],
        _: ImportOptions,
    ) -> Result<Option<Deletion>, TargetError> {
        let Import {
            existing, endpoint, ..
        } = &self.import;
        let tables = streams.iter().map(|stream| &stream.meta);
        let tables = tables
            .filter(|meta| meta.kind == StreamKind::Table && self.import.has_table(&meta.name));
        let objects = match self.import.replaces_all() {
            true => existing.titles(),
            false => tables
                .map(|meta| format!("rows of table {}", meta.name))
                .collect(),
        };
        Ok((!objects.is_empty()).then(|| Deletion {
            target: endpoint.to_string(),
            objects,
            ..Deletion::default()
        }))
    }

    fn check_schema(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<(), TargetError> {
        Schema::default().read(meta, content)
    }

    fn check_table(&mut self, meta: &StreamMeta) -> Result<(), TargetError> {
        if self.fills(&meta.name)? {
            return fill::check(&mut self.import, meta).map(drop);
        }
        self.require(&BUILDING)?;
        let Import {
            client,
            endpoint,
            options,
            ..
        } = &mut self.import;
        let mut dialect = dialect::Dialect::new(client, &endpoint.collations);
        for name in meta
            .columns
            .iter()
            .filter_map(|column| column.collation.as_ref())
            .filter(|_| !options.keeps_going)
        {
            let known = dialect.collation(client, name, true);
            known.map_err(refused(format!("cannot create table {}", meta.name)))?;
        }
        Ok(())
    }

    fn begin(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        session::lock(&mut self.import.client, &self.import.endpoint.database)
            .map_err(self.cannot())?;
        self.check(source, options)
    }

    fn stream(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        match meta.kind {
            StreamKind::Tree => Err(TargetError::hostile(&meta.name, "a database has no files")),
            StreamKind::Before | StreamKind::After => self
                .import
                .schema
                .read(meta, content)
                .map(|()| StreamReport::default()),
            StreamKind::Table if self.fills(&meta.name)? => self
                .fill
                .get_or_insert_default()
                .table(&mut self.import, meta, content),
            StreamKind::Table => self
                .building()
                .and_then(|(build, import)| build.table(import, meta, content)),
        }
    }

    fn finish(&mut self) -> Result<Conclusion, TargetError> {
        let cannot = self.cannot();
        let Some(fill) = &mut self.fill else {
            let (build, import) = self.building()?;
            return build.finish(import);
        };
        fill.end_table(&mut self.import.client)?;
        fill.check_keys(&mut self.import).map_err(cannot)?;
        let mut warnings = std::mem::take(&mut fill.warnings);
        warnings.extend(without_jobs(self.import.options, FILLING));
        Ok(Conclusion {
            warnings,
            cautions: fired_triggers(&fill.triggers).into_iter().collect(),
            ..Conclusion::default()
        })
    }

    fn commit(mut self: Box<Self>) -> Result<(), TargetError> {
        if let Some(fill) = &self.fill {
            return fill.commit(&mut self.import).map_err(self.cannot());
        }
        let (build, import) = self.building()?;
        let failure = match build.swap.run(&mut import.client) {
            Ok(()) => {
                return match semicolons::remove(&mut import.client, &build.objects) {
                    // Without a connection, the server still completes its last query.
                    Err(failure) if failure.is_refusal() => {
                        Err(refused("the tables are restored, but not all code")(
                            failure.or_hint("import again with `--replace`"),
                        ))
                    }
                    _ => Ok(()),
                };
            }
            Err(SwapError::Undone(failure)) => failure,
            Err(SwapError::Unknown(failure)) => match self.find_outcome() {
                Some(true) => return Ok(()),
                Some(false) => failure,
                None => Failure::new(
                    failure.to_string(),
                    format!(
                        "the database has either all old or all new tables, and may lack views, routines or triggers. Old tables can be left as {REPLACED}…; import again with `--replace`"
                    ),
                ),
            },
        };
        Err(refused("cannot put the new tables in place")(
            failure.or_hint("the database is as before; remove the cause, then run again"),
        ))
    }
}

impl Drop for MysqlTarget {
    fn drop(&mut self) {
        let Some(build) = &mut self.build else { return };
        let Import {
            client, endpoint, ..
        } = &mut self.import;
        // The session may have ended while it was idle.
        if client.execute(session::reset()).is_err()
            && let Ok(new) = session::reconnect(endpoint)
        {
            *client = new;
        }
        if let Some(loaders) = build.loaders.take() {
            loaders.cancel(client);
        }
        if let Err(error) = Stage::clear(client, &endpoint.database) {
            tracing::debug!(%error, "the next import removes the temporary tables");
        }
    }
}
