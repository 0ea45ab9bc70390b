use souverain_tests::child;

use super::{SERVER, new_database, service};

const TABLES: &str = "CREATE TABLE a (title text, body text, other text, words tsvector NOT NULL, touched int,
        derived tsvector GENERATED ALWAYS AS (to_tsvector('simple', title)) STORED);
    CREATE TRIGGER fill BEFORE INSERT OR UPDATE ON a FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger(words, 'pg_catalog.english', title, body);
    CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.touched = 1; RETURN NEW; END';
    CREATE TRIGGER touch BEFORE UPDATE ON a FOR EACH ROW EXECUTE FUNCTION touch();
    CREATE INDEX ON a USING gin (words); CREATE MATERIALIZED VIEW found AS SELECT words FROM a;
    INSERT INTO a VALUES ('Marlowe', 'running', 'English');
    CREATE TEXT SEARCH CONFIGURATION own (COPY = french);
    CREATE TABLE \"B's\" (id int, title text, \"it's\" text, named tsvector, guessed tsvector) PARTITION BY HASH (id);
    CREATE TABLE b0 PARTITION OF \"B's\" FOR VALUES WITH (MODULUS 2, REMAINDER 0); CREATE TABLE b1 PARTITION OF \"B's\" FOR VALUES WITH (MODULUS 2, REMAINDER 1);
    INSERT INTO \"B's\" VALUES (1, 'Marlowe', 'chevaux', 'marlowe', 'marlowe'), (2, 'Marlowe', NULL, NULL, 'marlowe')";
const RULES: &str = r#"[tables.a]
title = { rule = "replace", value = "Walking" }
body = "keep"
other = { rule = "null", identifier = false }
words = "rebuild"
touched = "keep"
[tables."B's"]
id = "keep"
title = { rule = "replace", value = "zorn" }
"it's" = "keep"
named = { rule = "rebuild", from = ["it's"], config = "own" }
guessed = { rule = "rebuild", config = "simple" }
"#;

#[test]
fn search_finds_only_masked_words_after_import_and_after_recovery() {
    let service = service(TABLES);
    let imported = service.restore(service.anonymize(RULES, "DB --tag copy"));
    service.ok("get copy copy.d");
    let mut recover = child::command("sh");
    recover.args([
        "-c",
        "sh recover.sh ../home/identity.txt ../out && cat ../out/*.sql > ../all.sql",
    ]);
    let output = recover
        .current_dir(service.sandbox.path("copy.d"))
        .output()
        .expect("runs");
    assert!(output.status.success(), "{output:?}");
    let recovered = new_database();
    SERVER.load(&recovered, &service.sandbox.path("all.sql"));
    let query = "SELECT words, derived, touched FROM a; TABLE found; SELECT named IS NULL, named, guessed FROM \"B's\" ORDER BY id";
    let expected = "'run':2 'walk':1|'walking':1|\n'run':2 'walk':1\nf|'cheval':1|'chevaux':2 'zorn':1\nt||'zorn':1\n";
    for copy in [imported, recovered] {
        assert_eq!(SERVER.psql(&copy, query), expected);
    }
    for (old, new, message) in [
        ("\"own\"", "\"frensh\"", "no configuration for text search"),
        ("[\"it's\"]", "[\"its\"]", "no column \"its\""),
        (
            "body = \"keep\"",
            "body = \"rebuild\"",
            "does not fit the type text",
        ),
    ] {
        service
            .anonymize(&RULES.replace(old, new), "DB")
            .failed(2, message);
    }
}
