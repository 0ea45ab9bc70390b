//! Snapshots that lack data do not take the places of good ones.

use std::fs;

use souverain_tests::{
    disk::SmallDisk,
    program::{CommandOutput, noise},
};

use super::{Machine, first_line};

#[test]
fn empty_snapshots_do_not_push_out_good_ones() {
    let machine = Machine::new(&["--keep-last", "2"]);
    let good = machine.night(0);
    machine.empty();
    for _ in 0..2 {
        machine.at(0, &["run", "n"]).failed(1, "--accept-smaller");
    }
    let recover = ["recover", "--from", "./usb", "-i", "key", "--into", "out"];
    for reads in [
        &["ls", "latest"][..],
        &["import", "n", "--into", "in"],
        &["migrate", "latest", "--into", "moved"],
        &recover,
    ] {
        let ran = machine.at(0, reads).succeeded();
        ran.assert_stderr_has(&format!("The last good snapshot is {good}"));
    }
    // `forget` follows the same rule, and warns if it gets the CID.
    let forget = ["forget", "--keep-last", "1", "--yes"];
    let ran = machine.at(0, &forget).succeeded();
    assert_eq!(ran.stdout.matches("may lack data").count(), 2, "{ran:?}");
    let ran = machine.at(0, &["forget", &good, "--dry-run"]).succeeded();
    ran.assert_stderr_has("may lack data");
    assert_eq!(machine.listed().len(), 3);

    machine.fill();
    let second = machine.night(0);
    assert!(machine.listed().contains(&good) && machine.is_on_disk(&good));
    let third = machine.night(0);
    assert_eq!(machine.listed(), [second, third]);
}

#[test]
fn a_smaller_export_counts_once_it_is_accepted() {
    let machine = Machine::new(&["--keep-last", "1"]);
    let (export, forget) = (["export", "src"], ["forget", "--keep-last", "1", "--yes"]);
    let good = machine.sandbox.ok(&export);
    machine.write("thesis", "short");
    let small = machine.sandbox.ok(&export);
    machine.sandbox.ok(&forget);
    assert_eq!(machine.listed(), [good, small]);
    let accepted = machine.sandbox.ok(&["export", "src", "--accept-smaller"]);
    machine.sandbox.ok(&forget);
    assert_eq!(machine.listed(), [accepted]);
}

#[test]
fn a_plan_can_accept_smaller_sources_by_the_warning() {
    let machine = Machine::new(&["--keep-last", "1"]);
    let plans = machine.sandbox.home().join("plans.toml");
    let text = fs::read_to_string(&plans).expect("reads");
    let text = text.replace("[n]\n", "[n]\naccept-warnings = ['much smaller']\n");
    fs::write(plans, text).expect("writes");
    machine.night(0);
    machine.write("thesis", "short");
    let small = machine.night(0);
    assert_eq!(machine.listed(), [small]);
}

#[test]
fn a_reinstalled_machine_keeps_the_recovered_snapshots_until_its_data_is_back() {
    let rules = ["--keep-last", "2"];
    let machine = Machine::new(&rules);
    let good = machine.night(0);
    // The last snapshots of the lost home are those of an outage.
    machine.write("thesis", "short");
    for _ in 0..2 {
        machine.at(0, &["run", "n"]).failed(1, "--accept-smaller");
    }
    machine.reinstall(0, &rules);
    let smaller = "much smaller than in the recovered snapshots";
    let ran = machine.at(0, &["export", "src"]).succeeded();
    assert!(ran.stderr.contains(smaller), "{ran:?}");
    for _ in 0..2 {
        let ran = machine.at(0, &["run", "n"]).failed(1, "--accept-smaller");
        assert!(ran.stderr.contains(smaller), "{ran:?}");
    }
    let ran = machine.at(0, &["ls", "latest"]).succeeded();
    ran.assert_stderr_has(&format!("The last good snapshot is {good}"));
    machine.fill();
    machine.night(0);
    assert!(machine.listed().contains(&good) && machine.is_on_disk(&good));
    machine.night(0);
    assert!(!machine.listed().contains(&good) && !machine.is_on_disk(&good));
}

#[test]
fn each_source_is_compared_with_the_recovered_snapshots() {
    let machine = Machine::new(&[]);
    let sandbox = &machine.sandbox;
    sandbox.write("ledger", noise(2, 20_000));
    let add = ["plan", "add", "two", "src", "ledger", "--copy-to", "usb"];
    let add = [&add[..], &["--keep-last", "1"]].concat();
    sandbox.ok(&add);
    let good = first_line(&sandbox.run(&["run", "two"]).succeeded());
    machine.reinstall(0, &[]);
    sandbox.ok(&add);
    sandbox.write("ledger", "new");
    let ran = sandbox.run(&["run", "two"]).failed(1, "--accept-smaller");
    ran.assert_stderr_has("ledger is much smaller");
    assert!(machine.listed().contains(&good));
    sandbox.ok(&["run", "two", "--accept-smaller"]);
    assert!(!machine.listed().contains(&good));
}

#[test]
fn a_disk_that_waits_for_a_newer_snapshot_keeps_its_last_good_copy() {
    let machine = Machine::new(&["--keep-last", "1"]);
    let sandbox = &machine.sandbox;
    let good = machine.night(0);
    machine.empty();
    machine.at(0, &["run", "n"]).failed(1, "--accept-smaller");
    machine.fill();
    fs::rename(sandbox.path("usb"), sandbox.path("away")).expect("moves");
    assert_eq!(machine.at(0, &["run", "n"]).code, Some(1));
    fs::rename(sandbox.path("away"), sandbox.path("usb")).expect("moves");
    sandbox.ok(&["forget", "--keep-last", "1", "--yes", "--prune"]);
    assert!(!machine.listed().contains(&good) && machine.is_on_disk(&good));
    machine.night(0);
    assert!(!machine.is_on_disk(&good));
}

#[test]
fn a_disk_that_is_no_longer_mounted_counts_as_missing_data() {
    let machine = Machine::new(&["--keep-last", "1"]);
    let (sandbox, photos) = (&machine.sandbox, machine.sandbox.path("src/photos"));
    fs::create_dir(&photos).expect("creates");
    let Some(disk) = SmallDisk::mount(&photos, 1) else {
        return;
    };
    let wedding = noise(2, 9000);
    fs::write(disk.outside().join("wedding.jpg"), &wedding).expect("writes");
    let mounted = || {
        let ran = disk.on(&sandbox.command(&["run", "n"])).output();
        first_line(&CommandOutput::of(ran.expect("runs")).succeeded())
    };
    let good = mounted();
    let fails = |warning: &str| {
        let ran = sandbox.run(&["run", "n"]).failed(1, "--accept-smaller");
        assert!(ran.stderr.contains(warning), "{ran:?}");
        assert!(machine.listed().contains(&good));
    };
    fails("src/photos is empty, and no longer a mount point");
    fs::write(photos.join("stray"), "written without the disk").expect("writes");
    fails("src/photos is much smaller, and no longer a mount point");
    assert_eq!([mounted()], *machine.listed());

    // The files have moved to the disk of the source.
    fs::write(photos.join("wedding.jpg"), wedding).expect("writes");
    machine.night(0);
    fs::remove_file(photos.join("wedding.jpg")).expect("deletes");
    machine.night(0);
}

#[test]
fn small_files_that_lost_their_contents_count_as_missing_data() {
    let machine = Machine::new(&["--keep-last", "1"]);
    machine.empty();
    let write_all =
        |len| (0..50).for_each(|file| machine.write(&file.to_string(), noise(file, len)));
    write_all(400);
    let good = machine.night(0);
    write_all(0);
    let ran = machine.at(0, &["run", "n"]).failed(1, "--accept-smaller");
    ran.assert_stderr_has("its files have 0 bytes instead of 20000");
    assert!(machine.listed().contains(&good));
}

#[test]
fn a_plan_that_accepts_every_run_gets_a_warning() {
    let machine = Machine::new(&[]);
    let ran = machine
        .at(0, &["plan", "add", "p", "src", "--accept-smaller"])
        .succeeded();
    ran.assert_stderr_has("`accept-smaller` applies to every run");
}
