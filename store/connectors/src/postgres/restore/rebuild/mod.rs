//! Runs the SQL of a snapshot, in the order of `pg_restore`: types and tables, rows, indexes and triggers, owners and privileges,
//! materialized views. Event triggers come last, so that nothing of the import fires them.

mod start;
mod tables;

use ::tables::database::LARGE_OBJECTS;
use protocol::manifest::{Stream, StreamKind, StreamMeta};
use snapshot::target::{Conclusion, Content, StreamReport, TargetError};

use super::{
    Setup,
    encoding::Encodings,
    existing, failed,
    held::Held,
    parallel::{self, Parallel},
    read_statements,
    runner::Runner,
    staging::{Staging, Watchdog},
    statement::{Kind, Statement},
    transactions::Transactions,
};
use crate::postgres::{
    charset::Charset, endpoint::Endpoint, failure::Failure, name::TableName, script, session,
};

/// Maximum size in bytes of a script that is read as a whole.
const SCHEMA_SIZE_MAX: u64 = 256 << 20;

/// Running import that creates the objects of the snapshot.
pub(super) struct Rebuild {
    setup: Setup,
    runner: Runner,
    /// Present if one transaction has too few locks, or if workers share the work.
    staging: Option<Staging>,
    endpoint: Endpoint,
    /// Number of workers to ask the server for.
    jobs: usize,
    parallel: Option<Parallel>,
    /// True if an existing table of an extension gets rows.
    fills_extension: bool,
    /// True if the SQL after the rows may turn on row-level security.
    hides_rows: bool,
    is_started: bool,
    tables: Vec<TableName>,
    after_bytes: u64,
    grants: Vec<Statement>,
    held: Held,
}

impl Rebuild {
    pub(super) fn new(
        setup: Setup,
        endpoint: &Endpoint,
        grants: &[String],
    ) -> Result<Self, TargetError> {
        let grants = grants.iter().filter(|_| setup.options.restores_grants);
        Ok(Self {
            grants: grants.map(|sql| grant(sql)).collect::<Result<_, _>>()?,
            runner: Runner::new(setup.options),
            jobs: parallel::jobs(setup.options, &[]),
            setup,
            staging: None,
            endpoint: endpoint.clone(),
            parallel: None,
            fills_extension: false,
            hides_rows: false,
            is_started: false,
            tables: Vec::new(),
            after_bytes: 0,
            held: Held::default(),
        })
    }

    /// Puts the large objects last. They have no schema in which they could be staged.
    pub(super) fn arrange(&mut self, streams: &mut [&Stream]) {
        streams.sort_by_key(|stream| has_large_objects(&stream.meta));
        self.jobs = parallel::jobs(self.setup.options, streams);
        for Stream { meta, .. } in streams.iter().copied() {
            match meta.kind {
                StreamKind::Table => {
                    let name = TableName::parse(&meta.name);
                    let is_old = |name| self.setup.extension_tables.contains_key(name);
                    self.fills_extension |=
                        meta.rows != Some(0) && name.as_ref().is_some_and(is_old);
                    self.tables.extend(name);
                }
                StreamKind::After if !has_large_objects(meta) => self.after_bytes += meta.bytes,
                _ => {}
            }
        }
    }

    pub(super) fn stream(
        &mut self,
        transactions: &mut Transactions,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        if meta.kind == StreamKind::Before && !self.is_started {
            self.schema(transactions, meta, content)?;
        } else {
            self.start(transactions, &[])?;
            match meta.kind {
                StreamKind::Table => return self.table(transactions, meta, content),
                _ if self.setup.options.partial => {}
                _ => self.script(transactions, meta, content)?,
            }
        }
        if !transactions
            .is_intact()
            .map_err(failed("cannot continue the import"))?
        {
            return Err(TargetError::hostile(
                &meta.name,
                "its SQL ends the transaction of the import",
            ));
        }
        Ok(StreamReport {
            skipped: std::mem::take(&mut self.runner.skipped),
            ..StreamReport::default()
        })
    }

    /// Reads the whole SQL before the rows first: it shows how many locks the import needs.
    fn schema(
        &mut self,
        transactions: &mut Transactions,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<(), TargetError> {
        let charset = transactions.client.charset().clone();
        let encodings = Encodings::read(
            content
                .fill_buf()
                .map_err(TargetError::unreadable(&meta.name))?,
        );
        encodings
            .check(&charset)
            .map_err(failed("cannot begin the import"))?;
        let statements = read_whole(meta, content, &encodings, &charset)?;
        self.runner.encodings = encodings;
        self.start(transactions, &statements)?;
        let mut statements = statements.into_iter();
        statements
            .try_for_each(|statement| self.statement(transactions, statement, Origin::Before))?;
        match (&mut self.parallel, &mut self.staging) {
            (Some(parallel), Some(staging)) => parallel
                .begin(transactions, staging)
                .map_err(failed("cannot begin to load the tables")),
            _ => Ok(()),
        }
    }

    fn script(
        &mut self,
        transactions: &mut Transactions,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<(), TargetError> {
        if has_large_objects(meta) {
            self.switch(transactions)?;
        }
        if let (Some(parallel), Some(staging)) = (&mut self.parallel, &mut self.staging)
            && staging.is_building()
        {
            let statements = read_whole(
                meta,
                content,
                &self.runner.encodings,
                transactions.client.charset(),
            )?;
            let cannot = || failed("cannot build the indexes");
            staging.share(transactions).map_err(cannot())?;
            let rest = parallel
                .build_indexes(statements, staging)
                .map_err(cannot())?;
            parallel.hand_back(transactions).map_err(cannot())?;
            if staging.opens_all {
                self.switch(transactions)?;
            }
            return (rest.into_iter())
                .try_for_each(|statement| self.statement(transactions, statement, Origin::After));
        }
        let charset = transactions.client.charset().clone();
        read_statements(meta, content, &mut |sql| {
            let statement =
                Statement::parse(self.runner.encodings.decode(sql, &charset).into_owned());
            self.statement(transactions, statement, Origin::After)
        })
    }

    fn statement(
        &mut self,
        transactions: &mut Transactions,
        mut statement: Statement,
        origin: Origin,
    ) -> Result<(), TargetError> {
        let (is_grant, size) = (origin == Origin::Grants, statement.sql.len() as u64);
        let is_new = origin == Origin::Before && statement.starts_with("create");
        let staging = self
            .staging
            .as_mut()
            .filter(|staging| staging.is_building());
        match &statement.kind {
            Kind::ClearSearchPath => return Ok(()),
            Kind::Setting { name, .. } if session::decides(name) => return Ok(()),
            Kind::Setting { name, .. } => {
                let start = format!("SET LOCAL {name} ");
                statement.sql = format!("SET LOCAL{}", &statement.sql["SET".len()..]);
                transactions
                    .settings
                    .retain(|known| !known.starts_with(&start));
                transactions.settings.push(statement.sql.clone());
                return self.runner.run(&mut transactions.client, &statement, false);
            }
            Kind::Refresh => self.held.refreshes.push(statement),
            Kind::EventTrigger => self.held.event_triggers.push((statement, is_grant)),
            _ if !is_new
                && staging
                    .as_ref()
                    .is_some_and(|staging| staging.must_wait(&statement)) =>
            {
                self.held.statements.push((statement, is_grant));
            }
            _ => {
                let Some(staging) = staging else {
                    return self
                        .runner
                        .run(&mut transactions.client, &statement, is_grant);
                };
                let cannot = || failed(format!("cannot stage `{}`", statement.title()));
                if staging
                    .open_for(transactions, &statement)
                    .map_err(cannot())?
                {
                    self.runner
                        .run(&mut transactions.client, &statement, is_grant)?;
                }
                return staging
                    .record(&mut transactions.client, &statement)
                    .map_err(cannot());
            }
        }
        self.held.count(size)
    }

    fn restore_grants(&mut self, transactions: &mut Transactions) -> Result<(), TargetError> {
        let mut grants = std::mem::take(&mut self.grants).into_iter();
        grants.try_for_each(|statement| self.statement(transactions, statement, Origin::Grants))
    }

    /// Begins the transaction that puts the staged objects in the place of the old ones.
    fn switch(&mut self, transactions: &mut Transactions) -> Result<(), TargetError> {
        if !self.staging.as_ref().is_some_and(Staging::is_building) {
            return Ok(());
        }
        let cannot = || failed("cannot put the restored objects in place");
        if let Some(parallel) = &mut self.parallel {
            parallel.hand_back(transactions).map_err(cannot())?;
        }
        // With enough locks, all that is left runs after the switch, in the same order as without staging.
        let has_locks = self
            .staging
            .as_ref()
            .is_some_and(|staging| staging.opens_all);
        if !has_locks {
            self.restore_grants(transactions)?;
        }
        if let Some(staging) = &mut self.staging {
            staging.switch(transactions).map_err(cannot())?;
        }
        if self.setup.replaces_all() {
            existing::empty_extension_tables(&mut transactions.client, &self.setup, &self.tables)
                .map_err(cannot())?;
        }
        for (meta, mut content) in std::mem::take(&mut self.held.tables) {
            let report = self.table(transactions, &meta, &mut content)?;
            self.runner.skipped.extend(report.skipped);
        }
        if has_locks {
            for (statement, is_grant) in std::mem::take(&mut self.held.statements) {
                self.runner
                    .run(&mut transactions.client, &statement, is_grant)?;
            }
        }
        Ok(())
    }

    pub(super) fn finish(
        &mut self,
        transactions: &mut Transactions,
    ) -> Result<Conclusion, TargetError> {
        self.start(transactions, &[])?;
        self.switch(transactions)?;
        self.restore_grants(transactions)?;
        let held = std::mem::take(&mut self.held);
        for (statement, is_grant) in &held.statements {
            if let Some(staging) = &mut self.staging {
                let placed = staging.place_for(&mut transactions.client, statement);
                placed.map_err(failed("cannot put the restored objects in place"))?;
            }
            self.runner
                .run(&mut transactions.client, statement, *is_grant)?;
        }
        if let Some(staging) = &mut self.staging {
            let moved = staging.move_rest(transactions);
            // If the new objects are committed, a failure can no longer undo the import.
            self.runner.is_lenient |=
                moved.map_err(failed("cannot put the restored objects in place"))?;
        }
        let client = &mut transactions.client;
        for statement in &held.refreshes {
            (self.runner.refresh(client, statement))
                .map_err(failed(format!("cannot run `{}`", statement.title())))?;
        }
        for (statement, is_grant) in &held.event_triggers {
            self.runner.run(client, statement, *is_grant)?;
        }
        Ok(Conclusion {
            warnings: self.runner.take_warnings(),
            skipped: std::mem::take(&mut self.runner.skipped),
            ..Conclusion::default()
        })
    }

    /// Returns true if some transactions of the import are committed before its end.
    pub(super) fn is_staged(&self) -> bool {
        self.staging.is_some()
    }

    /// Disconnects the workers, whose locks would keep [`Rebuild::clean_up`] waiting.
    pub(super) fn end_workers(&mut self) -> Option<Watchdog> {
        self.parallel.take().map(Parallel::into_watchdog)
    }

    /// Removes the old objects after the commit, or else the new ones.
    pub(super) fn clean_up(&self, transactions: &mut Transactions) -> Result<(), Failure> {
        match &self.staging {
            Some(staging) => staging.clean_up(transactions, &self.runner.created_roles),
            None => Ok(()),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Before,
    After,
    Grants,
}

fn read_whole(
    meta: &StreamMeta,
    content: &mut dyn Content,
    encodings: &Encodings,
    charset: &Charset,
) -> Result<Vec<Statement>, TargetError> {
    if meta.bytes > SCHEMA_SIZE_MAX {
        return Err(TargetError::hostile(&meta.name, "it is too large"));
    }
    let mut statements = Vec::new();
    read_statements(meta, content, &mut |sql| {
        statements.push(Statement::parse(
            encodings.decode(sql, charset).into_owned(),
        ));
        Ok(())
    })?;
    Ok(statements)
}

fn has_large_objects(meta: &StreamMeta) -> bool {
    meta.kind == StreamKind::After && meta.name == LARGE_OBJECTS
}

/// Refuses statements that no schema may contain, such as `COMMIT`.
fn grant(sql: &str) -> Result<Statement, TargetError> {
    let what = match script::statements(sql.as_bytes()).as_deref() {
        Ok([only]) if only.end == sql.trim_end().len() => {
            return Ok(Statement::parse(sql[only.clone()].to_owned()));
        }
        Ok(_) => "an entry is not a single statement".to_owned(),
        Err(what) => format!("it contains {what}"),
    };
    let stream = "of privileges".to_owned();
    Err(TargetError::Hostile { stream, what })
}
