//! A plan through a migration: what is new waits, and the rest restores.

use souverain_tests::program::Sandbox;

use super::{
    Engine,
    tenants::{assert_lacks, delivery, host, restore, words},
};

const SHOP: &str = "
    CREATE TABLE tenants (id {id}, name varchar(40), api_token varchar(40));
    CREATE TABLE orders (id {id}, tenant_id integer NOT NULL, item varchar(40), FOREIGN KEY (tenant_id) REFERENCES tenants (id));
    INSERT INTO tenants (name, api_token) VALUES ('acme', 'old-token'), ('globex', 'old-token');
    INSERT INTO orders (tenant_id, item) VALUES (1, 'anvil'), (2, 'barrel');";

/// Each new column has something that needs it.
const MIGRATION: &str = "
    CREATE TABLE fraud_notes (id {id}, tenant_id integer NOT NULL, body text, FOREIGN KEY (tenant_id) REFERENCES tenants (id));
    INSERT INTO fraud_notes (tenant_id, body) VALUES (1, 'pays-late');
    ALTER TABLE tenants ADD billing_api_key varchar(40);
    UPDATE tenants SET billing_api_key = 'new-key';
    ALTER TABLE orders ADD weight integer NOT NULL DEFAULT 7 CHECK (weight > 0);
    ALTER TABLE orders ADD grams integer GENERATED ALWAYS AS (weight * 1000) STORED;
    CREATE UNIQUE INDEX by_weight ON orders (id, weight);
    CREATE VIEW heavy AS SELECT id FROM orders WHERE weight > 5;";

#[test]
fn new_columns_are_absent_until_the_operator_accepts_them() {
    for engine in Engine::ALL {
        let sandbox = Sandbox::new();
        let source = engine.create(&sandbox, SHOP);
        let url = source.with_prefix();
        host(&sandbox, &[["acme", "1"]]);
        let add = format!("plan add nightly {url} --each-tenant tenants.id --tenants tenants");
        let added = sandbox.run(&words(&add)).succeeded();
        added.assert_stderr_has("these columns stay behind: tenants.api_token");
        sandbox.ok(&["run", "nightly"]);

        let kind = if engine == Engine::Sqlite {
            "VIRTUAL"
        } else {
            "STORED"
        };
        source.execute(&MIGRATION.replace("STORED", kind));
        for command in [&["plan", "check"][..], &["run", "nightly"]] {
            let output = sandbox.run(command).exited(1, "orders.weight is new");
            output.assert_stderr_has("tenants.billing_api_key");
            output.assert_stderr_has("fraud_notes");
        }
        let copy = restore(&sandbox, engine, &delivery("acme"));
        assert_eq!(copy.query("SELECT * FROM orders"), "1|1|anvil");
        assert_lacks(
            &copy.dump(),
            &["old-token", "billing_api_key", "pays-late", "weight"],
        );

        // The default would take the place of the real weight.
        source.execute("DELETE FROM orders WHERE id = 1");
        let put_back = format!(
            "import {} --into {url} --tenant tenants.id=1 --put-back",
            delivery("acme")
        );
        sandbox.run(&words(&put_back)).failed(1, "orders.weight");
        source.execute("INSERT INTO orders (id, tenant_id, item) VALUES (1, 1, 'anvil')");

        sandbox
            .run(&["plan", "accept", "nightly"])
            .exited(1, "--yes");
        let decisions = sandbox.ok(&["plan", "accept", "nightly", "--yes"]);
        for decision in [
            "fraud_notes = \"operator\"",
            "deliver the column orders.weight",
            "withhold the column tenants.billing_api_key",
        ] {
            assert!(decisions.contains(decision), "{decisions}");
        }
        sandbox.ok(&["run", "nightly"]);
        let copy = restore(&sandbox, engine, &delivery("acme"));
        assert_eq!(copy.query("SELECT * FROM orders"), "1|1|anvil|7|7000");
        assert_eq!(copy.query("SELECT * FROM heavy"), "1");
        assert_lacks(&copy.dump(), &["old-token", "new-key", "pays-late"]);
    }
}
