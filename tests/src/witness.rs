//! Independent witness client, built from its Go module, to test this program's witness: see `tests/go/witness`.

use std::{
    path::{Path, PathBuf},
    sync::OnceLock,
};

use crate::{child, go, program::CommandOutput};

/// Returns the path of the client, which is built once.
fn asker() -> &'static Path {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(|| go::build("witness", ".", "witness/witness"))
}

/// Runs the client until it ends.
#[must_use]
pub fn ask(args: &[&str]) -> CommandOutput {
    let mut command = child::command(asker());
    // Connect directly to servers on loopback, even if a proxy is configured.
    command.env("NO_PROXY", "*").args(args);
    CommandOutput::of(command.output().expect("runs"))
}
