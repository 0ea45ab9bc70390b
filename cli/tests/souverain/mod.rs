//! Runs the compiled program in a clean environment.

use std::{
    collections::BTreeMap,
    path::Path,
    process::{Command, Stdio},
};

use protocol::{block::CODEC_RAW, car::Reader};
use souverain_tests::{child, memmem};
pub(crate) use souverain_tests::{
    program::{CommandOutput, Sandbox},
    running::RunningAgent,
};

/// Returns a command for the program without environment variables or a terminal.
pub(crate) fn souverain() -> Command {
    let mut command = child::command(env!("CARGO_BIN_EXE_souverain"));
    command
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
        .stdin(Stdio::null());
    command
}

/// Flips a bit in the store, in the largest block of a snapshot that is not part of the `others`.
pub(crate) fn damage_block_of(sandbox: &Sandbox, snapshot: &str, others: &[String]) {
    let blocks_of = |cid: &str| {
        sandbox.ok(&["car", "export", cid, "blocks.car"]);
        let car = std::fs::File::open(sandbox.path("blocks.car")).expect("opens");
        let mut reader = Reader::new(std::io::BufReader::new(car)).expect("a CAR");
        let mut found = BTreeMap::new();
        while let Some(block) = reader.next_unverified().expect("reads") {
            if block.cid.codec() == CODEC_RAW {
                found.insert(block.cid, block.bytes);
            }
        }
        std::fs::remove_file(sandbox.path("blocks.car")).expect("removes");
        found
    };
    let mut blocks = blocks_of(snapshot);
    for other in others {
        let shared = blocks_of(other);
        blocks.retain(|cid, _| !shared.contains_key(cid));
    }
    let largest = blocks.into_values().max_by_key(Vec::len).expect("a block");
    damage_block(sandbox, &largest);
}

/// Flips a bit of a block in the store.
pub(crate) fn damage_block(sandbox: &Sandbox, block: &[u8]) {
    for pack in std::fs::read_dir(sandbox.home().join("packs")).expect("reads") {
        let pack = pack.expect("reads").path();
        let mut bytes = std::fs::read(&pack).expect("reads");
        let place = memmem::find(&bytes, block);
        if let Some(place) = place {
            bytes[place + block.len() / 2] ^= 1;
            std::fs::write(&pack, bytes).expect("writes");
            return;
        }
    }
    panic!("the store has no such block");
}

/// Creates a home, and the directory `tree` to export.
pub(crate) fn sandbox_with_tree() -> Sandbox {
    let sandbox = Sandbox::new();
    write_tree(&sandbox.path("tree"));
    sandbox
}

/// Writes a small directory to export: files, a link and an empty directory.
pub(crate) fn write_tree(path: &Path) {
    std::fs::create_dir_all(path.join("empty")).expect("creates");
    std::fs::write(path.join("one.txt"), "one\n").expect("writes");
    std::fs::write(path.join("two.bin"), noise(3 << 20)).expect("writes");
    std::os::unix::fs::symlink("one.txt", path.join("link")).expect("links");
}

/// Returns bytes that cannot be compressed.
pub(crate) fn noise(len: usize) -> Vec<u8> {
    souverain_tests::program::noise(7, len)
}
