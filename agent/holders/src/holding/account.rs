//! Account of one owner at a holder, in `HOME/held/ID/`: `terms.json`, `ledger.json`, its erasures, and the store with the copies.
//!
//! The id is random, because another node can take over the account.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    path::{Path, PathBuf},
    sync::atomic::Ordering,
    thread,
    time::Duration,
};

use cid::Cid;
use data_encoding::HEXLOWER;
use jiff::{Span, Timestamp, tz::TimeZone};
use network::control::hold::text;
use protocol::log::entry::{Action, Outcome};
use serde::{Deserialize, Serialize};
use snapshot::{
    catalog,
    federation::Invite,
    progress::Progress,
    prune::{PruneError, PruneOptions, prune},
};
use store::{Store, StoreError, WaitLimit, file_lock::try_lock};
use system::disks;
use tlog::{open_followed, pick_newest_of};

use super::{Ledger, PeerError, genesis, random};
use crate::{
    holder::{
        CopyError,
        settings::{create_directory, lock_directory, names_in, read_json, write_json},
    },
    lost_packs::give_up_lost_packs,
};

const DIRECTORY: &str = "held";
const STORE: &str = "store";
const TERMS: &str = "terms.json";
const LEDGER: &str = "ledger.json";
/// Interval between attempts to lock the store.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const PRUNE_OPTIONS: PruneOptions = PruneOptions {
    max_unused: 0.05,
    removes_leftovers: false,
};

/// Account of an owner at this holder.
#[derive(Clone, Debug)]
pub struct Account {
    pub(super) directory: PathBuf,
    pub terms: Terms,
}

/// Terms that the operator of the holder has set.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Terms {
    #[serde(with = "text")]
    pub owner: Invite,
    /// Name of the owner in the federation. It stays if the member is removed.
    pub name: Option<String>,
    /// Limit for the size of all blocks in bytes.
    pub quota: u64,
    /// Minimum time of new copies.
    pub keep_at_least: Span,
}

/// Store of an account, open for writing. Only one process at a time adds or removes copies.
pub(super) struct LockedStore {
    pub(super) store: Store,
    _lock: File,
}

impl Terms {
    /// Returns the end of the minimum time of a copy that arrives at `since`.
    pub(super) fn kept_until(&self, since: Timestamp) -> Timestamp {
        let end = since
            .to_zoned(TimeZone::UTC)
            .checked_add(self.keep_at_least);
        end.map_or(Timestamp::MAX, |end| end.timestamp())
    }
}

impl Account {
    /// Returns the accounts of a home, sorted by the names of their owners. Leaves out those without readable terms.
    pub fn list(home: &Path) -> Result<Vec<Self>, CopyError> {
        let mut all = Vec::new();
        for directory in directories(home)? {
            if let Ok(Some(terms)) = read(&directory.join(TERMS)) {
                all.push(Self { directory, terms });
            }
        }
        all.sort_by_cached_key(|account| (account.label(), account.id()));
        Ok(all)
    }

    /// Returns an error for each account whose terms are missing or damaged.
    pub fn unreadable(home: &Path) -> Result<Vec<CopyError>, CopyError> {
        let error_of = |directory: &PathBuf| {
            let path = directory.join(TERMS);
            if let Some(found) = read::<Terms>(&path).transpose() {
                return found.err();
            }
            // An interrupted `create` leaves no store, or an empty ledger.
            let ledger = read::<Ledger>(&directory.join(LEDGER)).ok().flatten();
            let is_unused = ledger.is_some_and(|ledger| ledger.copies.is_empty());
            (directory.join(STORE).exists() && !is_unused).then(|| PeerError::Account(path).into())
        };
        Ok(directories(home)?.iter().filter_map(error_of).collect())
    }

    /// Creates an empty account. Durable on return.
    pub fn create(home: &Path, terms: Terms) -> Result<Self, CopyError> {
        let id = HEXLOWER.encode(&random::<6>()?);
        let directory = home.join(DIRECTORY).join(id);
        let account = Self { directory, terms };
        create_directory(&account.directory)?;
        write_json(&account.directory.join(LEDGER), &Ledger::default())?;
        account.create_store()?;
        // Last, because this file makes the directory an account.
        write_json(&account.directory.join(TERMS), &account.terms)?;
        Ok(account)
    }

    /// Replaces the terms. If another node takes over, the releases of the former owner no longer count.
    pub fn set_terms(&mut self, terms: Terms) -> Result<(), CopyError> {
        let (old, new) = (&self.terms.owner, &terms.owner);
        if (old.peer, old.origin()) != (new.peer, new.origin()) {
            self.update(Ledger::cancel_releases)?;
        }
        if terms.quota > self.terms.quota && self.ledger().is_ok() {
            self.update(|ledger| ledger.over_quota_since = None)?;
        }
        write_json(&self.directory.join(TERMS), &terms)?;
        self.terms = terms;
        Ok(())
    }

    /// Returns the name of the owner, or else its peer id.
    #[must_use]
    pub fn label(&self) -> String {
        let name = self.terms.name.clone();
        name.unwrap_or_else(|| self.terms.owner.peer.to_string())
    }

    #[must_use]
    pub fn store_directory(&self) -> PathBuf {
        self.directory.join(STORE)
    }

    pub fn ledger(&self) -> Result<Ledger, CopyError> {
        let path = self.directory.join(LEDGER);
        // An empty ledger in the place of a lost one would let the next copy count as the only one.
        read(&path)?.ok_or_else(|| PeerError::Account(path).into())
    }

    /// Returns the roots of the complete copies.
    pub fn roots(&self) -> Result<Vec<Cid>, CopyError> {
        Ok(self.ledger()?.copies.iter().map(|copy| copy.root).collect())
    }

    /// Returns the number of bytes that count against the quota. Blocks of several copies count once.
    /// Fails if the store has lost files, or the root of a copy.
    pub fn used(&self) -> Result<u64, CopyError> {
        let roots = self.roots()?;
        let measure = || {
            let store = Store::open_read(&self.store_directory(), "held copies")?;
            for root in roots {
                store
                    .block_len(&root)?
                    .ok_or(CopyError::DamagedBlock(root))?;
            }
            Ok(store.blocks()?.size_bytes)
        };
        measure().map_err(|error| self.name_damage(error))
    }

    /// Returns true if there are copies, and the log of the owner says that it has forgotten all of their snapshots.
    pub fn is_all_forgotten(&self, home: &Path) -> Result<bool, CopyError> {
        let mut kept = BTreeSet::from_iter(self.roots()?);
        let log = open_followed(home, &genesis(&self.terms.owner))?;
        let Some(log) = log.filter(|_| !kept.is_empty()) else {
            return Ok(false);
        };
        pick_newest_of(&log, &[Action::FORGET, Action::EXPORT], |entry| {
            if entry.outcome != Outcome::Ok {
                return None;
            }
            // No earlier entry can forget a snapshot that is made here.
            if entry.action == Action::EXPORT {
                return kept.contains(entry.subject.last()?).then_some(());
            }
            for root in &entry.subject {
                kept.remove(root);
            }
            kept.is_empty().then_some(())
        })?;
        Ok(kept.is_empty())
    }

    /// Returns true if less than 1 MiB is free on the disk of the account.
    #[must_use]
    pub fn is_disk_full(&self) -> bool {
        let disk = disks::space(&self.directory);
        disk.is_ok_and(|disk| disk.available < 1 << 20)
    }

    /// Accepts releases again after an attempt.
    pub fn unfreeze(&self) -> Result<(), CopyError> {
        self.update(|ledger| ledger.attempt = None)
    }

    /// Deletes copies regardless of their minimum time, and what interrupted copies left. Returns the number of freed bytes.
    /// Waits for a running copy.
    pub fn drop_copies(
        &self,
        roots: &BTreeSet<Cid>,
        progress: &Progress,
    ) -> Result<u64, CopyError> {
        let drop_from_store = || {
            let locked = self.lock_store(None, progress)?;
            self.remove(&locked.store, |_| roots.clone())?;
            let options = PruneOptions {
                max_unused: 0.0,
                removes_leftovers: true,
            };
            self.prune_with(&locked.store, options, progress)
        };
        let error = match drop_from_store() {
            result @ (Ok(_) | Err(CopyError::Interrupted)) => return result,
            Err(error) => error,
        };
        // If no copy is to stay, the store can go as a whole. That needs neither an index nor free space.
        let _lock = self.wait_for_store(progress)?;
        if !self.roots()?.iter().all(|root| roots.contains(root)) {
            return Err(error);
        }
        let directory = self.store_directory();
        let packs = fs::read_dir(directory.join("packs")).into_iter().flatten();
        let mut freed = 0;
        for pack in packs.flatten() {
            freed += pack.metadata().map_or(0, |pack| pack.len());
        }
        fs::remove_dir_all(&directory).map_err(CopyError::io("delete", &directory))?;
        self.create_store()?;
        self.update(|ledger| {
            ledger.remove(roots);
            ledger.store_generation += 1;
        })?;
        Ok(freed)
    }

    fn create_store(&self) -> Result<(), CopyError> {
        create_directory(&self.store_directory())?;
        Store::open(&self.store_directory(), "held copies")?.commit()?;
        Ok(())
    }

    /// Adds the owner to an error about damage, which would otherwise seem to be in the store of the home.
    fn name_damage(&self, error: CopyError) -> CopyError {
        match error {
            CopyError::Store(StoreError::Damaged { .. } | StoreError::Missing { .. })
            | CopyError::DamagedBlock(_) => {
                let (owner, cause) = (self.label(), Box::new(error));
                PeerError::Store { owner, cause }.into()
            }
            error => error,
        }
    }

    pub(super) fn id(&self) -> String {
        let id = self.directory.file_name().unwrap_or_default();
        id.to_string_lossy().into_owned()
    }

    /// Changes the ledger in one step, also if other processes change it. Durable on return.
    pub(super) fn update<T>(&self, change: impl FnOnce(&mut Ledger) -> T) -> Result<T, CopyError> {
        let _lock = lock_directory(&self.directory)?;
        let before = self.ledger()?;
        let mut ledger = before.clone();
        let result = change(&mut ledger);
        if ledger != before {
            write_json(&self.directory.join(LEDGER), &ledger)?;
        }
        Ok(result)
    }

    /// Waits for the store, which then refuses blocks beyond `quota`. Gives up the blocks of lost packs.
    pub(super) fn lock_store(
        &self,
        quota: Option<u64>,
        progress: &Progress,
    ) -> Result<LockedStore, CopyError> {
        let lock = self.wait_for_store(progress)?;
        let directory = self.store_directory();
        if store::quota::read(&directory)? != quota {
            store::quota::set(&directory, quota)?;
        }
        let limit = WaitLimit {
            stop: Some(progress.stop.clone()),
            ..WaitLimit::default()
        };
        match give_up_lost_packs(&directory, &limit) {
            Ok(lost) if lost.is_empty() => {}
            Ok(_) | Err(CopyError::Store(StoreError::Missing { .. })) => {
                tracing::warn!(owner = self.label(), "held copies have lost blocks");
                self.update(|ledger| ledger.store_generation += 1)?;
            }
            Err(error) => return Err(self.name_damage(error)),
        }
        let (store, _) = Store::open_salvaging(&directory, "held copies", &limit)?;
        Ok(LockedStore { store, _lock: lock })
    }

    fn wait_for_store(&self, progress: &Progress) -> Result<File, CopyError> {
        let path = self.directory.join("store.lock");
        loop {
            match try_lock(&path).map_err(CopyError::io("lock", &path))? {
                (file, true) => return Ok(file),
                _ if progress.stop.load(Ordering::Relaxed) => return Err(CopyError::Interrupted),
                _ => thread::sleep(POLL_INTERVAL),
            }
        }
    }

    /// Removes the copies that `choose` returns, while nobody else can change the ledger. A prune then frees their space.
    pub(super) fn remove(
        &self,
        store: &Store,
        choose: impl FnOnce(&Ledger) -> BTreeSet<Cid>,
    ) -> Result<BTreeSet<Cid>, CopyError> {
        self.update(|ledger| {
            let roots = choose(ledger);
            // The store first: after a crash, the ledger still names the copies, and no prune deletes them.
            for root in &roots {
                catalog::remove_snapshot(store, root)?;
            }
            store.commit()?;
            ledger.remove(&roots);
            Ok(roots)
        })?
    }

    /// Frees the space of removed copies, and of copies that were interrupted more than a week ago.
    pub(super) fn prune(&self, store: &Store, progress: &Progress) -> Result<u64, CopyError> {
        self.prune_with(store, PRUNE_OPTIONS, progress)
    }

    fn prune_with(
        &self,
        store: &Store,
        options: PruneOptions,
        progress: &Progress,
    ) -> Result<u64, CopyError> {
        let held = self.roots()?;
        for (root, record) in catalog::snapshots(store)? {
            // A copy is listed as partial while its size is determined, and as complete just before the ledger has it.
            // Only the operator deletes a complete one: the ledger may come from a backup.
            let is_emptied = held.is_empty() && options.removes_leftovers;
            if is_emptied || (record.is_partial && !held.contains(&root)) {
                catalog::remove_snapshot(store, &root)?;
                catalog::begin_pull(store, &root)?;
            }
        }
        match prune(store, options, &|_| Ok(held.clone()), progress) {
            Ok(pruned) => Ok(pruned.freed),
            Err(PruneError::Interrupted) => Err(CopyError::Interrupted),
            Err(error) => Err(PeerError::Prune(Box::new(error)).into()),
        }
    }
}

fn directories(home: &Path) -> Result<Vec<PathBuf>, CopyError> {
    let parent = home.join(DIRECTORY);
    let paths = names_in(&parent)?.into_iter().map(|name| parent.join(name));
    Ok(paths.filter(|path| path.is_dir()).collect())
}

fn read<T: serde::de::DeserializeOwned>(path: &Path) -> Result<Option<T>, CopyError> {
    read_json(path).map_err(|error| match error {
        CopyError::Damaged(path) => PeerError::Account(path).into(),
        error => error,
    })
}
