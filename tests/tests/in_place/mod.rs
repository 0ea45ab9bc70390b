//! `--from`: reading snapshots at their holders.

mod bucket;
mod directory;
mod ipfs;

use std::{fs, path::PathBuf};

use souverain_tests::program::{CommandOutput, Sandbox, noise, tree};

/// Runs a command whose arguments contain no spaces.
fn run(on: &Sandbox, line: &str) -> CommandOutput {
    on.run(&Vec::from_iter(line.split_whitespace()))
}

fn ok(on: &Sandbox, line: &str) -> String {
    run(on, line).succeeded().stdout.trim().to_owned()
}

/// Returns a home with some data, and a machine that has only its identity, in the file `key`.
fn machines(mib: usize) -> (Sandbox, Sandbox) {
    let (owner, bare) = (Sandbox::new(), Sandbox::empty());
    owner.write("data/noise", noise(1, mib << 20));
    fs::copy(owner.home().join("identity.txt"), bare.path("key")).expect("copies");
    (owner, bare)
}

/// Adds a directory as a holder, and returns its path.
fn add_disk(owner: &Sandbox, name: &str) -> String {
    fs::create_dir(owner.path(name)).expect("creates");
    ok(owner, &format!("copy add {name} ./{name}"));
    owner.path(name).display().to_string()
}

/// Exports the data with a new text in `note`, and copies the snapshot to holders.
fn export(owner: &Sandbox, note: &str, holders: &[&str]) -> String {
    owner.write("data/note", note);
    let root = ok(owner, &format!("export data --tag {note}"));
    for holder in holders {
        ok(owner, &format!("copy {root} --to {holder}"));
    }
    root
}

/// Asserts that a command restores the owner's data. Returns its warnings.
fn restores(owner: &Sandbox, on: &Sandbox, line: &str) -> String {
    let restored = run(on, &format!("{line} --into out")).succeeded();
    assert_eq!(tree(&on.path("out")), tree(&owner.path("data")));
    fs::remove_dir_all(on.path("out")).expect("removes");
    restored.stderr
}

fn entries(directory: impl Into<PathBuf>) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory.into()).expect("reads");
    entries.map(|entry| entry.expect("reads").path()).collect()
}
