//! Programs that tests install or build below `target/tools`.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, OnceLock},
};

use crate::{child, program::CommandOutput};

/// Returns the path of a program that `tests/tools/run` installs.
#[must_use]
pub fn installed(program: &str) -> PathBuf {
    crate::part::needs_more(program);
    printed_path("tools/run", &["--path", program])
}

/// Returns the folder with the programs of a module in `tests/go`.
#[must_use]
pub fn go(module: &str) -> PathBuf {
    crate::part::needs_more(module);
    printed_path("go/build", &[module])
}

/// Returns the path of the program for another target of Rust, which takes minutes to build.
#[must_use]
pub fn cross_build(target: &str) -> PathBuf {
    crate::part::needs_more(target);
    printed_path("tools/cross", &["build", target])
}

/// Runs a script once for all tests, and returns the path that it prints.
fn printed_path(script: &str, arguments: &[&str]) -> PathBuf {
    static PATHS: Mutex<BTreeMap<String, Arc<OnceLock<PathBuf>>>> = Mutex::new(BTreeMap::new());
    let mut paths = PATHS.lock().expect("not poisoned");
    let path = Arc::clone(paths.entry(arguments.join(" ")).or_default());
    drop(paths);
    let run = || {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join(script);
        let output = child::command(script).args(arguments).output();
        let output = CommandOutput::of(output.expect("starts")).succeeded();
        output.stdout.trim_end().into()
    };
    path.get_or_init(run).clone()
}
