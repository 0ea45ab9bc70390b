//! Settings of the holders of a home, each in `holders/NAME/holder.json`.

use std::{
    ffi::OsString,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::LazyLock,
};

use jiff::{Span, Timestamp, tz::TimeZone};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use snapshot::{disk::durable_file, home::Home, name::Name};
use store::{
    Disk,
    backing::{self, Lease, Visit},
};
use system::{
    access,
    locks::{self, Access},
};

use super::{Address, CopyError, Environment};

pub(super) const DIRECTORY: &str = "holders";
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
    /// Profile of AWS that was in use when the holder was added.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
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
    /// Name of a tenant's bucket for deliveries.
    pub const TENANT_BUCKET: &str = "tenant-bucket";
    /// Empty file in the directory of any other holder that a tenant has added.
    pub const TENANT_MARK: &str = "of-tenant";

    /// Returns true if a tenant has added the holder with this name.
    #[must_use]
    pub fn is_of_tenant(home: &Path, name: &Name) -> bool {
        let _visit = visit(home);
        name.as_str() == Self::TENANT_BUCKET
            || directory(home, name).join(Self::TENANT_MARK).exists()
    }

    /// Returns the variables that count for this holder. That of a tenant gets none of the operator's.
    #[must_use]
    pub fn environment<'a>(&self, home: &Home, given: &'a Environment) -> &'a Environment {
        static EMPTY: LazyLock<Environment> = LazyLock::new(Environment::default);
        // A tenant cannot add a bucket without a key of its own.
        if self.options.credentials.is_some() && Self::is_of_tenant(home.path(), &self.name) {
            return &EMPTY;
        }
        given
    }

    /// Returns all holders of a home, sorted by name.
    pub fn list(home: &Path) -> Result<Vec<Self>, CopyError> {
        let _visit = visit(home)?;
        let names = Self::names(home)?;
        names.iter().map(|name| Self::find(home, name)).collect()
    }

    /// Returns the sorted names of the holders of a home, also of those whose settings are damaged.
    pub fn names(home: &Path) -> Result<Vec<Name>, CopyError> {
        let _visit = visit(home)?;
        let directory = home.join(DIRECTORY);
        let mut names = Vec::new();
        for name in names_in(&directory)? {
            let parsed = name.to_string_lossy().parse::<Name>().ok();
            names.extend(parsed.filter(|_| directory.join(name).join(FILE).exists()));
        }
        names.sort();
        Ok(names)
    }

    /// Returns the time when the settings of a holder were last saved.
    pub(crate) fn changed(home: &Path, name: &Name) -> Option<std::time::SystemTime> {
        fs::metadata(directory(home, name).join(FILE))
            .ok()?
            .modified()
            .ok()
    }

    /// Deletes everything that a home knows about a holder.
    pub fn remove(home: &Path, name: &Name) -> Result<(), CopyError> {
        let _visit = visit(home)?;
        let directory = directory(home, name);
        // After a kill, no other holder of this name must inherit the records. So the directory gets a name that none can have.
        let removed = home.join(DIRECTORY).join(format!(".removed-{name}"));
        let remove = || {
            if removed.exists() {
                fs::remove_dir_all(&removed)?;
            }
            system::files::rename(&directory, &removed)?;
            fs::remove_dir_all(&removed)?;
            backing::commit(home)
        };
        remove().map_err(CopyError::io("delete", &directory))
    }

    /// Returns false for a bucket whose credentials are in the environment of other commands.
    pub(crate) fn has_credentials(&self, environment: &Environment) -> bool {
        !matches!(&self.address, Address::Bucket(_))
            || self.options.credentials.is_some()
            || self.options.profile.is_some()
            || environment
                .variables()
                .any(|(name, _)| !name.starts_with("SOUVERAIN_") && name != "AWS_CA_BUNDLE")
    }

    /// Returns the folder of this node in a directory or bucket.
    pub fn folder(&self, home: &Home) -> String {
        let folder = self.options.folder.clone();
        folder.unwrap_or_else(|| home.peer_id().to_string())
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
                options: Options {
                    credentials: options.credentials.as_deref().map(backing::local_path),
                    ..options
                },
            }),
            Some(_) => Err(CopyError::Damaged(path)),
        }
    }

    /// Adds the holder to a home, or replaces its settings. Durable on return.
    pub fn save(&self, home: &Path) -> Result<(), CopyError> {
        let _visit = visit(home)?;
        let stored = Stored {
            v: 1,
            address: self.address.clone(),
            options: Options {
                credentials: self
                    .options
                    .credentials
                    .as_deref()
                    .map(backing::portable_path),
                ..self.options.clone()
            },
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

    /// Returns the file with the settings of the bucket that a hosted tenant has named, which need not exist.
    #[must_use]
    pub fn tenant_bucket_file(home: &Path) -> PathBuf {
        home.join(DIRECTORY).join(Self::TENANT_BUCKET).join(FILE)
    }

    /// Returns the paths outside the home that a copy uses: the credentials, and the folder of this node in a directory.
    #[must_use]
    pub fn paths(&self) -> Vec<PathBuf> {
        let folder = match (&self.address, &self.options.folder) {
            (Address::Directory(path), Some(folder)) => Some(path.join(folder)),
            _ => None,
        };
        folder
            .into_iter()
            .chain(self.options.credentials.clone())
            .collect()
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

pub(crate) fn directory(home: &Path, name: &Name) -> PathBuf {
    home.join(DIRECTORY).join(name.as_str())
}

pub(super) fn visit(path: &Path) -> Result<Visit, CopyError> {
    backing::visit(path).map_err(CopyError::io("read", path))
}

/// Creates a private directory and its parents. They are durable no later than their first file.
pub(crate) fn create_directory(path: &Path) -> Result<(), CopyError> {
    let create = || {
        // The last ancestor of a relative path is empty, and cannot be opened.
        let path = &std::path::absolute(path)?;
        let missing = path.ancestors().take_while(|one| !one.exists()).count();
        access::create_private_directories(path)?;
        let mut parents = path.ancestors().skip(1).take(missing);
        parents.try_for_each(|parent| Disk::default().sync_dir_before(parent))
    };
    create().map_err(CopyError::io("create", path))
}

/// Returns the names in a directory, or none if it does not exist.
pub(crate) fn names_in(directory: &Path) -> Result<Vec<OsString>, CopyError> {
    let read = || {
        fs::read_dir(directory)?
            .map(|entry| Ok(entry?.file_name()))
            .collect::<io::Result<_>>()
    };
    match read() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        names => names.map_err(CopyError::io("read", directory)),
    }
}

/// Returns `None` if the file does not exist.
pub(crate) fn read_json<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, CopyError> {
    let _visit = visit(path)?;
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

/// Waits for the lock on a directory, which lasts until the result is dropped. Others must hold it only briefly.
pub(crate) fn lock_directory(path: &Path) -> Result<(Lease, File), CopyError> {
    let _visit = visit(path)?;
    let lock = || {
        let file = locks::open_directory(path)?;
        locks::lock(&file, Access::Exclusive)?;
        Ok((Lease::wait(&path.join("directory.lock"))?, file))
    };
    lock().map_err(CopyError::io("lock", path))
}
