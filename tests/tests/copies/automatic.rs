//! Copies that plans and the agent make.

use std::fs;

use souverain_tests::{federation::wait_until, program::tree, running::RunningAgent};

use super::{
    add_file,
    directory::{is_restorable, with_disk},
    export, later, states,
};

#[test]
fn agent_copies_each_export_and_releases_forgotten_ones() {
    let home = with_disk(&["--exports", "all"]);
    // A holder whose limit stops all transfers must delay neither the other one nor the end of the agent.
    home.ok(&[
        "copy",
        "add",
        "slow",
        "./slow",
        "--exports",
        "all",
        "--limit",
        "0",
    ]);
    let agent = RunningAgent::start(&home, &[]);
    let [old, new] = [1, 2].map(|number| export(&home, number, 1000));
    wait_until("the agent copies", || {
        (states(&home) == ["copied", "pending", "copied", "pending"]).then_some(())
    });
    home.ok(&["forget", &old, "--yes"]);
    wait_until("the agent releases", || {
        (states(&home) == ["copied", "pending"]).then_some(())
    });
    // The agent makes way for commands, and applies new options.
    home.ok(&[
        "copy",
        "add",
        "slower",
        "./slower",
        "--exports",
        "all",
        "--limit",
        "0",
    ]);
    home.ok(&["copy", "remove", "slow"]);
    home.ok(&["copy", "add", "slower", "./slower", "--limit", "1MiB"]);
    wait_until("the limit applies", || {
        (states(&home) == ["copied", "copied"]).then_some(())
    });
    home.ok(&[
        "copy",
        "add",
        "slow",
        "./slow",
        "--exports",
        "all",
        "--limit",
        "0",
    ]);
    let _ = agent.stop();
    assert!(is_restorable(&home, &[&new]) && !is_restorable(&home, &[&old]));
    later(2, &home, &["status"]).failed(1, "waiting since");
}

#[test]
fn run_fails_and_forgets_nothing_once_the_agent_has_failed_to_copy() {
    let home = with_disk(&[]);
    add_file(&home, 0, 1000);
    home.run(&["plan", "add", "nightly", "data", "--copy-to", "dsk"])
        .failed(2, "no holder dsk");
    home.ok(&[
        "plan",
        "add",
        "nightly",
        "data",
        "--copy-to",
        "disk",
        "--keep-last",
        "1",
    ]);
    fs::rename(home.path("disk"), home.path("away")).expect("renames");
    let agent = RunningAgent::start(&home, &[]);
    assert!(home.ok(&["run", "nightly"]).contains("copy queued"));
    wait_until("the agent fails", || {
        (states(&home) == ["failed"]).then_some(())
    });
    add_file(&home, 1, 1000);
    home.run(&["run", "nightly"]).failed(1, "mount the disk");
    assert_eq!(home.snapshot_cids().len(), 2);
    let _ = agent.stop();
}

#[test]
fn disk_that_is_away_for_a_month_gets_everything_afterwards() {
    let home = with_disk(&[]);
    add_file(&home, 0, 1000);
    home.ok(&[
        "plan",
        "add",
        "nightly",
        "data",
        "--copy-to",
        "disk",
        "--keep-last",
        "1",
    ]);
    home.ok(&["run", "nightly"]);
    fs::rename(home.path("disk"), home.path("away")).expect("renames");
    fs::create_dir(home.path("disk")).expect("a mount point");
    for day in [1, 30] {
        add_file(&home, day.into(), 1000);
        later(day, &home, &["run", "nightly"]).failed(1, "mount the disk");
    }
    later(30, &home, &["copy", "test"]).failed(1, "mount the disk");
    assert_eq!(states(&home), ["unconfirmed", "failed", "failed"]);
    assert!(tree(&home.path("disk")).is_empty());
    fs::rename(home.path("away"), home.path("disk")).expect("renames");
    add_file(&home, 31, 1000);
    later(31, &home, &["run", "nightly"]).succeeded();
    assert_eq!(states(&home), ["copied"]);
    assert!(is_restorable(&home, &[&home.snapshot_cids()[0]]));
    later(31, &home, &["status"]).succeeded();
}
