//! Turns a second history into a proof.
//!
//! A key still answers for the log after its rotation: otherwise an operator could end each accusation with one command.

use protocol::{
    log::{
        checkpoint::SignedCheckpoint,
        fork::{Blame, Fork, UnverifiedFork},
        keys::KeyHistory,
    },
    note::VerifierKey,
};
use store::{
    Disk,
    log::{BUNDLE_WIDTH, LogReader},
};
use tlog::{
    comparison::{Comparison, Shown},
    excerpt::contradiction,
};

use super::{Replica, bare};
use crate::{DeliveryError, files, format::round::Part};

/// Maximum size of a proof in bytes, which has room for two of the largest entries.
const PROOF_SIZE_MAX: usize = 12 << 10;

/// File with a checkpoint that came without its entries. It is compared once the copy is as long.
const AHEAD: &str = "ahead";

/// Value of a proof. A copy keeps only one of each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Weight {
    /// A recovery has declared a signer stolen, and nobody vouches for the other branch, so the proof accuses nobody.
    StolenKey,
    /// The holders of one branch may not know the later key.
    TwoKeys,
    OneKey,
}

impl Replica {
    /// Returns the stored proof that the log has two histories.
    pub fn fork(&self) -> Result<Option<Fork>, DeliveryError> {
        Ok(self
            .best_proof()?
            .and_then(|(weight, fork)| (weight > Weight::StolenKey).then_some(fork)))
    }

    /// Returns true if the only second history has a key that the operator has declared stolen.
    pub fn is_disputed(&self) -> Result<bool, DeliveryError> {
        Ok(self.weight()? == Some(Weight::StolenKey))
    }

    /// Returns true if a proof is valid, and accuses the log itself.
    pub fn is_accused_by(&self, fork: UnverifiedFork) -> Result<bool, DeliveryError> {
        Ok(self
            .weigh(fork)?
            .is_some_and(|(weight, _)| weight > Weight::StolenKey))
    }

    pub(super) fn weight(&self) -> Result<Option<Weight>, DeliveryError> {
        Ok(self.best_proof()?.map(|(weight, _)| weight))
    }

    pub(super) fn best_proof(&self) -> Result<Option<(Weight, Fork)>, DeliveryError> {
        let mut valid = Vec::new();
        for (_, stored) in tlog::read_forks(&self.directory)? {
            valid.extend(self.weigh(stored)?);
        }
        Ok(valid.into_iter().max_by_key(|(weight, _)| *weight))
    }

    pub(super) fn take_forks(
        &self,
        log: &LogReader,
        keys: &KeyHistory,
        part: &Part,
    ) -> Result<(), DeliveryError> {
        if let Some(fork) = fork_of_entries(log, part)? {
            self.keep_proof(fork.into())?;
        }
        if let Some(Ok(fork)) = part
            .fork
            .as_ref()
            .map(|text| UnverifiedFork::parse(text.as_bytes()))
        {
            self.keep_proof(fork)?;
        }
        let file = self.directory.join(AHEAD);
        let signed = |note: &[u8]| self.signed_by_any(keys, note);
        let is_reached = |one: &SignedCheckpoint| one.checkpoint().size() <= log.head().size;
        let mut ahead = files::read(&file)?.and_then(|note| signed(&note));
        if let Some(reached) = ahead.take_if(|one| is_reached(one)) {
            self.compare(log, keys, reached)?;
            files::remove(&file)?;
        }
        let Some(shown) = signed(&part.checkpoint) else {
            return Ok(());
        };
        if is_reached(&shown) {
            self.compare(log, keys, shown)?;
        } else if part.entries.is_empty()
            && ahead.is_none_or(|old| shown.checkpoint().size() < old.checkpoint().size())
        {
            let _lock = self.lock()?;
            files::write(&file, shown.to_string().as_bytes())?;
        }
        Ok(())
    }

    /// Also accepts a key that this branch had replaced at that size.
    pub(super) fn signed_by_any(&self, keys: &KeyHistory, note: &[u8]) -> Option<SignedCheckpoint> {
        let checkpoint = self.checkpoint(note)?;
        bare(keys, &checkpoint).or_else(|| {
            let key = keys
                .keys()
                .find(|key| checkpoint.note().verify(key).is_ok())?;
            checkpoint.verify(key).ok()?.only(key).ok()
        })
    }

    /// Compares a checkpoint that is not longer than the copy.
    fn compare(
        &self,
        log: &LogReader,
        keys: &KeyHistory,
        shown: SignedCheckpoint,
    ) -> Result<(), DeliveryError> {
        let signer = keys.keys().find(|key| shown.note().verify(key).is_ok());
        let Some(signer) = signer.filter(|_| shown.checkpoint().size() > 0) else {
            return Ok(());
        };
        let shown = Shown {
            checkpoint: &shown,
            signer,
            tree: None,
            range: 0..0,
            entry: &|_| None,
        };
        match shown.compare(log)? {
            Comparison::Forked(fork) => self.keep_proof((*fork).into()),
            _ => Ok(()),
        }
    }

    fn keep_proof(&self, fork: UnverifiedFork) -> Result<(), DeliveryError> {
        let Some((weight, fork)) = self.weigh(fork)? else {
            return Ok(());
        };
        let _lock = self.lock()?;
        if Some(weight) > self.weight()? && fork.to_string().len() <= PROOF_SIZE_MAX {
            tlog::store_fork(&Disk::default(), &self.directory, &fork)
                .map_err(DeliveryError::io("keep a fork proof in", &self.directory))?;
        }
        Ok(())
    }

    /// Returns `None` unless the proof is valid, and keys of this log have signed both statements.
    fn weigh(&self, fork: UnverifiedFork) -> Result<Option<(Weight, Fork)>, DeliveryError> {
        let signers = fork.signers_unverified().clone();
        let (Some(log), Ok(fork)) = (self.reader()?, fork.verify(&signers)) else {
            return Ok(None);
        };
        let keys = tlog::key_history(&log)?;
        if !matches!(fork.blame(&keys), Blame::Log | Blame::FormerKey) {
            return Ok(None);
        }
        let is_recovery = |index: &u64| keys.keys().all(|key| key.public() != keys.key_at(*index));
        let marks = log.marks()?;
        // Each change of the key has a mark, so those before the last recovery count the keys that it has replaced.
        let stolen = marks
            .iter()
            .rfind(|index| is_recovery(index))
            .map_or(0, |last| {
                marks
                    .iter()
                    .filter(|index| (1..=*last).contains(*index))
                    .count()
            });
        let has_signed = |key: &VerifierKey| {
            signers
                .iter()
                .any(|signer| signer.public() == key.public().as_bytes())
        };
        let weight = if keys.keys().take(stolen).any(has_signed) && !self.is_upheld() {
            Weight::StolenKey
        } else if signers[0] == signers[1] {
            Weight::OneKey
        } else {
            Weight::TwoKeys
        };
        Ok(Some((weight, fork)))
    }
}

/// Returns the proof from the first entry of a part that differs.
fn fork_of_entries(log: &LogReader, part: &Part) -> Result<Option<Fork>, DeliveryError> {
    let size = log.head().size;
    let width = BUNDLE_WIDTH as usize;
    for (first, shown) in (part.first..size)
        .step_by(width)
        .zip(part.entries.chunks(width))
    {
        let known = log.entries(first..size.min(first + shown.len() as u64))?;
        if let Some(at) = known
            .iter()
            .zip(shown)
            .position(|(known, shown)| known != shown.as_slice())
        {
            return Ok(contradiction(log, first + at as u64, &shown[at])?);
        }
    }
    Ok(None)
}
