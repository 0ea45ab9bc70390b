//! Remembers the nodes that have answered for a restored tenant, but have not shown their rounds yet.
//!
//! A node needs a second request for that, and a continuous run could sign between the two. Each node has a file, which is empty while
//! the server waits.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use super::{RoundLog, change_files};
use crate::{DeliveryError, files};

/// Time for which one node can hold the log, once after each restore. Nodes of earlier releases have no rounds.
const WAIT_MAX: Duration = Duration::from_secs(5 * 60);
const DIRECTORY: &str = "returning";

/// Begins to wait for a node of a hosted home. Call it before the tenant continues.
pub(crate) fn expect(hosted: &Path, node: &str) {
    let begin = || -> Result<(), DeliveryError> {
        if let Some(log) = RoundLog::of_hosted(hosted)?
            && change_files::has_packs(log.path())
            && log.is_paused()?
            && !path(&log, node).exists()
        {
            files::write(&path(&log, node), b"")?;
        }
        Ok(())
    };
    // Trouble with rounds keeps no tenant stopped.
    if let Err(error) = begin() {
        tracing::warn!(%error, "cannot wait for the rounds of a node");
    }
}

/// Ends the wait for a node, after the log has taken its checkpoint.
pub(crate) fn hear(log: &RoundLog, node: &str) -> Result<(), DeliveryError> {
    let path = path(log, node);
    if is_awaited(&path) {
        files::write(&path, b"heard\n")?;
    }
    Ok(())
}

pub(super) fn is_any(log: &RoundLog) -> bool {
    paths(log).any(|path| is_awaited(&path))
}

pub(super) fn forget_all(log: &RoundLog) -> Result<(), DeliveryError> {
    paths(log).try_for_each(|path| files::remove(&path))
}

fn is_awaited(path: &Path) -> bool {
    let file = path.metadata().ok().filter(|file| file.len() == 0);
    file.and_then(|file| file.modified().ok())
        .is_some_and(|time| time.elapsed().unwrap_or_else(|ahead| ahead.duration()) < WAIT_MAX)
}

fn paths(log: &RoundLog) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(log.path().join(DIRECTORY))
        .into_iter()
        .flatten();
    entries.flatten().map(|entry| entry.path())
}

fn path(log: &RoundLog, node: &str) -> PathBuf {
    log.path()
        .join(DIRECTORY)
        .join(blake3::hash(node.as_bytes()).to_string())
}
