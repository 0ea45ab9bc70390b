//! Lock of the directory of a log or of its archives.

use std::{path::Path, time::Duration};

use crate::{
    backing::{Access, Wait},
    error::{StoreError, io_error},
    file_lock::FileLock,
};

/// Maximum time to wait while another process appends.
const LOCK_TIMEOUT: Duration = Duration::from_secs(30);

/// Waits until this process can lock a directory.
pub(super) fn lock_dir(dir: &Path) -> Result<FileLock, StoreError> {
    let path = dir.join("lock");
    let lock = FileLock::take(&path, Access::Exclusive, Wait::AtMost(LOCK_TIMEOUT));
    lock.map_err(|e| io_error("lock", &path, e))?
        .ok_or_else(|| StoreError::InUse {
            pid: 0,
            purpose: "appending to the log".to_owned(),
        })
}
