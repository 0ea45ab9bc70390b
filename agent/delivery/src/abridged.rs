//! A cache of the [`TenantLog`] of a log, without the frequent deliveries that the home no longer needs.
//!
//! The first and the last delivery of each day stay in it, so that a daily promise shows no false gap. The cache holds only for
//! the log whose root it names. Its loss costs one pass over that log.

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
    path::{Path, PathBuf},
};

use cid::Cid;
use data_encoding::HEXLOWER;
use protocol::{
    block::sha256,
    log::{
        entry::{Action, Outcome},
        tree,
    },
};
use serde::{Deserialize, Serialize};
use store::log::LogReader;

use crate::{Contents, DeliveryError, TenantLog, files, history::scan, rules::Delivery};

const VERSION: u64 = 1;
/// Number of the newest deliveries that a pass over a long log keeps, whether the home has them or not.
const RECENT: usize = 1024;

/// Content of the file, after its SHA-256 hash.
#[derive(Debug, Serialize, Deserialize)]
pub struct Cache {
    state: LogState,
    history: TenantLog,
    /// [`TenantLog::rounds`] as text.
    rounds: Vec<String>,
}

/// Everything on which the history of the first entries of a log depends.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct LogState {
    version: u64,
    size: u64,
    root: String,
    revoked: u64,
}

impl TenantLog {
    /// Reads the cache, and the entries since. Has each delivery that the home holds, and all that are not frequent.
    pub fn abridged(home: &Path, log: &LogReader) -> Result<Self, DeliveryError> {
        if let Some((mut history, size)) = Cache::load(home, log) {
            history.extend(log, size)?;
            // A subscriber must report a forged receipt also for a delivery that is left out.
            if !history.has_stray_receipt {
                return Ok(history);
            }
        }
        Self::read(log)
    }

    /// Leaves out the frequent deliveries that are not needed, deletes their lists of tables, and writes the cache.
    ///
    /// The history must be that of all of `log`. `scope` names the rules that were just applied, for [`TenantLog::thinned`].
    pub fn abridge(
        mut self,
        home: &Path,
        log: &LogReader,
        scope: &str,
        is_needed: impl Fn(&Delivery) -> bool,
    ) -> Result<(), DeliveryError> {
        let newest: HashMap<_, _> = self
            .deliveries
            .iter()
            .map(|one| (one.plan.clone(), one.seq))
            .collect();
        let stays =
            |one: &Delivery| !one.is_frequent || newest[&one.plan] == one.seq || is_needed(one);
        let named: HashSet<_> = self
            .deliveries
            .iter()
            .filter(|one| stays(one))
            .map(|one| one.contents)
            .collect();
        for one in self
            .deliveries
            .iter()
            .filter(|one| !named.contains(&one.contents))
        {
            // An operator can name any file of the home as a list of tables.
            if files::kept(home, &one.contents)?
                .is_some_and(|bytes| Contents::parse(&bytes).is_some())
            {
                files::stage_removal(&files::kept_path(home, &one.contents))?;
            }
        }
        self.leave_out(stays);
        self.thinned.insert(scope.to_owned(), log.head().size);
        self.write_cache(home, log)
    }

    /// Reads as [`TenantLog::abridged`] does, but leaves out the old frequent deliveries that are not needed. So the memory does not
    /// grow with the entries since the cache. Also returns true if any was left out.
    pub(crate) fn skim(
        home: &Path,
        log: &LogReader,
        is_needed: impl Fn(&Delivery) -> bool,
    ) -> Result<(Self, bool), DeliveryError> {
        let (mut history, size) = Cache::load(home, log).unwrap_or_default();
        let mut checked = history.deliveries.len();
        let mut has_skipped = false;
        scan(log, size..log.head().size, |entry, fields| {
            history.apply(entry, fields);
            let len = history.deliveries.len();
            // Doubling keeps the work linear in a home that holds all deliveries.
            if len >= 2 * (checked + RECENT) {
                let recent = history.deliveries[len - RECENT].seq;
                let last = history.leave_out(|one| one.seq >= recent || is_needed(one));
                has_skipped |= last.is_some();
                history.skipped = history.skipped.max(last);
                checked = history.deliveries.len();
            }
        })?;
        if history.has_stray_receipt {
            return Ok((Self::read(log)?, false));
        }
        Ok((history, has_skipped))
    }

    /// Brings back the deliveries in a range of the log, but with `roots` no other thinned ones. They lack their receipts.
    pub(crate) fn recall(
        &mut self,
        log: &LogReader,
        range: Range<u64>,
        roots: Option<&HashSet<Cid>>,
    ) -> Result<(), DeliveryError> {
        let mut unthinned = HashMap::new();
        scan(log, range.start..log.head().size, |entry, fields| {
            if let Some(delivery) = Delivery::of(entry, fields) {
                if range.contains(&delivery.seq) && !self.positions.contains_key(&entry) {
                    unthinned.entry(delivery.root).or_insert(delivery);
                }
            } else if fields.action == Action::FORGET && fields.outcome == Outcome::Ok {
                for root in &fields.subject {
                    if let Some(mut delivery) = unthinned.remove(root)
                        && roots.is_none_or(|roots| roots.contains(root))
                    {
                        delivery.is_forgotten = true;
                        self.deliveries.push(delivery);
                    }
                }
            }
        })?;
        self.deliveries.extend(unthinned.into_values());
        self.deliveries.sort_unstable_by_key(|one| one.seq);
        self.index();
        Ok(())
    }

    /// Returns the index of the last delivery that it has removed.
    fn leave_out(&mut self, is_needed: impl Fn(&Delivery) -> bool) -> Option<u64> {
        let ends = ends_of_days(&self.deliveries);
        let nodes: HashSet<_> = self.subscribers.iter().map(|one| &one.node).collect();
        let mut last = None;
        self.deliveries.retain(|one| {
            let stays = !one.is_frequent
                || ends.contains(&one.seq)
                || one
                    .receipts
                    .iter()
                    .any(|receipt| !nodes.contains(&receipt.node))
                || is_needed(one);
            if !stays {
                last = Some(one.seq);
            }
            stays
        });
        self.index();
        last
    }

    fn index(&mut self) {
        self.positions = self
            .deliveries
            .iter()
            .map(|one| one.entry)
            .zip(0..)
            .collect();
        let placed = self.deliveries.iter().zip(0..);
        self.kept = placed
            .filter(|(one, _)| !one.is_forgotten)
            .map(|(one, position)| (one.root, position))
            .collect();
    }

    pub(crate) fn write_cache(&self, home: &Path, log: &LogReader) -> Result<(), DeliveryError> {
        let cache = Cache {
            state: LogState::of(log, log.head().size)?,
            rounds: self.rounds.iter().map(ToString::to_string).collect(),
            history: self.clone(),
        };
        let bytes = serde_ipld_dagcbor::to_vec(&cache).expect("plain structures serialize");
        files::write(&path(home, log), &[&sha256(&bytes)[..], &bytes].concat())
    }
}

impl Cache {
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let mut cache: Self = serde_ipld_dagcbor::from_slice(bytes).ok()?;
        let history = &mut cache.history;
        history.rounds = cache
            .rounds
            .iter()
            .map(|key| key.parse().ok())
            .collect::<Option<_>>()?;
        history.index();
        Some(cache)
    }

    /// Returns the history and the number of its entries, or `None` unless the cache is intact and fits the log.
    fn load(home: &Path, log: &LogReader) -> Option<(TenantLog, u64)> {
        let file = files::read(&path(home, log)).ok()??;
        let (_, bytes) = file
            .split_first_chunk::<32>()
            .filter(|(hash, bytes)| **hash == sha256(bytes))?;
        let Self { state, history, .. } = Self::parse(bytes)?;
        (state.size <= log.head().size && state == LogState::of(log, state.size).ok()?)
            .then_some((history, state.size))
    }
}

impl LogState {
    fn of(log: &LogReader, size: u64) -> Result<Self, DeliveryError> {
        Ok(Self {
            version: VERSION,
            size,
            root: HEXLOWER.encode(&tree::root(size, |level, index| log.node(level, index))?),
            revoked: tlog::key_history(log)?.revoked_of(size),
        })
    }
}

/// Returns the indexes of the first and the last delivery of each plan and day.
fn ends_of_days(deliveries: &[Delivery]) -> HashSet<u64> {
    let mut previous = HashMap::new();
    let mut ends = HashSet::new();
    for one in deliveries {
        let before = previous.insert(&one.plan, one);
        if before.is_none_or(|before| before.day() != one.day()) {
            ends.insert(one.seq);
            ends.extend(before.map(|before| before.seq));
        }
    }
    ends.extend(previous.values().map(|last| last.seq));
    ends
}

fn path(home: &Path, log: &LogReader) -> PathBuf {
    let origin = log
        .head()
        .note
        .split(|byte| *byte == b'\n')
        .next()
        .unwrap_or_default();
    home.join("cache/history")
        .join(HEXLOWER.encode(&sha256(origin)[..16]))
}
