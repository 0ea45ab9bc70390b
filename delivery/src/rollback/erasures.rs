//! Erasures whose entry has come back after a restore, but not their list. New nodes cannot get them.

use std::path::Path;

use crate::{DeliveryError, History, files, pause::own_log};

/// File that marks the homes whose logs are worth reading for this.
const MARK: &str = "lacked-erasures";

/// Returns true if a restored home still lacks the newest list of erasures that its log names.
pub fn lacks_erasures(home: &Path) -> Result<bool, DeliveryError> {
    Ok(files::path(home, MARK).exists() && is_missing(home, &History::read(&own_log(home)?)?)?)
}

pub(super) fn mark(home: &Path, history: &History) -> Result<(), DeliveryError> {
    let path = files::path(home, MARK);
    if is_missing(home, history)? {
        files::write(&path, b"\n")
    } else {
        files::remove(&path)
    }
}

fn is_missing(home: &Path, history: &History) -> Result<bool, DeliveryError> {
    history.erasures.map_or(Ok(false), |(_, digest)| {
        Ok(files::kept(home, &digest)?.is_none())
    })
}
