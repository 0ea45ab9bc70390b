//! Files of a log: its entries, the hashes of its tree, and the checkpoint that covers them.
//!
//! Each log has its own directory: the log of this node, and every log that it follows. This module does not
//! interpret entries or check signatures; see `protocol::log`. `docs/log-storage.md` describes the files, the
//! order of writes, and how far each file is trusted.

mod appending;
mod archive;
mod files;
mod lock;
mod reader;
mod writer;

pub use archive::{ArchivedDetails, Archiver};
pub use files::{BUNDLE_WIDTH, ENTRY_SIZE_MAX};
pub use reader::{Head, LogReader};
pub use writer::LogWriter;
