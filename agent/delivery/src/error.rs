//! Errors of both sides.

use std::{
    io,
    path::{Path, PathBuf},
};

use holders::copies::CopyError;
use owners::PrivacyError;
use snapshot::{
    catalog::CatalogError,
    home::HomeError,
    keys::{RecipientError, RecipientSealError},
    transfer::TransferError,
};
use store::StoreError;
use tlog::{BundleFileError, LogError, statement::migration::StatementError};

use crate::format::{
    fingerprint::Fingerprint, round::InvalidRound, ticket::TicketError, wire::Refusal,
};

#[derive(Debug, thiserror::Error)]
pub enum DeliveryError {
    #[error(transparent)]
    Home(#[from] HomeError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error(transparent)]
    Transfer(#[from] TransferError),
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Bundle(#[from] BundleFileError),
    #[error(transparent)]
    Statement(#[from] StatementError),
    #[error(transparent)]
    Recipients(#[from] RecipientError),
    #[error(transparent)]
    Seal(#[from] RecipientSealError),
    #[error(transparent)]
    Erasures(#[from] PrivacyError),
    #[error(transparent)]
    Copy(#[from] CopyError),
    #[error(transparent)]
    Ticket(#[from] TicketError),
    #[error(transparent)]
    Mirror(#[from] MirrorError),
    #[error(transparent)]
    Round(#[from] InvalidRound),
    #[error(transparent)]
    Start(#[from] network::lock::StartError),
    #[error("cannot {verb} {}", path.display())]
    Io {
        verb: &'static str,
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("{} is damaged, or from a later version", .0.display())]
    Damaged(PathBuf),
    #[error("cannot get random bytes from the operating system")]
    Random,
    /// The operator or the tenant asked for something that the state does not allow.
    #[error("{what}")]
    NotAllowed { what: String, hint: &'static str },
    #[error("no request or subscriber has the fingerprint {0}")]
    UnknownFingerprint(Fingerprint),
    #[error("cannot reach the server: {0}")]
    Unreachable(String),
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The answer does not match its hash or signature, or is not one.
    #[error("the server sent {0}")]
    Invalid(&'static str),
    #[error("the operator's log is forked: it signed two different histories")]
    Forked,
    #[error("the operator's log was rolled back: it has {size} entries, but had {seen}")]
    RolledBack { size: u64, seen: u64 },
    #[error("round {seq} has {}", reason.0)]
    FalseRound { seq: u64, reason: InvalidRound },
    #[error("the bundle has {0}")]
    FalseBundle(&'static str),
    #[error("interrupted")]
    Interrupted,
}

/// Fault of a mirror, which says nothing about the operator. The caller names the mirror.
#[derive(Debug, thiserror::Error)]
pub enum MirrorError {
    #[error("{0}")]
    Unreachable(String),
    #[error("it does not have the operator's log for the tenant")]
    NoLog,
    #[error("it has nothing that this key opens")]
    WrongKey,
    #[error("it lacks {0}")]
    Lacks(&'static str),
    #[error("its file {0} is damaged")]
    Damaged(String),
    #[error("the mirror sent {0}")]
    Invalid(&'static str),
}

impl MirrorError {
    pub(crate) fn unreachable(cause: &dyn std::error::Error) -> Self {
        Self::Unreachable(network::web::printable(&snapshot::reading::error_chain(
            cause,
        )))
    }
}

impl DeliveryError {
    pub(crate) fn io(verb: &'static str, path: &Path) -> impl Fn(io::Error) -> Self {
        move |cause| Self::Io {
            verb,
            path: path.to_owned(),
            cause,
        }
    }

    pub(crate) fn not_allowed(what: impl Into<String>, hint: &'static str) -> Self {
        let what = what.into();
        Self::NotAllowed { what, hint }
    }
}

pub(crate) fn random<const N: usize>() -> Result<[u8; N], DeliveryError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|_| DeliveryError::Random)?;
    Ok(bytes)
}
