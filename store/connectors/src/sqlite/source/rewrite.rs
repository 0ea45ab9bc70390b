//! Finds and replaces rows of SQLite. The transaction is the only writer, and values reach it only as parameters.

use std::{
    collections::BTreeSet,
    hash::{BuildHasher, RandomState},
    ops::ControlFlow,
    sync::{Arc, Mutex},
};

use rusqlite::{
    Connection, ErrorCode, OpenFlags, OptionalExtension,
    config::DbConfig,
    hooks::{AuthAction, AuthContext, Authorization},
    params_from_iter,
    types::{ToSqlOutput, ValueRef},
};
use snapshot::source::SourceError;
use tables::database::{
    Database, Edit, Intent, Record, Scan, Shape, SideEffect, TableChange, Triggers, Writer,
};

use super::{
    SqliteSource, database,
    database::SqliteDatabase,
    reader::Reader,
    rewrite_sql::{self as sql, Parameters},
};
use crate::sqlite::{Encoding, connection::connect, literal, quoted};

/// Foreign keys are off, so that no cascade runs and the order of the rows does not matter.
const SETTINGS: &str = "PRAGMA foreign_keys=OFF; PRAGMA synchronous=FULL";

impl SqliteSource {
    /// Opens the database, locks it unless the intent is a dry run, and reads the schema.
    pub(crate) fn into_writer(self, intent: Intent) -> Result<Box<dyn Writer>, SourceError> {
        let failed = |cause| database(format!("cannot change {}", self.path.display()), cause);
        let connection = connect(&self.path, OpenFlags::SQLITE_OPEN_READ_WRITE).map_err(failed)?;
        (connection.execute_batch(&format!("{SETTINGS}; {}", begin(intent)))).map_err(failed)?;
        if intent != Intent::Erase {
            // Triggers of the application can maintain its full-text indexes.
            (connection.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, true))
                .map_err(failed)?;
        }
        self.check_roots(&connection)?;
        let database = SqliteDatabase::new(Reader::of_writer(self, connection))?;
        Ok(Box::new(SqliteDatabase { intent, ..database }))
    }
}

fn begin(intent: Intent) -> &'static str {
    match intent {
        Intent::Write => "PRAGMA temp_store=MEMORY; BEGIN IMMEDIATE",
        Intent::Erase => "PRAGMA secure_delete=ON; BEGIN IMMEDIATE",
        Intent::DryRun => "PRAGMA temp_store=MEMORY; BEGIN",
    }
}

impl Writer for SqliteDatabase {
    /// The transaction already has the only lock that SQLite knows.
    fn lock(&mut self, _: &[(Shape<'_>, Vec<&[u8]>)]) -> Result<(), SourceError> {
        Ok(())
    }

    fn find(
        &mut self,
        shape: Shape<'_>,
        keys: &[Record],
        _: bool,
    ) -> Result<Vec<(usize, Record)>, SourceError> {
        let (name, encoding) = (self.name(shape.table), self.encoding);
        let find = || {
            let mut found = Vec::new();
            let collations = sql::collations(self.connection(), name, shape)?;
            for (chunk, keys) in keys.chunks(sql::KEYS_MAX).enumerate() {
                let query = sql::find(name, shape, &collations, keys.len());
                let mut select = self.connection().prepare_cached(&query)?;
                let parameters = Parameters::parse(&keys.join(&b'\n'), encoding)?;
                let mut rows = select.query(params_from_iter(parameters.values()))?;
                while let Some(row) = rows.next()? {
                    let mut record = Vec::new();
                    for column in 1..=shape.columns.len() {
                        record.extend((column > 1).then_some(b'\n'));
                        put_value(row.get_ref(column)?, encoding, &mut record);
                    }
                    found.push((chunk * sql::KEYS_MAX + row.get::<_, usize>(0)?, record));
                }
            }
            Ok(found)
        };
        find().map_err(|cause| database(format!("cannot read table {name}"), cause))
    }

    /// The counter of AUTOINCREMENT rises with each insert by itself.
    fn reserve_keys(
        &mut self,
        table: usize,
        column: &str,
        highest: i64,
        count: usize,
    ) -> Result<Vec<i64>, SourceError> {
        if count == 0 {
            return Ok(Vec::new());
        }
        let (name, column, connection) = (self.name(table), quoted(column), self.connection());
        let used = || {
            let sql = format!(
                "SELECT {column} FROM main.{} WHERE typeof({column}) = 'integer' ORDER BY 1 DESC LIMIT 1",
                quoted(name)
            );
            let mut used: Option<i64> =
                (connection.query_row(&sql, [], |row| row.get(0))).optional()?;
            if connection.table_exists(Some("main"), "sqlite_sequence")? {
                let sql = "SELECT max(seq) FROM main.sqlite_sequence WHERE name = ?";
                used = used.max(connection.query_row(sql, [name], |row| row.get(0))?);
            }
            Ok(used.unwrap_or_default().max(highest))
        };
        let used = used().map_err(|cause| database(format!("cannot read table {name}"), cause))?;
        Ok((1..=count as i64).map(|n| used.saturating_add(n)).collect())
    }

    fn can_skip_triggers(&mut self) -> Result<bool, SourceError> {
        Ok(true)
    }

    fn keeps_parents(&self, _: Triggers) -> bool {
        true
    }

    fn write(
        &mut self,
        changes: &[TableChange<'_>],
        triggers: Triggers,
    ) -> Result<Vec<SideEffect>, SourceError> {
        let failed = |cause| database("cannot write the rows".to_owned(), cause);
        let option = DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER;
        (self
            .connection()
            .set_db_config(option, triggers == Triggers::Run))
        .map_err(failed)?;
        let (hasher, mut watched) = (RandomState::new(), Vec::new());
        for table in self.reach(changes).map_err(failed)? {
            let mut hashes = Vec::new();
            self.read_rows(Scan::all(table), &mut |line| {
                hashes.push(hasher.hash_one(line));
                ControlFlow::Continue(())
            })?;
            hashes.sort_unstable();
            watched.push((table, hashes));
        }
        self.apply(changes)?;
        let mut effects = Vec::new();
        for (table, hashes) in watched {
            let (mut written, mut growth) = (Vec::new(), -(hashes.len() as i64));
            self.read_rows(Scan::all(table), &mut |line| {
                growth += 1;
                if hashes.binary_search(&hasher.hash_one(line)).is_err() {
                    written.push(line.to_vec());
                }
                ControlFlow::Continue(())
            })?;
            effects.push(SideEffect {
                table,
                written,
                growth,
            });
        }
        Ok(effects)
    }

    fn restart(&mut self) -> Result<(), SourceError> {
        self.execute(&format!("ROLLBACK; {}", begin(self.intent)))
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
        self.execute("COMMIT")?;
        Ok(Vec::new())
    }
}

impl SqliteDatabase {
    fn connection(&self) -> &Connection {
        &self.reader.connection
    }

    fn name(&self, table: usize) -> &str {
        &self.description.tables[table].name
    }

    fn execute(&self, sql: &str) -> Result<(), SourceError> {
        let path = self.reader.source.path.display();
        (self.connection().execute_batch(sql))
            .map_err(|cause| database(format!("cannot change {path}"), cause))
    }

    /// Returns the tables to which the triggers of the changed tables can write.
    fn reach(&self, changes: &[TableChange<'_>]) -> rusqlite::Result<Vec<usize>> {
        let names = Arc::new(Mutex::new(BTreeSet::new()));
        let (seen, connection) = (names.clone(), self.connection());
        connection.authorizer(Some(move |context: AuthContext<'_>| {
            if let AuthAction::Insert { table_name }
            | AuthAction::Delete { table_name }
            | AuthAction::Update { table_name, .. } = context.action
                && context.accessor.is_some()
            {
                let mut seen = seen.lock().expect("no panic while it is held");
                seen.insert(table_name.to_ascii_lowercase());
            }
            Authorization::Allow
        }));
        let prepared = changes.iter().try_for_each(|change| {
            let (name, shape) = (self.name(change.shape.table), change.shape);
            let all = Vec::from_iter(0..shape.columns.len());
            let statements = [
                format!("DELETE FROM main.{}", quoted(name)),
                sql::update(name, Shape { key: &all, ..shape }, &[], &all),
                sql::insert(name, shape.columns),
            ];
            (statements.iter()).try_for_each(|sql| connection.prepare(sql).map(drop))
        });
        connection.authorizer(None::<fn(AuthContext<'_>) -> Authorization>);
        let names = names.lock().expect("no panic while it is held");
        let tables = 0..self.description.tables.len();
        let is_reached = |table: &usize| names.contains(&self.name(*table).to_ascii_lowercase());
        prepared.map(|()| tables.filter(is_reached).collect())
    }

    /// Deletes, then updates, then inserts, so that unique values are free when they are needed.
    fn apply(&self, changes: &[TableChange<'_>]) -> Result<(), SourceError> {
        let failed = |change: &TableChange<'_>| {
            let what = format!("cannot change table {}", self.name(change.shape.table));
            move |cause| refused(what, cause)
        };
        for change in changes.iter().rev() {
            (self.delete(change.shape, &change.deleted)).map_err(failed(change))?;
        }
        for change in changes {
            let (name, shape) = (self.name(change.shape.table), change.shape);
            let write = || {
                // Rows that swap unique values must all be gone before the first one returns.
                let blocked = self.update(change)?;
                let [old, new] = [0, 1].map(|at| Vec::from_iter(blocked.iter().map(|row| row[at])));
                self.delete(shape, &old)?;
                self.run(&sql::insert(name, shape.columns), &new)?;
                let columns = &shape.columns[..change.inserted_columns];
                self.run(&sql::insert(name, columns), &change.inserted)
            };
            write().map_err(failed(change))?;
        }
        Ok(())
    }

    fn delete(&self, shape: Shape<'_>, rows: &[&[u8]]) -> rusqlite::Result<()> {
        let sql = sql::delete(self.connection(), self.name(shape.table), shape)?;
        self.run(&sql, rows)
    }

    /// Updates the rows, and returns those that a unique value of another row blocks.
    fn update<'r>(&self, change: &TableChange<'r>) -> rusqlite::Result<Vec<[&'r [u8]; 2]>> {
        let (name, mut blocked) = (self.name(change.shape.table), Vec::new());
        let collations = sql::collations(self.connection(), name, change.shape)?;
        let sql = sql::update(name, change.shape, &collations, &change.changed_columns());
        for row in &change.updated {
            match self.run(&sql, &row[1..]) {
                Err(error) if is_collision(&error) && !self.connection().is_autocommit() => {
                    blocked.push(*row);
                }
                outcome => outcome?,
            }
        }
        Ok(blocked)
    }

    /// Runs a statement for each row, whose values are its numbered parameters.
    fn run(&self, sql: &str, rows: &[&[u8]]) -> rusqlite::Result<()> {
        if rows.is_empty() {
            return Ok(());
        }
        let mut statement = self.connection().prepare_cached(sql)?;
        for row in rows {
            let parameters = Parameters::parse(row, self.encoding)?;
            let used: Vec<ToSqlOutput<'_>> =
                (parameters.values().take(statement.parameter_count())).collect();
            statement.execute(params_from_iter(used))?;
        }
        Ok(())
    }
}

/// Converts the error of a statement that changes rows.
fn refused(what: String, cause: rusqlite::Error) -> SourceError {
    let next_step = match cause.sqlite_error_code() {
        _ if is_collision(&cause) => {
            "another row has a value of the tenant in this index: change that row in the application"
        }
        Some(ErrorCode::ConstraintViolation) => {
            "check the constraints and triggers of the table; `--without-triggers` runs no triggers"
        }
        _ => return database(what, cause),
    };
    SourceError::Database {
        what,
        hint: Some(format!("the database is unchanged; {next_step}")),
        cause: Box::new(cause),
    }
}

fn is_collision(error: &rusqlite::Error) -> bool {
    error.sqlite_error().is_some_and(|error| {
        error.code == ErrorCode::ConstraintViolation
            && error.extended_code == rusqlite::ffi::SQLITE_CONSTRAINT_UNIQUE
    })
}

fn put_value(value: ValueRef<'_>, encoding: Encoding, out: &mut Vec<u8>) {
    let Ok(()) = match value {
        ValueRef::Null => return out.extend_from_slice(b"NULL"),
        ValueRef::Integer(integer) => literal::put_integer(out, integer),
        ValueRef::Real(real) => literal::put_real(out, real),
        ValueRef::Blob(blob) => literal::put_blob(out, blob),
        ValueRef::Text(text) if encoding == Encoding::Utf8 => {
            literal::put_text(out, text, encoding)
        }
        ValueRef::Text(text) => {
            let stored = encoding.encode(&String::from_utf8_lossy(text));
            literal::put_text(out, &stored, encoding)
        }
    };
}
