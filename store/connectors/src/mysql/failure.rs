//! Errors of a MySQL or MariaDB server, with hints.

use std::io;

use snapshot::{source::SourceError, target::TargetError};

use crate::{
    fault::Fault,
    wire::{Problem, TlsOptionNames, explain},
};

/// Numbers of the server's errors.
pub(crate) mod code {
    pub(crate) const DEADLOCK: u16 = 1213;
    pub(crate) const DEFINITION_CHANGED: u16 = 1412;
    pub(crate) const INVALID_VIEW: u16 = 1356;
    pub(crate) const LOCK_TIMEOUT: u16 = 1205;
    pub(crate) const NEEDS_PRIVILEGE: u16 = 1227;
    pub(crate) const NO_SUCH_COLUMN: u16 = 1054;
    pub(crate) const NO_SUCH_DATABASE: u16 = 1049;
    pub(crate) const NO_SUCH_DEFINER: u16 = 1449;
    pub(crate) const NO_SUCH_TABLE: u16 = 1146;
    /// The binary log has statements, and this one may give another result on a replica.
    pub(crate) const UNSAFE_FOR_REPLICAS: u16 = 1592;
    /// The server has no prepared statements, not for this query, or no room for another one.
    pub(crate) const CANNOT_PREPARE: &[u16] = &[1047, 1235, 1295, 1461];
    /// Access to a database, table, column, routine or view is denied.
    pub(crate) const DENIED: &[u16] = &[1044, 1142, 1143, NEEDS_PRIVILEGE, 1345, 1370];
    /// A table, routine, trigger or event does not exist.
    pub(crate) const MISSING: &[u16] = &[NO_SUCH_TABLE, 1305, 1360, 1539];
}

const LOST: &str =
    "the connection was lost: check that the server is running and reachable, then run again";
pub(crate) const RAISE_PACKET_SIZE: &str =
    "raise max_allowed_packet on the server (at most 1073741824), then run again";

const HINTS: [(&[u16], &str); 18] = [
    (
        &[1045, 1698],
        "check the user, and set the password in ~/.my.cnf or MYSQL_PWD; the account can also require TLS or a client certificate (ssl-cert)",
    ),
    (
        code::DENIED,
        "grant the missing privilege to the account; docs/mysql.md lists those that each command needs",
    ),
    (
        &[code::NO_SUCH_DATABASE],
        "check its name with `SHOW DATABASES`",
    ),
    (
        &[1040, 1203, 1226],
        "one free connection is enough: close another one, or raise the limit",
    ),
    (
        &[1129, 1130],
        "create an account for the address of this machine, or unblock the address",
    ),
    (&[1153, 1301], RAISE_PACKET_SIZE),
    (
        &[code::LOCK_TIMEOUT, code::DEADLOCK],
        "another session holds a lock; `SHOW PROCESSLIST` shows it. Run again when its transaction has ended",
    ),
    (
        &[code::DEFINITION_CHANGED],
        "another session has changed the schema; run again when it is done",
    ),
    (
        &[1418, 1419],
        "set log_bin_trust_function_creators=1 on the server; a managed service has it among its parameters",
    ),
    (
        &[1290, 1836],
        "the server is read-only: connect to the primary",
    ),
    (&[1021, 1114], "free space on the server, then run again"),
    (
        &[1053, 1317, 1927, 4031],
        "the server was stopped, or ended the session; run again when it is back",
    ),
    (&[1286], "install the storage engine on the server"),
    (
        &[1298],
        "load the time zones into the server, with mysql_tzinfo_to_sql",
    ),
    (
        &[1820, 1862],
        "the password has expired: set a new one with `ALTER USER`",
    ),
    (&[3159], "the server requires TLS: remove ssl-mode=DISABLED"),
    (
        &[3750, 1173],
        "turn off sql_require_primary_key on the server for the import",
    ),
    (
        &[1273, 1115],
        "use a server that has it, or add `replace-collation=MISSING:OTHER` to the parameters of the URL",
    ),
];
/// Errors whose messages quote a value.
const QUOTING: [u16; 10] = [1062, 1292, 1300, 1366, 1367, 1411, 1525, 1586, 1690, 3854];

pub(crate) const TLS_OPTIONS: TlsOptionNames = TlsOptionNames {
    roots: "ssl-ca",
    certificate: "ssl-cert",
    revoked: "ssl-crl",
    other_host: "ssl-mode=VERIFY_CA checks only the authority",
};

/// Error of the server or the connection, or an invalid setting.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Failure {
    message: String,
    hint: Option<String>,
    fault: Option<Fault>,
    /// Number of an error of the server.
    code: Option<u16>,
}

impl Failure {
    pub(crate) fn new(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            hint: Some(hint.into()),
            fault: None,
            code: None,
        }
    }

    /// Returns an error or a warning of the server.
    pub(crate) fn of_server(code: u16, message: &str) -> Self {
        let hint = HINTS.iter().find(|(codes, _)| codes.contains(&code));
        Self {
            message: format!("{message} (error {code})"),
            hint: hint.map(|(_, hint)| (*hint).to_owned()),
            fault: fault_of(code),
            code: Some(code),
        }
    }

    /// Adds a hint, unless the error has its own.
    pub(crate) fn or_hint(mut self, hint: &str) -> Self {
        self.hint.get_or_insert_with(|| hint.to_owned());
        self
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

    /// Returns true for an error of the server with one of these numbers.
    pub(crate) fn is(&self, codes: &[u16]) -> bool {
        self.code.is_some_and(|code| codes.contains(&code))
    }

    /// Returns true if the server has refused a statement, and the session goes on.
    pub(crate) fn is_refusal(&self) -> bool {
        self.code.is_some() && !self.is(&[1053, 1153, 1317, 1927, 4031])
    }

    /// Removes the value that the server quotes in its message.
    pub(crate) fn without_value(mut self) -> Self {
        if let Some(start) = self.message.find('\'').filter(|_| self.is(&QUOTING)) {
            let end = self.message.rfind("' for ").or(self.message.rfind('\''));
            self.message
                .replace_range(start..=end.unwrap_or(start), "'…'");
        }
        self
    }
}

/// Returns the conversion of a failure while a source does `what`.
pub(crate) fn failed(what: impl Into<String>) -> impl FnOnce(Failure) -> SourceError {
    |failure| SourceError::Database {
        what: what.into(),
        hint: failure.hint.clone(),
        cause: Box::new(failure),
    }
}

pub(crate) fn lacks_database(error: &SourceError) -> bool {
    let SourceError::Database { cause, .. } = error else {
        return false;
    };
    (cause.downcast_ref::<Failure>()).is_some_and(|failure| failure.is(&[code::NO_SUCH_DATABASE]))
}

/// Returns the conversion of a failure while a target does `what`.
pub(crate) fn refused(what: impl Into<String>) -> impl FnOnce(Failure) -> TargetError {
    |failure| TargetError::Database {
        what: what.into(),
        hint: failure.hint.clone().map(|hint| {
            if failure.is(&[code::NO_SUCH_DATABASE]) {
                hint + "; create a new target with `CREATE DATABASE`"
            } else {
                hint
            }
        }),
        cause: Box::new(failure),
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
        if let Some(error) = error.get_ref().and_then(|inner| inner.downcast_ref()) {
            return explain(error, &TLS_OPTIONS).into();
        }
        let failure = match error.kind() {
            io::ErrorKind::UnexpectedEof => Self::new("the server closed the connection", LOST),
            io::ErrorKind::ConnectionRefused | io::ErrorKind::NotFound => Self::new(
                error.to_string(),
                "is the server running there? the URL names its host and port, or its socket with `?socket=PATH`",
            ),
            io::ErrorKind::TimedOut => Self::new(
                "the server did not answer in time",
                "check the address, and that no firewall blocks it; connect-timeout sets the time for connecting",
            ),
            io::ErrorKind::InvalidData => {
                Self::new(error.to_string(), "check the host and the port")
            }
            _ => Self::new(error.to_string(), LOST),
        };
        Self {
            fault: Fault::of_connection(&error),
            ..failure
        }
    }
}

fn fault_of(code: u16) -> Option<Fault> {
    match code {
        1053 | 1317 | 1927 | 4031 => Some(Fault::Unreachable),
        // MySQL picks a random plugin for an unknown user, and sends 1524 if that plugin is not loaded.
        1045 | 1129 | 1130 | 1524 | 1698 | 1820 | 1862 | 3159 => Some(Fault::LoginRefused),
        code::NO_SUCH_DATABASE => Some(Fault::NoSuchDatabase),
        code::NO_SUCH_TABLE => Some(Fault::NoSuchTable),
        code::DEADLOCK | code::LOCK_TIMEOUT | code::DEFINITION_CHANGED | 1040 | 1203 | 1226 => {
            Some(Fault::Busy)
        }
        1021 | 1114 => Some(Fault::DiskFull),
        _ => code::DENIED
            .contains(&code)
            .then_some(Fault::PermissionDenied),
    }
}
