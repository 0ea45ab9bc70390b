//! Versions of the files in S3, with their locks.

use jiff::Timestamp;
use snapshot::clock;

use super::{
    Deleted, Listing, Stamp, StorageError,
    bucket::{Action, BucketClient, DELETE},
    s3::{NO_VERSION, S3},
    status::Status,
};

const LIST_VERSIONS: Action = Action("list the versions in", "s3:ListBucketVersions");
const DELETE_VERSION: Action = Action("delete a version of", "s3:DeleteObjectVersion");
const EXTEND_LOCK: Action = Action("extend the lock of", "s3:PutObjectRetention");
const READ_LOCK: Action = Action("read the lock of", "s3:GetObjectRetention");

impl BucketClient {
    pub(super) fn list_versions(&self, folder: &str) -> Result<Listing, StorageError> {
        let list = |s3: &S3| self.run(LIST_VERSIONS, folder, s3.list_versions(&self.key(folder)));
        let (files, without_versions) = match self.s3.as_ref().map(list) {
            Some(Ok(files)) => (self.relative(files)?, None),
            Some(Err(error)) if is_refusal(&error) => (self.list(folder)?, Some(error)),
            Some(Err(error)) => return Err(error),
            None => (self.list(folder)?, None),
        };
        Ok(Listing {
            files,
            without_versions,
            ..Listing::default()
        })
    }

    pub(super) fn extend_lock(
        &self,
        name: &str,
        stamp: &Stamp,
        until: Timestamp,
    ) -> Result<Timestamp, StorageError> {
        let (s3, key) = (self.locks()?, self.key(name));
        let extend = s3.lock(&key, stamp.version.as_deref(), until);
        let Err(error) = self.run(EXTEND_LOCK, name, extend) else {
            return Ok(until);
        };
        // A lock cannot be shortened.
        let end = self.lock_end(name, stamp);
        end.ok().flatten().filter(|end| *end >= until).ok_or(error)
    }

    pub(super) fn lock_end(
        &self,
        name: &str,
        stamp: &Stamp,
    ) -> Result<Option<Timestamp>, StorageError> {
        let (s3, key) = (self.locks()?, self.key(name));
        self.run(READ_LOCK, name, s3.lock_end(&key, stamp.version.as_deref()))
    }

    /// Deletes the version of a file. If the bucket refuses that for a file without a lock, marks the file as deleted, so that
    /// a lifecycle rule can remove it.
    pub(super) fn delete_in_s3(
        &self,
        s3: &S3,
        name: &str,
        stamp: &Stamp,
    ) -> Result<Deleted, StorageError> {
        let version = stamp.version.as_deref();
        let own = version.filter(|version| *version != NO_VERSION);
        match own.map(|version| self.delete_version(name, version)) {
            Some(Ok(())) => return Ok(Deleted::Gone),
            Some(Err(error)) if stamp.locked_until.is_some() || !is_refusal(&error) => {
                return Err(error);
            }
            _ => {}
        }
        // Without versions, this needs no further permission.
        let Some(marker) = self.run(DELETE, name, s3.delete(&self.key(name), None))? else {
            return Ok(Deleted::Gone);
        };
        if own.is_some() {
            return Ok(Deleted::Hidden);
        }
        // The file is older than the versioning of its bucket. If that is only a guess, the marker may hide another version.
        let versions = [Some(NO_VERSION), version.map(|_| marker.as_str())];
        match versions
            .into_iter()
            .flatten()
            .try_for_each(|version| self.delete_version(name, version))
        {
            Err(error) if is_refusal(&error) => Ok(Deleted::Hidden),
            deleted => deleted.map(|()| Deleted::Gone),
        }
    }

    pub(super) fn delete_version(&self, name: &str, version: &str) -> Result<(), StorageError> {
        let (s3, key) = (
            self.s3.as_ref().ok_or(StorageError::NoLock)?,
            self.key(name),
        );
        let error = match self.run(DELETE_VERSION, name, s3.delete(&key, Some(version))) {
            Err(error) if is_refusal(&error) => error,
            deleted => return deleted.map(drop),
        };
        // The default retention of a bucket also locks files for which this node has asked for no lock.
        let end = self.run(READ_LOCK, name, s3.lock_end(&key, Some(version)));
        let end = end.ok().flatten().filter(|end| *end > clock::now());
        Err(end.map_or(error, StorageError::Locked))
    }
}

/// Returns true if the server will answer this request in the same way the next time.
fn is_refusal(error: &StorageError) -> bool {
    match error {
        StorageError::Denied { .. } => true,
        StorageError::Request { cause, .. } => {
            cause.downcast_ref().is_some_and(Status::is_permanent)
        }
        _ => false,
    }
}
