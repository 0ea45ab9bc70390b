//! Reasons why a shared state cannot be used.

use std::{io, path::PathBuf};

use crate::keys::SECRET_SIZE_MIN;

#[derive(Debug, thiserror::Error)]
pub enum FleetError {
    #[error("the secret of the state has fewer than {SECRET_SIZE_MIN} characters")]
    ShortSecret,
    #[error("wrong secret: the state was created with another one")]
    WrongSecret,
    #[error(
        "the state is of a later release: it has version {found}, and this program knows version {known}"
    )]
    LaterState { found: i64, known: i64 },
    #[error("cannot keep the state in a database of an application: it has the table {0:?}")]
    ForeignDatabase(String),
    #[error("the database has no state yet")]
    NoState,
    #[error("the user of --state may not create a schema in its database")]
    NoPrivilege,
    #[error("a new state needs a bucket")]
    NoBucket,
    #[error("the state keeps its blocks in another bucket: {0}")]
    OtherBucket(String),
    #[error("the bucket has the blocks of a state that is not in this database")]
    BucketInUse,
    #[error("the bucket lacks the blocks of this state")]
    EmptyBucket,
    #[error(transparent)]
    Database(#[from] sql::Error),
    #[error("cannot use the bucket of the state")]
    Bucket(#[source] io::Error),
    #[error("cannot create a cache in {}", path.display())]
    Directory { path: PathBuf, source: io::Error },
    #[error("cannot use the shared state")]
    State(#[from] io::Error),
}

impl FleetError {
    #[must_use]
    pub fn hint(&self) -> Option<&'static str> {
        Some(match self {
            Self::ShortSecret => {
                "Make one with `openssl rand -hex 32`, and keep a copy: nothing opens the state without it."
            }
            Self::WrongSecret => {
                "Give every server and command the same secret. --state-secret-file wins over SOUVERAIN_STATE_SECRET."
            }
            Self::LaterState { .. } => "Upgrade this program.",
            Self::ForeignDatabase(_) => {
                "Give --state an empty database of its own. A restore of the application would take the logs back with it."
            }
            Self::NoState => {
                "Check --state. `souverain serve --state env:STATE_URL --blocks s3://BUCKET/PREFIX` creates a new state."
            }
            Self::NoPrivilege => "Make that user the owner of the database.",
            Self::NoBucket => "Add --blocks s3://BUCKET/PREFIX.",
            Self::OtherBucket(_) => {
                "Leave out --blocks and SOUVERAIN_BLOCKS, or check --state. A new state needs an empty database."
            }
            Self::BucketInUse => {
                "Check --state, or restore that database from its backup. A new state needs a new prefix."
            }
            Self::EmptyBucket | Self::Bucket(_) => {
                "Check that the bucket exists, and the variables AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."
            }
            Self::Directory { .. } => "Name a writable directory with --cache-dir.",
            Self::Database(_) | Self::State(_) => return None,
        })
    }
}

/// Returns the messages of an error and of its causes, in one line.
pub(crate) fn describe(error: &dyn std::error::Error) -> String {
    match error.source() {
        Some(cause) => format!("{error}: {}", describe(cause)),
        None => error.to_string(),
    }
}
