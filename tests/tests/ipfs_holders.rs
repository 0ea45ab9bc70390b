//! Copies at a real Kubo node, a real IPFS Cluster, and a pinning service.

use std::fs;

use serde_json::Value;
use souverain_tests::{
    cluster::{Cluster, LOGIN},
    federation::wait_until,
    kubo::Kubo,
    namespace,
    pinning::FakeService,
    program::{CommandOutput, Sandbox, noise},
    relay::{Break, Direction, Relay},
};

const MIB: usize = 1 << 20;

/// Runs a command whose arguments have no spaces.
fn run(sandbox: &Sandbox, command: &str) -> CommandOutput {
    sandbox.run(&command.split(' ').collect::<Vec<_>>())
}

fn ok(sandbox: &Sandbox, command: &str) -> String {
    run(sandbox, command).succeeded().stdout
}

/// Adds a file with random bytes to the tree, and exports it.
fn export(sandbox: &Sandbox, seed: u64, len: usize) -> String {
    fs::create_dir_all(sandbox.path("tree")).expect("creates");
    sandbox.write(&format!("tree/{seed}"), noise(seed, len));
    sandbox.ok(&["export", "tree"])
}

fn write_secret(sandbox: &Sandbox, text: &str) {
    snapshot::disk::durable_file::replace(&sandbox.path("secret"), text.as_bytes())
        .expect("writes");
}

/// Returns the state of a copy at the holder `h`.
fn state(sandbox: &Sandbox, root: &str) -> String {
    let name = "h".parse().expect("a name");
    let records = holders::copies::Records::read(&sandbox.home(), &name).expect("reads");
    let copy = records.get(&root.parse().expect("a CID"));
    copy.map_or("None".to_owned(), |copy| {
        format!("{:?}", records.state(copy))
    })
}

/// Restores a snapshot from the holder `h` alone.
fn drill(sandbox: &Sandbox, root: &str) {
    let ran = run(
        sandbox,
        &format!("drill {root} --from h --against none --json"),
    );
    let result = ran.succeeded().objects().remove(0);
    assert!(
        result["holders"][0]["bytes"].as_u64() > Some(MIB as u64),
        "{result}"
    );
}

/// Copies a snapshot to the holder `h`, and returns the number of bytes that went through the relay.
fn copy(sandbox: &Sandbox, root: &str, relay: &Relay) -> usize {
    let before = relay.counted(Direction::Up);
    ok(sandbox, &format!("copy {root} --to h"));
    assert_eq!(state(sandbox, root), "Copied");
    (relay.counted(Direction::Up) - before) as usize
}

#[test]
fn kubo_gets_only_missing_blocks_and_its_damage_is_found() {
    let calls = "version block/get block/stat dag/export dag/import pin/add pin/ls pin/rm";
    let calls: Vec<_> = calls
        .split(' ')
        .map(|call| format!("/api/v0/{call}"))
        .collect();
    let kubo = Kubo::guarded(
        "bearer:guest",
        &calls.iter().map(|call| &**call).collect::<Vec<_>>(),
    );
    let (sandbox, relay) = (Sandbox::new(), Relay::breaking(kubo.api_socket(), None));
    let add = format!("copy add h kubo:http://{} --exports named", relay.address);
    run(&sandbox, &add).failed(1, "denies access");
    write_secret(&sandbox, "bearer:guest");
    ok(
        &sandbox,
        &format!("{add} --credentials secret --limit 2MiB"),
    );
    let first = export(&sandbox, 1, 5 * MIB);
    let began = std::time::Instant::now();
    assert!(copy(&sandbox, &first, &relay) > 5 * MIB);
    assert!(began.elapsed().as_secs_f64() > 1.2, "the limit applies");
    let second = export(&sandbox, 2, 1000);
    assert!(copy(&sandbox, &second, &relay) < MIB);

    let blocks = kubo.ok(&["refs", "-r", &second]);
    let files = blocks
        .lines()
        .map(|cid| kubo.block_file(&cid.parse().expect("a CID")));
    let file = files.max_by_key(|file| file.metadata().expect("exists").len());
    let file = file.expect("a block");
    fs::write(&file, "rotten").expect("writes");
    assert_ne!(run(&sandbox, "copy test h --all").code, Some(0));
    // The block is in every later snapshot too, and no sample may overlook it.
    let third = export(&sandbox, 3, 1000);
    run(&sandbox, &format!("copy {third} --to h")).failed(3, "damaged copy of the block");
    assert_ne!(run(&sandbox, "copy test h").code, Some(0));
    assert_eq!(
        [&first, &second, &third].map(|root| state(&sandbox, root)),
        ["Failed"; 3]
    );
    kubo.ok(&["repo", "verify", "--drop"]);
    assert!(copy(&sandbox, &second, &relay) < 2 * MIB);
    ok(&sandbox, "copy test h --all");
    drill(&sandbox, &second);

    kubo.ok(&["pin", "add", "--name", "theirs", &second]);
    ok(&sandbox, &format!("forget {first} {second} --yes"));
    assert_eq!(
        [state(&sandbox, &first), state(&sandbox, &second)],
        ["None"; 2]
    );
    let pins = kubo.ok(&["pin", "ls", "--type", "recursive"]);
    assert!(!pins.contains(&first) && pins.contains(&second), "{pins}");
}

#[test]
fn service_has_access_only_while_it_pins() {
    const NODE: &str = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";
    let (service, sandbox) = (FakeService::start("t0ken", &[]), Sandbox::new());
    write_secret(&sandbox, "t0ken");
    ok(
        &sandbox,
        &format!(
            "pin service add shelf {} --token-file secret",
            service.url()
        ),
    );
    let added = run(&sandbox, "copy add h pin:shelf --exports named").succeeded();
    added.assert_stderr_has("returns no blocks");
    let root = export(&sandbox, 1, 1000);
    let share = || ok(&sandbox, &format!("share {root} --json"));
    let private = share();
    let copying = sandbox.spawn(&["copy", &root, "--to", "h"]);
    let shared = wait_until("the service has access", || {
        Some(share()).filter(|now| now.contains(NODE))
    });
    assert!(shared.contains("\"public\":false"), "{shared}");
    assert_eq!(state(&sandbox, &root), "Pending");
    service.set_next_statuses(&["pinned"]);
    CommandOutput::of(copying.wait_with_output().expect("ends")).succeeded();
    assert_eq!(
        (state(&sandbox, &root), share()),
        ("Copied".into(), private.clone())
    );
    ok(&sandbox, "copy test h");

    ok(&sandbox, &format!("pin remove {root} --pin-service shelf"));
    service.set_next_statuses(&["failed"; 4]);
    assert_ne!(run(&sandbox, "copy test h").code, Some(0));
    assert_eq!(
        (state(&sandbox, &root), share()),
        ("Failed".into(), private)
    );
    service.add(&root, "theirs", "pinned");
    ok(&sandbox, &format!("forget {root} --all --yes"));
    let left: Vec<Value> = service
        .requests()
        .iter()
        .map(|left| left.pin["name"].clone())
        .collect();
    assert_eq!(left, ["theirs"]);
}

/// Takes over five seconds, because it starts six servers.
#[test]
fn cluster_counts_only_with_its_minimum_of_replicas() {
    namespace::isolated(Cluster::install, check_replicas);
}

fn check_replicas() {
    let (cluster, sandbox) = (Cluster::start(), Sandbox::new());
    let cut = Break {
        way: Direction::Up,
        after: 18 * MIB as u64,
        what: Box::new(|| ()),
    };
    let relay = Relay::breaking(cluster.api(), Some(cut));
    let add = format!(
        "copy add h cluster:http://{} --exports named",
        relay.address
    );
    run(&sandbox, &add).failed(1, "denies access");
    write_secret(
        &sandbox,
        &format!("SOUVERAIN_CLUSTER_AUTH=basic:{}:{}", LOGIN.0, LOGIN.1),
    );
    ok(&sandbox, &format!("{add} --credentials secret"));
    let holding = |root: &str| -> Vec<&Kubo> {
        let has = |node: &&Kubo| {
            node.ok(&["pin", "ls", "--type", "recursive"])
                .contains(root)
        };
        cluster.nodes().filter(has).collect()
    };

    let first = export(&sandbox, 1, 20 * MIB);
    run(&sandbox, &format!("copy {first} --to h")).failed(1, "cannot reach the cluster");
    assert!(copy(&sandbox, &first, &relay) < 5 * MIB, "the copy resumes");
    let second = export(&sandbox, 2, 1000);
    assert!(copy(&sandbox, &second, &relay) < MIB);
    assert_eq!([holding(&first).len(), holding(&second).len()], [2, 2]);
    drill(&sandbox, &second);

    // A peer that has lost its replica gets it back from the other one.
    let lose = |node: &Kubo| {
        node.ok(&["pin", "rm", &second]);
        node.ok(&["repo", "gc"]);
    };
    lose(holding(&second)[0]);
    let checked = run(&sandbox, "copy test h");
    assert!(
        format!("{checked:?}").contains("1 of 2 required replicas"),
        "{checked:#?}"
    );
    assert!(copy(&sandbox, &second, &relay) < 20_000);
    holding(&second).into_iter().for_each(lose);
    let _ = run(&sandbox, "copy test h");
    copy(&sandbox, &second, &relay);
    assert_eq!(holding(&second).len(), 2);

    cluster
        .call("POST", &format!("/pins/{second}?name=theirs"))
        .expect("renames");
    ok(&sandbox, &format!("forget {first} {second} --all --yes"));
    let is_pinned = |root: &str| {
        cluster
            .call("GET", &format!("/allocations/{root}"))
            .is_some()
    };
    assert_eq!([is_pinned(&first), is_pinned(&second)], [false, true]);
}
