//! Keys and indexes on values that PostgreSQL and SQLite compare or store differently.

use super::{
    converted_schemas::{assert_postgres, assert_sqlite, postgres, sqlite, to_postgres, to_sqlite},
    exported, import_latest,
};

#[test]
fn padded_and_caseless_texts_stay_equal_in_sqlite() {
    let (sandbox, left_out) = to_sqlite(
        "keys_padded",
        "CREATE EXTENSION citext;
         CREATE TABLE language (name char(9) PRIMARY KEY, code citext UNIQUE);
         CREATE TABLE film (language char(20) REFERENCES language, code citext REFERENCES language (code));
         INSERT INTO language VALUES ('English', 'EN'); INSERT INTO film VALUES ('English', 'en');",
    );
    assert_eq!(left_out, ["comments", "extension citext"]);
    let query =
        "PRAGMA foreign_key_check; SELECT length(name) FROM language WHERE name = 'English'";
    assert_eq!(sqlite(&sandbox, query), "9");
    assert_sqlite(
        &sandbox,
        &[
            ("INSERT INTO language (name) VALUES ('English')", "UNIQUE"),
            ("INSERT INTO film VALUES ('English', 'En')", "ok"),
        ],
    );
}

#[test]
fn a_reference_that_sqlite_would_not_find_is_a_loss() {
    let (sandbox, ..) = exported(
        "keys_unfound",
        "CREATE TABLE parent (n numeric UNIQUE, t text UNIQUE, i interval UNIQUE, f float8 UNIQUE, big numeric(20) UNIQUE);
         CREATE TABLE child (n int REFERENCES parent (n), t char(3) REFERENCES parent (t), i interval REFERENCES parent (i),
            f int REFERENCES parent (f), big bigint REFERENCES parent (big));
         INSERT INTO parent VALUES (1.0, 'a', '1 day', 1, 1), (1.00000000000000000000001, 'b', '2 days', 0.5, 18446744073709551615);
         INSERT INTO child VALUES (1, 'a', '24:00', 1, 1);",
    );
    let refusal = "would lose something in public.child.n, public.child.t, public.child.i\n";
    import_latest(&sandbox, "sqlite:copy.sqlite", &[]).failed(1, refusal);
    import_latest(&sandbox, "sqlite:copy.sqlite", &["--allow-loss", "n,t,i"]).succeeded();
    let query = "PRAGMA foreign_key_check; SELECT \"from\" FROM pragma_foreign_key_list('child') ORDER BY 1";
    assert_eq!(sqlite(&sandbox, query), "big\nf");
}

#[test]
fn rules_that_sqlite_lacks_are_named() {
    let (sandbox, left_out) = to_sqlite(
        "keys_not_valid",
        "CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int); INSERT INTO child VALUES (1);
         ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES parent NOT VALID; ALTER TABLE child ENABLE ROW LEVEL SECURITY;",
    );
    assert_eq!(left_out, ["clause NOT VALID", "row-level security"]);
    assert_sqlite(&sandbox, &[("INSERT INTO child VALUES (2)", "FOREIGN KEY")]);
}

#[test]
fn values_that_are_too_long_for_a_b_tree_are_indexed_by_their_hashes() {
    let (_, target, left_out) = to_postgres(
        "keys_long",
        "CREATE TABLE page (url TEXT PRIMARY KEY, body TEXT, image BLOB UNIQUE, site INT, title TEXT UNIQUE);
         CREATE INDEX by_body ON page (body DESC); CREATE INDEX by_site ON page (site, lower(body));
         CREATE INDEX by_size ON page (length(body));
         INSERT INTO page VALUES (hex(randomblob(5000)), hex(randomblob(1500)), randomblob(3000), 1, 'a');",
    );
    assert_eq!(
        left_out,
        ["index by_body", "index by_site", "key (image)", "key (url)"]
    );
    let method =
        "SELECT indexdef LIKE '%USING hash (body)' FROM pg_indexes WHERE indexname = 'by_body'";
    assert_eq!(postgres(&target, method), "t");
    assert_postgres(
        &target,
        &[
            ("INSERT INTO page (url) SELECT url FROM page", "23505"),
            (
                "INSERT INTO page (url, image) SELECT 'a', image FROM page",
                "23505",
            ),
            ("INSERT INTO page (url) VALUES (NULL)", "23502"),
            (
                "INSERT INTO page (url, body) SELECT url || 'a', body FROM page",
                "ok",
            ),
        ],
    );
}

#[test]
fn a_key_keeps_its_identity_if_its_references_declare_other_numbers() {
    let (_, target, left_out) = to_postgres(
        "keys_numbers",
        "CREATE TABLE parent (id INTEGER PRIMARY KEY);
         CREATE TABLE child (a DECIMAL REFERENCES parent, b REAL REFERENCES parent, c NUMERIC(9) REFERENCES parent);
         INSERT INTO parent VALUES (4); INSERT INTO child VALUES (4, 4, NULL);",
    );
    assert_eq!(left_out, [""; 0]);
    postgres(&target, "INSERT INTO parent DEFAULT VALUES");
    assert_eq!(
        postgres(&target, "SELECT max(id) FROM parent; TABLE child"),
        "5\n4|4|"
    );
    assert_postgres(&target, &[("UPDATE child SET b = 6", "23503")]);
}
