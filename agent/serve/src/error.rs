//! Errors of the server, and failures in the words of the command line.

use std::{
    fmt, io,
    path::{Path, PathBuf},
};

use operations::{ErrorCode, error::without_cache, plan::ScheduleError};
use serde::{Deserialize, Serialize};
use snapshot::{catalog::CatalogError, home::HomeError};
use store::StoreError;
use tlog::{LogError, ProveError};
use utoipa::ToSchema;

pub(crate) type Result<T, E = ServeError> = std::result::Result<T, E>;

#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    #[error("{}", .1.error)]
    Refused(Refusal, Failure),
    #[error("cannot use the log")]
    Log(#[from] LogError),
    #[error(transparent)]
    Prove(#[from] ProveError),
    #[error(transparent)]
    Home(#[from] HomeError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error(transparent)]
    Copies(#[from] holders::copies::CopyError),
    #[error(transparent)]
    Audit(#[from] audit::AuditError),
    #[error(transparent)]
    Delivery(#[from] delivery::DeliveryError),
    #[error("cannot use the database of the server")]
    Database(#[from] sql::Error),
    #[error("cannot use {}", path.display())]
    File {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error(transparent)]
    System(#[from] io::Error),
}

/// Reason for which a request is refused, with its HTTP status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The request does not match the description of the API.
    Malformed = 400,
    Unauthenticated = 401,
    Forbidden = 403,
    NotFound = 404,
    WrongMethod = 405,
    TooSlow = 408,
    Conflict = 409,
    Gone = 410,
    LengthRequired = 411,
    TooLarge = 413,
    OutOfRange = 416,
    WrongHost = 421,
    /// A value has the right type, but cannot be used.
    Invalid = 422,
    TooMany = 429,
    Unavailable = 503,
}

impl Refusal {
    pub(crate) fn with(self, error: impl fmt::Display, hint: impl fmt::Display) -> ServeError {
        ServeError::Refused(self, Failure::new(error, hint))
    }

    /// Refuses with a code that says more than the status.
    pub(crate) fn with_code(
        self,
        code: ErrorCode,
        error: impl fmt::Display,
        hint: impl fmt::Display,
    ) -> ServeError {
        ServeError::Refused(self, Failure::new(error, hint).with_code(code))
    }

    /// Returns the code for a failure that has none of its own.
    pub(crate) fn code(self) -> ErrorCode {
        match self {
            Self::Malformed
            | Self::WrongMethod
            | Self::LengthRequired
            | Self::OutOfRange
            | Self::WrongHost
            | Self::Invalid => ErrorCode::Usage,
            Self::Unauthenticated => ErrorCode::Unauthenticated,
            Self::Forbidden => ErrorCode::PermissionDenied,
            Self::NotFound => ErrorCode::NotFound,
            Self::TooSlow => ErrorCode::TooSlow,
            Self::Conflict => ErrorCode::Conflict,
            Self::Gone => ErrorCode::Gone,
            Self::TooLarge => ErrorCode::TooLarge,
            Self::TooMany => ErrorCode::Busy,
            Self::Unavailable => ErrorCode::Unavailable,
        }
    }
}

impl From<rusqlite::Error> for ServeError {
    fn from(error: rusqlite::Error) -> Self {
        Self::Database(error.into())
    }
}

impl From<ScheduleError> for ServeError {
    fn from(error: ScheduleError) -> Self {
        Refusal::Invalid.with(&error, error.hint())
    }
}

/// Error with its causes, and the next step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Failure {
    pub error: String,
    pub hint: Option<String>,
    /// Stable code, as in docs/errors.md. Warnings, findings and the jobs of earlier versions can lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// True if another attempt can succeed without a repair. Present if `code` is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retryable: Option<bool>,
}

impl Failure {
    pub(crate) fn new(error: impl fmt::Display, hint: impl fmt::Display) -> Self {
        Self::from_parts(error.to_string(), Some(hint.to_string()))
    }

    pub(crate) fn from_parts(error: String, hint: Option<String>) -> Self {
        Self {
            error: without_cache(error),
            hint: hint.map(without_cache),
            code: None,
            retryable: None,
        }
    }

    pub(crate) fn with_code(self, code: ErrorCode) -> Self {
        Self {
            code: Some(code.name().to_owned()),
            retryable: Some(code.is_retryable()),
            ..self
        }
    }

    pub(crate) fn known_code(&self) -> Option<ErrorCode> {
        ErrorCode::from_name(self.code.as_deref()?)
    }
}

impl From<operations::Error> for Failure {
    fn from(error: operations::Error) -> Self {
        Self::from_parts(error.to_string(), error.hint().map(str::to_owned)).with_code(error.code())
    }
}

impl ServeError {
    /// Returns the error in the words of the command line.
    pub(crate) fn failure(&self) -> Failure {
        operations::Error::from(self).into()
    }
}

/// Returns a function that adds a path to an error.
pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> ServeError {
    move |cause| ServeError::File {
        path: path.to_owned(),
        cause,
    }
}

/// Kind of a thing that a request names.
#[derive(Clone, Copy)]
pub(crate) enum Missing {
    Channel,
    Job,
    Plan,
    Request,
    Snapshot,
    Tenant,
    Token,
}

/// Returns the error for something that does not exist, or that the caller may not know of.
pub(crate) fn not_found(missing: Missing) -> ServeError {
    let (kind, code) = match missing {
        Missing::Channel => ("channel", ErrorCode::NotFound),
        Missing::Job => ("job", ErrorCode::NotFound),
        Missing::Plan => ("plan", ErrorCode::NoSuchPlan),
        Missing::Request => ("request", ErrorCode::NotFound),
        Missing::Snapshot => ("snapshot", ErrorCode::NoSuchSnapshot),
        Missing::Tenant => ("tenant", ErrorCode::NoSuchTenant),
        Missing::Token => ("token", ErrorCode::NotFound),
    };
    let hint = match missing {
        Missing::Tenant | Missing::Token | Missing::Plan => {
            format!("`souverain {kind} list` and GET /api/v1/{kind}s list them")
        }
        _ => format!("GET /api/v1/{kind}s lists them"),
    };
    Refusal::NotFound.with_code(code, format!("there is no such {kind}"), hint)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_failure_without_a_code_stays_the_same() {
        let stored = r#"{"error":"cannot read a","hint":null}"#;
        let failure: Failure = serde_json::from_str(stored).expect("parses");
        assert_eq!(serde_json::to_string(&failure).expect("writes"), stored);
    }
}
