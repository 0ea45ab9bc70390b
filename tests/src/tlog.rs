//! Independent log verifiers, built from their Go modules: see `tests/go/tlog`.

use std::ffi::OsStr;

use crate::{child, program::CommandOutput, tools};

/// Runs the verifier program until it ends.
#[must_use]
pub fn tlog<S: AsRef<OsStr>>(args: &[S]) -> CommandOutput {
    let mut command = child::command(tools::go("tlog").join("tlog"));
    // Connect directly to servers on loopback, even if a proxy is configured.
    command.env("NO_PROXY", "*").args(args);
    CommandOutput::of(command.output().expect("runs"))
}
