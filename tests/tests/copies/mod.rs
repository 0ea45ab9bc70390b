//! Copies in directories and buckets.

mod automatic;
pub(crate) mod bucket;
mod cuts;
mod directory;
mod providers;

use std::fs;

use holders::{
    copies::{CopyError, Environment, Options, packs::Finder},
    pull::Scope,
};
use serde_json::Value;
use snapshot::{listing, progress::Progress};
use souverain_tests::program::{Sandbox, noise};
use store::Store;

/// Adds a file of `len` bytes to the source, exports it, and returns the CID.
fn export(home: &Sandbox, number: u64, len: usize) -> String {
    add_file(home, number, len);
    home.ok(&["export", "data"])
}

fn add_file(home: &Sandbox, number: u64, len: usize) {
    fs::create_dir_all(home.path("data")).expect("a directory");
    home.write(&format!("data/{number}"), noise(number, len));
}

/// Copies a snapshot, and returns the number of bytes that were sent.
fn copy(home: &Sandbox, cid: &str, holder: &str) -> u64 {
    let copied = home.objects(&["--json", "copy", cid, "--to", holder]);
    copied[0]["bytes"].as_u64().expect("a number")
}

/// Returns the lines of `status` about copies.
fn copies(home: &Sandbox) -> Vec<Value> {
    let mut objects = home.run(&["--json", "status"]).objects();
    objects.retain(|object| object["type"] == "copy");
    objects
}

fn states(home: &Sandbox) -> Vec<String> {
    let state = |copy: &Value| copy["state"].as_str().expect("a state").to_owned();
    copies(home).iter().map(state).collect()
}

/// Fetches snapshots from a holder alone into an empty store, and checks that all of their blocks are there.
fn restore(address: &str, options: &Options, cids: &[&str]) -> Result<(), CopyError> {
    let progress = Progress::default();
    let mut finder = Finder::open(
        &address.parse()?,
        options,
        &Environment::default(),
        &progress,
    )?;
    finder.snapshots(None)?;
    let directory = tempfile::tempdir().expect("a directory");
    let store = Store::open(&directory.path().join("store"), "test")?;
    for cid in cids {
        let root = cid.parse().expect("a CID");
        finder.fetch(&root, &Scope::Whole, &store)?;
        assert_eq!(
            listing::list_if_complete(&store, &root, "", &progress)?,
            None
        );
    }
    Ok(())
}

/// Runs the program some days from now.
fn later(days: u32, home: &Sandbox, args: &[&str]) -> souverain_tests::program::CommandOutput {
    home.run_at(&format!("+{days}d"), args)
}
