//! Exports and restores of files with unusual names, permissions and disks.

mod changes;
mod exfat;
mod gaps;
mod merge;
mod metadata;
mod names;
mod repair;

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    process::Command,
};

use souverain_tests::child;

use crate::souverain::{CommandOutput, Sandbox};

/// Returns a sandbox with a home, and with files that have these paths and contents.
fn sandbox_with(files: &[(&str, &str)]) -> Sandbox {
    let sandbox = Sandbox::new();
    for (path, content) in files {
        sandbox.write(path, content);
    }
    sandbox
}

fn set_mode(sandbox: &Sandbox, path: &str, mode: u32) {
    fs::set_permissions(sandbox.path(path), Permissions::from_mode(mode)).expect(path);
}

fn mode(sandbox: &Sandbox, path: &str) -> u32 {
    let found = fs::metadata(sandbox.path(path)).expect(path);
    found.permissions().mode() & 0o7777
}

/// Returns a command that lets `wrapper`, a program with its arguments, start the program.
fn wrapped(sandbox: &Sandbox, wrapper: &[&str], args: &[&str]) -> Command {
    let mut command = child::command(wrapper[0]);
    command
        .args(&wrapper[1..])
        .arg(env!("CARGO_BIN_EXE_souverain"))
        .args(args)
        .env("SOUVERAIN_HOME", sandbox.home())
        .env("HOME", sandbox.path("."))
        .env_remove("XDG_CACHE_HOME")
        .stdin(std::process::Stdio::null())
        .current_dir(sandbox.path("."));
    command
}

fn run_with(sandbox: &Sandbox, wrapper: &[&str], args: &[&str]) -> CommandOutput {
    let output = wrapped(sandbox, wrapper, args).output();
    CommandOutput::of(output.expect("runs"))
}

/// Runs the program so that permissions apply to it, even if the tests run as root.
pub(crate) fn run_unprivileged(sandbox: &Sandbox, args: &[&str]) -> CommandOutput {
    let without_capabilities = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"];
    match rustix::process::geteuid().is_root() {
        true => run_with(sandbox, &without_capabilities, args),
        false => sandbox.run(args),
    }
}
