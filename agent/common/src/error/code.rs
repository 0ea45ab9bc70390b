//! Stable codes of errors. `docs/errors.md` lists them.

use std::{fmt, io};

use super::shortage::Shortage;

/// Declares the codes with their names, so that `ErrorCode::ALL` cannot miss one.
macro_rules! codes {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// Reason for an [`Error`](super::Error), for programs.
        ///
        /// A code keeps its name and its meaning. Later releases can replace a general code, such as `Failed`, by a more specific one.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum ErrorCode {
            $($(#[$doc])* $variant,)*
        }

        impl ErrorCode {
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// Returns the name in `--json` and in the API, such as `no-home`.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

codes! {
    /// The operation failed, and no other code applies.
    Failed = "failed",
    /// An argument, an option or a value is invalid.
    Usage = "usage",
    /// A check of data, of a signature or of a log failed.
    Unverified = "unverified",
    /// The operation is done, but its result is incomplete.
    Incomplete = "incomplete",
    /// A signal or the caller stopped the operation.
    Interrupted = "interrupted",
    /// The command would delete or change something, and got no consent.
    NotConfirmed = "not-confirmed",
    /// Another command or program changed the data during the operation.
    ChangedMeanwhile = "changed-meanwhile",
    /// The reader of the output has gone.
    OutputClosed = "output-closed",
    /// The data needs a later version of Souverain.
    LaterVersion = "later-version",
    /// Souverain has a bug.
    Bug = "bug",

    /// There is no home at this path.
    NoHome = "no-home",
    /// There is already a home at this path.
    HomeExists = "home-exists",
    /// Another command or an agent holds a lock of the home.
    HomeLocked = "home-locked",
    /// No agent runs on the home.
    NoAgent = "no-agent",
    /// No snapshot has this CID, tag or path.
    NoSuchSnapshot = "no-such-snapshot",
    /// No plan has this name.
    NoSuchPlan = "no-such-plan",
    /// No tenant has this name.
    NoSuchTenant = "no-such-tenant",
    /// No table or stream has this name, or matches this pattern.
    NoSuchTable = "no-such-table",
    /// No holder or pinning service has this name.
    NoSuchHolder = "no-such-holder",
    /// No member of the federation has this name.
    NoSuchPeer = "no-such-peer",
    /// A file or directory does not exist, on a disk or in a snapshot.
    NoSuchFile = "no-such-file",
    /// Something else does not exist, such as a source of a snapshot, a bucket, a job or a route.
    NotFound = "not-found",
    /// A name fits several things.
    AmbiguousName = "ambiguous-name",
    /// A plan, a holder or a peer already has this name.
    NameTaken = "name-taken",

    /// An identity, a passphrase or another key is needed, and was not found.
    MissingKey = "missing-key",
    /// The identity, passphrase or other key does not fit the data.
    WrongKey = "wrong-key",
    /// An identity, a recipient or a secret is malformed, or cannot be used here.
    InvalidKey = "invalid-key",
    /// Other users can access a home or a file with secrets.
    UnsafePermissions = "unsafe-permissions",

    /// The user, role or token lacks a permission, or the file system is read-only.
    PermissionDenied = "permission-denied",
    /// A disk has no space left.
    DiskFull = "disk-full",
    /// The home has reached its quota, or its quota at a peer.
    OverQuota = "over-quota",
    /// The process has reached its limit of open files.
    TooManyOpenFiles = "too-many-open-files",
    /// A clock shows the wrong time.
    WrongClock = "wrong-clock",
    /// A plugin of age, or a program of a database or of a rule, is not installed.
    MissingProgram = "missing-program",

    /// A database or bucket that is a source or a target cannot be used, or refused a statement.
    DatabaseFailed = "database-failed",
    /// The server of a database does not answer, or the connection was lost.
    DatabaseUnreachable = "database-unreachable",
    /// The server has no database with this name.
    NoSuchDatabase = "no-such-database",
    /// A server refused the credentials, or there are none.
    LoginRefused = "login-refused",
    /// A peer, a holder or another server does not answer, or the transfer broke off.
    Unreachable = "unreachable",
    /// A server has too many requests or connections, or another session holds a lock.
    Busy = "busy",
    /// The ticket or subscription is unknown, expired, revoked or used.
    TicketRefused = "ticket-refused",

    /// Stored or received data is damaged or incomplete.
    Damaged = "damaged",
    /// A file to export or import does not have the expected format.
    MalformedInput = "malformed-input",
    /// The target exists, or is not empty.
    TargetExists = "target-exists",
    /// The target cannot take this data.
    UnsuitableTarget = "unsuitable-target",
    /// The restore failed after it had changed a bucket, or restored some of its sources.
    PartlyRestored = "partly-restored",
    /// A map, the rules of a masked copy or a selection of rows is invalid, or does not fit the database.
    InvalidRules = "invalid-rules",
    /// The selected rows refer to rows of other tenants.
    ForeignRows = "foreign-rows",
    /// The masked copy would contain identifiers of the original.
    Leak = "leak",
    /// A row or its masked values do not fit the rules or the constraints, or the program of a rule failed.
    RowRefused = "row-refused",
    /// A check of the snapshot or of the rows stopped a put-back. Nothing was changed.
    PutBackRefused = "put-back-refused",
    /// No database has a row of this person.
    NoSuchPerson = "no-such-person",
    /// No table with personal data has the column that is to name the person.
    NoSuchColumn = "no-such-column",
    /// The value fits several persons.
    SeveralPersons = "several-persons",
    /// The person has rows in several tenants, and the request names none.
    SeveralTenants = "several-tenants",
    /// An erasure would leave a tenant without an owner or administrator.
    LastOwner = "last-owner",
    /// A log has signed two different histories.
    LogForked = "log-forked",
    /// A log lacks, or may lack, entries that others have seen.
    LogBehind = "log-behind",

    /// A file with settings, such as `plans.toml`, is invalid.
    InvalidSettings = "invalid-settings",
    /// The command `before` or `after` of a plan failed.
    HookFailed = "hook-failed",
    /// A run gave a warning that its plan does not accept.
    WarningNotAccepted = "warning-not-accepted",
    /// A run failed for at least one tenant.
    DeliveryFailed = "delivery-failed",

    /// The token is missing, wrong, expired or revoked.
    Unauthenticated = "unauthenticated",
    /// The present state of the server does not allow the request.
    Conflict = "conflict",
    /// The download no longer exists.
    Gone = "gone",
    /// The request is too large.
    TooLarge = "too-large",
    /// The request did not arrive in time.
    TooSlow = "too-slow",
    /// The server cannot use something that the request needs.
    Unavailable = "unavailable",
    /// The job reached the time limit of its tenant.
    TimeLimit = "time-limit",
    /// The job was killed, and may have had its effect.
    Killed = "killed",
}

impl ErrorCode {
    /// Returns `None` for a name that this release does not know.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.name() == name)
    }

    /// Returns true if the same call can succeed later without a repair.
    pub fn is_retryable(self) -> bool {
        matches!(
            self,
            Self::Interrupted
                | Self::ChangedMeanwhile
                | Self::HomeLocked
                | Self::DatabaseUnreachable
                | Self::Unreachable
                | Self::Busy
                | Self::TooSlow
        )
    }

    pub(super) fn of_io(error: &io::Error) -> Option<Self> {
        use io::ErrorKind as Kind;

        match error.kind() {
            Kind::NotFound => Some(Self::NoSuchFile),
            Kind::AlreadyExists | Kind::DirectoryNotEmpty => Some(Self::TargetExists),
            Kind::PermissionDenied | Kind::ReadOnlyFilesystem => Some(Self::PermissionDenied),
            Kind::StorageFull | Kind::QuotaExceeded => Some(Self::DiskFull),
            Kind::ConnectionRefused
            | Kind::ConnectionReset
            | Kind::ConnectionAborted
            | Kind::HostUnreachable
            | Kind::NetworkUnreachable
            | Kind::NetworkDown
            | Kind::TimedOut => Some(Self::Unreachable),
            _ if Shortage::of(error) == Some(Shortage::Descriptors) => Some(Self::TooManyOpenFiles),
            _ => None,
        }
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
