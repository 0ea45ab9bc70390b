//! Tells blocks of interrupted exports and pulls from those of forgotten snapshots.

use std::{cmp::Reverse, collections::BTreeSet, io, mem};

use cid::Cid;
use store::{Cursor, DigestSet, ShortDigest, Store, StoredBlock};

use super::{LEFTOVER_HOURS, PruneError, reachable::Reachable};
use crate::{catalog, clock};

/// Blocks with a later time than now, by more than these hours, come from a time when the clock was wrong.
const CLOCK_SKEW_HOURS: u32 = 24;

/// Blocks that nothing needs, but with which an interrupted command may continue.
#[derive(Default)]
pub(super) struct Leftovers {
    /// Blocks of interrupted pulls, including those that were stored before the pull.
    unfinished: DigestSet,
    expired_pulls: Vec<Cid>,
    /// Blocks below forgotten roots, in the form of [`with_hour`] with the time when the root was forgotten.
    forgotten: DigestSet,
    forgotten_roots: Vec<Cid>,
    hour: u32,
}

/// Cursors of one pass over all blocks.
pub(super) struct LeftoversPass {
    unfinished: Cursor,
    forgotten: Cursor,
    hour: u32,
}

impl Leftovers {
    /// Reads the marks of pulls and forgotten snapshots. Those in `forgetting` count as forgotten now, and so do the blocks
    /// in `unneeded`.
    pub(super) fn find(
        store: &Store,
        forgetting: &BTreeSet<Cid>,
        unneeded: DigestSet,
    ) -> Result<Self, PruneError> {
        let mut found = Self {
            unfinished: DigestSet::default(),
            expired_pulls: Vec::new(),
            forgotten: DigestSet::default(),
            forgotten_roots: Vec::new(),
            hour: clock::now_hour(),
        };
        found
            .add_forgotten(unneeded, found.hour)
            .map_err(PruneError::Temporary)?;
        found.find_unfinished(store, forgetting)?;
        found.find_forgotten(store, forgetting)?;
        Ok(found)
    }

    fn find_unfinished(
        &mut self,
        store: &Store,
        forgetting: &BTreeSet<Cid>,
    ) -> Result<(), PruneError> {
        let mut unfinished = Reachable::new(store);
        for (root, hour) in catalog::unfinished_pulls(store)? {
            if !is_recent(hour, self.hour) {
                self.expired_pulls.push(root);
            } else if !forgetting.contains(&root) {
                unfinished.add(&root)?;
            }
        }
        self.unfinished = unfinished.blocks;
        Ok(())
    }

    fn find_forgotten(
        &mut self,
        store: &Store,
        forgetting: &BTreeSet<Cid>,
    ) -> Result<(), PruneError> {
        let mut roots = catalog::forgotten(store)?;
        roots.extend(forgetting.iter().map(|root| (*root, self.hour)));
        // The latest first, because each directory is read once.
        roots.sort_by_key(|(_, hour)| Reverse(*hour));
        let mut forgotten = Reachable::new(store);
        for (root, hour) in roots {
            // Some of it may have been deleted by an interrupted prune.
            forgotten.add(&root)?;
            self.add_forgotten(mem::take(&mut forgotten.blocks), hour)
                .map_err(PruneError::Temporary)?;
            self.forgotten_roots.push(root);
        }
        Ok(())
    }

    fn add_forgotten(&mut self, mut blocks: DigestSet, hour: u32) -> io::Result<()> {
        let mut blocks = blocks.cursor()?;
        while let Some(digest) = blocks.next_up_to(&[u8::MAX; 16])? {
            self.forgotten.insert(with_hour(digest, hour))?;
        }
        Ok(())
    }

    /// Begins a pass, in which [`LeftoversPass::contains`] is called for blocks in ascending order.
    pub(super) fn begin_pass(&mut self) -> Result<LeftoversPass, PruneError> {
        let begin = |set: &mut DigestSet| set.cursor().map_err(PruneError::Temporary);
        Ok(LeftoversPass {
            unfinished: begin(&mut self.unfinished)?,
            forgotten: begin(&mut self.forgotten)?,
            hour: self.hour,
        })
    }

    /// Stages the removal of marks that no other prune needs.
    pub(super) fn clear_marks(&self, store: &Store) -> Result<(), PruneError> {
        for root in &self.forgotten_roots {
            // A running command can still use the snapshot. Then the next prune deletes it.
            if store.block_len(root)?.is_none() {
                catalog::clear_forgotten(store, root)?;
            }
        }
        for root in &self.expired_pulls {
            catalog::finish_pull(store, root)?;
        }
        Ok(())
    }
}

impl LeftoversPass {
    /// Returns true if an interrupted command may continue with a block that nothing needs.
    pub(super) fn contains(
        &mut self,
        block: &StoredBlock,
        digest: &ShortDigest,
    ) -> Result<bool, PruneError> {
        let is_unfinished = self.unfinished.contains(digest);
        if is_unfinished.map_err(PruneError::Temporary)? {
            return Ok(true);
        }
        // A block that was stored after its root was forgotten is part of a new pull.
        let is_forgotten = self
            .forgotten
            .skip_before(&with_hour(*digest, block.hour()))
            .and_then(|()| self.forgotten.next_up_to(&with_hour(*digest, u32::MAX)))
            .map_err(PruneError::Temporary)?
            .is_some();
        Ok(!is_forgotten && is_recent(block.hour(), self.hour))
    }
}

/// Returns true if what was stored or began at `hour` can belong to an interrupted command.
fn is_recent(hour: u32, now: u32) -> bool {
    hour.saturating_add(LEFTOVER_HOURS) > now && hour <= now.saturating_add(CLOCK_SKEW_HOURS)
}

/// Replaces the end of a digest with a time. The rest is enough to tell blocks apart.
fn with_hour(mut digest: ShortDigest, hour: u32) -> ShortDigest {
    digest[12..].copy_from_slice(&hour.to_be_bytes());
    digest
}
