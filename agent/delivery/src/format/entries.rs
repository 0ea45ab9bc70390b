//! Public values in log entries. They are subjects whose CIDs contain the bytes themselves, so each proof and bundle has them.

use cid::{Cid, multihash::Multihash};
use libp2p_identity::Keypair;
use protocol::block::{CODEC_RAW, HASH_IDENTITY, raw_cid, sha256};
use serde::{Deserialize, Serialize};

use super::{has_signed, sign};

/// Maximum number of bytes in one CID.
pub(super) const INLINE_LEN: usize = 64;
/// Maximum of the times in a promise, in seconds: a hundred years.
pub(crate) const SECONDS_MAX: u64 = 100 * 366 * 24 * 60 * 60;

/// The operator's statement of how old the newest delivery of a plan may get.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promise {
    pub max_age_s: u64,
    /// Longest time between two runs.
    pub interval_s: u64,
}

/// Confirmation by a subscriber that it has a delivery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// Peer id of the subscriber.
    pub node: String,
    /// Time by the clock of the subscriber, in milliseconds since 1970.
    pub time_ms: u64,
    #[serde(with = "serde_bytes")]
    pub signature: Vec<u8>,
}

impl Promise {
    /// Returns the subjects of an entry that states the promise of a plan, or ends it.
    pub(crate) fn subjects(promise: Option<Self>, plan: &str) -> Vec<Cid> {
        let [max_age, interval] = promise.map_or([0; 2], |promise| {
            [promise.max_age_s, promise.interval_s].map(|time| time.clamp(1, SECONDS_MAX))
        });
        inline(format!("{max_age} {interval} {plan}").as_bytes())
    }

    /// Returns the plan and its promise. Returns `None` for subjects that are malformed.
    #[must_use]
    pub fn parse(subjects: &[Cid]) -> Option<(String, Option<Self>)> {
        let text = String::from_utf8(inlined(subjects)).ok()?;
        let mut parts = text.splitn(3, ' ');
        let mut time = || (parts.next()?.parse().ok()).filter(|time| *time <= SECONDS_MAX);
        let (max_age_s, interval_s) = (time()?, time()?);
        let promise = (max_age_s > 0 && interval_s > 0).then_some(Self {
            max_age_s,
            interval_s,
        });
        Some((parts.next()?.to_owned(), promise))
    }
}

impl Receipt {
    /// Confirms the delivery in the log entry with this CID.
    #[must_use]
    pub fn sign(key: &Keypair, entry: &Cid, time_ms: u64) -> Self {
        Self {
            node: key.public().to_peer_id().to_string(),
            time_ms,
            signature: sign(key, &message(entry, time_ms)),
        }
    }

    pub(crate) fn confirms(&self, entry: &Cid) -> bool {
        has_signed(&self.node, &message(entry, self.time_ms), &self.signature)
    }

    pub(crate) fn subjects(&self, root: Cid, entry: Cid) -> Vec<Cid> {
        let bytes = [&self.signature[..], &self.time_ms.to_be_bytes()].concat();
        [vec![root, entry], inline(&bytes)].concat()
    }

    /// Returns the entry of the delivery, and its receipt. Returns `None` unless the signature is valid.
    #[must_use]
    pub fn verify(node: &str, subjects: &[Cid]) -> Option<(Cid, Self)> {
        let (entry, bytes) = (*subjects.get(1)?, inlined(subjects));
        let (signature, time) = bytes.split_last_chunk()?;
        let receipt = Self {
            node: node.to_owned(),
            time_ms: u64::from_be_bytes(*time),
            signature: signature.to_vec(),
        };
        receipt.confirms(&entry).then_some((entry, receipt))
    }
}

/// Returns true for a subject that contains a value, and names nothing.
#[must_use]
pub fn is_inline(cid: &Cid) -> bool {
    cid.hash().code() == HASH_IDENTITY
}

/// Returns the last subject of a delivery of a plan with `every`.
pub(crate) fn frequent_mark() -> Cid {
    raw_cid(&sha256(b"souverain/frequent/v1\n"))
}

pub(crate) fn inline(bytes: &[u8]) -> Vec<Cid> {
    let hash = |part| Multihash::wrap(HASH_IDENTITY, part).expect("a part fits");
    (bytes.chunks(INLINE_LEN).map(hash))
        .map(|hash| Cid::new_v1(CODEC_RAW, hash))
        .collect()
}

pub(crate) fn inlined(subjects: &[Cid]) -> Vec<u8> {
    let parts = subjects.iter().filter(|cid| is_inline(cid));
    parts.flat_map(|cid| cid.hash().digest()).copied().collect()
}

fn message(entry: &Cid, time_ms: u64) -> Vec<u8> {
    format!("souverain/receipt/v1\n{entry}\n{time_ms}\n").into_bytes()
}
