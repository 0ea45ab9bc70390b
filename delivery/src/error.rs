//! Errors of both sides.

use std::{
    io,
    path::{Path, PathBuf},
};

use holders::copies::CopyError;
use privacy::PrivacyError;
use snapshot::{
    catalog::CatalogError,
    home::HomeError,
    keys::{RecipientError, RecipientSealError},
    transfer::TransferError,
};
use store::StoreError;
use tlog::{BundleFileError, LogError, statement::migration::StatementError};

use crate::format::{fingerprint::Fingerprint, ticket::TicketError, wire::Refusal};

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
    #[error("interrupted")]
    Interrupted,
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
