//! The store in a bucket. Each command begins with an empty cache.

use std::thread;

use souverain_tests::{
    federation::wait_until,
    fleet::Fleet,
    program::{noise, tree},
    s3_proxy::S3Proxy,
};

fn export(fleet: &Fleet, seed: u64, size: usize) -> String {
    fleet
        .sandbox
        .write(&format!("data-{seed}/large"), noise(seed, size));
    fleet.ok(&format!("export data-{seed}"))
}

fn assert_restores(fleet: &Fleet, root: &str, seed: u64) {
    fleet.ok(&format!("import {root} --into back-{seed}"));
    let [data, back] =
        ["data", "back"].map(|name| tree(&fleet.sandbox.path(&format!("{name}-{seed}"))));
    assert_eq!(data, back);
}

/// Returns the paths in the bucket of the objects that meet a condition.
fn objects(fleet: &Fleet, condition: &str) -> Vec<String> {
    let query = format!(
        "SELECT format('/fleet/blocks/objects/%s/%s-%s', left(id, 2), id, home) FROM souverain.objects WHERE {condition}"
    );
    fleet.sql(&query).lines().map(str::to_owned).collect()
}

/// Deletes the packs, or the parts of all indexes. Returns their paths and contents.
fn lose(fleet: &Fleet, packs: bool) -> Vec<(String, Vec<u8>)> {
    let mut lost = Vec::new();
    for path in objects(fleet, "unused_since IS NULL") {
        let (status, content) = fleet.s3.request("GET", &path, &[], &[]);
        if status == 200 && content.starts_with(b"\x11\xa2\x65roots") == packs {
            fleet.s3.request("DELETE", &path, &[], &[]);
            lost.push((path, content));
        }
    }
    assert!(!lost.is_empty());
    lost
}

/// Creates `app.sqlite` with so many tables that the index of an export does not fit into its head.
fn create_application(fleet: &Fleet) {
    let tables = Vec::from_iter((0..250).map(|number| {
        format!(
            "CREATE TABLE t{number} (id INTEGER PRIMARY KEY, tenant_id INTEGER REFERENCES tenants);
            INSERT INTO t{number} VALUES ({number}, 1);"
        )
    }));
    let tenants = "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1)";
    fleet.sandbox.sqlite(
        "app.sqlite",
        &format!("BEGIN; {tenants}; {} COMMIT", tables.concat()),
    );
}

fn stored_bytes(fleet: &Fleet) -> usize {
    let size = |path: &String| fleet.s3.request("GET", path, &[], &[]).1.len();
    objects(fleet, "unused_since IS NULL")
        .iter()
        .map(size)
        .sum()
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn cold_commands_reuse_and_prune_beside_each_other() {
    let fleet = Fleet::stopped(1);
    fleet.ok("init");
    for number in 0..300 {
        fleet
            .sandbox
            .write(&format!("data-1/{number}"), noise(100 + number, 1000));
    }
    let first = export(&fleet, 1, 70 << 20);
    let before = stored_bytes(&fleet);
    let second = export(&fleet, 1, 70 << 20);
    assert!(stored_bytes(&fleet) < before + (100 << 10));

    fleet.ok(&format!("forget --all --yes {first} {second}"));
    let roots = thread::scope(|scope| {
        let fleet = &fleet;
        let exports = [1, 2].map(|seed| scope.spawn(move || export(fleet, seed, 6 << 20)));
        fleet.ok("prune --leftovers --max-unused 0%");
        exports.map(|export| export.join().unwrap())
    });
    fleet.ok("prune --leftovers --max-unused 0%");
    assert!(stored_bytes(&fleet) < 15 << 20);
    for path in objects(&fleet, "unused_since IS NOT NULL") {
        fleet.s3.request("DELETE", &path, &[], &[]);
    }
    fleet.s3.crash();
    thread::scope(|scope| {
        scope.spawn(|| assert_restores(&fleet, &roots[0], 1));
        fleet.s3.restart();
    });
    assert_restores(&fleet, &roots[1], 2);
    fleet
        .run("export data-1 --mode erasable")
        .failed(1, "would keep their keys");
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn only_a_lost_object_is_damage_and_the_next_export_replaces_it() {
    let mut fleet = Fleet::stopped(1);
    let proxy = S3Proxy::start(fleet.s3.address());
    fleet.set("AWS_ENDPOINT_URL", &proxy.endpoint());
    fleet.ok("init");
    let root = export(&fleet, 1, 100_000);
    let packs = objects(&fleet, "true");
    assert_eq!(packs.len(), 1);
    let damage = "SELECT count(header) FROM souverain.files WHERE name = 'damage-seen'";

    proxy.refuse(&["/objects/"], 403, "AccessDenied");
    fleet
        .run(&format!("verify {root}"))
        .exited(1, "cannot reach the store");
    fleet.run("export data-1").exited(1, "denied");
    assert_eq!(fleet.sql(damage), "0");
    proxy.forward_all();
    fleet.ok(&format!("verify {root}"));

    fleet.s3.request("DELETE", &packs[0], &[], &[]);
    fleet.run(&format!("verify {root}")).exited(3, "is missing");
    fleet.run("status").exited(1, "is damaged");
    assert_eq!(fleet.sql(damage), "1");
    assert_restores(&fleet, &export(&fleet, 1, 100_000), 1);
}

#[test]
#[ignore = "long: starts PostgreSQL, SeaweedFS and a server"]
fn delivery_in_a_lost_object_fails_the_server_and_holds_up_no_later_one() {
    let fleet = Fleet::running(1);
    let tenants = "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1)";
    fleet.sandbox.sqlite("app.sqlite", tenants);
    fleet.ok("plan add nightly sqlite:app.sqlite --each-tenant tenants.id");
    let ticket = fleet.ok("tenant invite acme --id 1");
    fleet.sandbox.write("ticket", ticket);
    fleet.run_in("node", "subscribe ticket").succeeded();
    let before = objects(&fleet, "true");
    fleet.ok("run nightly");
    for path in objects(&fleet, "true") {
        if !before.contains(&path) {
            fleet.s3.request("DELETE", &path, &[], &[]);
        }
    }
    let failed = fleet.run_in("node", "sync");
    failed.assert_stderr_has("the server's copy of this delivery is damaged");
    fleet
        .run("status")
        .exited(1, "the newest delivery is damaged");

    fleet.ok("run nightly");
    fleet.run_in("node", "sync").exited(0, "is skipped");
    fleet.run_in("node", "verify latest").succeeded();
    fleet.ok("status");
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn only_own_objects_are_deleted_after_their_grace_period() {
    let mut fleet = Fleet::stopped(1);
    fleet.ok("init");
    let [kept, old, recent] = [1, 2, 3].map(|seed| export(&fleet, seed, 100_000));
    fleet.ok(&format!("forget --all --yes --prune {old}"));
    fleet.sql("UPDATE souverain.objects SET unused_since = unused_since - interval '8 days'");
    fleet.ok(&format!("forget --all --yes --prune {recent}"));
    let is_old = "unused_since < now() - interval '1 day'";
    let expired = objects(&fleet, is_old);
    let mut staying = objects(&fleet, &format!("({is_old}) IS NOT TRUE"));
    assert!(!expired.is_empty() && staying.len() > 1);
    let unknown = format!("/fleet/blocks/objects/00/{:032}-7", 1);
    for path in [&unknown, "/fleet/blocks/objects/00/foreign"] {
        fleet.s3.request("PUT", path, &[], b"x");
        staying.push(path.to_owned());
    }
    fleet.sql("UPDATE souverain.object_search SET next_folder = 0");

    fleet.start_all();
    wait_until("nothing is deleted", || {
        objects(&fleet, is_old).is_empty().then_some(())
    });
    for (paths, status) in [(expired, 404), (staying, 200)] {
        for path in paths {
            assert_eq!(fleet.s3.request("GET", &path, &[], &[]).0, status, "{path}");
        }
    }
    assert_eq!(objects(&fleet, "home = 7"), [unknown]);
    fleet.sql(
        "DO $$ BEGIN
            UPDATE souverain.objects SET is_deleting = true WHERE home = 7;
            INSERT INTO souverain.files SELECT home, 'objects/' || id, 1, '' FROM souverain.objects WHERE home = 7;
            RAISE 'a marker names a deleted object';
        EXCEPTION WHEN SQLSTATE 'SV003' THEN END $$",
    );
    assert_restores(&fleet, &kept, 1);
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn a_lost_index_costs_no_snapshot_and_no_pack() {
    let mut fleet = Fleet::stopped(1);
    let proxy = S3Proxy::start(fleet.s3.address());
    fleet.set("AWS_ENDPOINT_URL", &proxy.endpoint());
    fleet.ok("init");
    create_application(&fleet);
    let first = export(&fleet, 1, 1000);
    fleet.ok("export sqlite:app.sqlite");
    let prune = "prune --leftovers --max-unused 0%";

    proxy.refuse(&["/objects/"], 403, "AccessDenied");
    fleet
        .run("verify --all --repair")
        .exited(1, "cannot reach the store");
    proxy.forward_all();
    fleet.ok("status");

    lose(&fleet, false);
    fleet.run(prune).exited(3, "verify --all --repair");
    fleet.run("verify --all").exited(3, "verify --all --repair");
    fleet.run("status").exited(1, "is damaged");
    fleet.ok("verify --all --repair");
    fleet.ok("status");
    fleet.ok(prune);
    assert_restores(&fleet, &first, 1);

    // An export rebuilds the index too, this time while the packs are away.
    let second = export(&fleet, 2, 1000);
    lose(&fleet, false);
    let packs = lose(&fleet, true);
    fleet
        .run(&format!("verify {second}"))
        .exited(3, "is damaged");
    assert_restores(&fleet, &export(&fleet, 3, 1000), 3);
    fleet.run("verify --all --repair").exited(3, "3 of 4");
    for (path, content) in &packs {
        fleet.s3.request("PUT", path, &[], content);
    }
    fleet.run(prune).assert_stderr_has("missing");
    let kept = objects(&fleet, "unused_since IS NULL");
    assert!(packs.iter().all(|(path, _)| kept.contains(path)));
    fleet.ok("verify --all --repair");
    assert_restores(&fleet, &second, 2);
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn deliveries_go_on_after_a_lost_index() {
    let fleet = Fleet::stopped(1);
    fleet.ok("init");
    let created = fleet.run_in("node", "init").succeeded().stdout;
    let key = created
        .split_whitespace()
        .find(|word| word.starts_with("age1"))
        .unwrap();
    create_application(&fleet);
    fleet.ok(&format!("tenant add acme --id 1 --to {key}"));
    fleet.ok("plan add p sqlite:app.sqlite --each-tenant tenants.id");
    fleet.ok("run p");
    for remedy in ["verify --all --repair", "run p"] {
        lose(&fleet, false);
        fleet.run("verify --all").exited(3, "verify --all --repair");
        fleet.run("status").exited(1, "damaged");
        for line in [remedy, "status", "run p", "verify --all"] {
            fleet.ok(line);
        }
    }
}
