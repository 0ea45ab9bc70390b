//! Python packages for tests, installed from PyPI below `target/tools`.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    sync::{Mutex, PoisonError},
};

use crate::child;

/// Installs packages with these arguments of `pip install`, unless an earlier test did. Returns their directory.
#[must_use]
pub fn install(arguments: &[&str]) -> PathBuf {
    static INSTALLING: Mutex<()> = Mutex::new(());
    let _installing = INSTALLING.lock().unwrap_or_else(PoisonError::into_inner);
    let test = std::env::current_exe().expect("a running test has a path");
    let target = test.ancestors().nth(3).expect("target/PROFILE/deps/TEST");
    let folder = target.join("tools").join(arguments[0].replace("==", "-"));
    // Written last, so that an interrupted installation is repeated.
    let complete = folder.join("complete");
    if !complete.exists() {
        let pip =
            "-m pip install --quiet --upgrade --no-compile --root-user-action ignore --target";
        let status = child::command("python3")
            .args(pip.split(' '))
            .arg(&folder)
            .args(arguments)
            .stdout(Stdio::null())
            .status();
        assert!(
            status.expect("Python 3 is installed").success(),
            "cannot install {arguments:?}"
        );
        fs::write(&complete, "").expect("writes");
    }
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
