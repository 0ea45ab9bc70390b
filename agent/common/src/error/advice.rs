//! Exit code and hint of an error, and the trait that gives them to the errors of other crates.

use std::{error::Error, io};

use super::{ErrorCode, shortage::Shortage};

pub const LATER_VERSION: &str = "use a later version of souverain";
pub const MAKE_ROOM: &str = "free some disk space and run the same command again";
pub const OTHER_COPY: &str = "`souverain verify --all --repair` repairs a home from its holders; otherwise, get an undamaged copy of the snapshot";

/// Kind of an error. It decides the exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ErrorKind {
    Failed,
    /// A failure because the home has reached its quota.
    OverQuota,
    Usage,
    /// Data does not match its CID, hash or signature.
    Unverified,
    /// The work is done, but its result lacks something.
    Incomplete,
    /// The reader of standard output has gone. Nothing is printed.
    BrokenPipe,
    Interrupted,
    Bug,
}

/// Kind and hint of an error.
#[derive(Debug)]
pub struct Advice {
    pub kind: ErrorKind,
    pub hint: Option<String>,
}

/// Error that can become a [`Error`](super::Error).
pub trait Explain: Error {
    /// Returns the kind and hint of this error, or of the cause that explains it.
    fn advice(&self) -> Advice {
        NO_HINT
    }

    /// Returns the code of this error, or of the cause that explains it. With `None`, the kind decides, and for a failure an
    /// `io::Error` among the sources.
    fn code(&self) -> Option<ErrorCode> {
        None
    }
}

/// Advice for a failure whose message says everything.
pub const NO_HINT: Advice = Advice {
    kind: ErrorKind::Failed,
    hint: None,
};

pub fn failed(hint: impl Into<String>) -> Advice {
    advice(ErrorKind::Failed, hint)
}

pub fn over_quota() -> Advice {
    let hint = "earlier snapshots are intact; ask the operator for a larger quota, or run `souverain prune --leftovers`, which deletes the data of failed exports and forgotten snapshots";
    advice(ErrorKind::OverQuota, hint)
}

pub fn usage(hint: impl Into<String>) -> Advice {
    advice(ErrorKind::Usage, hint)
}

pub fn unverified(hint: impl Into<String>) -> Advice {
    advice(ErrorKind::Unverified, hint)
}

fn advice(kind: ErrorKind, hint: impl Into<String>) -> Advice {
    Advice {
        kind,
        hint: Some(hint.into()),
    }
}

impl<E: Explain> Explain for Box<E> {
    fn advice(&self) -> Advice {
        (**self).advice()
    }

    fn code(&self) -> Option<ErrorCode> {
        (**self).code()
    }
}

impl Explain for io::Error {
    fn advice(&self) -> Advice {
        match self.kind() {
            io::ErrorKind::BrokenPipe => Advice {
                kind: ErrorKind::BrokenPipe,
                hint: None,
            },
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => failed(MAKE_ROOM),
            io::ErrorKind::ReadOnlyFilesystem => failed(
                "make the file system writable, or choose another path; a service of systemd needs the path in `ReadWritePaths`",
            ),
            io::ErrorKind::PermissionDenied => {
                failed("run as a user with access, or change the permissions")
            }
            io::ErrorKind::FileTooLarge => {
                failed("choose a file system for larger files: FAT32 holds none of 4 GiB or more")
            }
            io::ErrorKind::NotADirectory => {
                failed("a parent directory in this path is a file; choose another path")
            }
            _ if system::files::is_in_use(self) => failed(
                "close the file in the program that has it open, such as Excel, and try again",
            ),
            _ if Shortage::of(self) == Some(Shortage::Descriptors) => {
                failed(Shortage::MORE_DESCRIPTORS)
            }
            _ => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        ErrorCode::of_io(self)
    }
}
