use std::fs;

use souverain_tests::program::{CommandOutput, Sandbox, tree};

use super::{SERVER, new_database, run};

/// Hides 100 of 1,000 addresses in each of nine places. The tenth is a file.
const PLANTED: &str = r"
    CREATE TABLE people AS SELECT n, 'planted.' || n || '@corp.test' AS email, 'Bo' AS name FROM generate_series(0, 999) n;
    CREATE TABLE notes (body text, data json, link text, raw bytea, tags text[]);
    INSERT INTO notes (body) SELECT E'Dear\n' || upper(email) || '.' FROM people WHERE n / 100 = 0;
    INSERT INTO notes (data) SELECT replace(json_build_object('a', json_build_object(email, 1))::text, '@', '\u0040')::json FROM people WHERE n / 100 = 1;
    INSERT INTO notes (link) SELECT 'https://x.test/?u=' || encode(email::bytea, 'base64') FROM people WHERE n / 100 = 2;
    INSERT INTO notes (raw) SELECT '\xff00'::bytea || email::bytea FROM people WHERE n / 100 = 3;
    INSERT INTO notes (tags) SELECT ARRAY['x', replace(email, '@', '%40')] FROM people WHERE n / 100 = 4;
    SELECT lo_from_bytea(0, (repeat(' ', CASE n WHEN 500 THEN 131065 ELSE 1 END) || email)::bytea) FROM people WHERE n / 100 = 5;
    DO $$ DECLARE lists text[] := ARRAY(SELECT string_agg(quote_literal(email), ',') FROM people GROUP BY n / 100 ORDER BY n / 100); BEGIN
        EXECUTE format('COMMENT ON TABLE notes IS %L; ALTER TABLE notes ALTER body SET DEFAULT %L; CREATE TYPE staff AS ENUM (%s)', lists[7], lists[8], lists[9]);
    END $$";

#[test]
fn finds_a_thousand_values_in_ten_places_and_lists_no_snapshot() {
    let (sandbox, url) = (Sandbox::new(), new_database());
    SERVER.psql(&url, PLANTED);
    sandbox.write(
        "uploads/list.txt",
        SERVER.psql(&url, "SELECT email FROM people WHERE n >= 900"),
    );
    let original = sandbox.ok(&["export", &url, "uploads"]);
    let rules = "files = 'keep'\nlarge-objects = 'keep'\ncomments = 'keep'\ndefaults.'notes.body' = 'keep'\nenums.staff = 'keep'
        tables.people = { n = 'permute', email = 'hash', name = 'null' }
        tables.notes = { body = 'keep', data = 'keep', link = 'keep', raw = 'keep', tags = 'keep' }";
    let anonymize = |rules: &str| {
        sandbox.write("rules.toml", rules);
        run(
            &sandbox,
            &format!("anonymize {original} --rules rules.toml"),
        )
    };
    anonymize(&rules.replace("files = 'keep'", "")).failed(2, "no rule for the files");
    let failed = anonymize(rules).failed(3, "occurrences: 1000)");
    assert_eq!(
        failed.stderr.matches(": 100 of people.email").count(),
        10,
        "{failed:?}"
    );
    assert!(failed.stdout.is_empty() && !failed.stderr.contains("planted"));
    assert_eq!(sandbox.snapshot_cids(), [original.as_str()]);

    let safe = rules
        .replace("staff = 'keep'", "staff = 'number'")
        .replace("{ body = 'keep'", "{ body = 'redact'")
        .replace("'keep'", "'drop'");
    let made = anonymize(&safe).succeeded();
    assert!(
        made.stderr.contains("none of 1")
            && made
                .stderr
                .contains("too short to search for: 1000 in people.n, 1000 in people.name"),
        "{made:?}"
    );
    sandbox.ok(&["import", made.stdout.trim(), "--into", &new_database()]);
    for path in tree(&sandbox.home()).keys() {
        assert!(
            !String::from_utf8_lossy(&fs::read(sandbox.home().join(path)).unwrap_or_default())
                .contains("planted"),
            "{path:?}"
        );
    }
}

/// Masks the table `t` of `app.db` with the rules of its columns.
fn mask(sandbox: &Sandbox, columns: &str) -> CommandOutput {
    sandbox.write("rules.toml", format!("[tables.t]\n{columns}"));
    run(sandbox, "anonymize sqlite:app.db --rules rules.toml")
}

/// Restores the result of [`mask`], and runs a query on it.
fn query_copy(sandbox: &Sandbox, masked: CommandOutput, sql: &str) -> String {
    let cid = masked.succeeded().stdout;
    let file = format!("{}.db", cid.trim());
    sandbox.ok(&["import", cid.trim(), "--into", &format!("sqlite:{file}")]);
    sandbox.sqlite(&file, sql).trim().to_owned()
}

#[test]
fn permuted_value_may_equal_the_original_of_another_row() {
    let sandbox = Sandbox::new();
    // All endings are in use, so each new number is somebody's.
    sandbox.sqlite(
        "app.db",
        "CREATE TABLE t AS SELECT value AS n, printf('+33639980%03d', value) AS phone,
            json_object('fax', printf('01 99 00 0%03d', value)) AS more FROM generate_series(1, 999)",
    );
    let rules = "n = 'keep'\nphone = { rule = 'permute', first = 9 }
        more = { rule = 'json', paths = { '$.fax' = { rule = 'permute', first = 10 } } }";
    let counts = "SELECT count(DISTINCT phone), count(DISTINCT more), sum(phone = printf('+33639980%03d', n)) < 30 FROM t";
    assert_eq!(
        query_copy(&sandbox, mask(&sandbox, rules), counts),
        "999|999|1"
    );
}

#[test]
fn finds_identifiers_that_permute_leaves_in_place() {
    for (value, first, is_leak) in [
        ("+33639980001", 12, true),
        ("+33639980001", 40, true),
        ("(0639980001)", 11, true),
        ("+33639980000", 8, true),
        ("+33639932768", 7, true),
        ("Martin-48151623", 7, true),
        ("Martin48151623", 6, true),
        ("Martinique", 6, false),
    ] {
        let sandbox = Sandbox::new();
        let table = format!("CREATE TABLE t AS SELECT 'Martin' AS name, '{value}' AS code");
        sandbox.sqlite("app.db", &table);
        let rules = format!("name = 'hash'\ncode = {{ rule = 'permute', first = {first} }}");
        let masked = mask(&sandbox, &rules);
        if is_leak {
            masked.failed(3, "t.code: 1 of t.");
        } else {
            masked.succeeded();
        }
    }
}

#[test]
fn redact_invents_no_word_that_is_an_identifier() {
    let sandbox = Sandbox::new();
    sandbox.sqlite(
        "app.db",
        "CREATE TABLE t AS SELECT 'Martin' AS name, 'Martin' AS note",
    );
    let rules = "name = 'hash'\nnote = { rule = 'redact', pseudonyms = true }";
    let invent = || query_copy(&sandbox, mask(&sandbox, rules), "SELECT max(note) FROM t");
    let first = invent();
    sandbox.sqlite("app.db", &format!("INSERT INTO t VALUES ('{first}', NULL)"));
    let second = invent();
    assert_ne!(second, first);
    assert_eq!(second.len(), "Martin".len());
}
