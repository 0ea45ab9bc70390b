//! Session that loads rows into the tables of a SQLite database.
//!
//! Foreign keys are off, so nothing cascades. They are checked at the end.

mod catalog;
pub(super) mod keys;
pub(super) mod triggers;

use std::{
    collections::BTreeSet,
    fs::OpenOptions,
    path::{Path, PathBuf},
};

use rusqlite::{Connection, ErrorCode, Row, config::DbConfig, types::ValueRef};
use snapshot::target::{Existing, TargetError};
use tables::{sql::lexer::unquoted, values::Value};

use super::{
    Encoding,
    collation::StandIns,
    connection::{FileConnection, connect_read_only},
    hint, literal, quoted,
    restore::{
        location::{self, DatabaseLocation, ExistingFile},
        rows::bind,
    },
    script::significant,
    syntax,
};
use crate::load::{
    catalog::{Catalog, Table},
    engine::{
        FieldEncoder, NextValues, REFUSED_ROW, column_names, line_len, malformed_row,
        skipped_triggers,
    },
    session::{Batches, Encoder, Mode, Remarks, RowVisitor, Session, SessionOptions},
};

pub(super) struct SqliteSession {
    database: Opened,
    path: PathBuf,
    mode: Mode,
    stand_ins: StandIns,
    /// Names of the prepared tables in lower case.
    prepared: BTreeSet<String>,
    next: NextValues,
    remarks: Remarks,
}

enum Opened {
    File(FileConnection),
    /// An empty database in memory stands for a file that does not exist.
    Missing(Connection),
}

impl SqliteSession {
    pub(super) fn open(path: &Path, options: SessionOptions) -> Result<Self, TargetError> {
        let (path, found) = DatabaseLocation::check_existing(path, Existing::Merge)?;
        let is_missing = found == ExistingFile::Missing;
        if is_missing && options.mode == Mode::Live {
            let created = OpenOptions::new().append(true).create(true).open(&path);
            created.map_err(TargetError::unwritable(&path))?;
        }
        let database = match options.mode {
            Mode::Inspect if is_missing => Connection::open_in_memory().map(Opened::Missing),
            Mode::Inspect => connect_read_only(&path, options.lock_timeout).map(Opened::File),
            Mode::Load | Mode::Live => location::open(&path).map(Opened::File),
        };
        let mut session = Self {
            database: database.map_err(failed("open", &path))?,
            path,
            mode: options.mode,
            stand_ins: StandIns::default(),
            prepared: BTreeSet::new(),
            next: NextValues::default(),
            remarks: Remarks::default(),
        };
        session
            .begin(options)
            .map_err(failed("open", &session.path))?;
        Ok(session)
    }

    fn connection(&self) -> &Connection {
        match &self.database {
            Opened::File(connection) => connection,
            Opened::Missing(connection) => connection,
        }
    }

    fn begin(&mut self, options: SessionOptions) -> rusqlite::Result<()> {
        let connection = self.connection();
        connection.busy_timeout(options.lock_timeout)?;
        connection.set_db_config(
            DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER,
            self.mode == Mode::Live,
        )?;
        connection.execute_batch(if self.mode == Mode::Inspect {
            "BEGIN"
        } else {
            "BEGIN IMMEDIATE"
        })?;
        // A load fills empty tables. Among existing rows, a stand-in would corrupt an index.
        if self.mode != Mode::Live {
            self.stand_ins = StandIns::for_schema(connection)?;
        }
        Ok(())
    }

    fn definition(&self, table: &str) -> rusqlite::Result<String> {
        let query = "SELECT sql FROM main.sqlite_master WHERE type = 'table' AND name = ?1";
        self.connection()
            .query_row(query, [table], |row| row.get(0))
    }

    /// Adds the columns to the error of a check with a name. For other checks, SQLite shows the condition.
    fn with_columns(&self, error: rusqlite::Error, table: &Table) -> rusqlite::Error {
        let rusqlite::Error::SqliteFailure(code, Some(message)) = &error else {
            return error;
        };
        let Some(check) = message.strip_prefix("CHECK constraint failed: ") else {
            return error;
        };
        let sql = self.definition(&table.name.name).unwrap_or_default();
        let words = Vec::from_iter(significant(&sql));
        let is = |word: &str, name: &str| {
            unquoted(word).is_some_and(|word| word.eq_ignore_ascii_case(name))
        };
        let Some(start) = words
            .windows(2)
            .position(|pair| is(pair[0], check) && is(pair[1], "CHECK"))
        else {
            return error;
        };
        let mut depth = 0;
        let condition = Vec::from_iter(words[start + 2..].iter().take_while(|word| {
            depth += i32::from(**word == "(") - i32::from(**word == ")");
            depth > 0
        }));
        let names = table.columns.iter().map(|column| &column.name);
        let names = names.filter(|name| condition.iter().any(|word| is(word, name)));
        let columns = column_names(&table.name.name, names);
        rusqlite::Error::SqliteFailure(*code, Some(format!("{columns}: {message}")))
    }

    /// Only a table with `AUTOINCREMENT` has a counter. SQLite itself moves it past the rows.
    fn advance_counters(&self) -> rusqlite::Result<()> {
        let connection = self.connection();
        for (table, next) in self.next.iter().filter(|(_, next)| *next > 1) {
            let sql = self.definition(&table.name)?;
            if !significant(&sql).any(|word| word.eq_ignore_ascii_case("AUTOINCREMENT")) {
                continue;
            }
            let values = (&table.name, i64::try_from(next - 1).unwrap_or(i64::MAX));
            if connection.execute(
                "UPDATE main.sqlite_sequence SET seq = max(seq, ?2) WHERE name = ?1",
                values,
            )? == 0
            {
                connection.execute("INSERT INTO main.sqlite_sequence VALUES (?1, ?2)", values)?;
            }
        }
        Ok(())
    }
}

impl Session for SqliteSession {
    fn catalog(&mut self) -> Result<Catalog, TargetError> {
        catalog::read(self.connection()).map_err(failed("list the tables of", &self.path))
    }

    fn count(&mut self, table: &Table) -> Result<u64, TargetError> {
        let query = format!("SELECT count(*) FROM {}", path_of(table));
        self.connection()
            .query_row(&query, [], |row| row.get(0))
            .map_err(failed("read", &self.path))
    }

    fn read(
        &mut self,
        table: &Table,
        columns: &[usize],
        visit: &mut RowVisitor<'_>,
    ) -> Result<(), TargetError> {
        let cannot = failed("read", &self.path);
        let list = if columns.is_empty() {
            "NULL".to_owned()
        } else {
            table.list(columns, quoted)
        };
        let mut select = self
            .connection()
            .prepare(&format!("SELECT {list} FROM {}", path_of(table)))
            .map_err(cannot)?;
        let mut rows = select.query([]).map_err(cannot)?;
        while let Some(row) = rows.next().map_err(cannot)? {
            let values = (0..columns.len()).map(|at| row.get_ref(at).map(neutral));
            visit(&values.collect::<Result<Vec<_>, _>>().map_err(cannot)?)?;
        }
        Ok(())
    }

    fn execute(&mut self, sql: &str) -> Result<u64, TargetError> {
        let connection = self.connection();
        let before = connection.total_changes();
        connection
            .execute_batch(sql)
            .map_err(failed("write", &self.path))?;
        // After other statements, SQLite still reports the rows of an earlier one.
        Ok(if connection.total_changes() == before {
            0
        } else {
            connection.changes()
        })
    }

    fn query(&mut self, sql: &str) -> Result<Vec<Vec<Option<String>>>, TargetError> {
        let texts = |row: &Row<'_>| {
            (0..row.as_ref().column_count())
                .map(|at| row.get_ref(at).map(text))
                .collect()
        };
        rows(self.connection(), sql, texts).map_err(failed("read", &self.path))
    }

    fn has_transactional_ddl(&self) -> bool {
        true
    }

    fn prepare(&mut self, tables: &[&Table]) -> Result<(), TargetError> {
        let names = BTreeSet::from_iter(
            tables
                .iter()
                .map(|table| table.name.name.to_ascii_lowercase()),
        );
        if self.mode == Mode::Load {
            let skipped = triggers::keep_indexing(self.connection(), &names)
                .map_err(failed("write", &self.path))?;
            self.remarks.cautions.extend(skipped_triggers(&skipped));
        }
        if self.mode != Mode::Inspect {
            self.prepared.extend(names);
        }
        Ok(())
    }

    fn clear(&mut self, tables: &[&Table]) -> Result<(), TargetError> {
        for table in tables {
            self.execute(&format!("DELETE FROM {}", path_of(table)))?;
        }
        Ok(())
    }

    fn encoder(&self, table: &Table, columns: &[usize]) -> Box<dyn Encoder> {
        Box::new(FieldEncoder::new(
            syntax::of(Encoding::Utf8),
            b',',
            table,
            columns,
        ))
    }

    fn insert(
        &mut self,
        table: &Table,
        columns: &[usize],
        rows: &mut Batches<'_>,
    ) -> Result<u64, TargetError> {
        let action = format!("load table {} of", table.name);
        let cannot = failed(&action, &self.path);
        let source = if columns.is_empty() {
            "DEFAULT VALUES".to_owned()
        } else {
            format!(
                "({}) VALUES ({})",
                table.list(columns, quoted),
                vec!["?"; columns.len()].join(",")
            )
        };
        // An `ON CONFLICT` clause of the table could drop or replace rows without an error.
        let sql = format!("INSERT OR ABORT INTO {} {source}", path_of(table));
        let mut insert = self.connection().prepare(&sql).map_err(cannot)?;
        let mut values = Vec::new();
        let mut count = 0;
        while let Some(mut batch) = rows()? {
            let mut rest = &mut batch[..];
            while !rest.is_empty() {
                let len = line_len(rest, table)?;
                let (line, after) = rest.split_at_mut(len + 1);
                rest = after;
                line[len] = b')';
                let is_row = len == 0 && columns.is_empty()
                    || literal::parse(line, 0, Encoding::Utf8, columns.len(), &mut values)
                        == Ok(len);
                if !is_row || values.len() != columns.len() {
                    return Err(malformed_row(table));
                }
                bind(&mut insert, line, &values, Encoding::Utf8).map_err(cannot)?;
                count += insert
                    .raw_execute()
                    .map_err(|cause| cannot(self.with_columns(cause, table)))?
                    as u64;
            }
        }
        Ok(count)
    }

    fn advance(&mut self, table: &Table, column: usize, next: i128) {
        self.next.set(table, column, next);
    }

    fn finish(&mut self) -> Result<Remarks, TargetError> {
        let tables = std::mem::take(&mut self.prepared);
        if tables.is_empty() {
            return Ok(Remarks::default());
        }
        let mut remarks = std::mem::take(&mut self.remarks);
        let is_touched =
            |child: &str, parent: &str| tables.contains(child) || tables.contains(parent);
        remarks
            .cautions
            .extend(keys::check(self.connection(), &self.path, &is_touched)?);
        self.advance_counters()
            .map_err(failed("write", &self.path))?;
        if self.stand_ins.has_compared() {
            remarks
                .warnings
                .push(self.stand_ins.reindex_request(&self.path));
        }
        Ok(remarks)
    }

    fn commit(mut self: Box<Self>) -> Result<(), TargetError> {
        self.finish()?;
        self.execute("COMMIT").map(drop)
    }
}

fn failed(action: &str, path: &Path) -> impl Fn(rusqlite::Error) -> TargetError + Copy {
    move |cause| TargetError::Database {
        what: format!("cannot {action} the SQLite database {}", path.display()),
        hint: match cause.sqlite_error_code() {
            Some(ErrorCode::ConstraintViolation) => Some(REFUSED_ROW.to_owned()),
            Some(ErrorCode::CannotOpen) => {
                Some("check the path, and that this user may write to its directory".to_owned())
            }
            _ => hint(&cause),
        },
        cause: Box::new(cause),
    }
}

/// Returns the name of a table in SQL.
fn path_of(table: &Table) -> String {
    format!(
        "{}.{}",
        quoted(table.name.namespace.as_deref().unwrap_or("main")),
        quoted(&table.name.name)
    )
}

fn rows<T>(
    connection: &Connection,
    sql: &str,
    read: impl FnMut(&Row<'_>) -> rusqlite::Result<T>,
) -> rusqlite::Result<Vec<T>> {
    connection.prepare(sql)?.query_map([], read)?.collect()
}

fn neutral(value: ValueRef<'_>) -> Value<'_> {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(integer) => Value::Integer(integer),
        ValueRef::Real(real) => Value::Float(real),
        ValueRef::Text(bytes) => Value::from_utf8(bytes),
        ValueRef::Blob(bytes) => Value::Binary(bytes),
    }
}

fn text(value: ValueRef<'_>) -> Option<String> {
    (value != ValueRef::Null).then(|| neutral(value).text(&mut Vec::new()).to_owned())
}
