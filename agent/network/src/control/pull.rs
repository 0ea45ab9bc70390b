//! Parameters and result of a pull.

use cid::Cid;
use serde::{Deserialize, Serialize};

use crate::{fetch::GatewayUrl, node::Multiaddr, redirects::Redirects};

/// Snapshot to pull, with its sources.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PullRequest {
    pub root: Cid,
    /// Addresses of peers that may have it. They must end with the peer id.
    pub peers: Vec<Multiaddr>,
    /// Gateways that may have it.
    pub gateways: Vec<GatewayUrl>,
    pub redirects: Redirects,
}

/// Part of a snapshot to pull.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Scope {
    /// The whole snapshot. It is listed when it is complete.
    Whole,
    /// The root and the files next to its segments, which describe the content.
    Top,
    /// Some lists and segments, in this order. At most [`Scope::OBJECTS_MAX`].
    Objects(#[serde(with = "texts")] Vec<Cid>),
    /// The directories that name all segments. The snapshot is then listed, as a partial one if segments are missing.
    Directories,
}

impl Scope {
    /// Maximum number of objects, so that their CIDs fit into one request.
    pub const OBJECTS_MAX: usize = 768;
}

/// Result of a pull.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PullReport {
    /// Number of received blocks.
    pub blocks: u64,
    /// Bytes of the received blocks.
    pub bytes: u64,
    /// Number of blocks that were already in the store.
    pub blocks_kept: u64,
    /// Contribution of each peer and gateway.
    pub peers: Vec<PeerShare>,
}

impl PullReport {
    /// Adds the result of another pull of the same snapshot.
    pub fn add(&mut self, other: Self) {
        self.blocks += other.blocks;
        self.bytes += other.bytes;
        self.blocks_kept += other.blocks_kept;
        for share in other.peers {
            match self.peers.iter_mut().find(|own| own.peer == share.peer) {
                Some(own) => {
                    own.blocks += share.blocks;
                    own.bytes += share.bytes;
                }
                None => self.peers.push(share),
            }
        }
    }
}

/// Contribution of a peer or gateway.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerShare {
    /// Peer id, or URL of a gateway.
    pub peer: String,
    pub blocks: u64,
    pub bytes: u64,
}

/// Serialization of CIDs as text.
mod texts {
    use cid::Cid;
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    use super::Scope;

    pub(super) fn serialize<S: Serializer>(cids: &[Cid], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(cids.iter().map(Cid::to_string))
    }

    pub(super) fn deserialize<'a, D: Deserializer<'a>>(from: D) -> Result<Vec<Cid>, D::Error> {
        let texts = Vec::<String>::deserialize(from)?;
        if texts.len() > Scope::OBJECTS_MAX {
            return Err(D::Error::custom("too many objects in one request"));
        }
        let cids = texts
            .iter()
            .map(|text| text.parse().map_err(D::Error::custom));
        cids.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_too_many_objects() {
        let scope = |count| Scope::Objects(vec![protocol::block::raw_cid(&[1; 32]); count]);
        let text = |count| serde_json::to_string(&scope(count)).expect("it serializes");
        let most = text(Scope::OBJECTS_MAX);
        assert!(most.len() < 60 << 10, "{} bytes", most.len());
        let back: Scope = serde_json::from_str(&most).expect("a scope");
        assert_eq!(back, scope(Scope::OBJECTS_MAX));
        assert!(serde_json::from_str::<Scope>(&text(Scope::OBJECTS_MAX + 1)).is_err());
        assert!(serde_json::from_str::<Scope>(r#"{"objects":["x"]}"#).is_err());
    }
}
