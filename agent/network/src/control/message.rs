//! Requests to the agent, and its replies.

use cid::Cid;
use serde::{Deserialize, Serialize};

use crate::{
    control::{
        hold::{self, text},
        pull::{PullReport, Scope},
    },
    fetch::GatewayUrl,
    node::{Multiaddr, PeerId, Status},
    redirects::Redirects,
};

/// Request to the agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "ask", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Request {
    /// Return the status of the agent.
    Status,
    /// Return the metrics of libp2p.
    Metrics,
    /// Apply changed access rights.
    Refresh,
    /// Announce new entries in the log of the home.
    Grew,
    /// Apply changes of the federation.
    Federation,
    Pull {
        root: String,
        scope: Scope,
        /// Addresses of peers, which end with the peer id.
        peers: Vec<Multiaddr>,
        gateways: Vec<GatewayUrl>,
        redirects: Redirects,
        /// Time for the list of snapshots.
        created: String,
    },
    /// Begin to connect to peers, whose addresses end with their ids.
    Dial { addresses: Vec<Multiaddr> },
    /// Send a request to a peer that holds copies.
    AskHolder {
        #[serde(with = "text")]
        peer: PeerId,
        addresses: Vec<Multiaddr>,
        request: Box<hold::Request>,
    },
    /// Let a peer fetch a snapshot for some time.
    Lend {
        #[serde(with = "text")]
        root: Cid,
        #[serde(with = "text")]
        to: PeerId,
    },
}

/// Reply of the agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "say", content = "what", rename_all = "kebab-case")]
pub enum Reply {
    Status(Box<Status>),
    Metrics(String),
    /// The request was executed.
    Done,
    /// Progress of a pull.
    Progress {
        /// Bytes that are in the store.
        bytes: u64,
        /// Total number of bytes, or 0 if it is unknown.
        total: u64,
    },
    Pulled(PullReport),
    /// The holder has not answered yet.
    Waiting,
    /// Answer of a holder, or `None` if it is malformed.
    Answered(Option<Box<hold::Answer>>),
    /// The request failed.
    Failed {
        error: String,
        causes: Vec<String>,
        kind: FailureKind,
    },
}

/// Kind of a failure, which determines the exit code and the hint of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureKind {
    /// No peer has the data, or access is denied.
    Missing,
    /// No peer can be reached.
    Unreachable,
    /// Received data is invalid.
    Unverified,
    /// The home has reached its quota.
    OverQuota,
    Other,
}

impl Reply {
    /// Converts an error to a reply.
    pub fn failed(error: &dyn std::error::Error, kind: FailureKind) -> Self {
        let causes = std::iter::successors(error.source(), |error| error.source());
        Self::Failed {
            error: error.to_string(),
            causes: causes.take(CAUSES_MAX).map(ToString::to_string).collect(),
            kind,
        }
    }
}

/// Maximum number of causes in a reply.
const CAUSES_MAX: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodes_requests_and_rejects_others() {
        let text = serde_json::to_string(&Request::Status).expect("it serializes");
        assert_eq!(text, r#"{"ask":"status"}"#);
        assert_eq!(
            serde_json::from_str::<Request>(&text).expect("a request"),
            Request::Status
        );
        let pull = Request::Pull {
            root: "bafy".to_owned(),
            scope: Scope::Objects(vec![protocol::block::raw_cid(&[7; 32])]),
            peers: vec!["/ip4/127.0.0.1/tcp/1".parse().expect("an address")],
            gateways: vec!["http://127.0.0.1:1".parse().expect("a URL")],
            redirects: Redirects::SameServer,
            created: "2026-01-02T03:04:05Z".to_owned(),
        };
        let text = serde_json::to_string(&pull).expect("it serializes");
        let back: Request = serde_json::from_str(&text).expect("a request");
        assert_eq!(back, pull);
        for bad in [r#"{"ask":"explode"}"#, r#"{"ask":"pull","x":1}"#, "[]", ""] {
            assert!(serde_json::from_str::<Request>(bad).is_err(), "{bad}");
        }
    }
}
