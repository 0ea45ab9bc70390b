//! Errors of copies between peers.

use std::path::PathBuf;

use libp2p::PeerId;
use network::{
    control::{ControlError, hold::Refusal},
    lock::StartError,
};
use snapshot::{federation::FederationError, home::HomeError, prune::PruneError};

use super::CopyError;
use crate::pull::PullError;

#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    #[error("{0} is not a member of the federation")]
    NotMember(Box<PeerId>),
    #[error("cannot reach the peer: {0}")]
    Unreachable(String),
    #[error(transparent)]
    Refused(Refusal),
    #[error("the peer sent an unexpected answer")]
    Unexpected,
    #[error("the peer makes no progress with the copy")]
    Stalled,
    #[error("the peer sent an invalid receipt")]
    Receipt,
    /// The peer signed a receipt, but failed the check after it.
    #[error("the peer claims to have the copy, but {0}")]
    Unproven(String),
    #[error("the peer holds no snapshots for this identity")]
    NoIdentity,
    #[error("the peer finds no snapshots for this identity, but some of its records are damaged")]
    DamagedRecords,
    #[error("the store of the copies held for {owner} is damaged")]
    Store {
        owner: String,
        #[source]
        cause: Box<CopyError>,
    },
    #[error("the record of held copies {} is missing or damaged", .0.display())]
    Account(PathBuf),
    #[error("cannot free the space of held copies")]
    Prune(#[source] Box<PruneError>),
    #[error(transparent)]
    Start(#[from] StartError),
    #[error(transparent)]
    Agent(ControlError),
    #[error(transparent)]
    Pull(Box<PullError>),
    #[error(transparent)]
    Federation(#[from] FederationError),
    #[error(transparent)]
    Home(#[from] HomeError),
    #[error("cannot get random bytes from the operating system")]
    Random,
}

impl From<Refusal> for CopyError {
    fn from(refusal: Refusal) -> Self {
        PeerError::Refused(refusal).into()
    }
}
