//! Identifiers with accents, and dates as people write them.

use souverain_tests::program::Sandbox;

use super::{Engine, Shop, run};

fn sandbox(sql: &str) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.sqlite("crm.db", sql);
    sandbox.ok(&["subject", "map", "sqlite:crm.db"]);
    sandbox
}

#[test]
fn erasure_finds_decomposed_accents_and_only_warns_of_missing_ones() {
    let sandbox = sandbox(
        "CREATE TABLE salariés (id integer PRIMARY KEY, \"Adresse e-mail\" text); CREATE TABLE newsletter (email text PRIMARY KEY); \
         INSERT INTO salariés VALUES (1, 'rene\u{301}@x.org'), (2, 'rene@x.org'); INSERT INTO newsletter VALUES ('RENÉ@x.org')",
    );
    let old = sandbox.ok(&["export", "sqlite:crm.db"]);
    let erased = run(&sandbox, "subject erase rené@x.org --yes").succeeded();
    erased.assert_stderr_has("only in accents or punctuation: 1;");
    let left = "SELECT id FROM salariés; SELECT count(*) FROM newsletter";
    assert_eq!(sandbox.sqlite("crm.db", left), "2\n0\n");
    sandbox.ok(&["import", &old, "--into", "sqlite:old.db"]);
    assert_eq!(sandbox.sqlite("old.db", left), "2\n0\n");
}

#[test]
fn retention_reads_dates_in_the_order_of_their_column() {
    let shop = Shop::new(Engine::Sqlite);
    shop.sql(
        "CREATE TABLE bills (user_id integer NOT NULL REFERENCES users, day text); \
         INSERT INTO bills VALUES (9, '03/04/2001'), (9, '16/05/2199'), (9, '16/05/01')",
    );
    shop.ok("subject map DB");
    shop.add_rule(
        "bills",
        "erase = \"keep\"\nground = \"law\"\nyears = 1\nsince = \"day\"",
    );
    shop.ok("subject erase users.id=9 --yes");
    assert_eq!(shop.sql("SELECT day FROM bills"), "16/05/2199\n16/05/01\n");
}
