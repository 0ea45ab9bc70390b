//! Deletes and overwrites rows of PostgreSQL.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
};

use snapshot::source::SourceError;
use tables::{database::Edit, rows::Value};

use super::{database::PostgresDatabase, error::failed};
use crate::postgres::{
    failure::Failure,
    name::{literal, quote},
};

/// Settings of the transaction that would change the rows of a view, such as the days of its times.
const VIEW_SETTINGS: [&str; 7] = [
    "TimeZone",
    "DateStyle",
    "IntervalStyle",
    "extra_float_digits",
    "bytea_output",
    "lc_monetary",
    "row_security",
];

impl PostgresDatabase {
    /// Applies all edits in one statement, at whose end the server checks the foreign keys. So references can form cycles.
    pub(super) fn edit_rows(&mut self, edits: &[Edit]) -> Result<(), SourceError> {
        let mut addresses = BTreeMap::new();
        for table in edits.iter().map(|edit| edit.table).collect::<BTreeSet<_>>() {
            let of_table = edits.iter().filter(|edit| edit.table == table);
            let wanted = of_table
                .flat_map(|edit| edit.rows.iter().copied())
                .collect();
            addresses.insert(table, self.addresses(table, &wanted)?);
        }
        let step = |(number, edit): (usize, &Edit)| {
            let table = &self.tables[edit.table];
            let assignment = |(column, value): &(usize, Option<Value<'_>>)| {
                let value = value
                    .as_ref()
                    .map_or_else(|| "NULL".to_owned(), |value| literal(&value.text));
                format!("{} = {value}", quote(&table.head.columns[*column]))
            };
            let action = match &edit.values {
                Some(values) => {
                    let assignments: Vec<String> = values.iter().map(assignment).collect();
                    format!(
                        "UPDATE ONLY {} SET {}",
                        table.name.quoted(),
                        assignments.join(", ")
                    )
                }
                None => format!("DELETE FROM ONLY {}", table.name.quoted()),
            };
            let rows = edit
                .rows
                .iter()
                .filter_map(|row| addresses[&edit.table].get(row));
            let rows: Vec<String> = rows.map(|address| literal(address)).collect();
            format!(
                "step{number} AS ({action} WHERE ctid = ANY(ARRAY[{}]::pg_catalog.tid[]))",
                rows.join(",")
            )
        };
        // The server runs such steps from the last to the first.
        let steps: Vec<String> = edits.iter().enumerate().rev().map(step).collect();
        if steps.is_empty() {
            return Ok(());
        }
        // Deferred triggers must run before the caller checks the result.
        self.execute(
            &format!(
                "WITH {} SELECT; SET CONSTRAINTS ALL IMMEDIATE",
                steps.join(", ")
            ),
            "cannot change the rows",
        )
    }

    pub(super) fn refresh_view(
        &mut self,
        schema: &str,
        view: &str,
    ) -> Result<Result<(), String>, SourceError> {
        let defaults = VIEW_SETTINGS.map(|name| format!("SET LOCAL {name} TO DEFAULT; "));
        let name = format!("{}.{}", quote(schema), quote(view));
        let sql = format!("{}REFRESH MATERIALIZED VIEW {name}", defaults.concat());
        let outcome =
            (self.client.attempt(&sql)).map_err(failed(format!("cannot refresh {name}")))?;
        Ok(outcome.map_err(|failure| {
            let failure = failure.without_value();
            failure
                .refusal()
                .map_or_else(|| failure.to_string(), str::to_owned)
        }))
    }

    pub(super) fn commit_erasure(&mut self) -> Result<Vec<String>, SourceError> {
        self.execute("COMMIT", "cannot commit the changes")
            .map(|()| Vec::new())
    }

    /// Returns the physical addresses of the rows at some positions.
    fn addresses(
        &mut self,
        table: usize,
        wanted: &BTreeSet<u64>,
    ) -> Result<BTreeMap<u64, String>, SourceError> {
        let (mut found, mut position) = (BTreeMap::new(), 0);
        let sql = self.select(table, "ctid", None);
        let copied = self.copy(&sql, false, &mut |line| {
            if wanted.contains(&position) {
                found.insert(
                    position,
                    String::from_utf8_lossy(line.trim_ascii_end()).into_owned(),
                );
            }
            position += 1;
            ControlFlow::Continue(())
        });
        copied.map_err(failed(format!(
            "cannot read table {}",
            self.tables[table].name
        )))?;
        Ok(found)
    }

    /// Runs SQL. An error omits the details from the server, because they quote rows.
    fn execute(&mut self, sql: &str, what: &str) -> Result<(), SourceError> {
        self.client.execute(sql).map_err(|error| {
            failed(what)(match error.refusal() {
                Some(refusal) => Failure::new(
                    refusal,
                    "the database is unchanged; if another session interfered, run the command again; otherwise check the \
                     privileges of the role, and the constraints and triggers of the table",
                ),
                None => error,
            })
        })
    }
}
