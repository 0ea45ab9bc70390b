//! A mirror lacks older deliveries that another source has.

use std::fs;

use souverain_tests::federation::copy;

use super::{World, join};
use crate::deliveries::service::{notes, run, sync};

/// Delivers three times. `vault` has all, and `partial` only the last one.
fn start() -> World {
    let world = World::start(Some("./vault"));
    let operator = &world.service.operator;
    for note in ["awl", "adze", "bit"] {
        world.service.add_note(note);
        world.deliver();
    }
    copy(&operator.path("vault"), &operator.path("partial"));
    let listed = run(operator, "--home tenants/acme list").succeeded().stdout;
    for cid in listed
        .lines()
        .take(2)
        .filter_map(|line| line.split(' ').next())
    {
        let record = format!("partial/{}/snapshots/{cid}.json", world.hosted().peer_id());
        fs::remove_file(operator.path(&record)).expect("deletes");
    }
    world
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
