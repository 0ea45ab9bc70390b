//! Fork proofs: evidence that a log or a witness equivocated, which means that it signed two contradictory
//! statements.
//!
//! Anyone can verify a proof with only the public key of the signer. No proof can exist against a signer who only
//! signs what an append-only log would sign, unless SHA-256 or its signature scheme is broken. A proof does not
//! show if the key was stolen: see [`Fork::blame`].

mod encoding;
#[cfg(test)]
mod tests;

use std::{fmt, str::FromStr};

use super::{
    checkpoint::{Checkpoint, CheckpointError, UnverifiedCheckpoint},
    cosignature::{self, CosignatureError, CosignerKey},
    entry::{EntryError, UnverifiedEntry},
    keys::KeyHistory,
    tree::{self, Hash, TreeError},
};
use crate::note::{NoteError, TypedKey, VerifierKey};

pub use encoding::{FORK_HEADER, FORK_SIZE_MAX};

/// Errors of creating, reading and verifying fork proofs.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ForkError {
    #[error("the fork proof is longer than {FORK_SIZE_MAX} bytes")]
    TooLong,
    #[error("line {line} of the fork proof is malformed")]
    Malformed {
        /// Line number, from 1.
        line: usize,
    },
    #[error("the fork proof is not in canonical form")]
    NotCanonical,
    /// A signer is not among the known keys.
    #[error("the fork proof is about another key: {key}")]
    OtherSigner { key: String },
    /// The signers are different logs or witnesses, who may contradict each other.
    #[error("the two statements are from different logs or witnesses")]
    TwoSigners,
    /// The statements are about different logs, or different places in a log.
    #[error("the two statements are about different logs or entries")]
    Unrelated,
    /// The statements are consistent.
    #[error("the two statements do not contradict each other")]
    NoFork,
    /// An entry is malformed, or its signature is invalid.
    #[error("cannot verify an entry of the fork proof")]
    Entry(#[from] EntryError),
    /// A checkpoint is malformed, or its signature is invalid.
    #[error("cannot verify a checkpoint of the fork proof")]
    Checkpoint(#[from] CheckpointError),
    /// A cosignature is missing or invalid.
    #[error("cannot verify a cosignature of the fork proof")]
    Cosignature(#[from] CosignatureError),
    /// The hashes do not lead to the root of the larger checkpoint.
    #[error("the hashes of the fork proof do not match its larger checkpoint")]
    Tree(#[from] TreeError),
}

/// Signer of a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Signer {
    /// A log. For entries, the holder of one of its keys.
    Log(VerifierKey),
    /// A witness, by its cosignature.
    Witness(CosignerKey),
}

impl Signer {
    /// Returns the bytes of the public key.
    #[must_use]
    pub fn public(&self) -> &[u8] {
        match self {
            Self::Log(key) => key.public().as_bytes(),
            Self::Witness(key) => key.public().parts().1,
        }
    }

    /// Returns true if the signers must not contradict each other: two keys of the same log, or the same witness.
    fn answers_for(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Log(one), Self::Log(two)) => one.name() == two.name(),
            _ => self == other,
        }
    }

    /// Returns the checkpoint with only the signature of this signer.
    fn only(&self, checkpoint: &UnverifiedCheckpoint) -> Result<UnverifiedCheckpoint, NoteError> {
        match self {
            Self::Log(key) => checkpoint.only(key),
            Self::Witness(key) => checkpoint.only(key),
        }
    }

    fn verify(&self, checkpoint: &UnverifiedCheckpoint) -> Result<(), ForkError> {
        match self {
            Self::Log(key) => checkpoint.clone().verify(key).map(|_| ())?,
            Self::Witness(key) => cosignature::verify(checkpoint.note(), key).map(|_| ())?,
        }
        Ok(())
    }
}

/// Writes the verifier key.
impl fmt::Display for Signer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log(key) => key.fmt(f),
            Self::Witness(key) => key.fmt(f),
        }
    }
}

impl FromStr for Signer {
    type Err = NoteError;

    fn from_str(text: &str) -> Result<Self, NoteError> {
        let log = text.parse().map(Self::Log);
        log.or_else(|_| text.parse().map(Self::Witness))
    }
}

/// Two contradictory statements.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// Two different entries with the same tenant, epoch and index.
    Entries(Box<[UnverifiedEntry; 2]>),
    /// Two checkpoints with the same size and different roots.
    Roots([UnverifiedCheckpoint; 2]),
    /// A checkpoint, and a larger one whose tree does not begin with the tree of the first.
    Growth {
        /// Both checkpoints, the smaller one first.
        checkpoints: [UnverifiedCheckpoint; 2],
        /// Hashes of the beginning of the larger tree, from [`tree::prove_prefix`].
        hashes: Vec<Hash>,
    },
}

/// A fork proof that has not been verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnverifiedFork {
    /// Signers of the first and the second statement, which are nearly always the same.
    signers: [Signer; 2],
    evidence: Evidence,
}

impl UnverifiedFork {
    /// Returns the accused signers, for example to find the keys for verification.
    #[must_use]
    pub fn signers_unverified(&self) -> &[Signer; 2] {
        &self.signers
    }

    /// Returns the statements without verifying them.
    #[must_use]
    pub fn evidence_unverified(&self) -> &Evidence {
        &self.evidence
    }

    /// Verifies that the statements contradict each other, and that signers in `known` signed them.
    pub fn verify(self, known: &[Signer]) -> Result<Fork, ForkError> {
        if let Some(other) = self.signers.iter().find(|signer| !known.contains(signer)) {
            let key = other.to_string();
            return Err(ForkError::OtherSigner { key });
        }
        self.check()?;
        Ok(Fork(self))
    }

    fn check(&self) -> Result<(), ForkError> {
        if !self.signers[0].answers_for(&self.signers[1]) {
            return Err(ForkError::TwoSigners);
        }
        match &self.evidence {
            Evidence::Entries(entries) => self.check_entries(entries),
            Evidence::Roots(checkpoints) => {
                let [first, second] = self.check_checkpoints(checkpoints)?;
                if first.size() != second.size() {
                    return Err(ForkError::Unrelated);
                }
                contradict(first.root(), second.root())
            }
            Evidence::Growth {
                checkpoints,
                hashes,
            } => {
                let [smaller, larger] = self.check_checkpoints(checkpoints)?;
                let (seed, rest) = hashes.split_first().ok_or(TreeError::ProofLength {
                    expected: 1,
                    found: 0,
                })?;
                let (from, to) = (smaller.size(), larger.size());
                let (from_root, to_root) = tree::consistency_roots(from, to, seed, rest)?;
                if to_root != *larger.root() {
                    return Err(TreeError::OtherRoot { size: to }.into());
                }
                contradict(&from_root, smaller.root())
            }
        }
    }

    fn check_entries(&self, entries: &[UnverifiedEntry; 2]) -> Result<(), ForkError> {
        // Entries are signed by log keys, and each epoch has only one key. Both signers must therefore be the same
        // key.
        let [Signer::Log(key), other] = &self.signers else {
            return Err(ForkError::TwoSigners);
        };
        if *other != self.signers[0] {
            return Err(ForkError::TwoSigners);
        }
        let [first, second] = entries.each_ref().map(|entry| entry.fields_unverified());
        let place = |fields: &super::entry::EntryFields| (fields.tenant, fields.epoch, fields.seq);
        if place(first) != place(second) {
            return Err(ForkError::Unrelated);
        }
        // Signing the same content twice is no contradiction.
        contradict(first, second)?;
        for entry in entries {
            entry.clone().verify(key.public())?;
        }
        Ok(())
    }

    fn check_checkpoints<'a>(
        &self,
        checkpoints: &'a [UnverifiedCheckpoint; 2],
    ) -> Result<[&'a Checkpoint; 2], ForkError> {
        for (checkpoint, signer) in checkpoints.iter().zip(&self.signers) {
            signer.verify(checkpoint)?;
        }
        let [first, second] = checkpoints
            .each_ref()
            .map(|checkpoint| checkpoint.checkpoint_unverified());
        if first.origin() != second.origin() {
            return Err(ForkError::Unrelated);
        }
        Ok([first, second])
    }

    /// Converts the proof to its canonical form: the smaller statement first, and no signatures of others.
    fn canonical(mut self) -> Result<Self, ForkError> {
        let swap = match &mut self.evidence {
            Evidence::Entries(entries) => entries[0].bytes() > entries[1].bytes(),
            Evidence::Roots(checkpoints) | Evidence::Growth { checkpoints, .. } => {
                for (checkpoint, signer) in checkpoints.iter_mut().zip(&self.signers) {
                    *checkpoint = signer.only(checkpoint).map_err(CheckpointError::from)?;
                }
                let order = |checkpoint: &UnverifiedCheckpoint| {
                    let checkpoint = checkpoint.checkpoint_unverified();
                    (checkpoint.size(), *checkpoint.root())
                };
                order(&checkpoints[0]) > order(&checkpoints[1])
            }
        };
        if swap {
            self.signers.swap(0, 1);
            match &mut self.evidence {
                Evidence::Entries(entries) => entries.swap(0, 1),
                Evidence::Roots(checkpoints) | Evidence::Growth { checkpoints, .. } => {
                    checkpoints.swap(0, 1);
                }
            }
        }
        Ok(self)
    }
}

fn contradict<T: PartialEq>(first: T, second: T) -> Result<(), ForkError> {
    if first == second {
        Err(ForkError::NoFork)
    } else {
        Ok(())
    }
}

/// Meaning of a fork proof for a log with a known key history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blame {
    /// The log equivocated: its current key signed both statements.
    Log,
    /// A former key of the log is involved. The signer may be the log, or a thief who got the key later. Alone,
    /// this is no evidence against the log.
    FormerKey,
    /// The proof is about a witness.
    Witness,
    /// The proof is about another log, or a key that this log never had.
    Stranger,
}

/// A verified fork proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fork(UnverifiedFork);

impl Fork {
    /// Creates a proof from two statements and their signers.
    ///
    /// # Errors
    /// Fails if the statements are consistent, or if a signature is invalid.
    pub fn new(evidence: Evidence, signers: [Signer; 2]) -> Result<Self, ForkError> {
        let fork = UnverifiedFork { signers, evidence }.canonical()?;
        fork.check()?;
        Ok(Self(fork))
    }

    /// Returns the signers who contradicted themselves.
    #[must_use]
    pub fn signers(&self) -> &[Signer; 2] {
        &self.0.signers
    }

    #[must_use]
    pub fn evidence(&self) -> &Evidence {
        &self.0.evidence
    }

    /// Returns the name of the forked log. Entries do not contain this name, so it comes from the key then.
    #[must_use]
    pub fn origin(&self) -> &str {
        match (&self.0.evidence, &self.0.signers[0]) {
            (Evidence::Entries(_), Signer::Log(key)) => key.name(),
            (Evidence::Entries(_), Signer::Witness(key)) => key.name(),
            (Evidence::Roots(checkpoints) | Evidence::Growth { checkpoints, .. }, _) => {
                checkpoints[0].checkpoint_unverified().origin().as_str()
            }
        }
    }

    /// Returns the meaning of the proof for a log, according to its known keys.
    #[must_use]
    pub fn blame(&self, keys: &KeyHistory) -> Blame {
        let mut blame = Blame::Log;
        if let Evidence::Entries(entries) = &self.0.evidence
            && entries[0].fields_unverified().tenant != keys.tenant()
        {
            return Blame::Stranger;
        }
        for signer in &self.0.signers {
            let Signer::Log(key) = signer else {
                return Blame::Witness;
            };
            if key.name() != keys.origin().as_str() || !keys.has_used(key.public()) {
                return Blame::Stranger;
            }
            if key != keys.key() {
                blame = Blame::FormerKey;
            }
        }
        blame
    }
}

impl From<Fork> for UnverifiedFork {
    fn from(fork: Fork) -> Self {
        fork.0
    }
}
