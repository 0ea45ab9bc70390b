//! Locks, finds and replaces rows of PostgreSQL. Values reach the server only by COPY, into temporary tables.
//!
//! Unless it erases, the transaction is READ COMMITTED: it waits for the writers of a row, and makes no other session fail.

use std::{
    ops::ControlFlow,
    time::{Duration, Instant},
};

use snapshot::source::SourceError;
use tables::database::{Edit, Intent, Record, Shape, SideEffect, TableChange, Triggers, Writer};

use super::{
    PostgresSource,
    database::{PostgresDatabase, STABLE_ORDER},
    error::failed,
    rewrite_statement::COLLISIONS,
};
use crate::{
    fault::Fault,
    postgres::{
        failure::{Failure, code},
        name::{literal, quote},
        session::{self, Purpose},
    },
};

const SETTINGS: &str = "SET LOCAL synchronous_commit = on; SET LOCAL lock_timeout = '60s'";
/// Makes joins with a few rows use indexes.
const CHEAP_PAGES: &str = "SET LOCAL random_page_cost = 0.1";
/// Triggers and the operators of extensions expect the search path of the application.
pub(super) const OWN_PATH: &str = "SET LOCAL search_path TO DEFAULT";
pub(super) const NO_PATH: &str = "SET LOCAL search_path = ''";
/// Time to wait for one row. It is below the default of `deadlock_timeout`, so this session gives way in a deadlock.
const ROW_WAIT: &str = "400ms";
/// Time to wait for all rows.
const LOCK_WAIT: Duration = Duration::from_secs(120);
/// Maximum number of values to draw from a sequence. Unlike `setval`, that cannot undo the draws of other sessions.
const DRAWS_MAX: i64 = 1_000_000;
/// Number of bytes to collect before sending rows.
const CHUNK_SIZE: usize = 64 << 10;

impl PostgresSource {
    /// Reads the schema, and begins a transaction that can replace rows.
    pub(crate) fn into_writer(self, intent: Intent) -> Result<Box<dyn Writer>, SourceError> {
        let mut database = PostgresDatabase::new(self)?;
        database.intent = intent;
        database.restart()?;
        Ok(Box::new(database))
    }
}

impl Writer for PostgresDatabase {
    fn lock(&mut self, rows: &[(Shape<'_>, Vec<&[u8]>)]) -> Result<(), SourceError> {
        let cannot = || refused("cannot lock the rows of the tenant");
        let mut sql = format!("{OWN_PATH}; SET LOCAL lock_timeout = '{ROW_WAIT}';");
        for (shape, rows) in rows {
            let (shape, rows) = (*shape, identifying(*shape, rows));
            let columns = Vec::from_iter(shape.key.iter().map(|&at| shape.columns[at].clone()));
            let key = Vec::from_iter(0..columns.len());
            let shape = match shape.is_unique {
                true => Shape {
                    columns: &columns,
                    key: &key,
                    ..shape
                },
                false => shape,
            };
            let staged = (self.stage(shape.table, shape.columns, &rows)).map_err(cannot())?;
            sql += &format!(
                "SELECT count(*) FROM (SELECT FROM ONLY {} t JOIN {staged} k ON {} FOR UPDATE OF t) locked;",
                self.name(shape.table),
                same_row(shape)
            );
        }
        sql += &format!("{NO_PATH}; {SETTINGS}");
        let started = Instant::now();
        loop {
            match self.client.attempt(&sql).map_err(cannot())? {
                Ok(()) => return Ok(()),
                Err(busy) if busy.is(&[code::LOCK_NOT_AVAILABLE, code::DEADLOCK]) => {
                    if started.elapsed() > LOCK_WAIT {
                        return Err(cannot()(Failure::new(
                            "other transactions keep them locked",
                            "the database is unchanged; suspend the tenant in the application, and run the command again",
                        ).with_fault(Fault::Busy)));
                    }
                }
                Err(failure) => return Err(cannot()(failure)),
            }
        }
    }

    fn find(
        &mut self,
        shape: Shape<'_>,
        keys: &[Record],
        keeps: bool,
    ) -> Result<Vec<(usize, Record)>, SourceError> {
        let what = format!("cannot read table {}", self.name(shape.table));
        (self.find_rows(shape, keys, keeps)).map_err(refused(what))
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
        let sql = "SET LOCAL session_replication_role = replica; SET LOCAL session_replication_role TO DEFAULT";
        let attempt = self.client.attempt(sql);
        Ok((attempt.map_err(refused("cannot check the privileges of the role"))?).is_ok())
    }

    fn write(
        &mut self,
        changes: &[TableChange<'_>],
        triggers: Triggers,
    ) -> Result<Vec<SideEffect>, SourceError> {
        (self.apply(changes, triggers)).map_err(refused("cannot write the rows"))
    }

    fn restart(&mut self) -> Result<(), SourceError> {
        let (purpose, own) = match self.intent {
            // This transaction fails if another session changes the same rows.
            Intent::Erase => (Purpose::Edit, OWN_PATH),
            Intent::Write | Intent::DryRun => (Purpose::Rewrite, CHEAP_PAGES),
        };
        let client = &mut self.client;
        (client.execute("ROLLBACK"))
            .and_then(|()| session::begin(client, purpose))
            .and_then(|()| client.execute(&format!("{SETTINGS}; {own}; {STABLE_ORDER}")))
            .map_err(failed("cannot begin to change the database"))
    }

    fn edit(&mut self, edits: &[Edit]) -> Result<(), SourceError> {
        assert_eq!(
            self.intent,
            Intent::Erase,
            "positions need one state of the database"
        );
        self.edit_rows(edits)
    }

    fn delete_large_objects(
        &mut self,
        ids: &std::collections::BTreeSet<u32>,
    ) -> Result<(), SourceError> {
        if ids.is_empty() {
            return Ok(());
        }
        let ids = Vec::from_iter(ids.iter().map(u32::to_string)).join(",");
        let sql = format!(
            "SELECT pg_catalog.lo_unlink(oid) FROM pg_catalog.pg_largeobject_metadata WHERE oid = ANY('{{{ids}}}')"
        );
        (self.client.execute(&sql))
            .map_err(refused("cannot delete the large objects of the person"))
    }

    fn refresh(&mut self, schema: &str, view: &str) -> Result<Result<(), String>, SourceError> {
        self.refresh_view(schema, view)
    }

    fn commit(&mut self) -> Result<Vec<String>, SourceError> {
        if self.intent == Intent::Erase {
            return self.commit_erasure();
        }
        (self.client.execute("COMMIT")).map_err(|failure| match failure.refusal() {
            Some(_) => refused("cannot commit the changes")(failure),
            None => failed("cannot tell if the changes were committed")(failure.with_hint(
                "the tenant has either its old or its new state: `--dry-run` shows which",
            )),
        })?;
        Ok(Vec::new())
    }
}

impl PostgresDatabase {
    pub(super) fn name(&self, table: usize) -> String {
        self.tables[table].name.quoted()
    }

    /// Returns the name of a table, or of the root of its partitions.
    pub(super) fn root(&mut self, table: usize) -> Result<String, Failure> {
        let oid = self.tables[table].oid;
        let sql = format!("SELECT coalesce(pg_partition_root({oid}), {oid}::regclass)::text");
        self.client.value(&sql)
    }

    /// Copies rows into a new temporary table with the columns `n`, `c0`, `c1` and so on. `n` is the position of the row.
    pub(super) fn stage(
        &mut self,
        table: usize,
        columns: &[String],
        rows: &[impl AsRef<[u8]>],
    ) -> Result<String, Failure> {
        self.staged += 1;
        let staged = format!("pg_temp.souverain_rows_{}", self.staged);
        let column = |(at, name): (usize, &String)| format!(", {} AS c{at}", quote(name));
        let encoding = match self.encoding.is_converted() {
            true => " (ENCODING 'UTF8')",
            false => "",
        };
        let sql = format!(
            "CREATE TEMP TABLE {staged} ON COMMIT DROP AS SELECT 0::bigint AS n{} FROM ONLY {} WITH NO DATA;
             COPY {staged} FROM STDIN{encoding}",
            String::from_iter(columns.iter().enumerate().map(column)),
            self.name(table)
        );
        let (mut copy, mut chunk) = (self.client.copy_in(&sql)?, Vec::new());
        for (position, row) in rows.iter().enumerate() {
            chunk.extend_from_slice(position.to_string().as_bytes());
            for field in tables::database::fields(row.as_ref()).take(columns.len()) {
                chunk.push(b'\t');
                chunk.extend_from_slice(field);
            }
            chunk.push(b'\n');
            if chunk.len() >= CHUNK_SIZE || position + 1 == rows.len() {
                if !copy.write(&chunk)? {
                    break;
                }
                chunk.clear();
            }
        }
        match copy.finish()? == rows.len() as u64 {
            true => Ok(staged),
            false => Err(Failure::plain("a row of the snapshot is malformed")),
        }
    }

    fn find_rows(
        &mut self,
        shape: Shape<'_>,
        keys: &[Record],
        keeps: bool,
    ) -> Result<Vec<(usize, Record)>, Failure> {
        self.client.execute("SAVEPOINT find")?;
        let key = Vec::from_iter(shape.key.iter().map(|&at| shape.columns[at].clone()));
        let staged = self.stage(shape.table, &key, keys)?;
        let equal = |(at, name): (usize, &String)| format!("t.{} = k.c{at}", quote(name));
        let (lock, end) = match keeps {
            true => ("FOR KEY SHARE OF t", NO_PATH),
            // The rollback frees the locks on tables, of which the server has a limited number.
            false => ("", "ROLLBACK TO find"),
        };
        let sql = format!(
            "{OWN_PATH}; COPY (SELECT k.n, {} FROM ONLY {} t JOIN {staged} k ON {} {lock}) TO STDOUT; {end}; RELEASE find",
            list(
                shape
                    .columns
                    .iter()
                    .map(|name| format!("t.{}", quote(name)))
            ),
            self.name(shape.table),
            Vec::from_iter(key.iter().enumerate().map(equal)).join(" AND ")
        );
        let (mut found, mut buffer) = (Vec::new(), Vec::new());
        let PostgresDatabase {
            client, encoding, ..
        } = self;
        let copied = client.copy_out(&sql, &mut |line| {
            let line = encoding.row(line, &mut buffer);
            let mut fields = line[..line.len() - 1].split(|&byte| byte == b'\t');
            let position = fields.next().map(String::from_utf8_lossy);
            let position = position.and_then(|digits| digits.parse::<usize>().ok());
            found.extend(position.map(|at| (at, Vec::from_iter(fields).join(&b'\n'))));
            ControlFlow::Continue(())
        });
        copied.map(|_| found)
    }

    fn reserve(
        &mut self,
        table: usize,
        column: &str,
        mut highest: i64,
        count: usize,
    ) -> Result<Vec<i64>, Failure> {
        let (root, oid) = (self.root(table)?, self.tables[table].oid);
        let client = &mut self.client;
        if count > 0 {
            let used: Option<i64> = client.value(&format!(
                "SELECT max({})::bigint FROM {root}",
                quote(column)
            ))?;
            highest = highest.max(used.unwrap_or_default());
        }
        let sql = format!(
            "SELECT seqrelid::oid, coalesce(pg_sequence_last_value(seqrelid), seqstart - seqincrement), seqincrement
             FROM pg_sequence WHERE seqincrement > 0 AND (seqrelid = pg_get_serial_sequence({}, {name})::regclass
                OR seqrelid IN (SELECT p.refobjid FROM pg_attribute a
                    JOIN pg_attrdef d ON (d.adrelid, d.adnum) = (a.attrelid, a.attnum)
                    JOIN pg_depend p ON (p.classid, p.objid, p.refclassid) = ('pg_attrdef'::regclass, d.oid, 'pg_class'::regclass)
                    WHERE a.attrelid = {oid} AND a.attname = {name} AND pg_get_expr(d.adbin, d.adrelid) LIKE 'nextval(%'))",
            literal(&root),
            name = literal(column)
        );
        let following = |highest: i64| (1..=count as i64).map(move |n| highest.saturating_add(n));
        let rows = client.query(&sql)?;
        let Some(row) = rows.first() else {
            return Ok(following(highest).collect());
        };
        let (sequence, last, step): (u32, i64, i64) = (row.get(0)?, row.get(1)?, row.get(2)?);
        if self.intent == Intent::DryRun {
            return Ok(following(highest.max(last)).collect());
        }
        let draw = |count| format!("nextval({sequence}) FROM generate_series(1, {count})");
        match highest.saturating_sub(last).saturating_add(step - 1) / step {
            ..=0 => {}
            draws @ ..=DRAWS_MAX => {
                client.execute(&format!("SELECT count(*) FROM (SELECT {}) n", draw(draws)))?;
            }
            _ => client.execute(&format!(
                "SELECT setval({sequence}, {highest}) WHERE coalesce(pg_sequence_last_value({sequence}), 0) < {highest}"
            ))?,
        }
        client.values(&format!("SELECT {}", draw(count as i64)))
    }
}

/// Returns the values that identify each row: its unique key, or else all.
fn identifying(shape: Shape<'_>, rows: &[&[u8]]) -> Vec<Record> {
    let values = |row: &&[u8]| match shape.is_unique {
        true => {
            let all = Vec::from_iter(tables::database::fields(row));
            Vec::from_iter(shape.key.iter().map(|&at| all[at])).join(&b'\n')
        }
        false => row.to_vec(),
    };
    rows.iter().map(values).collect()
}

/// Returns the condition for a row `t` of a table, and its copy `k` in a temporary table.
pub(super) fn same_row(shape: Shape<'_>) -> String {
    let own = |at: usize| format!("t.{}", quote(&shape.columns[at]));
    let mut tests = Vec::from_iter(shape.key.iter().map(|&at| format!("{} = k.c{at}", own(at))));
    if !shape.is_unique {
        // Some types have no equality, and others call different values equal.
        let all = 0..shape.columns.len();
        tests.push(format!(
            "ROW({})::pg_catalog.text = ROW({})::pg_catalog.text",
            list(all.clone().map(own)),
            list(all.map(|at| format!("k.c{at}")))
        ));
    }
    tests.join(" AND ")
}

pub(super) fn list(items: impl Iterator<Item = String>) -> String {
    Vec::from_iter(items).join(", ")
}

/// Converts an error without the details from the server, because they quote rows.
fn refused(what: impl Into<String>) -> impl FnOnce(Failure) -> SourceError {
    let hint = |failure: &Failure| match failure {
        _ if failure.is(&[code::INSUFFICIENT_PRIVILEGE]) => {
            "the database is unchanged; the role must be able to change the tables and their sequences, and to create \
             temporary tables: docs/put-back.md"
        }
        _ if failure.is(&[code::DEADLOCK, code::LOCK_NOT_AVAILABLE]) => {
            "the database is unchanged; another session interfered, so run the command again"
        }
        _ if failure.is(&COLLISIONS) => {
            "the database is unchanged; another row has a value of the tenant in this index: change that row in the application"
        }
        _ => {
            "the database is unchanged; check the constraints and triggers of the table; `--without-triggers` runs no \
             triggers and no cascades"
        }
    };
    move |failure| {
        let hint = failure.refusal().map(|_| hint(&failure));
        let failure = failure.without_value();
        failed(what)(match hint {
            Some(hint) => Failure::new(
                failure
                    .refusal()
                    .map_or_else(|| failure.to_string(), str::to_owned),
                hint,
            ),
            None => failure,
        })
    }
}
