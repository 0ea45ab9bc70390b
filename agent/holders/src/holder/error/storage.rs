//! Errors of directories and buckets.

use std::{io, path::PathBuf};

use jiff::Timestamp;
use network::web::Cause;

use crate::{holder::Cloud, meter::Interrupted};

/// Maximum number of files in a listing.
pub(crate) const FILES_MAX: usize = 4 << 20;

#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    #[error("cannot use the credentials in {}: {reason}", path.display())]
    Credentials { path: PathBuf, reason: String },
    #[error("there are no credentials for the bucket")]
    NoCredentials(Cloud),
    #[error("the credentials for the bucket are incomplete: {0}")]
    Incomplete(String),
    #[error("the profile {name:?} uses {setting}, which is not supported")]
    UnsupportedProfile { name: String, setting: &'static str },
    #[error("{0:?} is not the URL of a server for object storage")]
    Endpoint(String),
    #[error("the limit of the holder is not a rate")]
    Limit(#[from] protocol::bitswap::ScheduleError),
    #[error("the directory {} does not exist", .0.display())]
    Unmounted(PathBuf),
    #[error("cannot {verb} {}", path.display())]
    Io {
        verb: &'static str,
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("cannot {verb} {url}: the access is denied{}", permission.map(|name| format!(" (it needs {name})")).unwrap_or_default())]
    Denied {
        verb: &'static str,
        url: String,
        permission: Option<&'static str>,
    },
    #[error(
        "cannot {verb} {url}: the access is denied, because the credentials are wrong or have expired"
    )]
    WrongKey { verb: &'static str, url: String },
    #[error("cannot read {url}: the file is archived, and must first be restored at the provider")]
    Archived { url: String },
    #[error("the bucket is in another region, {0}")]
    Region(String),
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
    #[error("the bucket does not extend object locks")]
    NoExtension,
    #[error("the file is locked until {}", .0.strftime("%F %R UTC"))]
    Locked(Timestamp),
    #[error("the holder does not return the file {0} as it was written")]
    Changed(String),
    #[error("the holder lists more than {FILES_MAX} files")]
    TooManyFiles,
    #[error("interrupted")]
    Interrupted,
}

/// Fails if another server may have taken over. A holder accepts any write, so this belongs before each one.
pub(crate) fn check_leases(file: &str) -> Result<(), StorageError> {
    store::backing::check_leases().map_err(|cause| StorageError::Io {
        verb: "change",
        path: file.into(),
        cause,
    })
}

impl From<Interrupted> for StorageError {
    fn from(_: Interrupted) -> Self {
        Self::Interrupted
    }
}
