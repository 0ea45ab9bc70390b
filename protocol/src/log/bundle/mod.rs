//! Audit bundles: parts of a log that an auditor can verify offline.
//!
//! A bundle is a CARv1 file. Its root block, a [`Bundle`], comes first, and contains the checkpoint and proofs.
//! Then come the entries outside the range that change the keys of the log, the entries of the range in order, and
//! optionally encrypted details. This module defines the root block and verifies the content. The caller reads the
//! file.

#[cfg(test)]
mod tests;

use cid::Cid;
use serde::{Deserialize, Serialize};

use super::{
    chain::{Chain, ChainError},
    checkpoint::{CHECKPOINT_SIZE_MAX, CheckpointError, SignedCheckpoint, UnverifiedCheckpoint},
    detail::{DetailError, Disclosure},
    entry::{Entry, UnverifiedEntry},
    fork::{Blame, FORK_SIZE_MAX, ForkError, Signer, UnverifiedFork},
    keys::{KEYS_MAX, KeyError, KeyHistory, Validity},
    policy::{POLICY_SIZE_MAX, Policy, PolicyError, WitnessedCheckpoint},
    tree::{self, Hash, PROOF_HASHES_MAX, RANGE_HASHES_MAX, TreeError},
};
use crate::{
    block::{Block, CODEC_DAG_CBOR},
    note::VerifierKey,
};

/// Format version of bundles.
pub const BUNDLE_VERSION: u64 = 1;
/// Format version of bundles with a signed time. The bundle of all tenants uses the even versions.
const TIMED_VERSION: u64 = 3;
/// Maximum number of entries in the range of a bundle.
pub const BUNDLE_ENTRIES_MAX: u64 = 1 << 16;
/// Maximum size of the root block in bytes.
pub const BUNDLE_ROOT_SIZE_MAX: usize = 1 << 20;
/// Maximum number of fork proofs in a bundle.
pub const BUNDLE_FORKS_MAX: usize = 16;
/// Maximum number of details that a bundle discloses.
pub const BUNDLE_DISCLOSURES_MAX: usize = 1024;

/// Errors of reading and verifying a bundle.
#[derive(Debug, thiserror::Error)]
pub enum BundleError {
    #[error("the bundle has a later format version: {version}")]
    LaterVersion { version: u64 },
    /// The root block is malformed or not canonical.
    #[error("the root block of the bundle is malformed")]
    Malformed,
    #[error("the {what} of the bundle is too long")]
    TooLong { what: &'static str },
    #[error("the bundle has {found} entries instead of {expected}")]
    Count {
        /// Number of entries according to the root block.
        expected: u64,
        found: u64,
    },
    /// The first entry of the log is missing, or an entry outside the range does not change keys or is out of
    /// order.
    #[error("entry {index} is missing, out of order, or does not change the keys of the log")]
    NoControl { index: u64 },
    #[error("entry {index} does not match the keys of the log")]
    Keys {
        index: u64,
        #[source]
        reason: KeyError,
    },
    #[error(transparent)]
    Chain(#[from] ChainError),
    #[error("entry {index} is not in the tree of the checkpoint")]
    Control {
        index: u64,
        #[source]
        reason: TreeError,
    },
    #[error("entries {first} to {last} are not in the tree of the checkpoint")]
    Range {
        first: u64,
        last: u64,
        #[source]
        reason: TreeError,
    },
    /// The checkpoint is malformed, or not signed by the log.
    #[error("cannot verify the checkpoint of the bundle")]
    Checkpoint(#[source] CheckpointError),
    /// The trusted key belongs to another log.
    #[error("the bundle is from log {found}, but the key belongs to log {expected}")]
    OtherLog { expected: String, found: String },
    /// The log has the name of the trusted key, but never had the key. The bundle may be older than the key.
    #[error("the bundle of log {origin} is not signed with this key")]
    OtherKey { origin: String },
    #[error("the checkpoint does not satisfy the policy")]
    Policy(#[from] PolicyError),
    #[error("cannot verify a fork proof of the bundle")]
    Fork(#[from] ForkError),
    #[error("cannot verify a detail of the bundle")]
    Detail(#[from] DetailError),
    #[error("the bundle has a detail of entry {index}, but not the entry")]
    NoEntry { index: u64 },
}

/// Root block of a bundle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bundle {
    /// Signed checkpoint with its cosignatures.
    pub checkpoint: String,
    /// Index of the first entry in the range.
    pub first: u64,
    /// Number of entries in the range.
    pub count: u64,
    /// Proof that the range is in the tree.
    pub range: Vec<Hash>,
    /// Entries outside the range that change keys, in order: the index and the inclusion proof of each.
    pub controls: Vec<(u64, Vec<Hash>)>,
    /// Witness policy of the node that created the bundle.
    pub policy: Option<String>,
    pub forks: Vec<String>,
    pub disclosures: Vec<Disclosure>,
    /// Number of blocks with encrypted details after the entries.
    pub sealed: u64,
    /// Time at which the log had no later entry, in milliseconds since 1970, with the signature of its key.
    pub time: Option<(u64, serde_bytes::ByteBuf)>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Wire {
    v: u64,
    checkpoint: String,
    first: u64,
    count: u64,
    #[serde(with = "serde_bytes")]
    range: Vec<u8>,
    controls: Vec<WireControl>,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    policy: Option<String>,
    forks: Vec<String>,
    disclosures: Vec<Disclosure>,
    sealed: u64,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    time: Option<(u64, serde_bytes::ByteBuf)>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct WireControl {
    index: u64,
    #[serde(with = "serde_bytes")]
    proof: Vec<u8>,
}

#[derive(Deserialize)]
struct Version {
    v: u64,
}

impl Bundle {
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let controls = self.controls.iter().map(|(index, proof)| WireControl {
            index: *index,
            proof: proof.as_flattened().to_vec(),
        });
        let wire = Wire {
            v: self.time.as_ref().map_or(BUNDLE_VERSION, |_| TIMED_VERSION),
            checkpoint: self.checkpoint.clone(),
            first: self.first,
            count: self.count,
            range: self.range.as_flattened().to_vec(),
            controls: controls.collect(),
            policy: self.policy.clone(),
            forks: self.forks.clone(),
            disclosures: self.disclosures.clone(),
            sealed: self.sealed,
            time: self.time.clone(),
        };
        serde_ipld_dagcbor::to_vec(&wire).expect("plain structures serialize")
    }

    /// Returns the root block of the CAR file.
    ///
    /// # Errors
    /// Fails if a part exceeds its size limit.
    pub fn block(&self) -> Result<Block, BundleError> {
        self.check()?;
        let bytes = self.encode();
        if bytes.len() > BUNDLE_ROOT_SIZE_MAX {
            return Err(BundleError::TooLong { what: "root" });
        }
        Ok(Block::log(CODEC_DAG_CBOR, bytes))
    }

    /// Parses a root block. Refuses bytes that [`Bundle::block`] would not write.
    pub fn parse(bytes: &[u8]) -> Result<Self, BundleError> {
        if bytes.len() > BUNDLE_ROOT_SIZE_MAX {
            return Err(BundleError::TooLong { what: "root" });
        }
        let is_later = |version| version > BUNDLE_VERSION && version != TIMED_VERSION;
        let wire: Result<Wire, _> = serde_ipld_dagcbor::from_slice(bytes);
        let wire = wire.map_err(|_| match serde_ipld_dagcbor::from_slice(bytes) {
            Ok(Version { v }) if is_later(v) => BundleError::LaterVersion { version: v },
            _ => BundleError::Malformed,
        })?;
        if is_later(wire.v) {
            return Err(BundleError::LaterVersion { version: wire.v });
        }
        let controls = wire.controls.into_iter();
        let controls = controls.map(|control| Ok((control.index, hashes(&control.proof)?)));
        let bundle = Self {
            checkpoint: wire.checkpoint,
            first: wire.first,
            count: wire.count,
            range: hashes(&wire.range)?,
            controls: controls.collect::<Result<_, BundleError>>()?,
            policy: wire.policy,
            forks: wire.forks,
            disclosures: wire.disclosures,
            sealed: wire.sealed,
            time: wire.time,
        };
        bundle.check()?;
        if bundle.encode() != bytes {
            return Err(BundleError::Malformed);
        }
        Ok(bundle)
    }

    fn check(&self) -> Result<(), BundleError> {
        let proofs = self.controls.iter().map(|(_, proof)| proof.len());
        let forks = self.forks.iter().map(String::len);
        for (what, found, limit) in [
            ("checkpoint", self.checkpoint.len(), CHECKPOINT_SIZE_MAX),
            ("range", self.count as usize, BUNDLE_ENTRIES_MAX as usize),
            ("proof of the range", self.range.len(), RANGE_HASHES_MAX),
            ("list of keys", self.controls.len(), 2 * KEYS_MAX),
            ("proof", proofs.max().unwrap_or(0), PROOF_HASHES_MAX),
            (
                "policy",
                self.policy.as_ref().map_or(0, String::len),
                POLICY_SIZE_MAX,
            ),
            ("list of forks", self.forks.len(), BUNDLE_FORKS_MAX),
            ("fork proof", forks.max().unwrap_or(0), FORK_SIZE_MAX),
            (
                "list of details",
                self.disclosures.len(),
                BUNDLE_DISCLOSURES_MAX,
            ),
            (
                "list of sealed details",
                self.sealed as usize,
                BUNDLE_ENTRIES_MAX as usize,
            ),
        ] {
            if found > limit {
                return Err(BundleError::TooLong { what });
            }
        }
        if self.count == 0 {
            return Err(BundleError::Malformed);
        }
        Ok(())
    }

    /// Returns the index of the last entry in the range.
    fn last(&self) -> u64 {
        self.first.saturating_add(self.count - 1)
    }
}

fn hashes(bytes: &[u8]) -> Result<Vec<Hash>, BundleError> {
    match bytes.as_chunks() {
        (hashes, []) => Ok(hashes.to_vec()),
        _ => Err(BundleError::Malformed),
    }
}

/// Keys and witnesses that an auditor trusts.
#[derive(Clone, Copy, Debug, Default)]
pub struct TrustedKeys<'a> {
    /// Present or former key of the log.
    pub vkey: Option<&'a VerifierKey>,
    /// Policy with the witnesses that must have cosigned the checkpoint.
    pub policy: Option<&'a Policy>,
}

/// Verified content of a bundle.
#[derive(Clone, Debug)]
pub struct VerifiedBundle {
    pub checkpoint: SignedCheckpoint,
    /// Key that signed the checkpoint.
    pub vkey: VerifierKey,
    /// All keys that the log has had.
    pub keys: KeyHistory,
    /// Entries of the range, each with its validity.
    pub entries: Vec<(Entry, Validity)>,
    /// Witnesses that cosigned, by their index in the policy, with the time in seconds since 1970.
    pub cosigned: Vec<(usize, u64)>,
    /// Meaning of each fork proof for the log. If one of them blames the log, none of its entries can be trusted.
    pub forks: Vec<Blame>,
    /// Disclosed details: index of the entry, name and value.
    pub disclosed: Vec<(u64, String, Vec<u8>)>,
    /// CIDs of the encrypted details of the entries.
    pub sealed: Vec<Cid>,
}

impl VerifiedBundle {
    /// Returns the bytes that the key of the log signs for [`Bundle::time`].
    #[must_use]
    pub fn time_message(&self, time_ms: u64) -> Vec<u8> {
        let checkpoint = self.checkpoint.checkpoint();
        let text = format!(
            "souverain bundle time\0{}\0{time_ms}\0",
            checkpoint.origin()
        );
        [text.as_bytes(), checkpoint.root()].concat()
    }

    /// Returns the signed time of a bundle that ends with the last entry.
    #[must_use]
    pub fn signed_ms(&self, bundle: &Bundle) -> Option<u64> {
        let (time_ms, signature) = bundle.time.as_ref()?;
        let is_whole = bundle.first + bundle.count == self.checkpoint.checkpoint().size();
        let is_signed = (self.vkey.public()).has_signed(&self.time_message(*time_ms), signature);
        (is_whole && is_signed).then_some(*time_ms)
    }
}

/// Verifies a bundle. `entries` are the entries after the root block of the CAR file, in order.
///
/// # Errors
/// Returns the first check that failed.
pub fn verify(
    bundle: &Bundle,
    entries: Vec<UnverifiedEntry>,
    trust: TrustedKeys<'_>,
) -> Result<VerifiedBundle, BundleError> {
    let expected = bundle.controls.len() as u64 + bundle.count;
    let found = entries.len() as u64;
    if found != expected {
        return Err(BundleError::Count { expected, found });
    }
    let mut controls = entries;
    let range = controls.split_off(bundle.controls.len());
    let (keys, controls, range) = verify_entries(bundle, controls, range)?;
    let note = UnverifiedCheckpoint::parse(bundle.checkpoint.as_bytes());
    let note = note.map_err(BundleError::Checkpoint)?;
    let (vkey, checkpoint) = verify_checkpoint(note, &keys)?;
    check_trusted(&keys, trust.vkey)?;
    check_tree(bundle, &controls, &range, &checkpoint)?;
    let witnessed = match trust.policy {
        Some(policy) => policy.verify_quorum(checkpoint)?,
        None => WitnessedCheckpoint {
            checkpoint,
            cosigned: Vec::new(),
        },
    };
    let disclosed = verify_disclosures(bundle, &range)?;
    Ok(VerifiedBundle {
        checkpoint: witnessed.checkpoint,
        vkey,
        forks: verify_forks(bundle, &keys)?,
        disclosed,
        cosigned: witnessed.cosigned,
        sealed: range
            .iter()
            .filter_map(|entry| entry.fields().sealed)
            .collect(),
        entries: range
            .into_iter()
            .map(|entry| {
                let validity = keys.validity(entry.fields().seq);
                (entry, validity)
            })
            .collect(),
        keys,
    })
}

/// Verifies the signatures of all entries, and the links within the range.
fn verify_entries(
    bundle: &Bundle,
    controls: Vec<UnverifiedEntry>,
    range: Vec<UnverifiedEntry>,
) -> Result<(KeyHistory, Vec<Entry>, Vec<Entry>), BundleError> {
    let named = bundle.controls.iter().map(|(index, _)| *index);
    for (index, entry) in named.clone().zip(&controls) {
        let fields = entry.fields_unverified();
        let within = (bundle.first..=bundle.last()).contains(&index);
        if fields.seq != index || fields.control.is_none() || within {
            return Err(BundleError::NoControl { index });
        }
    }
    let before = controls
        .iter()
        .take_while(|entry| entry.fields_unverified().seq < bundle.first)
        .count();
    let mut controls = controls.into_iter();
    let mut range = range.into_iter();
    let (mut first_controls, mut entries) = (Vec::new(), Vec::new());
    let failed = |index| move |reason| BundleError::Keys { index, reason };
    let begin = if before > 0 {
        controls.next()
    } else {
        range.next()
    };
    let begin = begin.ok_or(BundleError::NoControl { index: 0 })?;
    let (mut keys, genesis) = KeyHistory::begin(begin).map_err(failed(0))?;
    if before > 0 {
        first_controls.push(genesis);
        for entry in controls.by_ref().take(before - 1) {
            let index = entry.fields_unverified().seq;
            first_controls.push(keys.admit(entry).map_err(failed(index))?);
        }
        let first = range.next().ok_or(BundleError::Malformed)?;
        let index = first.fields_unverified().seq;
        if index != bundle.first {
            return Err(BundleError::NoControl {
                index: bundle.first,
            });
        }
        entries.push(keys.admit(first).map_err(failed(index))?);
    } else if bundle.first == 0 {
        entries.push(genesis);
    } else {
        return Err(BundleError::NoControl { index: 0 });
    }
    let mut chain = Chain::resume(keys);
    for entry in range {
        entries.push(chain.push(entry)?);
    }
    let mut keys = chain.keys().clone();
    for entry in controls {
        let index = entry.fields_unverified().seq;
        first_controls.push(keys.admit(entry).map_err(failed(index))?);
    }
    Ok((keys, first_controls, entries))
}

fn verify_checkpoint(
    note: UnverifiedCheckpoint,
    keys: &KeyHistory,
) -> Result<(VerifierKey, SignedCheckpoint), BundleError> {
    let (key, signed) = keys.verify(&note).map_err(BundleError::Checkpoint)?;
    Ok((key.clone(), signed))
}

fn check_trusted(keys: &KeyHistory, trusted: Option<&VerifierKey>) -> Result<(), BundleError> {
    let Some(trusted) = trusted else {
        return Ok(());
    };
    let found = keys.origin().as_str();
    if trusted.name() != found {
        return Err(BundleError::OtherLog {
            expected: trusted.name().to_owned(),
            found: found.to_owned(),
        });
    }
    if keys.keys().any(|key| key == trusted) {
        return Ok(());
    }
    Err(BundleError::OtherKey {
        origin: found.to_owned(),
    })
}

fn check_tree(
    bundle: &Bundle,
    controls: &[Entry],
    range: &[Entry],
    checkpoint: &SignedCheckpoint,
) -> Result<(), BundleError> {
    let (size, root) = (
        checkpoint.checkpoint().size(),
        checkpoint.checkpoint().root(),
    );
    for ((index, proof), entry) in bundle.controls.iter().zip(controls) {
        let index = *index;
        tree::verify_inclusion(&entry.leaf_hash(), index, size, proof, root)
            .map_err(|reason| BundleError::Control { index, reason })?;
    }
    let leaves: Vec<Hash> = range.iter().map(Entry::leaf_hash).collect();
    tree::verify_range(bundle.first, &leaves, size, &bundle.range, root).map_err(|reason| {
        BundleError::Range {
            first: bundle.first,
            last: bundle.last(),
            reason,
        }
    })
}

fn verify_forks(bundle: &Bundle, keys: &KeyHistory) -> Result<Vec<Blame>, BundleError> {
    let known: Vec<Signer> = keys.keys().cloned().map(Signer::Log).collect();
    let mut blames = Vec::new();
    for text in &bundle.forks {
        let fork = UnverifiedFork::parse(text.as_bytes())?;
        blames.push(fork.verify(&known)?.blame(keys));
    }
    Ok(blames)
}

fn verify_disclosures(
    bundle: &Bundle,
    range: &[Entry],
) -> Result<Vec<(u64, String, Vec<u8>)>, BundleError> {
    let mut disclosed = Vec::new();
    for disclosure in &bundle.disclosures {
        let index = disclosure.seq();
        let at = index.checked_sub(bundle.first);
        let entry = at.and_then(|at| range.get(at as usize));
        let entry = entry.ok_or(BundleError::NoEntry { index })?;
        let value = disclosure.verify(entry)?.to_vec();
        disclosed.push((index, disclosure.name().to_owned(), value));
    }
    Ok(disclosed)
}
