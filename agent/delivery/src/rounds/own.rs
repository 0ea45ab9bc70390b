//! The server's log of rounds. It has a home of its own, so that it shares no key and no entry with the operator's other work.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use protocol::note::VerifierKey;
use serde::{Deserialize, Serialize};
use snapshot::home::Home;
use store::{file_lock::FileLock, log::LogReader};
use tlog::{LogError, OwnLog, hosted, now_ms};

use super::Replica;
use crate::{DeliveryError, files, format::round::Label};

#[derive(Clone, Debug)]
pub struct RoundLog {
    server: PathBuf,
    path: PathBuf,
    key: VerifierKey,
}

/// Label and name of each tenant that a round has had, by the origin of its log.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Names {
    pub(super) logs: BTreeMap<String, (String, String)>,
}

impl RoundLog {
    /// Returns the path of the log's home within that of a server.
    #[must_use]
    pub fn path_in(server: &Path) -> PathBuf {
        files::path(server, "rounds")
    }

    /// Returns `None` if the server has no such log yet. Writes nothing.
    pub fn open(server: &Path) -> Result<Option<Self>, DeliveryError> {
        let path = Self::path_in(server);
        let Some(log) = tlog::open_own(&path)? else {
            return Ok(None);
        };
        let key = tlog::key_history(&log)?.key().clone();
        Ok(Some(Self {
            server: server.to_owned(),
            path,
            key,
        }))
    }

    pub fn open_or_create(server: &Path, session: [u8; 16]) -> Result<Self, DeliveryError> {
        if let Some(log) = Self::open(server)? {
            return Ok(log);
        }
        let _lock = lock(server)?;
        let path = Self::path_in(server);
        let home = Home::open(&path).or_else(|_| Home::init_without_keys(&path))?;
        let key = OwnLog::new(&home, session).vkey(now_ms())?;
        Ok(Self {
            server: server.to_owned(),
            path,
            key,
        })
    }

    #[must_use]
    pub fn server(&self) -> &Path {
        &self.server
    }

    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    #[must_use]
    pub fn key(&self) -> &VerifierKey {
        &self.key
    }

    #[must_use]
    pub fn origin(&self) -> &str {
        self.key.name()
    }

    pub fn reader(&self) -> Result<LogReader, DeliveryError> {
        Ok(tlog::open_own(&self.path)?.ok_or(LogError::Empty)?)
    }

    /// Returns the home for a command that may sign. Pauses it if it comes from a backup.
    pub fn home(&self) -> Result<Home, DeliveryError> {
        if self.is_paused()? {
            hosted::pause(&self.path)?;
        }
        Ok(Home::open(&self.path)?)
    }

    /// Returns the name of each tenant that a round has had.
    #[must_use]
    pub fn names(&self) -> BTreeMap<Label, String> {
        let logs = self.read_names().logs.into_values();
        logs.filter_map(|(label, name)| Some((label.parse().ok()?, name)))
            .collect()
    }

    /// Excludes all other writers of the log, and of its leaves.
    pub fn lock(&self) -> Result<FileLock, DeliveryError> {
        lock(&self.server)
    }

    /// Returns the log as a replica to read. Entries come back through [`Self::take_back`].
    #[must_use]
    pub fn replica(&self) -> Replica {
        Replica::at(tlog::paths::own_dir(&self.path), self.origin())
    }

    /// Treats a damaged file as empty: the next round finds the names of all present tenants again.
    pub(super) fn read_names(&self) -> Names {
        files::read_state(&self.names_file())
            .ok()
            .flatten()
            .unwrap_or_default()
    }

    pub(super) fn names_file(&self) -> PathBuf {
        self.path.join("names.json")
    }
}

fn lock(server: &Path) -> Result<FileLock, DeliveryError> {
    files::lock(&files::path(server, "rounds.lock"))
}
