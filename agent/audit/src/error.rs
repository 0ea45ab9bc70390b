//! Errors that prevent an audit. A failed check is a finding, not an error.

use std::{io, path::PathBuf};

use network::sharing::SharingError;
use snapshot::{
    catalog::CatalogError, home::HomeError, keys::keyring::KeyringError, places::PlacesError,
};
use store::StoreError;
use tlog::{LogError, VerifyError};

#[derive(Debug, thiserror::Error)]
pub enum AuditError {
    #[error(transparent)]
    Home(#[from] HomeError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error(transparent)]
    Keyring(#[from] KeyringError),
    #[error(transparent)]
    Sharing(#[from] SharingError),
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Copies(#[from] holders::copies::CopyError),
    #[error(transparent)]
    Places(#[from] PlacesError),
    #[error("cannot use the log as evidence")]
    Unverified(#[from] VerifyError),
    #[error("{} is invalid: {problem}", path.display())]
    Settings { path: PathBuf, problem: String },
    #[error("cannot read {}", path.display())]
    Read {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    /// A file that a log entry names is missing, or has another digest.
    #[error("{} is missing, or does not match its log entry", path.display())]
    Attachment { path: PathBuf },
}
