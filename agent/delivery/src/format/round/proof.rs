//! The proof that the log of one tenant is in a round.

use protocol::log::{entry::UnverifiedEntry, proof::UnverifiedProof, tree::Hash};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::{
    FreshPlans, InvalidRound, Label, Leaf, LeafOutcome, LeafPath, Round, Summary, encode,
    parse_fresh_plans,
};

const VERSION: u64 = 1;
const SIZE_MAX: usize = 1 << 16;
/// Length of a leaf without short promises.
const LEAF_LEN_MIN: usize = 89;
const MALFORMED: InvalidRound = InvalidRound("a malformed proof");

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LeafProof {
    v: u64,
    /// Proof of the round's entry, in the format `tlog-proof`.
    pub round: String,
    leaf: ByteBuf,
    #[serde(with = "serde_bytes")]
    salt: Hash,
    path: ByteBuf,
}

/// Leaf that is in the root of an entry. The caller must still find that entry in the log of rounds.
#[derive(Clone, Debug)]
pub struct ProvenLeaf {
    pub entry: UnverifiedEntry,
    pub round: Round,
    /// Number of the tenant's entries that the leaf covers.
    pub size: u64,
    /// `None` for an outcome of a later version.
    pub outcome: Option<LeafOutcome>,
    bytes: Vec<u8>,
}

impl LeafProof {
    #[must_use]
    pub fn new(round: &UnverifiedProof, leaf: &Leaf, path: &LeafPath) -> Self {
        Self {
            v: VERSION,
            round: round.to_string(),
            leaf: leaf.encode().into(),
            salt: path.salt,
            path: path.siblings.concat().into(),
        }
    }

    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    pub fn parse(bytes: &[u8]) -> Result<Self, InvalidRound> {
        let proof =
            (bytes.len() <= SIZE_MAX).then(|| serde_ipld_dagcbor::from_slice::<Self>(bytes).ok());
        proof
            .flatten()
            .filter(|proof| proof.v == VERSION)
            .ok_or(MALFORMED)
    }

    /// Returns true for the proof of a later version, which shows nothing to this one.
    #[must_use]
    pub fn is_later(bytes: &[u8]) -> bool {
        #[derive(Deserialize)]
        struct Version {
            v: u64,
        }
        bytes.len() <= SIZE_MAX
            && serde_ipld_dagcbor::from_slice::<Version>(bytes).is_ok_and(|one| one.v > VERSION)
    }

    /// Checks that the entry in the proof has the leaf under a label.
    pub fn open(&self, label: &Label) -> Result<ProvenLeaf, InvalidRound> {
        let (siblings, []) = self.path.as_chunks() else {
            return Err(MALFORMED);
        };
        let leaf = self.claim().ok_or(MALFORMED)?;
        let path = LeafPath {
            salt: self.salt,
            siblings: siblings.to_vec(),
        };
        if path.root(label, &self.leaf) != Some(leaf.round.root) {
            return Err(InvalidRound("a root that does not match the proof"));
        }
        Ok(leaf)
    }

    fn claim(&self) -> Option<ProvenLeaf> {
        let proof = UnverifiedProof::parse(self.round.as_bytes()).ok()?;
        let entry = UnverifiedEntry::parse(proof.extra_unverified()?).ok()?;
        let (outcome, rest) = self.leaf.split_first()?;
        Some(ProvenLeaf {
            round: Round::of(entry.fields_unverified())?,
            entry,
            size: u64::from_be_bytes(*rest.first_chunk()?),
            outcome: LeafOutcome::of_number(*outcome),
            bytes: self.leaf.to_vec(),
        })
    }
}

impl ProvenLeaf {
    #[must_use]
    pub fn fresh(&self) -> FreshPlans {
        parse_fresh_plans(self.bytes.get(LEAF_LEN_MIN..).unwrap_or_default())
    }

    /// Returns true if the leaf states this root and these facts for the entries that it covers.
    #[must_use]
    pub fn states(&self, root: Hash, summary: Summary) -> bool {
        let own = Leaf {
            size: self.size,
            root,
            summary,
            ..Leaf::default()
        };
        // A later version can add bytes.
        self.bytes[1..].starts_with(&own.encode()[1..])
    }
}
