//! A live copy in PostgreSQL gives the answers of its source, under names that stay.

use super::{Engine, Pair};

#[test]
fn a_table_keeps_its_shortened_name() {
    let mut pair = Pair::new(Engine::Postgres, Engine::Postgres);
    let table = |kind| {
        format!(
            "CREATE TABLE accounting.customer_subscription_invoice_adjustment_notification_{kind} AS SELECT '{kind}'::text AS kind;"
        )
    };
    pair.follow(&format!(
        "CREATE TABLE other (id int); CREATE SCHEMA accounting; {} {}",
        table("paid"),
        table("refunded")
    ));
    let names = pair
        .target
        .query("SELECT quote_ident(tablename) FROM pg_tables WHERE tablename LIKE 'accounting%'");
    let kinds = |pair: &Pair| {
        Vec::from_iter(
            names
                .lines()
                .map(|name| pair.target.query(&format!("TABLE {name}"))),
        )
    };
    let before = kinds(&pair);
    assert_eq!(before.len(), 2);
    pair.follow(&table("cancelled"));
    assert_eq!(kinds(&pair), before);
}

#[test]
fn a_parent_has_inherited_rows_in_the_schema_of_the_search_path() {
    let mut pair = Pair::new(Engine::Postgres, Engine::Postgres);
    pair.target.execute(
        "CREATE SCHEMA vendor; DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET search_path = vendor', current_database()); END $$",
    );
    pair.follow(
        "CREATE TABLE payments (id int PRIMARY KEY, total int); CREATE TABLE later () INHERITS (payments);
        INSERT INTO payments VALUES (1, 10); INSERT INTO later VALUES (1, 30)",
    );
    let sum = |pair: &Pair| pair.target.query("SELECT sum(total) FROM vendor.payments");
    assert_eq!(sum(&pair).trim(), "40");
    pair.follow("UPDATE later SET total = 31");
    assert_eq!(sum(&pair).trim(), "41");
}

#[test]
fn a_longer_text_does_not_rewrite_the_table() {
    let mut pair = Pair::new(Engine::Postgres, Engine::Postgres);
    pair.follow("CREATE TABLE notes (id int PRIMARY KEY, body varchar(10)); INSERT INTO notes VALUES (1, 'a')");
    // A running report finds a rewritten table empty.
    let file = |pair: &Pair| pair.target.query("SELECT pg_relation_filenode('notes')");
    let before = file(&pair);
    pair.follow(
        "ALTER TABLE notes ALTER body TYPE varchar(20); UPDATE notes SET body = repeat('b', 20)",
    );
    assert_eq!(file(&pair), before);
    assert_eq!(
        pair.target.query("SELECT length(body) FROM notes").trim(),
        "20"
    );
}
