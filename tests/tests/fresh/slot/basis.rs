//! An export can see a server, a schema or rules that no poll of the slot sees.

use snapshot::progress::Progress;
use souverain_tests::program::Sandbox;

use super::{Follower, NOTES, server_with_notes};

const MAP: &str = "
tenant = 'orgs.id'

[owners]
orgs = { column = 'id' }
notes = { column = 'org_id' }
comments = { via = 'target_id' }

[links]
'comments.target_id' = { type = 'target_type', types = { Note = 'notes.id' } }
";

fn holds(follower: &Follower, url: &str) -> bool {
    let mut database = connectors::open_database(url.as_ref()).expect("opens");
    follower
        .marks
        .basis()
        .holds_for(&mut *database, &Progress::default())
        .expect("reads")
}

#[test]
fn marks_do_not_vouch_for_a_table_or_a_type_that_comes_and_goes() {
    let (server, url) = server_with_notes("");
    server.psql(
        &url,
        "CREATE TABLE comments (id int PRIMARY KEY, target_type text, target_id int);
         INSERT INTO comments VALUES (1, 'Note', 1)",
    );
    let mut follower = Follower::start(&server, &url, MAP);
    for (comes, goes) in [
        ("CREATE VIEW draft AS SELECT 1", "DROP VIEW draft"),
        (
            "INSERT INTO comments VALUES (2, 'Poll', 1)",
            "DELETE FROM comments WHERE id = 2",
        ),
    ] {
        server.psql(&url, comes);
        assert!(!holds(&follower, &url), "{comes}");
        follower.check(&[(goes, "")]);
    }
    server.psql(&url, "INSERT INTO comments VALUES (3, 'Note', 3)");
    assert!(holds(&follower, &url));
}

#[test]
fn frequent_round_refuses_a_standby() {
    let (primary, _) = server_with_notes("-c max_wal_senders=4");
    assert_refused(&primary.standby().url("app"));
}

#[test]
fn subscription_ends_the_slot_and_the_rounds() {
    let (server, url) = server_with_notes("-c max_wal_senders=4");
    server.psql(&url, "CREATE PUBLICATION everything FOR ALL TABLES");
    let replica = server.create_database("replica");
    server.psql(&replica, NOTES);
    server.psql(
        &replica,
        "CREATE ROLE reader LOGIN IN ROLE pg_read_all_data",
    );
    let mut follower = Follower::start(&server, &replica, "");
    server.psql(&replica, &format!("CREATE SUBSCRIPTION copy CONNECTION '{url}' PUBLICATION everything WITH (create_slot = false, enabled = false)"));
    assert!(follower.poll().contains("the schema has changed"));
    assert_refused(&replica.replace("postgres@", "reader@"));
}

fn assert_refused(url: &str) {
    let home = Sandbox::new();
    std::fs::create_dir(home.path("tenants")).expect("creates");
    for line in [
        "tenant add acme --id 1 --to home/recipients.txt",
        &format!("plan add live {url} --each-tenant orgs.id --every 1min"),
    ] {
        home.ok(&Vec::from_iter(
            line.split(' ').chain(["--tenants", "tenants"]),
        ));
    }
    home.run(&["run", "live"])
        .exited(1, "the server is a standby");
}
