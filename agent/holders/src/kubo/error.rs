//! Errors of requests to Kubo.

use std::{io, time::Duration};

use cid::Cid;
use network::web::Cause;
use snapshot::{blocks::BlocksError, transfer::TransferError};

use super::{Endpoint, version::VERSION_MIN};
use crate::pull::PullError;

/// Error of a request to Kubo. Data that was already transferred is kept on both sides.
#[derive(Debug, thiserror::Error)]
pub enum KuboError {
    /// No threads, or no root certificates for TLS.
    #[error("cannot start the HTTP client")]
    Client(#[source] Cause),
    #[error("cannot reach Kubo at {endpoint}")]
    Unreachable {
        endpoint: Endpoint,
        #[source]
        cause: Cause,
    },
    /// The credentials are missing or wrong.
    #[error("Kubo at {endpoint} denies access to {call} (HTTP status {status})")]
    Refused {
        endpoint: Endpoint,
        /// Name of the RPC method.
        call: &'static str,
        /// 401 or 403.
        status: u16,
    },
    /// Another program answers at this address.
    #[error("the program at {endpoint} is not Kubo: {why}")]
    NotKubo {
        endpoint: Endpoint,
        /// Description of the unexpected answer.
        why: String,
    },
    #[error("Kubo {found} is too old: version {VERSION_MIN} or later is required")]
    OldVersion { found: String },
    /// Kubo reported an error.
    #[error("Kubo cannot execute {call}: {message}")]
    Reported {
        /// Name of the RPC method.
        call: &'static str,
        /// Message of Kubo, truncated and without control characters.
        message: String,
    },
    #[error("lost the connection to Kubo during {call}")]
    Broken {
        /// Name of the RPC method.
        call: &'static str,
        #[source]
        cause: Cause,
    },
    #[error("the answer of Kubo to {call} is incomplete")]
    CutOff {
        /// Name of the RPC method.
        call: &'static str,
    },
    #[error("the answer of Kubo to {call} is invalid: {what}")]
    Malformed {
        /// Name of the RPC method.
        call: &'static str,
        what: String,
    },
    #[error("the answer of Kubo to {call} is longer than {limit} bytes")]
    TooLong {
        /// Name of the RPC method.
        call: &'static str,
        /// Limit in bytes.
        limit: usize,
    },
    /// The connection made no progress.
    #[error("Kubo made no progress for {} s during {call}", after.as_secs())]
    Stalled {
        /// Name of the RPC method.
        call: &'static str,
        after: Duration,
    },
    /// Kubo pinned another CID than requested.
    #[error("Kubo pinned {found} instead of {root}")]
    OtherRoot {
        root: Cid,
        /// CID in the answer of Kubo, without control characters.
        found: String,
    },
    #[error("Kubo does not have all blocks of {root}")]
    Incomplete {
        root: Cid,
        #[source]
        cause: Box<KuboError>,
    },
    #[error("Kubo has a damaged copy of the block {cid}")]
    Damaged { cid: Cid },
    /// The snapshot is not pinned under the name of this home.
    #[error("this home has not pinned {root} on the Kubo node")]
    NotPinned { root: Cid },
    /// The local snapshot cannot be read.
    #[error(transparent)]
    Transfer(#[from] TransferError),
    /// The received data is invalid or incomplete.
    #[error(transparent)]
    Pull(#[from] PullError),
    #[error(transparent)]
    Blocks(#[from] BlocksError),
    #[error("cannot start a thread")]
    Thread(#[source] io::Error),
    #[error("interrupted")]
    Interrupted,
}
