//! Generated columns in plain files, and the labels of a map. `agent/web/tests/legend.test.js` reads them as a tenant does.

use serde_json::Value;
use souverain_tests::program::Sandbox;

use super::Engine;

const SQL: &str = "CREATE TABLE bills (id int PRIMARY KEY, shop_id int, net int, due int GENERATED ALWAYS AS (net + 77) STORED);
    INSERT INTO bills (id, shop_id, net) VALUES (1, 1, 100)";

#[test]
fn plain_files_have_the_values_of_generated_columns() {
    let sandbox = Sandbox::new();
    for engine in [Engine::Sqlite, Engine::Postgres, Engine::Mariadb] {
        let source = engine.create(&sandbox, SQL);
        sandbox.ok(&["export", &source.with_prefix()]);
        let dumped = sandbox
            .run(&["dump", "latest", "bills", "--format", "jsonl"])
            .succeeded();
        assert!(dumped.stdout.contains(r#""due":177"#), "{dumped:#?}");
        sandbox.ok(&[
            "import",
            "latest",
            "--into",
            &source.name,
            "--format",
            "parquet",
        ]);
        let package: Value =
            serde_json::from_str(&sandbox.read(&format!("{}/datapackage.json", source.name)))
                .unwrap();
        let computed = &package["resources"][0]["souverain"]["computed"];
        assert_eq!(computed[0], "due", "{package}");
    }
}

#[test]
fn labels_leave_no_trace_in_a_restored_database() {
    let sandbox = Sandbox::new();
    sandbox.write("map.toml", r#"labels.bills = "Reçus'; */ \\""#);
    for engine in [Engine::Sqlite, Engine::Postgres, Engine::Mariadb] {
        let source = engine.create(&sandbox, SQL);
        let target = engine.create(&sandbox, "");
        sandbox.ok(&[
            "export",
            &source.with_prefix(),
            "--tenant",
            "shop_id=1",
            "--map",
            "map.toml",
        ]);
        sandbox.ok(&["import", "latest", "--into", &target.with_prefix()]);
        assert_eq!(target.dump(), source.dump());
    }
}
