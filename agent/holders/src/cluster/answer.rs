//! Answers of the REST API of IPFS Cluster.

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use libp2p::{Multiaddr, PeerId};
use network::{node::peer_of, web::printable};
use serde::{Deserialize, de::DeserializeOwned};

/// Maximum number of addresses of Kubo nodes that are taken from the list of peers.
const ADDRESSES_MAX: usize = 1024;

/// Entry in the pinset of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pin {
    pub root: Cid,
    pub name: String,
    /// Minimum and maximum number of replicas; -1 stands for all peers.
    pub factors: (i32, i32),
    /// False if the pin does not cover all blocks below its root.
    pub is_recursive: bool,
    /// Peers that should have a replica. Empty if all should.
    pub allocations: Vec<PeerId>,
}

/// Numbers of peers by the state of their replica.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replicas {
    /// At least 1.
    pub required: usize,
    pub pinned: usize,
    /// Peers that fetch the blocks, or have queued the pin.
    pub active: usize,
    pub failed: usize,
    /// Peers that should have a replica, but have not begun.
    pub idle: usize,
    /// Message of a peer that failed.
    pub error: Option<String>,
}

#[derive(Deserialize)]
struct UnverifiedPin {
    cid: String,
    #[serde(default)]
    name: String,
    replication_factor_min: i32,
    replication_factor_max: i32,
    max_depth: i32,
    allocations: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct UnverifiedStatus {
    cid: String,
    peer_map: Option<BTreeMap<String, PeerStatus>>,
}

#[derive(Deserialize)]
struct PeerStatus {
    status: String,
    #[serde(default)]
    error: String,
    ipfs_peer_id: Option<String>,
}

#[derive(Deserialize)]
struct Added {
    cid: String,
    allocations: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Member {
    ipfs: Option<Daemon>,
}

#[derive(Deserialize)]
struct Daemon {
    addresses: Option<Vec<String>>,
}

impl Pin {
    /// Parses the pin of `root`. The error describes the first problem.
    pub fn parse(json: &[u8], root: &Cid) -> Result<Self, String> {
        let pin: UnverifiedPin = parse(json)?;
        check_root(&pin.cid, root)?;
        Ok(Self {
            root: *root,
            name: pin.name,
            factors: (pin.replication_factor_min, pin.replication_factor_max),
            is_recursive: pin.max_depth == -1,
            allocations: peer_ids(pin.allocations)?,
        })
    }
}

impl Replicas {
    /// Parses the status of a pin. The error describes the first problem.
    pub fn parse(json: &[u8], pin: &Pin) -> Result<Self, String> {
        let status: UnverifiedStatus = parse(json)?;
        check_root(&status.cid, &pin.root)?;
        let peers = status.peer_map.unwrap_or_default();
        let mut replicas = Self {
            required: usize::try_from(pin.factors.0).unwrap_or(peers.len()).max(1),
            ..Self::default()
        };
        let mut daemons = BTreeSet::new();
        for (id, peer) in peers {
            match peer.status.as_str() {
                // Peers that share a Kubo node have one replica.
                "pinned" if pin.is_recursive => {
                    daemons.insert(peer.ipfs_peer_id.unwrap_or(id));
                }
                "pinning" | "pin_queued" => replicas.active += 1,
                "unpinned" | "unexpectedly_unpinned" => replicas.idle += 1,
                "remote" => {}
                other => {
                    replicas.failed += 1;
                    let message = Some(&*peer.error).filter(|error| !error.is_empty());
                    replicas.error = Some(printable(message.unwrap_or(other)));
                }
            }
        }
        replicas.pinned = daemons.len();
        Ok(replicas)
    }

    /// Returns true if the minimum number of peers has all blocks.
    #[must_use]
    pub fn are_enough(&self) -> bool {
        self.pinned >= self.required
    }
}

/// Parses the answer to an upload for `root`, and returns the peers that got the blocks.
pub fn receivers(json: &[u8], root: &Cid) -> Result<Vec<PeerId>, String> {
    let [added]: [Added; 1] = parse(json)?;
    check_root(&added.cid, root)?;
    peer_ids(added.allocations)
}

/// Parses the list of peers, and returns the addresses of their Kubo nodes. Skips addresses of unknown kinds.
pub fn daemon_addresses(json: &[u8]) -> Result<Vec<Multiaddr>, String> {
    let mut found = Vec::new();
    for member in serde_json::Deserializer::from_slice(json).into_iter::<Member>() {
        let member = member.map_err(|error| printable(&error.to_string()))?;
        let addresses = member.ipfs.and_then(|daemon| daemon.addresses);
        let parsed = addresses.iter().flatten().flat_map(|text| text.parse());
        found.extend(parsed.filter(|address| peer_of(address).is_ok()));
    }
    found.truncate(ADDRESSES_MAX);
    Ok(found)
}

/// Returns the message in the answer to a failed request.
pub(super) fn message(json: &[u8]) -> Option<String> {
    #[derive(Deserialize)]
    struct Failure {
        message: String,
    }
    Some(printable(&parse::<Failure>(json).ok()?.message))
}

fn parse<T: DeserializeOwned>(json: &[u8]) -> Result<T, String> {
    serde_json::from_slice(json).map_err(|error| printable(&error.to_string()))
}

fn check_root(found: &str, root: &Cid) -> Result<(), String> {
    match found.parse::<Cid>() {
        Ok(found) if found == *root => Ok(()),
        _ => Err(format!("it names {:?}, not {root}", printable(found))),
    }
}

fn peer_ids(texts: Option<Vec<String>>) -> Result<Vec<PeerId>, String> {
    let parse = |text: &String| {
        let invalid = |_| format!("{:?} is not a peer id", printable(text));
        text.parse().map_err(invalid)
    };
    texts.iter().flatten().map(parse).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn counts_only_complete_replicas_on_different_nodes() {
        let root = protocol::block::raw_cid(&[0; 32]);
        let are_enough = |min, is_recursive, peers: &[(&str, &str)]| {
            let pin = Pin {
                root,
                name: String::new(),
                factors: (min, min),
                is_recursive,
                allocations: Vec::new(),
            };
            let entry = |(index, (status, daemon)): (usize, &(&str, &str))| {
                let peer = json!({ "status": status, "ipfs_peer_id": daemon });
                (index.to_string(), peer)
            };
            let peers: BTreeMap<_, _> = peers.iter().enumerate().map(entry).collect();
            let status = json!({ "cid": root.to_string(), "peer_map": peers }).to_string();
            let replicas = Replicas::parse(status.as_bytes(), &pin);
            replicas.expect("is valid").are_enough()
        };
        let (a, b) = (("pinned", "a"), ("pinned", "b"));
        assert!(are_enough(2, true, &[a, b, ("pin_error", "c")]));
        assert!(are_enough(-1, true, &[a, b]));
        assert!(!are_enough(-1, true, &[a, b, ("pinning", "c")]));
        assert!(!are_enough(2, true, &[a, a, ("remote", "c")]));
        assert!(!are_enough(2, false, &[a, b]));
        assert!(!are_enough(-1, true, &[]));
        assert!(!are_enough(0, true, &[]));
    }
}
