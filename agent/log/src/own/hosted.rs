//! The rollback guard of a home whose log goes to the subscribers of a tenant.
//!
//! The home cannot ask them for a later state, and the entries that it lacks can revoke keys. So it is *paused* if it is a
//! copy, was overwritten, or has the file `HOME/log/own/paused`, and only [`OwnLog::resume`](crate::OwnLog::resume) ends that.

use std::path::{Path, PathBuf};

use store::{
    Disk,
    backing::{self, Lease},
    private_file,
};

pub use crate::own::copy_detection::{is_copied, is_overwritten, log_identity};
use crate::{LogError, cache::visit, file::remove_if_present, own::copy_detection, paths::own_dir};

/// File that makes a home a hosted one. Homes of earlier releases have no other mark.
pub const ACCOUNT_FILE: &str = "delivery/account.json";

#[must_use]
pub fn is_hosted(home: &Path) -> bool {
    let _visit = visit(home);
    home.join(ACCOUNT_FILE).exists()
}

/// Returns true for a hosted home, and for that of a server or a subscriber. Their logs grow without a command of the user.
pub(crate) fn has_deliveries(home: &Path) -> bool {
    home.join(ACCOUNT_FILE).parent().is_some_and(Path::exists)
}

/// Returns the path of the file that pauses a log. The caller can keep the reasons in it.
#[must_use]
pub fn pause_file(home: &Path) -> PathBuf {
    own_dir(home).join("paused")
}

pub fn is_paused(home: &Path) -> Result<bool, LogError> {
    let _visit = visit(home)?;
    let path = pause_file(home);
    let exists = path.try_exists();
    Ok(exists.map_err(|cause| LogError::io("read", &path, cause))?
        || (is_hosted(home) && (is_copied(home)? || is_overwritten(home))))
}

/// Keeps other servers from writing the [`pause_file`]. Otherwise their empty one could replace the reasons.
pub fn lease_pause_file(home: &Path) -> Result<Lease, LogError> {
    let path = pause_file(home).with_extension("lock");
    Lease::wait(&path).map_err(|cause| LogError::io("lock", &path, cause))
}

/// Pauses a log durably. Keeps the content of an existing [`pause_file`].
pub fn pause(home: &Path) -> Result<(), LogError> {
    let path = pause_file(home);
    let _visit = visit(home)?;
    let was_paused = backing::of(home).is_some() && is_paused(home)?;
    let _lease = lease_pause_file(home)?;
    if was_paused && !is_paused(home)? {
        // Another server has just ended the pause that the caller has seen.
        return Ok(());
    }
    let created = private_file().create(true).truncate(false).open(&path);
    created
        .and_then(|_| Disk::default().sync_dir(&own_dir(home)))
        .map_err(|cause| LogError::io("write", &path, cause))
}

pub(crate) fn end_pause(home: &Path) -> Result<(), LogError> {
    let path = pause_file(home);
    copy_detection::accept(home)
        .and_then(|()| remove_if_present(&path))
        .and_then(|()| Disk::default().sync_dir(&own_dir(home)))
        .map_err(|cause| LogError::io("remove", &path, cause))
}
