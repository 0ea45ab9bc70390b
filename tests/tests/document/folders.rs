//! A folder of plain files goes back into a database.

use std::fs;

use souverain_tests::{duckdb, program::Sandbox};

use super::{SHOP, database, dump, import, run, shop};
use crate::postgres::same::assert_same;

const FORMATS: [&str; 4] = ["csv", "jsonl", "json", "parquet"];

#[test]
fn postgres_comes_back_from_each_format() {
    let sql = r#"CREATE TABLE "a/b" (id serial, "c,""d" text, e bytea, f boolean, g timestamptz, h jsonb NOT NULL, i float8, j int[],
            k int GENERATED ALWAYS AS (id * 2) STORED);
        INSERT INTO "a/b" VALUES (DEFAULT, E'x\r\n\\.', '\x00ff', true, '2024-02-29 03:04:05.6+01', '{"$a": [1.50]}', 'NaN', '{1,NULL}'),
            (DEFAULT, '', '', false, 'infinity', 'null', 1e100, NULL), (DEFAULT, NULL, NULL, NULL, NULL, '"a"', NULL, '{}');
        CREATE TABLE single AS VALUES (NULL), (''), ('\.');
        CREATE TABLE typed (a int2, b int8, c numeric, d numeric(38, 10), e numeric(12, 2), f float4, g date, h time, i timestamp,
            j timestamptz, k uuid, l json);
        INSERT INTO typed VALUES (-1, -9223372036854775808, 1.50, -1234567890123456789012345678.0123456789, -0.01, 3.4e38, '0001-01-01',
            '23:59:59.999999', '1969-12-31 23:59:59.5', '9999-12-31 23:59:59+00', gen_random_uuid(), 'null'),
            (NULL, NULL, 100, 0, 7, '-0', NULL, '00:00', NULL, NULL, NULL, NULL), (0, 1, 0.000001, NULL, NULL, 0.1, '2024-02-29', NULL,
            '2024-02-29', '1800-01-01 00:00+05', NULL, '{"a":  1, "a": 12345678901234567890123}');
        CREATE TABLE no_columns AS SELECT;
        SELECT lo_from_bytea(7, 'large');"#;
    let (sandbox, source) = (Sandbox::new(), database("folder", &format!("{SHOP}{sql}")));
    sandbox.ok(&["export", &source]);
    for format in FORMATS {
        sandbox.ok(&["import", "latest", "--into", format, "--format", format]);
        let target = database(&format!("folder_{format}"), "");
        import(&sandbox, format, &target).succeeded();
        assert_same(&source, &target);
    }
}

#[test]
fn trusts_only_the_sql_that_this_home_exported() {
    let (sandbox, source) = (Sandbox::new(), database("own_sql", SHOP));
    let target = database("own_sql_target", "");
    sandbox.ok(&["export", &source]);
    run(&sandbox, "import latest --into restored").succeeded();
    run(
        &sandbox,
        &format!("export {source} --format csv --output exported"),
    )
    .succeeded();
    for folder in ["restored", "exported"] {
        let command = format!("import --input {folder} --into {target} --dry-run");
        run(&sandbox, &command).succeeded();
        let path = sandbox.path(folder).display().to_string();
        let _ = import(&Sandbox::new(), &path, &target).failed(1, "the rights of a superuser");
        for file in ["schema.sql", "datapackage.json"] {
            let file = format!("{folder}/{file}");
            let text = sandbox.read(&file);
            sandbox.write(&file, text.replace("numeric(8,2)", "numeric(9,2)"));
            let ran = run(&sandbox, &format!("{command} --accept-edits"));
            let _ = ran.failed(1, "the rights of a superuser");
            sandbox.write(&file, text);
        }
    }
}

#[test]
fn sqlite_comes_back_with_the_type_and_spelling_of_each_value() {
    let sandbox = shop();
    sandbox.sqlite(
        "shop.db",
        "CREATE TABLE mixed (t TEXT, r REAL, b BLOB, untyped);
         INSERT INTO mixed VALUES ('007', 1, X'00FF', 7), ('1', 9e999, X'', '007'), ('', NULL, NULL, 1.0), (char(10), 0.1, NULL, NULL),
            ('\\x00', 1e300, CAST(X'E9' AS TEXT), '7'), (CAST(X'E9' AS TEXT), NULL, NULL, 'Infinity'), (X'01', NULL, NULL, -9e999);
         CREATE TABLE spelt (n, d DECIMAL(10, 2), ok BOOLEAN, j JSON, at DATETIME, utc DATETIME, clock TIME, day DATE);
         INSERT INTO spelt VALUES (1, 2, 1, '[1]', '2020-01-01 10:00:00', '2020-01-01T10:00:00.120Z', '10:00:00.50', '1969-12-31'),
            (1.0, 2.5, 0, 3, '2020-01-01 10:00:00.500000', '2020-01-01T10:00:00.000Z', '10:00:00', NULL),
            (1e20, NULL, NULL, NULL, '2020-01-01T10:00:00.5', '2020-01-01 10:00:00+00:00', NULL, NULL);
         CREATE TABLE long AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1500)
            SELECT iif(i % 2, '\\x01', X'01') AS cell, printf('%.400c', 'x') AS filler FROM n",
    );
    sandbox.ok(&["export", "sqlite:shop.db"]);
    for format in FORMATS {
        sandbox.ok(&["import", "latest", "--into", format, "--format", format]);
        let ran = import(&sandbox, format, &format!("sqlite:{format}.db")).succeeded();
        assert!(!ran.stderr.contains("Warning"), "{}", ran.stderr);
        assert_eq!(
            dump(&sandbox, &format!("{format}.db")),
            dump(&sandbox, "shop.db")
        );
    }
}

#[test]
fn names_the_columns_whose_types_it_has_to_guess() {
    let sandbox = Sandbox::new();
    sandbox.sqlite(
        "a.db",
        "CREATE TABLE few (texts, mixed); INSERT INTO few VALUES ('1', '1'), ('2', 2);
         CREATE TABLE many AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2049)
            SELECT iif(i % 2, '1', 1) AS cell FROM n",
    );
    run(&sandbox, "export sqlite:a.db --format csv --output out").succeeded();
    let ran = import(&sandbox, "out/datapackage.json", "sqlite:b.db").succeeded();
    ran.assert_stderr_has("values in many.cell;");
    sandbox.write("out/few.csv", "mixed,rowid,texts\n3,1,4");
    let ran = run(
        &sandbox,
        "import --input out --into sqlite:c.db --accept-edits",
    )
    .succeeded();
    ran.assert_stderr_has("values in few.mixed, many.cell;");
    let rows = sandbox.sqlite("c.db", "SELECT quote(texts), quote(mixed) FROM few");
    assert_eq!(rows.trim_end(), "'4'|3");
}

#[test]
fn csv_and_json_sources_come_back_from_each_format() {
    let sandbox = Sandbox::new();
    let csv =
        "code,total,ok,at\n007,12.50,true,2026-01-31 12:00:00\n\"\",3,,2026-01-31T12:00:00.10\n";
    let jsonl = "{\"a\":1,\"b\":{\"x\":12345678901234567890123},\"c\":\"3\",\"d\":true}\n\
                 {\"a\":1.50,\"b\":null,\"c\":3,\"d\":false}\n";
    for (own, text) in [("csv", csv), ("jsonl", jsonl)] {
        sandbox.write(&format!("t.{own}"), text);
        for format in ["csv", "jsonl", "parquet"] {
            let folder = format!("{own}-{format}");
            run(
                &sandbox,
                &format!("export {own}:t.{own} --format {format} --output {folder}"),
            )
            .succeeded();
            run(
                &sandbox,
                &format!("import --input {folder} --into {folder}-back --format {own}"),
            )
            .succeeded();
            assert_eq!(
                sandbox.read(&format!("{folder}-back/t.{own}")),
                text,
                "{folder}"
            );
        }
    }
}

#[test]
fn takes_a_changed_parquet_file_only_as_an_edit() {
    let sandbox = shop();
    let export = "export sqlite:shop.db --format parquet --output out";
    run(&sandbox, export)
        .succeeded()
        .assert_stderr_has("out is not encrypted");
    let _ = run(&sandbox, export).failed(1, "out already exists");
    let file = sandbox.path("out/orders.parquet");
    let sql = "COPY (SELECT note, total * 2 AS total, tenant_id, id FROM 'out/orders.parquet') TO 'doubled.parquet'; SELECT ''";
    let _ = duckdb::texts(&sandbox.path(""), sql);
    let bytes = fs::read(&file).expect("reads");
    fs::write(&file, &bytes[..bytes.len() / 2]).expect("writes");
    let _ = import(&sandbox, "out", "sqlite:new.db").failed(3, "orders.parquet: the file changed");
    let edited = "import --input out --into sqlite:new.db --accept-edits";
    let _ = run(&sandbox, edited).failed(1, "cannot import out/orders.parquet");
    assert!(!sandbox.path("new.db").exists());
    fs::rename(sandbox.path("doubled.parquet"), &file).expect("renames");
    run(&sandbox, edited).succeeded();
    let rows = sandbox.sqlite("new.db", "SELECT * FROM orders");
    assert_eq!(rows.trim_end(), "10|1|3|apples\n11|2|40|pears\n12|1||crème");
}

#[test]
fn takes_a_package_without_one_of_its_tables_only_as_an_edit() {
    let sandbox = shop();
    run(&sandbox, "export sqlite:shop.db --format csv --output out").succeeded();
    let text = sandbox.read("out/datapackage.json");
    let mut package: serde_json::Value = serde_json::from_str(&text).expect("parses");
    let resources = package["resources"].as_array_mut().expect("a list");
    resources.retain(|resource| resource["name"] != "orders");
    sandbox.write("out/datapackage.json", package.to_string());
    let _ =
        import(&sandbox, "out", "sqlite:new.db").failed(3, "datapackage.json: the file changed");
    assert!(!sandbox.path("new.db").exists());
    let edited = "import --input out --into sqlite:new.db --accept-edits";
    let ran = run(&sandbox, edited).succeeded();
    ran.assert_stderr_has("the table \"orders\" was removed");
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
            "orders.csv",
            "pears",
            "bears",
            3,
            "orders.csv: the file changed",
        ),
        (
            "schema.sql",
            "by_tenant",
            "by_client",
            3,
            "schema.sql: the file changed",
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
    fs::remove_file(sandbox.path("out/datapackage.json")).expect("removes");
    let _ = import(&sandbox, "out", "sqlite:other.db").failed(1, "it has no datapackage.json");
}
