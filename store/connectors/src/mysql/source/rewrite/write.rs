//! Writes the changes, with one statement for each row. Many statements travel together.

use tables::database::{SideEffect, TableChange};

use super::{
    COLLISIONS, LAX, Rewriter, STRICT, TRIGGER_ADVICE,
    sql::{BATCH_LEN_MAX, Rows, constants},
    unchanged,
};
use crate::mysql::{catalog::listed, client::Client, failure::Failure};

/// The server counts the statements of triggers too.
const WRITES: &str = "SHOW SESSION STATUS WHERE Variable_name IN ('Com_insert', 'Com_insert_select', 'Com_update', 'Com_update_multi', \
    'Com_delete', 'Com_delete_multi', 'Com_replace', 'Com_replace_select')";
/// Maximum size of the statements that are sent together, in bytes.
const BATCH_SIZE_MAX: usize = 1 << 20;

struct Statement {
    sql: String,
    /// Number of error values of enumerations that it writes. Each gives a warning.
    error_values: usize,
}

struct Writer<'a> {
    client: &'a mut Client,
    /// Number of statements that the server has begun.
    count: u64,
}

impl Rewriter {
    /// Deletes, then updates, then inserts, so that unique values are free when they are needed.
    pub(super) fn apply(
        &mut self,
        changes: &[TableChange<'_>],
    ) -> Result<Vec<SideEffect>, Failure> {
        let reach = self.reach(&Vec::from_iter(changes.iter().map(|c| c.shape.table)))?;
        let (client, description) = (
            &mut self.database.transaction.client,
            &self.database.transaction.description,
        );
        let mut writer = Writer {
            count: count_writes(client)?,
            client,
        };
        let tables = changes
            .iter()
            .map(|change| (Rows::new(description, change.shape), change));
        let tables = Vec::from_iter(tables);
        for (table, change) in tables.iter().rev() {
            (writer.delete(table, &change.deleted)).map_err(|error| error.within(&table.name))?;
        }
        for (table, change) in &tables {
            (writer.store(table, change)).map_err(|error| error.within(&table.name))?;
        }
        let have_triggers_written = writer.count != count_writes(client)?;
        let earlier = self.growth.clone();
        for (table, change) in &tables {
            (self.references.iter()).try_for_each(|key| key.check(client, table, change))?;
            self.growth[change.shape.table] +=
                change.inserted.len() as i64 - change.deleted.len() as i64;
        }
        if !have_triggers_written {
            return Ok(Vec::new());
        }
        if !reach.unknown.is_empty() || reach.tables.is_empty() {
            let names = match Vec::from_iter(reach.unknown) {
                names if names.is_empty() => "code that the import has not seen".to_owned(),
                names => listed(&names),
            };
            let message = format!("cannot check what triggers write through {names}");
            return Err(unchanged(message, TRIGGER_ADVICE));
        }
        let mut effects = self.uncommitted(&reach.tables)?;
        for effect in &mut effects {
            self.growth[effect.table] = effect.growth;
            effect.growth -= earlier[effect.table];
        }
        Ok(effects)
    }
}

impl Writer<'_> {
    fn delete(&mut self, table: &Rows<'_>, records: &[&[u8]]) -> Result<(), Failure> {
        self.run(records, None, |record| {
            let sql = table.delete(&constants(record)?);
            Ok(Statement {
                sql,
                error_values: 0,
            })
        })
    }

    /// Updates and inserts the rows of a table.
    fn store(&mut self, table: &Rows<'_>, change: &TableChange<'_>) -> Result<(), Failure> {
        let mut blocked = Vec::new();
        self.run(&change.updated, Some(&mut blocked), |[old, new]| {
            let (old, new) = (constants(old)?, constants(new)?);
            let error_values = table
                .error_values(&new)
                .filter(|&at| old[at] != new[at])
                .count();
            Ok(Statement {
                sql: table.update(&old, &new),
                error_values,
            })
        })?;
        // Rows that swap unique values must all be gone before the first one returns.
        let [old, new] = [0, 1].map(|at| Vec::from_iter(blocked.iter().map(|row| row[at])));
        self.delete(table, &old)?;
        self.insert(table, &new, table.columns.len())?;
        self.insert(table, &change.inserted, change.inserted_columns)
    }

    fn insert(
        &mut self,
        table: &Rows<'_>,
        records: &[&[u8]],
        columns: usize,
    ) -> Result<(), Failure> {
        self.run(records, None, |record| {
            let mut row = constants(record)?;
            row.truncate(columns);
            let error_values = table.error_values(&row).count();
            Ok(Statement {
                sql: table.insert(&row),
                error_values,
            })
        })
    }

    /// Runs a statement for each row. If there is a list of `blocked` rows, it gets those whose unique value another row has.
    fn run<R: Copy>(
        &mut self,
        rows: &[R],
        mut blocked: Option<&mut Vec<R>>,
        statement: impl Fn(R) -> Result<Statement, Failure>,
    ) -> Result<(), Failure> {
        for rows in rows.chunks(BATCH_LEN_MAX) {
            let statements: Vec<_> = rows
                .iter()
                .map(|row| statement(*row))
                .collect::<Result<_, _>>()?;
            let mut done = 0;
            while done < rows.len() {
                done += match (self.send(&statements[done..]), &mut blocked) {
                    (Ok(count), _) => count,
                    (Err((at, failure)), Some(blocked)) if failure.is(&COLLISIONS) => {
                        blocked.push(rows[done + at]);
                        at + 1
                    }
                    (Err((_, failure)), _) => return Err(failure),
                };
            }
            self.count += rows.len() as u64;
        }
        Ok(())
    }

    /// Runs the first statements, and returns their number. An error comes with the position of its statement.
    fn send(&mut self, statements: &[Statement]) -> Result<usize, (usize, Failure)> {
        let (size_max, mut size) = (BATCH_SIZE_MAX.min(self.client.query_len_max / 2), 0);
        let batch = Vec::from_iter(statements.iter().map_while(|statement| {
            size += statement.sql.len();
            (statement.error_values == 0 && size <= size_max).then_some(&*statement.sql)
        }));
        match batch.len() {
            0 | 1 => self
                .send_alone(&statements[0])
                .map(|()| 1)
                .map_err(|failure| (0, failure)),
            count => self.client.execute_all(&batch).map(|()| count),
        }
    }

    fn send_alone(&mut self, statement: &Statement) -> Result<(), Failure> {
        if statement.error_values == 0 {
            return self.client.execute(&statement.sql).map(drop);
        }
        self.client.execute(LAX)?;
        let outcome = self.client.execute(&statement.sql);
        let warnings = outcome.and_then(|outcome| self.client.warnings(outcome));
        self.client.execute(STRICT)?;
        warnings?
            .into_iter()
            .nth(statement.error_values)
            .map_or(Ok(()), Err)
    }
}

fn count_writes(client: &mut Client) -> Result<u64, Failure> {
    let counts = client.rows(WRITES)?.into_iter();
    Ok(counts
        .filter_map(|[_, count]| count.parse::<u64>().ok())
        .sum())
}
