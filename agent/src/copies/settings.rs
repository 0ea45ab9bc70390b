//! Settings of the holders of a home, each in `holders/NAME/holder.json`.

use std::{
    fs::{self, DirBuilder, File},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use jiff::{Span, Timestamp, tz::TimeZone};
use rustix::fs::{FlockOperation, flock};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use snapshot::{disk::durable_file, name::Name};

use super::{Address, CopyError};

const DIRECTORY: &str = "holders";
const FILE: &str = "holder.json";

/// Settings of a holder. They contain no secret.
#[derive(Clone, Debug)]
pub struct Settings {
    pub name: Name,
    pub address: Address,
    pub options: Options,
}

/// Options of `souverain copy add`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// True if the holder gets every export, and not only those that a plan or a command sends to it.
    pub gets_every_export: bool,
    /// Minimum time for which a copy stays.
    pub keep_at_least: Option<Span>,
    /// Limit for the bytes per second, as in `agent run --limit-upload`.
    pub limit: Option<String>,
    /// Private file with the credentials. Without one, they come from the environment.
    pub credentials: Option<PathBuf>,
    /// URL of a server for object storage.
    pub endpoint: Option<String>,
    pub region: Option<String>,
    /// Folder of this node in a directory or bucket.
    pub folder: Option<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Stored {
    v: u8,
    address: Address,
    options: Options,
}

impl Settings {
    /// Returns all holders of a home, sorted by name.
    pub fn list(home: &Path) -> Result<Vec<Self>, CopyError> {
        let directory = home.join(DIRECTORY);
        let entries = match fs::read_dir(&directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.map_err(CopyError::io("read", &directory))?,
        };
        let mut all = Vec::new();
        for entry in entries {
            let name = entry
                .map_err(CopyError::io("read", &directory))?
                .file_name();
            match name
                .to_string_lossy()
                .parse()
                .map(|name| Self::find(home, &name))
            {
                Ok(Err(CopyError::Unknown(_))) | Err(_) => {}
                Ok(found) => all.push(found?),
            }
        }
        all.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(all)
    }

    pub fn find(home: &Path, name: &Name) -> Result<Self, CopyError> {
        let path = directory(home, name).join(FILE);
        match read_json::<Stored>(&path)? {
            None => Err(CopyError::Unknown(name.clone())),
            Some(Stored {
                v: 1,
                address,
                options,
            }) => Ok(Self {
                name: name.clone(),
                address,
                options,
            }),
            Some(_) => Err(CopyError::Damaged(path)),
        }
    }

    /// Adds the holder to a home, or replaces its settings. Durable on return.
    pub fn save(&self, home: &Path) -> Result<(), CopyError> {
        let stored = Stored {
            v: 1,
            address: self.address.clone(),
            options: self.options.clone(),
        };
        let directory = self.directory(home);
        create_directory(&directory)?;
        write_json(&directory.join(FILE), &stored)
    }

    /// Returns the directory in which a home keeps what it knows about the holder.
    #[must_use]
    pub fn directory(&self, home: &Path) -> PathBuf {
        directory(home, &self.name)
    }

    /// Returns the end of the minimum time of a copy that is made at `since`.
    #[must_use]
    pub fn kept_until(&self, since: Timestamp) -> Option<Timestamp> {
        let end = since
            .to_zoned(TimeZone::UTC)
            .checked_add(self.options.keep_at_least?);
        Some(end.map_or(Timestamp::MAX, |end| end.timestamp()))
    }
}

pub(super) fn directory(home: &Path, name: &Name) -> PathBuf {
    home.join(DIRECTORY).join(name.as_str())
}

/// Creates a private directory and its parents, durably.
pub(crate) fn create_directory(path: &Path) -> Result<(), CopyError> {
    let missing = path.ancestors().take_while(|one| !one.exists()).count();
    let create = || {
        DirBuilder::new().recursive(true).mode(0o700).create(path)?;
        let mut parents = path.ancestors().skip(1).take(missing);
        parents.try_for_each(|parent| File::open(parent)?.sync_all())
    };
    create().map_err(CopyError::io("create", path))
}

/// Returns `None` if the file does not exist.
pub(crate) fn read_json<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, CopyError> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        bytes => bytes.map_err(CopyError::io("read", path))?,
    };
    let parsed = serde_json::from_slice(&bytes);
    parsed
        .map(Some)
        .map_err(|_| CopyError::Damaged(path.to_owned()))
}

/// Replaces a file atomically and durably.
pub(crate) fn write_json(path: &Path, value: &impl Serialize) -> Result<(), CopyError> {
    let bytes = serde_json::to_vec(value).map_err(io::Error::other);
    let written = bytes.and_then(|bytes| durable_file::replace(path, &bytes));
    written.map_err(CopyError::io("write", path))
}

/// Waits for the lock on a directory, which lasts until the file is closed. Others must hold it only briefly.
pub(crate) fn lock_directory(path: &Path) -> Result<File, CopyError> {
    let lock = || {
        let file = File::open(path)?;
        rustix::io::retry_on_intr(|| flock(&file, FlockOperation::LockExclusive))?;
        Ok(file)
    };
    lock().map_err(CopyError::io("lock", path))
}
