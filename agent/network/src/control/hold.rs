//! Messages of the protocol `/souverain/hold/1`, as JSON. Every request can be repeated without harm.
//!
//! Answers state durations instead of times wherever the owner acts on them, so the two clocks need not agree.

use cid::Cid;
use data_encoding::BASE64;
use jiff::Timestamp;
use libp2p::{Multiaddr, PeerId};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use snapshot::federation::Invite;

/// Maximum number of recipients in a registration.
pub const RECIPIENTS_MAX: usize = 16;
/// Maximum number of addresses of other holders in a registration.
pub const ADDRESSES_MAX: usize = 32;
/// Maximum number of blocks in a check.
pub const CHECKED_BLOCKS_MAX: usize = 64;
/// Maximum number of encrypted nonces in an answer.
pub const NONCES_MAX: usize = 128;
/// Maximum number of log entries in an answer.
pub const ENTRIES_MAX: usize = 512;
/// Maximum size in bytes of the signed list of erasures of an owner.
pub const ERASURES_SIZE_MAX: u64 = 256 << 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Request {
    /// Answered with [`Answer::Terms`].
    Register(Registration),
    /// Fetch a snapshot from the sender. If the holder has it already, it verifies all blocks, and fetches the damaged ones.
    Hold {
        #[serde(with = "text")]
        root: Cid,
        /// Size of the whole snapshot.
        bytes: u64,
        registration: Registration,
    },
    /// Answered with [`Answer::Fetching`], and then with [`Answer::Held`].
    Progress(#[serde(with = "text")] Cid),
    /// Answered with [`Answer::Kept`].
    Kept(#[serde(with = "text")] Cid),
    /// Answered with [`Answer::Hashes`].
    Check(Check),
    Release {
        #[serde(with = "text")]
        root: Cid,
        /// Index of the `copy.release` entry in the log of the sender.
        entry: u64,
    },
    /// Let a peer fetch a snapshot that the sender may fetch.
    Lend {
        #[serde(with = "text")]
        root: Cid,
        #[serde(with = "text")]
        to: PeerId,
    },
    /// Answered with [`Answer::Nonces`]. Anybody can send this.
    Nonces { page: u32 },
    /// Returns a decrypted nonce. Answered with [`Answer::Owners`].
    Prove(#[serde(with = "text")] blake3::Hash),
    /// Answered with [`Answer::Snapshots`], after a proof.
    List { account: String },
    /// Answered with [`Answer::Log`], after a proof.
    Log { account: String, first: u64 },
    /// Keep this part of the sender's signed list of erasures. The last part replaces the earlier list.
    KeepErasures {
        offset: u64,
        part: Blob,
        is_last: bool,
    },
    /// Answered with [`Answer::Part`]. Without an account, it is that of the sender; with one, this needs a proof.
    Erasures {
        account: Option<String>,
        offset: u64,
    },
}

/// Facts about an owner that a holder needs when the owner is gone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Registration {
    pub recipients: Vec<String>,
    /// Further recipients of the snapshot in a [`Request::Hold`]. They may recover only that snapshot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub readers: Vec<String>,
    /// Addresses of the other peers that hold copies for the owner.
    pub holders: Vec<Multiaddr>,
}

/// Request for one hash of a range of each block. The nonce determines where the ranges begin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Check {
    #[serde(with = "text")]
    pub root: Cid,
    #[serde(with = "text")]
    pub nonce: blake3::Hash,
    #[serde(with = "texts")]
    pub blocks: Vec<Cid>,
    /// Length of the ranges in bytes. Shorter blocks are hashed as a whole.
    pub length: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Answer {
    Done,
    Refused(Refusal),
    Terms {
        quota: u64,
        used: u64,
        keep_at_least_s: u64,
    },
    /// Bytes of the snapshot that the holder has fetched or verified so far.
    Fetching {
        bytes: u64,
    },
    Held {
        /// Signed `hold` entry of the holder's log.
        receipt: Blob,
        kept_for_s: u64,
        /// Number and size of the fetched blocks.
        blocks: u64,
        bytes: u64,
    },
    /// Rest of the minimum time of a copy.
    Kept {
        kept_for_s: u64,
    },
    /// Hashes of the blocks, in order; only zeros for a missing or damaged one.
    Hashes(#[serde(with = "texts")] Vec<blake3::Hash>),
    Nonces {
        encrypted: Vec<Blob>,
        is_last: bool,
        /// True if recipients are missing, because the holder cannot read all of its records.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        has_damage: bool,
    },
    Owners(Box<Owners>),
    Snapshots(Vec<HeldSnapshot>),
    Log {
        checkpoint: Blob,
        entries: Vec<Blob>,
    },
    /// A MiB of a file, or its rest.
    Part(Blob),
}

/// Owners that have registered a recipient.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Owners {
    /// Invite of the holder, with its peer id as the only address.
    #[serde(with = "text")]
    pub holder: Invite,
    pub owners: Vec<Owner>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Owner {
    pub account: String,
    #[serde(with = "text")]
    pub invite: Invite,
}

/// Snapshot at a holder. The times are those of the holder's clock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HeldSnapshot {
    #[serde(with = "text")]
    pub root: Cid,
    pub since: Timestamp,
    pub kept_until: Timestamp,
}

/// Reason why a holder refuses a request. It contains no text, so a holder reveals no paths and cannot steer a terminal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Refusal {
    #[error("the peer has not added this node to its federation")]
    Stranger,
    #[error("the peer takes no copies from this node")]
    NoQuota,
    #[error("the copy does not fit into the quota of {quota} bytes at the peer")]
    OverQuota { quota: u64 },
    #[error("the disk of the peer is full")]
    DiskFull,
    #[error("the peer has reached its limit of snapshots or recipients for this node")]
    TooMany,
    #[error("the peer cannot fetch all blocks from this node")]
    CannotFetch,
    #[error("the peer does not accept the data as a snapshot")]
    NotSnapshot,
    #[error("the peer has no copy of the snapshot")]
    NotHeld,
    #[error(
        "the peer releases no copies of this node, because of an attempt to release one too early"
    )]
    Frozen,
    #[error("the peer has not received the log entry that releases the copy")]
    LogBehind,
    #[error("the log has no valid entry that releases the copy")]
    NoRelease,
    #[error("the peer has too many requests")]
    Busy,
    #[error("the peer does not understand the request")]
    Malformed,
    #[error("the peer has an internal error")]
    Failed,
}

/// Bytes, in Base64.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Blob(pub Vec<u8>);

impl Request {
    /// Returns `None` for a malformed request, and for one that exceeds a limit.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        decode(bytes).filter(|request| match request {
            Self::Register(registration) | Self::Hold { registration, .. } => {
                registration.recipients.len() + registration.readers.len() <= RECIPIENTS_MAX
                    && registration.holders.len() <= ADDRESSES_MAX
            }
            Self::Check(check) => check.blocks.len() <= CHECKED_BLOCKS_MAX,
            _ => true,
        })
    }

    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }
}

impl Answer {
    /// Returns `None` for a malformed answer, and for one that exceeds a limit.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        decode(bytes).filter(|answer| match answer {
            Self::Hashes(hashes) => hashes.len() <= CHECKED_BLOCKS_MAX,
            Self::Nonces { encrypted, .. } => encrypted.len() <= NONCES_MAX,
            Self::Log { entries, .. } => entries.len() <= ENTRIES_MAX,
            _ => true,
        })
    }

    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }
}

/// Returns the text that precedes a nonce in its plaintext.
///
/// A client returns only nonces after this text. So a holder can neither make it decrypt a capsule, nor pass the nonces of
/// another holder on to it.
pub fn nonce_prefix(holder: &PeerId, client: &PeerId) -> String {
    format!("souverain/recover/v1\nholder {holder}\nclient {client}\n")
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    serde_json::from_slice(bytes).ok()
}

fn encode(message: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(message).expect("plain structures serialize")
}

impl TryFrom<String> for Blob {
    type Error = data_encoding::DecodeError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        BASE64.decode(text.as_bytes()).map(Self)
    }
}

impl From<Blob> for String {
    fn from(Blob(bytes): Blob) -> Self {
        BASE64.encode(&bytes)
    }
}

/// Serialization of a value as its text.
pub mod text {
    use std::{fmt::Display, str::FromStr};

    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub fn serialize<S: Serializer>(value: &impl Display, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(value)
    }

    pub fn deserialize<'a, D: Deserializer<'a>, T: FromStr>(from: D) -> Result<T, D::Error> {
        let parsed = String::deserialize(from)?.parse();
        parsed.map_err(|_| D::Error::custom("malformed text"))
    }
}

/// Serialization of values as their texts.
mod texts {
    use std::{fmt::Display, str::FromStr};

    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub(super) fn serialize<S: Serializer>(all: &[impl Display], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(all.iter().map(ToString::to_string))
    }

    pub(super) fn deserialize<'a, D: Deserializer<'a>, T: FromStr>(
        from: D,
    ) -> Result<Vec<T>, D::Error> {
        let texts = Vec::<String>::deserialize(from)?;
        let parsed = texts.iter().map(|text| text.parse().ok());
        let parsed: Option<_> = parsed.collect();
        parsed.ok_or_else(|| D::Error::custom("malformed text"))
    }
}
