//! Independent witness client, built from its Go module, to test this program's witness: see `tests/go/witness`.

use crate::{child, program::CommandOutput, tools};

/// Runs the client until it ends.
#[must_use]
pub fn ask(args: &[&str]) -> CommandOutput {
    let mut command = child::command(tools::go("witness").join("witness"));
    // Connect directly to servers on loopback, even if a proxy is configured.
    command.env("NO_PROXY", "*").args(args);
    CommandOutput::of(command.output().expect("runs"))
}
