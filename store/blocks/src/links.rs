//! Refuses symbolic links in the place of files and directories that the program creates in a home.
//!
//! sled, and everything that creates a file in a directory, would write through such a link to other files of the user.

use std::{fs, io, path::Path};

use crate::error::{StoreError, io_error};

/// Directory of secrets that can be destroyed.
pub(crate) const SECRETS: &str = "erasable";
/// Directory of files that name what running processes use.
pub(crate) const IN_USE: &str = "in-use";
/// Directory of files that name running exports.
const RUNNING: &str = "running";
/// Directories of a home that only the program changes.
const DIRECTORIES: [&str; 6] = ["packs", "index", "log", SECRETS, IN_USE, RUNNING];
/// Directories that the directory of a log can contain.
const LOG_DIRECTORIES: [&str; 2] = ["archive", "forks"];

/// Checks the directories of the store and the logs, and the files in them that could be written through a symbolic
/// link. The home itself can be a link.
///
/// # Errors
/// [`StoreError::Io`] with the path of the link, or of a directory that cannot be read.
pub fn refuse_links(home: &Path) -> Result<(), StoreError> {
    for name in DIRECTORIES {
        let dir = home.join(name);
        refuse_link(&dir)?;
        let entries = match fs::read_dir(&dir) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => continue,
            entries => entries.map_err(|e| io_error("read", &dir, e))?,
        };
        for entry in entries {
            let entry = entry.map_err(|e| io_error("read", &dir, e))?;
            let path = entry.path();
            // The listing has the type, which saves a system call for each pack.
            if !entry.file_type().is_ok_and(|kind| !kind.is_symlink()) {
                refuse_link(&path)?;
            }
            if name == "log" {
                for name in LOG_DIRECTORIES {
                    refuse_link(&path.join(name))?;
                }
            }
        }
    }
    Ok(())
}

fn refuse_link(path: &Path) -> Result<(), StoreError> {
    if path.is_symlink() {
        let cause = io::Error::other("it is a symbolic link, and could lead out of the home");
        return Err(io_error("use", path, cause));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;
    use crate::Store;

    #[test]
    fn rejects_symbolic_links_in_place_of_directories_and_files() {
        let directory = tempfile::tempdir().unwrap();
        let (home, away) = (directory.path().join("home"), directory.path().join("away"));
        drop(Store::open(&home, "test").unwrap());
        fs::create_dir_all(home.join("log/own/archive")).unwrap();
        for name in ["erasable", "in-use"] {
            fs::create_dir(home.join(name)).unwrap();
        }
        for name in [
            "packs",
            "index",
            "index/db",
            "index/conf",
            "log",
            "log/own",
            "log/own/archive",
            "erasable",
            "in-use",
        ] {
            let path = home.join(name);
            fs::rename(&path, &away).unwrap();
            symlink(&away, &path).unwrap();
            for opened in [Store::open(&home, "test"), Store::open_read(&home, "test")] {
                match opened {
                    Err(StoreError::Io { path: named, .. }) => assert_eq!(named, path),
                    other => panic!("{name}: {other:?}"),
                }
            }
            fs::remove_file(&path).unwrap();
            fs::rename(&away, &path).unwrap();
        }
        let link = directory.path().join("link");
        symlink(&home, &link).unwrap();
        drop(Store::open(&link, "test").unwrap());
    }
}
