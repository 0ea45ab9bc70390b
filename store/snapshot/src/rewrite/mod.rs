//! Makes erasable snapshots unreadable, although others share their keys.
//!
//! The snapshots that stay are encrypted again in a new epoch, and read back. Then one commit lists the copies, forgets the
//! originals, and removes the old capsules. A command that is killed before this commit has changed no listed snapshot.

mod segments;

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    sync::atomic::Ordering,
};

use cid::Cid;
use protocol::capsule::{Epoch, Mode};
use store::{Store, StoreError};

use self::segments::Rewriter;
use crate::{
    access::{RecipientsError, kept_capsule},
    catalog::{self, CatalogError, SnapshotRecord, history, summary},
    clock,
    forget::{self, ForgetError},
    keys::{Identities, Passphrase, keyring::Keyring},
    open::{self, OpenSnapshot},
    progress::Progress,
    verify::{self, Sample},
};

#[derive(Debug, thiserror::Error)]
pub enum RewriteError {
    #[error("cannot erase {root}: it is portable, so each copy contains its keys")]
    Portable { root: Cid },
    #[error("cannot erase {root}: its keys are in the home that exported it")]
    Foreign { root: Cid },
    #[error("cannot encrypt {root} again")]
    Copy {
        root: Cid,
        #[source]
        cause: Box<RecipientsError>,
    },
    #[error("the new copy of {root} is damaged")]
    BadCopy { root: Cid },
    #[error("another command has added or removed a snapshot with the same keys")]
    Changed,
    #[error(transparent)]
    Forget(#[from] ForgetError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Effects of erasing some snapshots.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyErasure {
    /// Snapshots to forget.
    roots: BTreeSet<Cid>,
    /// Listed snapshots that stay, by the number of the epoch that is destroyed.
    staying: BTreeMap<u32, Vec<Cid>>,
    /// Snapshots that become unreadable and do not stay, including those that were forgotten earlier.
    pub erased: BTreeSet<Cid>,
    /// Size of all streams of the snapshots that stay.
    pub bytes: u64,
}

/// Snapshot with new keys. Its blocks are durable, but it is not listed yet.
#[derive(Debug)]
pub struct Rewritten {
    pub old: Cid,
    /// The copy, as it was read back.
    pub new: OpenSnapshot,
    record: SnapshotRecord,
}

impl KeyErasure {
    /// Finds the snapshots that share keys with `roots`, which may be forgotten already. With `all_forgotten`, also erases
    /// all other forgotten snapshots that are still readable. The store can be open for reading only.
    pub fn plan(
        store: &Store,
        roots: &BTreeSet<Cid>,
        all_forgotten: bool,
    ) -> Result<Self, RewriteError> {
        let listed = catalog::snapshots(store)?;
        let mut readable = catalog::unerased(store)?;
        for (root, record) in listed.iter().filter(|(root, _)| roots.contains(root)) {
            match (record.mode, record.epoch) {
                (Mode::Portable, _) => return Err(RewriteError::Portable { root: *root }),
                (Mode::Erasable, 0) => return Err(RewriteError::Foreign { root: *root }),
                (Mode::Erasable, epoch) => readable.push((*root, epoch)),
            }
        }
        let mut erasure = Self {
            roots: roots.clone(),
            ..Self::default()
        };
        let chosen = readable
            .iter()
            .filter(|(root, _)| all_forgotten || roots.contains(root));
        let epochs =
            Keyring::new(store).with_shared_keys(chosen.map(|(_, epoch)| *epoch).collect());
        for epoch in epochs.map_err(ForgetError::from)? {
            erasure.staying.insert(epoch, Vec::new());
        }
        readable.retain(|(_, epoch)| erasure.staying.contains_key(epoch));
        erasure.erased = readable.into_iter().map(|(root, _)| root).collect();
        for (root, record) in listed {
            if record.mode == Mode::Erasable
                && !roots.contains(&root)
                && let Some(staying) = erasure.staying.get_mut(&record.epoch)
            {
                staying.push(root);
                erasure.bytes = erasure.bytes.saturating_add(record.bytes);
            }
        }
        Ok(erasure)
    }

    /// Returns the snapshots that stay, but get new keys and new roots.
    #[must_use]
    pub fn staying(&self) -> BTreeSet<Cid> {
        self.staying.values().flatten().copied().collect()
    }

    /// Encrypts the snapshots that stay with new keys, for the same recipients, and reads them back. `passphrase` is for
    /// snapshots that are encrypted with one; `identities` must contain it.
    pub fn rewrite(
        &self,
        store: &Store,
        identities: &Identities,
        passphrase: Option<&Passphrase>,
        progress: &Progress,
    ) -> Result<Vec<Rewritten>, RewriteError> {
        let mut rewritten = Vec::new();
        for (&number, roots) in &self.staying {
            let Some(first) = roots.first() else { continue };
            // Open all before a new epoch begins: a wrong key must change nothing.
            let open = |root| open_own(store, root, identities).map_err(failed(root));
            let originals = roots.iter().map(open).collect::<Result<Vec<_>, _>>()?;
            let class = Mode::Erasable.into();
            let keys = Keyring::new(store).for_rewrite(Epoch { class, number }, passphrase);
            let keys = keys.map_err(failed(first))?;
            store.commit()?;
            let mut rewriter = Rewriter::new(store, &keys, progress).map_err(failed(first))?;
            for original in &originals {
                rewriter.scan(original).map_err(failed(&original.root))?;
            }
            let mut verified = Sample {
                share: 1.0,
                seed: [0; 32],
                verified: HashSet::new(),
            };
            for original in &originals {
                let old = original.root;
                let (root, record) = rewriter.copy(original).map_err(failed(&old))?;
                let new = read_back(
                    store,
                    &root,
                    keys.epoch,
                    identities,
                    &mut verified,
                    progress,
                );
                let new = new.map_err(failed(&old))?;
                let new = new.ok_or(RewriteError::BadCopy { root: old })?;
                rewritten.push(Rewritten { old, new, record });
            }
        }
        Ok(rewritten)
    }

    /// Replaces the snapshots that stay by their copies, forgets the others, and destroys the old keys. Durable on return.
    /// Returns all roots that became unreadable.
    ///
    /// # Errors
    /// After an error, either the list of snapshots is unchanged, or [`forget::finish_erasing`] completes the work.
    pub fn commit(&self, store: &Store, rewritten: &[Rewritten]) -> Result<Vec<Cid>, RewriteError> {
        let _turn = store.keep_turn()?;
        let old: BTreeSet<Cid> = rewritten.iter().map(|copy| copy.old).collect();
        let needing = catalog::snapshots(store)?
            .into_iter()
            .filter(|(root, record)| {
                record.mode == Mode::Erasable
                    && self.staying.contains_key(&record.epoch)
                    && !self.roots.contains(root)
            });
        if needing.map(|(root, _)| root).collect::<BTreeSet<Cid>>() != old {
            return Err(RewriteError::Changed);
        }
        let verified = history::History {
            verified: Some(history::Verification {
                time: clock::now_text(),
                is_damaged: false,
            }),
            fully_verified: Some(clock::now_text()),
            copied: None,
        };
        for Rewritten { old, new, record } in rewritten {
            catalog::set_copy(store, old, &new.root, record)?;
            history::set_history(store, &new.root, &verified)?;
            if summary::summary(store, old)?.is_some() {
                summary::set_summary(store, &new.root, &new.manifest)?;
            }
        }
        Ok(forget::forget(store, &(&self.roots | &old))?)
    }
}

fn failed<E: Into<RecipientsError>>(root: &Cid) -> impl FnOnce(E) -> RewriteError + use<E> {
    let root = *root;
    move |cause| RewriteError::Copy {
        root,
        cause: Box::new(cause.into()),
    }
}

fn open_own(
    store: &Store,
    root: &Cid,
    identities: &Identities,
) -> Result<OpenSnapshot, RecipientsError> {
    let capsule = kept_capsule(store, root)?;
    Ok(open::open(store, root, identities, capsule)?)
}

/// Opens a copy with its stored capsule, and checks all segments that are not `verified` yet. Returns `None` if it is damaged.
fn read_back(
    store: &Store,
    root: &Cid,
    epoch: Epoch,
    identities: &Identities,
    verified: &mut Sample,
    progress: &Progress,
) -> Result<Option<OpenSnapshot>, RecipientsError> {
    let progress = &progress.uncounted();
    let capsule = Keyring::new(store).capsule_for(epoch)?;
    let copy = open::open(store, root, identities, capsule)?;
    let (outer, listed) = verify::check_blocks(store, root, Some(verified), progress)?;
    let inner = verify::check_content(store, &copy, &listed, Some(verified), progress)?;
    // An interrupted verification reports no damage.
    if progress.stop.load(Ordering::Relaxed) {
        return Err(RecipientsError::Interrupted);
    }
    verified.add_verified(&listed, &HashSet::new());
    let is_good = outer.damage.is_empty() && inner.damage.is_empty() && inner.mismatches.is_empty();
    Ok(is_good.then_some(copy))
}
