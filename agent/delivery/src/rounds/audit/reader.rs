//! Verifies the bundle of all tenants in one pass: first the log, and then the changes of its rounds.

use std::{
    collections::BTreeMap,
    io::{BufReader, Read},
    mem,
    sync::atomic::{AtomicBool, Ordering},
};

use protocol::{
    block::Block,
    car,
    log::{
        bundle::BundleError,
        chain::{Chain, read_all_ahead},
        checkpoint::{SignedCheckpoint, UnverifiedCheckpoint},
        fork::{Blame, Signer, UnverifiedFork},
        keys::{KeyHistory, Validity},
        policy::Policy,
        tree::TreeError,
    },
    note::VerifierKey,
};
use tlog::{BundleFileError, Cosignature, PartialTree, WitnessedTimes};

use super::{
    calendar::Witnesses,
    fetch,
    ledger::{Ledger, withheld},
    verdict::Audit,
    writer::no_rounds,
};
use crate::{
    DeliveryError,
    format::{
        audit::{Head, Section, Transcript},
        round::{CHANGES_SIZE_MAX, Round},
    },
    rounds::{Replica, reading},
};

/// Maximum number of entries, and of cosignatures.
const COUNT_MAX: usize = 1 << 24;
/// Number of bytes of entries whose signatures all cores verify together.
const BATCH_SIZE: usize = 1 << 20;
const MALFORMED: DeliveryError = DeliveryError::FalseBundle("a malformed or misplaced block");

/// Bundle whose log is verified, but not yet the rest.
pub struct BundleReader<R> {
    /// Root block. Only [`Self::audit`] verifies the name and the policy in it.
    pub head: Head,
    pub checkpoint: SignedCheckpoint,
    /// Key that signed the checkpoint.
    pub vkey: VerifierKey,
    pub keys: KeyHistory,
    pub tree: PartialTree,
    /// Copy of the log whose leaves [`Self::audit`] uses for the skipped rounds that the bundle lacks.
    pub held: Option<Replica>,
    rounds: Vec<Round>,
    input: Input<R>,
}

struct Input<R> {
    car: car::Reader<BufReader<R>>,
    transcript: Transcript,
}

/// Returns true if a file begins like a bundle of all tenants.
pub fn is_bundle(file: impl Read) -> bool {
    Input::begin(file).is_ok()
}

/// Iterates over the blocks after the root, which begin with the entries. Verifies no signature.
pub fn entries(
    file: impl Read,
) -> Result<impl Iterator<Item = Result<Block, BundleFileError>>, BundleFileError> {
    Ok(Input::begin(file)?
        .0
        .car
        .map(|block| block.map_err(BundleFileError::Car)))
}

impl<R: Read> BundleReader<R> {
    /// Verifies each entry and the checkpoint. `trusted` must be a present or former key of the log.
    pub fn open(file: R, trusted: Option<&VerifierKey>) -> Result<Self, BundleFileError> {
        let (mut input, head) = Input::begin(file)?;
        let note = UnverifiedCheckpoint::parse(head.checkpoint.as_bytes())
            .map_err(BundleError::Checkpoint)?;
        let stated = note.checkpoint_unverified();
        let origin = stated.origin().to_string();
        if let Some(other) = trusted.filter(|key| key.name() != origin) {
            return Err(BundleError::OtherLog {
                expected: other.name().to_owned(),
                found: origin,
            }
            .into());
        }
        let size = stated.size();
        if size > COUNT_MAX as u64 {
            return Err(BundleError::TooLong { what: "range" }.into());
        }
        let (keys, tree, rounds) = input.read_log(size)?;
        let (vkey, checkpoint) = keys.verify(&note).map_err(BundleError::Checkpoint)?;
        if trusted.is_some_and(|trusted| keys.keys().all(|key| key != trusted)) {
            return Err(BundleError::OtherKey { origin }.into());
        }
        if tree.root(size) != Some(*stated.root()) {
            return Err(BundleError::Range {
                first: 0,
                last: size - 1,
                reason: TreeError::OtherRoot { size },
            }
            .into());
        }
        Ok(Self {
            head,
            checkpoint,
            vkey: vkey.clone(),
            keys,
            tree,
            held: None,
            rounds,
            input,
        })
    }

    /// Returns true if the bundle has a proof that its log is forked.
    pub fn proves_fork(&self) -> Result<bool, BundleError> {
        let signers = Vec::from_iter(self.keys.keys().cloned().map(Signer::Log));
        for text in &self.head.forks {
            let fork = UnverifiedFork::parse(text.as_bytes())?.verify(&signers)?;
            // A key still answers for the log after its rotation, but not after a recovery.
            let rotations = (self.keys.epoch() - self.keys.recovery_epoch()) as usize;
            let answers = |signer| {
                signers
                    .iter()
                    .rev()
                    .take(rotations + 1)
                    .any(|one| one == signer)
            };
            if matches!(fork.blame(&self.keys), Blame::Log | Blame::FormerKey)
                && fork.signers().iter().all(answers)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Verifies the rest of the file. `trusted` has the witnesses whose times count.
    pub fn audit(
        &mut self,
        trusted: Option<&Policy>,
        stop: &AtomicBool,
    ) -> Result<Audit, DeliveryError> {
        let mut rounds = mem::take(&mut self.rounds);
        let revoked = Vec::from_iter(
            rounds.extract_if(.., |round| self.keys.validity(round.seq) != Validity::Valid),
        );
        if rounds.is_empty() {
            return Err(no_rounds());
        }
        let mut section = self.input.section()?;
        let mut cosignatures = Vec::new();
        while let Some(Section::Cosignatures(some)) = section {
            for text in some {
                let parsed = Cosignature::parse(&text).filter(|_| cosignatures.len() < COUNT_MAX);
                cosignatures.push(parsed.ok_or(MALFORMED)?);
            }
            section = self.input.section()?;
        }
        let mut ledger = Ledger::default();
        let skipped = reading::skipped(&rounds);
        let read = |wanted: &Round| {
            if stop.load(Ordering::Relaxed) {
                return Err(DeliveryError::Interrupted);
            }
            if !matches!(section, Some(Section::Changes { round, .. }) if round == wanted.seq) {
                let held = self.held.as_ref().filter(|_| skipped.contains(&wanted.seq));
                return Ok(held.and_then(|copy| fetch::kept(copy, wanted).ok()?));
            }
            let changes = self.input.changes(wanted, section.take())?;
            section = self.input.section()?;
            Ok(Some(changes))
        };
        if let Some(round) = ledger.advance(&rounds, read)? {
            return Err(withheld(round));
        }
        let mut names = BTreeMap::new();
        while let Some(Section::Names(some)) = section {
            names.extend(
                some.into_iter()
                    .filter(|(label, _)| ledger.tenants.contains_key(label)),
            );
            section = self.input.section()?;
        }
        let message = self.input.transcript.message();
        if !matches!(section, Some(Section::Signature(signature)) if self.keys.key().public().has_signed(&message, &signature))
        {
            return Err(DeliveryError::FalseBundle("no valid signature at its end"));
        }
        if self.input.section()?.is_some() {
            return Err(MALFORMED);
        }
        let stated = self
            .head
            .policy
            .as_ref()
            .and_then(|text| Policy::parse(text.as_bytes()).ok());
        let witnesses =
            Witnesses::policy(trusted, stated.as_ref()).map(|(policy, are_trusted)| Witnesses {
                times: WitnessedTimes::verify(policy, self.keys.origin(), &cosignatures, |size| {
                    self.tree.root(size)
                }),
                are_trusted,
            });
        let mut audit = Audit::new(ledger, &rounds, &revoked, witnesses.as_ref());
        audit.names = names;
        Ok(audit)
    }
}

impl<R: Read> Input<R> {
    fn begin(file: R) -> Result<(Self, Head), BundleFileError> {
        let mut car = car::Reader::new(BufReader::new(file))?;
        let root = car
            .next_block()?
            .filter(|block| car.roots() == [*block.cid()])
            .ok_or(BundleError::Malformed)?;
        let head = Head::parse(root.bytes()).ok_or(BundleError::Malformed)?;
        let mut transcript = Transcript::default();
        transcript.add(root.cid());
        Ok((Self { car, transcript }, head))
    }

    fn read_log(
        &mut self,
        size: u64,
    ) -> Result<(KeyHistory, PartialTree, Vec<Round>), BundleFileError> {
        let mut chain: Option<Chain> = None;
        let mut tree = PartialTree::default();
        let mut rounds = Vec::new();
        let mut number = 0;
        while number < size {
            let key = chain.as_ref().map(|chain| *chain.keys().key().public());
            for entry in read_all_ahead(&self.batch(number, size)?, key) {
                number += 1;
                let entry = entry.map_err(|reason| BundleFileError::Entry { number, reason })?;
                let entry = if let Some(chain) = &mut chain {
                    chain.push(entry).map_err(BundleError::Chain)?
                } else {
                    let (begun, genesis) = Chain::begin(entry).map_err(BundleError::Chain)?;
                    chain = Some(begun);
                    genesis
                };
                tree.push(entry.leaf_hash())
                    .expect("the size is within its limit");
                rounds.extend(Round::of(entry.fields()));
            }
        }
        Ok((
            chain.ok_or(BundleError::Malformed)?.keys().clone(),
            tree,
            rounds,
        ))
    }

    fn batch(&mut self, first: u64, size: u64) -> Result<Vec<Vec<u8>>, BundleFileError> {
        let end = self.car.offset() + BATCH_SIZE as u64;
        let mut entries = Vec::new();
        for found in first..size {
            let block = self.car.next_block()?.ok_or(BundleError::Count {
                expected: size,
                found,
            })?;
            self.transcript.add(block.cid());
            entries.push(block.into_bytes());
            if self.car.offset() >= end {
                break;
            }
        }
        Ok(entries)
    }

    fn section(&mut self) -> Result<Option<Section>, DeliveryError> {
        let Some(block) = self.car.next_block().map_err(BundleFileError::Car)? else {
            return Ok(None);
        };
        let section = Section::parse(block.bytes()).ok_or(MALFORMED)?;
        if !matches!(section, Section::Signature(_)) {
            self.transcript.add(block.cid());
        }
        Ok(Some(section))
    }

    /// Joins the parts of the changes of a round, which begin with `section`.
    fn changes(
        &mut self,
        wanted: &Round,
        mut section: Option<Section>,
    ) -> Result<Vec<u8>, DeliveryError> {
        let mut changes = Vec::new();
        while let Some(Section::Changes { round, part, last }) = section
            && round == wanted.seq
            && changes.len() + part.len() <= CHANGES_SIZE_MAX
        {
            changes.extend_from_slice(&part);
            if last {
                return Ok(changes);
            }
            section = self.section()?;
        }
        Err(withheld(wanted))
    }
}
