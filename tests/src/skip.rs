//! Marks tests that cannot run here. `tests/run` counts them as skipped.

use std::process::Command;

use crate::{child, program::note};

/// Marks the test as skipped, if it goes on to pass.
pub fn not_permitted(action: &str) {
    note(format_args!("NOT TESTED: this user may not {action}"));
}

/// Returns the command `unshare` with these options.
///
/// # Panics
///
/// If this user may not make the namespaces. The message marks the test as skipped.
#[must_use]
pub fn unshare(options: &str) -> Command {
    let trial = child::command("unshare")
        .args(options.split(' '))
        .arg("true")
        .output();
    assert!(
        trial.expect("unshare runs").status.success(),
        "NOT TESTED: this user may not run `unshare {options}`"
    );
    let mut command = child::command("unshare");
    command.args(options.split(' '));
    command
}
