//! Advances `AUTO_INCREMENT`, and the sequences of MariaDB.

use super::MysqlSession;
use crate::{
    load::catalog::{Sequence, TableName},
    mysql::{
        catalog::{Rights, tables::definition},
        definition::Definition,
        failure::Failure,
        literal::quote,
    },
};

const SEQUENCES: &str = "SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE() AND TABLE_TYPE = 'SEQUENCE' ORDER BY 1";
const DEFAULTS: &str = "SELECT COLUMN_DEFAULT FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = DATABASE() AND COLUMN_DEFAULT LIKE 'nextval(%'";

impl MysqlSession {
    pub(super) fn list_sequences(&mut self) -> Result<Vec<Sequence>, Failure> {
        let names = self.client.rows::<1>(SEQUENCES)?;
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let defaults = self.client.rows::<1>(DEFAULTS)?;
        let used = Vec::from_iter(defaults.iter().filter_map(|[default]| sequence(default)));
        Ok(Vec::from_iter(names.iter().map(|[name]| Sequence {
            name: TableName::plain(name),
            has_column: used.iter().any(|sql| sql.ends_with(&quote(name))),
        })))
    }

    /// Returns a warning for each sequence without a column that the account cannot advance.
    pub(super) fn advance_sequences(&mut self) -> Result<Vec<String>, Failure> {
        let mut warnings = Vec::new();
        for (name, next) in self.sequences.drain(..) {
            if !self
                .client
                .attempt(&format!("DO SETVAL({}, {next}, 0)", quote(&name)))?
            {
                warnings.push(format!("sequence {name} was not advanced to {next}, so new rows can get ids that are in use: the account lacks the privilege"));
            }
        }
        Ok(warnings)
    }

    /// Returns a warning for each counter that the account cannot advance.
    pub(super) fn advance_counters(&mut self, table: &Definition) -> Result<Vec<String>, Failure> {
        let name = quote(&table.name);
        let mut warnings = Vec::new();
        for column in table.columns() {
            let next = self
                .next
                .of(&TableName::plain(&table.name), &column.name)
                .unwrap_or(1);
            let is_advanced = if let Some(sequence) = column.default.as_deref().and_then(sequence) {
                let query = format!(
                    "SELECT CAST(IFNULL(MAX({}), 0) AS SIGNED) FROM {name}",
                    quote(&column.name)
                );
                let last = self
                    .client
                    .value::<i128>(&query)?
                    .max(next.saturating_sub(1));
                // The server ignores a value that the sequence has passed.
                last < 1
                    || self
                        .client
                        .attempt(&format!("DO SETVAL({sequence}, {last})"))?
            } else {
                column.identity.is_none() || next <= 1 || self.plan_increment(&table.name, next)?
            };
            if !is_advanced {
                warnings.push(format!(
                    "the counter of {}.{} was not advanced, so new rows can get ids that the source has used: the account lacks the privilege",
                    table.name, column.name
                ));
            }
        }
        Ok(warnings)
    }

    /// Returns false if the counter is behind `next`, and the account cannot change it. The server itself moves it past the rows.
    fn plan_increment(&mut self, table: &str, next: i128) -> Result<bool, Failure> {
        let present = definition(&mut self.client, table)?.option("AUTO_INCREMENT");
        if present.and_then(|text| text.parse().ok()).unwrap_or(1_i128) >= next {
            return Ok(true);
        }
        let may_alter = Rights::read(&mut self.client)?.has("ALTER", &self.database);
        if may_alter {
            self.after_commit.push(format!(
                "ALTER TABLE {} AUTO_INCREMENT={next}",
                quote(table)
            ));
        }
        Ok(may_alter)
    }
}

/// Returns the name of a sequence in SQL, if a default is its next value.
pub(super) fn sequence(default: &str) -> Option<&str> {
    let name = default.strip_prefix("nextval(")?.strip_suffix(')')?;
    (!name.contains("`)")).then_some(name)
}
