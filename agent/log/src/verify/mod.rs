//! Verifies logs and archives from any source.

mod archive;
mod folder;
mod log;
pub(crate) mod ordered_pool;
mod source;

pub use archive::VerifiedArchive;
pub use folder::LogFolder;
pub use log::{Depth, Verified, VerifyError, verify};
pub use source::{LogSource, SourceError};
