//! `datapackage.json`: the validator of Frictionless Data accepts the types, the keys and all rows.

use serde_json::{Value, json};
use souverain_tests::{frictionless, program::Sandbox};

use crate::postgres::SERVER;

const FORMATS: [&str; 4] = ["csv", "jsonl", "json", "parquet"];

fn package(sandbox: &Sandbox, folder: &str) -> Value {
    serde_json::from_str(&sandbox.read(&format!("{folder}/datapackage.json"))).expect("JSON")
}

/// Returns the schema of the resource for a table.
fn schema(sandbox: &Sandbox, folder: &str, table: &str) -> Value {
    let package = package(sandbox, folder);
    let mut resources = package["resources"].as_array().expect("a list").iter();
    resources
        .find(|resource| resource["title"] == table)
        .expect("a resource")["schema"]
        .clone()
}

fn types(schema: &Value) -> String {
    let fields = schema["fields"].as_array().expect("a list").iter();
    let types: Vec<_> = fields
        .map(|field| field["type"].as_str().expect("text"))
        .collect();
    types.join(" ")
}

/// Restores a source in each format, to a folder with the name of the format, and validates them all.
fn assert_valid_in_each_format(sandbox: &Sandbox, source: &str, rows: u32) {
    sandbox.ok(&["export", source]);
    for format in FORMATS {
        sandbox.ok(&["import", "latest", "--into", format, "--format", format]);
    }
    let expected = FORMATS.map(|format| format!("{format} rows: {rows}\n"));
    assert_eq!(
        frictionless::validate(&sandbox.path(""), &FORMATS),
        expected.concat()
    );
}

/// Takes some seconds, as the next test does: the validator loads pandas.
#[test]
fn describes_the_types_and_keys_of_postgres() {
    let url = SERVER.create_database("package");
    SERVER.psql(
        &url,
        r#"CREATE TABLE "Customers" (id int PRIMARY KEY, name text NOT NULL, mail text NOT NULL UNIQUE, born date, seen timestamptz,
            opens time, ok boolean, j jsonb, photo bytea, u uuid, ends date);
        INSERT INTO "Customers" VALUES
            (1, '', 'a@example.org', '2000-02-29', '2024-01-02 03:04:05.6+00', '08:30', true, '{"a": 1}', '\x00', gen_random_uuid(), 'infinity'),
            (2, E' "é",\n', 'b@example.org', NULL, '2024-01-02 03:04:05+00', NULL, false, '2', NULL, NULL, '2030-01-01');
        CREATE TABLE customers (a int, b int, total numeric(10, 2), owner int REFERENCES "Customers", PRIMARY KEY (a, b),
            pa int, pb int, FOREIGN KEY (pa, pb) REFERENCES customers);
        INSERT INTO customers VALUES (1, 1, 0.1, 2, 1, 1), (1, 2, NULL, NULL, 1, 1);
        CREATE TABLE empty (a int);"#,
    );
    let sandbox = Sandbox::new();
    assert_valid_in_each_format(&sandbox, &url, 4);
    let parent = schema(&sandbox, "csv", "public.\"Customers\"");
    assert_eq!(
        types(&parent),
        "integer string string date datetime time boolean string string string string"
    );
    assert_eq!(
        parent["fields"][2]["constraints"],
        json!({"required": true, "unique": true})
    );
    let child = schema(&sandbox, "parquet", "public.customers");
    assert_eq!(child["primaryKey"], json!(["a", "b"]));
    assert_eq!(
        child["foreignKeys"],
        json!([
            {"fields": ["owner"], "reference": {"resource": "public._customers_", "fields": ["id"]}},
            {"fields": ["pa", "pb"], "reference": {"resource": "", "fields": ["a", "b"]}},
        ])
    );

    sandbox.ok(&[
        "import",
        "latest",
        "--into",
        "part",
        "--stream",
        "public.customers",
    ]);
    let file = "csv/public.customers.csv";
    sandbox.write(file, sandbox.read(file).replace("0.10,2,", "0.10,3,"));
    let report = frictionless::validate(&sandbox.path(""), &["part", "csv"]);
    assert!(
        report.starts_with("part rows: 2\ncsv foreign-key "),
        "{report}"
    );
}

#[test]
fn describes_sqlite_by_its_values() {
    let sandbox = Sandbox::new();
    sandbox.sqlite(
        "a.db",
        "CREATE TABLE datapackage (id INTEGER PRIMARY KEY, n INT, r REAL, at DATETIME, odd DATE, ok BOOLEAN, mixed UNIQUE);
        INSERT INTO datapackage VALUES (1, 1, 0.5, '2024-02-29 10:00:00', '2024-02-30', 1, 1), (2, 'x', 2, '2024-02-29T10:00:00', NULL, 0, '1');
        CREATE TABLE child (parent INTEGER REFERENCES DataPackage (ID));
        INSERT INTO child VALUES (2);",
    );
    assert_valid_in_each_format(&sandbox, "sqlite:a.db", 3);
    let expected = "integer string number datetime string boolean string";
    assert_eq!(types(&schema(&sandbox, "csv", "datapackage")), expected);
    assert_eq!(
        schema(&sandbox, "json", "child")["foreignKeys"],
        json!([{"fields": ["parent"], "reference": {"resource": "datapackage", "fields": ["id"]}}])
    );
    assert!(
        sandbox
            .read("json/%64atapackage.json")
            .contains("2024-02-30")
    );
}

#[test]
fn a_merge_keeps_the_description_of_the_files_that_stay() {
    let sandbox = Sandbox::new();
    for (name, text) in [
        ("a", "n\n1\n"),
        ("b", "code\n007\n"),
        ("a", "day\n2024-02-29\n"),
    ] {
        sandbox.write(&format!("{name}.csv"), text);
        sandbox.ok(&["export", &format!("csv:{name}.csv")]);
        sandbox.ok(&[
            "import", "latest", "--into", "out", "--merge", "--format", "jsonl",
        ]);
    }
    assert_eq!(types(&schema(&sandbox, "out", "a")), "date");
    assert_eq!(types(&schema(&sandbox, "out", "b")), "string");
    let resources = &package(&sandbox, "out")["resources"];
    assert_eq!(resources.as_array().map(Vec::len), Some(2));
    // Only `a` belongs to the snapshot that the package names.
    assert!(resources[0]["souverain"].is_null() && resources[1]["souverain"]["name"] == "a");
}
