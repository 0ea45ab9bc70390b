//! The tenant's node gets its deliveries, keeps them, and judges the promise.

use std::fs;

use souverain_tests::{
    federation::wait_until,
    program::{Sandbox, noise, of_type, tree},
    running::RunningAgent,
};

use super::service::{Service, notes, run, states, sync};

#[test]
fn each_tenant_gets_only_its_own_data_over_libp2p_or_the_listener() {
    let (service, acme, birch) = (Service::start(), Sandbox::empty(), Sandbox::empty());
    let (node, url) = (service.server().tcp(), service.server().url(""));
    let fingerprints = [
        service.subscribe(&acme, &format!("acme --id 1 --address {node}")),
        service.subscribe(&birch, &format!("birch --id 2 --address {url}")),
    ];
    let listed = service.operator.ok(&["tenant", "list"]);
    assert!(
        fingerprints.iter().all(|one| listed.contains(one)),
        "{listed}"
    );
    acme.run(&["import", "latest", "--into", "back"])
        .failed(1, "no snapshots yet: `souverain sync`");
    service.deliver();
    for (tenant, id, expected) in [(&acme, 1, "anvil axe"), (&birch, 2, "barrel")] {
        assert_eq!(sync(tenant).len(), 1);
        assert_eq!(sync(tenant).len(), 0);
        assert_eq!(notes(tenant, "latest"), expected);
        tenant.ok(&["import", "latest", "--into", "back"]);
        let restored = Vec::from_iter(tree(&tenant.path("back")).into_values());
        let has = |id| {
            let mut files = tree(&service.operator.path(&format!("uploads/{id}"))).into_values();
            files.any(|hash| restored.contains(&hash) && hash != "directory")
        };
        assert!(has(id) && !has(3 - id), "{restored:?}");
        let logged = tenant.ok(&["log", "show"]);
        assert!(logged.contains("subscribe") && logged.contains("receive"));
    }
    assert_eq!(service.periods(), ["confirmed"]);
}

#[test]
fn deliveries_work_with_the_service_gone() {
    let service = Service::start();
    let acme = service.acme();
    let scans = "CREATE TABLE scans (tenant_id INT REFERENCES tenants, scan BLOB);
        INSERT INTO scans VALUES (1, randomblob(100000))";
    service.migrate(scans);
    service.deliver();
    service.add_note("awl");
    service.deliver();
    let arrived = sync(&acme);
    let bytes = |night: usize| arrived[night]["bytes"].as_u64().expect("a number");
    assert!(bytes(0) > 3 << 20 && bytes(1) < 50 << 10, "{arrived:?}");
    drop(service);

    assert_eq!(acme.snapshot_cids().len(), 2);
    assert_eq!(notes(&acme, "latest~1"), "anvil axe");
    assert_eq!(notes(&acme, "latest"), "anvil axe awl");
    for (line, expected) in [
        ("ls latest", "notes"),
        ("find scan.bin", "scan.bin"),
        ("diff latest~1 latest", "notes"),
        ("verify latest", "verified"),
        ("drill latest", ""),
        ("copy add disk ./disk", "disk"),
        ("copy latest --to disk", "copied to disk"),
        (
            "recover --from ./disk -i home/identity.txt --into back",
            "restored",
        ),
        ("log verify", "valid"),
        ("status", "acme"),
    ] {
        let output = run(&acme, line).succeeded();
        assert!(output.stdout.contains(expected), "{line}: {output:?}");
    }
    let findings = run(&acme, "audit --json").objects();
    assert!(findings.iter().any(|one| one["status"] == "pass"));
    run(&acme, "sync").failed(1, "cannot get the deliveries for acme");
    assert_eq!(acme.snapshot_cids().len(), 2);
}

#[test]
fn agent_confirms_each_delivery_and_follows_a_new_subscription() {
    let (service, acme) = (Service::start(), Sandbox::new());
    let agent = RunningAgent::start(&acme, &[]);
    service.subscribe(&acme, "acme --id 1");
    for (night, note) in [(1, "awl"), (2, "adze")] {
        service.add_note(note);
        service.deliver();
        wait_until("the receipt", || {
            (service.periods() == vec!["confirmed"; night]).then_some(())
        });
        assert!(notes(&acme, "latest").ends_with(note));
    }
    agent.stop();
}

#[test]
fn only_the_rules_of_the_tenant_remove_its_deliveries() {
    let service = Service::start();
    let acme = service.acme();
    acme.write("own/file", "not a delivery");
    let own = acme.ok(&["export", "own", "--quiet"]);
    run(&service.operator, "plan set nightly forget.keep-last=1").succeeded();
    for note in ["awl", "adze", "auger"] {
        service.add_note(note);
        service.deliver();
        assert_eq!(sync(&acme).len(), 1);
    }
    assert_eq!(acme.snapshot_cids().len(), 4);

    run(&acme, "subscribe --keep-last 2").succeeded();
    for note in ["gone", "ax"] {
        service.add_note(note);
        service.deliver();
    }
    run(&acme, "sync").exited(0, "no longer has: 1");
    let kept = acme.snapshot_cids();
    assert!(kept.len() == 3 && kept.contains(&own), "{kept:?}");
    assert!(notes(&acme, "latest").ends_with("auger gone ax"));
}

#[test]
fn tenant_is_warned_of_a_table_that_shrinks_and_keeps_the_delivery_before() {
    let service = Service::start();
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    service.deliver();
    sync(&acme);
    (service.operator).sqlite("app.db", "DELETE FROM notes WHERE text = 'axe'");
    for _night in 0..2 {
        service.deliver();
        for (command, code) in [("sync", 4), ("status", 1)] {
            run(&acme, command).exited(code, "the table notes has shrunk from 2 rows to 1");
        }
    }
    let kept = acme.snapshot_cids();
    assert!(kept.iter().any(|cid| notes(&acme, cid) == "anvil axe"));

    run(&acme, "sync --accept-smaller").succeeded();
    assert!(!run(&acme, "status").stderr.contains("shrunk"));
    service.deliver();
    sync(&acme);
    assert_eq!(acme.snapshot_cids().len(), 1);
}

#[test]
fn only_a_repair_at_once_ends_a_loss_of_rows() {
    let service = Service::start();
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    for (rows, kept) in [(30, 1), (0, 2), (30, 1), (0, 2), (20, 2), (40, 2)] {
        let sql = format!(
            "DELETE FROM notes; INSERT INTO notes SELECT value, 1, 'n' FROM generate_series(1, {rows})"
        );
        service.operator.sqlite("app.db", &sql);
        service.deliver();
        run(&acme, "sync").complete_unless(&["delivery-smaller"]);
        assert_eq!(acme.snapshot_cids().len(), kept, "{rows} rows");
    }
    run(&acme, "sync --accept-smaller").succeeded();
    service.deliver();
    sync(&acme);
    assert_eq!(acme.snapshot_cids().len(), 1);
}

/// Delivers after each change of the notes. Returns the nights that the rules keep, and whether `status` warns of an earlier loss.
fn kept_nights(nights: &[(u32, &str)]) -> (Vec<usize>, bool) {
    let service = Service::start();
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    // So that the source keeps its size.
    let ballast = "ALTER TABLE tenants ADD logo; UPDATE tenants SET logo = randomblob(50000)";
    service.migrate(ballast);
    let cids = Vec::from_iter(nights.iter().map(|(rows, text)| {
        let sql = format!(
            "DELETE FROM notes; INSERT INTO notes SELECT value, 1, {text} FROM generate_series(1, {rows})"
        );
        service.operator.sqlite("app.db", &sql);
        service.deliver();
        sync(&acme)[0]["cid"].clone()
    }));
    let held = acme.snapshot_cids();
    let kept = (0..cids.len()).filter(|night| held.iter().any(|cid| cids[*night] == *cid));
    let warns = run(&acme, "status").stderr.contains("lost data of notes");
    (kept.collect(), warns)
}

#[test]
#[ignore = "long: the simulator checks this rule"]
fn only_the_same_rows_repair_a_table() {
    for (third, kept) in [
        ((100, "'old'"), &[3][..]),
        ((120, "iif(value > 90, 'new', 'old')"), &[3]),
        ((120, "iif(value > 89, 'new', 'old')"), &[0, 3]),
        ((100, "'new'"), &[0, 3]),
        ((99, "'old'"), &[0, 3]),
    ] {
        let outcome = kept_nights(&[(100, "'old'"), (0, "''"), third, third]);
        assert_eq!(outcome, (kept.to_vec(), kept.len() > 1), "{third:?}");
    }
}

#[test]
#[ignore = "long: the simulator checks this rule"]
fn second_loss_keeps_a_delivery_if_it_has_rows_that_no_kept_one_has() {
    for (text, kept) in [
        ("'old'", &[0, 3][..]),
        ("iif(value = 7, 'new', 'old')", &[0, 1, 3]),
    ] {
        let (nights, _) = kept_nights(&[(100, "'old'"), (40, text), (0, "''"), (60, "'later'")]);
        assert_eq!(nights, kept, "{text}");
    }
}

#[test]
fn only_the_same_files_repair_a_folder() {
    for (name, seed, is_repaired) in [("scan", 1, true), ("scan", 2, false), ("new", 2, false)] {
        let service = Service::start();
        let acme = service.acme();
        run(&acme, "subscribe --keep-last 1").succeeded();
        let operator = &service.operator;
        let night = || {
            run(operator, "run nightly --accept-smaller").succeeded();
            sync(&acme)[0]["cid"].clone()
        };
        operator.write("uploads/1/index.txt", "so that the folder stays");
        operator.write("uploads/1/scan.bin", noise(1, 200_000));
        let full = night();
        fs::remove_file(operator.path("uploads/1/scan.bin")).expect("deletes");
        night();
        operator.write(&format!("uploads/1/{name}.bin"), noise(seed, 200_000));
        run(operator, "run nightly --accept-smaller").succeeded();
        let full = full.as_str().expect("a CID");
        for command in ["sync", "status"] {
            let said = run(&acme, command).succeeded().stderr;
            assert_eq!(
                said.contains("lost data of uploads"),
                !is_repaired,
                "{said}"
            );
            assert_eq!(
                acme.snapshot_cids()[0] != full,
                is_repaired,
                "{name} {seed}"
            );
        }
        if !is_repaired {
            let forget = format!("forget {full} --yes");
            run(&acme, &forget).exited(0, "is the last delivery before a loss of data of uploads");
            run(&acme, "status").exited(0, "this home has forgotten it");
        }
    }
}

#[test]
fn sync_does_not_promise_to_keep_a_delivery_that_the_tenant_has_forgotten() {
    let service = Service::start();
    let acme = service.acme();
    service.deliver();
    sync(&acme);
    service.operator.sqlite("app.db", "DELETE FROM notes");
    service.deliver();
    sync(&acme);
    run(&acme, &format!("forget {} --yes", acme.snapshot_cids()[0])).succeeded();
    service.deliver();
    let synced = run(&acme, "sync").exited(4, "this home has no good delivery");
    assert!(!synced.stderr.contains("stays"));
    service.add_note("awl");
    service.add_note("adze");
    service.deliver();
    assert!(!run(&acme, "sync").succeeded().stderr.contains("stays"));
    run(&acme, "status").exited(0, "this home has forgotten it");
}

#[test]
#[ignore = "long: the simulator checks this rule"]
fn earlier_delivery_takes_the_place_of_the_last_before_a_loss_if_the_tenant_forgets_that() {
    let service = Service::start();
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 2").succeeded();
    let night = |sql: &str| {
        service.operator.sqlite("app.db", sql);
        service.deliver();
        sync(&acme);
    };
    let add = "INSERT INTO notes (tenant_id, text) VALUES (1, 'awl'), (1, 'adze')";
    night("UPDATE notes SET text = 'auger'");
    night("UPDATE notes SET text = 'brace'");
    night("DELETE FROM notes");
    let cids = acme.snapshot_cids();
    run(&acme, &format!("forget {} --yes", cids[1])).succeeded();
    (0..3).for_each(|_| night(add));
    run(&acme, "forget --keep-last 1 --yes").succeeded();
    assert_eq!(notes(&acme, &cids[0]), "auger auger");
    run(&acme, "status").exited(0, &format!("the earlier {} stays", cids[0]));

    run(&acme, "sync --accept-smaller").succeeded();
    night(add);
    assert!(!acme.snapshot_cids().contains(&cids[0]));
}

#[test]
fn lost_files_replace_no_delivery_even_beside_a_larger_database() {
    let service = Service::start();
    let acme = service.acme();
    service.subscribe(&Sandbox::empty(), "birch --id 2");
    run(&acme, "subscribe --keep-last 1").succeeded();
    service.add_note(&"long".repeat(20_000));
    service.operator.write("uploads/1/scan.bin", [7; 30_000]);
    service.deliver();
    let full = sync(&acme)[0]["cid"].clone();
    service.operator.write("uploads/1/scan.bin", "emptied");
    for _night in 0..2 {
        service.deliver();
        run(&acme, "sync").exited(4, "the source uploads is gone, or has less than half");
        run(&acme, "status").exited(1, "--accept-smaller");
        assert!(acme.snapshot_cids().iter().any(|cid| full == *cid));
        fs::remove_dir_all(service.operator.path("uploads/1")).ok();
    }
    service.operator.write("uploads/1/scan.bin", [8; 20_000]);
    for _night in 0..2 {
        service.deliver();
        run(&acme, "sync").succeeded();
        // One more stays for the second loss.
        assert_eq!(acme.snapshot_cids().len(), 3);
        assert_eq!(full, acme.snapshot_cids()[0]);
    }
}

#[test]
fn agent_gets_a_delivery_that_is_made_while_it_catches_up() {
    let service = Service::start();
    let acme = service.acme();
    for _night in 0..6 {
        service.deliver();
    }
    let _agent = RunningAgent::start(&acme, &[]);
    service.deliver();
    wait_until("all receipts", || {
        (service.periods() == ["confirmed"; 7]).then_some(())
    });
}

#[test]
fn home_without_its_identity_keeps_tags_and_rules_after_a_restore() {
    let (service, owner, acme) = (Service::start(), Sandbox::new(), Sandbox::empty());
    acme.write("recipients", owner.read("home/recipients.txt"));
    run(&acme, "init --recipient-only --to recipients").succeeded();
    service.subscribe(&acme, "acme --id 1");
    run(&acme, "subscribe --keep-last 1").succeeded();
    let key = owner.path("home/identity.txt").display().to_string();
    // The last opened delivery stays too, because nothing shows that a later one has its sources.
    for (night, kept) in [("first", 1), ("second", 2), ("third", 2), ("fourth", 2)] {
        service.deliver();
        sync(&acme);
        assert_eq!(acme.snapshot_cids().len(), kept, "{night}");
        acme.ok(&["import", "delivery-acme", "-i", &key, "--into", night]);
    }
}

#[test]
fn delivery_of_only_a_database_goes_into_a_directory_and_the_departure_verifies() {
    let service = Service::start();
    let (_with_files, cedar) = (service.acme(), Sandbox::empty());
    (service.operator).sqlite("app.db", "INSERT INTO tenants VALUES (3)");
    service.subscribe(&cedar, "cedar --id 3");
    service.deliver();
    sync(&cedar);
    run(&cedar, "import latest --into cedar/").succeeded();
    let ids = cedar.sqlite("cedar/app.sqlite", "SELECT id FROM tenants");
    assert_eq!(ids.trim_end(), "3");

    let _agent = RunningAgent::start(&cedar, &[]);
    let statement = run(&service.operator, "tenant leave cedar")
        .succeeded()
        .stdout;
    cedar.write("statement", &statement);
    let verified = &cedar.objects(&["verify", "statement", "--json"])[0];
    let logged = run(&service.operator, "--home tenants/cedar log show --json").stdout;
    assert!(logged.contains(verified["digest"].as_str().expect("text")));
    cedar.write("forged", statement.replace("kept-until 2", "kept-until 1"));
    run(&cedar, "verify forged").failed(3, "cannot verify the statement");
}

#[test]
fn tenant_and_auditor_notice_a_missed_night_but_an_old_copy_accuses_nobody() {
    let mut service = Service::start();
    let acme = service.acme();
    service.deliver();
    sync(&acme);
    acme.run_at("+25h", &["status"]).succeeded();
    // The tenant has not asked since, so the operator may have delivered.
    (acme.run_at("+27h", &["status"])).failed(1, "and has not arrived");
    let judge = ["log", "deliveries", "--json"];
    assert_eq!(
        states(&acme.run_at("+99h", &judge).objects()),
        ["confirmed"]
    );
    acme.run_at("+27h", &["sync"]).succeeded();
    (acme.run_at("+27h", &["status"])).failed(1, "the operator's log has none");

    service.server = None;
    let operator = &service.operator;
    for time in ["+48h", "+78h"] {
        operator.run_at(time, &["run", "nightly"]).succeeded();
    }
    let key = run(operator, "--home tenants/acme log vkey").succeeded();
    let (auditor, key) = (Sandbox::empty(), key.stdout.trim_end());
    let file = auditor.path("acme.car").display().to_string();
    let bundle = ["--home", "tenants/acme", "log", "bundle", &file];
    operator.run_at("+78h", &bundle).succeeded();
    let line = format!("log deliveries acme.car --vkey {key} --html page.html --json");
    let judged = run(&auditor, &line).exited(1, "").objects();
    let expected = ["confirmed", "missing", "unconfirmed", "late"];
    assert_eq!(states(&judged), expected);
    let sources = of_type(&judged, "period");
    assert_eq!(sources[0]["time_by"], "receipt");
    assert_eq!(sources[2]["time_by"], "operator");
    assert!(auditor.read("page.html").contains("missing"));
    let other = acme.ok(&["log", "vkey"]);
    let wrong = run(&auditor, &format!("log deliveries acme.car --vkey {other}"));
    assert_eq!(wrong.code, Some(3), "{wrong:?}");
}
