//! Advances `AUTO_INCREMENT`, and the sequences of MariaDB.

use super::MysqlSession;
use crate::{
    load::catalog::TableName,
    mysql::{
        catalog::{Rights, tables::definition},
        definition::Definition,
        failure::Failure,
        literal::quote,
    },
};

impl MysqlSession {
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
