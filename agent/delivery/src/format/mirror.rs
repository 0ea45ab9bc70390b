//! The files of a mirror, and the requests to a node that is one. `docs/mirrors.md` specifies them.

use cid::Cid;
use data_encoding::HEXLOWER;
use libp2p_identity::{Keypair, PeerId};
use protocol::{
    block::sha256,
    log::{keys::origin_of, tile::TilePath},
};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use snapshot::{keys::RecipientSet, name::Name};
use store::log::BUNDLE_WIDTH;

use super::{
    fingerprint::{self, Fingerprint},
    has_signed,
    round::Part,
    sign,
    wire::{BLOCKS_MAX, RECIPIENTS_MAX},
};

/// Name of the head in the tenant's own bucket.
pub const PLAIN_HEAD: &str = "mirror.cbor";
/// Folder of the encrypted files at any other holder, and the name of the head in it.
pub const ENCRYPTED_FOLDER: &str = "mirror";
pub const ENCRYPTED_HEAD: &str = "head";
/// Maximum sizes in bytes of a head or a tile, and of any other file.
pub const HEAD_SIZE_MAX: u64 = 8 << 20;
pub const FILE_SIZE_MAX: u64 = 257 << 20;
pub const VERSION: u64 = 1;
const ENTRIES_MAX: u64 = 1 << 24;

/// The only file of a mirror that changes. Nothing of it is verified.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Head {
    pub v: u64,
    /// Name of the tenant at the server.
    pub tenant: String,
    /// Checkpoint of the tenant's log, with the entries of its last tile.
    pub log: Part,
    /// Part of the log of rounds.
    pub rounds: Option<Part>,
    /// Newest [`LeafProof`](super::round::LeafProof).
    pub leaf: Option<ByteBuf>,
    /// Deliveries whose blocks the mirror has, oldest first.
    pub roots: Vec<Cid>,
    /// Blinds the names of encrypted files.
    pub salt: ByteBuf,
    pub erasures: Option<SignedErasures>,
}

/// Digest of the newest erasures, signed by the node that the manifests name. It serves readers that know no key of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedErasures {
    digest: Cid,
    signature: ByteBuf,
}

/// File of a mirror that never changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Item {
    /// Full tile of the tenant's entries, by its number.
    Log(u32),
    Rounds(u32),
    /// File that an entry names by its digest.
    File(Cid),
}

/// Request to a node. The answer is an [`Answer`](super::wire::Answer).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    pub mirror: Want,
    pub pass: Pass,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Want {
    Challenge,
    /// Origins of the logs that the pass opens, one in each line of a file.
    Logs,
    /// A part of an item, or without one of the head.
    File {
        origin: String,
        item: Option<Item>,
        offset: u64,
    },
    Blocks {
        origin: String,
        root: Cid,
        cids: Vec<Cid>,
    },
}

/// Credentials for one mirror. Both kinds depend on its peer id, so no mirror can use them at another one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pass {
    node: String,
    signature: ByteBuf,
    solution: Option<ByteBuf>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    recipients: Vec<String>,
}

impl Head {
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        serde_ipld_dagcbor::to_vec(self).expect("plain structures serialize")
    }

    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        if bytes.len() as u64 > HEAD_SIZE_MAX {
            return None;
        }
        let head: Self = serde_ipld_dagcbor::from_slice(bytes).ok()?;
        (head.v == VERSION
            && head.tenant.parse::<Name>().is_ok()
            && is_tail(&head.log)
            && head.rounds.iter().all(is_tail))
        .then_some(head)
    }

    /// Returns the number of entries of the tenant's log.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.log.first + self.log.entries.len() as u64
    }

    /// Returns the name of an item in the tenant's own bucket.
    #[must_use]
    pub fn plain_name(&self, item: Item) -> String {
        match item {
            Item::Log(number) => format!("log/{}", full_tile(number)),
            Item::Rounds(number) => {
                let log = self
                    .rounds
                    .as_ref()
                    .and_then(|part| genesis(&part.origin))
                    .unwrap_or_default();
                format!("rounds/{log}/{}", full_tile(number))
            }
            Item::File(digest) => format!("files/{digest}"),
        }
    }

    #[must_use]
    pub fn blinded_name(&self, item: Item) -> String {
        HEXLOWER.encode(&sha256(&[&self.salt[..], self.plain_name(item).as_bytes()].concat())[..16])
    }
}

impl SignedErasures {
    #[must_use]
    pub fn new(key: &Keypair, digest: Cid) -> Self {
        Self {
            digest,
            signature: sign(key, &Self::message(&digest)).into(),
        }
    }

    /// Returns the digest that the mirror states.
    #[must_use]
    pub fn digest_unverified(&self) -> Cid {
        self.digest
    }

    /// Returns the digest, if this node has signed it.
    pub(crate) fn verify(&self, node: &str) -> Option<Cid> {
        has_signed(node, &Self::message(&self.digest), &self.signature).then_some(self.digest)
    }

    fn message(digest: &Cid) -> Vec<u8> {
        format!("souverain/mirror-erasures/v1\n{digest}\n").into_bytes()
    }
}

impl Call {
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        serde_ipld_dagcbor::to_vec(self).expect("plain structures serialize")
    }

    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let call: Self = serde_ipld_dagcbor::from_slice(bytes).ok()?;
        (!matches!(&call.mirror, Want::Blocks { cids, .. } if cids.len() > BLOCKS_MAX))
            .then_some(call)
    }
}

impl Pass {
    /// `secret` is the decrypted challenge. Only its hash is sent, because a mirror could send any file that the tenant can decrypt.
    #[must_use]
    pub fn new(mirror: &PeerId, key: &Keypair, secret: Option<&[u8]>) -> Self {
        Self {
            node: key.public().to_peer_id().to_string(),
            signature: sign(key, &message(mirror, &[])).into(),
            solution: secret.map(|secret| sha256(&message(mirror, secret)).to_vec().into()),
            recipients: Vec::new(),
        }
    }

    /// Adds the keys with which the node has subscribed.
    pub(crate) fn set_recipients(&mut self, recipients: &RecipientSet) {
        self.recipients = recipients
            .strings()
            .take(RECIPIENTS_MAX)
            .map(str::to_owned)
            .collect();
    }

    /// Computes the fingerprint of the node's subscription to a log. The log itself could state that of another node.
    pub(crate) fn fingerprint(&self, origin: &str) -> Fingerprint {
        Fingerprint::of(&fingerprint::digest(origin, &self.node, &self.recipients))
    }

    /// Returns the node that has signed the pass for a mirror.
    #[must_use]
    pub fn signer(&self, mirror: &PeerId) -> Option<&str> {
        has_signed(&self.node, &message(mirror, &[]), &self.signature).then_some(self.node.as_str())
    }

    #[must_use]
    pub fn solves(&self, mirror: &PeerId, secret: &[u8]) -> bool {
        // The second hash keeps the time of the comparison from revealing the solution.
        self.solution
            .as_ref()
            .is_some_and(|given| sha256(given) == sha256(&sha256(&message(mirror, secret))))
    }
}

pub(crate) fn full_tile(number: u32) -> TilePath {
    let first = u64::from(number) * BUNDLE_WIDTH;
    TilePath::of_entry(first, first + BUNDLE_WIDTH).expect("the log has that entry")
}

fn is_tail(part: &Part) -> bool {
    genesis(&part.origin).is_some() && part.first <= ENTRIES_MAX && !part.entries.is_empty()
}

/// Accepts only the canonical form, because origins become paths.
fn genesis(origin: &str) -> Option<Cid> {
    let genesis = origin.rsplit('/').next()?.parse().ok()?;
    (origin_of(&genesis).as_str() == origin).then_some(genesis)
}

fn message(mirror: &PeerId, secret: &[u8]) -> Vec<u8> {
    [
        format!("souverain/mirror/v1\n{mirror}\n").as_bytes(),
        secret,
    ]
    .concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pass_works_at_only_one_mirror() {
        let key = Keypair::generate_ed25519();
        let [mirror, other] = [(); 2].map(|()| Keypair::generate_ed25519().public().to_peer_id());
        let pass = Pass::new(&mirror, &key, Some(b"secret"));
        assert!(pass.solves(&mirror, b"secret") && pass.signer(&mirror).is_some());
        assert!(!pass.solves(&other, b"secret") && pass.signer(&other).is_none());
        assert!(!pass.solves(&mirror, b"other"));
    }

    #[test]
    fn rejects_malformed_heads() {
        let log = Part {
            origin: origin_of(&protocol::block::raw_cid(&[1; 32])).to_string(),
            entries: vec![ByteBuf::new()],
            ..Part::default()
        };
        let good = Head {
            v: VERSION,
            tenant: "acme".to_owned(),
            log,
            ..Head::default()
        };
        assert_eq!(Head::parse(&good.encode()).as_ref(), Some(&good));
        let changes: [fn(&mut Head); 6] = [
            |head| head.v += 1,
            |head| head.tenant.push('\n'),
            |head| head.log.origin.insert_str(0, "../"),
            |head| head.log.first = u64::MAX,
            |head| head.log.entries.clear(),
            |head| head.rounds = Some(Part::default()),
        ];
        for change in changes {
            let mut head = good.clone();
            change(&mut head);
            assert_eq!(Head::parse(&head.encode()), None);
        }
    }
}
