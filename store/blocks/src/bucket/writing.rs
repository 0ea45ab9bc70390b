//! Changes a store in a bucket. During a turn, `packs/` has the blocks that wait for a commit.

use std::{
    fs, io,
    sync::{MutexGuard, atomic::Ordering},
};

use super::{
    BucketStore, Head, PACK, Pack, Turn, block_key, entries::LOST_PACK, pack_key, value_key,
};
use crate::{
    disk::Disk,
    error::{StoreError, io_error},
    index::{Changes, Compaction, Packs},
    load::{Loaded, packs_dir},
    pack::{list_packs, pack_path},
    waiting::WaitLimit,
};

impl BucketStore {
    /// Waits until this process can write.
    pub(crate) fn begin_turn(&self, limit: &WaitLimit) -> Result<Loaded, StoreError> {
        let home = &self.objects.home;
        let turn = Turn::take(home, limit)
            .map_err(StoreError::Unavailable)?
            .ok_or(StoreError::Leased)?;
        let staging = packs_dir(home);
        Disk::default()
            .create_dir(&staging)
            .map_err(|e| io_error("create", &staging, e))?;
        self.remove_staged()?;
        let head = self.head.pin().map_err(|cause| self.error(cause))?;
        if let Err(cause) = self.refuse_rebuilt(&head) {
            self.head.unpin();
            return Err(self.error(cause));
        }
        *self.turn() = Some(turn);
        Ok(Loaded {
            packs: Packs {
                uploaded: head.next_pack,
                ..Packs::default()
            },
            blocks: head.blocks,
        })
    }

    pub(crate) fn end_turn(&self) {
        let turn = self.turn().take();
        self.head.unpin();
        if turn.is_some()
            && let Err(error) = self.remove_staged()
        {
            tracing::debug!(%error, "uncommitted blocks stay in the cache");
        }
    }

    /// Returns true if another writer waits for the end of this turn.
    pub(crate) fn has_writers(&self) -> bool {
        self.turn().as_mut().is_some_and(Turn::is_wanted)
    }

    pub(crate) fn postpone_small_commits(&self) {
        self.postpones.store(true, Ordering::Relaxed);
    }

    /// Uploads the new packs, and makes all changes durable at once. Only one thread may commit at a time.
    pub(crate) fn commit(&self, changes: &Changes<'_>) -> io::Result<()> {
        let staging = packs_dir(&self.objects.home);
        let mut head = Head::clone(&*self.head.read()?);
        for &(number, len) in &changes.packs {
            let pack = Pack::upload(&self.objects, &pack_path(&staging, number), len)?;
            head.recent.insert(pack_key(number), Some(pack.encode()));
            head.next_pack = head.next_pack.max(number + 1);
        }
        let mut retired = Vec::new();
        for &number in &changes.retired {
            retired.extend(self.pack(&head, number)?);
            head.recent.insert(pack_key(number), None);
        }
        for (multihash, location) in &changes.blocks {
            head.recent
                .insert(block_key(multihash), Some(location.to_bytes()));
        }
        for multihash in &changes.removed {
            head.recent.insert(block_key(multihash), None);
        }
        for change in &changes.values {
            head.recent.insert(
                value_key(change.table, change.key),
                change.value.map(<[u8]>::to_vec),
            );
        }
        head.blocks = changes.total;
        head.shrink(&self.objects)?;
        // A large export must be able to resume, and only a committed head may give up objects.
        let is_small = changes.packs.len() <= 1 && retired.is_empty();
        if is_small && self.postpones.load(Ordering::Relaxed) {
            self.head.stage(head)?;
        } else {
            self.head.publish(head)?;
        }
        for pack in retired {
            self.objects.release(pack.id);
        }
        for (number, _) in &changes.packs {
            // The end of the turn tries again.
            let _ = fs::remove_file(pack_path(&staging, *number));
        }
        Ok(())
    }

    /// Gives up the objects that killed writers have left. Returns true if it also wrote the index anew. No commit may run.
    pub(crate) fn compact(&self, when: Compaction) -> io::Result<bool> {
        let rewrites = when == Compaction::Always;
        let mut head = Head::clone(&*self.head.read()?);
        if rewrites {
            head.merge_all(&self.objects)?;
        }
        let mut needed = head.parts();
        for (_, pack) in self.listed_packs(&head, &[PACK, LOST_PACK])? {
            needed.insert(pack.id);
        }
        let unneeded = self.objects.others(&needed)?;
        if rewrites || !unneeded.is_empty() {
            // This also proves that no other head needs the objects.
            self.head.publish(head)?;
        }
        for id in unneeded {
            self.objects.release(id);
        }
        Ok(rewrites)
    }

    fn remove_staged(&self) -> Result<(), StoreError> {
        for path in list_packs(&packs_dir(&self.objects.home))?.values() {
            fs::remove_file(path).map_err(|e| io_error("remove", path, e))?;
        }
        Ok(())
    }

    fn turn(&self) -> MutexGuard<'_, Option<Turn>> {
        self.turn.lock().expect("no panic while it is held")
    }
}
