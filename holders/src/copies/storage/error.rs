//! Errors of directories and buckets.

use std::{io, path::PathBuf};

use jiff::Timestamp;
use network::web::Cause;

use super::{FILES_MAX, s3::Status};
use crate::copies::Cloud;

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
    Limit(#[source] protocol::bitswap::ScheduleError),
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

impl StorageError {
    /// Returns true if the holder has refused to read a file, so that it may still return others.
    #[must_use]
    pub fn is_unreadable_file(&self) -> bool {
        match self {
            Self::Archived { .. } => true,
            Self::Io { verb, .. } | Self::Denied { verb, .. } => verb.starts_with("read"),
            Self::Request { verb, cause, .. } => verb.starts_with("read") && cause.is::<Status>(),
            _ => false,
        }
    }

    /// Returns the error with its causes as one line.
    pub(in crate::copies) fn describe(&self) -> String {
        let causes = std::iter::successors(Some(self as &dyn std::error::Error), |&error| {
            error.source()
        });
        Vec::from_iter(causes.map(ToString::to_string)).join(": ")
    }

    /// Returns true if the server has said that it lacks a feature.
    pub(in crate::copies) fn is_unsupported(&self) -> bool {
        let Self::Request { cause, .. } = self else {
            return false;
        };
        cause.downcast_ref().is_some_and(Status::is_unsupported)
    }
}
