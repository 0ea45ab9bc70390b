//! Measures how much memory a replica of a thousand logs uses.

use std::process::Command;

use crate::log_simulation::logs::{Branch, cosigned};
use souverain_protocol::log::{
    checkpoint::Checkpoint,
    replica::{Config, Input, Member, Replica, StoredLog},
    tree::{Edge, leaf_hash},
};

const LOGS: u64 = 1_000;
const ENTRIES: u64 = 10_000;
const MEMORY_MAX: u64 = 256 << 20;

/// Memory of this program in bytes.
fn resident() -> u64 {
    let statm = std::fs::read_to_string("/proc/self/statm").expect("Linux has it");
    let pages = statm
        .split(' ')
        .nth(1)
        .and_then(|pages| pages.parse::<u64>().ok());
    pages.expect("a number") * 4096
}

#[test]
#[ignore = "long: takes minutes"]
fn replica_of_thousand_logs_fits_into_256_mib() {
    // Measure another process, because other tests run in this one.
    let mut command = Command::new(std::env::current_exe().expect("a test binary"));
    command.args([
        "--ignored",
        "--exact",
        "log_simulation::memory::follows_a_thousand_logs",
    ]);
    let output = command.output().expect("the test binary runs");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains("1 passed"), "{text}");
}

#[test]
#[ignore = "run by another test as another process"]
fn follows_a_thousand_logs() {
    let mut edge = Edge::new();
    for index in 0..ENTRIES {
        edge.push(leaf_hash(&index.to_le_bytes())).expect("room");
    }
    let before = resident();
    let mut replica = Replica::new(Config::default());
    for number in 0..LOGS {
        let branch = Branch::new(number);
        let origin = branch.origin().clone();
        let checkpoint = Checkpoint::new(origin.clone(), ENTRIES, edge.root());
        let signed = branch.signed(checkpoint.expect("a checkpoint"));
        let kept = Box::new(StoredLog {
            edge: edge.clone(),
            // With more signatures than most have.
            checkpoint: Some((0..5).fold(signed, cosigned)),
            ..branch.kept(1)
        });
        let member = Member {
            origin,
            roles: Vec::new(),
        };
        replica.handle(
            0,
            Input::Follow {
                member,
                kept: Some(kept),
            },
        );
    }
    let held = resident().saturating_sub(before);
    assert!(held <= MEMORY_MAX, "{held} bytes");
    // Use far less, so that messages have room.
    assert!(held <= MEMORY_MAX / 8, "{held} bytes");
    drop(replica);
}
