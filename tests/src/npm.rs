//! Packages for Node, installed from lock files below `target/tools`.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    sync::{Mutex, PoisonError},
};

use crate::{child, namespace};

/// Copies the files of a folder in `tests`, and installs its packages unless an earlier test did. Returns the copy.
#[must_use]
pub fn install(name: &str) -> PathBuf {
    crate::part::needs_more(name);
    static INSTALLED: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());
    let mut installed = INSTALLED.lock().unwrap_or_else(PoisonError::into_inner);
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join(name);
    let test = std::env::current_exe().expect("a running test has a path");
    let folder = test
        .ancestors()
        .nth(3)
        .expect("target/PROFILE/deps/TEST")
        .join("tools")
        .join(name);
    // The parent of an isolated test has made the copy, and other tests may be reading it.
    if installed.contains(&folder) || namespace::is_isolated() {
        return folder;
    }
    fs::create_dir_all(&folder).expect("creates");
    for file in fs::read_dir(&source)
        .expect("reads")
        .flatten()
        .filter(|entry| entry.path().is_file())
    {
        fs::copy(file.path(), folder.join(file.file_name())).expect("copies");
    }
    let (lock, complete) = (
        fs::read(source.join("package-lock.json")).expect("reads"),
        folder.join("complete"),
    );
    if !fs::read(&complete).is_ok_and(|before| before == lock) {
        // Remove the marker first, so that an interrupted installation is repeated.
        let _ = fs::remove_file(&complete);
        // `npm ci` would require the packages of all platforms in the lock file.
        let status = child::command("npm")
            .current_dir(&folder)
            .arg("install")
            .stdout(Stdio::null())
            .status();
        assert!(
            status.expect("npm is installed").success(),
            "cannot install the packages of {name}"
        );
        fs::write(&complete, lock).expect("writes");
    }
    installed.push(folder.clone());
    folder
}
