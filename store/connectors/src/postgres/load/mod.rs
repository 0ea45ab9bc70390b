//! Session that loads rows into the tables of a PostgreSQL database, with `COPY`.

mod catalog;
pub(super) mod clearing;
pub(super) mod counters;
pub(super) mod rows;
pub(super) mod suspension;

use snapshot::target::TargetError;
use tables::rows::tab_separated::split_at_tabs;

use self::suspension::Suspension;
use super::{
    client::{Client, Row},
    failure::Failure,
    name::{literal, oid_array, quote},
    restore::{connect, failed},
    session::{self, Purpose},
    syntax::SYNTAX,
};
use crate::{
    fault::Fault,
    load::{
        catalog::{Catalog, Sequence, Table, TableName},
        engine::{FieldDecoder, NextValues, fired_triggers, skipped_triggers},
        session::{Batches, Encoder, Mode, Remarks, RowVisitor, Session, SessionOptions},
    },
};

/// Lets the functions of checks, defaults and triggers find their objects as they do for the application.
const USUAL_PATH: &str = "SET LOCAL search_path TO DEFAULT";
/// Keeps objects of users out of the queries of the catalog.
const EMPTY_PATH: &str = "SET LOCAL search_path = ''";
/// Parameters with which the addresses of applications give the search path.
const PATH_PARAMETERS: [&str; 4] = [
    "currentSchema",
    "schema",
    "schema_search_path",
    "search_path",
];

pub(super) struct PostgresSession {
    client: Client,
    mode: Mode,
    /// Ids of the prepared tables.
    prepared: Vec<u32>,
    suspension: Suspension,
    next: NextValues,
    /// Sequences that move by their names, with their next values.
    sequences: Vec<(TableName, i128)>,
    remarks: Remarks,
}

impl PostgresSession {
    pub(super) fn open(address: &str, options: SessionOptions) -> Result<Self, TargetError> {
        let (endpoint, mut client) = connect(address)?;
        begin(&mut client, options)
            .and_then(|()| note_schema(&mut client, address))
            .map_err(failed(format!("cannot write to {endpoint}")))?;
        Ok(Self {
            client,
            mode: options.mode,
            prepared: Vec::new(),
            suspension: Suspension::default(),
            next: NextValues::default(),
            sequences: Vec::new(),
            remarks: Remarks::default(),
        })
    }

    fn ids(&mut self, tables: &[&Table]) -> Result<Vec<u32>, Failure> {
        ids(&mut self.client, tables.iter().map(|table| quoted(table)))
    }

    /// Returns statements in which a query sees the rows that a policy hides from their table's owner.
    fn revealing(&mut self, table: &Table, query: &str) -> Result<String, Failure> {
        let name = quoted(table);
        let hides_rows = self.client.value(&format!(
            "SELECT row_security_active(oid) AND pg_has_role(relowner, 'USAGE') FROM pg_class WHERE oid = {}::regclass",
            literal(&name)
        ))?;
        let reveal = if hides_rows {
            format!("ALTER TABLE {name} NO FORCE ROW LEVEL SECURITY;")
        } else {
            String::new()
        };
        // The rollback also frees the locks, of which the server has a limited number.
        Ok(format!(
            "SAVEPOINT s; {reveal} {query}; ROLLBACK TO s; RELEASE s"
        ))
    }

    fn try_prepare(&mut self, tables: &[&Table]) -> Result<(), Failure> {
        let ids = self.ids(tables)?;
        let client = &mut self.client;
        check_rights(client, &ids)?;
        if self.mode == Mode::Inspect {
            return Ok(());
        }
        // A role that may only insert cannot take this lock.
        let lockable: Vec<String> = client.values(&format!(
            "SELECT {} FROM pg_class WHERE oid = ANY({}) AND has_table_privilege(oid, 'UPDATE, DELETE, TRUNCATE') ORDER BY oid",
            clearing::OWN_ROWS,
            oid_array(ids.iter().copied())
        ))?;
        if !lockable.is_empty() {
            client.execute(&format!(
                "LOCK {} IN SHARE ROW EXCLUSIVE MODE",
                lockable.join(", ")
            ))?;
        }
        self.suspension.keys(client, &ids)?;
        if self.mode == Mode::Load {
            let skipped = self.suspension.triggers(client, &ids)?;
            self.remarks.cautions.extend(skipped_triggers(&skipped));
            let active = suspension::active_triggers(client, &ids)?;
            self.remarks.warnings.extend(fired_triggers(&active));
        }
        self.prepared.extend(ids);
        Ok(())
    }

    fn try_finish(&mut self) -> Result<Remarks, Failure> {
        let client = &mut self.client;
        client.execute(&format!(
            "{USUAL_PATH}; SET CONSTRAINTS ALL IMMEDIATE; {EMPTY_PATH}"
        ))?;
        self.suspension.restore_constraints(client)?;
        // No rollback takes a sequence back, so they move after all checks.
        let warnings = counters::advance(client, &std::mem::take(&mut self.prepared), &self.next)?;
        self.remarks.warnings.extend(warnings);
        for (name, next) in self.sequences.drain(..) {
            self.remarks
                .warnings
                .extend(counters::advance_named(client, &name, next)?);
        }
        self.suspension.restore(client)?;
        Ok(std::mem::take(&mut self.remarks))
    }
}

impl Session for PostgresSession {
    fn catalog(&mut self) -> Result<Catalog, TargetError> {
        catalog::read(&mut self.client).map_err(failed("cannot list the tables of the target"))
    }

    fn count(&mut self, table: &Table) -> Result<u64, TargetError> {
        self.revealing(table, &format!("SELECT count(*) FROM {}", own_rows(table)))
            .and_then(|sql| self.client.value(&sql))
            .map_err(failed(format!(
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
        let sql = format!(
            "COPY (SELECT {} FROM {}) TO STDOUT WITH (ENCODING 'UTF8')",
            table.list(columns, quote),
            own_rows(table)
        );
        let mut decoder = FieldDecoder::new(SYNTAX, table, columns);
        let mut fields = Vec::new();
        let read = self.revealing(table, &sql).and_then(|sql| {
            self.client.copy_out(&sql, &mut |line| {
                fields.clear();
                split_at_tabs(line.strip_suffix(b"\n").unwrap_or(line), &mut fields);
                decoder.pass(line, &fields, visit)
            })
        });
        read.map(drop)
            .map_err(failed(format!("cannot read table {}", table.name)))?;
        decoder.result
    }

    fn execute(&mut self, sql: &str) -> Result<u64, TargetError> {
        // After an error, the server takes nothing before a rollback.
        let path = if sql.starts_with("ROLLBACK") {
            ""
        } else {
            USUAL_PATH
        };
        let changed = self
            .client
            .count_changes(&format!("{path}; {sql}\n; {EMPTY_PATH}"));
        changed
            .map_err(Failure::without_rows)
            .map_err(failed("cannot change the target"))
    }

    fn query(&mut self, sql: &str) -> Result<Vec<Vec<Option<String>>>, TargetError> {
        let rows = self.client.query(sql).map_err(Failure::without_rows);
        let rows = rows.map_err(failed("cannot read the target"))?;
        Ok(rows.into_iter().map(Row::into_values).collect())
    }

    fn has_transactional_ddl(&self) -> bool {
        true
    }

    fn prepare(&mut self, tables: &[&Table]) -> Result<(), TargetError> {
        self.try_prepare(tables)
            .map_err(failed("cannot write to the tables of the target"))
    }

    fn clear(&mut self, tables: &[&Table]) -> Result<(), TargetError> {
        self.ids(tables)
            .and_then(|ids| clearing::clear(&mut self.client, &ids, self.mode))
            .map_err(failed("cannot empty the tables of the target"))
    }

    fn encoder(&self, table: &Table, columns: &[usize]) -> Box<dyn Encoder> {
        Box::new(rows::CopyEncoder::new(table, columns))
    }

    fn insert(
        &mut self,
        table: &Table,
        columns: &[usize],
        rows: &mut Batches<'_>,
    ) -> Result<u64, TargetError> {
        self.copy(table, columns, rows)
    }

    fn advance(&mut self, table: &Table, column: usize, next: i128) {
        self.next.set(table, column, next);
    }

    fn sequences(&mut self) -> Result<Vec<Sequence>, TargetError> {
        counters::list(&mut self.client).map_err(failed("cannot list the sequences of the target"))
    }

    fn advance_sequence(&mut self, name: &TableName, next: i128) {
        self.sequences.push((name.clone(), next));
    }

    fn finish(&mut self) -> Result<Remarks, TargetError> {
        self.try_finish()
            .map_err(Failure::without_rows)
            .map_err(failed("cannot load the rows"))
    }

    fn commit(mut self: Box<Self>) -> Result<(), TargetError> {
        self.finish()?;
        let end = if self.mode == Mode::Inspect {
            "ROLLBACK"
        } else {
            "SET LOCAL synchronous_commit = on; COMMIT"
        };
        self.client
            .execute(end)
            .map_err(failed("cannot commit the rows"))
    }
}

/// Returns the ids of those tables that exist. The names are in SQL.
pub(super) fn ids(
    client: &mut Client,
    names: impl Iterator<Item = String>,
) -> Result<Vec<u32>, Failure> {
    let names = Vec::from_iter(names.map(|name| literal(&name))).join(", ");
    client.values(&format!(
        "SELECT oid FROM unnest(ARRAY[{names}]::text[]) name JOIN pg_class ON oid = to_regclass(name) WHERE relkind IN ('r', 'p', 'f')"
    ))
}

/// Returns a query for the ids of some tables and of their partitions.
pub(super) fn with_partitions(tables: &[u32]) -> String {
    let tables = oid_array(tables.iter().copied());
    format!(
        "SELECT unnest({tables}) UNION SELECT relid::oid FROM unnest({tables}) root, pg_partition_tree(root)"
    )
}

fn begin(client: &mut Client, options: SessionOptions) -> Result<(), Failure> {
    let writes = options.mode != Mode::Inspect;
    // A standby refuses both, so a dry run fails as the load would.
    session::begin(
        client,
        if writes {
            Purpose::Rewrite
        } else {
            Purpose::Edit
        },
    )?;
    client.execute(&format!(
        "SET LOCAL lock_timeout = {}",
        options.lock_timeout.as_millis().max(1)
    ))?;
    if writes {
        client.execute("SELECT pg_advisory_xact_lock(hashtext('souverain load'), 0)")?;
    }
    Ok(())
}

/// Sets `souverain.schema` to the schema in which a client with this address would create a table.
fn note_schema(client: &mut Client, address: &str) -> Result<(), Failure> {
    let (_, query) = address.split_once('?').unwrap_or_default();
    let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let path = match pairs.find(|(key, _)| PATH_PARAMETERS.contains(key)) {
        Some((_, path)) => {
            let path = percent_encoding::percent_decode_str(path).decode_utf8_lossy();
            format!("SELECT set_config('search_path', {}, true)", literal(&path))
        }
        None => USUAL_PATH.to_owned(),
    };
    client.execute(&format!(
        "{path}; SELECT pg_catalog.set_config('souverain.schema', coalesce(pg_catalog.current_schema(), ''), true); {EMPTY_PATH}"
    ))
}

fn check_rights(client: &mut Client, tables: &[u32]) -> Result<(), Failure> {
    let refused = client.query(&format!(
        "SELECT oid::regclass, may FROM pg_class, has_any_column_privilege(oid, 'INSERT') may
         WHERE oid = ANY({}) AND (NOT may OR row_security_active(oid) AND NOT pg_has_role(relowner, 'USAGE')) ORDER BY relname LIMIT 1",
        oid_array(tables.iter().copied())
    ))?;
    let Some(row) = refused.first() else {
        return Ok(());
    };
    let table: String = row.get(0)?;
    let failure = if row.get(1)? {
        Failure::new(
            format!("row-level security hides rows of table {table} from the role"),
            "connect as the owner of the table, or run `ALTER ROLE … BYPASSRLS`",
        )
    } else {
        Failure::new(
            format!("the role lacks the privilege to write to table {table}"),
            "connect as the owner of the table, or GRANT the missing privilege to the role",
        )
    };
    Err(failure.with_fault(Fault::PermissionDenied))
}

fn quoted(table: &Table) -> String {
    let parts = table.name.namespace.iter().chain([&table.name.name]);
    Vec::from_iter(parts.map(|part| quote(part))).join(".")
}

/// Returns the SQL for the rows of a table, without those of tables that inherit from it.
fn own_rows(table: &Table) -> String {
    let only = if table.is_partitioned { "" } else { "ONLY " };
    format!("{only}{}", quoted(table))
}
