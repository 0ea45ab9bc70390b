//! A folder of plain files goes back into a database.

use std::fs;

use souverain_tests::program::Sandbox;

use super::{SHOP, database, dump, import, run, shop};
use crate::postgres::same::assert_same;

const FORMATS: [&str; 3] = ["csv", "jsonl", "json"];

#[test]
fn postgres_comes_back_from_each_format() {
    let sql = r#"CREATE TABLE "a/b" (id serial, "c,""d" text, e bytea, f boolean, g timestamptz, h jsonb NOT NULL, i float8, j int[],
            k int GENERATED ALWAYS AS (id * 2) STORED);
        INSERT INTO "a/b" VALUES (DEFAULT, E'x\r\n\\.', '\x00ff', true, '2024-02-29 03:04:05.6+01', '{"$a": [1.50]}', 'NaN', '{1,NULL}'),
            (DEFAULT, '', '', false, 'infinity', 'null', 1e100, NULL), (DEFAULT, NULL, NULL, NULL, NULL, '"a"', NULL, '{}');
        CREATE TABLE single AS VALUES (NULL), (''), ('\.');
        CREATE TABLE no_columns AS SELECT;
        SELECT lo_from_bytea(7, 'large');"#;
    let (sandbox, source) = (Sandbox::new(), database("folder", &format!("{SHOP}{sql}")));
    sandbox.ok(&["export", &source]);
    for format in FORMATS {
        sandbox.ok(&["import", "latest", "--into", format, "--format", format]);
        let target = database(&format!("folder_{format}"), "");
        let _ = import(&sandbox, format, &target).failed(1, "the rights of a superuser");
        sandbox.ok(&[
            "import",
            "--input",
            format,
            "--into",
            &target,
            "--trust-snapshot",
        ]);
        assert_same(&source, &target);
    }
}

#[test]
fn sqlite_comes_back_and_doubtful_types_are_named() {
    let sandbox = shop();
    sandbox.sqlite(
        "shop.db",
        "CREATE TABLE mixed (t TEXT, r REAL, b BLOB, untyped);
         INSERT INTO mixed VALUES ('007', 1, X'00FF', 7), ('1', 9e999, X'', '007'), ('', NULL, NULL, 1.0), (char(10), 0.1, NULL, NULL)",
    );
    sandbox.ok(&["export", "sqlite:shop.db"]);
    for format in FORMATS {
        sandbox.ok(&["import", "latest", "--into", format, "--format", format]);
        let ran = import(&sandbox, format, &format!("sqlite:{format}.db")).succeeded();
        assert_eq!(
            ran.stderr.contains("values in mixed.untyped;"),
            format == "csv",
            "{}",
            ran.stderr
        );
        assert_eq!(
            dump(&sandbox, &format!("{format}.db")),
            dump(&sandbox, "shop.db")
        );
    }
}

#[test]
fn refuses_incomplete_and_foreign_folders() {
    let sandbox = shop();
    sandbox.ok(&["export", "sqlite:shop.db"]);
    sandbox.ok(&["import", "latest", "--into", "out", "--format", "csv"]);
    for (file, old, new, code, problem) in [
        (
            "orders.csv",
            "11,2,20,pears\n",
            "",
            3,
            "has 2 rows instead of 3",
        ),
        (
            "orders.csv",
            "20,pears",
            "20",
            1,
            "orders.csv: line 3: the row has 3 values",
        ),
        (
            "orders.csv",
            "crème\n",
            "cr",
            1,
            "line 4: the file ends within a row",
        ),
        (
            "orders.csv",
            "total",
            "sum",
            1,
            "line 1: the names of the columns",
        ),
        (
            "schema.sql",
            "by_tenant",
            "shorter",
            1,
            "schema.sql no longer has the size",
        ),
        (
            "datapackage.json",
            "\"souverain\"",
            "\"other\"",
            1,
            "another program wrote it",
        ),
    ] {
        let (file, text) = (format!("out/{file}"), sandbox.read(&format!("out/{file}")));
        sandbox.write(&file, text.replace(old, new));
        let _ = import(&sandbox, "out", "sqlite:new.db").failed(code, problem);
        sandbox.write(&file, text);
    }
    assert!(!sandbox.path("new.db").exists());
    sandbox.write(
        "out/tenants.csv",
        sandbox.read("out/tenants.csv") + "3,third\n",
    );
    run(
        &sandbox,
        "import --input out --into sqlite:new.db --accept-edits",
    )
    .succeeded();
    assert_eq!(
        sandbox
            .sqlite("new.db", "SELECT count(*) FROM tenants")
            .trim_end(),
        "3"
    );
    run(&sandbox, "import latest --into typed --format parquet").succeeded();
    let _ = import(&sandbox, "typed", "sqlite:other.db").failed(1, "and not CSV or JSON");
    fs::remove_file(sandbox.path("out/datapackage.json")).expect("removes");
    let _ = import(&sandbox, "out", "sqlite:other.db").failed(1, "it has no datapackage.json");
}
