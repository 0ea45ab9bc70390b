//! Random placeholders last from one round to the next, but tell nothing about those of another row, tenant or key.

use std::collections::BTreeSet;

use serde_json::Value;
use souverain_tests::program::Sandbox;

/// `api_token` is withheld, and `reset_token` is a secret in a shared row.
const DATABASE: &str = "
    CREATE TABLE orgs (id INTEGER PRIMARY KEY); INSERT INTO orgs VALUES (1), (2);
    CREATE TABLE bots (id INTEGER PRIMARY KEY, api_token TEXT NOT NULL, reset_token TEXT NOT NULL);
    INSERT INTO bots VALUES (5, 'real', 'real'), (6, 'real', 'real')";
const MAP: &str = "
    tenant = 'orgs.id'
    withhold = ['bots.api_token']
    owners = { orgs = { column = 'id' }, bots = 'everybody' }";

#[test]
fn placeholders_stay_until_the_tenant_has_a_new_key() {
    let sandbox = Sandbox::new();
    let ok = |line: &str| sandbox.ok(&Vec::from_iter(line.split_whitespace()));
    let tokens = |tenant: &str, reader: &str| {
        let rows = ok(&format!(
            "--home tenants/{tenant} dump latest bots --format jsonl --identity {reader}/identity.txt"
        ));
        assert!(!rows.contains("real"), "{rows}");
        let rows = rows
            .lines()
            .map(|line| line.parse::<Value>().expect("parses"));
        BTreeSet::from_iter(
            rows.flat_map(|row| ["api_token", "reset_token"].map(|name| row[name].to_string())),
        )
    };
    sandbox.sqlite("app.db", DATABASE);
    sandbox.write("map.toml", MAP);
    for (id, name) in [(1, "acme"), (2, "bolt")] {
        ok(&format!(
            "tenant add {name} --id {id} --tenants tenants --to home/recipients.txt"
        ));
    }
    ok(
        "plan add live sqlite:app.db --each-tenant orgs.id --tenants tenants --map map.toml --every 1min",
    );
    ok("run live");
    let first = tokens("acme", "home");
    assert_eq!(first.len(), 4);
    assert!(first.is_disjoint(&tokens("bolt", "home")));

    sandbox.sqlite("app.db", "UPDATE bots SET id = 1 WHERE id = 6");
    ok("run live");
    let second = tokens("acme", "home");
    assert_eq!(second.intersection(&first).count(), 2);

    ok("--home other init");
    sandbox.write(
        "tenants/acme/recipients.txt",
        sandbox.read("other/recipients.txt"),
    );
    ok("run live");
    assert!(second.is_disjoint(&tokens("acme", "other")));
}
