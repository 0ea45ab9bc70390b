//! Repairs the index of a home over which a backup was unpacked.
//!
//! The index reads its cache `snap.N` with the highest number, which is then one from after the backup.

use std::{fs, path::Path};

use store::{Store, StoreError};

use crate::{DeliveryError, files};

/// Moves the newest cache out of a damaged index, if the index then matches its checksums.
pub(super) fn set_aside(home: &Path) -> Result<(), DeliveryError> {
    let open = || Store::open_read(home, "restore").map(drop);
    let Err(StoreError::Damaged { path: index, .. }) = open() else {
        return Ok(());
    };
    let entries = fs::read_dir(index).into_iter().flatten().flatten();
    let caches = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("snap."));
    let Some(newest) = caches.map(|entry| entry.path()).max() else {
        return Ok(());
    };
    let aside = files::path(home, "snap.later");
    system::files::rename(&newest, &aside).map_err(DeliveryError::io("rename", &newest))?;
    if open().is_err() {
        system::files::rename(&aside, &newest).map_err(DeliveryError::io("rename", &aside))?;
    }
    Ok(())
}
