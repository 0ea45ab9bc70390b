//! The server cannot send an older delivery, and later can again. The node has no mirror.

use std::fs;

use souverain_tests::{packs, program::Sandbox};

use super::service::{Service, run, sync};

const STORE: [&str; 3] = ["packs", "index", "head"];

/// Returns a node that has the first of three deliveries. The second has no notes, and the third is not made yet.
fn before_a_hidden_loss(service: &Service) -> (Sandbox, String) {
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    night(service, "awl", 60);
    sync(&acme);
    let first = acme.snapshot_cids().remove(0);
    night(service, "none", 0);
    (acme, first)
}

fn night(service: &Service, text: &str, rows: u32) {
    let sql = format!(
        "DELETE FROM notes; INSERT INTO notes SELECT value, 1, '{text}' FROM generate_series(1, {rows})"
    );
    service.operator.sqlite("app.db", &sql);
    service.deliver();
}

fn move_store(operator: &Sandbox, from: &str, to: &str) {
    fs::create_dir_all(operator.path(to)).expect("creates");
    for name in STORE {
        fs::rename(operator.path(from).join(name), operator.path(to).join(name)).expect("moves");
    }
}

#[test]
fn delivery_before_a_lost_one_stays_and_the_node_fetches_that_when_it_returns() {
    let service = Service::start();
    let (acme, first) = before_a_hidden_loss(&service);
    move_store(&service.operator, "tenants/acme", "lost");
    night(&service, "bit", 60);
    run(&acme, "sync").exited(4, "the table notes has shrunk");
    assert!(acme.snapshot_cids().contains(&first));
    assert!(
        run(&acme, "status --json")
            .succeeded()
            .stdout
            .contains(r#""cause":"gap""#)
    );

    move_store(&service.operator, "tenants/acme", "later");
    move_store(&service.operator, "lost", "tenants/acme");
    night(&service, "bit", 61);
    run(&acme, "sync").exited(4, "the table notes has shrunk");
    assert!(acme.snapshot_cids().contains(&first));
}

#[test]
fn delivery_before_a_damaged_one_stays_for_its_repair() {
    let service = Service::start();
    let (acme, first) = before_a_hidden_loss(&service);
    let listed = run(&service.operator, "--home tenants/acme list").stdout;
    let second = listed
        .lines()
        .filter_map(|line| line.split(' ').next())
        .nth(1);
    night(&service, "bit", 60);
    let blocks = packs::blocks(&service.operator.path("tenants/acme"));
    let root = blocks
        .iter()
        .find(|block| Some(&*block.cid.to_string()) == second);
    root.expect("a block").flip_bit();

    run(&acme, "sync").exited(4, "is skipped");
    assert!(acme.snapshot_cids().contains(&first));
    run(&acme, "sync").succeeded();
}

#[test]
fn operator_cannot_hide_a_loss_by_forgetting_its_delivery() {
    for (text, is_lost) in [("bit", true), ("awl", false)] {
        let service = Service::start();
        let (acme, first) = before_a_hidden_loss(&service);
        night(&service, text, 60);
        let listed = run(&service.operator, "--home tenants/acme list").stdout;
        let second = listed
            .lines()
            .nth(1)
            .and_then(|line| line.split(' ').next());
        let second = second.expect("is listed");
        let forget = format!("--home tenants/acme forget {second} --yes");
        run(&service.operator, &forget).succeeded();

        run(&acme, "sync").exited(
            if is_lost { 4 } else { 0 },
            &format!("{second}, the table notes has shrunk"),
        );
        assert_eq!(acme.snapshot_cids().contains(&first), is_lost);
        night(&service, text, 61);
        sync(&acme);
        assert_eq!(acme.snapshot_cids().contains(&first), is_lost);
    }
}

#[test]
fn consent_ends_the_wait_for_a_lost_delivery() {
    let service = Service::start();
    let (acme, _) = before_a_hidden_loss(&service);
    move_store(&service.operator, "tenants/acme", "lost");
    night(&service, "bit", 60);
    run(&acme, "sync").exited(4, "no longer has: 1");
    run(&acme, "sync --accept-smaller").exited(0, "accepted the gaps");
    night(&service, "bit", 61);
    sync(&acme);
    assert_eq!(acme.snapshot_cids().len(), 1);
}
