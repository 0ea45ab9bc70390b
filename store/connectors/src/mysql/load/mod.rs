//! Session that loads rows into the tables of a MySQL or MariaDB database.
//!
//! The server checks no foreign key in this session, so nothing cascades. A query for each key does so at the end.

mod catalog;
mod counters;
mod rows;
mod triggers;

use std::{collections::BTreeMap, ops::ControlFlow};

use protocol::manifest::Column;
use snapshot::target::TargetError;

use self::triggers::TriggerWatch;
use super::{
    catalog::tables::definition,
    client::Client,
    definition::Definition,
    failure::{Failure, refused},
    literal::{quote, split_fields},
    name_case::NameCase,
    projection::Projection,
    restore::{fill, session},
    syntax::SYNTAX,
};
use crate::load::{
    catalog::{Catalog, Sequence, Table, TableName},
    engine::{FieldDecoder, FieldEncoder, NextValues},
    session::{Batches, Encoder, Mode, Remarks, RowVisitor, Session, SessionOptions},
};

/// An id of 0 stays 0. Dates that the calendar lacks only come from a source that has them.
const SETTINGS: &str = "SET sql_mode='STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,NO_ENGINE_SUBSTITUTION', autocommit=0";

pub(super) struct MysqlSession {
    client: Client,
    database: String,
    case: NameCase,
    mode: Mode,
    /// Prepared tables, by the keys of their names.
    prepared: BTreeMap<String, Definition>,
    triggers: TriggerWatch,
    next: NextValues,
    /// Sequences that move by their names, with their next values.
    sequences: Vec<(String, i128)>,
    /// Statements that advance counters. They would commit the transaction.
    after_commit: Vec<String>,
}

impl MysqlSession {
    pub(super) fn open(url: &str, options: SessionOptions) -> Result<Self, TargetError> {
        let (endpoint, mut client, case) = session::open(url)?;
        begin(&mut client, &endpoint.database, options)
            .map_err(refused(format!("cannot write to {endpoint}")))?;
        Ok(Self {
            client,
            database: endpoint.database.clone(),
            case,
            mode: options.mode,
            prepared: BTreeMap::new(),
            triggers: TriggerWatch::default(),
            next: NextValues::default(),
            sequences: Vec::new(),
            after_commit: Vec::new(),
        })
    }

    fn select(&self, values: &str, table: &Table) -> String {
        // Without the lock, the query would miss rows that are newer than the transaction.
        let lock = if self.mode == Mode::Load {
            "LOCK IN SHARE MODE"
        } else {
            ""
        };
        format!("SELECT {values} FROM {} {lock}", quote(&table.name.name))
    }

    fn prepare_table(&mut self, table: &Table) -> Result<(), Failure> {
        let name = &table.name.name;
        let definition = definition(&mut self.client, name)?;
        fill::require_transactions(&definition)?;
        if self.mode == Mode::Load {
            // In an empty table, this locks the place of all new rows.
            self.client
                .execute(format!("SELECT 1 FROM {} LIMIT 1 FOR UPDATE", quote(name)))?;
            self.triggers
                .add(&mut self.client, &self.case.key(name), table)?;
        }
        if self.mode != Mode::Inspect {
            self.prepared.insert(self.case.key(name), definition);
        }
        Ok(())
    }

    fn clear_table(&mut self, name: &str) -> Result<(), Failure> {
        let key = self.case.key(name);
        let first = format!("SELECT 1 FROM {} LIMIT 1 FOR UPDATE", quote(name));
        if self.client.raw_rows(&first)?.is_empty() {
            return Ok(());
        }
        if self.mode == Mode::Load {
            fill::refuse_delete_triggers(&mut self.client, &key)?;
        }
        self.client
            .execute(format!("DELETE FROM {}", quote(name)))?;
        self.triggers.note_cleared(&key);
        Ok(())
    }

    fn try_finish(&mut self) -> Result<Remarks, Failure> {
        let tables = std::mem::take(&mut self.prepared);
        if tables.is_empty() {
            return Ok(Remarks::default());
        }
        let mut remarks = std::mem::take(&mut self.triggers).finish(&mut self.client)?;
        fill::check_keys(&mut self.client, &|database, table| {
            self.case.is_same(database, &self.database)
                && tables.contains_key(&self.case.key(table))
        })?;
        for table in tables.values() {
            remarks.warnings.extend(self.advance_counters(table)?);
        }
        remarks.warnings.extend(self.advance_sequences()?);
        Ok(remarks)
    }
}

impl Session for MysqlSession {
    fn catalog(&mut self) -> Result<Catalog, TargetError> {
        catalog::read(&mut self.client, self.case)
            .map_err(refused("cannot list the tables of the target"))
    }

    fn count(&mut self, table: &Table) -> Result<u64, TargetError> {
        let query = self.select("COUNT(*)", table);
        let count = self.client.value(&query);
        count.map_err(refused(format!(
            "cannot count the rows of table {}",
            table.name
        )))
    }

    fn read(
        &mut self,
        table: &Table,
        columns: &[usize],
        visit: &mut RowVisitor<'_>,
    ) -> Result<(), TargetError> {
        let describe = |&at: &usize| Column {
            name: table.columns[at].name.clone(),
            native_type: table.columns[at].accepts.sql.clone(),
            ..Column::default()
        };
        let described = Vec::from_iter(columns.iter().map(describe));
        let projection = Projection::new(described.iter().map(Some));
        let query = self.select(&projection.sql, table);
        let mut decoder = FieldDecoder::new(SYNTAX, table, columns);
        let mut line = Vec::new();
        let mut fields = Vec::new();
        let read = self.client.for_each_row(query, &mut |mut row| {
            line.clear();
            fields.clear();
            projection.write(&mut row, b',', &mut line)?;
            split_fields(b"", &line, &mut fields);
            Ok(decoder.pass(&line, &fields, visit))
        });
        read.map_err(refused(format!("cannot read table {}", table.name)))?;
        decoder.result
    }

    fn execute(&mut self, sql: &str) -> Result<u64, TargetError> {
        let outcome = self.client.execute(sql).map_err(Failure::without_value);
        Ok(outcome.map_err(refused("cannot change the target"))?.rows)
    }

    fn query(&mut self, sql: &str) -> Result<Vec<Vec<Option<String>>>, TargetError> {
        let mut rows = Vec::new();
        let read = self.client.for_each_row(sql, &mut |mut row| {
            let mut values = Vec::new();
            while !row.0.is_empty() {
                values.push(
                    row.value()?
                        .map(|bytes| String::from_utf8_lossy(bytes).into_owned()),
                );
            }
            rows.push(values);
            Ok(ControlFlow::Continue(()))
        });
        read.map_err(Failure::without_value)
            .map_err(refused("cannot read the target"))?;
        Ok(rows)
    }

    fn has_transactional_ddl(&self) -> bool {
        false
    }

    fn prepare(&mut self, tables: &[&Table]) -> Result<(), TargetError> {
        for table in tables {
            self.prepare_table(table).map_err(refused(format!(
                "cannot load rows into table {}",
                table.name
            )))?;
        }
        Ok(())
    }

    fn clear(&mut self, tables: &[&Table]) -> Result<(), TargetError> {
        for table in tables {
            self.clear_table(&table.name.name)
                .map_err(refused(format!("cannot empty table {}", table.name)))?;
        }
        Ok(())
    }

    fn encoder(&self, table: &Table, columns: &[usize]) -> Box<dyn Encoder> {
        Box::new(FieldEncoder::new(SYNTAX, b',', table, columns))
    }

    fn insert(
        &mut self,
        table: &Table,
        columns: &[usize],
        rows: &mut Batches<'_>,
    ) -> Result<u64, TargetError> {
        self.insert_all(table, columns, rows)
    }

    fn advance(&mut self, table: &Table, column: usize, next: i128) {
        let range = table.columns[column].accepts.range.as_ref();
        self.next.set(
            table,
            column,
            range.map_or(next, |range| next.min(*range.end())),
        );
    }

    fn sequences(&mut self) -> Result<Vec<Sequence>, TargetError> {
        self.list_sequences()
            .map_err(refused("cannot list the sequences of the target"))
    }

    fn advance_sequence(&mut self, name: &TableName, next: i128) {
        self.sequences.push((name.name.clone(), next));
    }

    fn finish(&mut self) -> Result<Remarks, TargetError> {
        self.try_finish().map_err(refused("cannot load the rows"))
    }

    fn commit(mut self: Box<Self>) -> Result<(), TargetError> {
        self.finish()?;
        let end = if self.mode == Mode::Inspect {
            "ROLLBACK"
        } else {
            "COMMIT"
        };
        self.client
            .execute(end)
            .map_err(refused("cannot commit the rows"))?;
        for statement in &self.after_commit {
            // The counter is past the rows already.
            if let Err(error) = self.client.execute(statement) {
                tracing::warn!(%error, "the rows are loaded, but ids of deleted rows can come back: run {statement}");
            }
        }
        Ok(())
    }
}

fn begin(client: &mut Client, database: &str, options: SessionOptions) -> Result<(), Failure> {
    let seconds = options.lock_timeout.as_secs().max(1);
    client.attempt(&format!(
        "SET lock_wait_timeout={seconds}, innodb_lock_wait_timeout={seconds}"
    ))?;
    client.attempt("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")?;
    if options.mode != Mode::Inspect {
        session::lock_within(client, database, seconds)?;
    }
    client.execute(SETTINGS).map(drop)
}
