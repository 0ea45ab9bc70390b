//! The server answers, but has lost older deliveries that a mirror has.

use std::fs;

use souverain_tests::{federation::copy, packs};

use super::{ALICE, World, files, state};
use crate::deliveries::service::{notes, run, sync};

const SERVER: [&str; 2] = ["home", "tenants"];

/// Returns a node with a mirror and the first delivery.
pub(super) fn start() -> World {
    let world = World::start(Some("./vault"));
    world.deliver();
    sync(&world.acme);
    let line = format!("subscribe --from {} --keep-last 1", world.path("vault"));
    run(&world.acme, &line).succeeded();
    world
}

impl World {
    /// Delivers a new note, and then an empty table. Returns the first of these deliveries.
    pub(super) fn gain_and_lose(&self) -> String {
        self.service.add_note("awl");
        self.deliver();
        let before_loss = self.deliveries().pop().expect("exists");
        (self.service.operator).sqlite("app.db", "DELETE FROM notes WHERE tenant_id = 1");
        self.deliver();
        before_loss
    }

    pub(super) fn lose_store(&self) {
        for part in ["packs", "index", "head"] {
            fs::rename(self.hosted().path().join(part), self.path(part)).expect("moves");
        }
        self.deliver();
    }

    fn lose_two_nights(&mut self) -> String {
        self.restore_after(|world| world.gain_and_lose())
    }

    /// Puts the server back to the time before some `rounds`.
    pub(super) fn restore_after(&mut self, rounds: impl FnOnce(&mut Self) -> String) -> String {
        let backup = |world: &Self, name| world.service.operator.path(&format!("old-{name}"));
        self.service.server = None;
        for name in SERVER {
            copy(&self.service.operator.path(name), &backup(self, name));
        }
        let before_loss = rounds(self);
        self.service.server = None;
        for name in SERVER {
            fs::remove_dir_all(self.path(name)).expect("removes");
            copy(&backup(self, name), &self.service.operator.path(name));
            fs::remove_dir_all(backup(self, name)).expect("removes");
        }
        self.service.restart();
        run(&self.service.operator, "tenant confirm-restore --yes").exited(1, "may have entries");
        self.service.redirect(&self.acme);
        before_loss
    }

    /// Lets a restored server deliver before the node has synced.
    pub(super) fn go_on(&self) {
        let line = "tenant confirm-restore acme --force --yes";
        run(&self.service.operator, line).succeeded();
        self.deliver();
    }

    pub(super) fn assert_kept(&self, before_loss: &str) {
        assert_eq!(notes(&self.acme, before_loss), "anvil axe awl");
        run(&self.acme, "status").exited(1, "the table notes has shrunk from 3 rows");
    }
}

#[test]
fn last_delivery_before_a_loss_comes_from_the_mirror_after_the_store_is_lost() {
    let world = start();
    let before_loss = world.gain_and_lose();
    world.lose_store();
    let synced = run(&world.acme, "sync").exited(4, &format!("{before_loss}, so it comes from"));
    assert!(!synced.stderr.contains("no longer has"), "{synced:#?}");
    world.assert_kept(&before_loss);
    assert_eq!(world.service.periods(), ["confirmed"; 4]);
}

#[test]
fn damaged_older_delivery_comes_from_the_mirror() {
    let world = start();
    let before_loss = world.gain_and_lose();
    let blocks = packs::blocks(world.hosted().path());
    let root = blocks.iter().find(|one| one.cid.to_string() == before_loss);
    root.expect("is stored").flip_bit();
    assert_eq!(sync(&world.acme).len(), 2);
    world.assert_kept(&before_loss);
}

#[test]
fn deliveries_that_a_restore_has_lost_come_from_the_mirror() {
    let mut world = start();
    let before_loss = world.lose_two_nights();
    assert_eq!(sync(&world.acme).len(), 2);
    world.assert_kept(&before_loss);
}

#[test]
fn restored_server_leaves_the_lost_deliveries_at_the_mirror() {
    let mut world = start();
    let before_loss = world.lose_two_nights();
    world.go_on();
    world.deliver();
    // Each restore gives the files of the mirror new names.
    let second = world.lose_two_nights();
    world.go_on();
    let arrived = sync(&world.acme);
    assert!(arrived.len() == 7 && arrived.iter().any(|one| one["cid"] == second));
    assert_eq!(notes(&world.acme, &before_loss), "anvil axe awl");
    run(&world.acme, "status").exited(0, "lost data of notes");
}

#[test]
fn node_returns_entries_from_its_mirror_that_the_server_cannot_read_there() {
    let mut world = start();
    let before_loss = world.restore_after(|world| {
        world.fill_log();
        world.gain_and_lose()
    });
    assert_eq!(sync(&world.acme).len(), 2);
    world.assert_kept(&before_loss);
    world.deliver();
    assert_eq!(sync(&world.acme).len(), 1);
}

/// Restores a server that has lost more rounds than it can read at the mirror.
fn lose_rounds() -> World {
    let mut world = start();
    world.restore_after(|world| {
        world.fill_rounds(40);
        world.gain_and_lose()
    });
    world
}

#[test]
fn node_returns_rounds_from_its_mirror_that_the_server_cannot_read_there() {
    let world = lose_rounds();
    assert_eq!(sync(&world.acme).len(), 2);
    world.deliver();
    sync(&world.acme);
    assert!(state(&world.acme)["standing"]["round"].as_u64() > Some(41));
    run(&world.service.operator, "status").succeeded();
}

#[test]
fn lost_round_at_a_mirror_does_not_accuse_the_restored_server() {
    let mut world = lose_rounds();
    fs::rename(world.path("vault"), world.path("away")).expect("moves");
    run(&world.acme, "sync").exited(1, "cannot use the mirror");
    fs::rename(world.path("away"), world.path("vault")).expect("moves");
    world.stop_server();
    assert_eq!(sync(&world.acme).len(), 2);
    run(&world.acme, "status").exited(1, "the table notes has shrunk");
}

#[test]
fn mirror_is_not_behind_for_erasures_that_a_restored_server_logs_again() {
    let mut world = start();
    run(&world.service.operator, "subject map sqlite:app.db").succeeded();
    world.restore_after(|world| {
        let before_loss = world.gain_and_lose();
        let erase = format!("subject erase {ALICE} --yes");
        run(&world.service.operator, &erase).incomplete();
        before_loss
    });
    let synced = run(&world.acme, "sync").exited(4, "asked the mirror");
    assert!(!synced.stderr.contains("is behind"), "{synced:#?}");
}

#[test]
fn sync_names_a_lost_delivery_whose_list_is_nowhere() {
    let mut world = start();
    let first = world.acme.snapshot_cids().remove(0);
    let before_loss = world.lose_two_nights();
    for file in files(&world.folder()) {
        if !file.ends_with("head") && !file.ends_with("tail") {
            fs::remove_file(file).expect("deletes");
        }
    }
    for note in ["bit", "brace"] {
        world.service.add_note(note);
    }
    world.go_on();
    for _ in 0..2 {
        run(&world.acme, "sync").exited(0, &format!("`souverain import {before_loss} --from"));
    }
    run(&world.acme, "status").exited(0, "could hide a loss: 1");
    assert_eq!(notes(&world.acme, &first), "anvil axe");
    let vault = world.path("vault");
    let line = format!("import {before_loss} --from {vault} --into sqlite:old.db");
    run(&world.acme, &line).succeeded();
    let restored = rusqlite::Connection::open(world.acme.path("old.db")).expect("opens");
    let count = restored.query_row("SELECT count(*) FROM notes", (), |row| row.get(0));
    assert_eq!(count, Ok(3));
}

#[test]
fn lost_delivery_stays_wanted_until_each_mirror_has_answered() {
    for is_at_mirror in [true, false] {
        let world = start();
        let before_loss = world.gain_and_lose();
        world.lose_store();
        fs::rename(world.path("vault"), world.path("away")).expect("moves");
        for code in [4, 0] {
            run(&world.acme, "sync").exited(code, "it could have a delivery");
        }
        fs::rename(world.path("away"), world.path("vault")).expect("moves");
        if !is_at_mirror {
            fs::remove_file(world.record("vault", &before_loss)).expect("deletes");
            let mut head = world.head();
            head.roots.retain(|root| root.to_string() != before_loss);
            world.write_head(&head);
        }
        assert_eq!(sync(&world.acme).len(), 1 + usize::from(is_at_mirror));
        if is_at_mirror {
            world.assert_kept(&before_loss);
        }
        fs::remove_dir_all(world.path("vault")).expect("removes");
        assert!(
            !run(&world.acme, "sync")
                .succeeded()
                .stderr
                .contains("Warning")
        );
    }
}

#[test]
fn accepted_gap_ends_the_warnings_but_not_the_search() {
    let world = start();
    let before_loss = world.gain_and_lose();
    world.lose_store();
    fs::rename(world.path("vault"), world.path("away")).expect("moves");
    run(&world.acme, "sync --accept-smaller").exited(0, "it could have a delivery");
    assert!(
        !run(&world.acme, "sync")
            .succeeded()
            .stderr
            .contains("Warning")
    );
    fs::rename(world.path("away"), world.path("vault")).expect("moves");
    run(&world.acme, "sync").exited(4, "the table notes has shrunk");
    assert_eq!(notes(&world.acme, &before_loss), "anvil axe awl");
}

#[test]
fn mirror_that_is_added_later_is_asked_for_what_the_server_has_lost() {
    let world = start();
    let vault = world.path("vault");
    run(&world.acme, &format!("subscribe --not-from {vault}")).succeeded();
    let before_loss = world.gain_and_lose();
    world.lose_store();
    run(&world.acme, "sync").exited(4, "the server no longer has: 2");
    run(&world.acme, &format!("subscribe --from {vault}")).succeeded();
    assert_eq!(sync(&world.acme).len(), 2);
    world.assert_kept(&before_loss);
}

#[test]
fn rules_wait_for_a_lost_delivery_that_a_half_copied_or_old_mirror_can_still_get() {
    for is_old in [false, true] {
        let world = start();
        world.service.add_note("awl");
        world.deliver();
        let old_head = world.head();
        let operator = &world.service.operator;
        operator.sqlite("app.db", "DELETE FROM notes WHERE tenant_id = 1");
        world.deliver();
        let cids = world.deliveries();
        for note in ["bit", "brace", "chisel"] {
            world.service.add_note(note);
        }
        world.lose_store();
        let head = world.head();
        let record = world.record("vault", &cids[2]);
        fs::rename(&record, world.path("record")).expect("moves");
        world.write_head(if is_old { &old_head } else { &head });
        run(&world.acme, "sync").exited(4, &format!("it lacks the delivery {}", cids[2]));

        fs::rename(world.path("record"), &record).expect("moves");
        world.write_head(&head);
        run(&world.acme, "sync").exited(4, "the table notes has shrunk");
        assert_eq!(notes(&world.acme, &cids[1]), "anvil axe awl");
    }
}

#[test]
fn consent_to_a_gap_does_not_cover_a_loss_that_the_same_sync_reveals() {
    let world = start();
    let before_loss = world.gain_and_lose();
    for note in ["bit", "brace", "chisel"] {
        world.service.add_note(note);
    }
    world.lose_store();
    fs::rename(world.path("vault"), world.path("away")).expect("moves");
    sync(&world.acme);
    fs::rename(world.path("away"), world.path("vault")).expect("moves");
    for is_kept in [true, false] {
        let synced =
            run(&world.acme, "sync --accept-smaller").complete_unless(&["delivery-smaller"]);
        assert_eq!(synced.stderr.contains("repeat the command"), is_kept);
        assert_eq!(synced.stderr.contains("accepted the earlier"), !is_kept);
        world.deliver();
        sync(&world.acme);
        assert_eq!(world.acme.snapshot_cids().contains(&before_loss), is_kept);
    }
}
