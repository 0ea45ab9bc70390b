//! Finds the homes of the tenants that get deliveries, for commands in the home of the server.

use std::{
    env, fs, io,
    path::{self, Path, PathBuf},
};

use snapshot::{disk::durable_file, home, name::Name};
use store::backing::{self, Visit};
use system::names;
use toml_edit::{DocumentMut, Item};

use crate::{DeliveryError, account_state::State, files};

/// Directory among the homes of the tenants that contains those of removed ones.
pub const REMOVED: &str = ".removed";
/// File in the directory of the tenants with the path of the server's own home.
pub const SERVER_FILE: &str = ".server";
pub(crate) const SETTINGS: &str = "tenant.toml";

/// Home of a tenant with an id.
#[derive(Debug)]
pub struct Hosted {
    pub name: String,
    pub path: PathBuf,
    /// State with an `id`, or an error that concerns only this tenant.
    pub state: Result<State, DeliveryError>,
    pub has_key: bool,
    pub is_suspended: bool,
}

/// Directory in which a plan has stated its promise.
pub(crate) struct Served {
    pub(crate) plan: String,
    pub(crate) directory: PathBuf,
    /// False if no run of the plan had a tenant to deliver to.
    pub(crate) has_delivered: bool,
}

/// Returns the directory of the tenants: the given one, or that of `SOUVERAIN_TENANTS`, of `serve.toml`, or of the last server.
pub fn directory(home: &Path, given: Option<&Path>) -> Result<Option<PathBuf>, DeliveryError> {
    if let Some(backing) = backing::of(home) {
        return Ok(is_shared_server(home).then(|| backing.root().join(backing::TENANTS)));
    }
    let variable = |name| env::var_os(name).filter(|path| !path.is_empty());
    let named = variable("SOUVERAIN_TENANTS").map(PathBuf::from);
    if let Some(path) = given.map(Path::to_owned).or(named) {
        return Ok(Some(path));
    }
    let config = variable("SOUVERAIN_CONFIG").map_or(home.join("serve.toml"), PathBuf::from);
    for file in [config, home.join("serve/last-start.toml")] {
        if let Some(path) = settings(&file)?.get("tenants").and_then(Item::as_str) {
            return Ok(Some(file.with_file_name("").join(path)));
        }
    }
    Ok(None)
}

/// Returns the tenants that have an id or a damaged state, in the order of their names.
pub fn list(directory: &Path) -> Result<Vec<Hosted>, DeliveryError> {
    let mut homes = Vec::new();
    for path in paths(directory)?
        .into_iter()
        .filter(|path| is_directory(path))
    {
        let _visit = visit(&path)?;
        let name = path.file_name().unwrap_or_default().display().to_string();
        let state = State::read(&path);
        if !state.as_ref().is_ok_and(State::is_blank) {
            homes.push(Hosted {
                has_key: !home::lacks_recipients(&path),
                is_suspended: is_suspended(&path),
                name,
                path,
                state,
            });
        }
    }
    Ok(homes)
}

/// Returns true if two ids are equal in any database, like `42`, `042` and `42.0`.
#[must_use]
pub fn is_same_id(a: &str, b: &str) -> bool {
    let number = |id: &str| {
        let (whole, fraction) = id.trim().split_once('.').unwrap_or((id.trim(), ""));
        let is_whole = fraction.bytes().all(|digit| digit == b'0');
        whole.parse::<i128>().ok().filter(|_| is_whole)
    };
    let is_uuid = |id: &str| id.len() == 36 && id.matches('-').count() == 4;
    a == b
        || number(a).is_some_and(|a| Some(a) == number(b))
        || (is_uuid(a) && a.eq_ignore_ascii_case(b))
}

/// Returns the home of the server that a directory of tenants names.
#[must_use]
pub fn server_of(directory: &Path) -> Option<PathBuf> {
    match backing::of(directory).map(|backing| backing.root()) {
        Some(root) => {
            (directory == root.join(backing::TENANTS)).then(|| root.join(backing::SERVER))
        }
        None => read_path(&directory.join(SERVER_FILE)),
    }
}

/// Writes the path of the server's home into a directory of tenants.
pub fn mark(directory: &Path, server: &Path) -> Result<(), DeliveryError> {
    if backing::of(directory).is_some() {
        // The log of a home with this directory packs its details. Otherwise each tenant would add files that all commits compare.
        let path = files::path(server, SERVER_FILE);
        return files::make_parents(&path).map_err(DeliveryError::io("write", &path));
    }
    if server_of(directory).as_deref() == Some(server) {
        return Ok(());
    }
    let path = directory.join(SERVER_FILE);
    durable_file::replace(&path, server.as_os_str().as_encoded_bytes())
        .map_err(DeliveryError::io("write", &path))
}

/// Returns true for the home of the server in a shared state.
pub(crate) fn is_shared_server(home: &Path) -> bool {
    backing::of(home).is_some_and(|backing| home == backing.root().join(backing::SERVER))
}

/// Returns the home of the server, if this is the path of a hosted home in a shared state.
pub(crate) fn shared_server_of(home: &Path) -> Option<PathBuf> {
    backing::of(home)?;
    home.file_name()?.to_str()?.parse::<Name>().ok()?;
    server_of(home.parent()?)
}

/// Keeps a hosted home in the cache of a shared state. A damaged home gives no error here, but when it is read.
pub(crate) fn visit(home: &Path) -> Result<Visit, DeliveryError> {
    match shared_server_of(home).map(|_| backing::visit(home)) {
        Some(Ok(visit)) => Ok(visit),
        Some(Err(cause)) if cause.kind() != io::ErrorKind::InvalidData => {
            Err(DeliveryError::io("fetch", home)(cause))
        }
        _ => Ok(Visit::default()),
    }
}

/// Makes the commits of other servers visible, if a home is in a shared state.
pub(crate) fn refresh(home: &Path) -> Result<(), DeliveryError> {
    let refreshed = backing::of(home).map_or(Ok(()), |backing| backing.refresh());
    refreshed.map_err(DeliveryError::io("fetch", home))
}

/// Returns true for a directory, and for a home that is not cached.
fn is_directory(path: &Path) -> bool {
    backing::of(path).is_some() || path.is_dir()
}

/// Returns the entries of a directory that have the name of a tenant, in the order of their names.
pub(crate) fn paths(directory: &Path) -> Result<Vec<PathBuf>, DeliveryError> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory).map_err(DeliveryError::io("read", directory))? {
        let name = entry
            .map_err(DeliveryError::io("read", directory))?
            .file_name();
        names.extend(
            name.into_string()
                .ok()
                .filter(|name| name.parse::<Name>().is_ok()),
        );
    }
    names.sort();
    Ok(names.iter().map(|name| directory.join(name)).collect())
}

/// Returns true if a directory has no trace of a tenant, like a mount point without its disk.
#[must_use]
pub fn is_bare(directory: &Path) -> bool {
    let is_home = |entry: fs::DirEntry| {
        entry.file_name().to_string_lossy().parse::<Name>().is_ok() && is_directory(&entry.path())
    };
    let mut entries = fs::read_dir(directory).into_iter().flatten().flatten();
    !directory.join(REMOVED).exists() && !entries.any(is_home)
}

/// Returns the directories that the settings and the last runs of a server name.
pub(crate) fn named_directories(home: &Path) -> Vec<PathBuf> {
    // `SOUVERAIN_TENANTS` alone makes no server: it is also set for commands in hosted homes.
    let is_server =
        is_shared_server(home) || home.join("serve").exists() || home.join("serve.toml").exists();
    let configured = is_server.then(|| directory(home, None).ok().flatten());
    let mut all = Vec::from_iter(configured.flatten().as_deref().map(resolve));
    all.retain(|one| resolve(home).parent() != Some(one));
    all.extend(served(home).into_iter().map(|one| one.directory));
    all
}

/// Reads the files that runs leave in `HOME/plans`. A server without a roster has no other record of its rounds.
pub(crate) fn served(home: &Path) -> Vec<Served> {
    let read = |entry: fs::DirEntry| {
        let file = entry.path();
        Some(Served {
            plan: entry
                .file_name()
                .to_str()?
                .strip_suffix(".tenants")?
                .to_owned(),
            directory: resolve(&read_path(&file)?),
            has_delivered: file.with_extension("tables").exists(),
        })
    };
    let entries = fs::read_dir(home.join("plans")).into_iter().flatten();
    let mut all = Vec::from_iter(entries.flatten().filter_map(read));
    all.sort_by(|a, b| (&a.directory, &a.plan).cmp(&(&b.directory, &b.plan)));
    all
}

/// Returns an absolute path without links, as far as it exists.
#[must_use]
pub fn resolve(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| resolve_parent(path))
}

/// Like [`resolve`], but keeps the last name: a home can be a link.
pub(crate) fn resolve_parent(path: &Path) -> PathBuf {
    let path = path::absolute(path).unwrap_or_else(|_| path.to_owned());
    match (path.parent(), path.file_name()) {
        (Some(parent), Some(name)) => resolve(parent).join(name),
        _ => path,
    }
}

pub(crate) fn is_suspended(home: &Path) -> bool {
    suspension(home) == Some(true)
}

/// Returns whether a tenant is suspended, or `None` if its settings cannot be read.
pub(crate) fn suspension(home: &Path) -> Option<bool> {
    let settings = settings(&home.join(SETTINGS)).ok()?;
    settings.get("suspended").map_or(Some(false), Item::as_bool)
}

/// Returns true if `tenant.toml` has only known names, with values of their types. The server checks the values.
pub(crate) fn has_known_settings(home: &Path) -> bool {
    let has_only = |item: &Item, names: &str, fits: fn(&Item) -> bool| {
        item.as_table_like().is_some_and(|table| {
            table
                .iter()
                .all(|(name, value)| names.split(' ').any(|one| one == name) && fits(value))
        })
    };
    let Ok(document) = settings(&home.join(SETTINGS)) else {
        return false;
    };
    document.iter().all(|(name, item)| match name {
        "suspended" => item.is_bool(),
        "roots" | "urls" | "listen" => item.is_array(),
        "quota" => has_only(
            item,
            "jobs job_seconds job-seconds bandwidth",
            Item::is_integer,
        ),
        "maintenance" => has_only(
            item,
            "verify prune archive_log archive-log time_zone time-zone",
            Item::is_str,
        ),
        _ => false,
    })
}

/// Returns the limit of a tenant in bytes per second.
pub(crate) fn bandwidth(home: &Path) -> Option<u64> {
    let rate = setting(home, &["quota", "bandwidth"]).as_integer()?;
    rate.try_into().ok().filter(|rate| *rate > 0)
}

/// Returns a value of `tenant.toml`. The server reports a file that is invalid.
fn setting(home: &Path, keys: &[&str]) -> Item {
    let settings = settings(&home.join(SETTINGS)).unwrap_or_default();
    let found = (keys.iter()).try_fold(settings.as_item(), |item, key| item.get(key));
    found.cloned().unwrap_or_default()
}

fn read_path(file: &Path) -> Option<PathBuf> {
    Some(backing::local_path(
        names::os_str(&fs::read(file).ok()?).as_ref(),
    ))
}

pub(crate) fn settings(file: &Path) -> Result<DocumentMut, DeliveryError> {
    let text = protocol::text::decode(&files::read(file)?.unwrap_or_default()).ok();
    let document = text.and_then(|text| text.parse().ok());
    document.ok_or_else(|| DeliveryError::Damaged(file.to_owned()))
}
