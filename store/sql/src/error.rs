//! Errors of both engines.

use std::io;

pub type Result<T, E = Error> = std::result::Result<T, E>;

/// SQLSTATE of `souverain.fence` for a session that is gone.
const SESSION_LOST: &str = "SV001";
/// Beginnings of the SQLSTATEs of failures that pass.
const PASSING: &[&str] = &[
    "0800",  // connection exception
    "25006", // read-only standby, during a failover
    "25P03", // idle for too long
    "40",    // deadlock, or serialization failure
    "53300", // too many connections
    "55P03", // lock not available
    "57",    // shutdown, start, or cancelled statement
    "SV002", // overdue session
];

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Sqlite(#[from] rusqlite::Error),
    /// An answer of PostgreSQL, with its SQLSTATE.
    #[error("the state database reports: {message}")]
    Postgres { code: String, message: String },
    /// No answer. A commit that fails in this way may have happened.
    #[error("cannot reach the state database: {0}")]
    Unavailable(String),
    /// Wrong settings, which no retry mends.
    #[error("cannot use the state database: {0}")]
    Unusable(String),
    /// A stored value that has the wrong type or form, or that is not authentic.
    #[error("the database has an invalid value: {0}")]
    Conversion(String),
    #[error(
        "a later release of souverain has written the state: {schema} has version {found}, and this release knows {known}"
    )]
    LaterVersion {
        schema: String,
        found: u32,
        known: u32,
    },
}

impl Error {
    /// Returns the SQLSTATE of PostgreSQL.
    #[must_use]
    pub fn code(&self) -> Option<&str> {
        match self {
            Self::Postgres { code, .. } => Some(code),
            _ => None,
        }
    }

    #[must_use]
    pub fn sqlite_code(&self) -> Option<rusqlite::ErrorCode> {
        match self {
            Self::Sqlite(error) => error.sqlite_error_code(),
            _ => None,
        }
    }

    /// Returns true for an outage of PostgreSQL or a lost session, which say nothing about the statement or the data.
    #[must_use]
    pub fn is_unavailable(&self) -> bool {
        self.is_passing() || self.code() == Some(SESSION_LOST)
    }

    /// Returns true if this session can succeed with the same transaction later.
    #[must_use]
    pub fn is_passing(&self) -> bool {
        match self {
            Self::Unavailable(_) => true,
            Self::Postgres { code, .. } => PASSING.iter().any(|start| code.starts_with(start)),
            _ => false,
        }
    }
}

/// An outage becomes [`io::ErrorKind::NetworkDown`].
impl From<Error> for io::Error {
    fn from(error: Error) -> Self {
        if error.is_unavailable() {
            Self::new(io::ErrorKind::NetworkDown, error)
        } else {
            Self::other(error)
        }
    }
}
