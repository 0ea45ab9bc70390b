//! Locks, finds and replaces rows of MySQL and MariaDB.
//!
//! Unless it erases, the transaction is READ COMMITTED, so it locks no gaps between the rows of other tenants. These servers cannot defer a foreign key,
//! so the keys are off: no cascade runs, and the order of the rows does not matter. Triggers always run. There is no DDL, because it
//! would commit.

mod counters;
mod effects;
mod lookup;
mod reach;
mod references;
mod sql;
mod write;

use std::collections::BTreeMap;

use snapshot::source::SourceError;
use tables::database::{
    Database, Description, Edit, Intent, LineVisitor, Record, Scan, Shape, SideEffect, TableChange,
    Term, Triggers, Writer,
};

use self::{reach::Reach, references::Reference};
use super::{
    Transaction, connect,
    edit::{self, Deferred},
    stable::Stable,
};
use crate::mysql::{
    address::Endpoint,
    catalog::listed,
    failure::{Failure, code, failed},
    literal::quote,
};

/// Without `autocommit`, no statement takes effect after the server has rolled the transaction back.
const SETTINGS: &str = "SET autocommit=0, foreign_key_checks=0, unique_checks=1, lock_wait_timeout=60, innodb_lock_wait_timeout=60, \
    @souverain_put_back=1";
const LAX: &str = "SET sql_mode='NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES'";
/// A value that does not fit is an error instead of a warning.
const STRICT: &str = "SET sql_mode='NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,STRICT_ALL_TABLES'";
const TRIGGER_ADVICE: &str = "put the body of these triggers into `IF @souverain_put_back IS NULL THEN … END IF`: docs/put-back.md";
/// Errors for a value that a unique index already has.
const COLLISIONS: [u16; 3] = [1022, 1062, 1586];
/// Error for a write under READ COMMITTED, if the binary log takes only statements.
const NEEDS_ROW_LOG: u16 = 1665;

pub(super) struct Rewriter {
    pub(super) database: Stable,
    /// Edits of the tables without transactions.
    pub(super) deferred: BTreeMap<usize, Deferred>,
    pub(super) has_changes: bool,
    endpoint: Endpoint,
    intent: Intent,
    /// Foreign keys that the caller cannot check.
    references: Vec<Reference>,
    /// Queries for the rows that the transaction has locked.
    locked: Vec<String>,
    /// Number of rows by which each table has grown in the transaction.
    growth: Vec<i64>,
}

/// Reads the schema, and begins a transaction that can replace rows.
pub(crate) fn open(url: &str, intent: Intent) -> Result<Box<dyn Writer>, SourceError> {
    let (client, endpoint) = connect(url)?;
    let mode = match intent {
        Intent::Erase => "ISOLATION LEVEL REPEATABLE READ, READ WRITE",
        Intent::Write | Intent::DryRun => "ISOLATION LEVEL READ COMMITTED",
    };
    let mut transaction = Transaction::begin(client, &endpoint, mode)?;
    transaction.require_all_tables()?;
    let mut prepare = || {
        if intent == Intent::Erase {
            return transaction
                .client
                .execute(edit::SETTINGS)
                .map(|_| Vec::new());
        }
        transaction.client.execute(SETTINGS)?;
        transaction.client.execute(STRICT)?;
        Reference::unchecked(&mut transaction)
    };
    Ok(Box::new(Rewriter {
        references: prepare().map_err(failed("cannot begin to change the database"))?,
        growth: vec![0; transaction.tables.len()],
        database: Stable::new(transaction),
        deferred: BTreeMap::new(),
        has_changes: false,
        endpoint,
        intent,
        locked: Vec::new(),
    }))
}

impl Database for Rewriter {
    fn description(&self) -> &Description {
        self.database.transaction.description()
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        if self.intent == Intent::Erase {
            return self.read_edited(scan, visit);
        }
        self.database.transaction.read_rows(scan, visit)
    }

    fn size_for_lookups(&mut self) -> Option<u64> {
        (self.intent != Intent::Erase).then(|| self.database.transaction.size_for_lookups())?
    }

    fn read_matching(
        &mut self,
        scan: Scan<'_>,
        terms: &[Term],
        visit: &mut LineVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        (self.intent != Intent::Erase)
            .then(|| self.database.transaction.read_matching(scan, terms, visit))?
    }
}

impl Writer for Rewriter {
    fn lock(&mut self, rows: &[(Shape<'_>, Vec<&[u8]>)]) -> Result<(), SourceError> {
        (self.lock_rows(rows)).map_err(refused("cannot lock the rows of the tenant"))
    }

    fn find(
        &mut self,
        shape: Shape<'_>,
        keys: &[Record],
        keeps: bool,
    ) -> Result<Vec<(usize, Record)>, SourceError> {
        let what = format!("cannot read table {}", self.name(shape.table));
        self.find_rows(shape, keys, keeps).map_err(refused(what))
    }

    fn reserve_keys(
        &mut self,
        table: usize,
        column: &str,
        highest: i64,
        count: usize,
    ) -> Result<Vec<i64>, SourceError> {
        let what = format!(
            "cannot get keys for column {column} of {}",
            self.name(table)
        );
        (self.reserve(table, column, highest, count)).map_err(refused(what))
    }

    fn can_skip_triggers(&mut self) -> Result<bool, SourceError> {
        Ok(false)
    }

    fn instead_of_skipping(&self) -> Option<&'static str> {
        Some(TRIGGER_ADVICE)
    }

    fn keeps_parents(&self, _: Triggers) -> bool {
        false
    }

    fn check_reversible(&mut self, tables: &[usize]) -> Result<(), SourceError> {
        (self.reach(tables).map(drop)).map_err(failed("cannot write the rows"))
    }

    fn write(
        &mut self,
        changes: &[TableChange<'_>],
        _: Triggers,
    ) -> Result<Vec<SideEffect>, SourceError> {
        self.apply(changes)
            .map_err(refused("cannot write the rows"))
    }

    fn restart(&mut self) -> Result<(), SourceError> {
        assert_ne!(self.intent, Intent::Erase, "an erasure never begins again");
        self.locked.clear();
        self.growth.fill(0);
        let ended = self
            .database
            .transaction
            .client
            .execute("ROLLBACK")
            .map(drop);
        ended.map_err(failed("cannot begin to change the database"))
    }

    fn edit(&mut self, edits: &[Edit]) -> Result<(), SourceError> {
        assert_eq!(
            self.intent,
            Intent::Erase,
            "positions need one state of the database"
        );
        self.edit_rows(edits)
    }

    fn commit(&mut self) -> Result<Vec<String>, SourceError> {
        if self.intent == Intent::Erase {
            return self.commit_erasure();
        }
        let committed = self.database.transaction.client.execute("COMMIT").map(drop);
        committed.map_err(|failure| match failure.is_refusal() {
            true => refused("cannot commit the changes")(failure),
            false => failed("cannot tell if the changes were committed")(Failure::new(
                failure.to_string(),
                "the tenant has either its old or its new state: `--dry-run` shows which",
            )),
        })?;
        Ok(Vec::new())
    }
}

impl Rewriter {
    fn name(&self, table: usize) -> &str {
        &self.database.transaction.description.tables[table].name
    }

    /// Returns the places to which the triggers of some tables can write. Fails if a rollback would leave a change there, or in these
    /// tables, or if the server hides the code.
    fn reach(&self, changed: &[usize]) -> Result<Reach, Failure> {
        let Transaction { rights, tables, .. } = &self.database.transaction;
        let (database, reach) = (
            &self.endpoint.database,
            Reach::of(&self.database.transaction, changed),
        );
        if !rights.has("TRIGGER", database) || (reach.has_code && !rights.sees_routines(database)) {
            return Err(unchanged(
                format!(
                    "{} may not see the triggers, or the routines that they call",
                    rights.account
                ),
                &format!("run `GRANT TRIGGER, EXECUTE ON {}.* TO …`", quote(database)),
            ));
        }
        let mut written = reach.tables.clone();
        written.extend(changed);
        written.retain(|&table| !tables[table].definition.has_transactions());
        let names = Vec::from_iter(written.iter().map(|&table| self.name(table).to_owned()));
        match names.is_empty() {
            true => Ok(reach),
            false => Err(unchanged(
                format!(
                    "the import or a trigger can change tables without transactions: {}",
                    listed(&names)
                ),
                "convert them with `ALTER TABLE … ENGINE=InnoDB`",
            )),
        }
    }
}

fn unchanged(message: impl Into<String>, next_step: &str) -> Failure {
    Failure::new(message, format!("the database is unchanged; {next_step}"))
}

/// Converts an error without the value that the server quotes.
fn refused(what: impl Into<String>) -> impl FnOnce(Failure) -> SourceError {
    move |failure| {
        let failure = failure.without_value();
        let next_step = match &failure {
            denied if denied.is(code::DENIED) => {
                "the account must be able to read and change the tables: docs/put-back.md"
            }
            busy if busy.is(&[code::DEADLOCK, code::LOCK_TIMEOUT]) => {
                "another session interfered, so run the command again"
            }
            taken if taken.is(&COLLISIONS) => {
                "another row has a value of the tenant in this index: change that row in the application, or the trigger that \
                 inserts it"
            }
            unlogged if unlogged.is(&[NEEDS_ROW_LOG]) => "set binlog_format to ROW or MIXED",
            _ => {
                let hint =
                    "the database is unchanged; check the constraints and triggers of the table";
                return failed(what)(failure.or_hint(hint));
            }
        };
        failed(what)(unchanged(failure.to_string(), next_step))
    }
}
