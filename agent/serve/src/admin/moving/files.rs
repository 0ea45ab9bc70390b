//! Copies the plain files of a home. Its store and its databases have another form on each side.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
};

use delivery::rounds::RoundLog;
use operations::{Error, Session, shared_state::FILE_SIZE_MAX};
use store::{Disk, backing, private_file};

use super::side::{MOVED_TO, RECORD, Side, VERSION, VERSION_MOVED, if_present, names_in};

/// Names at the top of a home that move whatever their size. The operator can keep other things there, such as a database.
const OWN_NAMES: [&str; 12] = [
    "audits",
    "clear-details.jsonl",
    "delivery",
    "drills",
    "files",
    "holders",
    "log",
    "moves",
    "plans",
    "rules",
    "serve",
    "subjects",
];

#[derive(Default)]
pub(super) struct Contents {
    /// Relative paths of files and directories, parents first.
    pub(super) moved: Vec<PathBuf>,
    /// Names at the top that would fill the cache of each server, or that a cache would not share.
    pub(super) left: Vec<PathBuf>,
}

impl Contents {
    pub(super) fn of(home: &Path, source: &Side) -> Result<Self, Error> {
        let mut contents = Self::default();
        for name in names_in(home)? {
            let text = name.to_string_lossy();
            if !store::is_store_file(&text) && (text.starts_with("index") || text.ends_with(".new"))
            {
                contents.left.push(name);
                continue;
            }
            let mut paths = Vec::new();
            let size = list(home, &name, &source.tenants, &mut paths)?;
            if size <= FILE_SIZE_MAX
                || source.is_shared()
                || OWN_NAMES.map(Path::new).contains(&name.as_path())
            {
                contents.moved.extend(paths);
            } else {
                contents.left.push(name);
            }
        }
        Ok(contents)
    }
}

/// Copies files with their times. A home on a disk stays closed.
pub(super) fn copy(
    session: &Session,
    from: &Path,
    to: &Path,
    names: &[PathBuf],
) -> Result<(), Error> {
    let versions = [to.join(VERSION), RoundLog::path_in(to).join(VERSION)];
    Disk::default().create_dir(to)?;
    for name in names {
        session.stop_if_interrupted()?;
        let original = from.join(name);
        let mut copy = to.join(name);
        if backing::of(to).is_none() && versions.contains(&copy) {
            copy.set_file_name(VERSION_MOVED);
        }
        copy_entry(&original, &copy).map_err(|cause| {
            Error::failed(format!("cannot copy {}", original.display())).with_cause(&cause)
        })?;
    }
    Ok(())
}

fn copy_entry(from: &Path, to: &Path) -> io::Result<()> {
    let metadata = from.metadata()?;
    if metadata.is_dir() {
        return Disk::default().create_dir(to);
    }
    let mut copy = private_file().create(true).truncate(true).open(to)?;
    io::copy(&mut File::open(from)?, &mut copy)?;
    copy.set_modified(metadata.modified()?)
}

/// Adds a path with everything below it, and returns the size in bytes. Follows links: settings can be in a repository.
fn list(home: &Path, name: &Path, tenants: &Path, paths: &mut Vec<PathBuf>) -> Result<u64, Error> {
    let path = home.join(name);
    if !is_plain(&name.to_string_lossy(), path.is_dir()) {
        return Ok(0);
    }
    match if_present(path.metadata()).map_err(|cause| Error::cannot_read(&path, &cause))? {
        Some(found) if found.is_file() => {
            paths.push(name.to_owned());
            Ok(found.len())
        }
        Some(found) if found.is_dir() && path.canonicalize()? != tenants => {
            paths.push(name.to_owned());
            names_in(&path)?
                .iter()
                .map(|child| list(home, &name.join(child), tenants, paths))
                .sum()
        }
        None if path.is_symlink() && name != Path::new(MOVED_TO) => Err(Error::failed(format!(
            "the link {} leads nowhere",
            path.display()
        ))
        .with_hint("mount its target, or delete the link")),
        _ => Ok(0),
    }
}

/// Returns false for the store, the databases, and everything that belongs to running processes.
fn is_plain(name: &str, is_directory: bool) -> bool {
    let parts = Vec::from_iter(name.split('/'));
    let last = parts.last().copied().unwrap_or_default();
    let is_temporary = [".tmp", ".new-", ".removed-"]
        .iter()
        .any(|start| last.starts_with(start))
        || (!is_directory && matches!(last.rsplit('.').next(), Some("lock" | "new" | "began")));
    match parts[..] {
        _ if is_temporary => false,
        [RECORD | "offers" | "running" | "cache" | "lost+found"]
        | ["serve", "jobs" | "reserve" | "agents"] => false,
        [top] => !store::is_store_file(top) && !top.starts_with("index"),
        ["serve", file] => !file.starts_with("state.sqlite"),
        ["delivery", file] => !file.starts_with("roster."),
        // The ledgers name homes by their paths. Without them, each holder gets the whole state once.
        ["delivery", "state", file] => file == "position.json",
        _ => true,
    }
}
