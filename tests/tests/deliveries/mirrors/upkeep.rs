//! Erasures, repairs and withheld snapshots at mirrors.

use std::fs;

use souverain_tests::{loopback, program::Sandbox, running::RunningAgent};

use super::{ALICE, World, files, join, run, state, sync};

#[test]
fn erasure_reaches_the_mirror_at_once_or_warns() {
    let world = World::start(Some("./vault"));
    let operator = &world.service.operator;
    let [vault, away] = ["vault", "away"].map(|name| world.path(name));
    run(operator, "subject map sqlite:app.db").succeeded();
    world.deliver();
    operator.ok(&["subject", "erase", ALICE, "--yes"]);
    let (new, _) = join(&world.acme, &vault);
    sync(&new);
    let rows = new.ok(&["dump", "latest", "customers"]);
    assert!(rows.contains("bob@") && !rows.contains(ALICE), "{rows}");
    assert!(new.ok(&["status"]).contains("never reached the server"));

    fs::rename(&vault, &away).expect("renames");
    run(operator, "subject erase bob@example.org --yes").exited(0, "lacks the erasure");
    fs::rename(&away, &vault).expect("renames");
    // A tenant without a key causes no warning.
    operator.ok(&[
        "tenant",
        "revoke",
        "acme",
        state(&world.acme)["fingerprint"].as_str().expect("text"),
    ]);
    world.deliver();
}

#[test]
fn round_replaces_only_damaged_files() {
    let world = World::start(Some("./vault"));
    world.fill_log();
    world.deliver();
    let vault = world.path("vault");
    let folder = format!("{}/mirror/", world.hosted().peer_id());
    let mut paths = files(format!("{vault}/{folder}").as_ref());
    paths.retain(|path| !path.ends_with("head") && !path.ends_with("tail"));
    let read = || Vec::from_iter(paths.iter().map(|path| fs::read(path).expect("reads")));
    let before = read();
    world.deliver();
    assert_eq!(read(), before);
    for (path, mut bytes) in paths.iter().zip(before) {
        *bytes.last_mut().expect("a byte") ^= 1;
        fs::write(path, bytes).expect("writes");
    }
    join(&world.acme, &vault)
        .1
        .exited(3, &folder)
        .assert_stderr_has("souverain recover");
    world.deliver();
    let (new, _) = join(&world.acme, &vault);
    assert!(!sync(&new).is_empty());
}

#[test]
fn snapshot_from_elsewhere_is_served_only_for_a_key_of_the_node() {
    let world = World::start(None);
    let acme = &world.acme;
    let second = Sandbox::empty();
    let fingerprint = world.service.subscribe(&second, "acme");
    acme.ok(&["subscribe", "--confirm", &fingerprint]);
    sync(&second);
    world.deliver();
    run(
        &world.service.operator,
        "--home tenants/acme car export latest one.car",
    )
    .succeeded();
    acme.ok(&["car", "import", &world.path("one.car")]);
    sync(acme);
    let agent = RunningAgent::start(acme, &[]);
    second.ok(&[
        "subscribe",
        "--from",
        agent.tcp(),
        "--address",
        &format!("http://{}", loopback::closed()),
    ]);
    run(&second, "sync").exited(1, "lacks the newest delivery");
    assert_eq!(sync(&join(acme, agent.tcp()).0).len(), 1);
}
