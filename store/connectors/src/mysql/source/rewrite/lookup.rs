//! Finds and locks rows by their keys.

use std::{
    collections::BTreeSet,
    ops::ControlFlow,
    thread,
    time::{Duration, Instant},
};

use tables::database::{Record, Shape};

use super::{
    Rewriter,
    sql::{BATCH_LEN_MAX, Rows, constants, has_any_key, has_key, pick},
    unchanged,
};
use crate::mysql::{
    failure::{Failure, code},
    projection::Projection,
};

/// Time in which this session gives way to all others. In a deadlock, the server would end the smaller transaction.
const YIELDING_TIME: Duration = Duration::from_secs(10);
/// Time to wait for all rows.
const LOCK_WAIT: Duration = Duration::from_secs(120);
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Errors for a row that another session has locked. The last is MySQL's for `NOWAIT`.
const BUSY: [u16; 3] = [code::LOCK_TIMEOUT, code::DEADLOCK, 3572];

impl Rewriter {
    /// Only the end of a transaction frees its locks. So after a conflict, this also takes those of earlier calls again. The caller
    /// has written nothing yet, and reads the rows afterwards.
    pub(super) fn lock_rows(&mut self, rows: &[(Shape<'_>, Vec<&[u8]>)]) -> Result<(), Failure> {
        let mut held = self.locked.len();
        for (shape, records) in rows {
            let table = Rows::new(&self.database.transaction.description, *shape);
            let query = |test| format!("SELECT 1 FROM {} {} WHERE {test}", table.name, table.index);
            self.locked
                .extend(conditions(&table, records)?.iter().map(query));
        }
        let (client, started) = (&mut self.database.transaction.client, Instant::now());
        while held < self.locked.len() {
            let yields =
                held > 0 && started.elapsed() < YIELDING_TIME && !client.version.starts_with("5.");
            let wait = if yields { "NOWAIT" } else { "" };
            // Without any lock, this session can wait for the first row, and cause no deadlock.
            let (rest, mut size) = (self.locked[held..].iter(), 0);
            let batch = rest
                .take(if held == 0 { 1 } else { BATCH_LEN_MAX })
                .take_while(|query| {
                    size += query.len();
                    size == query.len() || size < client.query_len_max / 2
                });
            let batch = Vec::from_iter(batch.map(|query| format!("{query} FOR UPDATE {wait}")));
            match client.execute_all(&Vec::from_iter(batch.iter().map(String::as_str))) {
                Ok(()) => held += batch.len(),
                Err((_, failure)) if !failure.is(&BUSY) => return Err(failure),
                Err(_) if started.elapsed() > LOCK_WAIT => {
                    let next_step =
                        "suspend the tenant in the application, and run the command again";
                    return Err(unchanged("other transactions keep them locked", next_step));
                }
                Err(_) => {
                    client.execute("ROLLBACK")?;
                    held = 0;
                    thread::sleep(RETRY_DELAY);
                }
            }
        }
        Ok(())
    }

    pub(super) fn find_rows(
        &mut self,
        shape: Shape<'_>,
        keys: &[Record],
        keeps: bool,
    ) -> Result<Vec<(usize, Record)>, Failure> {
        let table = Rows::new(&self.database.transaction.description, shape);
        let projection = Projection::new(table.columns.iter().copied().map(Some));
        let lock = if keeps { "LOCK IN SHARE MODE" } else { "" };
        let (operands, mut found) = (table.key(), Vec::new());
        for (batch, keys) in keys.chunks(BATCH_LEN_MAX).enumerate() {
            let keys: Vec<_> = keys
                .iter()
                .map(|key| constants(key))
                .collect::<Result<_, _>>()?;
            // Only the server knows which texts are equal, so each row gets a digit for each key.
            let digits = keys
                .iter()
                .map(|key| format!("IF({},'1','0')", has_key(&operands, key)));
            let sql = format!(
                "SELECT CONCAT({}),{} FROM {} {} WHERE {} {lock}",
                Vec::from_iter(digits).join(","),
                projection.sql,
                table.name,
                table.index,
                has_any_key(&operands, &keys)
            );
            self.database
                .transaction
                .client
                .for_each_row(sql, &mut |mut row| {
                    let (digits, mut record) = (row.value()?.unwrap_or_default(), Vec::new());
                    projection.write(&mut row, b'\n', &mut record)?;
                    let positions = memchr::memchr_iter(b'1', digits);
                    found.extend(positions.map(|at| (batch * BATCH_LEN_MAX + at, record.clone())));
                    Ok(ControlFlow::Continue(()))
                })?;
        }
        Ok(found)
    }
}

/// Returns conditions that together select at least these rows.
fn conditions(table: &Rows<'_>, records: &[&[u8]]) -> Result<Vec<String>, Failure> {
    let rows = records.iter().map(|record| constants(record));
    if table.shape.key.is_empty() {
        return rows.map(|row| Ok(table.same_row(&row?))).collect();
    }
    let keys = rows.map(|row| Ok(pick(&row?, table.shape.key)));
    let keys = Vec::from_iter(keys.collect::<Result<BTreeSet<_>, Failure>>()?);
    // For a list of keys, the server can choose a scan, which would wait for the rows of others.
    let batches = keys.chunks(if table.has_index { 1 } else { BATCH_LEN_MAX });
    Ok(batches
        .map(|keys| has_any_key(&table.key(), keys))
        .collect())
}
