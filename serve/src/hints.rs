//! Hints for errors of the server, which its API sends too.

use operations::{
    ErrorCode,
    error::advice::{Advice, ErrorKind, Explain, failed},
};

use crate::{Refusal, ServeError};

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
            Self::Database(cause) => Some(match cause.sqlite_error_code() {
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
