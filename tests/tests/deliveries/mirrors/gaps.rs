//! A mirror lacks older deliveries that another source has.

use std::fs;

use delivery::{Account, format::mirror::Item};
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
    pub(super) fn deliveries(&self) -> Vec<String> {
        let listed = run(&self.service.operator, "--home tenants/acme list").succeeded();
        let cids = listed
            .stdout
            .lines()
            .filter_map(|line| line.split(' ').next());
        cids.map(str::to_owned).collect()
    }

    pub(super) fn record(&self, mirror: &str, cid: &str) -> String {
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
fn older_delivery_without_its_list_of_tables_does_not_pass_for_the_latest() {
    let world = start();
    let cids = world.deliveries();
    let hosted = world.hosted();
    let history = Account::new(&hosted, world.session()).history();
    let list = Item::File(history.expect("reads").deliveries[1].contents);
    let list = world.folder().join(world.head().blinded_name(list));
    let aside = world.path("list");
    fs::rename(&list, &aside).expect("moves");
    let (home, joined) = join(&world.acme, &world.path("vault"));
    joined.succeeded();
    run(&home, "sync").exited(0, &format!("`souverain import {} --from", cids[1]));
    assert_eq!(home.snapshot_cids(), [&*cids[0], &cids[2]]);
    assert!(notes(&home, "latest").ends_with("bit"));

    fs::rename(&aside, &list).expect("moves");
    assert_eq!(sync(&home).len(), 1);
    assert_eq!(home.snapshot_cids(), cids);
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
    run(&new, "sync").exited(4, "less than half of its size");
    service.deliver();
    sync(&new);
    let kept = new.snapshot_cids();
    assert!(kept.len() == 2 && before.starts_with(&kept[0]), "{kept:?}");
}

#[test]
#[ignore = "long: the simulator checks this rule"]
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
            run(&home, "sync").exited(4, "the table notes has shrunk");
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
#[ignore = "long: the simulator checks this rule"]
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
    run(&home, "sync").exited(4, "the table notes has shrunk");
    assert_eq!(home.snapshot_cids(), [&*cids[0], &cids[2]]);
}

#[test]
fn rules_wait_for_a_missing_delivery_until_it_comes_or_the_tenant_accepts_the_gap() {
    let empty = "DELETE FROM notes WHERE tenant_id = 1".to_owned();
    let world = start_with(&[add("awl", 60), empty, add("bit", 50)]);
    let cids = world.deliveries();
    world.put_back(&cids[0]);
    let from = format!("{} --keep-last 1", world.path("partial"));
    let [patient, other] = ["+8d", "+400d"].map(|time| {
        let (home, joined) = join(&world.acme, &from);
        joined.succeeded();
        home.run_at(time, &["sync"])
            .exited(4, "could show a loss: 1");
        run(&home, "forget --keep-last 1 --yes").succeeded();
        assert_eq!(home.snapshot_cids(), [&*cids[0], &cids[2]]);
        home
    });
    run(&other, "sync --accept-smaller").exited(0, "accepted the gaps");
    run(&other, "forget --keep-last 1 --yes").succeeded();
    assert_eq!(other.snapshot_cids(), [&*cids[2]]);

    world.put_back(&cids[1]);
    run(&patient, "sync").exited(4, "the table notes has shrunk");
    run(&patient, "forget --keep-last 1 --yes").succeeded();
    assert_eq!(patient.snapshot_cids(), [&*cids[0], &cids[2]]);
    run(&patient, "status").exited(0, "lost data of notes");
    run(&patient, "sync --accept-smaller").exited(0, "accepted the earlier losses");
    assert!(!run(&patient, "status").stderr.contains("Warning"));
}

#[test]
#[ignore = "long: the simulator checks this rule"]
fn accepted_gap_does_not_cover_a_loss_between_the_deliveries_that_fill_it() {
    let empty = "DELETE FROM notes WHERE tenant_id = 1".to_owned();
    let world = start_with(&[add("awl", 1), add("adze", 60), empty, add("bit", 50)]);
    let cids = world.deliveries();
    for syncs in [&[&[1, 2][..]][..], &[&[1], &[2]], &[&[2], &[1]]] {
        for cid in &cids[..3] {
            world.put_back(cid);
        }
        for cid in &cids[1..3] {
            fs::remove_file(world.record("partial", cid)).expect("deletes");
        }
        let from = format!("{} --keep-last 1", world.path("partial"));
        let (home, joined) = join(&world.acme, &from);
        joined.succeeded();
        run(&home, "sync --accept-smaller").exited(0, "accepted the gaps");
        for late in syncs {
            late.iter().for_each(|night| world.put_back(&cids[*night]));
            assert_eq!(sync(&home).len(), late.len());
        }
        assert_eq!(outcome(&home, &cids), (vec![1, 3], true), "{syncs:?}");
        run(&home, "sync --accept-smaller").succeeded();
        run(&home, "forget --keep-last 1 --yes").succeeded();
        assert_eq!(outcome(&home, &cids), (vec![3], false), "{syncs:?}");
    }
}

#[test]
fn status_warns_and_live_copies_wait_if_a_late_delivery_shows_a_loss_in_the_newest() {
    let empty = "DELETE FROM notes WHERE tenant_id = 1".to_owned();
    let world = start_with(&[add("awl", 60), add("adze", 1), empty]);
    let [partial, vault] = ["partial", "vault"].map(|name| world.path(name));
    let into = "--into sqlite:live.db";
    let (at_once, joined) = join(&world.acme, &format!("{partial} --from {vault} {into}"));
    joined.succeeded();
    let (later, joined) = join(&world.acme, &format!("{partial} {into}"));
    joined.succeeded();
    run(&later, "sync").succeeded();
    run(&later, &format!("subscribe --from {vault}")).succeeded();

    // A copy that has already taken the newest delivery does not go back.
    for (home, rows) in [(at_once, 63), (later, 0)] {
        let count = || {
            let live = rusqlite::Connection::open(home.path("live.db")).expect("opens");
            live.query_row("SELECT count(*) FROM notes", (), |row| row.get(0))
        };
        run(&home, "sync").exited(1, "waits, because the newest delivery may lack data");
        run(&home, "status").exited(1, "in the newest delivery for acme, the table notes");
        assert_eq!(count(), Ok(rows));
        run(&home, "sync --accept-smaller").succeeded();
        assert!(!run(&home, "status").succeeded().stderr.contains("Warning"));
        assert_eq!(count(), Ok(0));
    }
}

#[test]
#[ignore = "long: the simulator checks this rule"]
fn late_delivery_between_a_good_and_a_smaller_one_decides_what_was_lost() {
    let keep = |count: u32| {
        format!(
            "DELETE FROM notes WHERE tenant_id = 1 AND id NOT IN (SELECT id FROM notes WHERE tenant_id = 1 LIMIT {count})"
        )
    };
    let ballast = "UPDATE customers SET last_name = hex(randomblob(5000))";
    let first = format!("{ballast}; {}", add("awl", 98));
    for (second, is_lost) in [(keep(60), false), (add("adze", 1), true)] {
        let world = start_with(&[first.clone(), second, keep(40)]);
        let cids = world.deliveries();
        world.put_back(&cids[0]);
        let (home, joined) = join(
            &world.acme,
            &format!("{} --keep-last 1", world.path("partial")),
        );
        joined.succeeded();
        run(&home, "sync").exited(4, "the table notes has shrunk");
        world.put_back(&cids[1]);
        run(&home, "sync").complete_unless(&["delivery-smaller"]);
        let status = run(&home, "status").exited(is_lost.into(), "").stderr;
        assert_eq!(status.contains("in the newest"), is_lost, "{status}");

        let operator = &world.service.operator;
        operator.sqlite("app.db", &add("bit", 20));
        run(operator, "run mirrored").succeeded();
        run(&home, &format!("subscribe --from {}", world.path("vault"))).succeeded();
        assert_eq!(sync(&home).len(), 1);
        assert_eq!(home.snapshot_cids().contains(&cids[1]), is_lost);
    }
}

/// Returns the nights whose deliveries a home keeps, and whether `status` warns.
fn outcome(home: &Sandbox, cids: &[String]) -> (Vec<usize>, bool) {
    let held = home.snapshot_cids();
    let kept = (0..cids.len()).filter(|night| held.contains(&cids[*night]));
    let status = run(home, "status");
    let fails = status.stderr.contains("in the newest delivery");
    let status = status.exited(fails.into(), "");
    (kept.collect(), fails || status.stderr.contains("Warning"))
}

#[test]
#[ignore = "long: the simulator checks this rule"]
fn each_order_of_arrival_keeps_and_warns_of_the_same() {
    let rows = |count: u32| {
        format!(
            "DELETE FROM notes WHERE tenant_id = 1; {}",
            add("awl", count)
        )
    };
    let other_rows = |count: u32| rows(count).replace("awl", &count.to_string());
    let size = |kib: u32| format!("UPDATE customers SET last_name = hex(randomblob({kib} * 512))");
    let same = |kib: u32| format!("UPDATE customers SET last_name = hex(zeroblob({kib} * 512))");
    let lives = [
        ([146, 120, 95, 75, 60, 48].map(rows), vec![]),
        ([146, 146, 13, 13, 146, 146].map(rows), vec![]),
        ([145, 146, 13, 13, 147, 148].map(other_rows), vec![1]),
        ([40, 146, 13, 50, 100, 150].map(rows), vec![1]),
        ([40, 146, 146, 13, 13, 13].map(rows), vec![2]),
        ([146, 120, 95, 75, 60, 48].map(size), vec![]),
        ([146, 146, 13, 13, 146, 146].map(same), vec![]),
        ([146, 146, 13, 13, 146, 146].map(size), vec![1]),
        ([40, 146, 13, 50, 100, 150].map(size), vec![1]),
        ([40, 146, 146, 13, 13, 13].map(size), vec![2]),
        // The restore of an old state brings the rows back, and takes the newest data away.
        (
            [
                (146, 40),
                (146, 40),
                (13, 146),
                (146, 40),
                (146, 40),
                (146, 40),
            ]
            .map(|(count, kib)| format!("{}; {}", rows(count), size(kib))),
            vec![2],
        ),
    ];
    for (life, (mut nights, before_loss)) in lives.into_iter().enumerate() {
        // So that rows alone do not change the size.
        nights[0] = format!("{}; {}", size(40), nights[0]);
        let world = start_with(&nights);
        let cids = world.deliveries();
        let [partial, vault] = ["partial", "vault"].map(|name| world.path(name));
        let mut in_order = None;
        for late in [&[][..], &[1], &[2], &[1, 2, 3, 4], &[0, 1, 2]] {
            for (night, cid) in cids.iter().enumerate() {
                world.put_back(cid);
                if late.contains(&night) {
                    fs::remove_file(world.record("partial", cid)).expect("deletes");
                }
            }
            let (home, joined) = join(&world.acme, &format!("{partial} --keep-last 1"));
            joined.succeeded();
            sync(&home);
            run(&home, &format!("subscribe --from {vault}")).succeeded();
            assert_eq!(sync(&home).len(), late.len());
            let (kept, warns) = outcome(&home, &cids);
            let context = format!("life {life} with {late:?} late keeps {kept:?}");
            assert_eq!(warns, !before_loss.is_empty(), "{context}");
            assert!(
                before_loss.iter().all(|one| kept.contains(one)),
                "{context}"
            );
            let in_order = in_order.get_or_insert_with(|| kept.clone());
            assert!(kept.iter().all(|one| in_order.contains(one)), "{context}");
        }
    }
}
