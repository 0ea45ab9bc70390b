//! Reasons for the errors of databases, in the same terms for all engines.

use std::io;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// There is no connection, or the server is starting or stopping.
    Unreachable,
    LoginRefused,
    PermissionDenied,
    NoSuchDatabase,
    NoSuchTable,
    /// Another session holds a lock, or no connection is free.
    Busy,
    DiskFull,
    Damaged,
    /// The file has another format.
    NoDatabaseFile,
    MissingProgram,
}

impl Fault {
    pub(crate) fn of_connection(error: &io::Error) -> Option<Self> {
        match error.kind() {
            io::ErrorKind::PermissionDenied => Some(Self::PermissionDenied),
            // Waiting does not help against a wrong protocol, certificate or path.
            io::ErrorKind::InvalidData
            | io::ErrorKind::InvalidInput
            | io::ErrorKind::OutOfMemory
            | io::ErrorKind::Other => None,
            _ => Some(Self::Unreachable),
        }
    }
}
