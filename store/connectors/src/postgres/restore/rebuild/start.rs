//! Chooses among one transaction, several transactions, and several connections.

use protocol::manifest::{StreamKind, StreamMeta};
use snapshot::target::{Content, TargetError};

use super::{Rebuild, has_large_objects};
use crate::{
    connector::{with_fewer_jobs, without_jobs},
    postgres::{
        client::Client,
        failure::Failure,
        restore::{
            emptying, existing, failed,
            parallel::{self, Parallel},
            read_statements,
            staging::{self, Staging},
            statement::{Kind, Statement},
            transactions::Transactions,
        },
    },
};

/// Number of bytes of SQL after the rows that take about one lock.
const BYTES_PER_LOCK: u64 = 80;

impl Rebuild {
    pub(in crate::postgres::restore) fn needs_preview(&self, meta: &StreamMeta) -> bool {
        self.jobs > 1 && meta.kind == StreamKind::After && !has_large_objects(meta)
    }

    /// Looks for row-level security, because workers commit the rows before it is on.
    pub(in crate::postgres::restore) fn preview(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) {
        let read = read_statements(meta, content, &mut |sql| {
            let statement = Statement::parse(String::from_utf8_lossy(sql).into_owned());
            self.hides_rows |= statement.kind == Kind::RowSecurity;
            Ok(())
        });
        self.hides_rows |= read.is_err();
    }

    /// Empties the target, or begins to stage the new objects beside the old ones.
    pub(super) fn start(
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
        let fits = locks <= transactions.capacity * 3 / 4;
        let wants_workers = self.jobs > 1 && !schema.is_empty();
        // Staging would move the schema of the tables that stay.
        let can_stage = (!fits || wants_workers)
            && !self.setup.adds_tables()
            && staging::is_possible(&mut transactions.client, schema, replaces).map_err(cannot())?;
        if wants_workers {
            self.connect_workers(&mut transactions.client, can_stage)
                .map_err(cannot())?;
        }
        if can_stage && (!fits || self.parallel.is_some()) {
            let staging = self.staging.insert(Staging::new(replaces, fits));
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

    /// Connects the workers, or notes why there are fewer than the user has asked for.
    fn connect_workers(&mut self, leader: &mut Client, can_stage: bool) -> Result<(), Failure> {
        let connected = if !can_stage {
            Err("the new tables cannot be built in schemas of their own".to_owned())
        } else if self.fills_extension {
            Err("an extension of the target gets rows".to_owned())
        } else if self.hides_rows
            && let Some(role) = parallel::role_of_all_data(leader)?
        {
            Err(format!(
                "the role {role} could use the new rows before their row-level security is on"
            ))
        } else {
            Parallel::connect(leader, &self.endpoint, &self.setup, self.jobs)?
        };
        self.runner.warnings.extend(match &connected {
            Ok(parallel) => with_fewer_jobs(self.setup.options, parallel.worker_count()),
            Err(reason) => without_jobs(self.setup.options, reason),
        });
        self.parallel = connected.ok();
        Ok(())
    }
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
