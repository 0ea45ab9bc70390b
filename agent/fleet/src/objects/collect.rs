//! Deletes objects that no marker has named for the grace period.

use std::{
    io,
    panic::resume_unwind,
    thread,
    time::{Duration, Instant},
};

use sql::{Row, Value, params, shared};
use store::backing::ObjectId;

use super::{Objects, folder, name, parse_name};

const SCHEMA_NAME: &str = "souverain";
/// Time after which a collection leaves the rest to the next one.
const DURATION_MAX: Duration = Duration::from_secs(40);
const OBJECTS_PER_STATEMENT: usize = 256;
const DELETING_THREADS: usize = 8;
const FOLDERS_PER_COLLECTION: usize = 16;

/// A restore begins the grace period anew, because a newer backup can follow. A live uploader has at least a day for its marker.
const CHOOSE: &str = "
    UPDATE objects SET is_deleting = true WHERE (home, id) IN (
        SELECT home, id FROM objects
        WHERE unused_since < now() - ?1 * interval '1 hour'
            AND NOT EXISTS (SELECT FROM state WHERE restored >= now() - ?1 * interval '1 hour')
            AND (unused_since < now() - interval '1 day' OR NOT EXISTS (SELECT FROM sessions WHERE sessions.id = uploader))
            AND NOT EXISTS (
                SELECT FROM files
                WHERE files.home = objects.home AND files.name = 'objects/' || objects.id AND header IS NOT NULL)
        ORDER BY unused_since LIMIT ?2 FOR UPDATE SKIP LOCKED)
    RETURNING home, id";
const FORGET: &str = "
    DELETE FROM objects WHERE is_deleting AND (home, id) IN (SELECT * FROM unnest(?1::bigint[], ?2::text[]))";
/// A restored database lacks the newest rows. Seldom, the upload of a paused server also arrives after its row is gone.
const BEGIN_SEARCH: &str = "
    UPDATE object_search SET began = now(), next_folder = 0
    WHERE began < greatest(now() - interval '30 days', (SELECT max(restored) FROM state))";
const ADOPT: &str = "
    INSERT INTO objects (home, id) SELECT * FROM unnest(?1::bigint[], ?2::text[]) ON CONFLICT DO NOTHING";

impl Objects {
    /// Does a bounded share of the work. It can be interrupted at any point.
    pub(crate) fn collect(&self) -> io::Result<()> {
        let end = Instant::now() + DURATION_MAX;
        self.adopt_unknown(end)?;
        loop {
            let rows = write(
                CHOOSE,
                params![
                    i64::from(self.bucket.grace_hours),
                    OBJECTS_PER_STATEMENT as i64
                ],
            )?;
            let chosen = rows
                .iter()
                .map(parse_row)
                .collect::<sql::Result<Vec<_>>>()?;
            self.delete(&chosen)?;
            write_for(FORGET, &chosen)?;
            if chosen.len() < OBJECTS_PER_STATEMENT || Instant::now() >= end {
                return Ok(());
            }
        }
    }

    /// Begins the grace period of objects that the database does not know.
    fn adopt_unknown(&self, end: Instant) -> io::Result<()> {
        let next = shared::write_retrying(SCHEMA_NAME, |sql| {
            sql.execute(BEGIN_SEARCH, &[])?;
            sql.value::<i64>("SELECT next_folder FROM object_search", &[])
        })?;
        let Some(next) = next.and_then(|next| u8::try_from(next).ok()) else {
            return Ok(());
        };
        for number in (next..=u8::MAX)
            .take(FOLDERS_PER_COLLECTION)
            .take_while(|_| Instant::now() < end)
        {
            let names = self.bucket.list(&folder(number))?;
            let found = Vec::from_iter(names.iter().filter_map(|name| parse_name(name)));
            write_for(ADOPT, &found)?;
            write(
                "UPDATE object_search SET next_folder = ?1 + 1",
                params![i64::from(number)],
            )?;
        }
        Ok(())
    }

    fn delete(&self, objects: &[(i64, ObjectId)]) -> io::Result<()> {
        thread::scope(|scope| {
            let mut threads = Vec::new();
            for share in objects.chunks(OBJECTS_PER_STATEMENT / DELETING_THREADS) {
                threads.push(scope.spawn(move || {
                    share
                        .iter()
                        .try_for_each(|&(home, id)| self.bucket.delete(&name(home, id)))
                }));
            }
            threads
                .into_iter()
                .try_for_each(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)))
        })
    }
}

fn parse_row(row: &Row) -> sql::Result<(i64, ObjectId)> {
    let id = ObjectId::parse(&row.get::<String>(1)?);
    let invalid = || sql::Error::Conversion("the name of an object".to_owned());
    Ok((row.get(0)?, id.ok_or_else(invalid)?))
}

/// Runs a statement that does no harm if it commits twice.
fn write(statement: &str, values: &[Value]) -> sql::Result<Vec<Row>> {
    shared::write_retrying(SCHEMA_NAME, |sql| sql.query(statement, values))
}

/// Runs a statement that takes an array of homes and one of ids.
fn write_for(statement: &str, objects: &[(i64, ObjectId)]) -> sql::Result<()> {
    let array = |items: Vec<String>| format!("{{{}}}", items.join(","));
    for some in objects.chunks(OBJECTS_PER_STATEMENT) {
        let (homes, ids) = some
            .iter()
            .map(|(home, id)| (home.to_string(), id.to_string()))
            .unzip();
        write(statement, params![array(homes), array(ids)])?;
    }
    Ok(())
}
