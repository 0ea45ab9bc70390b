//! Restores of snapshots that lack files which the export could not read.

use std::{ffi::OsStr, fs, os::unix::ffi::OsStrExt};

use super::{run_unprivileged, sandbox_with, set_mode};
use crate::souverain::Sandbox;

const WARNING: &str = "the snapshot of src is incomplete: ./ledger cannot be read";

/// Exports `src` while its entry `locked` cannot be read.
fn export_without(sandbox: &Sandbox, locked: &str) {
    set_mode(sandbox, locked, 0);
    run_unprivileged(sandbox, &["export", "src", "--skip-unreadable"]).incomplete();
    set_mode(sandbox, locked, 0o700);
}

#[test]
fn every_restore_names_the_skipped_files() {
    let sandbox = sandbox_with(&[("src/a", "a"), ("src/ledger", "only copy")]);
    export_without(&sandbox, "src/ledger");
    sandbox.ok(&["copy", "add", "usb", "./usb"]);
    sandbox.ok(&["copy", "latest", "--to", "usb"]);
    for (line, code) in [
        ("import latest --into one --dry-run", 4),
        ("import latest --into one --quiet", 4),
        ("import latest --into src --merge", 4),
        ("recover --from ./usb -i home/identity.txt --into two", 4),
        ("import latest --into three --path *", 4),
        ("import latest --into four --path ledger", 1),
        ("dump latest ledger", 1),
    ] {
        let args: Vec<_> = line.split(' ').collect();
        sandbox.run(&args).exited(code, WARNING);
    }
    let ran = sandbox.run(&["import", "latest", "--into", "json", "--json"]);
    let warning = &ran.incomplete().objects()[0]["warning"];
    assert!(warning.as_str().expect("a text").starts_with(WARNING));
    let other = sandbox.run(&["dump", "latest", "a"]).succeeded();
    assert_eq!(other.stderr, "");
}

#[test]
fn replace_keeps_the_only_copy_of_a_skipped_file() {
    for locked in ["src/d/ledger", "src/d"] {
        let sandbox = sandbox_with(&[("src/a", "a"), ("src/d/ledger", "only copy")]);
        export_without(&sandbox, locked);
        let replace = ["import", "latest", "--into", "src", "--replace"];
        for how in ["--dry-run", "--yes"] {
            let ran = sandbox.run(&[&replace[..], &[how]].concat());
            ran.exited(
                1,
                &format!("would delete {locked}, which the snapshot lacks"),
            );
        }
        assert_eq!(sandbox.read("src/d/ledger"), "only copy");
        fs::rename(sandbox.path("src/d/ledger"), sandbox.path("saved")).expect("moves");
        sandbox.incomplete(&[&replace[..], &["--yes"]].concat());
        set_mode(&sandbox, "src/d", 0o700);
    }
}

#[test]
fn replace_keeps_a_skipped_file_whose_name_is_not_utf8() {
    let sandbox = sandbox_with(&[("src/a", "a")]);
    let file = sandbox.path("src").join(OsStr::from_bytes(b"caf\xe9"));
    fs::write(&file, "only copy").expect("writes");
    std::os::unix::fs::symlink(&file, sandbox.path("link")).expect("links");
    export_without(&sandbox, "link");
    let ran = sandbox.run(&["import", "latest", "--into", "src", "--replace", "--yes"]);
    ran.exited(1, r"./caf\xe9 cannot be read")
        .exited(1, "which the snapshot lacks");
    assert!(file.exists());
}

#[test]
fn replace_deletes_nothing_if_the_snapshot_names_only_some_skipped_files() {
    let sandbox = sandbox_with(&[("src/a", "a"), ("to/f2000", "only copy")]);
    for number in 1000..=2000 {
        let name = format!("src/f{number}");
        sandbox.write(&name, "locked");
        set_mode(&sandbox, &name, 0);
    }
    export_without(&sandbox, "src/f2000");
    let replace = |to| sandbox.run(&["import", "latest", "--into", to, "--replace", "--yes"]);
    replace("to").exited(1, "could not read more files than it names");
    assert_eq!(sandbox.read("to/f2000"), "only copy");
    replace("new").incomplete();
}
