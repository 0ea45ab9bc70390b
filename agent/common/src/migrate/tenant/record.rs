//! Records each move in the home before its commit, so that a repeat completes it, and adds no second tenant.

use std::{
    fs,
    path::{Path, PathBuf},
};

use owners::tenant::put_back::{Holding, NewKey, Receipt};
use protocol::migration::Content;
use serde::{Deserialize, Serialize};
use snapshot::{disk::durable_file, home::Home};
use store::file_lock::FileLock;
use system::files;

use super::uploads::Paths;
use crate::{Error, ErrorCode, Session, output_file::cannot_write, text::Printable};

const DIRECTORY: &str = "moves";

#[derive(Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) root: String,
    pub(super) began: String,
    pub(super) receipt: Receipt,
    pub(super) keys: Vec<NewKey>,
    /// Empty when all files have arrived.
    pub(super) files: Paths,
    /// Contents of the tables after the commit. Without them, the commit may or may not have happened.
    pub(super) read_back: Option<Vec<Content>>,
    /// Text of the statement, when all files have arrived.
    pub(super) statement: Option<String>,
}

/// Moves of one tenant of another operator. No other move of the home runs meanwhile.
pub(super) struct Records {
    directory: PathBuf,
    /// Start of the names of the tenant's records.
    start: String,
    /// Record for the target.
    pub(super) path: PathBuf,
    _lock: FileLock,
}

impl Records {
    /// `origin` is the same for all deliveries of the tenant.
    pub(super) fn lock(
        session: &Session,
        home: &Home,
        origin: &[&str],
        target: &[u8],
    ) -> Result<Self, Error> {
        let directory = home.path().join(DIRECTORY);
        let created =
            fs::create_dir_all(&directory).and_then(|()| files::sync_directory(home.path()));
        created.map_err(|cause| cannot_write(&directory, &cause))?;
        let digest = |bytes: &[u8]| blake3::hash(bytes).to_hex()[..24].to_owned();
        let start = digest(origin.join("\0").as_bytes());
        Ok(Self {
            _lock: session.take_lock(&directory.join("lock"), "the move of another tenant")?,
            path: directory.join(format!("{start}-{}.json", digest(target))),
            directory,
            start,
        })
    }

    /// Returns the move whose rows the target has. It tries those to other addresses too, because one database can have several.
    pub(super) fn find(
        &mut self,
        mut read_back: impl FnMut(&Receipt) -> Result<Holding, Error>,
    ) -> Result<Option<Record>, Error> {
        let entries =
            fs::read_dir(&self.directory).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let mut entries = entries.map_err(|cause| Error::cannot_read(&self.directory, &cause))?;
        entries.retain(|entry| {
            entry.file_name().to_string_lossy().starts_with(&self.start)
                && entry.path().extension() == self.path.extension()
        });
        entries.sort_by_key(|entry| entry.path() != self.path);
        for path in entries.iter().map(fs::DirEntry::path) {
            let record = read(&path)?;
            let found = read_back(&record.receipt)?;
            // Without a known commit, the id can be that of another customer, who has the same default rows.
            let is_committed = path == self.path && record.read_back.is_some();
            let percent_min = if is_committed { 50 } else { 90 };
            if 100 * found.recognised > percent_min * found.sampled {
                self.path = path;
                return Ok(Some(record));
            }
            if path == self.path && found.rows > 0 && (found.recognised > 0 || is_committed) {
                return Err(self.refusal(
                    &record,
                    "its rows have changed since, or the id is now that of another tenant",
                ));
            }
        }
        Ok(None)
    }

    pub(super) fn refusal(&self, record: &Record, detail: &str) -> Error {
        let id = Printable(&record.receipt.tenant);
        Error::failed(format!("the tenant has already moved here from {}, with the id {id}; {detail}", record.root))
            .with_code(ErrorCode::TargetExists)
            .with_hint(format!("nothing was changed; to move it again, remove that tenant; to add a second one, delete {}", self.path.display()))
    }

    /// Durable on return.
    pub(super) fn save(&self, record: &Record) -> Result<(), Error> {
        let bytes = serde_json::to_vec(record).expect("plain structures serialize");
        durable_file::replace(&self.path, &bytes).map_err(|cause| cannot_write(&self.path, &cause))
    }
}

fn read(path: &Path) -> Result<Record, Error> {
    let record = fs::read(path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
    record.map_err(|cause| {
        Error::cannot_read(path, &cause).with_hint(
            "it records a move of this tenant; if the database lacks the tenant, delete the file",
        )
    })
}
