//! SQLite connector: exports databases as scripts for `sqlite3`, and restores them.
//!
//! A script has one line per row. All SQLite versions read the same bytes back from it: see [`literal`] and
//! [`real`].

pub(crate) mod collation;
pub mod compare;
mod connection;
mod connector;
pub(crate) mod convert;
pub mod literal;
mod live;
mod load;
pub(crate) mod locks;
pub mod real;
pub mod restore;
pub mod script;
pub mod source;
pub(crate) mod syntax;
pub mod table;
mod text_indexes;
mod types;

use std::{ffi::OsStr, path::Path, time::Duration};

use rusqlite::{Connection, ErrorCode, ffi};
use system::names;

pub(crate) use self::connector::Sqlite;
use crate::fault::Fault;

const PREFIX: &str = "sqlite:";

/// Returns the database path of a URL or path.
pub(crate) fn path(given: &OsStr) -> &Path {
    let bytes = given.as_encoded_bytes();
    let path = bytes.strip_prefix(PREFIX.as_bytes()).unwrap_or(bytes);
    names::path(path)
}

/// Maximum size of a statement in `sqlite3` in bytes, and therefore of a row's line.
pub(crate) const SQL_LEN_MAX: usize = 1_000_000_000;

/// Timeout for locks of other processes.
pub(crate) const LOCK_WAIT: Duration = Duration::from_secs(5);

/// Returns the message of a SQLite error, without the SQL statement.
pub(crate) fn message(error: &rusqlite::Error) -> String {
    match error {
        rusqlite::Error::SqlInputError { msg, .. } => msg.clone(),
        error => error.to_string(),
    }
}

/// Returns what the user can do about an error of SQLite.
pub(crate) fn hint(error: &rusqlite::Error) -> Option<String> {
    let extended = match error.sqlite_error() {
        Some(error) => error.extended_code,
        None => return None,
    };
    let hint = match (error.sqlite_error_code()?, extended) {
        (ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked, _) => {
            "another program uses the database; try again when it has finished"
        }
        (_, ffi::SQLITE_READONLY_ROLLBACK) => {
            "an interrupted program left an unfinished transaction (FILE-journal), which must be rolled back first: \
             open the database with that program, or run `sqlite3 FILE .schema` as a user who may write to it"
        }
        (ErrorCode::CannotOpen, _)
        | (
            _,
            ffi::SQLITE_READONLY_CANTINIT
            | ffi::SQLITE_READONLY_RECOVERY
            | ffi::SQLITE_READONLY_DIRECTORY,
        ) => {
            "run as a user who may read the database and write to its directory, where WAL mode keeps files; \
             or copy it with its FILE-wal to another directory and export the copy"
        }
        (ErrorCode::OutOfMemory, _) => tables::rows::memory::HINT,
        (ErrorCode::FileLockingProtocolFailed, _) => {
            "pass the path by which the application opens the database, not a hard link or a mount of the file alone"
        }
        (ErrorCode::ReadOnly, _) if !system::files::ARE_REPLACED_WHILE_OPEN => {
            "close the database in the program that has it open, or run as a user who may write to it"
        }
        (ErrorCode::ReadOnly, _) => "run as a user who may write to the database and its directory",
        (ErrorCode::NotADatabase, _) => {
            "pass other kinds of files without `sqlite:`; export an encrypted database with its own program"
        }
        (ErrorCode::DatabaseCorrupt, _) => {
            "the database is damaged: `sqlite3 FILE .recover` prints the recoverable data as SQL, to load into a new one"
        }
        (ErrorCode::DiskFull, _) => {
            "make room and run the same command again; the target is unchanged"
        }
        (ErrorCode::ConstraintViolation, _) => {
            "`--skip-damaged` skips rows that violate a constraint, and reports their number"
        }
        _ => return None,
    };
    Some(hint.to_owned())
}

pub(crate) fn fault(error: &rusqlite::Error) -> Option<Fault> {
    match error.sqlite_error_code()? {
        ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked => Some(Fault::Busy),
        ErrorCode::PermissionDenied | ErrorCode::ReadOnly => Some(Fault::PermissionDenied),
        ErrorCode::DatabaseCorrupt => Some(Fault::Damaged),
        ErrorCode::NotADatabase => Some(Fault::NoDatabaseFile),
        ErrorCode::DiskFull => Some(Fault::DiskFull),
        _ => None,
    }
}

/// Text encoding of a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    Utf8,
    /// UTF-16, little-endian.
    Utf16le,
    /// UTF-16, big-endian.
    Utf16be,
}

impl Encoding {
    /// Returns the encoding of an open database.
    pub fn of(connection: &Connection) -> rusqlite::Result<Self> {
        let name: String = connection.query_row("PRAGMA main.encoding", [], |row| row.get(0))?;
        Self::from_name(&name).ok_or(rusqlite::Error::InvalidQuery)
    }

    /// Returns the encoding with the given SQLite name.
    #[must_use]
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        [Self::Utf8, Self::Utf16le, Self::Utf16be]
            .into_iter()
            .find(|encoding| encoding.name() == name)
    }

    /// Encodes text.
    #[must_use]
    pub fn encode(self, text: &str) -> Vec<u8> {
        match self {
            Self::Utf8 => text.as_bytes().to_vec(),
            Self::Utf16le => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            Self::Utf16be => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        }
    }

    /// Decodes text. Returns `None` if it is malformed.
    #[must_use]
    pub fn decode(self, bytes: &[u8]) -> Option<String> {
        let unit: fn([u8; 2]) -> u16 = match self {
            Self::Utf8 => return std::str::from_utf8(bytes).ok().map(str::to_owned),
            Self::Utf16le => u16::from_le_bytes,
            Self::Utf16be => u16::from_be_bytes,
        };
        let pairs = bytes.chunks_exact(2);
        if !pairs.remainder().is_empty() {
            return None;
        }
        let units = pairs.map(|pair| unit([pair[0], pair[1]]));
        char::decode_utf16(units).collect::<Result<_, _>>().ok()
    }

    /// Returns the SQLite name of the encoding.
    #[must_use]
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Utf8 => "UTF-8",
            Self::Utf16le => "UTF-16le",
            Self::Utf16be => "UTF-16be",
        }
    }
}

/// Quotes an identifier.
#[must_use]
pub(crate) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_say_what_to_do() {
        for (code, said) in [
            (ffi::SQLITE_BUSY, "another program"),
            (ffi::SQLITE_LOCKED, "another program"),
            (ffi::SQLITE_READONLY_ROLLBACK, "FILE-journal"),
            (ffi::SQLITE_READONLY_CANTINIT, "FILE-wal"),
            (ffi::SQLITE_READONLY_DIRECTORY, "FILE-wal"),
            (ffi::SQLITE_CANTOPEN, "FILE-wal"),
            (ffi::SQLITE_READONLY, "may write"),
            (ffi::SQLITE_PROTOCOL, "hard link"),
            (ffi::SQLITE_NOTADB, "without `sqlite:`"),
            (ffi::SQLITE_CORRUPT, ".recover"),
            (ffi::SQLITE_FULL, "make room"),
            (ffi::SQLITE_CONSTRAINT_NOTNULL, "--skip-damaged"),
        ] {
            let error = rusqlite::Error::SqliteFailure(ffi::Error::new(code), None);
            let hint = hint(&error).unwrap_or_default();
            assert!(hint.contains(said), "{error}: {hint}");
        }
        assert_eq!(hint(&rusqlite::Error::InvalidQuery), None);
    }
}
