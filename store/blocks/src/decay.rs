//! Carries the news of a damaged block from any reader to the next export.
//!
//! A reader cannot change the index, so it leaves an empty file in the home. The export then checks all blocks, because
//! damage seldom hits only one, and most readers stop at the first.

use std::{
    fs,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
};

use cid::Cid;
use protocol::block::{UnverifiedBlock, raw_cid};
use system::OsError;

use crate::{
    Store, StoreError, Table,
    bucket::BucketStore,
    damage_note::{self, FILE},
    staged::Portion,
};

impl Store {
    /// Returns true if a damaged block was read in this home since the last [`Store::mark_damage`].
    #[must_use]
    pub fn has_seen_damage(home: &Path) -> bool {
        home.join(FILE).exists()
    }

    /// If a reader has seen damage, reads all blocks, and adds the damaged ones to [`Table::Damaged`]. Durable on return.
    ///
    /// Returns early if `stop` is set. The next call then begins again.
    pub fn mark_damage(&self, stop: &AtomicBool) -> Result<(), StoreError> {
        if !Self::has_seen_damage(self.home()) {
            return Ok(());
        }
        self.mend_index(stop)?;
        if stop.load(Ordering::Relaxed) {
            return Ok(());
        }
        let mut page = self.stored_blocks(None)?;
        while !page.is_empty() {
            for block in &page {
                if stop.load(Ordering::Relaxed) {
                    return Ok(());
                }
                let Some(digest) = block.multihash.last_chunk() else {
                    continue;
                };
                match self.get_checked(&raw_cid(digest), Vec::with_capacity) {
                    Ok(_) => {}
                    Err(error) if error.is_decay() => {
                        self.set(Table::Damaged, &block.multihash, &[])?;
                    }
                    Err(error) => return Err(error),
                }
            }
            self.commit()?;
            page = self.stored_blocks(page.last())?;
        }
        // If the file stays, the next export only checks again.
        let _ = fs::remove_file(self.home().join(FILE));
        Ok(())
    }

    /// Fails with [`StoreError::Damaged`] if the bucket has lost a part of the index. On a disk, opening checks the index.
    pub fn check_index(&self) -> Result<(), StoreError> {
        self.catalog
            .bucket
            .as_ref()
            .map_or(Ok(()), BucketStore::check_index)
    }

    /// Returns true if [`Store::mend_index`] has work to do.
    pub fn needs_new_index(&self) -> Result<bool, StoreError> {
        self.catalog
            .bucket
            .as_ref()
            .map_or(Ok(false), BucketStore::needs_rebuild)
    }

    /// Builds the index anew from all packs, if the bucket has lost a part of it. That empties the tables that describe blocks.
    ///
    /// Durable on return. Returns early, without a change, if `stop` is set.
    pub fn mend_index(&self, stop: &AtomicBool) -> Result<(), StoreError> {
        let Some(bucket) = &self.catalog.bucket else {
            return Ok(());
        };
        let writer = self.writer()?;
        let _kept = writer.keep_turn()?;
        if !bucket.needs_rebuild()? {
            return Ok(());
        }
        let committing = writer.lock_commits();
        writer.commit_staged(&committing, Portion::All)?;
        let mut state = writer.state();
        let total = bucket.rebuild(stop).and_then(|()| bucket.blocks());
        state.stopped |= total.is_err();
        state.durable = total?;
        Ok(())
    }

    /// Returns a block like [`Store::get`], but one without bytes if the bucket has lost it. The caller then treats it like any
    /// damaged block, and never like one that was not stored.
    pub fn get_or_blank(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, StoreError> {
        match (self.get(cid), &self.catalog.bucket) {
            (Err(error @ StoreError::Damaged { .. }), Some(bucket)) => {
                bucket.loss_warning.call_once(|| tracing::warn!("{error}"));
                Ok(Some(UnverifiedBlock {
                    cid: *cid,
                    bytes: Vec::new(),
                }))
            }
            (found, _) => found,
        }
    }

    /// Leaves the file, unless the damage is known, or the home is not writable.
    pub(crate) fn note_damage(&self, cid: &Cid) {
        if let Ok(None) = self.value(Table::Damaged, &cid.hash().to_bytes()) {
            damage_note::leave(self.home());
        }
    }
}

impl StoreError {
    /// Returns true for wrong bytes, a truncated pack and a bad sector, but not for a lack of permissions or descriptors.
    #[must_use]
    pub fn is_decay(&self) -> bool {
        match self {
            Self::Io { cause, .. } => OsError::DEVICE.is(cause),
            Self::Damaged { .. } | Self::DamagedBlock { .. } => true,
            _ => false,
        }
    }
}
