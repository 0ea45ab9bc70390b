//! The source or the target of a move.
//!
//! A shared state is closed by its record, which every command reads. A home on a disk is closed while it lacks the file `version`.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use delivery::{homes, rounds::RoundLog};
use operations::{Error, ErrorCode, shared_state};
use serde::{Deserialize, Serialize};
use snapshot::{home, name::Name};
use store::{Disk, backing};
use system::{
    disks, files,
    locks::{self, Access},
};

pub(super) const RECORD: &str = "server-move.json";
pub(super) const VERSION: &str = "version";
pub(super) const VERSION_MOVED: &str = "version.moved";
/// Link by which a closed home explains itself.
pub(super) const MOVED_TO: &str = "moved-to";

pub(super) struct Side {
    pub(super) home: PathBuf,
    pub(super) tenants: PathBuf,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Record {
    /// Id of one attempt.
    pub(super) id: String,
    /// Hash of the key of the server.
    pub(super) server: String,
    /// Directory of the tenants in the source, whose roster cannot be asked while it is closed.
    pub(super) tenants: PathBuf,
    pub(super) phase: Phase,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Phase {
    Leaving,
    Left,
    Arriving,
    Copied,
    Arrived,
}

impl Record {
    pub(super) fn read(home: &Path) -> Result<Option<Self>, Error> {
        let path = home.join(RECORD);
        let read = fs::read(&path).and_then(|json| Ok(serde_json::from_slice(&json)?));
        if_present(read).map_err(|cause| Error::cannot_read(&path, &cause))
    }
}

/// Decodes the record of a move, and encodes it again. For the fuzzer.
#[doc(hidden)]
#[must_use]
pub fn recode_record(json: &[u8]) -> Option<Vec<u8>> {
    let record: Record = serde_json::from_slice(json).ok()?;
    Some(serde_json::to_vec(&record).expect("a path from JSON is UTF-8"))
}

impl Side {
    pub(super) fn of_state() -> Self {
        Self::below(&backing::local_path(Path::new(backing::PORTABLE_ROOT)))
    }

    pub(super) fn below(directory: &Path) -> Self {
        Self {
            home: directory.join(backing::SERVER),
            tenants: directory.join(backing::TENANTS),
        }
    }

    pub(super) fn is_shared(&self) -> bool {
        backing::of(&self.home).is_some()
    }

    pub(super) fn server_id(&self) -> Result<String, Error> {
        let key = shared_state::read_file(&self.home.join("node.key"))?;
        Ok(blake3::hash(&key).to_string())
    }

    pub(super) fn record(&self) -> Result<Option<Record>, Error> {
        Record::read(&self.home)
    }

    pub(super) fn enter(&self, record: &Record, phase: Phase) -> Result<(), Error> {
        let json = serde_json::to_vec(&Record {
            phase,
            ..record.clone()
        })
        .map_err(io::Error::from)?;
        shared_state::write_file(&self.home.join(RECORD), &json)
    }

    /// Returns the paths of all hosted homes within the directory of the tenants. Caches none of them.
    pub(super) fn hosted(&self) -> Result<Vec<PathBuf>, Error> {
        let mut all = Vec::new();
        for parent in ["", homes::REMOVED] {
            for name in names_in(&self.tenants.join(parent))? {
                let is_tenant =
                    parent == homes::REMOVED || name.to_string_lossy().parse::<Name>().is_ok();
                let name = Path::new(parent).join(name);
                let path = self.tenants.join(&name);
                let is_home = match backing::of(&path) {
                    Some(state) => is_tenant && state.revision(&path)?.is_some(),
                    None => is_tenant && home::is_home(&path) && path != self.home,
                };
                all.extend(is_home.then_some(name));
            }
        }
        Ok(all)
    }

    /// Deletes what an earlier attempt has written to a target.
    pub(super) fn clear(&self) -> Result<(), Error> {
        if let Some(state) = backing::of(&self.home) {
            for name in self.hosted()? {
                state.move_home(&self.tenants.join(name), None)?;
            }
        } else {
            if_present(fs::remove_dir_all(&self.tenants))?;
            Disk::default().create_dir(&self.tenants)?;
        }
        self.delete_below(Path::new(""))?;
        Ok(backing::commit(&self.home)?)
    }

    fn delete_below(&self, directory: &Path) -> Result<(), Error> {
        // A state never loses the key or the log of a home. The new copy overwrites them.
        let kept: &[&str] = if self.is_shared() {
            &[RECORD, "node.key", "log/own/entries"]
        } else {
            &[RECORD]
        };
        for name in names_in(&self.home.join(directory))? {
            let name = directory.join(name);
            let path = self.home.join(&name);
            match (
                kept.iter().any(|one| Path::new(one).starts_with(&name)),
                path.is_dir(),
            ) {
                (true, true) => self.delete_below(&name)?,
                (true, false) => {}
                (false, true) => fs::remove_dir_all(path)?,
                (false, false) => fs::remove_file(path)?,
            }
        }
        Ok(())
    }

    /// Makes a complete target durable.
    pub(super) fn flush(&self) -> Result<(), Error> {
        if self.is_shared() {
            return Ok(backing::commit(&self.home)?);
        }
        if homes::is_bare(&self.tenants) {
            // After the purge of the last tenant, the directory would look like a disk that is not mounted.
            store::Disk::default().create_dir(&self.tenants.join(homes::REMOVED))?;
        }
        homes::mark(&self.tenants, &self.home)?;
        Ok(disks::Tree::open(&self.home)?.flush()?)
    }

    /// Keeps all commands from opening a home of a source.
    pub(super) fn close(&self, home: &Path) -> Result<(), Error> {
        if self.is_shared() {
            return Ok(());
        }
        if_present(fs::remove_file(home.join(MOVED_TO)))?;
        files::symlink(backing::PORTABLE_ROOT, home.join(MOVED_TO))?;
        rename_versions(home, VERSION, VERSION_MOVED)
    }

    /// Opens all homes, that of the server last.
    pub(super) fn open(&self) -> Result<(), Error> {
        if self.is_shared() {
            return Ok(());
        }
        let hosted = self
            .hosted()?
            .into_iter()
            .map(|name| self.tenants.join(name));
        for home in hosted.chain([self.home.clone()]) {
            rename_versions(&home, VERSION_MOVED, VERSION)?;
            if_present(fs::remove_file(home.join(MOVED_TO)))?;
        }
        Ok(())
    }

    /// Makes a source usable again that has begun to leave.
    pub(super) fn stay(&self) -> Result<(), Error> {
        if self
            .record()?
            .is_some_and(|record| record.phase == Phase::Leaving)
        {
            self.open()?;
            fs::remove_file(self.home.join(RECORD))?;
            Disk::default().sync_dir(&self.home)?;
        }
        Ok(())
    }
}

/// Keeps the commands of this machine away from a home. Each of them has a shared lock on the directory.
pub(super) fn lock(home: &Path) -> Result<File, Error> {
    let directory =
        locks::open_directory(home).map_err(|cause| Error::cannot_read(home, &cause))?;
    match locks::try_lock(&directory, Access::Exclusive) {
        Ok(true) => Ok(directory),
        Ok(false) => Err(Error::failed(format!(
            "a server, a job or another command uses {}",
            home.display()
        ))
        .with_code(ErrorCode::HomeLocked)
        .with_hint("stop the server and its timers, and wait until its jobs have ended")),
        Err(cause) => Err(cause.into()),
    }
}

/// Returns the sorted names in a directory, which need not exist.
pub(super) fn names_in(directory: &Path) -> Result<Vec<PathBuf>, Error> {
    let listed = fs::read_dir(directory).and_then(|entries| {
        entries
            .map(|entry| Ok(PathBuf::from(entry?.file_name())))
            .collect()
    });
    let mut names: Vec<_> = if_present(listed)
        .map_err(|cause| Error::cannot_read(directory, &cause))?
        .unwrap_or_default();
    names.sort();
    Ok(names)
}

pub(super) fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// Renames a file durably in a home, and in that of its log of rounds.
fn rename_versions(home: &Path, old: &str, new: &str) -> Result<(), Error> {
    for home in [&RoundLog::path_in(home), home] {
        if if_present(fs::rename(home.join(old), home.join(new)))?.is_some() {
            Disk::default().sync_dir(home)?;
        }
    }
    Ok(())
}
