//! The rules of a subscriber spare rows that have lost their owner.

use snapshot::keys::Identities;
use souverain_tests::{federation::wait_until, postgres::PostgresServer, program::Sandbox};

use super::service::{Service, run, sync};

/// The notes of the second tenant make the database large enough for lookups.
const WITH_FOREIGN_KEYS: &str = "
CREATE TABLE tenants (id int PRIMARY KEY);
CREATE TABLE notes (id int PRIMARY KEY, tenant_id int NOT NULL REFERENCES tenants, text text);
CREATE TABLE remarks (id serial PRIMARY KEY, note_id int NOT NULL REFERENCES notes);
CREATE TABLE replies (id int PRIMARY KEY, note_id int REFERENCES notes, parent_id int REFERENCES replies);
INSERT INTO tenants VALUES (1), (2);
INSERT INTO notes SELECT n, 1, '' FROM generate_series(1, 5) n;
INSERT INTO notes SELECT n, 2, repeat('x', 1800) FROM generate_series(1000, 5300) n;
INSERT INTO remarks (note_id) SELECT 1 FROM generate_series(1, 12);
INSERT INTO replies SELECT n, 1 FROM generate_series(1, 12) n;
INSERT INTO replies VALUES (13, NULL, 1), (14, NULL, 13);";
const MAP: &str = r#"[owners]
tenants = { column = "id" }
notes = { column = "tenant_id" }
remarks = { via = "note_id" }
replies = { via = ["note_id", "parent_id"] }"#;
const WITH_MAP: &str = "--map map.toml --keep-last 1";
const ORPHAN: &str = "DELETE FROM notes WHERE id = 2;";
const STRAY: &str = "UPDATE notes SET tenant_id = 77 WHERE id = 2;";
const REKEYED: &str = "UPDATE notes SET id = 900, tenant_id = 2 WHERE id = 2;";
const REMARKS: &str =
    "CREATE TABLE remarks (id INTEGER PRIMARY KEY, note_id INT NOT NULL REFERENCES notes)";
const WARNING: &str = "an id that no tenant has";
const UNCHECKED: &str = "SET session_replication_role = replica;";

#[test]
fn last_delivery_with_the_rows_stays_until_they_have_an_owner_again() {
    let service = Service::start();
    service.operator.write("uploads/1/scan.bin", "small");
    let sql = |text: &str| service.operator.sqlite("app.db", text);
    service.migrate(REMARKS);
    sql(
        "INSERT INTO remarks (note_id) VALUES (1), (1), (1), (1), (1), (1), (1), (1), (1), (1), (1), (1)",
    );
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    service.deliver();
    sync(&acme);
    let complete = acme.snapshot_cids().remove(0);
    for (note, is_lost) in [(99, true), (1, false)] {
        sql(&format!("UPDATE remarks SET note_id = {note} WHERE id = 1"));
        assert_eq!(
            run(&service.operator, "run nightly").code,
            Some(is_lost.into())
        );
        sync(&acme);
        assert_eq!(acme.snapshot_cids().contains(&complete), is_lost);
    }
}

#[test]
fn earlier_stray_row_does_not_hide_a_later_loss() {
    let service = Service::start();
    service.operator.write("uploads/1/scan.bin", "small");
    let sql = |text: &str| service.operator.sqlite("app.db", text);
    service.migrate(REMARKS);
    sql(
        "INSERT INTO remarks (note_id) VALUES (1), (1), (1), (1), (1), (1), (1), (1), (1), (1), (1), (99)",
    );
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    let deliver = || {
        assert_eq!(run(&service.operator, "run nightly").code, Some(1));
        sync(&acme);
        acme.snapshot_cids()
    };
    let complete = deliver().remove(0);
    sql("UPDATE remarks SET note_id = 99 WHERE id = 1");
    deliver();
    let kept = deliver();
    assert!(kept.contains(&complete));
    assert_eq!(kept.len(), 2);
}

#[test]
fn later_loss_counts_in_a_growing_table_and_only_for_its_tenant() {
    let service = Service::start();
    service.operator.write("uploads/1/scan.bin", "small");
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    let deliver = |sql: &str| {
        service.operator.sqlite("app.db", sql);
        assert_eq!(run(&service.operator, "run nightly").code, Some(1));
        sync(&acme);
        acme.snapshot_cids()
    };
    service.migrate(REMARKS);
    deliver("INSERT INTO remarks (note_id) VALUES (1), (1), (1), (1), (1), (3), (99)");
    assert_eq!(deliver("DELETE FROM remarks WHERE id = 2").len(), 1);
    let complete = deliver("UPDATE remarks SET note_id = 99 WHERE note_id = 3");
    assert_eq!(complete.len(), 1);
    // Neither number of rows changes.
    deliver("UPDATE remarks SET note_id = 100 - note_id WHERE id IN (1, 7)");
    let kept = deliver("INSERT INTO remarks (note_id) VALUES (1), (1)");
    assert!(kept.contains(&complete[0]) && kept.len() == 2, "{kept:?}");
}

#[test]
fn sums_notice_a_disabled_foreign_key() {
    assert_rounds_spare_orphans("sums", ORPHAN, 2);
}

/// Each of the two deliveries that stay needs the one before it.
#[test]
#[ignore = "long: makes many rounds"]
fn slot_notices_a_disabled_foreign_key() {
    assert_rounds_spare_orphans("slot", ORPHAN, 4);
}

#[test]
fn rounds_notice_an_unknown_tenant_by_sums() {
    assert_rounds_spare_orphans(&format!("sums {WITH_MAP}"), STRAY, 2);
}

#[test]
#[ignore = "long: makes many rounds"]
fn rounds_notice_an_unknown_tenant_by_a_slot() {
    assert_rounds_spare_orphans(&format!("slot {WITH_MAP}"), STRAY, 4);
}

#[test]
#[ignore = "long: makes many rounds"]
fn rounds_notice_rows_that_own_only_each_other() {
    let cycle = "UPDATE replies SET parent_id = 14 WHERE id = 13;";
    assert_rounds_spare_orphans(&format!("sums {WITH_MAP}"), cycle, 2);
}

#[test]
fn leftovers_fail_no_plan_and_hide_no_loss_to_their_id() {
    let service = Service::start();
    let operator = &service.operator;
    run(operator, "plan remove nightly --yes").succeeded();
    run(
        operator,
        "plan add nightly sqlite:app.db --each-tenant tenants.id --keep-last 1",
    )
    .succeeded();
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    let deliver = |sql: &str, options: &str, code| {
        operator.sqlite("app.db", sql);
        let output = run(operator, &format!("run nightly{options}"));
        assert_eq!(output.code, Some(code), "{}", output.stderr);
        sync(&acme);
        let kept = acme.snapshot_cids();
        let on_server = on_server(&service);
        assert!(
            kept.len() == on_server.len() && kept.iter().all(|cid| on_server.contains(cid)),
            "{sql}"
        );
        assert_eq!(output.stderr.contains(WARNING), kept.len() > 1, "{sql}");
        kept
    };
    let insert = "INSERT INTO notes (tenant_id) VALUES (1), (1), (1), (2);";
    let first = deliver(insert, "", 0).remove(0);
    // The insert hides the loss from a count.
    let leave = "DELETE FROM tenants WHERE id = 2; UPDATE notes SET tenant_id = 2 WHERE id = 4;
        INSERT INTO notes (tenant_id) VALUES (1)";
    assert!(deliver(leave, "", 0).contains(&first));
    assert_eq!(deliver(insert, " --accept-smaller", 0).len(), 1);
    let complete = deliver("DELETE FROM notes WHERE id IN (3, 5)", "", 0);
    assert_eq!(complete.len(), 1);
    deliver(
        &format!("{insert} UPDATE notes SET tenant_id = 2 WHERE id = 1"),
        "",
        1,
    );
    let kept = deliver(insert, "", 1);
    assert!(kept.contains(&complete[0]) && kept.len() == 2, "{kept:?}");
    let mended = deliver("UPDATE notes SET tenant_id = 1 WHERE id = 1", "", 0);
    assert_eq!(mended.len(), 1);
    assert!(deliver(REKEYED, "", 0).contains(&mended[0]));
    assert_eq!(
        deliver("UPDATE notes SET tenant_id = 1 WHERE id = 900", "", 0).len(),
        1
    );
}

#[test]
fn only_unexplained_strays_warn_and_once_for_all_tenants() {
    let operator = Sandbox::empty();
    operator.ok(&["init"]);
    operator.sqlite(
        "app.db",
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY);
         CREATE TABLE notes (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants);
         CREATE TABLE settings (tenant_id INTEGER PRIMARY KEY REFERENCES tenants);
         CREATE TABLE visits (page TEXT, tenant_id INT NOT NULL REFERENCES tenants);
         INSERT INTO tenants VALUES (1), (2), (3), (4), (5);
         INSERT INTO notes (tenant_id) SELECT a.id FROM tenants a, tenants b ORDER BY a.id;
         CREATE TABLE remarks (id INTEGER PRIMARY KEY, note_id INT NOT NULL REFERENCES notes);
         CREATE TABLE stars (id INTEGER PRIMARY KEY, remark_id INT NOT NULL REFERENCES remarks);
         INSERT INTO remarks SELECT id, id FROM notes WHERE id % 5 = 0;
         INSERT INTO stars SELECT id, id FROM remarks;
         CREATE TABLE tags (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants);
         INSERT INTO tags VALUES (1, 1), (2, 2);
         INSERT INTO settings SELECT id FROM tenants;
         INSERT INTO visits SELECT 'home', tenant_id FROM notes",
    );
    std::fs::create_dir(operator.path("tenants")).expect("creates");
    for id in 1..=4 {
        host(&operator, id);
    }
    run(
        &operator,
        "plan add nightly sqlite:app.db --each-tenant tenants.id --tenants tenants",
    )
    .succeeded();
    let check = |sql: &str, options: &str, code, expected: Option<&str>| {
        operator.sqlite("app.db", sql);
        let output = run(&operator, &format!("run nightly{options}"));
        let said = output.stderr;
        assert_eq!(output.code, Some(code), "{said}");
        assert_eq!(
            said.matches(WARNING).count(),
            usize::from(expected.is_some()),
            "{sql}: {said}"
        );
        assert!(said.contains(expected.unwrap_or_default()), "{said}");
    };
    check("", "", 0, None);
    run(&operator, "tenant remove t4 --tenants tenants --yes").succeeded();
    // The run fails only for the deleted tenant that is still hosted.
    let leave = "INSERT INTO notes VALUES (26, 5); INSERT INTO remarks VALUES (26, 26);
        DELETE FROM tenants WHERE id > 2; DELETE FROM notes WHERE id = 1";
    check(leave, " --dry-run", 1, None);
    check("", "", 1, None);
    run(&operator, "tenant remove t3 --tenants tenants --yes").succeeded();
    let moved = "UPDATE notes SET id = 900, tenant_id = 3 WHERE id = 2";
    check(moved, " --dry-run", 0, Some("tenant t1 may have"));
    // A dry run records nothing, so this loss is still too new to accept.
    check("", " --accept-smaller", 0, Some("tenant t1 may have"));
    let replaced =
        "UPDATE settings SET tenant_id = 77 WHERE tenant_id = 2; INSERT INTO settings VALUES (2)";
    check(
        replaced,
        "",
        0,
        Some("2 tenants (t1, t2) may have lost rows of notes, settings"),
    );
    check("", " --accept-smaller", 0, None);
    check("ALTER TABLE notes RENAME TO papers", "", 0, None);
    let repointed = "UPDATE stars SET remark_id = 15 WHERE id = 5";
    check(
        repointed,
        "",
        1,
        Some(r#"it has lost rows of stars to an id that no tenant has ("3")"#),
    );
    check("UPDATE stars SET remark_id = 5 WHERE id = 5", "", 0, None);
    // Sums clear only the second tenant, also after a run has replaced them.
    let first =
        "UPDATE tags SET tenant_id = 77 WHERE id = 1; INSERT INTO tags VALUES (3, 1), (4, 2)";
    check(first, " --only t2", 0, None);
    check("", "", 0, Some("tenant t1 may have lost rows of tags"));
    // Earlier releases kept no keys.
    for file in ["all.orphans", "keys.sums"] {
        std::fs::remove_file(operator.home().join(format!("plans/nightly.{file}")))
            .expect("deletes");
    }
    for name in ["t1", "t2"] {
        std::fs::remove_file(
            operator.path(&format!("tenants/{name}/plans/nightly.strays.orphans")),
        )
        .expect("deletes");
    }
    check("", "", 0, Some("`souverain run nightly --accept-smaller`"));
}

/// A recovered server has no caches.
#[test]
fn leftovers_without_a_history_fail_no_frequent_plan() {
    let service = Service::start();
    let operator = &service.operator;
    run(operator, "plan remove nightly --yes").succeeded();
    let _acme = service.acme();
    run(
        operator,
        "plan add live sqlite:app.db --each-tenant tenants.id --every 1h",
    )
    .succeeded();
    run(operator, "run live").succeeded();
    std::fs::remove_file(operator.home().join("plans/live.keys.sums")).expect("deletes");
    operator.sqlite(
        "app.db",
        "DELETE FROM tenants WHERE id = 2; DELETE FROM notes WHERE id = 1",
    );
    let output = run(operator, "run live");
    assert!(
        output.code == Some(0) && output.stderr.contains("may have lost"),
        "{}",
        output.stderr
    );
}

#[test]
#[ignore = "long: makes many rounds"]
fn rounds_notice_a_new_key_among_leftovers_by_sums() {
    assert_rounds_explain_leftovers("sums");
}

#[test]
#[ignore = "long: makes many rounds"]
fn rounds_notice_a_new_key_among_leftovers_by_a_slot() {
    assert_rounds_explain_leftovers("slot");
}

#[test]
fn runs_for_one_tenant_replace_nothing_until_foreign_keys_are_checked() {
    let server = PostgresServer::start();
    let (service, acme) = subscribe_to(&server, "");
    let deliver = |line, code| {
        assert_eq!(run(&service.operator, line).code, Some(code));
        sync(&acme);
        acme.snapshot_cids()
    };
    let complete = deliver("run live", 0).remove(0);
    server.psql(
        &server.url("app"),
        &format!("{UNCHECKED} UPDATE remarks SET note_id = 99 WHERE id = 1"),
    );
    deliver("run live --only acme", 0);
    deliver("run live --only acme", 0);
    assert!(deliver("run live", 1).contains(&complete));
    server.psql(&server.url("app"), "UPDATE remarks SET note_id = 1");
    assert_eq!(deliver("run live", 0).len(), 1);
}

/// Takes several seconds, because rounds are at least one second apart.
fn assert_rounds_spare_orphans(method: &str, loss: &str, staying: usize) {
    let server = PostgresServer::start_with("-c wal_level=logical");
    let (service, acme) = subscribe_to(&server, &format!(" --every 1s --changes {method}"));
    let deliver = |word: &str, sql: &str| deliver_word(&server, &acme, word, sql);
    deliver("anvil", "");
    // No full pass has seen this row.
    let complete = deliver("barrel", "INSERT INTO remarks (note_id) VALUES (2);");
    deliver("chisel", &format!("{UNCHECKED} {loss}"));
    deliver("drill", "INSERT INTO remarks (note_id) VALUES (1), (1);");
    deliver("easel", "");
    let kept = acme.snapshot_cids();
    assert!(
        kept.contains(&complete) && kept.len() <= staying,
        "{kept:?}"
    );
    // If the rows are newer than the slot, the first stray gives only a caution.
    if loss != STRAY || method.starts_with("sums") {
        assert_eq!(run(&service.operator, "status").code, Some(1));
    }
    if method.ends_with(WITH_MAP) {
        deliver("funnel", "");
        // The server also keeps the delivery of the daily pass.
        let kept = wait_until("thinning", || {
            Some(on_server(&service)).filter(|kept| kept.len() <= staying + 1)
        });
        assert!(kept.contains(&complete), "{kept:?}");
    }
}

fn assert_rounds_explain_leftovers(method: &str) {
    let server = PostgresServer::start_with("-c wal_level=logical");
    let (service, acme) = subscribe_to(
        &server,
        &format!(" --every 1s --changes {method} {WITH_MAP}"),
    );
    let deliver =
        |word: &str, sql: &str| deliver_word(&server, &acme, word, &format!("{UNCHECKED} {sql}"));
    deliver("anvil", "INSERT INTO tenants VALUES (3);");
    host(&service.operator, 3);
    deliver("barrel", "");
    deliver(
        "chisel",
        "INSERT INTO notes VALUES (30, 3, ''); INSERT INTO replies VALUES (30, 30, NULL), (31, NULL, 30);",
    );
    // Only rounds have seen the rows of the third tenant, and only the full pass those of the second.
    let replaced = deliver("drill", "");
    deliver(
        "easel",
        "DELETE FROM tenants WHERE id > 1; DELETE FROM notes WHERE id = 3;",
    );
    deliver("funnel", "");
    let complete = deliver("gouge", "");
    assert!(!acme.snapshot_cids().contains(&replaced));
    deliver("hammer", REKEYED);
    deliver("ingot", "");
    let with_reply = deliver("jigsaw", "");
    deliver("kiln", "UPDATE replies SET parent_id = 31 WHERE id = 14;");
    deliver("lathe", "");
    deliver("mallet", "");
    for cid in [complete, with_reply] {
        assert!(acme.snapshot_cids().contains(&cid) && on_server(&service).contains(&cid));
    }
}

/// Commits a word together with other changes, and returns the delivery that has it.
fn deliver_word(server: &PostgresServer, acme: &Sandbox, word: &str, sql: &str) -> String {
    server.psql(
        &server.url("app"),
        &format!("BEGIN; {sql} UPDATE notes SET text = '{word}' WHERE id = 1; COMMIT"),
    );
    wait_until(word, || {
        let cid = sync(acme).last()?["cid"].as_str()?.to_owned();
        acme.ok(&["dump", &cid, "public.notes"])
            .contains(word)
            .then_some(cid)
    })
}

fn host(operator: &Sandbox, id: u32) {
    let (_, recipient) = Identities::ephemeral();
    run(
        operator,
        &format!("tenant add t{id} --id {id} --tenants tenants --to {recipient}"),
    )
    .succeeded();
}

fn on_server(service: &Service) -> Vec<String> {
    let listed = service
        .operator
        .objects(&["--home", "tenants/acme", "list", "--json"]);
    listed
        .iter()
        .filter_map(|one| Some(one["cid"].as_str()?.to_owned()))
        .collect()
}

/// Returns a service with the plan `live`, and a subscriber that keeps only the last delivery.
fn subscribe_to(server: &PostgresServer, options: &str) -> (Service, Sandbox) {
    let url = server.create_database("app");
    server.psql(&url, WITH_FOREIGN_KEYS);
    let service = Service::start();
    service.operator.write("map.toml", MAP);
    run(&service.operator, "plan remove nightly --yes").succeeded();
    run(
        &service.operator,
        &format!("plan add live {url} --each-tenant tenants.id{options}"),
    )
    .succeeded();
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    (service, acme)
}
