//! Changes of rows whose tenants the log does not name.

use souverain_tests::postgres::PostgresServer;

use super::{Follower, LOGICAL, server_with_notes};
use crate::fresh::sums::{FORGE, FORGE_CHANGES, FORGE_MAP};

#[test]
fn marks_follow_the_values_in_the_conditions_of_a_map() {
    let server = PostgresServer::start_with(LOGICAL);
    let url = server.create_database("app");
    server.psql(&url, FORGE);
    Follower::start(&server, &url, FORGE_MAP).check(FORGE_CHANGES);
}

#[test]
fn marks_follow_deletes_moves_and_the_children_of_moved_rows() {
    let (server, url) = server_with_notes("");
    server.psql(
        &url,
        "CREATE TABLE users (id int PRIMARY KEY, name text); INSERT INTO users VALUES (1, 'Ann'), (2, 'Bob');
         CREATE TABLE boards (id int PRIMARY KEY, org_id int REFERENCES orgs, author int REFERENCES users);
         INSERT INTO boards VALUES (1, 1, 1), (2, 2, NULL), (3, NULL, NULL);
         CREATE TABLE cards (id int PRIMARY KEY, board_id int REFERENCES boards); INSERT INTO cards VALUES (1, 1), (2, 2);
         CREATE TABLE remarks (id int PRIMARY KEY, kind text, target int); INSERT INTO remarks VALUES (1, 'Card', 1), (2, 'Card', 7);
         CREATE TABLE countries (name text); CREATE UNLOGGED TABLE cache (org_id int); CREATE TABLE jobs (org_id int REFERENCES orgs)",
    );
    let map = "tenant = 'orgs.id'\n[owners]
        orgs = { column = 'id' }
        notes = { column = 'org_id' }
        users = { owner = 'person', columns = ['name'] }
        boards = { column = 'org_id', missing = 'built-in' }
        cards = { via = 'board_id' }
        remarks = { via = 'target' }
        countries = 'everybody'
        cache = 'operator'
        jobs = 'operator'
        [links]
        'remarks.target' = { type = 'kind', types = { Card = 'cards.id' } }";
    let mut follower = Follower::start(&server, &url, map);
    follower.check(&[
        ("INSERT INTO jobs VALUES (1); DELETE FROM jobs", ""),
        ("BEGIN; DELETE FROM notes; ROLLBACK", ""),
        (
            "INSERT INTO orgs VALUES (4); INSERT INTO notes VALUES (40, 4)",
            "",
        ),
        ("DELETE FROM notes WHERE id = 2", "2"),
        ("UPDATE notes SET id = 30 WHERE id = 3", "3"),
        ("DELETE FROM notes WHERE id = 30", "3"),
        ("UPDATE users SET name = 'Eve'", "1"),
        ("UPDATE boards SET author = 2 WHERE id = 2", "2"),
        ("UPDATE users SET name = 'Joe' WHERE id = 2", "2"),
        ("INSERT INTO cards VALUES (7, 2)", "2"),
        ("DELETE FROM remarks WHERE id = 2", "2"),
        ("UPDATE boards SET org_id = 3 WHERE id = 1", "1 3"),
        // The former tenant keeps its keys until the filter is built again.
        ("DELETE FROM remarks WHERE id = 1", "1 3"),
        ("DELETE FROM boards WHERE id = 3", "1 2 3"),
        ("INSERT INTO countries VALUES ('Peru')", "1 2 3"),
        ("INSERT INTO remarks VALUES (3, 'New', 1)", "1 2 3"),
    ]);
    follower.ids.push("4".to_owned());
    follower.check(&[("", "4"), ("DELETE FROM notes WHERE id = 40", "4")]);
}

#[test]
fn marks_cope_with_any_key_and_any_replica_identity() {
    let server = PostgresServer::start_with(LOGICAL);
    let url = server.create_database_with("app", "ENCODING 'LATIN1' TEMPLATE template0 LOCALE 'C'");
    server.psql(
        &url,
        r#"CREATE TABLE orgs (id int PRIMARY KEY, slug text UNIQUE); INSERT INTO orgs VALUES (1), (2), (3);
         ALTER DATABASE app SET timezone = 'Asia/Tokyo'; ALTER DATABASE app SET bytea_output = 'escape';
         CREATE TABLE "Odd: ""one" (org_id int REFERENCES orgs, "a]: b" text, at timestamptz, b bool, raw bytea, bits bit(2),
            n numeric, c char(4), list text[], PRIMARY KEY ("a]: b", at, b, raw, bits, n, c, list));
         INSERT INTO "Odd: ""one" SELECT id, E'it''s \\ \n\t\b' || chr(233), now(), true, '\x00ff', '10', id + 0.50, 'x', '{"a b"}' FROM orgs;
         CREATE TABLE keyless (org_id int REFERENCES orgs); INSERT INTO keyless VALUES (1), (2);
         CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE, org_id int REFERENCES orgs); INSERT INTO deferred VALUES (1, 1);
         CREATE TABLE whole (id int PRIMARY KEY, org_id int REFERENCES orgs); INSERT INTO whole VALUES (1, 1), (2, 2);
         ALTER TABLE whole REPLICA IDENTITY FULL;
         CREATE TABLE long (id int, body text, org_id int REFERENCES orgs, n int, PRIMARY KEY (id) INCLUDE (n));
         CREATE TABLE events (org_id int REFERENCES orgs, site text, PRIMARY KEY (org_id, site)) PARTITION BY LIST (site);
         CREATE TABLE events_east PARTITION OF events FOR VALUES IN ('east'); CREATE TABLE events_rest PARTITION OF events DEFAULT"#,
    );
    Follower::start(&server, &url, "").check(&[
        (r#"DELETE FROM "Odd: ""one" WHERE org_id = 2"#, "2"),
        ("DELETE FROM keyless WHERE org_id = 1", "1 2"),
        ("UPDATE deferred SET id = 2, org_id = 3", "1 3"),
        ("DELETE FROM whole WHERE id = 2", "2"),
        (
            "INSERT INTO long VALUES (1, repeat('x', 2000000), 2, 0)",
            "2",
        ),
        ("UPDATE long SET org_id = 3, n = 1", "2 3"),
        ("DELETE FROM long", "2 3"),
        ("INSERT INTO events VALUES (1, 'west')", "1"),
        ("UPDATE events SET site = 'east', org_id = 2", "1 2"),
        ("UPDATE orgs SET slug = 'north' WHERE id = 2", "2"),
        ("UPDATE orgs SET slug = 'east' WHERE id = 2", "1 2 3"),
    ]);
}
