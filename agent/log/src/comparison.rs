//! Compares a verified file of a log with the copy in a home, and proves a contradiction.

use std::ops::Range;

use protocol::{
    log::{
        checkpoint::SignedCheckpoint,
        fork::{Blame, Evidence, Fork, Signer},
        keys::KeyHistory,
        tree::{leaf_hash, prove_prefix},
    },
    note::VerifierKey,
};
use store::log::LogReader;

use super::{
    LogError, PartialTree,
    excerpt::{contains, contradiction},
    state::{key_history, verified_checkpoint},
};

/// Verified content of a bundle, a proof or a checkpoint.
pub struct Shown<'a> {
    pub checkpoint: &'a SignedCheckpoint,
    /// Key that signed the checkpoint.
    pub signer: &'a VerifierKey,
    /// `None` unless the file is a bundle, which also proves that the signer is a key of the log.
    pub tree: Option<&'a PartialTree>,
    /// Indices of the entries in the file.
    pub range: Range<u64>,
    /// Reads one of these entries.
    pub entry: &'a dyn Fn(u64) -> Option<Vec<u8>>,
}

#[derive(Clone, Debug)]
pub enum Comparison {
    /// The log of the file is that of the home, or continues it.
    Current,
    /// The log of the home continues that of the file.
    Older,
    /// The file lacks the entries or keys that could connect the two.
    Unconnected,
    Forked(Box<Fork>),
}

impl Shown<'_> {
    pub fn compare(&self, log: &LogReader) -> Result<Comparison, LogError> {
        let keys = key_history(log)?;
        // Anybody can sign under the name of a log.
        if self.tree.is_none() && keys.keys().all(|key| key != self.signer) {
            return Ok(Comparison::Unconnected);
        }
        let head = log.head();
        let shown = self.checkpoint.checkpoint();
        if contains(log, shown.size(), shown.root())? {
            return Ok(if shown.size() < head.size {
                Comparison::Older
            } else {
                Comparison::Current
            });
        }
        if self.tree.and_then(|tree| tree.root(head.size)) == Some(head.root) {
            return Ok(Comparison::Current);
        }
        let forks = [
            self.fork_of_entries(log)?,
            self.fork_of_checkpoints(log, &keys)?,
        ];
        let best = forks
            .into_iter()
            .flatten()
            .min_by_key(|fork| fork.blame(&keys) != Blame::Log);
        Ok(best.map_or(Comparison::Unconnected, |fork| {
            Comparison::Forked(Box::new(fork))
        }))
    }

    /// Uses the first entry that differs, because the two histories can have other keys after it.
    fn fork_of_entries(&self, log: &LogReader) -> Result<Option<Fork>, LogError> {
        let end = self.range.end.min(log.head().size);
        let mut open = self.range.start..end;
        while let Some(tree) = self.tree.filter(|_| !open.is_empty()) {
            let middle = open.start.midpoint(open.end);
            if tree.node(0, middle).ok() == Some(leaf_hash(&log.entry(middle)?)) {
                open.start = middle + 1;
            } else {
                open.end = middle;
            }
        }
        let other = Some(open.start)
            .filter(|index| *index < end)
            .and_then(self.entry);
        other.map_or(Ok(None), |other| contradiction(log, open.start, &other))
    }

    fn fork_of_checkpoints(
        &self,
        log: &LogReader,
        keys: &KeyHistory,
    ) -> Result<Option<Fork>, LogError> {
        let checkpoints = [
            verified_checkpoint(log, keys)?.into(),
            self.checkpoint.clone().into(),
        ];
        let signers =
            [keys.verify(&checkpoints[0])?.0, self.signer].map(|key| Signer::Log(key.clone()));
        let held = log.head().size;
        let shown = self.checkpoint.checkpoint().size();
        if held == shown {
            return Ok(Fork::new(Evidence::Roots(checkpoints), signers).ok());
        }
        let hashes = if shown < held {
            Some(prove_prefix(shown, held, |level, index| {
                log.node(level, index)
            })?)
        } else {
            self.tree.and_then(|tree| {
                prove_prefix(held, shown, |level, index| tree.node(level, index)).ok()
            })
        };
        Ok(hashes.and_then(|hashes| {
            Fork::new(
                Evidence::Growth {
                    checkpoints,
                    hashes,
                },
                signers,
            )
            .ok()
        }))
    }
}
