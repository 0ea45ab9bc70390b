//! Requests of subscribers, and the answers of the server. They are the same over libp2p and over HTTP.

use cid::Cid;
use libp2p_identity::Keypair;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::{audit::Reply, fingerprint::Fingerprint, has_signed, sign};

/// Path of the requests on the listener of the server.
pub const HTTP_PATH: &str = "/deliveries";
pub const BLOCKS_MAX: usize = 512;
pub const RECIPIENTS_MAX: usize = 16;
/// Size in bytes at which an answer takes no further block or entry.
pub(crate) const ANSWER_FILL: usize = 2 << 20;
const VERSION: u64 = 1;
const DOMAIN: &[u8] = b"souverain/delivery-request/v1\n";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Request {
    pub tenant: String,
    /// Origin of the tenant's log.
    pub log: String,
    /// Peer id of the node that signs the request.
    pub node: String,
    pub ask: Ask,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "snake_case")]
pub enum Ask {
    Subscribe(Application),
    Rekey(KeyChange),
    /// Ends the use of a former recipient of the node.
    Retire {
        recipient: String,
        solution: Option<ByteBuf>,
    },
    /// Lets a pending request have deliveries.
    Confirm(Fingerprint),
    /// Entries from an index on. With `waits`, the server first waits a while for one after that index.
    Log {
        from: u64,
        waits: bool,
    },
    /// Waits a while until one of the two logs differs from these sizes.
    News(Sizes),
    /// The deliveries that the server still has.
    Kept,
    /// The time by the clock that dates the rounds.
    Clock,
    /// Asks whether the server waits for entries that it may have lost.
    Awaited,
    Blocks {
        root: Cid,
        cids: Vec<Cid>,
    },
    /// A part of a file that an entry names.
    File {
        digest: Cid,
        offset: u64,
    },
    /// Returns entries to a server that has lost them.
    Restore(Offer),
    /// Exchanges entries of the log of rounds, in both directions.
    Rounds(super::round::Part),
    /// The proof that the tenant is in the newest entry of the log of rounds with this origin.
    Leaf {
        rounds: String,
    },
    /// Confirms the delivery in the entry with this index.
    Receipt {
        seq: u64,
        time: u64,
        signature: ByteBuf,
    },
}

/// Numbers of entries in the tenant's log, and in the log of rounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sizes {
    pub entries: u64,
    pub rounds: u64,
}

/// Request of a subscriber for other recipients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyChange {
    pub recipients: Vec<String>,
    /// Size of the node's copy of the log. A later change makes the request invalid.
    pub seen: u64,
    pub solution: Option<ByteBuf>,
}

/// Part of a subscriber's copy of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Offer {
    pub checkpoint: ByteBuf,
    /// Index of the first entry.
    pub first: u64,
    pub entries: Vec<ByteBuf>,
    /// Keys of the subscription, of which the log has only the digest.
    pub recipients: Vec<String>,
}

/// Request for a subscription.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Application {
    #[serde(with = "serde_bytes")]
    pub ticket: [u8; 32],
    /// Signature of the ticket under the digest of the subscription.
    pub proof: ByteBuf,
    pub recipients: Vec<String>,
    /// Answer to the challenge, which shows that the node has a key of the tenant.
    pub solution: Option<ByteBuf>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "snake_case")]
pub enum Answer {
    Done,
    /// The tenant has other keys. Contains a secret that is encrypted to them.
    Challenge(ByteBuf),
    Log {
        checkpoint: ByteBuf,
        /// Index of the first entry, which is lower than the requested one if the log is shorter.
        first: u64,
        entries: Vec<ByteBuf>,
        /// Index from which deliveries are encrypted to a key of the subscriber.
        since: u64,
    },
    News(Sizes),
    /// Roots of snapshots.
    Kept(Vec<Cid>),
    /// Milliseconds since 1970.
    Clock(u64),
    /// The first of the requested blocks.
    Blocks(Vec<ByteBuf>),
    File {
        size: u64,
        part: ByteBuf,
    },
    /// Index of the next entry that the server lacks.
    Wanted(u64),
    Rounds(super::round::Part),
    Leaf {
        /// A [`LeafProof`](super::round::LeafProof), unless the round lacks the tenant.
        proof: Option<ByteBuf>,
        /// True if the sender may lack later rounds, or their leaves.
        behind: bool,
    },
    /// Answer to the node of an auditor.
    Changes(Reply),
    Refused(Refusal),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum Refusal {
    #[error("the server does not understand the request")]
    Malformed,
    /// Covers an unknown tenant, ticket and node alike, so that strangers cannot find the names of tenants.
    #[error("the server does not know this ticket or subscription")]
    Unknown,
    #[error("the ticket has expired")]
    Expired,
    #[error("the ticket was revoked")]
    Revoked,
    #[error("the ticket was already used, by another node or with other keys")]
    Used,
    #[error("the subscription is not confirmed yet")]
    Pending,
    #[error("no request with this fingerprint waits for a confirmation")]
    NotPending,
    #[error("the server cannot encrypt to these recipients")]
    Recipients,
    #[error("the tenant has too many subscribers or requests")]
    TooMany,
    #[error("the server no longer has this delivery")]
    Gone,
    #[error("the server's copy of this delivery is damaged")]
    Damaged,
    #[error("the server is busy")]
    Busy,
    #[error("the server failed")]
    Failed,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Envelope {
    v: u64,
    request: ByteBuf,
    signature: ByteBuf,
}

impl Request {
    #[must_use]
    pub fn sign(&self, key: &Keypair) -> Vec<u8> {
        let request = encode(self);
        encode(&Envelope {
            v: VERSION,
            signature: sign(key, &[DOMAIN, &request].concat()).into(),
            request: request.into(),
        })
    }

    /// Returns `None` unless the bytes are a request with a valid signature of its node.
    #[must_use]
    pub fn verify(bytes: &[u8]) -> Option<Self> {
        let envelope: Envelope = serde_ipld_dagcbor::from_slice(bytes).ok()?;
        let request: Self = serde_ipld_dagcbor::from_slice(&envelope.request).ok()?;
        let message = [DOMAIN, &envelope.request].concat();
        (envelope.v == VERSION && has_signed(&request.node, &message, &envelope.signature))
            .then_some(request)
    }
}

impl Answer {
    /// Returns as much of a file as an answer takes.
    pub(crate) fn part_of(file: &[u8], offset: u64) -> Self {
        let rest = &file[offset.min(file.len() as u64) as usize..];
        Self::File {
            size: file.len() as u64,
            part: rest[..rest.len().min(ANSWER_FILL)].to_vec().into(),
        }
    }

    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        serde_ipld_dagcbor::from_slice(bytes).ok()
    }
}

/// Returns the answer to a challenge. It is only a hash, because a server could send any file that the tenant can decrypt.
pub(crate) fn solve(secret: &[u8], subscription: &Cid) -> [u8; 32] {
    let domain = b"souverain/challenge/v1\n";
    protocol::block::sha256(&[domain, &subscription.to_bytes()[..], secret].concat())
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_ipld_dagcbor::to_vec(value).expect("plain structures serialize")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refuses_each_change_of_a_signed_request() {
        let key = Keypair::generate_ed25519();
        let request = Request {
            tenant: "acme".to_owned(),
            log: "souverain/x".to_owned(),
            node: key.public().to_peer_id().to_string(),
            ask: Ask::File {
                digest: tlog::statement::stored::digest(b""),
                offset: 3,
            },
        };
        let signed = request.sign(&key);
        assert_eq!(Request::verify(&signed).as_ref(), Some(&request));
        assert_eq!(
            Request::verify(&request.sign(&Keypair::generate_ed25519())),
            None
        );
        for at in 0..signed.len() {
            let mut changed = signed.clone();
            changed[at] ^= 1;
            assert_eq!(Request::verify(&changed), None, "byte {at}");
        }
    }
}
