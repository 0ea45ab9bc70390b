//! Offers, batches and results in PostgreSQL. Each change can be repeated, because the answer to a commit can get lost.

use std::{collections::BTreeMap, io};

use sql::{Row, Value, params, shared};

const SCHEMA: &str = "souverain_rounds";
const VERSION: u32 = 1;
/// Selects the other live sessions with the release of the session `?1`.
const PEERS: &str = "SELECT id FROM souverain.sessions WHERE id <> ?1 AND expires > now()
    AND release = (SELECT release FROM souverain.sessions WHERE id = ?1)";

/// Rows of the offer with this id.
#[derive(Clone, Copy)]
pub(super) struct Queue<'a>(pub(super) &'a str);

/// One snapshot of an offer. It has all results of each batch that is gone.
#[derive(Default)]
pub(super) struct Progress {
    pub(super) workers: usize,
    /// True for each batch that a worker has claimed, by number.
    pub(super) batches: BTreeMap<i64, bool>,
    pub(super) results: BTreeMap<i64, Vec<u8>>,
}

/// Creates the tables if they are missing.
pub fn prepare() -> io::Result<()> {
    Ok(shared::ensure_schema(
        SCHEMA,
        VERSION,
        include_str!("schema.sql"),
    )?)
}

/// Returns the ids of the offers that this server can help with.
pub fn open_offers() -> io::Result<Vec<String>> {
    let query = format!("SELECT id FROM offers WHERE leader IN ({PEERS})");
    let rows = shared::query(SCHEMA, &query, params![shared::session()])?;
    Ok(rows
        .iter()
        .map(|row| row.get(0))
        .collect::<sql::Result<_>>()?)
}

/// Gives back the batches of this server. Its worker must have ended.
pub fn leave(offer: &str) -> io::Result<()> {
    change(
        "DELETE FROM workers WHERE offer = ?1 AND session = ?2",
        params![offer, shared::session()],
    )
}

pub(super) fn has_other_servers() -> io::Result<bool> {
    let query = format!("{PEERS} AND is_server");
    Ok(!shared::query(SCHEMA, &query, params![shared::session()])?.is_empty())
}

impl Queue<'_> {
    pub(super) fn open(self, parcel: Vec<u8>) -> io::Result<()> {
        change(
            "INSERT INTO offers VALUES (?1, ?2, ?3) ON CONFLICT DO NOTHING",
            params![self.0, shared::session(), parcel],
        )
    }

    pub(super) fn close(self) -> io::Result<()> {
        change("DELETE FROM offers WHERE id = ?1", params![self.0])
    }

    /// Returns `None` if the offer is closed.
    pub(super) fn parcel(self) -> io::Result<Option<Vec<u8>>> {
        let rows = shared::query(
            SCHEMA,
            "SELECT parcel FROM offers WHERE id = ?1",
            params![self.0],
        )?;
        Ok(rows.first().map(|row| row.get(0)).transpose()?)
    }

    pub(super) fn add_batch(self, number: i64, parcel: Vec<u8>) -> io::Result<()> {
        change(
            "INSERT INTO batches VALUES (?1, ?2, ?3) ON CONFLICT DO NOTHING",
            params![self.0, number, parcel],
        )
    }

    /// Removes a batch unless a worker has claimed it.
    pub(super) fn take_back(self, number: i64) -> io::Result<()> {
        change(
            "DELETE FROM batches WHERE offer = ?1 AND number = ?2 AND worker IS NULL",
            params![self.0, number],
        )
    }

    pub(super) fn progress(self) -> io::Result<Progress> {
        // One statement has one snapshot, and needs no transaction.
        let query = "SELECT 'result', id, FALSE, sealed FROM results WHERE offer = ?1
            UNION ALL SELECT 'batch', number, worker IS NOT NULL, NULL FROM batches WHERE offer = ?1
            UNION ALL SELECT 'worker', session, FALSE, NULL FROM workers WHERE offer = ?1";
        let mut progress = Progress::default();
        for mut row in shared::query(SCHEMA, query, params![self.0])? {
            match row.get::<String>(0)?.as_str() {
                "result" => {
                    progress.results.insert(row.get(1)?, row.take(3)?);
                }
                "batch" => {
                    progress.batches.insert(row.get(1)?, row.get(2)?);
                }
                _ => progress.workers += 1,
            }
        }
        Ok(progress)
    }

    /// Deletes the results that the leader has read, and the batches that are complete.
    pub(super) fn acknowledge(self, results: &[i64], batches: &[i64]) -> io::Result<()> {
        let array = |numbers: &[i64]| {
            format!(
                "{{{}}}",
                Vec::from_iter(numbers.iter().map(i64::to_string)).join(",")
            )
        };
        let delete = "WITH seen AS (DELETE FROM results WHERE id = ANY (CAST(?2 AS bigint[])))
            DELETE FROM batches WHERE offer = ?1 AND number = ANY (CAST(?3 AS bigint[]))";
        change(delete, params![self.0, array(results), array(batches)])
    }

    pub(super) fn join(self) -> io::Result<()> {
        let insert = "INSERT INTO workers SELECT id, ?2 FROM offers WHERE id = ?1 FOR KEY SHARE ON CONFLICT DO NOTHING";
        change(insert, params![self.0, shared::session()])
    }

    /// Claims a batch with a higher number than `last`, and returns its number and its parcel.
    pub(super) fn claim(self, last: i64) -> io::Result<Option<(i64, Vec<u8>)>> {
        let update = "UPDATE batches SET worker = ?2 WHERE offer = ?1 AND number = coalesce(
                (SELECT min(number) FROM batches WHERE offer = ?1 AND number > ?3 AND worker = ?2),
                (SELECT number FROM batches WHERE offer = ?1 AND number > ?3 AND worker IS NULL
                    ORDER BY number LIMIT 1 FOR UPDATE SKIP LOCKED))
            RETURNING number, parcel";
        // A repeated claim must wait for the first one, whose commit can still be on its way.
        let wait = "SELECT 1 FROM workers WHERE offer = ?1 AND session = ?2 FOR NO KEY UPDATE";
        let session = shared::session();
        let found = shared::write_retrying(SCHEMA, |sql| {
            sql.pipeline(&[
                (wait, params![self.0, session]),
                (update, params![self.0, session, last]),
            ])
        })?;
        Ok(numbered(&found[1])?.pop_first())
    }

    pub(super) fn add_result(self, sealed: Vec<u8>) -> io::Result<()> {
        let insert = "INSERT INTO results (offer, sealed) SELECT id, ?2 FROM offers WHERE id = ?1 FOR KEY SHARE";
        change(insert, params![self.0, sealed])
    }
}

fn change(statement: &str, values: &[Value]) -> io::Result<()> {
    Ok(shared::write_retrying(SCHEMA, |sql| {
        sql.execute(statement, values).map(drop)
    })?)
}

fn numbered<T: sql::FromValue>(rows: &[Row]) -> sql::Result<BTreeMap<i64, T>> {
    rows.iter()
        .map(|row| Ok((row.get(0)?, row.get(1)?)))
        .collect()
}
