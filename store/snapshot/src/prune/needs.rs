//! Decides which blocks to keep.

use std::{collections::BTreeSet, mem};

use cid::Cid;
use store::{Cursor, DigestSet, Store, StoredBlock, UsesReader};

use super::{
    OtherRoots, PruneError, fingerprints,
    leftovers::{Leftovers, LeftoversPass},
    reachable::Reachable,
};
use crate::catalog;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Keep,
    /// No snapshot contains the block, but a running command uses it.
    InUse,
    /// Nothing needs the block, but an interrupted command may continue with it.
    Leftover,
    Remove,
}

/// Blocks that are needed, as far as they are known.
pub(super) struct Needs<'a> {
    store: &'a Store,
    other_roots: OtherRoots<'a>,
    /// Snapshots that count as forgotten, for a dry run.
    forgetting: &'a BTreeSet<Cid>,
    reachable: Reachable<'a>,
    in_use: Reachable<'a>,
    uses: UsesReader,
    /// Value of [`Store::generation`] when this was last brought up to date.
    generation: u64,
    needed: DigestSet,
    /// Segments that no snapshot needed at the first look, sorted.
    pub(super) unneeded_segments: Vec<[u8; 32]>,
    leftovers: Leftovers,
    removes_leftovers: bool,
    pass: Option<Pass>,
}

/// Cursors of one pass over all blocks.
struct Pass {
    needed: Cursor,
    /// Blocks that were found since the first look.
    added: Cursor,
    in_use: Cursor,
    leftovers: LeftoversPass,
}

impl<'a> Needs<'a> {
    pub(super) fn find(
        store: &'a Store,
        other_roots: OtherRoots<'a>,
        forgetting: &'a BTreeSet<Cid>,
        removes_leftovers: bool,
    ) -> Result<Self, PruneError> {
        let mut needs = Self {
            store,
            other_roots,
            forgetting,
            reachable: Reachable::new(store),
            in_use: Reachable::new(store),
            uses: UsesReader::default(),
            generation: store.generation(),
            needed: DigestSet::default(),
            unneeded_segments: Vec::new(),
            leftovers: Leftovers::default(),
            removes_leftovers,
            pass: None,
        };
        needs.look()?;
        needs.needed = mem::take(&mut needs.reachable.blocks);
        // Without its fingerprints, the data of an interrupted export is still used again.
        let others = fingerprints::keep(
            store,
            &mut needs.needed,
            &mut needs.reachable.blocks,
            &mut needs.unneeded_segments,
        )?;
        needs.leftovers = Leftovers::find(store, forgetting, others)?;
        Ok(needs)
    }

    /// Adds everything that is needed since the last call.
    fn look(&mut self) -> Result<(), PruneError> {
        // Read the uses first: a command lists its snapshot before it stops using the blocks.
        self.look_at_uses()?;
        for root in (self.other_roots)(self.store)? {
            // Parts of these may be missing, for example after pulling a single stream.
            self.reachable.add(&root)?;
        }
        let is_forgotten = |root: &Cid| self.forgetting.contains(root);
        for root in catalog::kept(self.store)? {
            if !is_forgotten(&root) {
                self.reachable.add(&root)?;
            }
        }
        for (root, _) in catalog::snapshots(self.store)? {
            if is_forgotten(&root) {
                continue;
            }
            if let Some(cid) = self.reachable.add(&root)? {
                return Err(PruneError::Incomplete { root, cid });
            }
        }
        Ok(())
    }

    /// Looks for what other processes have begun to need. The caller must keep the turn.
    pub(super) fn refresh(&mut self) -> Result<(), PruneError> {
        let generation = self.store.generation();
        let is_new = match generation == self.generation {
            // Other processes cannot have written, but may read more.
            true => self.look_at_uses()?,
            false => {
                self.look()?;
                true
            }
        };
        self.generation = generation;
        if let Some(pass) = self.pass.as_mut().filter(|_| is_new) {
            let begin = |set: &mut DigestSet| set.cursor().map_err(PruneError::Temporary);
            pass.added = begin(&mut self.reachable.blocks)?;
            pass.in_use = begin(&mut self.in_use.blocks)?;
        }
        Ok(())
    }

    /// Adds what other processes use since the last call. Returns false if there is nothing new.
    fn look_at_uses(&mut self) -> Result<bool, PruneError> {
        let in_use = self.store.in_use_elsewhere(&mut self.uses)?;
        for digest in &in_use.blocks {
            let inserted = self.in_use.blocks.insert(*digest);
            inserted.map_err(PruneError::Temporary)?;
        }
        for root in &in_use.snapshots {
            self.in_use.add(root)?;
        }
        Ok(!(in_use.blocks.is_empty() && in_use.snapshots.is_empty()))
    }

    /// Begins a pass, in which [`Needs::fate`] is called for blocks in ascending order.
    pub(super) fn begin_pass(&mut self) -> Result<(), PruneError> {
        let begin = |set: &mut DigestSet| set.cursor().map_err(PruneError::Temporary);
        self.pass = Some(Pass {
            needed: begin(&mut self.needed)?,
            added: begin(&mut self.reachable.blocks)?,
            in_use: begin(&mut self.in_use.blocks)?,
            leftovers: self.leftovers.begin_pass()?,
        });
        Ok(())
    }

    pub(super) fn fate(&mut self, block: &StoredBlock) -> Result<Fate, PruneError> {
        // Snapshots contain no blocks with another hash function, so nothing is known about them.
        let (Some(digest), Some(pass)) = (block.digest(), &mut self.pass) else {
            return Ok(Fate::Keep);
        };
        let is_in = |cursor: &mut Cursor| cursor.contains(&digest).map_err(PruneError::Temporary);
        if is_in(&mut pass.needed)? | is_in(&mut pass.added)? {
            return Ok(Fate::Keep);
        }
        if is_in(&mut pass.in_use)? {
            return Ok(Fate::InUse);
        }
        let is_leftover = !self.removes_leftovers && pass.leftovers.contains(block, &digest)?;
        Ok(match is_leftover {
            true => Fate::Leftover,
            false => Fate::Remove,
        })
    }

    /// Stages the removal of marks that no other prune needs.
    pub(super) fn clear_marks(&self) -> Result<(), PruneError> {
        self.leftovers.clear_marks(self.store)
    }
}
