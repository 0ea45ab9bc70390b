//! Python packages for tests, installed from PyPI below `target/tools`.

use std::{
    fs,
    path::{Path, PathBuf},
};

use rustix::fs::{FlockOperation, flock};

use crate::child;

/// Installs packages with these arguments of `pip install`, unless an earlier test did. Returns their directory.
#[must_use]
pub fn install(arguments: &[&str]) -> PathBuf {
    crate::part::needs_more(arguments[0]);
    let test = std::env::current_exe().expect("a running test has a path");
    let target = test.ancestors().nth(3).expect("target/PROFILE/deps/TEST");
    let folder = target.join("tools").join(arguments[0].replace("==", "-"));
    fs::create_dir_all(&folder).expect("creates");
    let lock = fs::File::open(&folder).expect("opens");
    flock(&lock, FlockOperation::LockExclusive).expect("locks");
    // Written last, so that an interrupted installation is repeated.
    let complete = folder.join("complete");
    if !complete.exists() {
        let pip =
            "-m pip install --quiet --upgrade --no-compile --root-user-action ignore --target";
        let output = child::command("python3")
            .args(pip.split(' '))
            .arg(&folder)
            .args(arguments)
            .output()
            .expect("Python 3 is installed");
        assert!(
            output.status.success(),
            "cannot install {arguments:?}: {output:?}"
        );
        fs::write(&complete, "").expect("writes");
    }
    // A child that another thread is starting may share the descriptor.
    flock(&lock, FlockOperation::Unlock).expect("unlocks");
    folder
}

/// Runs a script in a directory, with installed packages. Returns its output.
#[must_use]
pub fn run(packages: &Path, directory: &Path, script: &str, arguments: &[&str]) -> String {
    let mut python = child::command("python3");
    python
        .args(["-c", script])
        .args(arguments)
        .env("PYTHONPATH", packages)
        .current_dir(directory);
    let output = python.output().expect("Python 3 is installed");
    assert!(
        output.status.success(),
        "{arguments:?}:\n{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).expect("UTF-8")
}
