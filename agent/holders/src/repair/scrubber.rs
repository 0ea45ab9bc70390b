//! Reads all blocks of the home again at intervals, slowly, and repairs the damaged ones.
//!
//! `HOME/scrub.json` has the state of the current round, so that a restarted agent continues it.

use std::{
    collections::BTreeSet,
    fs,
    num::NonZeroU64,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use cid::Cid;
use jiff::{SignedDuration, Span, Timestamp, tz::TimeZone};
use serde::{Deserialize, Serialize};
use snapshot::{
    catalog::{self, history},
    clock,
};
use store::{InUse, Store, Table, WaitLimit};

use super::{Repairer, record_verification};
use crate::{
    copies::{Caller, CopyError},
    holder::settings::{read_json, write_json},
    holding::{self, Account},
};

/// Interval for checking whether a round is due.
pub const POLL_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// Interval for trying failed repairs again.
const RETRY_INTERVAL: SignedDuration = SignedDuration::from_hours(24);
/// Interval for saving the position within a snapshot.
const SAVE_INTERVAL: Duration = Duration::from_secs(60);
/// Bytes per second, unless a round would then take more than half of its interval.
const RATE: u64 = 10 << 20;
const FILE: &str = "scrub.json";

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct State {
    /// Start of the last round.
    began: Timestamp,
    /// Snapshots of the round in its order, or none if it has ended.
    round: Vec<Item>,
    /// Number of those that were read.
    done: usize,
    /// Number of segments and lists that were read of the next one.
    position: u64,
    /// Snapshots with damage that could not be repaired.
    damaged: BTreeSet<Item>,
    /// Time of the last attempt to repair them.
    tried: Timestamp,
}

/// Snapshot in one of the stores of a home.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Item {
    /// Directory of the store below the home; empty for the home's own store.
    store: PathBuf,
    root: String,
}

/// Continues or begins a round if one is due, and tries failed repairs again.
pub fn scrub(caller: Caller<'_>, interval: Span) -> Result<(), CopyError> {
    let home = caller.home.path();
    let mut state = State::read(home)?;
    let now = clock::now();
    let end = state.began.to_zoned(TimeZone::UTC).checked_add(interval);
    let end = end.map_or(Timestamp::MAX, |end| end.timestamp());
    // A start in the future shows that the clock was wrong.
    let is_due = state.round.is_empty() && !(state.began..end).contains(&now);
    let should_retry =
        !state.damaged.is_empty() && now.duration_since(state.tried).abs() >= RETRY_INTERVAL;
    if !is_due && !should_retry && state.round.is_empty() {
        return Ok(());
    }
    let (items, bytes) = Item::all(home)?;
    let wait = WaitLimit {
        stop: Some(caller.progress.stop.clone()),
        ..WaitLimit::default()
    };
    let mut repairer = Repairer::new(caller, wait);
    let half = end.duration_since(state.began).as_secs().unsigned_abs() / 2;
    repairer.scanner.rate = NonZeroU64::new(RATE.max(bytes / half.max(1)));
    if is_due {
        state.round = items;
        (state.began, state.done, state.position) = (now, 0, 0);
        state.save(home)?;
    }
    match state.round.is_empty() {
        true => state.retry(&mut repairer),
        false => state.finish_round(&mut repairer),
    }
}

/// Returns the snapshots that the scrubber could not repair and that are still damaged, each with true if the home holds it for
/// a peer.
pub fn unrepaired(home: &Path) -> Result<Vec<(Cid, bool)>, CopyError> {
    let mut damaged = Vec::new();
    for item in State::read(home)?.damaged {
        if let Some(store) = item.open_store(home)?
            && let Some((root, _)) = item.hold(&store)?
        {
            // A command may have repaired it since.
            let is_damaged = match item.is_held() {
                true => store.scan(Table::Damaged).next().is_some(),
                false => history::history(&store, &root)?
                    .verified
                    .is_some_and(|one| one.is_damaged),
            };
            damaged.extend(is_damaged.then_some((root, item.is_held())));
        }
    }
    Ok(damaged)
}

impl State {
    fn read(home: &Path) -> Result<Self, CopyError> {
        match read_json(&home.join(FILE)) {
            Ok(Some(state)) => Ok(state),
            // No block is older than the home.
            Ok(None) => {
                let created = fs::metadata(home.join("version")).and_then(|file| file.modified());
                let began = created.ok().and_then(|time| time.try_into().ok());
                Ok(Self {
                    began: began.unwrap_or_default(),
                    ..Self::default()
                })
            }
            Err(CopyError::Damaged(_)) => Ok(Self::default()),
            Err(error) => Err(error),
        }
    }

    fn save(&self, home: &Path) -> Result<(), CopyError> {
        write_json(&home.join(FILE), self)
    }

    fn finish_round(&mut self, repairer: &mut Repairer<'_>) -> Result<(), CopyError> {
        let (home, mut place) = (repairer.caller.home.path(), 0);
        for items in self.round.clone().chunk_by(|a, b| a.store == b.store) {
            let store = items[0].open_store(home)?;
            repairer.scanner.forget_blocks();
            for item in items {
                if let Some(store) = &store {
                    let result = self.scrub(repairer, store, item, place);
                    self.save(home)?;
                    result?;
                }
                place += 1;
            }
        }
        tracing::info!(damaged = self.damaged.len(), "all blocks were read again");
        self.round.clear();
        self.save(home)
    }

    /// Scans and repairs the snapshot at a place in the round.
    fn scrub(
        &mut self,
        repairer: &mut Repairer<'_>,
        store: &Store,
        item: &Item,
        place: usize,
    ) -> Result<(), CopyError> {
        let Some((root, _held)) = item.hold(store)? else {
            return Ok(());
        };
        if place < self.done {
            return repairer.scanner.skip(store, &root).map(drop);
        }
        let skipped = if place == self.done { self.position } else { 0 };
        let (home, mut saved) = (repairer.caller.home.path(), Instant::now());
        let mut passed = |position| {
            (self.done, self.position) = (place, position);
            if saved.elapsed() < SAVE_INTERVAL {
                return Ok(());
            }
            saved = Instant::now();
            self.save(home)
        };
        let damaged = repairer
            .scanner
            .scan_from(store, &root, skipped, &mut passed)?;
        self.repair(repairer, item, &root, !damaged.is_empty())?;
        (self.done, self.position) = (place + 1, 0);
        Ok(())
    }

    fn retry(&mut self, repairer: &mut Repairer<'_>) -> Result<(), CopyError> {
        let home = repairer.caller.home.path();
        for item in self.damaged.clone() {
            if let Some(store) = item.open_store(home)?
                && let Some((root, _held)) = item.hold(&store)?
            {
                repairer.scanner.forget_blocks();
                repairer.scanner.skip(&store, &root)?;
                self.repair(repairer, &item, &root, true)?;
            } else {
                self.damaged.remove(&item);
            }
        }
        self.save(home)
    }

    /// Records the result of a scan, after repairing the snapshot if it may be damaged.
    fn repair(
        &mut self,
        repairer: &mut Repairer<'_>,
        item: &Item,
        root: &Cid,
        is_suspect: bool,
    ) -> Result<(), CopyError> {
        let is_intact = match (item.is_held(), is_suspect) {
            (true, false) => true,
            (true, true) => holding::repair(repairer.caller, root)
                .inspect_err(|error| tracing::warn!(%root, %error, "cannot repair a held copy"))
                .is_ok(),
            (false, _) => repair_own(repairer, root, self.damaged.contains(item))?,
        };
        repairer.caller.stop_if_interrupted()?;
        if is_intact {
            self.damaged.remove(item);
        } else {
            tracing::error!(%root, "a snapshot is damaged, and cannot be repaired now");
            self.damaged.insert(item.clone());
            self.tried = clock::now();
        }
        Ok(())
    }
}

impl Item {
    /// Returns the snapshots of the home, the newest first, and then those that it holds for peers. Also returns their
    /// size in bytes.
    fn all(home: &Path) -> Result<(Vec<Self>, u64), CopyError> {
        let accounts = Account::list(home)?;
        let held = accounts.iter().map(Account::store_directory);
        let (mut items, mut bytes) = (Vec::new(), 0);
        for directory in [home.to_owned()].into_iter().chain(held) {
            let relative = directory.strip_prefix(home).unwrap_or(&directory);
            let item = |root: String| Self {
                store: relative.to_owned(),
                root,
            };
            let opened = match item(String::new()).open_store(home) {
                // `status` reports it. It must not keep the other stores from being read.
                Err(_) if directory != home => None,
                opened => opened?,
            };
            if let Some(store) = opened {
                let roots = catalog::snapshots(&store)?.into_iter().rev();
                items.extend(roots.map(|(root, _)| item(root.to_string())));
                bytes += store.blocks()?.size_bytes;
            }
        }
        Ok((items, bytes))
    }

    fn is_held(&self) -> bool {
        !self.store.as_os_str().is_empty()
    }

    /// Returns `None` if the home has no copies of that peer.
    fn open_store(&self, home: &Path) -> Result<Option<Store>, CopyError> {
        let directory = home.join(&self.store);
        match Store::exists(&directory) {
            true => Ok(Some(Store::open_read(&directory, "scrub")?)),
            false => Ok(None),
        }
    }

    /// Keeps a prune from deleting the blocks of the snapshot. Returns `None` if it was forgotten.
    fn hold(&self, store: &Store) -> Result<Option<(Cid, Option<InUse>)>, CopyError> {
        let Ok(root) = self.root.parse() else {
            return Ok(None);
        };
        let held = store.hold(&root);
        Ok(catalog::snapshot(store, &root)?.map(|_| (root, held)))
    }
}

/// Repairs a snapshot of the home if it is damaged. Returns true if it is then undamaged. `was_damaged` is true if an earlier
/// scan found damage.
fn repair_own(
    repairer: &mut Repairer<'_>,
    root: &Cid,
    was_damaged: bool,
) -> Result<bool, CopyError> {
    let Some(repair) = repairer.repair(root)? else {
        let store = repairer.open_store()?;
        let verified = history::history(&store, root)?.verified;
        // A verification with a key can find damage that a scan cannot see.
        if was_damaged || verified.is_none_or(|verified| !verified.is_damaged) {
            record_verification(&store, root, false)?;
        }
        return Ok(true);
    };
    for (holder, error) in &repair.failures {
        tracing::warn!(%root, %holder, %error, "cannot repair a snapshot from a holder");
    }
    if repair.repaired > 0 {
        tracing::warn!(%root, blocks = repair.repaired, "repaired damaged blocks; check the disk");
    }
    Ok(repair.damaged.is_empty())
}
