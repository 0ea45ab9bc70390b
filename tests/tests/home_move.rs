//! `souverain home move`, within a file system and to another one.

use std::fs;

use souverain_tests::{
    disk::SmallDisk,
    federation::{export, federate},
    program::{CommandOutput, Sandbox, noise},
    running::RunningAgent,
};

#[test]
fn moved_home_signs_without_its_members_and_needs_enough_space() {
    let [home, member] = [(); 2].map(|()| Sandbox::new());
    fs::create_dir(home.path("disk")).expect("creates");
    let Some(disk) = SmallDisk::mount(&home.path("disk"), 2) else {
        return;
    };
    let run =
        |args: &[&str]| CommandOutput::of(disk.on(&home.command(args)).output().expect("runs"));
    home.write("file", noise(1, 3 << 20));
    let cid = home.ok(&["export", "file", "--mode", "erasable"]);
    let agents = [&home, &member].map(|home| RunningAgent::start(home, &[]));
    federate(&home, &member);
    let to_disk = ["home", "move", "disk/home"];
    run(&to_disk).failed(1, "agent is running");
    let _ = agents.map(RunningAgent::stop);
    run(&to_disk).failed(1, "too little free space");
    assert!(!disk.outside().join("home").exists());
    disk.grow(100);
    for args in [
        &to_disk[..],
        &["verify", &cid],
        &["export", "file"],
        &["log", "verify"],
    ] {
        run(args).succeeded();
    }
    // Other programs do not see the disk.
    home.run(&["list"]).failed(1, "mount its disk");
    run(&["home", "move", "home"]).succeeded();
    home.ok(&["verify", &cid]);
}

#[test]
fn refuses_directories_that_are_not_empty_and_homes_in_use() {
    let home = Sandbox::new();
    let cid = export(&home, "file");
    for (to, error) in [
        ("data", "not empty"),
        ("home", "a home already"),
        ("home/new", "inside a home"),
        ("unmounted/home", "parent directory does not exist"),
    ] {
        home.run(&["home", "move", to]).failed(1, error);
    }
    home.ok(&["home", "move", "first", "--dry-run"]);
    // The hook runs while its plan uses the home.
    let hook = format!(
        "{} home move {} --no-wait",
        souverain_tests::program::program().display(),
        home.path("first").display()
    );
    home.ok(&["plan", "add", "p", "data", "--before", &hook]);
    home.run(&["run", "p"])
        .failed(1, "another command that uses this home");
    assert!(!home.path("first").exists());
    home.ok(&["home", "move", "first"]);
    home.ok(&["home", "move", "second"]);
    fs::remove_file(home.path("first")).expect("a link");
    home.ok(&["verify", &cid]);
}
