//! Errors of Kubo nodes, pinning services and clusters.

use network::sharing::SharingError;
use snapshot::keys::secret_file::SecretFileError;

use crate::{
    cluster::ClusterError,
    kubo::{CredentialsError, KuboError},
    pinning::PinningError,
    puller::PullerError,
};

#[derive(Debug, thiserror::Error)]
pub enum IpfsError {
    #[error(transparent)]
    Kubo(#[from] KuboError),
    #[error(transparent)]
    Service(#[from] PinningError),
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error(transparent)]
    SecretFile(#[from] SecretFileError),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error(transparent)]
    Sharing(#[from] SharingError),
    #[error("cannot fetch the snapshot from the IPFS nodes of the holder")]
    Fetch(#[from] PullerError),
    #[error("the holder names no IPFS node that has the snapshot")]
    NoNode,
}
