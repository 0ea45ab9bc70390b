//! Reads the tables of PostgreSQL several times in one transaction. Its locks keep other sessions from changing the schema.

use std::{
    collections::{BTreeSet, HashMap},
    ops::ControlFlow,
};

use snapshot::source::{Source, SourceError};
use tables::{
    database::{
        Database, Description, Intent, LineVisitor, Scan, Term, Test, VersionScan, VersionVisitor,
        lookup,
    },
    rows::TableDescription,
};

use super::{
    PostgresSource, Transaction, encoding::StreamEncoding, error::failed, large_objects,
    tables::Table,
};
use crate::postgres::{client::Client, failure::Failure, name::quote, script};

/// Makes each query return the rows of a table in their order on disk, whichever columns it needs.
pub(super) const STABLE_ORDER: &str = "SET LOCAL enable_seqscan = on; SET LOCAL enable_indexonlyscan = off; SET LOCAL max_parallel_workers_per_gather = 0";

/// First version that hashes a long list of values. Older ones compare each row with each value.
const LOOKUPS_VERSION_MIN: u32 = 14;
/// First version with logical replication.
const SUBSCRIPTIONS_VERSION_MIN: u32 = 10;
/// Finds the default collation. The columns differ between versions, and some C libraries order all texts by their bytes.
const COLLATION: &str = "SELECT 'pg_catalog.' || CASE
        WHEN 'B' > 'a' THEN coalesce(own || '-x-icu', datcollate::text)
        WHEN coalesce(own, datctype::text) IN ('C', 'POSIX') THEN 'C' ELSE 'C.utf8' END
    FROM pg_database d, coalesce(to_json(d) ->> 'datlocale', to_json(d) ->> 'daticulocale') AS own
    WHERE datname = current_database()";

pub(super) struct PostgresDatabase {
    pub(super) client: Client,
    pub(super) tables: Vec<Table>,
    pub(super) encoding: StreamEncoding,
    description: Description,
    pub(super) intent: Intent,
    /// Number of temporary tables so far.
    pub(super) staged: usize,
    /// Large objects that the caller needs, or `None` for all.
    large_objects: Option<BTreeSet<u32>>,
    /// Seeds of the versions of rows, once they are read.
    pub(super) seeds: Option<HashMap<u32, i64>>,
}

impl PostgresSource {
    /// Begins a transaction, and reads the schema.
    pub(crate) fn into_database(self) -> Result<Box<dyn Database>, SourceError> {
        Ok(Box::new(PostgresDatabase::new(self)?))
    }
}

impl PostgresDatabase {
    pub(super) fn new(mut source: PostgresSource) -> Result<Self, SourceError> {
        let Transaction {
            leader: mut client,
            catalog,
            encoding,
            before,
            after,
            ..
        } = source.begin(&source.stop.clone())?;
        let [before, after] = [before, after].map(|script| encoding.to_utf8(script));
        let cannot_read = || failed("cannot read the tables as text");
        let (before, after) = (
            before.map_err(cannot_read())?,
            after.map_err(cannot_read())?,
        );
        (client.execute(STABLE_ORDER)).map_err(failed("cannot set the order of rows"))?;
        let describe = |table: &Table| TableDescription {
            name: table.name.to_string(),
            columns: table.columns.clone(),
            keys: table.keys.clone(),
        };
        let description = Description {
            collation: client
                .optional(COLLATION)
                .map_err(failed("cannot read the locale"))?,
            renaming_hint: None,
            identity: source.identity(),
            source: source.meta(catalog.warnings, Vec::new()),
            syntax: crate::postgres::syntax::SYNTAX,
            before,
            after,
            tables: catalog.tables.iter().map(describe).collect(),
            has_large_objects: large_objects::warn_if_any(&mut client)?.is_some(),
        };
        Ok(Self {
            client,
            tables: catalog.tables,
            encoding,
            description,
            large_objects: None,
            seeds: None,
            intent: Intent::DryRun,
            staged: 0,
        })
    }

    /// Returns the values of a row for a query. Those that a pass does not need are NULL.
    pub(super) fn values(&self, scan: Scan<'_>) -> String {
        let value = |(position, name): (usize, &String)| match scan
            .columns
            .is_none_or(|needed| needed.contains(&position))
        {
            true => quote(name),
            false => "NULL".to_owned(),
        };
        let columns = self.tables[scan.table].head.columns.iter();
        Vec::from_iter(columns.enumerate().map(value)).join(", ")
    }

    pub(super) fn select(&self, table: usize, values: &str, limit: Option<u64>) -> String {
        let table = &self.tables[table];
        let (name, condition) = (
            table.name.quoted(),
            table.condition.as_deref().unwrap_or_default(),
        );
        let limit = limit.map_or_else(|| "ALL".to_owned(), |limit| limit.to_string());
        format!("COPY (SELECT {values} FROM ONLY {name} {condition} LIMIT {limit}) TO STDOUT")
    }

    /// Passes the rows of a query to `visit`. If it ends the pass, the rest of a limited query is skipped, and any other is
    /// cancelled.
    pub(super) fn copy(
        &mut self,
        sql: &str,
        is_limited: bool,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), Failure> {
        let (mut buffer, mut is_done) = (Vec::new(), false);
        // The rollback frees the locks on indexes, of which the server has a limited number.
        let sql = format!("SAVEPOINT pass; {sql}; ROLLBACK TO pass; RELEASE pass");
        let copied = self.client.copy_out(&sql, &mut |row| {
            is_done = is_done || visit(self.encoding.row(row, &mut buffer)).is_break();
            match is_done && !is_limited {
                true => ControlFlow::Break(()),
                false => ControlFlow::Continue(()),
            }
        });
        copied.map(drop)
    }
}

impl Database for PostgresDatabase {
    fn description(&self) -> &Description {
        &self.description
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        let failed = failed(format!(
            "cannot read table {}",
            self.tables[scan.table].name
        ));
        let sql = self.select(scan.table, &self.values(scan), scan.limit);
        self.copy(&sql, scan.limit.is_some(), visit).map_err(failed)
    }

    fn is_standby(&mut self) -> Result<bool, SourceError> {
        // A disabled subscription counts too: its tables fall further and further behind.
        let sql = if self.client.major_version() >= SUBSCRIPTIONS_VERSION_MIN {
            "SELECT pg_is_in_recovery() OR EXISTS (SELECT FROM pg_subscription_rel)"
        } else {
            "SELECT pg_is_in_recovery()"
        };
        self.client
            .value(sql)
            .map_err(failed("cannot identify the server"))
    }

    fn basis(&mut self) -> Result<String, SourceError> {
        super::changes::basis(&mut self.client).map_err(failed("cannot identify the server"))
    }

    fn size_for_lookups(&mut self) -> Option<u64> {
        (self.client.major_version() >= LOOKUPS_VERSION_MIN)
            .then(|| self.tables.iter().map(|table| table.size_bytes).sum())
    }

    fn read_matching(
        &mut self,
        scan: Scan<'_>,
        terms: &[Term],
        visit: &mut LineVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        let table = &self.tables[scan.table];
        if table.condition.as_ref().is_some_and(|own| !own.is_empty()) {
            return None;
        }
        let condition = lookup::condition(terms, |column, test| {
            let name = quote(&table.head.columns[column]);
            match test {
                Test::IsNull => format!("{name} IS NULL"),
                _ => format!("{name} = ANY ('{{{}}}')", test.list('"')),
            }
        });
        // Compiling a query with long lists takes longer than running it. With the default cost, which is that of a rotating
        // disk, the server would read a whole table for 3 % of its rows.
        let sql = format!(
            "SET LOCAL jit = off; SET LOCAL random_page_cost = 1.1; COPY (SELECT {} FROM ONLY {} WHERE {condition} ORDER BY ctid) TO STDOUT",
            self.values(scan),
            table.name.quoted()
        );
        let failed = failed(format!("cannot read table {}", table.name));
        let read = self.copy(&sql, scan.limit.is_some(), visit);
        Some(read.map_err(Failure::without_value).map_err(failed))
    }

    fn read_versions(
        &mut self,
        scan: VersionScan<'_>,
        visit: &mut VersionVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        self.versions(scan, visit)
    }

    fn limit_large_objects(&mut self, ids: &BTreeSet<u32>) {
        self.large_objects = Some(ids.clone());
    }

    fn read_large_objects(&mut self, visit: &mut LineVisitor<'_>) -> Result<(), SourceError> {
        let mut write = |line: &[u8]| {
            visit(line)
                .continue_value()
                .ok_or(snapshot::writing::Stopped)
        };
        let wanted = self.large_objects.as_ref();
        match large_objects::statements(&mut self.client, &self.encoding, wanted, &mut write) {
            Err(SourceError::Stopped(_)) => Ok(()),
            read => read,
        }
    }

    fn evaluate(
        &mut self,
        table: usize,
        condition: &str,
        visit: &mut dyn FnMut(bool),
    ) -> Option<Result<(), SourceError>> {
        let name = &self.tables[table].name;
        let failed = failed(format!("cannot evaluate the condition for table {name}"));
        // A simple query can have several statements, and a condition must not end its own.
        if let Err(failure) = script::check_expression(condition) {
            return Some(Err(failed(failure)));
        }
        let search_path = format!("SET LOCAL search_path = {}, public", quote(&name.schema));
        let sql = self.select(table, &format!("({condition}\n) IS TRUE"), None);
        let evaluated = self.copy(&format!("{search_path}; {sql}"), false, &mut |line| {
            visit(line == b"t\n");
            ControlFlow::Continue(())
        });
        Some(evaluated.map_err(Failure::without_value).map_err(failed))
    }
}
