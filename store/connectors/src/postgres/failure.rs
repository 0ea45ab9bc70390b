//! Errors of a PostgreSQL server, with hints.

use std::io;

use crate::{
    fault::Fault,
    load::engine::{MISSING_PARENT, REFUSED_ROW},
    wire::Problem,
};

/// Codes of the server's errors (SQLSTATE).
pub(crate) mod code {
    pub(crate) const ADMIN_SHUTDOWN: &str = "57P01";
    pub(crate) const DEADLOCK: &str = "40P01";
    pub(crate) const DUPLICATE_SCHEMA: &str = "42P06";
    pub(crate) const FOREIGN_KEY_VIOLATION: &str = "23503";
    pub(crate) const INSUFFICIENT_PRIVILEGE: &str = "42501";
    pub(crate) const INTERNAL_ERROR: &str = "XX000";
    /// No line of `pg_hba.conf` allows the connection.
    pub(crate) const INVALID_AUTHORIZATION: &str = "28000";
    pub(crate) const INVALID_BYTES: &str = "22021";
    pub(crate) const INVALID_PASSWORD: &str = "28P01";
    pub(crate) const LOCK_NOT_AVAILABLE: &str = "55P03";
    pub(crate) const UNDEFINED_DATABASE: &str = "3D000";
    pub(crate) const UNDEFINED_FUNCTION: &str = "42883";
    pub(crate) const UNDEFINED_OBJECT: &str = "42704";
    pub(crate) const UNDEFINED_SCHEMA: &str = "3F000";
    pub(crate) const UNDEFINED_TABLE: &str = "42P01";
    pub(crate) const UNTRANSLATABLE_CHARACTER: &str = "22P05";
}

const HINTS: [(&str, &str); 14] = [
    (
        code::INSUFFICIENT_PRIVILEGE,
        "grant the missing privilege to the role, or connect as the owner",
    ),
    (
        code::LOCK_NOT_AVAILABLE,
        "another session holds a lock; run again when its ALTER, VACUUM FULL or the like is done",
    ),
    (
        "72000",
        "raise old_snapshot_threshold on the server, or export at a quieter time",
    ),
    (
        "40001",
        "a standby cancels long reads: raise max_standby_streaming_delay, or export from the primary",
    ),
    (
        "53200",
        "raise max_locks_per_transaction on the server if it ran out of shared memory",
    ),
    (
        code::INVALID_AUTHORIZATION,
        "check the name of the role, and what the server requires of it: TLS (sslmode), a client certificate (sslcert), or an address",
    ),
    (
        code::UNDEFINED_DATABASE,
        "check its name: `psql -l` lists the databases of the server",
    ),
    (
        "53300",
        "one free connection is enough: close another one, or raise the limit",
    ),
    (
        code::ADMIN_SHUTDOWN,
        "the server was stopped, or ended the session; run again when it is back",
    ),
    ("57P02", "the server crashed; run again when it is back"),
    (
        "57P03",
        "the server is starting or stopping; run again in a moment",
    ),
    ("53100", "free space on the server, then run again"),
    (
        "58P01",
        "install the missing extension or library on the server",
    ),
    (
        "0A000",
        "if an extension is not available, install its package on the server",
    ),
];

/// Error of the server or the connection, or an invalid setting.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Failure {
    message: String,
    hint: Option<String>,
    fault: Option<Fault>,
    refusal: Option<Box<Notice>>,
}

/// Fields of an error or a notice of the server.
#[derive(Clone, Debug, Default)]
pub(crate) struct Notice {
    pub(crate) code: String,
    pub(crate) message: String,
    pub(crate) detail: Option<String>,
    pub(crate) hint: Option<String>,
    /// Functions and rows that the server was working on, one in each line.
    pub(crate) context: String,
    pub(crate) constraint: Option<String>,
}

impl Failure {
    pub(crate) fn new(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::plain(message).with_hint(hint)
    }

    pub(crate) fn plain(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            hint: None,
            fault: None,
            refusal: None,
        }
    }

    /// Returns what the user can do about the error.
    pub(crate) fn hint(&self) -> Option<&str> {
        self.hint.as_deref()
    }

    pub(crate) fn with_hint(self, hint: impl Into<String>) -> Self {
        let hint = Some(hint.into());
        Self { hint, ..self }
    }

    pub(crate) fn fault(&self) -> Option<Fault> {
        self.fault
    }

    pub(crate) fn with_fault(self, fault: Fault) -> Self {
        let fault = Some(fault);
        Self { fault, ..self }
    }

    /// Puts the place of the error before its message.
    pub(crate) fn within(self, place: &str) -> Self {
        let message = format!("{place}: {}", self.message);
        Self { message, ..self }
    }

    /// Returns true for an error of the server with one of these codes.
    pub(crate) fn is(&self, codes: &[&str]) -> bool {
        let refusal = self.refusal.as_ref();
        refusal.is_some_and(|notice| codes.contains(&notice.code.as_str()))
    }

    /// Returns true if a table or its schema does not exist.
    pub(crate) fn is_missing_table(&self) -> bool {
        self.is(&[code::UNDEFINED_TABLE, code::UNDEFINED_SCHEMA])
    }

    /// Returns the message of the server without its details, which can quote rows. Returns `None` for other errors.
    pub(crate) fn refusal(&self) -> Option<&str> {
        self.refusal.as_ref().map(|notice| notice.message.as_str())
    }

    /// Returns the fields of an error of the server.
    pub(crate) fn notice(&self) -> Option<&Notice> {
        self.refusal.as_deref()
    }

    /// Removes the values from an error about a row, because they can be secrets. The columns of a key stay, and so does an id.
    pub(crate) fn without_rows(self) -> Self {
        let Some(notice) = self.notice() else {
            return self;
        };
        let mut message = notice.message.clone();
        if notice.code.starts_with("22") {
            if let Some((start, end)) = message
                .find(['"', '«', '»'])
                .zip(message.rfind(['"', '«', '»']))
            {
                message.replace_range(start..end, "\"…");
            }
        } else if notice.code.starts_with("23") {
            let detail = notice.detail.as_deref().unwrap_or_default();
            let is_key = self.is(&[code::FOREIGN_KEY_VIOLATION, "23505", "23P01"]);
            if let Some((key, rest)) = detail.split_once("=(").filter(|_| is_key) {
                let is_id = rest
                    .rsplit_once(')')
                    .is_some_and(|(value, _)| value.parse::<i32>().is_ok());
                message = format!("{message} ({})", if is_id { detail } else { key });
            }
        } else {
            return self;
        }
        let hint = if self.is(&[code::FOREIGN_KEY_VIOLATION]) {
            MISSING_PARENT
        } else {
            REFUSED_ROW
        };
        Self { message, ..self }.with_hint(hint)
    }

    /// Replaces the message of an error about a value, because the server quotes the value.
    pub(crate) fn without_value(self) -> Self {
        match self.notice() {
            Some(Notice { code, .. }) if code.starts_with("22") => Self::new(
                format!("a value does not fit its operation (SQLSTATE {code})"),
                "try the condition in `psql`, which shows the value",
            ),
            _ => self,
        }
    }
}

impl From<Notice> for Failure {
    fn from(error: Notice) -> Self {
        let detail = error.detail.as_ref().map(|detail| format!(" ({detail})"));
        let own = HINTS.iter().find(|(code, _)| *code == error.code);
        let own = own.map(|(code, hint)| match *code {
            code::INSUFFICIENT_PRIVILEGE
                if error.message.contains("affected by row-level security") =>
            {
                "let the role see all rows, with `ALTER ROLE … BYPASSRLS`"
            }
            _ => hint,
        });
        Self {
            message: format!("{}{}", error.message, detail.unwrap_or_default()),
            hint: own.map(str::to_owned).or_else(|| error.hint.clone()),
            fault: fault_of(&error.code),
            refusal: Some(Box::new(error)),
        }
    }
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Self {
        Self::new(problem.message, problem.hint)
    }
}

/// Converts an error of the connection.
impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        const LOST: &str = "the connection was lost: check that the server is running and reachable, then run again";
        let failure = match error.kind() {
            io::ErrorKind::UnexpectedEof => Self::new("the server closed the connection", LOST),
            io::ErrorKind::ConnectionRefused | io::ErrorKind::NotFound => Self::new(
                error.to_string(),
                "is the server running there? the URL names its host and port, or the directory of its socket",
            ),
            io::ErrorKind::TimedOut => Self::new(
                "the server did not answer in time",
                "check the address, and that no firewall blocks it; connect_timeout sets the time for connecting",
            ),
            _ => Self::new(error.to_string(), LOST),
        };
        Self {
            fault: Fault::of_connection(&error),
            ..failure
        }
    }
}

fn fault_of(code: &str) -> Option<Fault> {
    match code {
        code::ADMIN_SHUTDOWN | "57P02" | "57P03" => Some(Fault::Unreachable),
        code::INVALID_AUTHORIZATION | code::INVALID_PASSWORD => Some(Fault::LoginRefused),
        code::INSUFFICIENT_PRIVILEGE => Some(Fault::PermissionDenied),
        code::UNDEFINED_DATABASE => Some(Fault::NoSuchDatabase),
        code::UNDEFINED_TABLE => Some(Fault::NoSuchTable),
        code::DEADLOCK | code::LOCK_NOT_AVAILABLE | "40001" | "53300" => Some(Fault::Busy),
        "53100" => Some(Fault::DiskFull),
        _ => None,
    }
}
