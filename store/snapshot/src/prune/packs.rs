//! Chooses packs with unused bytes, and deletes them after moving their blocks.

use std::collections::{BTreeMap, BTreeSet};

use store::{Cursor, DigestSet, PackedBlock, Store, StoreError};

use super::{PruneError, Pruned, damaged::DamagedBlock, stop_if_asked};
use crate::progress::Progress;

/// Maximum number of bytes to move before the space that they took is freed. Other processes can write in between.
const STEP_SIZE_MAX: u64 = 32 << 20;
/// Maximum number of blocks to move at once.
const STEP_BLOCKS_MAX: usize = 8 << 10;

/// Size of a pack, and of the blocks that are still in it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Usage {
    /// Size of the file in bytes.
    pub(super) file: u64,
    /// Size of its blocks in bytes, as they take space in the file.
    pub(super) used: u64,
    /// Offset in bytes after the last block; 0 if there is no block.
    pub(super) end: u64,
}

impl Usage {
    pub(super) fn unused(&self) -> u64 {
        self.file.saturating_sub(self.used + HEADER_SIZE)
    }
}

/// Size in bytes of the header of each pack.
const HEADER_SIZE: u64 = 18;

/// Returns the usage of all packs. Counts only the blocks for which `is_used` returns true.
pub(super) fn usage<E: From<StoreError>>(
    store: &Store,
    mut is_used: impl FnMut(&store::StoredBlock) -> Result<bool, E>,
) -> Result<BTreeMap<u32, Usage>, E> {
    let sizes = store.pack_sizes()?.into_iter();
    let mut packs: BTreeMap<u32, Usage> = sizes
        .map(|(pack, file)| {
            (
                pack,
                Usage {
                    file,
                    ..Usage::default()
                },
            )
        })
        .collect();
    let mut after = None;
    loop {
        let page = store.stored_blocks(after.as_ref())?;
        for block in &page {
            if is_used(block)? {
                let usage = packs.entry(block.pack()).or_default();
                usage.used += block.size_in_pack();
                usage.end = usage.end.max(block.packed().end());
            }
        }
        match page.into_iter().next_back() {
            Some(last) => after = Some(last),
            None => return Ok(packs),
        }
    }
}

/// Returns the packs to replace, so that at most `max_unused` of all packs is unused, as a share from 0 to 1.
///
/// Packs without blocks are always among them. Of the others, those with the largest unused share come first, because
/// they free the most space for the bytes that must be copied.
pub(super) fn choose(packs: &BTreeMap<u32, Usage>, max_unused: f64) -> BTreeSet<u32> {
    let mut chosen = BTreeSet::new();
    let mut partly = Vec::new();
    let (mut unused, mut used) = (0, 0);
    for (&number, usage) in packs {
        match (usage.used, usage.unused()) {
            (_, 0) => {}
            (0, _) => drop(chosen.insert(number)),
            (_, free) => {
                unused += free;
                partly.push((free as f64 / usage.file as f64, number, free));
            }
        }
        used += usage.used;
    }
    partly.sort_by(|a, b| b.0.total_cmp(&a.0));
    for (_, number, free) in partly {
        if unused as f64 <= max_unused * (used + unused) as f64 {
            break;
        }
        unused -= free;
        chosen.insert(number);
    }
    chosen
}

/// Deletes packs without blocks and shortens others, and then moves the blocks of those with too many unused bytes.
///
/// In this order, and in small steps, a prune also works on a disk that is almost full.
pub(super) fn replace(
    store: &Store,
    max_unused: f64,
    pruned: &mut Pruned,
    progress: &Progress,
) -> Result<(), PruneError> {
    let usage = usage(store, |_| Ok::<bool, PruneError>(true))?;
    let mut chosen = choose(&usage, max_unused);
    pruned.tolerated = unused_in_others(&usage, &chosen);
    pruned.unused = pruned.tolerated;
    let Some(last) = chosen.last() else {
        return Ok(());
    };
    // From now on, no process adds blocks to the chosen packs. If a writer was killed, its packs are gone, and their
    // numbers can be in use again.
    let current = store.begin_pack(*last)?;
    chosen.retain(|pack| *pack < current);
    let mut blocks = DigestSet::default();
    let mut empty = chosen.clone();
    let usage = self::usage(store, |block| {
        if chosen.contains(&block.pack()) {
            empty.remove(&block.pack());
            let inserted = blocks.insert(block.packed().to_bytes());
            inserted.map_err(PruneError::Temporary)?;
        }
        Ok::<bool, PruneError>(true)
    })?;
    // Another prune may have deleted some.
    chosen.retain(|pack| usage.contains_key(pack));
    empty.retain(|pack| usage.contains_key(pack));
    store.delete_packs(&empty)?;
    pruned.freed += empty.iter().map(|pack| usage[pack].file).sum::<u64>();
    for pack in chosen.difference(&empty) {
        store.shorten_pack(*pack, usage[pack].end)?;
    }
    let mut blocks = LastBlocksFirst::new(blocks)?;
    for pack in chosen.difference(&empty) {
        let freed = Freed::by_moving(store, *pack, usage[pack].end, &mut blocks, progress)?;
        pruned.add(store, &usage[pack], &freed);
    }
    Ok(())
}

/// Computes what [`replace`] would do. `blocks` contains the blocks of all packs that would be kept.
pub(super) fn dry_run(
    store: &Store,
    usage: &BTreeMap<u32, Usage>,
    blocks: DigestSet,
    max_unused: f64,
    pruned: &mut Pruned,
    progress: &Progress,
) -> Result<(), PruneError> {
    let chosen = choose(usage, max_unused);
    pruned.tolerated = unused_in_others(usage, &chosen);
    pruned.unused = pruned.tolerated;
    let ends = chosen.iter().map(|pack| &usage[pack]);
    let mut freed_before: u64 = ends.map(|usage| usage.file.saturating_sub(usage.end)).sum();
    let mut blocks = LastBlocksFirst::new(blocks)?;
    for pack in &chosen {
        let mut freed = Freed::default();
        let mut end = usage[pack].end;
        while let Some(block) = blocks.next_in(*pack)? {
            stop_if_asked(progress)?;
            freed_before += end.saturating_sub(block.end());
            end = block.end() - block.size_in_pack();
            if store.space_to_copy(freed_before) < block.size_in_pack() {
                freed.lacks_space = true;
                freed.rest = block.end();
                break;
            }
            if !store.is_undamaged(&block)? {
                freed.damaged = Some(block);
                freed.rest = block.end();
                break;
            }
            freed.copied += block.size_in_pack();
        }
        pruned.add(store, &usage[pack], &freed);
    }
    Ok(())
}

fn unused_in_others(usage: &BTreeMap<u32, Usage>, chosen: &BTreeSet<u32>) -> u64 {
    let others = usage.iter().filter(|(pack, _)| !chosen.contains(*pack));
    others.map(|(_, usage)| usage.unused()).sum()
}

/// Result of replacing one pack.
#[derive(Clone, Copy, Debug, Default)]
struct Freed {
    /// Number of bytes that were copied to other packs.
    copied: u64,
    /// Size in bytes of the part that stays; 0 if the pack was deleted.
    rest: u64,
    /// Block that keeps the rest from being freed.
    damaged: Option<PackedBlock>,
    lacks_space: bool,
}

impl Freed {
    /// Moves the blocks of a pack of `size` bytes, as far as they are undamaged and the disk has space.
    fn by_moving(
        store: &Store,
        pack: u32,
        size: u64,
        blocks: &mut LastBlocksFirst,
        progress: &Progress,
    ) -> Result<Self, PruneError> {
        let mut freed = Self {
            rest: size,
            ..Self::default()
        };
        loop {
            stop_if_asked(progress)?;
            let turn = store.keep_turn()?;
            let step = blocks.step(pack, store.space_to_copy(0).min(STEP_SIZE_MAX))?;
            if step.is_empty() {
                freed.lacks_space = true;
                return Ok(freed);
            }
            let before = blocks.peek_in(pack)?;
            let moved = store.move_blocks(pack, &step, before.as_ref())?;
            drop(turn);
            // Let other processes write.
            store.commit()?;
            freed.copied += moved.copied;
            freed.rest = moved.pack_len;
            if moved.is_damaged {
                let damaged = step.iter().find(|block| block.end() == moved.pack_len);
                freed.damaged = damaged.copied();
            }
            if before.is_none() || moved.is_damaged {
                return Ok(freed);
            }
        }
    }
}

impl Pruned {
    fn add(&mut self, store: &Store, usage: &Usage, freed: &Freed) {
        // A pack in a bucket cannot be shortened.
        let rest = if store.is_shared() && freed.rest > 0 {
            usage.file
        } else {
            freed.rest
        };
        let bytes = usage.file.saturating_sub(rest + freed.copied);
        self.freed += bytes;
        let left = match freed.rest {
            0 => 0,
            _ => usage.unused().saturating_sub(bytes),
        };
        self.unused += left;
        if let Some(block) = freed.damaged.filter(|_| left > 0) {
            self.damaged.push(DamagedBlock {
                block,
                unused: left,
            });
        }
        if freed.lacks_space {
            self.lacks_space += left;
        }
    }
}

/// Blocks in the order of their packs, with the last block of each pack first.
struct LastBlocksFirst {
    cursor: Cursor,
    next: Option<PackedBlock>,
}

impl LastBlocksFirst {
    fn new(mut blocks: DigestSet) -> Result<Self, PruneError> {
        let cursor = blocks.cursor().map_err(PruneError::Temporary)?;
        Ok(Self { cursor, next: None })
    }

    /// Returns the next block of a pack, without skipping it. Skips the blocks of earlier packs.
    fn peek_in(&mut self, pack: u32) -> Result<Option<PackedBlock>, PruneError> {
        while self.next.is_none_or(|next| next.pack < pack) {
            let next = self.cursor.next_up_to(&[u8::MAX; 16]);
            match next.map_err(PruneError::Temporary)? {
                Some(next) => self.next = Some(PackedBlock::from_bytes(&next)),
                None => return Ok(None),
            }
        }
        Ok(self.next.filter(|next| next.pack == pack))
    }

    fn next_in(&mut self, pack: u32) -> Result<Option<PackedBlock>, PruneError> {
        let next = self.peek_in(pack)?;
        if next.is_some() {
            self.next = None;
        }
        Ok(next)
    }

    /// Returns the next blocks of a pack, which together take at most `size` bytes.
    fn step(&mut self, pack: u32, mut size: u64) -> Result<Vec<PackedBlock>, PruneError> {
        let mut step = Vec::new();
        while step.len() < STEP_BLOCKS_MAX
            && let Some(block) = self.peek_in(pack)?
            && block.size_in_pack() <= size
        {
            size -= block.size_in_pack();
            step.extend(self.next_in(pack)?);
        }
        Ok(step)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chooses_empty_packs_and_those_with_the_most_unused_bytes() {
        let pack = |file: u64, used| Usage {
            file: file + HEADER_SIZE,
            used,
            end: used,
        };
        let packs = [
            pack(1000, 1000),
            pack(1000, 0),
            pack(1000, 900),
            pack(1000, 200),
            pack(100, 50),
            pack(0, 0),
        ];
        let packs = (0..).zip(packs).collect();
        for (max_unused, expected) in [
            (1.0, &[1][..]),
            (0.31, &[1]),
            (0.2, &[1, 3]),
            (0.05, &[1, 3, 4]),
            (0.0, &[1, 2, 3, 4]),
        ] {
            let expected = expected.iter().copied().collect();
            assert_eq!(choose(&packs, max_unused), expected, "{max_unused}");
        }
    }
}
