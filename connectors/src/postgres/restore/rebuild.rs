//! Runs the SQL of a snapshot, in the order of `pg_restore`: types and tables, rows, indexes and triggers, owners and privileges,
//! materialized views. Event triggers come last, so that nothing of the import fires them.

use protocol::manifest::{Stream, StreamKind, StreamMeta};
use snapshot::target::{Conclusion, Content, StreamReport, TargetError};

use super::{
    Setup, emptying,
    encoding::Encodings,
    existing, failed, fill,
    held::Held,
    read_statements,
    rows::{LoadError, Rows},
    runner::Runner,
    staging::{self, Staging},
    statement::{Kind, Statement},
    transactions::Transactions,
};
use crate::{
    postgres::{failure::Failure, name::TableName, script, session},
    rows::LARGE_OBJECTS,
};

/// Maximum size in bytes of the SQL before the rows.
const SCHEMA_SIZE_MAX: u64 = 256 << 20;
/// Number of bytes of SQL after the rows that take about one lock.
const BYTES_PER_LOCK: u64 = 80;

/// Running import that creates the objects of the snapshot.
pub(super) struct Rebuild {
    setup: Setup,
    runner: Runner,
    /// Present if one transaction has too few locks.
    staging: Option<Staging>,
    is_started: bool,
    tables: Vec<TableName>,
    after_bytes: u64,
    grants: Vec<Statement>,
    held: Held,
}

impl Rebuild {
    pub(super) fn new(setup: Setup, grants: &[String]) -> Result<Self, TargetError> {
        let grants = grants.iter().filter(|_| setup.options.restores_grants);
        Ok(Self {
            grants: grants.map(|sql| grant(sql)).collect::<Result<_, _>>()?,
            runner: Runner::new(setup.options),
            setup,
            staging: None,
            is_started: false,
            tables: Vec::new(),
            after_bytes: 0,
            held: Held::default(),
        })
    }

    /// Puts the large objects last. They have no schema in which they could be staged.
    pub(super) fn arrange(&mut self, streams: &mut [&Stream]) {
        streams.sort_by_key(|stream| has_large_objects(&stream.meta));
        for Stream { meta, .. } in streams.iter().copied() {
            match meta.kind {
                StreamKind::Table => self.tables.extend(TableName::parse(&meta.name)),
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
        if meta.bytes > SCHEMA_SIZE_MAX {
            return Err(TargetError::hostile(&meta.name, "it is too large"));
        }
        let charset = transactions.client.charset().clone();
        let encodings = Encodings::read(
            content
                .fill_buf()
                .map_err(TargetError::unreadable(&meta.name))?,
        );
        encodings
            .check(&charset)
            .map_err(failed("cannot begin the import"))?;
        let mut statements = Vec::new();
        read_statements(meta, content, &mut |sql| {
            statements.push(Statement::parse(
                encodings.decode(sql, &charset).into_owned(),
            ));
            Ok(())
        })?;
        self.runner.encodings = encodings;
        self.start(transactions, &statements)?;
        let mut statements = statements.into_iter();
        statements.try_for_each(|statement| self.statement(transactions, statement, Origin::Before))
    }

    /// Empties the target, or begins to stage the new objects beside the old ones.
    fn start(
        &mut self,
        transactions: &mut Transactions,
        schema: &[Statement],
    ) -> Result<(), TargetError> {
        if std::mem::replace(&mut self.is_started, true) {
            return Ok(());
        }
        self.make_room(transactions, schema)?;
        let kept = self.staging.as_ref().map(Staging::fixed_schemas);
        let warned = self
            .runner
            .warn_of_default_privileges(&mut transactions.client, kept);
        warned.map_err(failed("cannot begin the import"))
    }

    fn make_room(
        &mut self,
        transactions: &mut Transactions,
        schema: &[Statement],
    ) -> Result<(), TargetError> {
        let replaces = self.setup.replaces_all();
        let cannot = || failed("cannot begin the import");
        let mut locks = self.after_bytes / BYTES_PER_LOCK + schema.iter().map(locks).sum::<u64>();
        if replaces {
            emptying::check(&mut transactions.client)?;
            locks += emptying::locks(&mut transactions.client).map_err(cannot())?;
        }
        // Staging would move the schema of the tables that stay.
        if locks > transactions.capacity * 3 / 4
            && !self.setup.adds_tables()
            && staging::is_possible(&mut transactions.client, schema, replaces).map_err(cannot())?
        {
            let staging = self.staging.insert(Staging::new(replaces));
            return staging.begin(transactions, schema).map_err(cannot());
        }
        if replaces {
            let client = &mut transactions.client;
            let emptied = emptying::drop_all(client).and_then(|()| {
                self.setup.extension_tables = existing::extension_tables(client)?;
                existing::empty_extension_tables(client, &self.setup, &self.tables)
            });
            emptied.map_err(failed("cannot empty the target"))?;
        }
        Ok(())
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

    fn table(
        &mut self,
        transactions: &mut Transactions,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let is_building = self.staging.as_ref().is_some_and(Staging::is_building);
        let is_old = TableName::parse(&meta.name)
            .is_some_and(|name| self.setup.extension_tables.contains_key(&name));
        let rows = meta.rows.unwrap_or_default();
        if is_old && is_building && rows > 0 {
            self.held.add_table(meta, content)?;
            return Ok(StreamReport {
                rows,
                ..StreamReport::default()
            });
        }
        let rows = Rows::open(
            meta,
            content,
            &self.runner.encodings,
            transactions.client.charset(),
        )?;
        let report = self
            .load(transactions, rows, is_old)
            .map_err(|error| match error {
                LoadError::Server(failure)
                    if failure.refusal().is_some() && transactions.client.is_usable() =>
                {
                    LoadError::Server(self.runner.offer_to_keep_going(failure)).of(meta)
                }
                error => error.of(meta),
            })?;
        self.runner.is_lenient |= !report.skipped.is_empty();
        Ok(report)
    }

    fn load(
        &mut self,
        transactions: &mut Transactions,
        rows: Rows<'_>,
        is_old: bool,
    ) -> Result<StreamReport, LoadError> {
        // The role may have no rights on the table of an extension.
        if rows.meta.rows == Some(0) {
            return rows.skip();
        }
        if let Some(staging) = self
            .staging
            .as_mut()
            .filter(|staging| staging.is_building())
        {
            if staging.looks_up_names(&rows.head.table) {
                let keeps_going = self.setup.options.keeps_going;
                return staging.load_in_portions(
                    transactions,
                    rows,
                    &self.runner.encodings,
                    keeps_going,
                );
            }
            staging.open_table(transactions, &rows.head.table)?;
        }
        let (client, encodings) = (&mut transactions.client, &self.runner.encodings);
        if self.setup.options.keeps_going {
            return fill::load_or_report(client, rows, encodings);
        }
        let is_new = self.staging.is_none() && !is_old;
        let freezes = is_new && !existing::is_partitioned(client, &rows.head.table)?;
        rows.load(client, encodings, freezes)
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
        self.restore_grants(transactions)?;
        let cannot = || failed("cannot put the restored objects in place");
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

fn has_large_objects(meta: &StreamMeta) -> bool {
    meta.kind == StreamKind::After && meta.name == LARGE_OBJECTS
}

/// Returns about as many locks as a statement takes. A table also has a type, and a table with an index for its long values.
fn locks(statement: &Statement) -> u64 {
    let is_table = ["table", "unlogged table", "materialized view"];
    match is_table
        .iter()
        .any(|kind| statement.starts_with(&format!("create {kind}")))
    {
        true => 4,
        false => 1,
    }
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
