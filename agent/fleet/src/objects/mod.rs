//! Immutable objects of homes in the bucket. An object stays for as long as a marker in its home names it.

mod collect;

use std::{io, ops::Range, sync::Arc};

use sql::params;
use store::backing::{self, ObjectId};

use crate::{bucket::Bucket, session::Session};

/// Needs the table `souverain.files`.
pub(crate) const SCHEMA: &str = include_str!("schema.sql");
/// Object that the bucket of each state has.
const STATE_OBJECT: &str = "state";

#[derive(Debug)]
pub(crate) struct Objects {
    bucket: Arc<Bucket>,
}

impl Objects {
    pub(crate) fn new(bucket: Arc<Bucket>) -> Self {
        Self { bucket }
    }

    pub(crate) fn put(
        &self,
        session: &Session,
        home: i64,
        content: Vec<u8>,
    ) -> io::Result<ObjectId> {
        let mut id = ObjectId([0; 16]);
        getrandom::fill(&mut id.0).map_err(|error| io::Error::other(error.to_string()))?;
        let insert = "INSERT INTO souverain.objects (home, id, uploader) SELECT ?1, ?2, ?3 FROM souverain.fence(?3) ON CONFLICT DO NOTHING";
        session.insist(|connection| {
            connection.execute(insert, params![home, id.to_string(), session.id])
        })?;
        self.bucket.put(&name(home, id), content)?;
        Ok(id)
    }

    /// Reads as much of a range as exists. Only [`io::ErrorKind::NotFound`] says that the object is lost.
    pub(crate) fn read(&self, home: i64, id: ObjectId, range: Range<u64>) -> io::Result<Vec<u8>> {
        if range.is_empty() {
            return Ok(Vec::new());
        }
        let name = name(home, id);
        if let Some(bytes) = self.bucket.read(&name, &range)? {
            return Ok(bytes);
        }
        // A server that starts, or a proxy without a route, denies that any object exists.
        if self.bucket.get(STATE_OBJECT)?.is_none() {
            return Err(backing::unavailable(
                "the bucket of the state is missing or empty",
            ));
        }
        let missing =
            || io::Error::new(io::ErrorKind::NotFound, format!("the bucket has no {name}"));
        self.bucket.read(&name, &range)?.ok_or_else(missing)
    }
}

/// Objects are spread over 256 folders, so that each listing stays short.
fn folder(number: u8) -> String {
    format!("objects/{number:02x}")
}

/// The name contains the home, so that no home can read the objects of another.
fn name(home: i64, id: ObjectId) -> String {
    format!("{}/{id}-{home}", folder(id.0[0]))
}

/// Returns `None` for a name that this program does not write.
fn parse_name(text: &str) -> Option<(i64, ObjectId)> {
    let (id, home) = text.rsplit_once('/')?.1.split_once('-')?;
    let home = home.parse().ok()?;
    let id = ObjectId::parse(id)?;
    (name(home, id) == text).then_some((home, id))
}
