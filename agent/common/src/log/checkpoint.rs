//! Reads the latest signed checkpoint of a log.

use serde::Serialize;

use super::LogOption;
use crate::{Error, Session};

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Checkpoint {
    pub origin: String,
    /// Number of entries.
    pub size: u64,
    pub checkpoint: String,
    /// Exact bytes of `checkpoint`, which the signatures cover.
    #[serde(skip)]
    pub note: Vec<u8>,
}

pub fn run(session: &Session, log: &LogOption) -> Result<Checkpoint, Error> {
    let reader = log.open(session)?;
    let keys = tlog::key_history(&reader)?;
    let head = reader.head();
    Ok(Checkpoint {
        origin: keys.origin().to_string(),
        size: head.size,
        checkpoint: String::from_utf8_lossy(&head.note).into_owned(),
        note: head.note.to_vec(),
    })
}
