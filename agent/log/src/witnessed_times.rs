//! Finds for each entry of a log the time by which a quorum of witnesses had seen it.

use std::fmt;

use data_encoding::BASE64;
use protocol::{
    log::{
        checkpoint::{Checkpoint, Origin, UnverifiedCheckpoint},
        cosignature::{self, COSIGNATURE_LENS, CosignerKey},
        policy::Policy,
        tree::Hash,
    },
    note::UnverifiedNote,
};

/// Unverified cosignature without its checkpoint, which a holder of the entries can compute.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cosignature {
    /// Size of the checkpoint.
    pub size: u64,
    /// Id of the key, time and signature, as in a signature line.
    bytes: Vec<u8>,
}

#[derive(Clone, Debug, Default)]
pub struct WitnessedTimes {
    /// Sizes of the log, each with the time in milliseconds by which a quorum had seen it. Both increase.
    steps: Vec<(u64, u64)>,
}

impl Cosignature {
    /// Returns the signatures of a note that have the length of a cosignature.
    #[must_use]
    pub fn all_of(checkpoint: &UnverifiedCheckpoint) -> Vec<Self> {
        let size = checkpoint.checkpoint_unverified().size();
        let lines = checkpoint.note().signatures().iter();
        lines
            .filter_map(|line| Self::decode(size, line.to_string().rsplit(' ').next()?))
            .collect()
    }

    /// Parses the size and the bytes in Base64, with a space between them.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (size, bytes) = text.split_once(' ')?;
        Self::decode(size.parse().ok()?, bytes)
    }

    pub(crate) fn key_id(&self) -> &[u8] {
        &self.bytes[..4]
    }

    fn decode(size: u64, text: &str) -> Option<Self> {
        let bytes = BASE64.decode(text.as_bytes()).ok()?;
        COSIGNATURE_LENS
            .contains(&bytes.len())
            .then_some(Self { size, bytes })
    }

    /// Returns the time in milliseconds, if the key has signed the checkpoint.
    fn verify(&self, checkpoint: &Checkpoint, key: &CosignerKey) -> Option<u64> {
        if self.key_id() != key.id() {
            return None;
        }
        let note = format!(
            "{checkpoint}\n\u{2014} {} {}\n",
            key.name(),
            BASE64.encode(&self.bytes)
        );
        let time_s =
            cosignature::verify(&UnverifiedNote::parse(note.as_bytes()).ok()?, key).ok()?;
        Some(time_s.saturating_mul(1000))
    }
}

impl fmt::Display for Cosignature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.size, BASE64.encode(&self.bytes))
    }
}

impl WitnessedTimes {
    /// Verifies cosignatures, and ignores invalid ones. `root` returns the root that the log had at a size.
    ///
    /// The witnesses of a quorum need not have signed the same checkpoint: each one covers all earlier entries.
    pub fn verify(
        policy: &Policy,
        origin: &Origin,
        cosignatures: &[Cosignature],
        root: impl Fn(u64) -> Option<Hash>,
    ) -> Self {
        let mut sights = Vec::new();
        for same in cosignatures.chunk_by(|a, b| a.size == b.size) {
            let size = same[0].size;
            let Some(checkpoint) =
                root(size).and_then(|root| Checkpoint::new(origin.clone(), size, root).ok())
            else {
                continue;
            };
            for (index, witness) in policy.witnesses().iter().enumerate() {
                let times = same
                    .iter()
                    .filter_map(|one| one.verify(&checkpoint, &witness.key));
                sights.extend(times.map(|time_ms| (time_ms, index, size)));
            }
        }
        sights.sort_unstable();
        let mut seen = vec![0; policy.witnesses().len()];
        let mut times = Self::default();
        for same in sights.chunk_by(|a, b| a.0 == b.0) {
            for &(_, witness, size) in same {
                seen[witness] = size.max(seen[witness]);
            }
            let has_quorum = |size: &u64| {
                *size > times.size() && policy.is_quorum(|witness| seen[witness] >= *size)
            };
            if let Some(size) = seen.iter().copied().filter(has_quorum).max() {
                times.steps.push((size, same[0].0));
            }
        }
        times
    }

    /// Returns the number of entries that a quorum has seen.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.steps.last().map_or(0, |(size, _)| *size)
    }

    /// Returns the earliest time by which a quorum had seen the entry with an index.
    #[must_use]
    pub fn seen_ms(&self, index: u64) -> Option<u64> {
        Some(self.steps.get(self.step_of(index))?.1)
    }

    /// Returns the last time at which a quorum saw new entries, but not yet the one with an index.
    #[must_use]
    pub fn lacked_ms(&self, index: u64) -> Option<u64> {
        Some(self.steps[..self.step_of(index)].last()?.1)
    }

    fn step_of(&self, index: u64) -> usize {
        self.steps.partition_point(|(size, _)| *size <= index)
    }
}
