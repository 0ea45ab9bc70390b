//! A mirror lacks older deliveries that another source has.

use std::fs;

use souverain_tests::{
    federation::copy,
    program::{Sandbox, noise},
};

use super::{World, join};
use crate::deliveries::service::{Service, notes, run, sync};

/// Returns the statement that adds copies of a note.
fn add(note: &str, count: u32) -> String {
    format!(
        "INSERT INTO notes (tenant_id, text) SELECT 1, '{note}' FROM generate_series(1, {count})"
    )
}

fn start() -> World {
    start_with(&["awl", "adze", "bit"].map(|note| add(note, 1)))
}

/// Delivers after each statement. `vault` has all deliveries, and `partial` only the last one.
fn start_with(nights: &[String]) -> World {
    let world = World::start(Some("./vault"));
    let operator = &world.service.operator;
    for sql in nights {
        operator.sqlite("app.db", sql);
        run(operator, "run mirrored --accept-smaller").succeeded();
    }
    copy(&operator.path("vault"), &operator.path("partial"));
    for cid in &world.deliveries()[..nights.len() - 1] {
        fs::remove_file(world.record("partial", cid)).expect("deletes");
    }
    world
}

impl World {
    fn deliveries(&self) -> Vec<String> {
        let listed = run(&self.service.operator, "--home tenants/acme list").succeeded();
        let cids = listed
            .stdout
            .lines()
            .filter_map(|line| line.split(' ').next());
        cids.map(str::to_owned).collect()
    }

    fn record(&self, mirror: &str, cid: &str) -> String {
        self.path(&format!(
            "{mirror}/{}/snapshots/{cid}.json",
            self.hosted().peer_id()
        ))
    }

    /// Lets `partial` have a delivery again.
    fn put_back(&self, cid: &str) {
        fs::copy(self.record("vault", cid), self.record("partial", cid)).expect("copies");
    }
}

#[test]
fn second_mirror_fills_the_gap_of_the_first_at_once_or_when_it_is_added() {
    let world = start();
    let [partial, vault] = ["partial", "vault"].map(|name| world.path(name));
    let (both, joined) = join(&world.acme, &format!("{partial} --from {vault}"));
    joined.succeeded();
    assert_eq!(sync(&both).len(), 3);

    let (later, joined) = join(&world.acme, &partial);
    joined.succeeded();
    run(&later, "sync").exited(0, "does not have: 2");
    assert!(!run(&later, "sync").succeeded().stderr.contains("not have"));
    run(&later, &format!("subscribe --from {vault}")).succeeded();
    assert_eq!(sync(&later).len(), 2);

    for home in [both, later] {
        assert_eq!(notes(&home, "latest"), "anvil axe awl adze bit");
        run(&home, "status").succeeded();
        let first = home.snapshot_cids().remove(0);
        run(&home, &format!("forget {first} --yes")).succeeded();
        assert!(sync(&home).is_empty());
        assert_eq!(home.snapshot_cids().len(), 2);
    }
}

#[test]
fn server_that_returns_fills_the_gap_of_a_mirror() {
    let mut world = start();
    let line = format!("subscribe --from {}", world.path("partial"));
    run(&world.acme, &line).succeeded();
    world.stop_server();
    assert_eq!(sync(&world.acme).len(), 1);
    world.service.restart();
    world.service.redirect(&world.acme);
    assert_eq!(sync(&world.acme).len(), 2);
    assert_eq!(notes(&world.acme, "latest"), "anvil axe awl adze bit");
    assert_eq!(world.service.periods(), ["confirmed"; 3]);
}

#[test]
fn rules_spare_the_delivery_before_a_loss_of_files_that_new_ones_hide() {
    let service = Service::start();
    let new = Sandbox::empty();
    new.write("old.key", service.acme().read("home/identity.txt"));
    service.deliver();
    let before = run(&service.operator, "--home tenants/acme list").stdout;
    for size in [1 << 10, 2 << 20] {
        service.operator.write("uploads/1/scan.bin", noise(2, size));
        run(&service.operator, "run nightly --accept-smaller").succeeded();
    }
    let fingerprint = service.subscribe(&new, "acme");
    run(
        &service.operator,
        &format!("tenant confirm acme {fingerprint}"),
    )
    .succeeded();
    service.deliver();
    assert_eq!(sync(&new).len(), 1);
    run(&new, "subscribe -i old.key --into live --keep-last 1").succeeded();
    run(&new, "sync").exited(0, "less than half of its size");
    service.deliver();
    sync(&new);
    let kept = new.snapshot_cids();
    assert!(kept.len() == 2 && before.starts_with(&kept[0]), "{kept:?}");
}

#[test]
fn rules_spare_the_last_delivery_before_each_loss_in_any_order_of_arrival() {
    let empty = || "DELETE FROM notes WHERE tenant_id = 1".to_owned();
    // So that the source keeps its size, and only the table shows the loss.
    let ballast = "UPDATE customers SET last_name = hex(randomblob(5000))";
    let nights = [
        format!("{ballast}; {}", add("awl", 60)),
        add("adze", 1),
        empty(),
        add("bit", 50),
        add("brace", 1),
        empty(),
    ];
    // In the second life, the table has filled again.
    for (count, lasts) in [(6, &["adze", "brace"][..]), (4, &["adze"])] {
        let world = start_with(&nights[..count]);
        let [partial, vault] = ["partial", "vault"].map(|name| world.path(name));
        for order in [[&vault, &partial], [&partial, &vault]] {
            let from = format!("{} --from {} --keep-last 1", order[0], order[1]);
            let (home, joined) = join(&world.acme, &from);
            joined.succeeded();
            run(&home, "sync").exited(0, "the table notes has shrunk");
            let kept = home.snapshot_cids();
            let held = Vec::from_iter(kept.iter().map(|cid| notes(&home, cid)));
            for last in lasts {
                assert!(held.iter().any(|one| one.ends_with(last)), "{held:?}");
            }
            assert!(!held.iter().any(|one| one.ends_with("awl")), "{held:?}");
        }
    }
}

#[test]
fn late_delivery_is_compared_with_one_that_the_rules_have_forgotten() {
    let empty = "DELETE FROM notes WHERE tenant_id = 1".to_owned();
    let world = start_with(&[add("awl", 60), empty, add("bit", 50)]);
    let cids = world.deliveries();
    world.put_back(&cids[1]);
    let (home, joined) = join(
        &world.acme,
        &format!("{} --keep-last 1", world.path("partial")),
    );
    joined.succeeded();
    assert_eq!(sync(&home).len(), 2);
    assert_eq!(home.snapshot_cids(), [&*cids[2]]);

    run(&home, &format!("subscribe --from {}", world.path("vault"))).succeeded();
    run(&home, "sync").exited(0, "the table notes has shrunk");
    assert_eq!(home.snapshot_cids(), [&*cids[0], &cids[2]]);
}

#[test]
fn rules_wait_a_week_for_a_missing_delivery_that_can_show_a_loss() {
    let empty = "DELETE FROM notes WHERE tenant_id = 1".to_owned();
    let world = start_with(&[add("awl", 60), empty, add("bit", 50)]);
    let cids = world.deliveries();
    world.put_back(&cids[0]);
    let from = format!("{} --keep-last 1", world.path("partial"));
    let [early, late] = ["+6d", "+8d"].map(|time| {
        let (home, joined) = join(&world.acme, &from);
        joined.succeeded();
        home.run_at(time, &["sync"]).succeeded();
        home
    });
    assert_eq!(late.snapshot_cids(), [&*cids[2]]);

    run(&early, &format!("subscribe --from {}", world.path("vault"))).succeeded();
    run(&early, "sync").exited(0, "the table notes has shrunk");
    assert_eq!(early.snapshot_cids(), [&*cids[0], &cids[2]]);
}
