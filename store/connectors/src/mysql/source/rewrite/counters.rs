//! Reserves numbers of `AUTO_INCREMENT` columns, and of the sequences of MariaDB.

use protocol::manifest::Column;
use tables::{
    database::Intent,
    sql::{Cursor, span},
};

use super::{Rewriter, unchanged};
use crate::mysql::{
    catalog::tables::definition,
    failure::{Failure, code},
    lexer::tokens,
    literal::quote,
};

/// Count of the numbers that each attempt leaves to the sessions that insert meanwhile.
const GAPS: [i64; 4] = [0, 100, 1_000, 10_000];

impl Rewriter {
    pub(super) fn reserve(
        &mut self,
        table: usize,
        name: &str,
        mut highest: i64,
        count: usize,
    ) -> Result<Vec<i64>, Failure> {
        let (client, own) = (
            &mut self.database.transaction.client,
            &self.database.transaction.description.tables[table],
        );
        let column = own.columns.iter().find(|column| column.name == name);
        let (column, count) = (column.expect("the table has it").clone(), count as i64);
        if count > 0 {
            let used = format!(
                "SELECT FLOOR(COALESCE(MAX({}),0)) FROM {}",
                quote(name),
                quote(&own.name)
            );
            highest = highest.max(client.value::<i128>(&used)?.try_into().unwrap_or(i64::MAX));
        }
        match sequence(&column) {
            Some(sequence) if self.intent == Intent::DryRun => {
                let last =
                    client.value(&format!("SELECT next_not_cached_value-1 FROM {sequence}"))?;
                highest = highest.max(last);
            }
            Some(sequence) => {
                // The server ignores a value that the sequence has passed.
                client.execute(format!("SELECT SETVAL({sequence},{highest})"))?;
                let draw = format!("SELECT NEXTVAL({sequence})");
                return (0..count).map(|_| client.value(&draw)).collect();
            }
            None if column.identity.is_some() => {
                highest = self.advance(table, &column, highest, count)?
            }
            None => {}
        }
        Ok((1..=count).map(|n| highest.saturating_add(n)).collect())
    }

    /// Moves `AUTO_INCREMENT` behind `count` free numbers above `highest`. Returns the number before the first.
    fn advance(
        &mut self,
        table: usize,
        column: &Column,
        highest: i64,
        count: i64,
    ) -> Result<i64, Failure> {
        let (name, key) = (self.name(table).to_owned(), quote(&column.name));
        for gap in GAPS {
            let next =
                definition(&mut self.database.transaction.client, &name)?.option("AUTO_INCREMENT");
            let drawn = next.map_or(0, |next| next.parse().unwrap_or(i64::MAX) - 1);
            let start = highest.max(drawn.saturating_add(gap));
            let last = start.saturating_add(count);
            // The server would store the maximum for a greater number, and so use up the counter.
            if self.intent == Intent::DryRun || last <= drawn || last >= maximum(column) {
                return Ok(start);
            }
            self.touch(table, &key, last)?;
            let taken = format!(
                "SELECT 1 FROM {} WHERE {key}>{start} AND {key}<={last} LIMIT 1 LOCK IN SHARE MODE",
                quote(&name)
            );
            if self
                .database
                .transaction
                .client
                .raw_rows(&taken)?
                .is_empty()
            {
                return Ok(start);
            }
        }
        Err(unchanged(
            "other sessions keep taking the next numbers",
            "run the command again at a quieter time",
        ))
    }

    /// Inserts a row with a key, and takes it back, which leaves the counter behind the key. `ALTER TABLE` would commit.
    ///
    /// A constraint or a trigger can refuse this row. The counter then moves only with the rows of the tenant, and if another session
    /// is faster, the import fails without a change.
    fn touch(&mut self, table: usize, column: &str, key: i64) -> Result<(), Failure> {
        if !self.reach(&[table])?.unknown.is_empty() {
            return Ok(());
        }
        let insert = format!(
            "INSERT IGNORE INTO {} ({column}) VALUES({key})",
            quote(self.name(table))
        );
        let client = &mut self.database.transaction.client;
        client.execute("SAVEPOINT counter")?;
        match client.execute(insert) {
            Err(failure) if !failure.is_refusal() || failure.is(&[code::DEADLOCK]) => Err(failure),
            _ => client.execute("ROLLBACK TO counter").map(drop),
        }
    }
}

/// Returns the SQL for the sequence in the default of a column.
fn sequence(column: &Column) -> Option<&str> {
    let default = column.default.as_deref()?;
    let tokens = tokens(default);
    let mut cursor = Cursor(&tokens);
    let name = cursor.take("nextval").then(|| cursor.group())??;
    Some(&default[span(name)])
}

fn maximum(column: &Column) -> i64 {
    let sizes = [
        ("tinyint", 7),
        ("smallint", 15),
        ("mediumint", 23),
        ("int", 31),
    ];
    let size = sizes
        .iter()
        .find(|(name, _)| column.native_type.starts_with(name));
    let is_unsigned = column.native_type.contains("unsigned");
    size.map_or(i64::MAX, |(_, bits)| {
        (1 << (bits + u32::from(is_unsigned))) - 1
    })
}
