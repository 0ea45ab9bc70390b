//! Frequent deliveries that a server or a mirror lacks. Only the log tells those that were thinned from those that are lost.

use std::fs;

use serde_json::json;
use souverain_tests::{federation::wait_until, running::RunningAgent};

use super::{World, join, stand_ins::start, state};
use crate::deliveries::service::{notes, run, sync};

const EMPTY: &str = "DELETE FROM notes WHERE tenant_id = 1";

impl World {
    /// Gives the plan `every` for a while. The server is stopped then, because it would make rounds of its own.
    pub(super) fn frequently<T>(&mut self, rounds: impl FnOnce(&Self) -> T) -> T {
        self.service.server = None;
        run(&self.service.operator, "plan set mirrored every=1h").succeeded();
        let result = rounds(self);
        run(&self.service.operator, "plan set mirrored --unset every").succeeded();
        self.service.restart();
        self.service.redirect(&self.acme);
        result
    }

    /// Delivers a new note, and returns the delivery.
    fn round(&self, note: &str) -> String {
        self.service.add_note(note);
        self.deliver();
        self.deliveries().pop().expect("exists")
    }

    fn thin(&self, cid: &str) {
        let line = format!("--home tenants/acme forget {cid} --yes");
        run(&self.service.operator, &line).succeeded();
    }

    /// Loses the store after a loss of rows, which new rows hide. Returns the last delivery before the loss.
    pub(super) fn hide_loss(&self) -> String {
        let before_loss = self.gain_and_lose();
        for note in ["bit", "brace", "chisel"] {
            self.service.add_note(note);
        }
        self.lose_store();
        before_loss
    }

    fn move_mirror(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).expect("moves");
    }

    fn assert_spared(&self, before_loss: &str) {
        assert!(notes(&self.acme, before_loss).ends_with("awl"));
        run(&self.acme, "status").exited(0, "lost data of notes");
    }
}

#[test]
fn last_one_before_a_loss_comes_from_the_mirror_after_the_store_is_lost() {
    let mut world = start();
    let before_loss = world.frequently(World::hide_loss);
    run(&world.acme, "sync").exited(4, &format!("{before_loss}, so it comes from"));
    world.assert_spared(&before_loss);
    assert_eq!(notes(&world.acme, "latest"), "bit brace chisel");
}

#[test]
fn last_one_before_a_loss_comes_from_the_mirror_after_a_restore() {
    let mut world = start();
    let before_loss = world.restore_after(|world| world.frequently(World::gain_and_lose));
    world.frequently(|world| {
        for note in ["bit", "brace", "chisel"] {
            world.service.add_note(note);
        }
        world.go_on();
    });
    assert_eq!(sync(&world.acme).len(), 3);
    world.assert_spared(&before_loss);
}

#[test]
fn thinned_ones_are_no_gap_and_need_no_mirror() {
    let mut world = start();
    let newest = world.frequently(|world| {
        let made = ["awl", "adze", "bit"].map(|note| world.round(note));
        made[..2].iter().for_each(|cid| world.thin(cid));
        made[2].clone()
    });
    world.move_mirror("vault", "away");
    let synced = run(&world.acme, "sync").succeeded();
    assert!(!synced.stderr.contains("Warning"), "{synced:#?}");
    assert_eq!(world.acme.snapshot_cids(), [newest]);
    assert_eq!(
        state(&world.acme)["arrivals"]["mirrored"]["gaps"],
        json!({})
    );
}

#[test]
#[ignore = "long: the simulator checks this rule"]
fn rules_wait_for_a_lost_one_behind_a_thinned_one() {
    let mut world = start();
    let first = world.acme.snapshot_cids().remove(0);
    world.frequently(|world| {
        let thinned = world.round("awl");
        world.service.operator.sqlite("app.db", EMPTY);
        world.deliver();
        world.thin(&thinned);
        for note in ["bit", "brace", "chisel"] {
            world.service.add_note(note);
        }
        world.lose_store();
    });
    world.move_mirror("vault", "away");
    run(&world.acme, "sync").exited(4, "it could have a delivery");
    world.move_mirror("away", "vault");
    run(&world.acme, "sync").exited(4, "the table notes has shrunk");
    assert_eq!(notes(&world.acme, &first), "anvil axe");
}

#[test]
fn late_one_is_compared_with_one_that_the_rules_have_thinned() {
    let mut world = start();
    let execute = |world: &World, sql: &str| world.service.operator.sqlite("app.db", sql);
    execute(&world, EMPTY);
    world.deliver();
    run(&world.acme, "sync --accept-smaller").succeeded();
    let many = "INSERT INTO notes (tenant_id, text) SELECT 1, 'awl' FROM generate_series(1, 60)";
    let before_loss = world.frequently(|world| {
        execute(world, many);
        let before_loss = world.round("awl");
        execute(world, EMPTY);
        world.lose_store();
        execute(world, &many.replace("awl", "bit"));
        world.round("brace");
        before_loss
    });
    world.move_mirror("vault", "away");
    sync(&world.acme);
    world.move_mirror("away", "vault");
    run(&world.acme, "sync").exited(4, "the table notes has shrunk");
    world.assert_spared(&before_loss);
}

#[test]
fn agent_asks_a_mirror_that_is_added_after_the_history_was_abridged() {
    let mut world = start();
    let vault = world.path("vault");
    run(&world.acme, &format!("subscribe --not-from {vault}")).succeeded();
    let before_loss = world.frequently(|world| {
        world.round("adze");
        world.hide_loss()
    });
    run(&world.acme, "sync").exited(4, "the server no longer has: 3");
    run(&world.acme, &format!("subscribe --from {vault}")).succeeded();
    let _agent = RunningAgent::start(&world.acme, &[]);
    wait_until("the gaps are filled", || {
        let gaps = &state(&world.acme)["arrivals"]["mirrored"]["gaps"];
        gaps.as_object()?.is_empty().then_some(())
    });
    world.assert_spared(&before_loss);
}

#[test]
fn one_that_a_mirror_does_not_list_stays_wanted_until_it_is_thinned() {
    let mut world = start();
    let made = world.frequently(|world| ["awl", "adze", "bit"].map(|note| world.round(note)));
    let whole = world.head();
    let mut head = whole.clone();
    for cid in &made[..2] {
        head.roots.retain(|root| root.to_string() != *cid);
        fs::rename(world.record("vault", cid), world.path(cid)).expect("moves");
    }
    world.write_head(&head);
    let (home, joined) = join(&world.acme, &world.path("vault"));
    joined.succeeded();
    run(&home, "sync").exited(0, "does not have: 2");

    fs::rename(world.path(&made[1]), world.record("vault", &made[1])).expect("moves");
    world.write_head(&whole);
    assert_eq!(sync(&home)[0]["cid"], made[1]);
    world.frequently(|world| {
        world.thin(&made[0]);
        run(&world.service.operator, "--home tenants/acme prune").succeeded();
        world.round("brace")
    });
    sync(&home);
    assert_eq!(state(&home)["arrivals"]["mirrored"]["gaps"], json!({}));
}

#[test]
fn heir_of_a_forgotten_one_stays_after_the_history_was_abridged() {
    let mut world = start();
    let [heir, last] = world.frequently(|world| {
        let made = ["adze", "awl"].map(|note| world.round(note));
        world.service.operator.sqlite("app.db", EMPTY);
        world.deliver();
        for note in ["bit", "brace", "chisel", "drill"] {
            world.service.add_note(note);
        }
        world.deliver();
        made
    });
    run(&world.acme, "subscribe --keep-last 9").succeeded();
    sync(&world.acme);
    run(&world.acme, &format!("forget {last} --yes")).succeeded();
    run(&world.acme, "subscribe --keep-last 1").succeeded();
    for note in ["file", "froe"] {
        world.frequently(|world| world.round(note));
        sync(&world.acme);
    }
    assert_eq!(notes(&world.acme, &heir), "anvil axe adze");
}

#[test]
#[ignore = "long: makes many rounds"]
fn default_rules_keep_the_one_before_a_restore_and_leave_the_lost_ones_at_the_mirror() {
    let mut world = World::start(Some("./vault"));
    run(&world.acme, "subscribe --keep-last 1").succeeded();
    world.frequently(|world| world.round("adze"));
    sync(&world.acme);
    let restored = world.frequently(|world| world.round("auger"));
    let before_loss = world.restore_after(|world| {
        world.frequently(|world| {
            let before_loss = world.gain_and_lose();
            world.round("bit");
            for _ in 0..4 {
                world.round("brace");
            }
            before_loss
        })
    });
    world.frequently(|world| {
        world.go_on();
        for _ in 0..95 {
            world.round("chisel");
        }
    });
    assert!(world.deliveries().contains(&restored));
    let line = format!("subscribe --from {}", world.path("vault"));
    run(&world.acme, &line).succeeded();
    run(&world.acme, "sync").exited(4, "further deliveries that the server cannot send");
    world.assert_spared(&before_loss);
}
