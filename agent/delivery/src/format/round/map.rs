//! A Merkle tree in which the bits of a label are the way to its leaf. So a root allows one leaf for each label.
//!
//! Each leaf gets a new salt in each round. Otherwise, a tenant would see in its proofs whether a neighbour has changed.

use protocol::{
    block::sha256,
    log::tree::{Hash, leaf_hash, node_hash},
};

use super::{Label, Leaves};

const EMPTY: Hash = [0; 32];
const DEPTH_MAX: usize = 256;

#[derive(Debug)]
pub struct Map {
    seed: Hash,
    top: Node,
}

#[derive(Debug)]
struct Node {
    hash: Hash,
    children: Option<Box<[Self; 2]>>,
}

/// Proof that a leaf is in a map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeafPath {
    pub salt: Hash,
    /// Hashes beside the way, from the root down.
    pub siblings: Vec<Hash>,
}

impl Map {
    #[must_use]
    pub fn new(leaves: &Leaves) -> Self {
        let seed = leaves.seed;
        let hashed = leaves
            .by_label
            .iter()
            .map(|(label, leaf)| (*label, hash(label, &salt(&seed, label), &leaf.encode())));
        Self {
            seed,
            top: Node::over(&Vec::from_iter(hashed), 0),
        }
    }

    #[must_use]
    pub fn root(&self) -> Hash {
        self.top.hash
    }

    /// Returns the path of a label that the map has.
    #[must_use]
    pub fn path(&self, label: &Label) -> LeafPath {
        let mut node = &self.top;
        let mut siblings = Vec::new();
        while let Some(children) = &node.children {
            let side = usize::from(label.turns_right(siblings.len()));
            siblings.push(children[1 - side].hash);
            node = &children[side];
        }
        LeafPath {
            salt: salt(&self.seed, label),
            siblings,
        }
    }
}

impl Node {
    /// The labels are sorted and distinct, and agree in their first `depth` bits.
    fn over(leaves: &[(Label, Hash)], depth: usize) -> Self {
        if leaves.len() < 2 {
            return Self {
                hash: leaves.first().map_or(EMPTY, |(_, hash)| *hash),
                children: None,
            };
        }
        let (left, right) =
            leaves.split_at(leaves.partition_point(|(label, _)| !label.turns_right(depth)));
        let children = [left, right].map(|half| Self::over(half, depth + 1));
        Self {
            hash: node_hash(&children[0].hash, &children[1].hash),
            children: Some(Box::new(children)),
        }
    }
}

impl LeafPath {
    /// Returns the root of a map in which the label has these bytes as its leaf.
    #[must_use]
    pub fn root(&self, label: &Label, leaf: &[u8]) -> Option<Hash> {
        let join = |below: Hash, (depth, sibling): (usize, &Hash)| {
            if label.turns_right(depth) {
                node_hash(sibling, &below)
            } else {
                node_hash(&below, sibling)
            }
        };
        (self.siblings.len() <= DEPTH_MAX).then(|| {
            self.siblings
                .iter()
                .enumerate()
                .rfold(hash(label, &self.salt, leaf), join)
        })
    }
}

fn salt(seed: &Hash, label: &Label) -> Hash {
    sha256(&[b"souverain/round-salt/v1\n", &seed[..], &label.0].concat())
}

fn hash(label: &Label, salt: &Hash, leaf: &[u8]) -> Hash {
    leaf_hash(&[&label.0[..], salt, leaf].concat())
}
