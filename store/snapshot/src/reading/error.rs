//! Errors of reading the contents of a snapshot.

use super::StreamDamage;
use crate::blocks::BlocksError;

/// Errors of looking inside a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum ContentsError {
    #[error(transparent)]
    Blocks(#[from] BlocksError),
    #[error("{0}")]
    Damaged(StreamDamage),
    #[error("the path index of {stream} is malformed")]
    Malformed {
        /// Name of the file tree.
        stream: String,
    },
    #[error("{stream} has more than {max} parts")]
    TooLarge {
        /// Name of the file tree or table.
        stream: String,
        max: usize,
    },
    /// The link may lead to a file that was left out.
    #[error("cannot read the hard links of {stream}")]
    Links {
        /// Name of the file tree.
        stream: String,
        #[source]
        cause: std::io::Error,
    },
    #[error("nothing in the snapshot matches {pattern}")]
    NoMatch {
        pattern: String,
        /// Name of the file that is most like the pattern.
        nearest: Option<String>,
    },
    #[error("interrupted")]
    Interrupted,
}
