//! Parts of a directory or bucket that a reader had to do without.

use std::fmt;

use network::web::printable;

use crate::copies::StorageError;

/// File, version or folder that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Skipped {
    /// Name below the address of the holder. Empty if a listing of the whole holder is incomplete.
    pub file: String,
    /// Sentence that names the file.
    pub reason: String,
}

impl Skipped {
    pub(super) fn refused(file: &str, error: &StorageError) -> Self {
        Self {
            file: file.to_owned(),
            reason: error.describe(),
        }
    }

    /// `state` continues a sentence about the file, such as "is empty".
    pub(super) fn damaged(kind: &str, file: &str, state: &str) -> Self {
        Self {
            file: file.to_owned(),
            reason: format!("the {kind} {} {state}", printable(file)),
        }
    }
}

impl fmt::Display for Skipped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}
