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
use protocol::block::raw_cid;
use rustix::io::Errno;

use crate::{Store, StoreError, Table, backing, private_file};

const FILE: &str = "damage-seen";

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

    /// Leaves the file, unless the damage is known, or the home is not writable.
    pub(crate) fn note_damage(&self, cid: &Cid) {
        if let Ok(None) = self.value(Table::Damaged, &cid.hash().to_bytes())
            && let Err(error) = private_file()
                .create(true)
                .open(self.home().join(FILE))
                .and_then(|_| backing::commit(self.home()))
        {
            tracing::debug!(%error, "cannot note a damaged block");
        }
    }
}

impl StoreError {
    /// Returns true for wrong bytes, a truncated pack and a bad sector, but not for a lack of permissions or descriptors.
    pub(crate) fn is_decay(&self) -> bool {
        match self {
            Self::Io { cause, .. } => Errno::from_io_error(cause) == Some(Errno::IO),
            Self::Damaged { .. } | Self::DamagedBlock { .. } => true,
            _ => false,
        }
    }
}
