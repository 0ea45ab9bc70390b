//! A slot finds the foreign keys that a session without checks has broken, and no others.

use owners::tenant::BrokenKeys;

use super::{Follower, server_with_notes};

const CHILDREN: &str = "ALTER TABLE notes ADD code int UNIQUE;
    CREATE TABLE remarks (id int PRIMARY KEY, note_id int NOT NULL REFERENCES notes);
    CREATE TABLE stars (note_code int NOT NULL REFERENCES notes (code));";
const ROWS: &str = "TRUNCATE notes CASCADE;
    INSERT INTO notes SELECT n, 1, '', n FROM generate_series(1, 4) n;
    INSERT INTO remarks VALUES (1, 1), (2, 1), (3, 3); INSERT INTO stars VALUES (2);";
const HARMLESS: &str = "SET session_replication_role = replica;
    DELETE FROM notes WHERE id = 3; DELETE FROM remarks WHERE id = 3;
    UPDATE remarks SET note_id = 4 WHERE id = 2; UPDATE notes SET body = 'new';";

#[test]
fn slot_finds_each_way_to_lose_a_parent() {
    let (server, url) = server_with_notes("");
    server.psql(&url, CHILDREN);
    let is_broken = |follower: &Follower| *follower.marks.broken_keys() != BrokenKeys::default();
    for sql in [
        "DELETE FROM notes WHERE id = 1",
        "UPDATE notes SET id = 9 WHERE id = 1",
        "UPDATE notes SET code = 9 WHERE id = 2",
        "UPDATE remarks SET note_id = 9 WHERE id = 1",
        "UPDATE remarks SET note_id = 3 WHERE id = 1",
        "UPDATE stars SET note_code = 3",
    ] {
        server.psql(&url, ROWS);
        let mut follower = Follower::start(&server, &url, "");
        follower.check(&[(HARMLESS, "1")]);
        assert!(!is_broken(&follower));
        follower.check(&[(sql, "1")]);
        assert!(is_broken(&follower), "{sql}");
    }
    // `DISABLE TRIGGER` changes the schema, so a new slot must find what has happened before.
    assert!(is_broken(&Follower::start(&server, &url, "")));
}
