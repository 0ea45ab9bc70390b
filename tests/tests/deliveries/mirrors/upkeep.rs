//! Erasures, repairs and withheld snapshots at mirrors.

use std::fs;

use delivery::{Account, format::mirror::SignedErasures};
use snapshot::home::Home;
use souverain_tests::{loopback, program::Sandbox, running::RunningAgent};

use super::{ALICE, World, files, join, run, state, sync};

#[test]
fn erasure_reaches_the_mirror_at_once_or_warns() {
    let world = World::start(Some("./vault"));
    let operator = &world.service.operator;
    let [vault, away] = ["vault", "away"].map(|name| world.path(name));
    run(operator, "subject map sqlite:app.db").succeeded();
    world.deliver();
    operator.incomplete(&["subject", "erase", ALICE, "--yes"]);
    let (new, _) = join(&world.acme, &vault);
    sync(&new);
    assert_lacks_alice(&new);
    assert!(new.ok(&["status"]).contains("never reached the server"));

    fs::rename(&vault, &away).expect("renames");
    run(operator, "subject erase bob@example.org --yes").exited(4, "lacks the erasure");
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
fn block_from_elsewhere_is_served_only_for_a_key_of_the_node() {
    let world = World::start(None);
    let acme = &world.acme;
    let second = Sandbox::empty();
    let fingerprint = world.service.subscribe(&second, "acme");
    world
        .service
        .operator
        .ok(&["tenant", "confirm", "acme", &fingerprint]);
    sync(&second);
    world.deliver();
    run(
        &world.service.operator,
        "--home tenants/acme car export latest one.car",
    )
    .succeeded();
    acme.ok(&["car", "import", &world.path("one.car")]);
    sync(acme);
    // The root of this delivery comes from the server, and the blocks of its unchanged tables do not.
    world.service.add_note("auger");
    world.deliver();
    sync(acme);
    acme.ok(&["subscribe", "--confirm", &fingerprint]);
    let agent = RunningAgent::start(acme, &[]);
    second.ok(&[
        "subscribe",
        "--from",
        agent.tcp(),
        "--address",
        &format!("http://{}", loopback::closed()),
    ]);
    run(&second, "sync").exited(1, "lacks the newest delivery");
    assert_eq!(sync(&join(acme, agent.tcp()).0).len(), 2);

    // A node with such a subscriber lets the server send these blocks too.
    world.deliver();
    run(acme, "sync").succeeded();
    assert!(!sync(&second).is_empty());
}

#[test]
fn copy_test_finds_and_replaces_each_file_of_a_mirror() {
    let world = World::start(Some("./vault"));
    let operator = &world.service.operator;
    world.two_nights();
    for file in files(&world.folder()) {
        fs::write(&file, "rot").expect("writes");
        let name = file.file_name().expect("a name").display();
        run(operator, "copy test").exited(3, &format!("such as {name}"));
    }
    fs::remove_dir_all(world.folder()).expect("removes");
    run(operator, "--home tenants/acme copy test").exited(3, "complete again");
    // The loss of the checksums is no fault of the holder.
    fs::remove_dir_all(operator.path("tenants/acme/mirrors")).expect("removes");
    run(operator, "copy test").succeeded();
    world.assert_complete(&world.path("vault"));

    fs::remove_dir_all(world.folder()).expect("removes");
    fs::remove_dir_all(operator.path("tenants/acme/delivery/files")).expect("removes");
    run(operator, "copy test").exited(3, "cannot serve a new node");
}

#[test]
fn mirror_of_a_tenant_without_a_key_gives_no_delivery_without_its_erasures() {
    let world = World::start(Some("./vault"));
    let operator = &world.service.operator;
    run(operator, "subject map sqlite:app.db").succeeded();
    world.deliver();
    let (new, _) = join(&world.acme, &world.path("vault"));
    operator.ok(&[
        "tenant",
        "revoke",
        "acme",
        state(&world.acme)["fingerprint"].as_str().expect("text"),
    ]);
    let erase = format!("subject erase {ALICE} --yes");
    run(operator, &erase).exited(4, "repeat the command with `--tenant`");
    run(&new, "sync").failed(1, "nothing that this key opens");

    world.service.subscribe(&world.acme, "acme");
    run(operator, &format!("{erase} --tenant tenants.id=1")).incomplete();
    sync(&new);
    assert_lacks_alice(&new);
}

#[test]
fn round_brings_a_missed_erasure_to_a_holder_that_no_plan_uses() {
    let world = World::start(Some("./vault"));
    let operator = &world.service.operator;
    let [vault, away] = ["vault", "away"].map(|name| world.path(name));
    world.deliver();
    for line in [
        "subject map sqlite:app.db",
        "plan remove mirrored --yes",
        "plan add other sqlite:app.db --each-tenant tenants.id",
    ] {
        run(operator, line).succeeded();
    }
    fs::rename(&vault, &away).expect("renames");
    operator.incomplete(&["subject", "erase", ALICE, "--yes"]);
    run(operator, "run other").exited(0, "stays behind");
    fs::rename(&away, &vault).expect("renames");
    run(operator, "run other").succeeded();
    let (new, _) = join(&world.acme, &vault);
    run(&new, "sync").exited(1, "lacks the newest delivery");
    assert_lacks_alice(&new);
}

#[test]
fn reader_without_a_subscription_applies_only_the_erasures_of_the_exporter() {
    let world = World::start(Some("./vault"));
    world.two_nights();
    let vault = world.path("vault");
    let hosted = &world.hosted();
    world.assert_erased_in_place(&format!("{vault}/{}", hosted.peer_id()));
    let bare = world.assert_erased_in_place(&vault);
    run(&bare, &format!("recover --new-home -i key --from {vault}")).succeeded();
    assert!(!bare.ok(&["dump", "latest~1", "customers"]).contains(ALICE));

    let history = Account::new(hosted, world.session())
        .history()
        .expect("reads");
    let stranger = Home::open(&bare.home()).expect("opens");
    let mut head = world.head();
    head.erasures = history
        .erasures
        .map(|(_, digest)| SignedErasures::new(stranger.node_key(), digest));
    world.write_head(&head);
    let dumped = run(
        &world.acme,
        &format!("dump latest~1 customers --from {vault}"),
    );
    assert!(
        dumped
            .exited(4, "erasures of another node")
            .stdout
            .contains(ALICE)
    );
}

fn assert_lacks_alice(node: &Sandbox) {
    let rows = node.ok(&["dump", "latest", "customers"]);
    assert!(rows.contains("bob@") && !rows.contains(ALICE), "{rows}");
}
