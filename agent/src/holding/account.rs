//! Account of one owner at a holder, in `HOME/held/ID/`: `terms.json`, `ledger.json`, and the store with the copies.
//!
//! The id is random, because another node can take over the account.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::atomic::Ordering,
    thread,
    time::Duration,
};

use cid::Cid;
use data_encoding::HEXLOWER;
use jiff::{Span, Timestamp, tz::TimeZone};
use serde::{Deserialize, Serialize};
use snapshot::{
    catalog,
    federation::Invite,
    progress::Progress,
    prune::{PruneError, PruneOptions, prune},
};
use store::{Store, WaitLimit, file_lock::try_lock};

use super::{Ledger, PeerError, message::text, random};
use crate::copies::{
    CopyError,
    settings::{create_directory, lock_directory, read_json, write_json},
};

const DIRECTORY: &str = "held";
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
    directory: PathBuf,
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
    /// Returns the accounts of a home, sorted by the names of their owners.
    pub fn list(home: &Path) -> Result<Vec<Self>, CopyError> {
        let parent = home.join(DIRECTORY);
        let entries = match fs::read_dir(&parent) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.map_err(CopyError::io("read", &parent))?,
        };
        let mut all = Vec::new();
        for entry in entries {
            let directory = entry.map_err(CopyError::io("read", &parent))?.path();
            if directory.is_dir()
                && let Some(terms) = read(&directory.join(TERMS))?
            {
                all.push(Self { directory, terms });
            }
        }
        all.sort_by_cached_key(|account| (account.label(), account.id()));
        Ok(all)
    }

    /// Creates an empty account. Durable on return.
    pub fn create(home: &Path, terms: Terms) -> Result<Self, CopyError> {
        let id = HEXLOWER.encode(&random::<6>()?);
        let directory = home.join(DIRECTORY).join(id);
        let account = Self { directory, terms };
        create_directory(&account.store_directory())?;
        Store::open(&account.store_directory(), "peer add")?.commit()?;
        write_json(&account.directory.join(LEDGER), &Ledger::default())?;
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
        self.directory.join("store")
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
    pub fn used(&self) -> Result<u64, CopyError> {
        let store = Store::open_read(&self.store_directory(), "held copies")?;
        Ok(store.blocks()?.size_bytes)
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
        let locked = self.lock_store(None, progress)?;
        self.remove(&locked.store, |_| roots.clone())?;
        let options = PruneOptions {
            max_unused: 0.0,
            removes_leftovers: true,
        };
        self.prune_with(&locked.store, options, progress)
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

    /// Waits for the store, which then refuses blocks beyond `quota`.
    pub(super) fn lock_store(
        &self,
        quota: Option<u64>,
        progress: &Progress,
    ) -> Result<LockedStore, CopyError> {
        let path = self.directory.join("store.lock");
        let lock = loop {
            match try_lock(&path).map_err(CopyError::io("lock", &path))? {
                (file, true) => break file,
                _ if progress.stop.load(Ordering::Relaxed) => return Err(CopyError::Interrupted),
                _ => thread::sleep(POLL_INTERVAL),
            }
        };
        let directory = self.store_directory();
        if store::quota::read(&directory)? != quota {
            store::quota::set(&directory, quota)?;
        }
        let limit = WaitLimit {
            stop: Some(progress.stop.clone()),
            ..WaitLimit::default()
        };
        let (store, _) = Store::open_salvaging(&directory, "held copies", &limit)?;
        Ok(LockedStore { store, _lock: lock })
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
            ledger.copies.retain(|copy| !roots.contains(&copy.root));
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

fn read<T: serde::de::DeserializeOwned>(path: &Path) -> Result<Option<T>, CopyError> {
    read_json(path).map_err(|error| match error {
        CopyError::Damaged(path) => PeerError::Account(path).into(),
        error => error,
    })
}
