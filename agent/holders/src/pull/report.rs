//! Errors of a pull.

use std::time::Duration;

use cid::Cid;
use network::{gateways::GatewaysError, node::Stopped};
use protocol::{bitswap::WantError, car::CarError, unixfs::NodeError};
use snapshot::transfer::TransferError;
use store::StoreError;

/// Maximum number of directories and file nodes in a snapshot.
pub(super) const NODES_MAX: usize = protocol::snapshot::DIRECTORIES_MAX as usize;

/// Error of a pull. Committed blocks are kept, and not requested again.
#[derive(Debug, thiserror::Error)]
pub enum PullError {
    #[error("cannot reach any peer or gateway: {}", why.join("; "))]
    Unreachable {
        /// Reason for each peer.
        why: Vec<String>,
    },
    /// No possible provider was found.
    #[error("cannot find a peer that provides {root}")]
    NoProvider { root: Cid },
    #[error("{cid} is not in this home, and no peer or gateway is given")]
    NoSource {
        /// First missing block.
        cid: Cid,
    },
    /// All sources lack the block, or refuse to serve it.
    #[error("no peer or gateway provides block {cid}")]
    Missing { cid: Cid },
    /// Peers are connected, but send nothing.
    #[error("no data received for {} s", after.as_secs())]
    Stalled { after: Duration },
    #[error("cannot request block {cid}")]
    Refused {
        cid: Cid,
        #[source]
        reason: WantError,
    },
    /// A block is not a supported UnixFS node.
    #[error("{cid} is not a supported IPFS directory or file")]
    Node {
        cid: Cid,
        #[source]
        cause: NodeError,
    },
    #[error("{root} is not a snapshot: {reason}")]
    NotSnapshot { root: Cid, reason: String },
    /// A CAR contains a block that was not requested.
    #[error("received block {cid}, which was not requested")]
    Unwanted { cid: Cid },
    /// The CAR is malformed, or a block in it does not match its CID.
    #[error("the received CAR is invalid or incomplete")]
    Car(#[source] CarError),
    #[error(transparent)]
    Gateways(#[from] GatewaysError),
    #[error("the snapshot has more than {NODES_MAX} directories")]
    TooManyNodes,
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Handover(#[from] TransferError),
    #[error("the node has stopped")]
    Stopped,
    #[error("interrupted")]
    Interrupted,
}

impl From<Stopped> for PullError {
    fn from(_: Stopped) -> Self {
        Self::Stopped
    }
}
