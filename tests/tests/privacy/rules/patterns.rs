use super::{on_copy, service};

const RULES: &str = r#"drop-constraints = ["tenant_?.short"]
enums."*.state" = "keep"
[defaults]
"*.orders.note" = "drop"
"orders.note" = "keep"
[tables."*.orders"]
id = "keep"
note = { rule = "replace", value = "masked" }
extra = "null"
[tables."tenant_b.orders"]
note = "keep"
[tables."audit.*"]
id = "keep"
actor = "null"
[anonymity."tenant_*.orders"]
quasi-identifiers = ["id", "extra"]
"#;

#[test]
fn patterns_cover_schemas_and_a_new_column_stops_the_next_run() {
    let schemas = ["public", "tenant_a", "tenant_b"].map(|schema| {
        let len = if schema == "public" { 9 } else { 5 };
        format!(
            "CREATE SCHEMA IF NOT EXISTS {schema}; CREATE TYPE {schema}.state AS ENUM ('open');
            CREATE TABLE {schema}.orders (id int, note text DEFAULT 'none' CONSTRAINT short CHECK (length(note) < {len}));
            INSERT INTO {schema}.orders VALUES (1, 'old');"
        )
    });
    let service = service(&format!(
        "{} ALTER TABLE tenant_a.orders ADD extra text; CREATE SCHEMA audit; CREATE TABLE audit.a (id int); CREATE TABLE audit.b (actor text)",
        schemas.concat()
    ));
    let query = "SELECT a.note, b.note, p.note FROM tenant_a.orders a, tenant_b.orders b, orders p;
        SELECT adrelid::regclass FROM pg_attrdef; SELECT conrelid::regclass FROM pg_constraint WHERE conname = 'short' AND conkey IS NOT NULL";
    assert_eq!(
        on_copy(&service, RULES, query),
        "masked|old|masked\norders\norders\n"
    );
    service.ok("export DB --tag all");
    for (old, new, message) in [
        (
            "\"audit.*\"",
            "\"audits.*\"",
            "\"audits.*\" matches no table",
        ),
        (
            "\"tenant_b.orders\"",
            "\"*_b.orders\"",
            "tenant_b.orders.note: the patterns",
        ),
        (
            "\"orders.note\"",
            "\"or*.note\"",
            "orders.note: the patterns",
        ),
        ("extra = ", "extras = ", "has a column \"extras\""),
        ("\"extra\"]", "\"age\"]", "has a column \"age\""),
        ("*.state", "*.status", "matches no enumerated type"),
        ("?.short", "??.short", "matches no removable constraint"),
    ] {
        service
            .anonymize(&RULES.replace(old, new), "all")
            .failed(2, message);
    }
    service.sql("ALTER TABLE tenant_b.orders ADD phone text");
    service
        .anonymize(RULES, "DB")
        .failed(2, "tenant_b.orders.phone has no rule");
}
