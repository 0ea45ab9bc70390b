//! Hints for errors of the server, which its API sends too.

use std::{error::Error, iter::successors};

use operations::{
    ErrorCode,
    error::advice::{Advice, ErrorKind, Explain, failed},
};
use store::backing;

use crate::{Refusal, ServeError};

impl ServeError {
    /// Returns true if the database or the bucket of a shared state does not answer. That says nothing about the data.
    pub(crate) fn is_outage(&self) -> bool {
        let is_cause = |cause: &(dyn Error + 'static)| {
            cause.downcast_ref().is_some_and(backing::is_unavailable)
                || cause.downcast_ref().is_some_and(sql::Error::is_unavailable)
        };
        backing::installed().is_some()
            && match self {
                Self::System(cause) => is_cause(cause),
                // A transparent error hides its cause, but has its code.
                Self::Store(_) | Self::Catalog(_) | Self::Home(_)
                    if matches!(
                        self.code(),
                        Some(ErrorCode::Unreachable | ErrorCode::Unavailable)
                    ) =>
                {
                    true
                }
                _ => successors(self.source(), |&cause| cause.source()).any(is_cause),
            }
    }
}

impl Explain for ServeError {
    fn advice(&self) -> Advice {
        match self {
            Self::Refused(refusal, failure) => Advice {
                kind: if *refusal == Refusal::Invalid {
                    ErrorKind::Usage
                } else {
                    ErrorKind::Failed
                },
                hint: failure.hint.clone(),
            },
            Self::Log(error) => error.advice(),
            Self::Prove(error) => error.advice(),
            Self::Home(error) => error.advice(),
            Self::Store(error) => error.advice(),
            Self::Catalog(error) => error.advice(),
            Self::Copies(cause) => cause.advice(),
            Self::Audit(error) => error.advice(),
            Self::Delivery(error) => error.advice(),
            Self::Database(sql::Error::LaterVersion { .. }) => {
                failed("use a later version of souverain")
            }
            Self::Database(cause)
                if backing::installed().is_some() && cause.sqlite_code().is_none() =>
            {
                failed("check the database that `--state` names, and try again")
            }
            Self::Database(_) => failed(
                "check the free space and the permissions of `serve/state.sqlite` in the home",
            ),
            Self::File { cause, .. } | Self::System(cause) => cause.advice(),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Log(error) => error.code(),
            Self::Prove(error) => error.code(),
            Self::Home(error) => error.code(),
            Self::Store(error) => error.code(),
            Self::Catalog(error) => error.code(),
            Self::Copies(cause) => cause.code(),
            Self::Audit(error) => error.code(),
            Self::Delivery(error) => error.code(),
            Self::File { cause, .. } | Self::System(cause) => cause.code(),
            Self::Refused(refusal, failure) => Some(failure.known_code().unwrap_or(refusal.code())),
            Self::Database(cause) => Some(match cause.sqlite_code() {
                Some(rusqlite::ErrorCode::DiskFull) => ErrorCode::DiskFull,
                Some(rusqlite::ErrorCode::DatabaseBusy) => ErrorCode::Busy,
                _ => ErrorCode::Unavailable,
            }),
        }
    }
}

impl Explain for &ServeError {
    fn advice(&self) -> Advice {
        (**self).advice()
    }

    fn code(&self) -> Option<ErrorCode> {
        (**self).code()
    }
}
