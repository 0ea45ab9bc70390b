//! Locks plans while they run, and remembers the result of their last run.
//!
//! `HOME/plans/` has these files for each plan. `NAME.lock` is locked during a run, and contains its start until it ends.
//! `NAME.json` contains the result of the last run, and `NAME.dialects` the dialects of its CSV files.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, Read, Write},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use snapshot::disk::durable_file;
use store::file_lock::try_lock;

use crate::{Error, Session};

/// Extensions of the files with results of runs.
pub(super) const RESULTS: [&str; 2] = ["json", "dialects"];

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
}

impl LastRun {
    /// Returns the result of the last run that ended or was killed.
    pub fn read(home: &Path, plan: &str) -> Result<Option<Self>, Error> {
        if let Some(time) = killed_run(&path(home, plan, "lock")) {
            let error = Some("the run was killed".to_owned());
            return Ok(Some(Self {
                time,
                error,
                is_job: false,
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

/// Returns the start of the last run if it ended without a result.
fn killed_run(lock: &Path) -> Option<String> {
    // Most files are empty. Locking them could delay a run that begins now.
    if lock.metadata().ok()?.len() == 0 {
        return None;
    }
    let (mut file, is_locked) = try_lock(lock).ok()?;
    let mut began = String::new();
    file.read_to_string(&mut began).ok()?;
    (is_locked && !began.is_empty()).then_some(began)
}

/// Lock of a running plan. Other runs of the same plan wait until it is dropped.
pub(crate) struct PlanLock {
    file: File,
    result: PathBuf,
}

impl PlanLock {
    /// Locks a plan. Waits for another run as long as the options allow.
    pub(crate) fn take(session: &Session, home: &Path, plan: &str) -> Result<Self, Error> {
        let path = path(home, plan, "lock");
        let cannot_lock = |cause: io::Error| {
            Error::failed(format!("cannot lock {}", path.display())).with_cause(&cause)
        };
        let directory = home.join("plans");
        if !directory.is_dir() {
            let mut builder = DirBuilder::new();
            // Another run can create the directory at the same time.
            let created = builder.recursive(true).mode(0o700).create(&directory);
            created.map_err(cannot_lock)?;
        }
        let mut file = wait(session, home, plan)?;
        let written = file.set_len(0);
        let written = written.and_then(|()| file.write_all(session.now().as_bytes()));
        written.map_err(cannot_lock)?;
        Ok(Self {
            file,
            result: self::path(home, plan, "json"),
        })
    }

    /// Records the result of the run.
    pub(crate) fn record(&self, result: &LastRun) -> Result<(), Error> {
        let text = serde_json::to_vec(result).expect("plain structures serialize");
        let written = durable_file::replace(&self.result, &text);
        written
            .and_then(|()| self.file.set_len(0))
            .map_err(|cause| {
                Error::failed(format!("cannot write {}", self.result.display())).with_cause(&cause)
            })
    }
}

/// Locks a plan, as soon as no run has its lock.
pub(super) fn wait(session: &Session, home: &Path, plan: &str) -> Result<File, Error> {
    let other = format!("another run of the plan {plan}");
    session.lock(&path(home, plan, "lock"), &other)
}

/// Returns the path of a file of a plan, whose name is a valid tag.
pub(crate) fn path(home: &Path, plan: &str, extension: &str) -> PathBuf {
    home.join("plans").join(format!("{plan}.{extension}"))
}
