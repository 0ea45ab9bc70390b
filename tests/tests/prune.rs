//! Forgets and prunes snapshots while other commands run and are killed. Kept snapshots stay complete.
//! `SOUVERAIN_KILLS` sets the number of kills.

use std::{collections::BTreeSet, fs, path::Path, thread, time::Duration};

use souverain_tests::{
    disk::SmallDisk,
    packs, part,
    program::{CommandOutput, Random, Sandbox, noise},
    running::RunningAgent,
};
use store::Store;

const EXPORT: [&str; 5] = ["export", "data", "--commit-every", "1", "-q"];
const FORGET: [&str; 4] = ["forget", "--keep-last", "3", "--yes"];
const FORGET_ALL_BUT_ONE: [&str; 4] = ["forget", "--keep-last", "1", "--yes"];
const PRUNE: [&str; 3] = ["prune", "--max-unused", "1%"];

fn kills() -> u64 {
    std::env::var("SOUVERAIN_KILLS")
        .map_or(part::size(16, 200), |text| text.parse().expect("a number"))
}

fn change_files(data: &Path, random: &mut Random) {
    fs::create_dir_all(data).expect("creates");
    for _ in 0..3 {
        let file = data.join(random.below(12).to_string());
        fs::write(file, noise(random.below(1 << 40), 300 << 10)).expect("writes");
    }
}

/// Checks that every listed snapshot is complete.
fn check_listed(home: &Path) -> BTreeSet<String> {
    let store = Store::open(home, "a test").expect("the store opens");
    let listed = packs::check_listed(&store);
    listed.iter().map(ToString::to_string).collect()
}

#[test]
fn killed_commands_never_damage_kept_snapshots() {
    let mut random = Random::printed("prune");
    let sandbox = Sandbox::new();
    let (home, data) = (sandbox.home(), sandbox.path("data"));
    let peer = Sandbox::new();
    change_files(&peer.path("data"), &mut random);
    let shared = peer.ok(&EXPORT);
    peer.ok(&["share", &shared, "--with", "public"]);
    let agent = RunningAgent::start(&peer, &[]);
    let pull = ["pull", &shared, "--peer", agent.tcp()];
    let forget_pulled = ["forget", &shared, "--all", "--yes"];
    // Three snapshots must exist at the end, whatever commands chance picks.
    for _ in 0..2 {
        change_files(&data, &mut random);
        sandbox.ok(&EXPORT);
    }
    for _ in 0..kills() {
        change_files(&data, &mut random);
        let command = match random.below(8) {
            0 | 1 => &EXPORT[..],
            2 => &FORGET,
            3 => &pull,
            4 => &forget_pulled,
            5 => &["verify", "--all"],
            _ => &PRUNE,
        };
        let mut first = sandbox.spawn(command);
        // Another command takes turns with the killed one.
        let second = sandbox.spawn(match random.below(2) {
            0 => &EXPORT,
            _ => &PRUNE,
        });
        thread::sleep(Duration::from_millis(random.below(150)));
        // It may have ended already.
        let _ = first.kill();
        first.wait().expect("ends");
        let second = second.wait_with_output().expect("ends");
        assert!(second.status.success(), "{second:?}");
        check_listed(&home);
    }
    sandbox.ok(&pull);
    sandbox.ok(&["verify", &shared, "--keyless"]);
    sandbox.ok(&forget_pulled);
    let kept = sandbox.ok(&EXPORT);
    sandbox.ok(&FORGET);
    let before = packs::size(&home);
    sandbox.ok(&PRUNE);
    assert!(packs::size(&home) <= before);
    let listed = check_listed(&home);
    assert_eq!(listed.len(), 3);
    assert!(listed.contains(&kept));
    for cid in &listed {
        sandbox.ok(&["verify", cid]);
    }
}

#[test]
fn prune_frees_the_space_of_forgotten_snapshots() {
    let sandbox = Sandbox::new();
    let data = sandbox.path("data");
    fs::create_dir(&data).expect("creates");
    for round in 0..4 {
        fs::write(data.join("file"), noise(round, 4 << 20)).expect("writes");
        sandbox.ok(&EXPORT);
    }
    let full = packs::size(&sandbox.home());
    sandbox.ok(&FORGET_ALL_BUT_ONE);
    sandbox.ok(&["prune", "--dry-run"]);
    assert_eq!(
        packs::size(&sandbox.home()),
        full,
        "a dry run changes nothing"
    );
    sandbox.ok(&PRUNE);
    assert!(packs::size(&sandbox.home()) < full / 3);
    let cid = sandbox.ok(&["list", "-q"]);
    let cid = cid.split(' ').next().expect("a CID");
    sandbox.ok(&["import", cid, "--into", "out"]);
    let restored = fs::read(sandbox.path("out/file")).expect("reads");
    assert!(restored == noise(3, 4 << 20));
}

/// Frees `mib` MiB of a disk by shortening a file.
fn shorten(filler: &Path, mib: u64) {
    let file = fs::File::options().write(true).open(filler);
    let file = file.expect("opens");
    let len = file.metadata().expect("reads").len();
    file.set_len(len - (mib << 20)).expect("shortens");
}

#[test]
fn prune_shortens_packs_without_space_for_copies() {
    let sandbox = Sandbox::empty();
    for dir in ["home", "kept", "last"] {
        fs::create_dir(sandbox.path(dir)).expect("creates");
    }
    let Some(disk) = SmallDisk::mount(&sandbox.home(), 110) else {
        return;
    };
    let run =
        |args: &[&str]| CommandOutput::of(disk.on(&sandbox.command(args)).output().expect("runs"));
    run(&["init"]).succeeded();
    let [kept, last] = [("kept", 1), ("last", 2)].map(|(dir, seed)| {
        fs::write(sandbox.path(dir).join("file"), noise(seed, 20 << 20)).expect("writes");
        let exported = run(&["export", dir, "-q"]).succeeded();
        exported.stdout.trim_end().to_owned()
    });
    let filler = disk.fill();
    shorten(&filler, 4);
    run(&["forget", "--all", "--yes", &last]).succeeded();
    let before = packs::size(&disk.outside());
    let planned = run(&["prune", "--dry-run"]).succeeded();
    let pruned = run(&["prune"]);
    assert!(
        packs::size(&disk.outside()) < before - (19 << 20),
        "{pruned:?}"
    );
    let size = |text: &str| text.split(" MiB ").next().map(str::to_owned);
    assert_eq!(size(&planned.stdout), size(&pruned.stdout));
    run(&["verify", &kept]).succeeded();
}

#[test]
fn an_interrupted_export_keeps_what_it_stored() {
    let sandbox = Sandbox::new();
    let data = sandbox.path("data");
    fs::create_dir(&data).expect("creates");
    for n in 0..part::size(5, 12) {
        fs::write(data.join(n.to_string()), noise(n, 16 << 20)).expect("writes");
    }
    // It commits nothing before the interruption.
    let export = ["export", "data", "--commit-every", "1024", "--json"];
    let mut child = sandbox.spawn(&export);
    while packs::size(&sandbox.home()) < 8 << 20 && child.try_wait().expect("waits").is_none() {
        thread::sleep(Duration::from_millis(1));
    }
    let pid = rustix::process::Pid::from_child(&child);
    let _ = rustix::process::kill_process(pid, rustix::process::Signal::INT);
    child.wait().expect("ends");
    let bytes = |args: &[&str]| sandbox.run(args).succeeded().objects()[0]["bytes"].clone();
    let planned = bytes(&["prune", "--dry-run", "--json"]);
    assert_eq!(bytes(&["prune", "--json"]), planned);
    let again = sandbox.run(&export).succeeded().objects();
    assert!(again[0]["segments_reused"].as_u64() > Some(5), "{again:?}");
}

#[test]
fn a_dry_run_ignores_what_a_killed_export_left() {
    let sandbox = Sandbox::new();
    let data = sandbox.path("data");
    fs::create_dir(&data).expect("creates");
    fs::write(data.join("file"), noise(1, 1 << 20)).expect("writes");
    sandbox.ok(&EXPORT);
    let pack = sandbox.home().join("packs/00000000.car");
    let mut bytes = fs::read(&pack).expect("reads");
    let len = bytes.len();
    bytes.resize(len + (4 << 20), 7);
    fs::write(&pack, bytes).expect("writes");
    assert_eq!(sandbox.ok(&["prune", "--dry-run"]), "0 B would be freed");
    assert_eq!(sandbox.ok(&["prune"]), "0 B freed");
    assert_eq!(fs::metadata(&pack).expect("reads").len(), len as u64);
}

#[test]
fn prune_makes_room_on_an_almost_full_disk() {
    let sandbox = Sandbox::empty();
    for dir in [sandbox.home(), sandbox.path("data")] {
        fs::create_dir(dir).expect("creates");
    }
    let Some(disk) = SmallDisk::mount(&sandbox.home(), 140) else {
        return;
    };
    let run =
        |args: &[&str]| CommandOutput::of(disk.on(&sandbox.command(args)).output().expect("runs"));
    run(&["init"]).succeeded();
    sandbox.write("data/kept", noise(9, 24 << 20));
    for round in 0..2 {
        sandbox.write("data/changed", noise(round, 24 << 20));
        run(&EXPORT).succeeded();
    }
    let filler = disk.fill();
    let leave_free = |mib: u64| shorten(&filler, mib);
    leave_free(6);
    run(&FORGET_ALL_BUT_ONE).succeeded();
    // The data to move is larger than the free space. First, even a small part of it does not fit.
    let planned = run(&["prune", "--max-unused", "1%", "--dry-run"]);
    assert!(planned.stdout.starts_with("0 B "), "{planned:?}");
    planned.exited(1, "the disk is too full");
    let _ = run(&PRUNE).failed(1, "18.00 MiB are free");
    leave_free(14);
    let before = packs::size(&disk.outside());
    run(&PRUNE).succeeded();
    assert!(packs::size(&disk.outside()) < before - (23 << 20));
    let newest = run(&["list", "-q"]).succeeded().stdout;
    let newest = newest.split(' ').next().expect("a CID");
    run(&["verify", newest]).succeeded();

    // Files without needed data can be deleted on a full disk.
    run(&["forget", newest, "--all", "--yes"]).succeeded();
    fs::remove_file(&filler).expect("removes");
    let _ = disk.fill();
    leave_free(1);
    run(&PRUNE).succeeded();
    assert!(packs::size(&disk.outside()) < 1 << 20);
}
