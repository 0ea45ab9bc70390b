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
    fleet.run(&format!("verify {root}")).exited(1, "is missing");
    assert_eq!(fleet.sql(damage), "1");
    assert_restores(&fleet, &export(&fleet, 1, 100_000), 1);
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
