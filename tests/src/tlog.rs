//! Independent log verifiers, built from their Go modules: see `tests/go/tlog`.

use std::{
    ffi::OsStr,
    path::{Path, PathBuf},
    sync::OnceLock,
};

use crate::{child, go, program::CommandOutput};

/// Returns the path of the program, which is built once.
fn program() -> &'static Path {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(|| go::build("tlog", ".", "tlog/tlog"))
}

/// Runs the verifier program until it ends.
#[must_use]
pub fn tlog<S: AsRef<OsStr>>(args: &[S]) -> CommandOutput {
    let mut command = child::command(program());
    // Connect directly to servers on loopback, even if a proxy is configured.
    command.env("NO_PROXY", "*").args(args);
    CommandOutput::of(command.output().expect("runs"))
}
