//! Blocks of the bundle of all tenants, and the request of an auditor's node. `docs/audit-bundle.md` specifies them.

use cid::Cid;
use libp2p_identity::Keypair;
use protocol::{
    block::sha256,
    log::{bundle::BUNDLE_FORKS_MAX, tree::Hash},
};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::{has_signed, round::Label, sign};

/// Maximum length of the name of an operator or a tenant in bytes.
pub const NAME_LEN_MAX: usize = 256;
/// Maximum number of bytes of changes in one block or answer.
pub(crate) const PART_LEN: usize = 1_000_000;
/// Version 1 is the bundle of one log, whose readers name this one as a later format.
const VERSION: u64 = 2;
/// Version of a bundle with a time.
const TIMED_VERSION: u64 = 4;
const KIND: &str = "rounds";
const BUNDLE_DOMAIN: &[u8] = b"souverain/round-bundle/v1\n";
const QUERY_DOMAIN: &[u8] = b"souverain/round-changes/v1\n";
const QUERY_SIZE_MAX: usize = 1024;

/// First block of a bundle. All entries of the log follow it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    v: u64,
    kind: String,
    pub checkpoint: String,
    pub operator: Option<String>,
    /// Witness policy of the operator.
    pub policy: Option<String>,
    pub forks: Vec<String>,
    /// Time at which the log had no later round, in milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub time: Option<u64>,
}

/// Block after the entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "snake_case")]
pub enum Section {
    Cosignatures(Vec<String>),
    Changes {
        round: u64,
        part: ByteBuf,
        last: bool,
    },
    Names(Vec<(Label, String)>),
    /// Signature of the log under the transcript. It ends the bundle.
    Signature(ByteBuf),
}

/// Hash over the CIDs of the blocks so far.
#[derive(Debug, Default)]
pub(crate) struct Transcript(Hash);

/// Request for a part of the changes of a round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Query {
    /// Origin of the log of rounds.
    pub log: String,
    /// Peer id of the node that signs the request.
    pub node: String,
    /// Key of age to which the answer is encrypted, so that a peer gains nothing by passing the request on.
    pub recipient: String,
    /// Index of the round, or 0 to ask only for the size of the log.
    pub round: u64,
    pub offset: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reply {
    /// Number of entries in the log of rounds.
    pub entries: u64,
    /// True if the operator has authorised the node.
    pub allowed: bool,
    /// Encrypted part of the changes. `None` if the server lacks them.
    pub part: Option<ByteBuf>,
}

impl Head {
    #[must_use]
    pub fn new(checkpoint: &[u8]) -> Self {
        Self {
            v: VERSION,
            kind: KIND.to_owned(),
            checkpoint: String::from_utf8_lossy(checkpoint).into_owned(),
            operator: None,
            policy: None,
            forks: Vec::new(),
            time: None,
        }
    }

    /// Says that the log had no later round at this time.
    pub fn set_time(&mut self, time_ms: u64) {
        (self.v, self.time) = (TIMED_VERSION, Some(time_ms));
    }

    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let head: Self = serde_ipld_dagcbor::from_slice(bytes).ok()?;
        let is_short = head.forks.len() <= BUNDLE_FORKS_MAX
            && head.operator.iter().all(|name| name.len() <= NAME_LEN_MAX);
        let version = head.time.map_or(VERSION, |_| TIMED_VERSION);
        (head.v == version && head.kind == KIND && is_short).then_some(head)
    }
}

impl Section {
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        match serde_ipld_dagcbor::from_slice(bytes).ok()? {
            Self::Names(names) if names.iter().any(|(_, name)| name.len() > NAME_LEN_MAX) => None,
            section => Some(section),
        }
    }
}

impl Transcript {
    pub(crate) fn add(&mut self, block: &Cid) {
        self.0 = sha256(&[&self.0[..], &block.to_bytes()].concat());
    }

    /// Returns the bytes that the log signs.
    pub(crate) fn message(&self) -> Vec<u8> {
        [BUNDLE_DOMAIN, &self.0].concat()
    }
}

impl Query {
    /// Returns true if a request begins like one of these.
    #[must_use]
    pub fn is_one(request: &[u8]) -> bool {
        request.starts_with(QUERY_DOMAIN)
    }

    #[must_use]
    pub fn sign(&self, key: &Keypair) -> Vec<u8> {
        let mut request = [QUERY_DOMAIN, &encode(self)].concat();
        request.extend(sign(key, &request));
        request
    }

    /// Returns `None` unless the bytes are a request with a valid signature of its node.
    #[must_use]
    pub fn verify(request: &[u8]) -> Option<Self> {
        let (message, signature) = request
            .split_last_chunk::<64>()
            .filter(|_| request.len() <= QUERY_SIZE_MAX)?;
        let query: Self =
            serde_ipld_dagcbor::from_slice(message.strip_prefix(QUERY_DOMAIN)?).ok()?;
        // Any other recipient could name a file or a plugin of the server.
        let key = query.recipient.strip_prefix("age1")?;
        let is_x25519 = key.len() == 58
            && key
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() && byte != b'1');
        (is_x25519 && has_signed(&query.node, message, signature)).then_some(query)
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_ipld_dagcbor::to_vec(value).expect("plain structures serialize")
}
