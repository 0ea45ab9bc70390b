//! Locks plans while they run, and remembers the result of their last run.
//!
//! `HOME/plans/` has these files for each plan. `NAME.lock` is locked during a run, and contains its start until it ends.
//! `NAME.json` contains the result of the last run, and `NAME.dialects` the dialects of its CSV files. A plan that delivers
//! also has `NAME.tables`, the exportable tables of its last run, `NAME.round`, its attempts that have not ended, and
//! `NAME.tenants`, the directory of the tenants that have its promise. `NAME.clean` says that each row had an owner.
//!
//! A plan with `every` has the caches `NAME.stamps`, `NAME.sums` and `NAME.mirrored`. A continuous run locks `NAME.continuous.lock`. Each run
//! then waits for `NAME.lock` with `NAME.queue.lock` locked, so that the next round cannot overtake it.
//!
//! Servers do not share the content of a lock, so a shared state has the start of a run in `NAME.began`.

use std::{
    collections::HashSet,
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

use common::{
    Error, Session, error::without_cache, export::plan_map, hosted::Hosted, text::in_seconds,
};
use delivery::periods;
use protocol::manifest::is_tag;
use serde::{Deserialize, Serialize};
use snapshot::{clock, disk::durable_file};
use store::{
    backing::{self, Access, Wait},
    file_lock::{FileLock, try_lock},
    private_file,
};
use system::access;

pub use common::plan_files::{keep, path};

/// Extensions of the files with results of runs.
pub(super) const RESULTS: [&str; 13] = [
    plan_map::MAP,
    plan_map::SEEN,
    "json",
    "dialects",
    "tables",
    "round",
    "owners",
    "stamps",
    "sums",
    "clean",
    "mirrored",
    "keys.sums",
    "all.orphans",
];
const CONTINUOUS_LOCK: &str = "continuous.lock";
const QUEUE_LOCK: &str = "queue.lock";

/// Result of the last run of a plan.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LastRun {
    /// RFC 3339 in UTC.
    pub time: String,
    /// `None` if the run succeeded.
    pub error: Option<String>,
    /// True if `souverain serve` started the run, and so knows more about it.
    #[serde(default)]
    pub is_job: bool,
    /// True if the error consists only of failures of tenants in the roster. It then ends when they end.
    #[serde(default)]
    pub is_of_tenants: bool,
    /// End of the last run that delivered to tenants, which can be an earlier one. RFC 3339 in UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delivered: Option<String>,
}

impl LastRun {
    /// Updates the error and the time of delivery of the last full run with later retries of single tenants.
    #[must_use]
    pub fn amended(mut self, hosted: &Hosted, plan: &str) -> Self {
        if self.is_of_tenants && self.error.is_some() {
            let failing: HashSet<_> = hosted.failing(plan).map(|one| &one.tenant.name).collect();
            let groups = hosted.overview.groups.iter();
            let own =
                groups.filter(|group| group.tenants.iter().any(|name| failing.contains(name)));
            let texts: Vec<_> = own.map(|group| group.text.as_str()).collect();
            self.error = (!failing.is_empty()).then(|| texts.join("; "));
        }

        let served = hosted.tenants().filter(|tenant| tenant.is_served());
        let oldest = served
            .map(|tenant| tenant.plan(plan)?.delivered_ms)
            .min()
            .flatten();
        // A round that finds no change counts too. The roster judges each tenant that is behind.
        let current = hosted
            .tenants()
            .filter_map(|tenant| tenant.plan(plan)?.current_ms());
        let oldest = oldest
            .max(current.max())
            .map(periods::time)
            .filter(|time| !clock::is_ahead(*time, clock::now()));
        self.delivered = self.delivered.max(oldest.map(in_seconds));
        self
    }

    pub(crate) fn failed(error: String) -> Self {
        Self {
            time: snapshot::clock::now_text(),
            error: Some(error),
            is_job: false,
            is_of_tenants: false,
            delivered: None,
        }
    }

    /// Records that a run could not start, or has died. Does nothing while another run has the plan.
    pub fn record_failure(home: &Path, plan: &str, error: String) -> Result<(), Error> {
        if !is_tag(plan) {
            return Ok(());
        }
        let _visit = backing::visit(home)?;
        create_directory(home)?;
        let Some(lock) = try_take(home, plan)? else {
            return Ok(());
        };
        let lock = PlanLock {
            _lock: lock,
            start: start_file(home, plan),
            result: path(home, plan, "json"),
            killed: Vec::new(),
        };
        lock.record(Self::failed(error))
    }

    /// Returns the result of the last run that ended or was killed.
    pub fn read(home: &Path, plan: &str) -> Result<Option<Self>, Error> {
        let _visit = backing::visit(home)?;
        if let Some(time) = killed_run(home, plan) {
            let error = Some("the run was killed".to_owned());
            return Ok(Some(Self {
                time,
                error,
                is_job: false,
                is_of_tenants: false,
                delivered: last_delivery(&path(home, plan, "json")),
            }));
        }
        let path = path(home, plan, "json");
        let read = match fs::read(&path) {
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read,
        };
        let parsed = read.and_then(|text| Ok(serde_json::from_slice(&text)?));
        parsed.map_err(|cause| Error::cannot_read(&path, &cause))
    }
}

/// Returns the time of the last delivery in a file with a result. A damaged file has none.
fn last_delivery(result: &Path) -> Option<String> {
    let text = fs::read(result).ok()?;
    serde_json::from_slice::<LastRun>(&text).ok()?.delivered
}

/// Returns true while a plan runs, in any process.
#[must_use]
pub fn is_running(home: &Path, plan: &str) -> bool {
    has_begun(home, plan) && is_locked(&path(home, plan, "lock"))
}

/// Returns the start of the last run if it ended without a result.
fn killed_run(home: &Path, plan: &str) -> Option<String> {
    // Most files are empty. Locking them could delay a run that begins now.
    if !has_begun(home, plan) {
        return None;
    }
    let _lock = try_take(home, plan).ok()??;
    fs::read_to_string(start_file(home, plan))
        .ok()
        .filter(|began| !began.is_empty())
}

fn has_begun(home: &Path, plan: &str) -> bool {
    start_file(home, plan)
        .metadata()
        .is_ok_and(|found| found.len() > 0)
}

fn start_file(home: &Path, plan: &str) -> PathBuf {
    path(home, plan, backing::of(home).map_or("lock", |_| "began"))
}

fn try_take(home: &Path, plan: &str) -> io::Result<Option<FileLock>> {
    FileLock::take(&path(home, plan, "lock"), Access::Exclusive, Wait::Never)
}

/// Returns true if a process has a lock, on this server or on another one.
fn is_locked(lock: &Path) -> bool {
    try_lock(lock).is_ok_and(|(_, is_taken)| !is_taken)
        || backing::of(lock).is_some_and(|state| state.is_leased_elsewhere(lock).unwrap_or(false))
}

/// Lock of a running plan. Other runs of the same plan wait until it is dropped.
pub(crate) struct PlanLock {
    _lock: FileLock,
    start: PathBuf,
    result: PathBuf,
    /// Start of the run before this one if it was killed, and otherwise empty.
    killed: Vec<u8>,
}

impl PlanLock {
    /// Locks a plan. Waits for another run as long as the options allow.
    pub(crate) fn take(session: &Session, home: &Path, plan: &str) -> Result<Self, Error> {
        let path = path(home, plan, "lock");
        let cannot_lock = |cause: io::Error| {
            Error::failed(format!("cannot lock {}", path.display())).with_cause(&cause)
        };
        create_directory(home).map_err(cannot_lock)?;
        let lock = wait(session, home, plan)?;
        let start = start_file(home, plan);
        let killed = match fs::read(&start) {
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read.map_err(cannot_lock)?,
        };
        rewrite(&start, session.now().as_bytes()).map_err(cannot_lock)?;
        Ok(Self {
            _lock: lock,
            start,
            killed,
            result: self::path(home, plan, "json"),
        })
    }

    /// Ends the run without a result of its own.
    pub(crate) fn keep_last_result(&self) -> Result<(), Error> {
        rewrite(&self.start, &self.killed).map_err(|cause| {
            Error::failed("cannot record the end of the run in its lock").with_cause(&cause)
        })
    }

    /// Records the result of the run. If it has not delivered, keeps the time of the last one that has.
    pub(crate) fn record(&self, mut result: LastRun) -> Result<(), Error> {
        result.delivered = result.delivered.or_else(|| last_delivery(&self.result));
        result.error = result.error.map(without_cache);
        let text = serde_json::to_vec(&result).expect("plain structures serialize");
        let written = durable_file::replace(&self.result, &text);
        written
            .and_then(|()| rewrite(&self.start, b""))
            .map_err(|cause| {
                Error::failed(format!("cannot write {}", self.result.display())).with_cause(&cause)
            })
    }
}

/// Writes a file in place, because it can be a lock.
fn rewrite(path: &Path, bytes: &[u8]) -> io::Result<()> {
    private_file()
        .create(true)
        .truncate(true)
        .open(path)?
        .write_all(bytes)?;
    backing::commit(path)
}

/// Returns true if a run of the plan has ever begun.
pub(super) fn has_run(home: &Path, plan: &str) -> bool {
    is_tag(plan) && start_file(home, plan).exists()
}

/// Forgets a killed run. The caller has the lock of the plan.
pub(super) fn forget_start(home: &Path, plan: &str) -> io::Result<()> {
    rewrite(&start_file(home, plan), b"")
}

/// Locks a plan, as soon as no run has its lock.
pub(super) fn wait(session: &Session, home: &Path, plan: &str) -> Result<FileLock, Error> {
    let other = format!("another run of the plan {plan}");
    // The continuous run of another server leaves no file here.
    let has_queue = backing::of(home).is_some() || path(home, plan, CONTINUOUS_LOCK).exists();
    let _place = has_queue
        .then(|| session.take_lock(&path(home, plan, QUEUE_LOCK), &other))
        .transpose()?;
    session.take_lock(&path(home, plan, "lock"), &other)
}

/// Returns true if a command waits for the lock that a continuous run has.
pub(crate) fn is_awaited(home: &Path, plan: &str) -> bool {
    is_locked(&path(home, plan, QUEUE_LOCK))
}

/// Waits until the plan has no other continuous run, and keeps them away until the lock is dropped.
pub(crate) fn lock_continuous(
    session: &Session,
    home: &Path,
    plan: &str,
) -> Result<FileLock, Error> {
    create_directory(home)?;
    let other = format!("another continuous run of the plan {plan}");
    session.take_lock(&path(home, plan, CONTINUOUS_LOCK), &other)
}

fn create_directory(home: &Path) -> io::Result<()> {
    // With `recursive`, the directory may exist.
    access::create_private_directories(home.join("plans"))
}
