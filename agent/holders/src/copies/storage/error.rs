//! Tells apart the errors of directories and buckets.

use super::status::Status;
use crate::holder::{CopyError, StorageError};

/// Returns true if an error concerns only the copy of one snapshot, so that others can still be fetched.
#[must_use]
pub fn is_damage(error: &CopyError) -> bool {
    match error {
        CopyError::Missing(_)
        | CopyError::Transfer(snapshot::transfer::TransferError::Damaged { .. }) => true,
        CopyError::Storage(error) => error.is_unreadable_file(),
        _ => false,
    }
}

impl StorageError {
    /// Returns true if the holder has refused to read a file, so that it may still return others.
    #[must_use]
    pub fn is_unreadable_file(&self) -> bool {
        match self {
            Self::Archived { .. } => true,
            Self::Io { verb, .. } | Self::Denied { verb, .. } => verb.starts_with("read"),
            Self::Request { verb, cause, .. } => {
                verb.starts_with("read")
                    && cause
                        .downcast_ref()
                        .is_some_and(|status: &Status| !status.is_outage())
            }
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
