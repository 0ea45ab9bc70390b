//! Files in a directory or a bucket. A file is written whole or not at all, and names are paths with slashes.

mod bucket;
mod credentials;
mod directory;
pub(super) mod meter;
mod s3;
mod transport;

use std::{io, ops::Range, path::PathBuf};

use bytes::Bytes;
use jiff::Timestamp;
use network::web::Cause;
use serde::{Deserialize, Serialize};
use snapshot::progress::Progress;

pub use self::credentials::{endpoint_in, region_in};
use self::{bucket::BucketClient, directory::Directory, meter::Meter};
use super::{Address, Environment, Options};

/// Maximum number of files in a listing.
const FILES_MAX: usize = 4 << 20;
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
}

#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    #[error("cannot use the credentials in {}: {reason}", path.display())]
    Credentials { path: PathBuf, reason: String },
    #[error("there are no credentials for the bucket")]
    NoCredentials,
    #[error("{0:?} is not the URL of a server for object storage")]
    Endpoint(String),
    #[error("the limit of the holder is not a rate")]
    Limit,
    #[error("the directory {} does not exist", .0.display())]
    Unmounted(PathBuf),
    #[error("cannot {verb} {}", path.display())]
    Io {
        verb: &'static str,
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("cannot {verb} {url}: the access is denied")]
    Denied { verb: &'static str, url: String },
    #[error("cannot {verb} {url}")]
    Request {
        verb: &'static str,
        url: String,
        #[source]
        cause: Cause,
    },
    #[error("the clock of the bucket differs from that of this machine by {minutes} minutes")]
    Clock { minutes: u64 },
    #[error("the bucket does not enforce object locks")]
    NoLock,
    #[error("the file is locked until {}", .0.strftime("%F %R UTC"))]
    Locked(Timestamp),
    #[error("the holder does not return the file {0} as it was written")]
    Changed(String),
    #[error("the holder lists more than {FILES_MAX} files")]
    TooManyFiles,
    #[error("interrupted")]
    Interrupted,
}

impl Stamp {
    /// Returns true unless the two are known to be different files.
    pub(super) fn matches(&self, other: &Self) -> bool {
        let etags = self.etag.as_deref().zip(other.etag.as_deref());
        // Listings and headers quote them differently.
        self.size == other.size
            && etags.is_none_or(|(a, b)| a.trim_matches('"') == b.trim_matches('"'))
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
        match self {
            Self::Directory(directory) => directory.put(name, &bytes),
            Self::Bucket(bucket) => bucket.put(name, bytes, locked_until),
        }
    }

    /// Reads a range of a file. Returns `None` if the file is missing or too short.
    pub(super) fn get(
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
            Self::Directory(directory) => directory.list(folder),
            Self::Bucket(bucket) => bucket.list(folder),
        }
    }

    /// As [`list`](Self::list), but also returns replaced and deleted files that a bucket still has, the oldest first.
    pub(super) fn list_versions(&self, folder: &str) -> Result<Vec<(String, Stamp)>, StorageError> {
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

    /// Deletes a file. Succeeds if it is missing.
    pub(super) fn delete(&self, name: &str, stamp: &Stamp) -> Result<(), StorageError> {
        match self {
            Self::Directory(directory) => directory.delete(name),
            Self::Bucket(bucket) => bucket.delete(name, stamp),
        }
    }
}
