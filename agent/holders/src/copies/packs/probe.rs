//! Tests the permissions and the locks of a directory or bucket, with its `README.txt`.

use jiff::{SignedDuration, Timestamp};
use snapshot::clock;

use super::Packs;
use crate::copies::{
    CopyError,
    storage::{Deleted, Stamp, StorageError},
};

/// Duration of the lock on the file, before and after the test has extended it.
const LOCKS: [SignedDuration; 2] = [SignedDuration::from_mins(50), SignedDuration::from_hours(1)];
const README: &str = "This folder contains encrypted snapshots of Souverain. Do not change or delete single files: snapshots share them.\n\
    `souverain recover --from THIS_FOLDER -i IDENTITY` lists the snapshots. The files in packs/ are CAR files of IPFS.\n";
const NO_HIDDEN_FILES: &str =
    "`souverain recover` cannot use files that somebody has replaced or deleted";

/// Returns warnings about what does not work, but is not needed for a copy.
pub(super) fn test(holder: &Packs<'_>) -> Result<Vec<String>, CopyError> {
    let mut warnings = Vec::new();
    // This request comes first, because its answer shows the clock of a bucket.
    match holder.storage.list(&holder.folder) {
        Err(StorageError::Denied { .. }) => warnings.push(
            "the credentials cannot list the bucket: each copy needs more requests, and `souverain recover` needs other credentials or the CID".to_owned(),
        ),
        Err(StorageError::Request { .. }) | Ok(_) => {}
        Err(error) => return Err(error.into()),
    }
    let stamp = match holder.lock() {
        Some(_) => test_locks(holder, &mut warnings)?,
        None => test_deletion(holder, &mut warnings)?,
    };
    if let Some(stamp) = stamp.pinned() {
        test_versions(holder, &stamp, &mut warnings)?;
    }
    Ok(warnings)
}

/// Returns true if the holder lets this node read a file at all.
pub(super) fn is_readable(holder: &Packs<'_>) -> bool {
    let read = holder
        .storage
        .get_listed(&file(holder), &Stamp::default(), 0..1);
    matches!(read, Ok(Some(_)))
}

fn file(holder: &Packs<'_>) -> String {
    format!("{}/README.txt", holder.folder)
}

fn put(holder: &Packs<'_>, until: Option<Timestamp>) -> Result<Stamp, CopyError> {
    holder.put(&file(holder), README.into(), README.len(), until)
}

fn test_locks(holder: &Packs<'_>, warnings: &mut Vec<String>) -> Result<Stamp, CopyError> {
    let (file, storage) = (file(holder), &holder.storage);
    let now =
        Timestamp::from_second(clock::now().as_second()).expect("a time without its fraction");
    let [first, extended] = LOCKS.map(|duration| now + duration);
    let stamp = put(holder, Some(first))?;
    // Only the next request tells whether the file is gone.
    let _ = storage.delete_version(&file, &stamp);
    if storage.get(&file, &stamp, 0..stamp.size)?.is_none() {
        return Err(StorageError::NoLock.into());
    }
    storage.extend_lock(&file, &stamp, extended)?;
    match storage.lock_end(&file, &stamp) {
        Err(error @ StorageError::Denied { .. }) => warnings.push(format!(
            "{error}; so it is not certain that the bucket extends locks"
        )),
        Ok(end) if end < Some(extended) => return Err(StorageError::NoExtension.into()),
        end => drop(end?),
    }
    Ok(stamp)
}

fn test_deletion(holder: &Packs<'_>, warnings: &mut Vec<String>) -> Result<Stamp, CopyError> {
    let stamp = put(holder, None)?;
    let warning = match holder.storage.delete(&file(holder), &stamp) {
        Ok(Deleted::Gone) => return put(holder, None),
        Ok(Deleted::Hidden) => {
            warnings.push(super::release::VERSIONS_STAY.to_owned());
            return put(holder, None);
        }
        Err(StorageError::Denied { .. }) => {
            "the credentials cannot delete files: the copies of forgotten snapshots stay".to_owned()
        }
        Err(StorageError::Locked(until)) => format!(
            "the bucket locks each new file, this one until {}: the copies of forgotten snapshots stay that long",
            until.strftime("%F %R UTC")
        ),
        Err(error) => return Err(error.into()),
    };
    warnings.push(warning);
    Ok(stamp)
}

/// Also deletes the versions of the file that earlier tests have left.
fn test_versions(
    holder: &Packs<'_>,
    stamp: &Stamp,
    warnings: &mut Vec<String>,
) -> Result<(), CopyError> {
    let (file, storage) = (file(holder), &holder.storage);
    match storage.get_listed(&file, stamp, 0..stamp.size) {
        // Cloudflare R2 names versions, but keeps none.
        Err(error) if error.is_unsupported() => return Ok(()),
        Err(error @ StorageError::Denied { .. }) => {
            warnings.push(format!("{error}; so {NO_HIDDEN_FILES}"))
        }
        read => drop(read?),
    }
    let listing = match storage.list_versions(&holder.folder) {
        // The first test has warned of this.
        Err(StorageError::Denied { .. } | StorageError::Request { .. }) => return Ok(()),
        listing => listing?,
    };
    if let Some(error) = listing.without_versions {
        warnings.push(format!("{}; so {NO_HIDDEN_FILES}", error.describe()));
    }
    let is_earlier =
        |old: &Stamp| old.is_hidden && old.matches(stamp) && old.version != stamp.version;
    for (_, old) in listing
        .files
        .iter()
        .filter(|(name, old)| *name == file && is_earlier(old))
    {
        // Later versions have later locks.
        if storage.delete_version(&file, old).is_err() {
            break;
        }
    }
    Ok(())
}
