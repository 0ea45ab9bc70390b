//! The entry of a round, and the entry with which the log of a tenant names the log of rounds.

use cid::Cid;
use protocol::{
    block::sha256,
    log::{
        entry::{Action, EntryFields, Outcome},
        tree::Hash,
    },
    note::VerifierKey,
};

use super::Label;
use crate::format::entries::{inline, inlined};

/// Public facts of a round. They say nothing about any tenant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Round {
    /// Index of its entry.
    pub seq: u64,
    /// Time at which the operator began to read the leaves.
    pub time_ms: u64,
    /// Digest of its [`Changes`](super::Changes).
    pub changes: Cid,
    /// Root of its [`Map`](super::Map).
    pub root: Hash,
    /// Index of the round to which the changes apply, or 0. The rounds between them are skipped.
    pub base: u64,
    /// Seconds within which the next round is due, or 0 if nothing is promised.
    pub max_age_s: u64,
    /// [Commitment](commit_labels) to its tenants, which an auditor can open without the changes.
    pub labels: Option<Hash>,
}

impl Round {
    /// Returns `None` for another or a malformed entry.
    #[must_use]
    pub fn of(fields: &EntryFields) -> Option<Self> {
        if fields.action != Action::ROUND || fields.outcome != Outcome::Ok {
            return None;
        }
        let (changes, rest) = fields.subject.split_first()?;
        let bytes = inlined(rest);
        let (root, numbers) = bytes.split_first_chunk()?;
        // A later version can add numbers.
        let [base, max_age_s] = numbers
            .as_chunks()
            .0
            .first_chunk::<2>()?
            .map(u64::from_be_bytes);
        (base < fields.seq).then_some(Self {
            seq: fields.seq,
            time_ms: fields.time_ms,
            changes: *changes,
            root: *root,
            base,
            max_age_s,
            labels: numbers[16..].first_chunk().copied(),
        })
    }

    #[must_use]
    pub fn subjects(&self) -> Vec<Cid> {
        let bytes = [
            &self.root[..],
            &self.base.to_be_bytes(),
            &self.max_age_s.to_be_bytes(),
            self.labels.as_slice().as_flattened(),
        ]
        .concat();
        [vec![self.changes], inline(&bytes)].concat()
    }
}

/// Hashes labels in ascending order. With the root, the result does not show whether they have changed since another round.
#[must_use]
pub fn commit_labels<'a>(root: &Hash, labels: impl IntoIterator<Item = &'a Label>) -> Hash {
    let mut bytes = [b"souverain/round-labels/v1\n", &root[..]].concat();
    for label in labels {
        bytes.extend_from_slice(&label.0);
    }
    sha256(&bytes)
}

#[must_use]
pub fn joining_subjects(rounds: &VerifierKey) -> Vec<Cid> {
    inline(rounds.to_string().as_bytes())
}

/// Returns the key of the log of rounds that an entry `round.join` names.
#[must_use]
pub fn joined_log(subjects: &[Cid]) -> Option<VerifierKey> {
    String::from_utf8(inlined(subjects)).ok()?.parse().ok()
}
