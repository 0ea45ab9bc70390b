//! Other sessions during a put-back. An advisory lock in a trigger holds the put-back in the middle of its write.

use std::{
    io::{BufRead, BufReader},
    process::Child,
    thread,
    time::{Duration, Instant},
};

use ::postgres::Client;
use souverain_tests::{part, program::CommandOutput};

use super::{SERVER, Shop, TENANT};

const TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The text of `snapshot` can end with options.
fn start(shop: &Shop, snapshot: &str) -> Child {
    let command = format!("import {snapshot} --into {} {TENANT} --put-back", shop.url);
    (shop.sandbox).spawn(&Vec::from_iter(command.split_whitespace()))
}

fn finish(child: Child) -> CommandOutput {
    CommandOutput::of(child.wait_with_output().expect("ends"))
}

/// Waits until a session of the program waits for a lock.
fn wait_until_blocked(shop: &Shop, child: &mut Child) {
    let sql = "SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'";
    let (mut client, started) = (SERVER.connect(&shop.url), Instant::now());
    while client.query(sql, &[]).expect("answers").is_empty() {
        assert!(
            child.try_wait().expect("waits").is_none(),
            "the import has ended"
        );
        assert!(started.elapsed() < TIMEOUT);
        thread::sleep(POLL_INTERVAL);
    }
}

/// Starts a put-back that inserts a note. It continues when the returned session is dropped.
fn hold_in_write(shop: &Shop, snapshot: &str) -> (Child, Client) {
    shop.sql("DELETE FROM notes WHERE id = 3; UPDATE tenants SET name = 'wrong' WHERE id = 1");
    let wait =
        "SET LOCAL lock_timeout = 0; IF NEW.id = 3 THEN PERFORM pg_advisory_xact_lock(1); END IF";
    shop.trigger("hold", "INSERT ON notes", wait);
    let mut gate = SERVER.connect(&shop.url);
    gate.batch_execute("SELECT pg_advisory_lock(1)")
        .expect("locks");
    let mut child = start(shop, snapshot);
    wait_until_blocked(shop, &mut child);
    (child, gate)
}

#[test]
fn other_tenants_write_without_waiting_and_lose_nothing() {
    let shop = Shop::postgres();
    let (child, gate) = hold_in_write(&shop, &shop.export(""));
    shop.sql(
        "SET lock_timeout = '1ms'; UPDATE tenants SET name = 'Second' WHERE id = 2; UPDATE totals SET notes = 9;
         INSERT INTO notes VALUES (12, 2, 2, 'meanwhile', 'new'); DELETE FROM tags WHERE note_id = 2;
         INSERT INTO tenants VALUES (22, 'New', 'FR')",
    );
    // Even a row that the put-back does not write is locked.
    let mut own = SERVER.connect(&shop.url);
    assert!(
        own.batch_execute("SELECT FROM users WHERE id = 1 FOR KEY SHARE NOWAIT")
            .is_err()
    );
    drop(gate);
    finish(child).succeeded();
    assert_eq!(
        shop.sql("SELECT name FROM tenants ORDER BY id; SELECT id FROM notes ORDER BY 1; SELECT count(*) FROM tags; TABLE totals"),
        "One\nSecond\nNew\n1\n2\n3\n12\n4\n9"
    );
}

#[test]
fn each_write_of_another_tenant_during_the_import_stays() {
    for shop in Shop::both() {
        let snapshot = shop.export("");
        let own = "SELECT * FROM notes WHERE tenant_id = 1 ORDER BY 1";
        let wanted = shop.sql(own);
        shop.sql("DELETE FROM notes WHERE id = 3; UPDATE notes SET body = 'wrong' WHERE id = 1");
        let patience = match shop.is_sqlite() {
            true => format!("PRAGMA busy_timeout = {};", TIMEOUT.as_millis()),
            false => String::new(),
        };
        let (mut child, mut writes) = (start(&shop, &snapshot), 0);
        while writes == 0 || child.try_wait().expect("waits").is_none() {
            writes += 1;
            shop.sql(&format!(
                "{patience} INSERT INTO notes VALUES (100 + {writes}, 2, 2, 'meanwhile', 'new'); UPDATE totals SET notes = notes + 1"
            ));
        }
        finish(child).succeeded();
        assert_eq!(shop.sql(own), wanted);
        assert_eq!(
            shop.sql(
                "SELECT count(*) FROM notes WHERE body = 'meanwhile'; SELECT notes - 3 FROM totals"
            ),
            format!("{writes}\n{writes}")
        );
    }
}

#[test]
fn transaction_of_the_same_tenant_ends_first_and_is_in_the_undo_snapshot() {
    let shop = Shop::postgres();
    let (snapshot, wanted) = (shop.export(""), shop.rows());
    let mut own = SERVER.connect(&shop.url);
    let write = "BEGIN; UPDATE notes SET body = 'late' WHERE id = 1; INSERT INTO notes VALUES (5, 1, 1, 'late', 'new')";
    own.batch_execute(write).expect("writes");
    let mut child = start(&shop, &snapshot);
    wait_until_blocked(&shop, &mut child);
    own.batch_execute("COMMIT").expect("commits");
    let import = finish(child).succeeded();
    assert_eq!(shop.rows(), wanted);
    shop.undo(&import);
    assert_eq!(
        shop.sql("SELECT id FROM notes WHERE body = 'late' ORDER BY 1"),
        "1\n5"
    );
}

#[test]
fn row_that_no_foreign_key_keeps_out_makes_the_put_back_start_again() {
    let shop = Shop::postgres();
    shop.sql("CREATE TABLE visits (id integer PRIMARY KEY, tenant_id integer NOT NULL)");
    let map = r#"reference = [{ from = "visits.tenant_id", to = "tenants.id" }]"#;
    shop.sandbox.write("map.toml", map);
    let (snapshot, wanted) = (shop.export(""), shop.rows());
    let (child, gate) = hold_in_write(&shop, &format!("{snapshot} --map map.toml"));
    shop.sql("INSERT INTO visits VALUES (1, 1), (2, 2)");
    drop(gate);
    let import = finish(child).succeeded();
    import.assert_stderr_has("starting again");
    assert_eq!(
        (shop.rows(), shop.sql("SELECT id FROM visits")),
        (wanted, "2".to_owned())
    );
    shop.undo(&import);
    assert_eq!(shop.sql("SELECT id FROM visits ORDER BY 1"), "1\n2");
}

#[test]
fn kill_in_the_write_leaves_the_old_state() {
    let shop = Shop::postgres();
    let (snapshot, wanted) = (shop.export(""), shop.rows());
    let (mut child, gate) = hold_in_write(&shop, &snapshot);
    let broken = shop.rows();
    child.kill().expect("kills");
    assert_eq!(finish(child).signal, Some(9));
    drop(gate);
    // The lock waits for the end of the killed transaction.
    shop.sql("SELECT FROM tenants FOR UPDATE");
    assert_eq!(shop.rows(), broken);
    shop.put_back(&snapshot, "").succeeded();
    assert_eq!(shop.rows(), wanted);
}

#[test]
fn kill_after_the_undo_snapshot_leaves_the_old_or_the_new_state() {
    let last = part::size(600, 3000);
    for shop in Shop::both() {
        shop.sql(&format!(
            "WITH RECURSIVE n (i) AS (SELECT 100 UNION ALL SELECT i + 1 FROM n WHERE i < {last})
             INSERT INTO notes SELECT i, 1, 1, 'note ' || i, 'old' FROM n"
        ));
        let (snapshot, wanted) = (shop.export(""), shop.rows());
        shop.sql("UPDATE notes SET body = 'wrong' WHERE tenant_id = 1; DELETE FROM tags WHERE note_id = 1");
        let broken = shop.rows();
        let (mut child, mut line) = (start(&shop, &snapshot), String::new());
        let mut stdout = BufReader::new(child.stdout.take().expect("is captured"));
        stdout.read_line(&mut line).expect("reads");
        child.kill().expect("kills");
        let killed = CommandOutput {
            stdout: line,
            ..finish(child)
        };
        if !shop.is_sqlite() {
            shop.sql("SELECT FROM tenants FOR UPDATE");
        }
        assert!([&broken, &wanted].contains(&&shop.rows()));
        shop.put_back(&snapshot, "").succeeded();
        assert!(shop.rows() == wanted);
        shop.undo(&killed);
        assert!(shop.rows() == broken);
    }
}
