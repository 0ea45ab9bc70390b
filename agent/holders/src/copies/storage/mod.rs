//! Files in a directory or a bucket. A file is written whole or not at all, and names are paths with slashes.

mod bucket;
mod client;
mod connection;
mod credentials;
mod directory;
mod encryption;
mod error;
mod listing;
mod objects;
mod route;
mod s3;
mod status;
mod transport;
mod versions;
mod xml;

use std::{ops::Range, time::Duration};

use bytes::Bytes;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use snapshot::progress::Progress;

use self::{bucket::BucketClient, directory::Directory};
pub use self::{
    connection::BucketConnection,
    credentials::{Assignments, Profiles, endpoint_in, profile_in, region_in},
    error::is_damage,
    objects::Objects,
    status::RequestFault,
};
pub(super) use super::StorageError;
use super::{Address, Environment, Options};
use crate::{
    holder::error::storage::{FILES_MAX, check_leases},
    meter::Meter,
};

/// Maximum number of bytes to read at once.
pub(super) const READ_SIZE_MAX: u64 = 64 << 20;

#[derive(Debug)]
pub(super) enum Storage {
    Directory(Directory),
    Bucket(Box<BucketClient>),
}

/// Identity of a written file, which changes if somebody replaces the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stamp {
    pub(super) size: u64,
    /// ETag in a bucket, or time of the last change in a directory.
    pub(super) etag: Option<String>,
    /// Version in a bucket, which stays readable if the file is replaced or deleted.
    pub(super) version: Option<String>,
    pub(super) locked_until: Option<Timestamp>,
    /// True if the file may have been replaced or deleted, so that only its version can be read.
    #[serde(skip)]
    pub(super) is_hidden: bool,
    /// Time of the upload by the clock of a bucket, as a listing of versions has it.
    #[serde(skip)]
    pub(super) uploaded: Option<Timestamp>,
    /// Time of the last change in other listings. It proves nothing.
    #[serde(skip)]
    pub(super) changed: Option<Timestamp>,
}

/// Files with all their versions, the oldest first.
#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) files: Vec<(String, Stamp)>,
    /// Folders of a directory that cannot be listed.
    pub(super) closed: Vec<(String, StorageError)>,
    /// Reason why a listing of S3 has only the current versions.
    pub(super) without_versions: Option<StorageError>,
}

/// Result of a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Deleted {
    Gone,
    /// The bucket only marked the file as deleted, and still stores it.
    Hidden,
}

impl Stamp {
    /// Returns false for a file that a later one of its name overwrites.
    pub(super) fn has_version(&self) -> bool {
        self.version
            .as_ref()
            .is_some_and(|version| version != s3::NO_VERSION)
    }

    /// Returns the stamp with which reads ask for this version, if it has one.
    pub(super) fn pinned(&self) -> Option<Self> {
        self.version.as_ref().map(|_| Self {
            is_hidden: true,
            ..self.clone()
        })
    }

    /// Returns the version for reads. Those of other files name none: that needs a further permission, and Cloudflare R2
    /// refuses the versions that it has given out.
    fn version_to_read(&self) -> Option<&str> {
        let is_needed = self.is_hidden || self.locked_until.is_some();
        self.version.as_deref().filter(|_| is_needed)
    }

    /// Returns true unless the two are known to be different files.
    pub(super) fn matches(&self, other: &Self) -> bool {
        let etags = self.etag.as_deref().zip(other.etag.as_deref());
        self.size == other.size && etags.is_none_or(|(a, b)| bare_etag(a) == bare_etag(b))
    }
}

impl Storage {
    /// Prepares the access to a directory or bucket, without a request. Returns `None` for other addresses.
    pub(super) fn open(
        address: &Address,
        options: &Options,
        environment: &Environment,
        progress: &Progress,
    ) -> Result<Option<Self>, StorageError> {
        let meter = Meter::new(options.limit.as_deref(), progress)?;
        Ok(match address {
            Address::Directory(path) => Some(Self::Directory(Directory::new(path, meter))),
            Address::Bucket(bucket) => {
                let client = BucketClient::new(bucket, options, environment, meter)?;
                Some(Self::Bucket(Box::new(client)))
            }
            _ => None,
        })
    }

    /// Sets the time without progress after which a request to a bucket fails.
    pub(super) fn set_timeout(&self, timeout: Duration) {
        if let Self::Bucket(bucket) = self {
            bucket.meter.last_progress.set_timeout(timeout);
        }
    }

    pub(super) fn can_lock(&self) -> bool {
        matches!(self, Self::Bucket(bucket) if bucket.can_lock())
    }

    /// Writes a file durably. With `locked_until`, nobody can delete it before that time.
    pub(super) fn put(
        &self,
        name: &str,
        bytes: Bytes,
        locked_until: Option<Timestamp>,
    ) -> Result<Stamp, StorageError> {
        check_leases(name)?;
        match self {
            Self::Directory(directory) => directory.put(name, &bytes),
            Self::Bucket(bucket) => bucket.put(name, bytes, locked_until),
        }
    }

    /// Reads a range of a file that may not exist. Returns `None` if the file is missing or too short.
    pub(super) fn get(
        &self,
        name: &str,
        stamp: &Stamp,
        range: Range<u64>,
    ) -> Result<Option<Bytes>, StorageError> {
        match (self.get_listed(name, stamp, range.clone()), self) {
            // A missing or short file causes several kinds of errors.
            (
                Err(error @ (StorageError::Denied { .. } | StorageError::Request { .. })),
                Self::Bucket(bucket),
            ) => {
                let found = bucket.head(name)?;
                let is_there = found.is_some_and(|found| found.size >= range.end);
                if is_there { Err(error) } else { Ok(None) }
            }
            (read, _) => read,
        }
    }

    /// As [`get`](Self::get), for a file that the holder has listed. So a refusal is always an error.
    pub(super) fn get_listed(
        &self,
        name: &str,
        stamp: &Stamp,
        range: Range<u64>,
    ) -> Result<Option<Bytes>, StorageError> {
        let len = range.end - range.start;
        if len == 0 || len > READ_SIZE_MAX {
            return Ok(None);
        }
        let bytes = match self {
            Self::Directory(directory) => directory.get(name, range),
            Self::Bucket(bucket) => bucket.get(name, stamp, range),
        };
        Ok(bytes?.filter(|bytes| bytes.len() as u64 == len))
    }

    /// Returns the stamp of a file, or `None` if it is missing.
    pub(super) fn head(&self, name: &str) -> Result<Option<Stamp>, StorageError> {
        match self {
            Self::Directory(directory) => directory.head(name),
            Self::Bucket(bucket) => bucket.head(name),
        }
    }

    /// Returns the files below a folder, which can be empty for all files.
    pub(super) fn list(&self, folder: &str) -> Result<Vec<(String, Stamp)>, StorageError> {
        match self {
            Self::Directory(directory) => {
                let listing = directory.list(folder)?;
                // A folder that is gone has lost its files. Any other one may still have them.
                let mut errors = listing.closed.into_iter().map(|(_, error)| error);
                let error = errors.find(|error| !directory::is_no_folder(error));
                error.map_or(Ok(listing.files), Err)
            }
            Self::Bucket(bucket) => bucket.list(folder),
        }
    }

    /// As [`list`](Self::list), but also returns replaced and deleted files that a bucket still has.
    pub(super) fn list_versions(&self, folder: &str) -> Result<Listing, StorageError> {
        match self {
            Self::Directory(directory) => directory.list(folder),
            Self::Bucket(bucket) => bucket.list_versions(folder),
        }
    }

    /// Locks a file at least until a time, and returns the end of its lock.
    pub(super) fn extend_lock(
        &self,
        name: &str,
        stamp: &Stamp,
        until: Timestamp,
    ) -> Result<Timestamp, StorageError> {
        match self {
            Self::Directory(_) => Err(StorageError::NoLock),
            Self::Bucket(bucket) => bucket.extend_lock(name, stamp, until),
        }
    }

    /// Returns the end of the lock of a file, as the bucket reports it.
    pub(super) fn lock_end(
        &self,
        name: &str,
        stamp: &Stamp,
    ) -> Result<Option<Timestamp>, StorageError> {
        match self {
            Self::Directory(_) => Ok(None),
            Self::Bucket(bucket) => bucket.lock_end(name, stamp),
        }
    }

    /// Deletes a file, in S3 with its version. Succeeds if it is missing.
    pub(super) fn delete(&self, name: &str, stamp: &Stamp) -> Result<Deleted, StorageError> {
        check_leases(name)?;
        match self {
            Self::Directory(directory) => directory.delete(name).map(|()| Deleted::Gone),
            Self::Bucket(bucket) => bucket.delete(name, stamp),
        }
    }

    /// Deletes one version in S3, and never hides the others.
    pub(super) fn delete_version(&self, name: &str, stamp: &Stamp) -> Result<(), StorageError> {
        check_leases(name)?;
        match (self, &stamp.version) {
            (Self::Bucket(bucket), Some(version)) => bucket.delete_version(name, version),
            _ => Ok(()),
        }
    }
}

/// Returns an ETag without quotes, in which listings and headers differ, and without the mark of a weak one, which proxies add.
fn bare_etag(etag: &str) -> &str {
    etag.trim_start_matches("W/").trim_matches('"')
}
