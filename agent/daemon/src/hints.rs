//! Hints for the errors of the daemon.

use operations::{
    ErrorCode,
    error::advice::{Advice, Explain, NO_HINT, failed},
};

use crate::{daemon::DaemonError, http::HttpError};

impl Explain for DaemonError {
    fn advice(&self) -> Advice {
        match self {
            Self::Start(cause) => cause.advice(),
            Self::Log(cause) => cause.advice(),
            Self::Http(cause) => cause.advice(),
            Self::Clock(_) => failed("correct the system clock"),
            Self::Sharing(cause) => cause.advice(),
            Self::Federation(cause) => cause.advice(),
            Self::Holder(cause) => cause.advice(),
            Self::Ended => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Start(cause) => cause.code(),
            Self::Log(cause) => cause.code(),
            Self::Http(cause) => cause.code(),
            Self::Sharing(cause) => cause.code(),
            Self::Federation(cause) => cause.code(),
            Self::Holder(cause) => cause.code(),
            Self::Clock(_) => Some(ErrorCode::WrongClock),
            _ => None,
        }
    }
}

impl Explain for HttpError {
    fn advice(&self) -> Advice {
        failed("choose an address of this machine and a free port, such as 127.0.0.1:0")
    }
}

#[cfg(test)]
mod tests {
    use operations::Error;
    use snapshot::federation::FederationError;

    use super::*;

    #[test]
    fn failures_have_the_hints_of_their_causes() {
        let http = || HttpError {
            address: ([127, 0, 0, 1], 1).into(),
            cause: std::io::ErrorKind::AddrInUse.into(),
        };
        let free_port = "choose an address of this machine and a free port, such as 127.0.0.1:0";
        for (error, hint) in [
            (Error::from(http()), free_port),
            (DaemonError::Http(http()).into(), free_port),
            (
                DaemonError::Log(tlog::LogError::Empty).into(),
                "the first operation that changes the home creates the log",
            ),
            (
                DaemonError::Federation(FederationError::Full).into(),
                "remove a member first, with `souverain peer remove`",
            ),
        ] {
            assert!(error.is_failure());
            assert_eq!(error.hint(), Some(hint));
        }
    }
}
