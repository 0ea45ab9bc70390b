//! Creates the missing parent directories of a target, and removes them again if they stay empty.

use std::{
    fs, io,
    path::{Component, Path, PathBuf},
};

use system::access;

/// Returns the canonical path that a file has, or will have once it and its parents are created.
pub fn resolve(path: &Path) -> io::Result<PathBuf> {
    let mut resolved = PathBuf::new();
    for part in std::path::absolute(path)?.components() {
        match part {
            Component::ParentDir => drop(resolved.pop()),
            part => resolved.push(part),
        }
        resolved = fs::canonicalize(&resolved).unwrap_or(resolved);
    }
    Ok(resolved)
}

/// Directories that were created for a target. Dropping removes those that are empty.
#[derive(Debug, Default)]
pub struct CreatedParents(Vec<PathBuf>);

impl CreatedParents {
    /// Checks that a directory can be created or written to. Changes nothing.
    pub fn check(directory: &Path) -> io::Result<()> {
        let missing = |path: &&Path| matches!(path.try_exists(), Ok(false));
        let existing = directory.ancestors().find(|path| !missing(path));
        let existing = fs::canonicalize(existing.unwrap_or(directory))?;
        access::allows_changes(&existing)
    }

    /// Creates a directory and its missing parents, and returns its canonical path.
    pub fn create(&mut self, directory: &Path) -> io::Result<PathBuf> {
        let missing = |path: &&Path| matches!(path.try_exists(), Ok(false));
        let missing: Vec<_> = directory.ancestors().take_while(missing).collect();
        for path in missing.into_iter().rev() {
            fs::create_dir(path)?;
            self.0.push(path.to_owned());
        }
        fs::canonicalize(directory)
    }
}

impl Drop for CreatedParents {
    fn drop(&mut self) {
        for path in self.0.iter().rev() {
            // Fails if the directory contains the target now, which is intended.
            let _in_use = fs::remove_dir(path);
        }
    }
}
