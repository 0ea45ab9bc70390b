//! The only crate that knows the operating system: Linux, macOS or Windows.
//!
//! Each module offers the same items on all three. If a system lacks something, the function fails with
//! [`OsError::NOT_SUPPORTED`], or its documentation says what it does instead.

pub mod access;
pub mod attributes;
pub mod confinement;
pub mod contents;
mod directory;
pub mod disks;
mod error;
pub mod files;
pub mod limits;
pub mod locks;
pub mod names;
pub mod notices;
pub mod processes;
pub mod signals;
pub mod sockets;
mod status;
pub mod terminal;
pub mod timers;
pub mod users;
pub mod watch;
#[cfg(windows)]
mod windows;

pub use directory::Directory;
pub use error::OsError;
pub use status::{FileId, FileKind, Placement, Status, Time};

/// An operating system for which the program is built.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum System {
    Linux,
    MacOs,
    Windows,
}

impl System {
    pub const CURRENT: Self = if cfg!(windows) {
        Self::Windows
    } else if cfg!(target_os = "macos") {
        Self::MacOs
    } else {
        Self::Linux
    };
}
