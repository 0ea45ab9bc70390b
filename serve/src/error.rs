//! Errors of the server, and failures in the words of the command line.

use std::{
    fmt, io,
    path::{Path, PathBuf},
};

use operations::plan::ScheduleError;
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
    Database(#[from] rusqlite::Error),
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
}

impl Failure {
    pub(crate) fn new(error: impl fmt::Display, hint: impl fmt::Display) -> Self {
        Self {
            error: error.to_string(),
            hint: Some(hint.to_string()),
        }
    }
}

impl From<operations::Error> for Failure {
    fn from(error: operations::Error) -> Self {
        Self {
            error: error.to_string(),
            hint: error.hint().map(str::to_owned),
        }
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

/// Returns the error for something that does not exist, or that the caller may not know of.
pub(crate) fn not_found(kind: &str) -> ServeError {
    Refusal::NotFound.with(
        format!("there is no such {kind}"),
        match kind {
            "tenant" | "token" | "plan" => {
                format!("`souverain {kind} list` and GET /api/v1/{kind}s list them")
            }
            _ => format!("GET /api/v1/{kind}s lists them"),
        },
    )
}
