//! While a process exports or pulls, other processes can read older snapshots of the same home, and write new ones.

use std::{
    collections::BTreeSet,
    fs,
    net::SocketAddr,
    process::Child,
    sync::{LazyLock, mpsc},
    time::Duration,
};

use souverain_tests::{
    federation, packs, part,
    postgres::PostgresServer,
    program::{CommandOutput, Sandbox, noise, note, tree},
    relay::{Break, Direction, Relay},
    running::RunningAgent,
};
use store::Store;

static SERVER: LazyLock<PostgresServer> = LazyLock::new(PostgresServer::start);

fn write(sandbox: &Sandbox, name: &str, seed: u64, mib: u64) {
    fs::create_dir(sandbox.path(name)).expect("creates");
    for n in 0..mib {
        let bytes = noise(seed + n, 1 << 20);
        sandbox.write(&format!("{name}/{n}"), bytes);
    }
}

/// Runs all commands that only read. `n` makes the names of their output files unique.
fn read_all(sandbox: &Sandbox, cid: &str, n: u32) {
    let (target, folder, car) = (format!("t{n}"), format!("f{n}"), format!("{n}.car"));
    assert!(sandbox.snapshot_cids().contains(&cid.to_owned()));
    sandbox.ok(&["show", cid]);
    sandbox.ok(&["verify", cid]);
    sandbox.ok(&["import", cid, "--into", &target]);
    assert_eq!(tree(&sandbox.path(&target)), tree(&sandbox.path("old")));
    sandbox.ok(&["get", cid, &folder]);
    sandbox.ok(&["car", "export", cid, &car]);
    sandbox.ok(&["verify", &car]);
    fs::remove_dir_all(sandbox.path(&target)).expect("removes");
    fs::remove_dir_all(sandbox.path(&folder)).expect("removes");
    fs::remove_file(sandbox.path(&car)).expect("removes");
}

fn is_running(child: &mut Child) -> bool {
    child.try_wait().expect("waits").is_none()
}

fn wait_until(child: &mut Child, mut condition: impl FnMut() -> bool) {
    loop {
        // In this order: the child can fulfil the condition and end between the two questions.
        let was_running = is_running(child);
        if condition() {
            return;
        }
        assert!(was_running, "it ended too early: {:?}", child.try_wait());
        std::thread::sleep(Duration::from_millis(2));
    }
}

#[test]
fn readers_work_during_a_paused_export() {
    let url = SERVER.create_database("readers");
    SERVER.psql(&url, "CREATE TABLE t (a int); INSERT INTO t VALUES (1)");
    let sandbox = Sandbox::new();
    write(&sandbox, "old", 0, 3);
    write(&sandbox, "new", 100, 6);
    let cid = sandbox.ok(&["export", "old"]);
    let size = packs::size(&sandbox.home());
    let mut lock = SERVER.connect(&url);
    let locked = "BEGIN; LOCK TABLE t IN ACCESS EXCLUSIVE MODE";
    lock.batch_execute(locked).expect("locks");
    let mut child = sandbox.spawn(&["export", "new", &url, "--commit-every", "1"]);
    let mut watcher = SERVER.connect(&url);
    // The export first queries the size of the database, but gives that up after a second.
    let waiting =
        "SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query LIKE 'LOCK TABLE%'";
    wait_until(&mut child, || {
        !watcher.query(waiting, &[]).expect("asks").is_empty()
    });
    federation::wait_until("the export stores the files", || {
        (packs::size(&sandbox.home()) > size + (2 << 20)).then_some(())
    });
    for n in 0..2 {
        read_all(&sandbox, &cid, n);
    }
    assert_eq!(sandbox.snapshot_cids(), [cid.as_str()]);
    assert!(is_running(&mut child), "the export waits for the lock");
    let second = sandbox.ok(&["export", "old"]);
    assert!(
        is_running(&mut child),
        "the export still waits for the lock"
    );
    lock.batch_execute("COMMIT").expect("unlocks");
    let ran = CommandOutput::of(child.wait_with_output().expect("ends")).succeeded();
    // Snapshots of the same second may be listed in any order.
    let listed = BTreeSet::from_iter(sandbox.snapshot_cids());
    let expected = [cid, second, ran.stdout.trim().to_owned()];
    assert_eq!(listed, BTreeSet::from(expected));
    sandbox.ok(&["verify", ran.stdout.trim()]);
}

#[test]
fn readers_and_a_busy_export_work_concurrently() {
    let sandbox = Sandbox::new();
    write(&sandbox, "old", 0, 3);
    write(&sandbox, "new", 1000, part::size(40, 120));
    let cid = sandbox.ok(&["export", "old"]);
    let export = ["export", "new", "--commit-every", "1"];
    let mut child = sandbox.spawn(&export);
    let mut rounds = 0;
    while is_running(&mut child) {
        read_all(&sandbox, &cid, rounds);
        rounds += 1;
    }
    note(format!("{rounds} rounds of readers"));
    assert!(rounds > 0);
    let ran = CommandOutput::of(child.wait_with_output().expect("ends")).succeeded();
    sandbox.ok(&["verify", ran.stdout.trim()]);
}

#[test]
fn reader_survives_the_end_of_the_export() {
    let sandbox = Sandbox::new();
    write(&sandbox, "old", 0, 20);
    let cid = sandbox.ok(&["export", "old"]);
    for n in 0..part::size(1, 5) {
        // Use new data each time, because the next export would reuse what a killed one committed.
        let new = format!("new{n}");
        write(&sandbox, &new, 1000 * (n + 1), 30);
        // A writer first removes what the killed export had not committed. On a slow disk, that is nearly all of its
        // data, and the next export would never get beyond this size.
        drop(Store::open(&sandbox.home(), "a test").expect("the store opens"));
        let size = packs::size(&sandbox.home());
        let mut child = sandbox.spawn(&["export", &new, "--commit-every", "1"]);
        wait_until(&mut child, || {
            packs::size(&sandbox.home()) > size + (2 << 20)
        });
        let target = format!("t{n}");
        let mut command = sandbox.command(&["import", &cid, "--into", &target]);
        let mut reader = command.spawn().expect("starts");
        wait_until(&mut reader, || {
            let names = fs::read_dir(sandbox.path("")).expect("reads");
            let name = |entry: fs::DirEntry| entry.file_name().to_string_lossy().into_owned();
            names
                .flatten()
                .map(name)
                .any(|name| name.starts_with(".souverain") || name == target)
        });
        child.kill().expect("kills");
        let _ = child.wait();
        assert!(reader.wait().expect("ends").success());
        assert_eq!(tree(&sandbox.path(&target)), tree(&sandbox.path("old")));
    }
}

/// Starts a relay to a port that pauses the download after 5 MiB, until the sender is dropped.
fn pausing_relay(port: u16) -> (Relay, mpsc::SyncSender<()>) {
    let (pause, resumed) = mpsc::sync_channel(0);
    let breaks = Break {
        way: Direction::Down,
        after: 5 << 20,
        what: Box::new(move || {
            let _ = resumed.recv();
        }),
    };
    let target = SocketAddr::from(([127, 0, 0, 1], port));
    (Relay::hanging(target, breaks), pause)
}

/// Takes several seconds, because a peer limits the speed of the pulls.
#[test]
fn long_pull_does_not_block_an_export() {
    let source = Sandbox::new();
    write(&source, "far", 0, 6);
    let far = source.ok(&["export", "far"]);
    source.ok(&["share", &far, "--with", "public"]);
    let server = RunningAgent::start(&source, &["--limit-upload", "1MiB"]);
    let port = server.tcp().split('/').nth(4).expect("a port");
    let id = server.tcp().rsplit('/').next().expect("a peer id");
    for with_agent in [false, true] {
        // The pull cannot end before the export, however slow the machine is.
        let (relay, pause) = pausing_relay(port.parse().expect("a number"));
        let peer = format!("/ip4/127.0.0.1/tcp/{}/p2p/{id}", relay.address.port());
        let sandbox = Sandbox::new();
        write(&sandbox, "near", 100, 2);
        let _agent = with_agent.then(|| RunningAgent::start(&sandbox, &[]));
        let mut pull = sandbox.spawn(&["pull", &far, "--peer", &peer]);
        wait_until(&mut pull, || packs::size(&sandbox.home()) > 1 << 20);
        let near = sandbox.ok(&["export", "near"]);
        assert!(is_running(&mut pull), "the pull continues after the export");
        assert_eq!(sandbox.snapshot_cids(), [near.as_str()]);
        drop(pause);
        CommandOutput::of(pull.wait_with_output().expect("ends")).succeeded();
        for cid in [&near, &far] {
            sandbox.ok(&["verify", cid, "--keyless"]);
        }
    }
}
