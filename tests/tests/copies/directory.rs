//! Directories as holders, and what all holders share: `status` and `forget`.

use std::{
    fs,
    path::{Path, PathBuf},
};

use holders::copies::Options;
use souverain_tests::{
    child,
    disk::SmallDisk,
    federation::wait_until,
    loopback::Trap,
    namespace,
    packs::damage_largest_block,
    program::{CommandOutput, Sandbox, tree},
};

use super::{add_file, copies, copy, export, later, restore, states};

pub(super) fn with_disk(options: &[&str]) -> Sandbox {
    let home = Sandbox::new();
    home.ok(&[&["copy", "add", "disk", "./disk"], options].concat());
    home
}

pub(super) fn is_restorable(home: &Sandbox, cids: &[&str]) -> bool {
    restore(
        &home.path("disk").to_string_lossy(),
        &Options::default(),
        cids,
    )
    .is_ok()
}

/// Returns the packs, the largest last.
fn packs(home: &Sandbox) -> Vec<PathBuf> {
    let files = tree(&home.path("disk"))
        .into_keys()
        .map(|file| home.path("disk").join(file));
    let mut packs: Vec<_> = files
        .filter(|file| file.extension().is_some_and(|end| end == "car"))
        .collect();
    packs.sort_by_key(|pack| pack.metadata().expect("a file").len());
    packs
}

/// Damages a pack, and keeps its modification time.
fn rot(pack: &Path) {
    let file = fs::File::options().write(true).open(pack).expect("a pack");
    let modified = file.metadata().and_then(|metadata| metadata.modified());
    damage_largest_block(pack);
    file.set_modified(modified.expect("a time"))
        .expect("sets the time");
}

#[test]
fn sends_only_missing_blocks_also_after_the_holder_was_added_again() {
    let home = with_disk(&[]);
    let first = export(&home, 1, 3 << 20);
    assert!(copy(&home, &first, "disk") > 3 << 20);
    assert_eq!(copy(&home, &first, "disk"), 0);
    home.ok(&["copy", "remove", "disk"]);
    home.ok(&["copy", "add", "disk", "./disk"]);
    let second = export(&home, 2, 100);
    assert!(copy(&home, &second, "disk") < 100_000);
    assert_eq!(states(&home), ["copied", "copied"]);
    assert!(is_restorable(&home, &[&first, &second]));
    let other = Sandbox::new();
    let mut import = other.command(&["car", "import"]);
    CommandOutput::of(import.args(packs(&home)).output().expect("runs")).succeeded();
    assert_eq!(other.snapshot_cids().len(), 2);
}

#[test]
fn copy_does_not_rely_on_a_pack_that_was_deleted_or_changed() {
    let home = with_disk(&[]);
    copy(&home, &export(&home, 1, 1 << 20), "disk");
    for (number, is_deleted) in [(2, true), (3, false)] {
        let pack = packs(&home).pop().expect("a pack");
        match is_deleted {
            true => fs::remove_file(pack).expect("deletes"),
            false => damage_largest_block(&pack),
        }
        let cid = export(&home, number, 100);
        assert!(copy(&home, &cid, "disk") > 1 << 20);
        assert!(is_restorable(&home, &[&cid]));
    }
}

#[test]
fn check_finds_rot_and_sends_the_blocks_again() {
    let home = with_disk(&[]);
    let cid = export(&home, 1, 1 << 20);
    copy(&home, &cid, "disk");
    rot(&packs(&home)[0]);
    assert!(!is_restorable(&home, &[&cid]));
    home.run(&["copy", "test", "--all"])
        .failed(3, "lost or damaged");
    assert!(is_restorable(&home, &[&cid]));
    assert!(
        home.ok(&["status"])
            .contains("sent again after a FAILED check")
    );
    let log = home.ok(&["log", "show"]);
    assert!(
        log.lines()
            .any(|line| line.contains("copy.check") && line.contains("failed")),
        "{log}"
    );
    home.ok(&["copy", "test", "--all"]);
    assert!(copies(&home)[0]["checked"].is_string());
}

#[test]
fn full_disk_fails_the_copy_until_it_has_room() {
    let home = Sandbox::new();
    fs::create_dir(home.path("disk")).expect("a mount point");
    let Some(disk) = SmallDisk::mount(&home.path("disk"), 1) else {
        return;
    };
    let run =
        |args: &[&str]| CommandOutput::of(disk.on(&home.command(args)).output().expect("runs"));
    run(&["copy", "add", "disk", &home.path("disk").to_string_lossy()]).succeeded();
    let cid = export(&home, 1, 2 << 20);
    run(&["copy", &cid, "--to", "disk"]).failed(1, "free some disk space");
    home.run(&["status"]).failed(1, "no confirmed copy");
    disk.grow(8);
    run(&["copy", "test"]).succeeded();
    restore(
        &disk.outside().to_string_lossy(),
        &Options::default(),
        &[&cid],
    )
    .expect("a complete copy");
}

#[test]
fn forget_releases_a_copy_only_after_its_minimum_time() {
    let home = with_disk(&["--keep-at-least", "30d"]);
    let old = export(&home, 1, 1 << 20);
    copy(&home, &old, "disk");
    fs::remove_file(home.path("data/1")).expect("deletes");
    let new = export(&home, 2, 1000);
    copy(&home, &new, "disk");
    let foreign = packs(&home)[0].with_file_name(format!("{}.car", "0".repeat(32)));
    fs::write(&foreign, "not ours").expect("a file");
    home.ok(&["forget", &old, "--yes", "--prune"]);
    later(29, &home, &["prune"]).succeeded();
    later(31, &home, &["prune", "--dry-run"]).succeeded();
    assert!(is_restorable(&home, &[&old]) && !home.ok(&["log", "show"]).contains("copy.release"));
    later(31, &home, &["prune"]).succeeded();
    assert!(!is_restorable(&home, &[&old]) && home.ok(&["log", "show"]).contains("copy.release"));
    // The first pack has the texts that all snapshots share. The next copy leaves it out, because little of it is used.
    let newest = export(&home, 3, 1000);
    copy(&home, &newest, "disk");
    later(31, &home, &["forget", &new, "--yes"]).succeeded();
    assert!(
        packs(&home)
            .iter()
            .all(|pack| pack.metadata().expect("a file").len() < 1 << 20)
    );
    assert!(is_restorable(&home, &[&newest]) && foreign.exists());
}

#[test]
fn last_complete_copy_stays_until_its_successor_has_arrived() {
    let home = with_disk(&["--exports", "all"]);
    let old = export(&home, 1, 1000);
    copy(&home, &old, "disk");
    let new = export(&home, 2, 1000);
    home.ok(&["forget", &old, "--yes"]);
    assert!(is_restorable(&home, &[&old]));
    copy(&home, &new, "disk");
    home.ok(&["prune"]);
    assert_eq!(states(&home), ["copied"]);
}

#[test]
fn killed_copy_continues_with_the_packs_that_it_wrote() {
    let home = with_disk(&["--limit", "40MiB"]);
    let cid = export(&home, 1, 70 << 20);
    let mut child = home.spawn(&["copy", &cid, "--to", "disk"]);
    let is_confirmed = |entry: fs::DirEntry| {
        fs::read(entry.path()).is_ok_and(|state| state.starts_with(br#"{"stamp":{"#))
            && entry.file_name().len() == 32
    };
    wait_until("a pack is written", || {
        fs::read_dir(home.home().join("holders/disk/packs"))
            .ok()?
            .flatten()
            .any(is_confirmed)
            .then_some(())
    });
    child.kill().expect("kills");
    child.wait().expect("ends");
    home.ok(&["copy", "add", "disk", "./disk", "--limit", "unlimited"]);
    assert!(copy(&home, &cid, "disk") < 68 << 20);
    assert!(is_restorable(&home, &[&cid]));
    home.ok(&["forget", &cid, "--all", "--yes"]);
    let left = tree(&home.path("disk"));
    assert_eq!(
        left.values().filter(|kind| *kind != "directory").count(),
        1,
        "{left:?}"
    );
}

#[test]
fn erasure_lists_the_minimum_times_of_copies() {
    let home = with_disk(&["--keep-at-least", "30d"]);
    add_file(&home, 1, 1000);
    let cid = home.ok(&["export", "data", "--mode", "erasable"]);
    copy(&home, &cid, "disk");
    let listed = home.ok(&["forget", &cid, "--erase", "--all", "--dry-run"]);
    assert!(
        listed.contains("copied to disk, which keeps it until 2"),
        "{listed}"
    );
}

#[test]
fn refuses_holders_that_protect_nothing_or_conflict() {
    let home = with_disk(&[]);
    let _ = child::command("ln")
        .arg("-s")
        .args([home.path("disk"), home.path("link")])
        .status();
    let trap = Trap::start();
    for (name, address, code, text) in [
        ("inside", "home/copies", 2, "is in the home"),
        ("twice", "./link", 2, "has the same address"),
        ("disk", "./other", 2, "already exists"),
        ("unmounted", "./mnt/disk/copies", 1, "does not exist"),
        ("secret", "s3://key:hunter2@bucket", 2, "password"),
        ("stranger", "peer:lyon", 2, "lyon"),
    ] {
        let mut add = home.command(&["copy", "add", name, address]);
        add.env("AWS_ENDPOINT_URL", format!("http://{}", trap.address));
        let refused = CommandOutput::of(add.output().expect("runs")).failed(code, text);
        assert!(!refused.stderr.contains("hunter2"));
    }
    trap.assert_unused();
    assert_eq!(home.ok(&["copy", "list"]).lines().count(), 1);
}

/// Without this guard, the S3 client would ask the metadata service of the machine for credentials.
#[test]
fn refuses_a_bucket_without_credentials() {
    let test = || {
        let home = Sandbox::new();
        let trap = Trap::start();
        let endpoint = format!("http://{}", trap.address);
        let add = ["copy", "add", "nobody", "s3://bucket"];
        home.run_with(&[("AWS_ENDPOINT_URL", &endpoint)], &add)
            .failed(1, "no credentials");
        assert!(!home.ok(&["copy", "list"]).contains("nobody"));
        home.run(&["export", "s3://bucket/up", "--endpoint", &endpoint])
            .failed(1, "no credentials");
        trap.assert_unused();
    };
    namespace::isolated(|| (), test);
}

#[test]
fn new_disk_at_the_same_path_has_no_copies() {
    let home = with_disk(&[]);
    let cid = export(&home, 1, 1000);
    copy(&home, &cid, "disk");
    fs::rename(home.path("disk"), home.path("old")).expect("renames");
    home.ok(&["copy", "add", "disk", "./disk"]);
    assert_eq!(states(&home), ["pending"]);
    home.ok(&["copy", "test"]);
    assert!(is_restorable(&home, &[&cid]));
}

#[test]
fn status_fails_until_an_old_snapshot_is_repaired() {
    let home = with_disk(&[]);
    let old = export(&home, 1, 1 << 20);
    copy(&home, &old, "disk");
    damage_largest_block(&home.home().join("packs/00000000.car"));
    assert_eq!(home.run(&["verify", &old]).code, Some(3));
    let new = export(&home, 2, 1000);
    later(1, &home, &["verify", &new]).succeeded();
    home.run(&["status"]).failed(1, "verify --all --repair");
    home.ok(&["verify", "--all", "--repair"]);
    home.ok(&["status"]);
}

#[test]
fn new_holder_of_a_recovered_home_gets_the_recovered_snapshots() {
    let lost = with_disk(&[]);
    let cid = export(&lost, 1, 1000);
    copy(&lost, &cid, "disk");
    let home = Sandbox::empty();
    let [from, identity] =
        ["disk", "home/identity.txt"].map(|name| lost.path(name).to_string_lossy().into_owned());
    home.ok(&["recover", "--from", &from, "-i", &identity, "--new-home"]);
    home.ok(&["copy", "add", "disk", "./disk", "--exports", "all"]);
    home.ok(&["copy", "test"]);
    assert!(is_restorable(&home, &[&cid]));
}

#[test]
fn recovers_from_a_pack_that_has_lost_its_index() {
    let home = with_disk(&[]);
    let cid = export(&home, 1, 100_000);
    copy(&home, &cid, "disk");
    let pack = fs::File::options()
        .write(true)
        .open(&packs(&home)[0])
        .expect("a pack");
    pack.set_len(pack.metadata().expect("metadata").len() - 10)
        .expect("truncates");
    assert!(is_restorable(&home, &[&cid]));
}

#[test]
fn restore_does_not_replace_a_holder() {
    let home = with_disk(&[]);
    copy(&home, &export(&home, 1, 1000), "disk");
    let before = tree(&home.path("disk"));
    let [disk, identity] =
        ["disk", "home/identity.txt"].map(|name| home.path(name).to_string_lossy().into_owned());
    let replace = ["--into", &disk, "--replace", "--yes"];
    home.run(&[&["import", "latest"], &replace[..]].concat())
        .failed(1, "disk");
    let recover = ["recover", "--from", &disk, "-i", &identity];
    Sandbox::empty()
        .run(&[&recover[..], &replace[..]].concat())
        .failed(1, "packs");
    assert_eq!(tree(&home.path("disk")), before);
}

#[test]
fn damaged_block_in_the_home_is_not_copied() {
    let home = with_disk(&[]);
    let cid = export(&home, 1, 1 << 20);
    damage_largest_block(&home.home().join("packs/00000000.car"));
    home.run(&["copy", &cid, "--to", "disk"])
        .failed(3, "damaged in this home");
    assert_eq!(states(&home), ["failed"]);
}
