//! Objects and edits of the tenant in the database of a live copy.

use std::process::Stdio;

use super::{Engine, Pair, assert_fails};

const SHOP: &str = "CREATE TABLE users (id integer PRIMARY KEY, name varchar(9), age integer);
    INSERT INTO users VALUES (1, 'ann', 30), (2, 'bo', 40), (3, 'cy', 50);
    CREATE TABLE visits (page text); INSERT INTO visits VALUES ('a'), ('a'), ('a'), (NULL), ('secret');";
const CREATED: &str =
    "users: table created, 3 rows inserted; visits: table created, 5 rows inserted";

fn shops() -> impl Iterator<Item = Pair> {
    Engine::ALL
        .into_iter()
        .take(part::size(3, 4))
        .map(|engine| {
            let mut pair = Pair::new(Engine::Sqlite, engine);
            pair.deliver(SHOP);
            pair
        })
}

#[test]
fn objects_of_the_tenant_stay_or_stop_the_update_with_their_names() {
    for mut pair in shops() {
        pair.target.execute("CREATE TABLE visits (mine integer)");
        assert_eq!(pair.run("check", &[]), "");
        assert_fails(&pair.run("update", &[]), "table visits");
        pair.target
            .execute("SELECT mine FROM visits; DROP TABLE visits");
        assert_eq!(pair.run("update", &[]), CREATED);
        assert_fails(&pair.run("update", &[("plan", "other")]), "has not made");
        pair.target.execute(
            "ALTER TABLE users ADD mine integer; UPDATE users SET mine = id; CREATE UNIQUE INDEX by_name ON users (name);
             CREATE VIEW ages AS SELECT u.age FROM users u; CREATE VIEW pages AS SELECT count(*) AS n FROM visits;
             CREATE TABLE notes (who bigint, FOREIGN KEY (who) REFERENCES users (id) ON DELETE CASCADE); INSERT INTO notes VALUES (3)",
        );
        let swap = "UPDATE users SET name = iif(id = 1, 'bo', 'ann') WHERE id < 3; ALTER TABLE users ADD city text";
        assert_eq!(pair.follow(swap), "users: table altered, 2 rows updated");

        assert_fails(&pair.follow("DELETE FROM users WHERE id = 3"), "notes");
        assert_eq!(
            pair.target.query("SELECT who FROM notes; DROP TABLE notes"),
            "3"
        );
        assert_fails(&pair.follow("ALTER TABLE users DROP age"), "ages");
        assert_eq!(
            pair.target
                .query("SELECT sum(age) FROM ages; DROP VIEW ages"),
            "120"
        );
        assert_fails(&pair.follow("DROP TABLE visits"), "pages");
        assert_eq!(pair.target.query("SELECT n FROM pages; DROP VIEW pages; CREATE VIEW own AS SELECT mine, name FROM users"), "5");
        assert_eq!(pair.run("is current", &[]), "false");

        let new_key = "CREATE TABLE n (id varchar(5), name varchar(9), code integer PRIMARY KEY);
            INSERT INTO n SELECT id, name, id + 10 FROM users; DROP TABLE users; ALTER TABLE n RENAME TO users";
        assert_eq!(
            pair.follow(new_key),
            "users: table altered, 2 rows updated, 1 row deleted; visits: table dropped"
        );
        assert_eq!(
            pair.target.query("SELECT * FROM own ORDER BY mine"),
            "1|bo\n2|ann"
        );
        assert!(pair.target.dump().contains("by_name"));
        assert_eq!(pair.run("is current", &[]), "true");
        assert_fails(
            &pair.follow("ALTER TABLE users ADD mine text"),
            "column users.mine",
        );
    }
}

#[test]
fn writes_only_differences_and_survives_edits() {
    for mut pair in shops() {
        let updates = ["one", "two"].map(|name| {
            let path = pair.sandbox.path(name).display().to_string();
            let mut command = pair.command("update", &[("result", &path)]);
            (name, command.stdout(Stdio::null()).spawn())
        });
        let reports = updates.map(|(name, child)| {
            child.and_then(|mut child| child.wait()).expect("runs");
            pair.sandbox.read(name)
        });
        assert_eq!(reports.concat(), CREATED);
        let state = pair.target.query(
            "SELECT subscription, delivery, as_of FROM souverain_live_copy WHERE is_complete",
        );
        assert!(
            state.starts_with(&format!("acme|{}|2030-01-02 03:04:05", pair.deliveries[0])),
            "{state}"
        );

        // The edit stays, because the update touches neither that row nor the other table.
        pair.target
            .execute("UPDATE users SET name = 'Ann' WHERE id = 1");
        pair.deliver(
            "UPDATE users SET age = 41 WHERE id = 2; UPDATE users SET id = 4 WHERE id = 3",
        );
        let unreadable = [("unreadable", "visits")];
        assert_eq!(
            pair.run("update", &unreadable),
            "users: 1 row inserted, 1 row updated, 1 row deleted"
        );
        assert_ne!(pair.run("verify", &unreadable), "users: 1 row updated");
        assert_eq!(
            pair.follow("DELETE FROM visits WHERE rowid IN (1, 4)"),
            "visits: 2 rows deleted"
        );

        pair.target.execute("INSERT INTO visits VALUES ('a')");
        for action in ["verify", "repair"] {
            assert_eq!(
                pair.run(action, &[]),
                "users: 1 row updated; visits: 1 row deleted"
            );
        }
        pair.target
            .execute("UPDATE users SET id = 9 WHERE id = 2; DROP TABLE visits");
        assert_eq!(pair.run("is current", &[]), "false");
        assert_eq!(
            pair.follow("DELETE FROM users WHERE id = 2"),
            "users: 1 row deleted; visits: table created, 3 rows inserted"
        );
        assert_eq!(
            pair.run("update", &[("erase", "secret")]),
            "visits: 1 row deleted"
        );
        assert_eq!(pair.target.query("SELECT page FROM visits"), "a\na");

        pair.target
            .execute("DROP TABLE visits; CREATE TABLE visits (page text)");
        assert_fails(&pair.run("repair", &[]), "table visits");
    }
}
