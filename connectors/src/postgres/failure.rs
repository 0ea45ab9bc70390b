//! Errors of a PostgreSQL server, with hints.

use postgres::error::SqlState;

/// Error of the server or the connection, or an invalid setting.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Failure {
    message: String,
    hint: Option<String>,
    code: Option<SqlState>,
}

impl Failure {
    pub(crate) fn new(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            hint: Some(hint.into()),
            code: None,
        }
    }

    pub(crate) fn plain(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            hint: None,
            code: None,
        }
    }

    /// Returns what the user can do about the error.
    pub(crate) fn hint(&self) -> Option<&str> {
        self.hint.as_deref()
    }

    /// Replaces the message of an error about a value, because the server quotes the value.
    pub(crate) fn without_value(self) -> Self {
        match &self.code {
            Some(code) if code.code().starts_with("22") => Self::new(
                format!(
                    "a value does not fit its operation (SQLSTATE {})",
                    code.code()
                ),
                "try the condition in `psql`, which shows the value",
            ),
            _ => self,
        }
    }

    /// Returns true if the server does not have the database.
    pub(crate) fn is_missing_database(&self) -> bool {
        self.code == Some(SqlState::INVALID_CATALOG_NAME)
    }

    /// Returns true if `pg_dump` reported a lock timeout.
    pub(crate) fn is_lock_timeout(&self) -> bool {
        self.message.contains("due to lock timeout")
    }
}

impl From<postgres::Error> for Failure {
    fn from(error: postgres::Error) -> Self {
        if let Some(db) = error.as_db_error() {
            let detail = db.detail().map(|d| format!(" ({d})")).unwrap_or_default();
            return Self {
                message: format!("{}{detail}", db.message()),
                hint: hint(db.code()).or(db.hint()).map(str::to_owned),
                code: Some(db.code().clone()),
            };
        }
        if error.is_closed() {
            return Self::new(
                "the server closed the connection",
                "see the server's log, then run again",
            );
        }
        let mut message = error.to_string();
        let mut cause = std::error::Error::source(&error);
        let mut hint = None;
        while let Some(inner) = cause {
            if let Some(io) = inner.downcast_ref::<std::io::Error>() {
                hint = Some(connection_hint(io.kind()).to_owned());
            }
            let text = inner.to_string();
            if !message.contains(&text) {
                message = format!("{message}: {text}");
            }
            cause = inner.source();
        }
        Self {
            message,
            hint,
            code: None,
        }
    }
}

fn connection_hint(kind: std::io::ErrorKind) -> &'static str {
    match kind {
        std::io::ErrorKind::ConnectionRefused | std::io::ErrorKind::NotFound => {
            "is the server running there? the URL names its host and port, or the directory of its socket"
        }
        _ => {
            "the connection was lost: check that the server is running and reachable, then run again"
        }
    }
}

impl From<std::io::Error> for Failure {
    /// Unwraps the server errors that COPY wraps in I/O errors.
    fn from(error: std::io::Error) -> Self {
        match error.downcast::<postgres::Error>() {
            Ok(error) => error.into(),
            Err(error) => Self::plain(error.to_string()),
        }
    }
}

fn hint(code: &SqlState) -> Option<&'static str> {
    let table = [
        (
            &SqlState::INSUFFICIENT_PRIVILEGE,
            "grant the missing privilege to the role, or connect as the owner",
        ),
        (
            &SqlState::LOCK_NOT_AVAILABLE,
            "another session holds a lock; run again when its ALTER, VACUUM FULL or the like is done",
        ),
        (
            &SqlState::SNAPSHOT_TOO_OLD,
            "raise old_snapshot_threshold on the server, or export at a quieter time",
        ),
        (
            &SqlState::T_R_SERIALIZATION_FAILURE,
            "a standby cancels long reads: raise max_standby_streaming_delay, or export from the primary",
        ),
        (
            &SqlState::OUT_OF_MEMORY,
            "raise max_locks_per_transaction on the server if it ran out of shared memory",
        ),
        (
            &SqlState::INVALID_PASSWORD,
            "set the password in PGPASSWORD or in ~/.pgpass",
        ),
        (
            &SqlState::INVALID_CATALOG_NAME,
            "check its name: `psql -l` lists the databases of the server",
        ),
        (
            &SqlState::TOO_MANY_CONNECTIONS,
            "an export takes up to five connections; raise max_connections or free some",
        ),
        (
            &SqlState::ADMIN_SHUTDOWN,
            "the server was stopped; run again when it is back",
        ),
        (
            &SqlState::CRASH_SHUTDOWN,
            "the server crashed; run again when it is back",
        ),
        (
            &SqlState::CANNOT_CONNECT_NOW,
            "the server is starting or stopping; run again in a moment",
        ),
        (
            &SqlState::DISK_FULL,
            "free space on the server, then run again",
        ),
        (
            &SqlState::UNDEFINED_FILE,
            "install the missing extension or library on the server",
        ),
        (
            &SqlState::FEATURE_NOT_SUPPORTED,
            "if an extension is not available, install its package on the server",
        ),
    ];
    table
        .into_iter()
        .find(|(known, _)| *known == code)
        .map(|(_, hint)| hint)
}
