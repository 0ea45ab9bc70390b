//! Hints for errors of the server, which its API sends too.

use operations::error::advice::{Advice, ErrorKind, Explain, failed};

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
}

impl Explain for &ServeError {
    fn advice(&self) -> Advice {
        (**self).advice()
    }
}
