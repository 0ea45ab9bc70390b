//! Repair from holders, recovery after the loss of a home, and receipts of erasures.

mod directory;
mod erasure;
mod peer;
mod repair;
mod unreadable;

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use cid::Cid;
use protocol::{block::CODEC_RAW, car::Reader};
use serde_json::Value;

use souverain_tests::memmem;

use crate::souverain::{CommandOutput, Sandbox, noise};

/// Returns a home with some data, and with these directories as holders.
fn owner(holders: &[&str]) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.write("data/noise", noise(2 << 20));
    for holder in holders {
        fs::create_dir(sandbox.path(holder)).expect("creates");
        sandbox.ok(&["copy", "add", holder, &format!("./{holder}")]);
    }
    sandbox
}

/// Exports the data with a new text in `data/note`, and copies the snapshot to holders.
fn export(sandbox: &Sandbox, note: &str, options: &[&str], holders: &[&str]) -> String {
    sandbox.write("data/note", note);
    let root = sandbox.ok(&[&["export", "data"], options].concat());
    for holder in holders {
        sandbox.ok(&["copy", &root, "--to", holder]);
    }
    root
}

/// Deletes the home, except for its identity and its recovery key.
fn burn(sandbox: &Sandbox) {
    for file in ["identity.txt", "log-recovery-1.key"] {
        fs::rename(sandbox.home().join(file), sandbox.path(file)).expect("moves");
    }
    fs::remove_dir_all(sandbox.home()).expect("removes");
}

fn recover(sandbox: &Sandbox, from: &str, more: &[&str]) -> CommandOutput {
    sandbox.run(&[&["recover", "--from", from, "-i", "identity.txt"], more].concat())
}

fn assert_restored(sandbox: &Sandbox, target: &str, note: &str) {
    let read = |file| fs::read(sandbox.path(target).join(file)).expect("reads");
    assert_eq!(read("note"), note.as_bytes());
    assert!(read("noise") == fs::read(sandbox.path("data/noise")).expect("reads"));
}

/// Returns the root block of a snapshot, and its two largest segments.
fn blocks(sandbox: &Sandbox, root: &str) -> [Vec<u8>; 3] {
    sandbox.ok(&["car", "export", root, "blocks.car"]);
    let car = fs::read(sandbox.path("blocks.car")).expect("reads");
    fs::remove_file(sandbox.path("blocks.car")).expect("removes");
    let mut reader = Reader::new(&car[..]).expect("a CAR");
    let mut all: Vec<(Cid, Vec<u8>)> = Vec::new();
    while let Some(block) = reader.next_unverified().expect("reads") {
        all.push((block.cid, block.bytes));
    }
    let root = all.remove(0).1;
    all.sort_by_key(|(cid, bytes)| (cid.codec() == CODEC_RAW, bytes.len()));
    let mut largest = || all.pop().expect("a segment").1;
    [root, largest(), largest()]
}

/// Flips a bit in each copy of a block below a directory.
fn damage(directory: &Path, block: &[u8]) {
    let mut is_found = false;
    for file in files(directory) {
        let mut bytes = fs::read(&file).expect("reads");
        if let Some(place) = memmem::find(&bytes, block) {
            bytes[place + block.len() / 2] ^= 1;
            fs::set_permissions(&file, Permissions::from_mode(0o600)).expect("allows");
            fs::write(&file, bytes).expect("writes");
            is_found = true;
        }
    }
    assert!(is_found, "the holder has no such block");
}

fn files(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).expect("reads");
    let paths = entries.map(|entry| entry.expect("reads").path());
    let below = |path: PathBuf| {
        if path.is_dir() {
            files(&path)
        } else {
            vec![path]
        }
    };
    paths.flat_map(below).collect()
}

/// Returns the objects of one type that a command prints with `--json`.
fn objects(sandbox: &Sandbox, args: &[&str], kind: &str) -> Vec<Value> {
    let mut objects = sandbox.run(&[args, &["--json"]].concat()).objects();
    objects.retain(|object| object["type"] == kind);
    objects
}

fn listed(sandbox: &Sandbox) -> Vec<String> {
    let listed = objects(sandbox, &["list"], "snapshot").into_iter();
    listed
        .map(|one| one["cid"].as_str().expect("a CID").to_owned())
        .collect()
}

/// Returns the outcomes of the log entries with an action.
fn outcomes(sandbox: &Sandbox, action: &str) -> Vec<Value> {
    let entries = sandbox.objects(&["log", "show", "--json"]);
    let entries = entries.iter().filter(|entry| entry["action"] == action);
    entries.map(|entry| entry["outcome"].clone()).collect()
}

/// Adds the node of `other`, whose agent runs, to a federation.
fn add_peer(sandbox: &Sandbox, other: &Sandbox, name: &str, more: &[&str]) {
    let invite = other.ok(&["peer", "invite"]);
    sandbox.ok(&[&["peer", "add", &invite, "--name", name], more].concat());
}

fn wait_until(what: &str, is_done: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !is_done() {
        assert!(Instant::now() < deadline, "timed out until {what}");
        thread::sleep(Duration::from_millis(50));
    }
}
