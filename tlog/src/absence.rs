//! Remembers how far a long log has no entry with an action, so that a repeated search reads only the new entries.
//!
//! `HOME/cache/no-ACTION` has a copy of the last entry that was searched. It counts only if the log has the same entry, whose link to
//! its predecessor covers all earlier ones.

use std::{fs, path::Path};

use protocol::log::entry::{Action, UnverifiedEntry};
use snapshot::{disk::durable_file, home::Home};
use store::{Disk, log::LogReader};

use crate::{
    LogError,
    paths::{make_dir, open_own},
    prove::pick_newest_since,
};

/// Number of new entries from which the result of a search is worth a write.
const SEARCHED_MIN: u64 = 1024;

/// Returns true if the log of a home has no entry with this action.
pub(crate) fn lacks_action(home: &Home, action: &Action) -> Result<bool, LogError> {
    let Some(log) = open_own(home.path())? else {
        return Ok(true);
    };
    let directory = home.path().join("cache");
    let path = directory.join(format!("no-{}", action.as_str()));
    let first = searched(&path, &log).unwrap_or(0);
    if pick_newest_since(home, action, first, |_| Some(()))?.is_some() {
        return Ok(false);
    }
    let size = log.head().size;
    if size - first >= SEARCHED_MIN {
        let last = log.entry(size - 1)?;
        let created = make_dir(&Disk::default(), &directory);
        if let Err(error) = created.and_then(|()| durable_file::replace(&path, &last)) {
            tracing::debug!(%error, "cannot remember a search in the log");
        }
    }
    Ok(true)
}

/// Returns the number of entries that earlier searches have read.
fn searched(path: &Path, log: &LogReader) -> Option<u64> {
    let last = fs::read(path).ok()?;
    let seq = UnverifiedEntry::parse(&last).ok()?.fields_unverified().seq;
    (log.entry(seq).ok()? == last).then(|| seq + 1)
}
