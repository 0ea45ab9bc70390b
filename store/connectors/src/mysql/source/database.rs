//! Reads the tables several times in one transaction.

use std::{collections::HashMap, ops::ControlFlow};

use snapshot::source::SourceError;
use tables::{
    database::{Database, Description, LineVisitor, Scan, Term, Test, lookup},
    sql::{ElementKind, TokenKind},
};

use super::{Transaction, size_bytes};
use crate::mysql::{
    client::Client,
    column::Kind,
    definition::Definition,
    failure::{Failure, failed},
    lexer::{tokens, with_comments},
    literal::{quote, quote_all},
    name_case::NameCase,
};

/// Makes a query return the rows in their stored order, whichever columns it needs.
pub(crate) const STORED_ORDER: &str = "USE INDEX ()";

impl Database for Transaction {
    fn description(&self) -> &Description {
        &self.description
    }

    fn adopt_names(&mut self, names: &[String]) -> Result<(), SourceError> {
        let case = NameCase::read(&mut self.client).map_err(failed("cannot read the schema"))?;
        let spellings: HashMap<_, _> = names.iter().map(|name| (case.key(name), name)).collect();
        for (table, described) in self.tables.iter_mut().zip(&mut self.description.tables) {
            if let Some(name) = spellings.get(&case.key(&described.name)) {
                described.name.clone_from(name);
                table.description.name.clone_from(name);
            }
        }
        Ok(())
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        self.read_lines(scan, STORED_ORDER, visit)
    }

    fn is_standby(&mut self) -> Result<bool, SourceError> {
        // The state of the replication needs a further right, but replicas are usually read-only.
        let [read_only, innodb] = ["read_only", "innodb_read_only"]
            .map(|name| format!("CONCAT(@@global.{name}) IN ('0', 'OFF')"));
        let is_writable: u8 = self
            .client
            .value(&format!("SELECT {read_only} AND {innodb}"))
            .map_err(failed("cannot identify the server"))?;
        Ok(is_writable == 0
            || has_source(&mut self.client).map_err(failed("cannot identify the server"))?
            || can_lag_in_cluster(&mut self.client)
                .map_err(failed("cannot identify the server"))?)
    }

    fn size_for_lookups(&mut self) -> Option<u64> {
        size_bytes(&mut self.client)
    }

    fn read_matching(
        &mut self,
        scan: Scan<'_>,
        terms: &[Term],
        visit: &mut LineVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        let table = &self.tables[scan.table];
        let condition = lookup::condition(terms, |column, test| {
            let name = quote(&table.description.columns[column].name);
            match test {
                Test::IsNull => format!("{name} <=> NULL"),
                Test::Integers(values) if values.is_empty() => "FALSE".to_owned(),
                Test::Texts(values) if values.is_empty() => "FALSE".to_owned(),
                _ => format!("{name} IN ({})", test.list('\'')),
            }
        });
        // Sorting fails for rows that are larger than the buffer of the server.
        let has_long_values = (table.description.columns.iter())
            .any(|c| matches!(Kind::of(&c.native_type), Kind::Json | Kind::Spatial));
        let clauses = match stored_key(&table.definition).filter(|_| !has_long_values) {
            Some(key) => format!("WHERE {condition} ORDER BY {key}"),
            None => format!("{STORED_ORDER} WHERE {condition}"),
        };
        (clauses.len() < self.client.query_len_max / 2)
            .then(|| self.read_lines(scan, &clauses, visit))
    }

    fn evaluate(
        &mut self,
        table: usize,
        condition: &str,
        visit: &mut dyn FnMut(bool),
    ) -> Option<Result<(), SourceError>> {
        let name = &self.description.tables[table].name;
        let failed = failed(format!("cannot evaluate the condition for table {name}"));
        let sql = format!(
            "SELECT ({condition}\n) IS TRUE FROM {} {STORED_ORDER}",
            quote(name)
        );
        let evaluated = check_expression(condition).and_then(|()| {
            self.client.for_each_row(sql, &mut |mut row| {
                visit(row.value()? == Some(b"1"));
                Ok(ControlFlow::Continue(()))
            })
        });
        Some(
            evaluated
                .map(drop)
                .map_err(Failure::without_value)
                .map_err(failed),
        )
    }
}

/// Returns the columns of the primary key, if their order is that of the stored rows.
fn stored_key(table: &Definition) -> Option<String> {
    let key = table.all(ElementKind::Primary).next()?;
    let parts = tokens(&key.sql);
    let is_plain = parts.iter().filter(|t| t.is("(") || t.is("DESC")).count() == 1;
    let columns = key.key_columns()?;
    (is_plain && table.has_transactions() && !table.has("PARTITION BY")).then(|| quote_all(columns))
}

/// Fails if a condition could leave its parentheses.
fn check_expression(condition: &str) -> Result<(), Failure> {
    let depth = with_comments(condition).try_fold(0_u32, |depth, token| match token {
        _ if token.is(";") || token.kind == TokenKind::Comment => None,
        _ if token.is(")") => depth.checked_sub(1),
        _ => Some(depth + u32::from(token.is("("))),
    });
    let hint = "close its quotes and parentheses, and remove comments and semicolons";
    (depth == Some(0))
        .then_some(())
        .ok_or_else(|| Failure::new("it is not one expression", hint))
}

/// Returns true if the server is set up to replicate another one. Takes the first query that its version and the rights allow.
fn has_source(client: &mut Client) -> Result<bool, Failure> {
    let queries = if client.is_mariadb() {
        [
            "SHOW ALL SLAVES STATUS",
            "SHOW GLOBAL STATUS WHERE Variable_name = 'Slaves_running' AND Value <> '0'",
        ]
    } else {
        ["SHOW REPLICA STATUS", "SHOW SLAVE STATUS"]
    };
    for sql in queries {
        match client.raw_rows(sql) {
            Err(failure) if failure.is_refusal() => {}
            rows => return Ok(!rows?.is_empty()),
        }
    }
    Ok(false)
}

/// Returns true if other members of a cluster can write, and a read does not wait for their commits.
fn can_lag_in_cluster(client: &mut Client) -> Result<bool, Failure> {
    let settings: Vec<[String; 2]> = client.rows(
        "SHOW SESSION VARIABLES WHERE Variable_name IN \
        ('wsrep_on', 'wsrep_sync_wait', 'group_replication_single_primary_mode', 'group_replication_consistency')",
    )?;
    let value = |name: &str| {
        let setting = settings.iter().find(|[found, _]| found == name);
        setting.map_or("", |[_, value]| value.as_str())
    };
    if value("wsrep_on") == "ON" {
        // The lowest bit is for reads.
        return Ok(value("wsrep_sync_wait").parse::<u32>().unwrap_or(0) & 1 == 0);
    }
    let waits = matches!(
        value("group_replication_consistency"),
        "BEFORE" | "BEFORE_AND_AFTER"
    );
    Ok(value("group_replication_single_primary_mode") == "OFF" && !waits)
}
