//! Reads and writes records. Conditions use only SQL that both engines have.

use serde_json::Value as Json;
use sql::{Connection, Dialect, FromValue, Row, ToValue, Value};

use super::{
    Database, Parameters, Record,
    catalogue::{Table, without_nul},
    parse,
};
use crate::{Time, error::Result};

/// Maximum number of records in one round trip.
const PIPELINE_MAX: usize = 256;

/// Access to the tables, for reading or within a transaction.
#[derive(Clone, Copy)]
pub(crate) struct Tables<'a> {
    pub(super) database: &'a Database,
    pub(super) transaction: Option<&'a dyn Connection>,
}

impl Tables<'_> {
    /// Returns the records that match a condition in SQL, which can end with an order and a limit.
    pub(crate) fn all<R: Record>(
        self,
        condition: &str,
        parameters: Parameters<'_>,
    ) -> Result<Vec<R>> {
        let texts = self.texts(R::TABLE, condition, parameters)?;
        texts.iter().map(|text| parse(text)).collect()
    }

    pub(crate) fn first<R: Record>(
        self,
        condition: &str,
        parameters: Parameters<'_>,
    ) -> Result<Option<R>> {
        Ok(self.all(&format!("{condition} LIMIT 1"), parameters)?.pop())
    }

    pub(crate) fn count<R: Record>(
        self,
        condition: &str,
        parameters: Parameters<'_>,
    ) -> Result<usize> {
        let sql = format!("SELECT count(*) FROM {} WHERE {condition}", R::TABLE);
        Ok(self.column(&sql, parameters)?.pop().unwrap_or(0))
    }

    /// Adds a record, or replaces the one with the same key.
    pub(crate) fn put<R: Record>(self, record: &R) -> Result<()> {
        let text = serde_json::to_string(record).expect("plain structures serialize");
        self.put_text(R::TABLE, &text)
    }

    /// Puts each record. A transaction of a shared state needs few round trips for that.
    pub(crate) fn put_all<R: Record>(self, records: &[R]) -> Result<()> {
        let Some((key, transaction)) = self.database.key().zip(self.transaction) else {
            return records.iter().try_for_each(|record| self.put(record));
        };
        let table = Table::named(R::TABLE);
        for part in records.chunks(PIPELINE_MAX) {
            let mut rows = Vec::new();
            for record in part {
                let text = serde_json::to_string(record).expect("plain structures serialize");
                let excerpt = table.excerpt(&parse(&text)?);
                rows.push(vec![
                    Value::Text(excerpt.to_string()),
                    key.seal(R::TABLE, excerpt, &text)?.to_value(),
                ]);
            }
            transaction.execute_each(&table.upsert(), &rows)?;
        }
        Ok(())
    }

    /// Changes members other than the key, and keeps those that `R` lacks. Returns the number of records.
    pub(crate) fn edit<R: Record>(
        self,
        condition: &str,
        parameters: Parameters<'_>,
        change: impl Fn(&mut Json),
    ) -> Result<usize> {
        let texts = self.texts(R::TABLE, condition, parameters)?;
        for text in &texts {
            let mut record: Json = parse(text)?;
            change(&mut record);
            self.put_text(R::TABLE, &record.to_string())?;
        }
        Ok(texts.len())
    }

    pub(crate) fn delete<R: Record>(
        self,
        condition: &str,
        parameters: Parameters<'_>,
    ) -> Result<()> {
        self.execute(
            &format!("DELETE FROM {} WHERE {condition}", R::TABLE),
            parameters,
        )
    }

    /// Runs a statement. It must not change the column `json`, which would break the seal of the record.
    pub(crate) fn execute(self, sql: &str, parameters: Parameters<'_>) -> Result<()> {
        self.query(sql, parameters).map(drop)
    }

    /// Returns the first column of a [query](Self::query).
    pub(crate) fn column<T: FromValue>(
        self,
        sql: &str,
        parameters: Parameters<'_>,
    ) -> Result<Vec<T>> {
        let rows = self.query(sql, parameters)?;
        rows.into_iter().map(|mut row| Ok(row.take(0)?)).collect()
    }

    /// Runs a query. Unlike records, its results are not authenticated.
    pub(crate) fn query(self, sql: &str, parameters: Parameters<'_>) -> Result<Vec<Row>> {
        let values = Vec::from_iter(parameters.iter().map(|one| match one.to_value() {
            Value::Text(text) if self.database.is_shared() => Value::Text(without_nul(&text)),
            value => value,
        }));
        Ok(match self.transaction {
            Some(transaction) => transaction.query(sql, &values)?,
            None => self.database.query(sql, &values)?,
        })
    }

    pub(crate) fn dialect(self) -> Dialect {
        if self.database.is_shared() {
            Dialect::Postgres
        } else {
            Dialect::Sqlite
        }
    }

    /// Returns the time by the clock of the database, on which all servers agree.
    pub(crate) fn now(self) -> Result<Time> {
        if !self.database.is_shared() {
            return Ok(Time::now());
        }
        let sql = "SELECT CAST(floor(extract(epoch FROM clock_timestamp())) AS bigint)";
        Ok(self.column(sql, &[])?.pop().map_or_else(Time::now, Time))
    }

    /// Returns the JSON of records. A row that is not authentic counts as deleted.
    pub(super) fn texts(
        self,
        table: &str,
        condition: &str,
        parameters: Parameters<'_>,
    ) -> Result<Vec<String>> {
        let Some(key) = self.database.key() else {
            return self.column(
                &format!("SELECT json FROM {table} WHERE {condition}"),
                parameters,
            );
        };
        let mut texts = Vec::new();
        for mut row in self.query(
            &format!("SELECT json, sealed FROM {table} WHERE {condition}"),
            parameters,
        )? {
            let excerpt: String = row.take(0)?;
            match key.open(table, &excerpt, row.take(1)?) {
                Some(text) => texts.push(text),
                None => tracing::error!(
                    table,
                    row = format!("{excerpt:.300}"),
                    "ignoring a row of the state database that was written without the secret; delete it"
                ),
            }
        }
        Ok(texts)
    }

    pub(super) fn put_text(self, name: &str, text: &str) -> Result<()> {
        let Some(key) = self.database.key() else {
            return self.execute(&format!("REPLACE INTO {name} VALUES (?)"), &[&text]);
        };
        let table = Table::named(name);
        let excerpt = table.excerpt(&parse(text)?);
        self.execute(
            &table.upsert(),
            &[&excerpt.to_string(), &key.seal(name, excerpt, text)?],
        )
    }
}
