//! Exports of one tenant of a large database, whose rows its indexes find.

use super::{EXPORT, Service, assert_has_only_tenant_2, shares::Application};

/// About 12 MB in rows of other tenants, with keys of all types that indexes can serve.
const LARGE: &str = "
    CREATE TABLE boards (id uuid PRIMARY KEY, tenant_id int NOT NULL REFERENCES tenants, slug varchar(40) UNIQUE);
    CREATE TABLE cards (id bigint PRIMARY KEY, board uuid REFERENCES boards, body text);
    CREATE TABLE pins (slug text REFERENCES boards (slug), card int REFERENCES cards);
    CREATE INDEX ON cards (board);
    INSERT INTO boards SELECT md5(n::text)::uuid, CASE WHEN n <= 2 THEN 2 ELSE 1 END, 'a, {b} ' || n FROM generate_series(1, 400) n;
    INSERT INTO cards SELECT n, md5((n % 400 + 1)::text)::uuid, repeat('x', 1000) FROM generate_series(12000, 1, -1) n;
    INSERT INTO cards VALUES (1::bigint << 40, md5('1')::uuid, 'too large for a pin'), (0, NULL, 'lost');
    INSERT INTO pins VALUES ('a, {b} 1', NULL), (NULL, 401), ('a, {b} 3', 2);
    UPDATE cards SET body = 'moved' WHERE id = 800;
    ALTER TABLE events ADD order_id bigint REFERENCES orders;
    UPDATE events SET order_id = id;
    ANALYZE";

/// The map has no reference in JSON, which no index serves, and one that no row has.
const MAP: &str = r#"
shared = ["migrations"]
reference = [
    { from = "files.user_id", to = "users.id" },
    { from = "messages.about_id", to = "users.id", when.about_type = "User" },
    { from = "messages.about_id", to = "orders.id", when.about_type = "Order" },
    { from = "messages.about_id", to = "cards.id", when.about_type = "Card" },
]"#;

#[test]
fn indexes_give_the_rows_of_a_pass_over_all_rows() {
    let service = Service::new();
    service.sql(LARGE);
    service.sandbox.write("map.toml", MAP);
    let all = service.ok("export DB");
    let stored = service.run(&EXPORT.replace("DB", &format!("--from {all}")));
    let live = service.run(EXPORT);
    for (table, rows) in [("boards", 2), ("cards", 61), ("pins", 2)] {
        let dump = |cid: &str| service.ok(&format!("dump {cid} {table} --format jsonl"));
        let found = dump(&live.stdout);
        assert_eq!(found, dump(&stored.stdout));
        assert_eq!(found.lines().count(), rows);
    }
    // With partitions and large objects.
    let application = Application {
        url: service.url.clone(),
        each: "tenant_id",
        map: MAP,
    };
    application.assert_indexes_agree(&[1, 2]);
    assert_has_only_tenant_2(&service, &service.restore(live));
}
