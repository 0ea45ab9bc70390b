//! Plain formats: DuckDB, LibreOffice and PostgreSQL read the same values back.

use std::{fs, path::Path};

use souverain_tests::{duckdb, libreoffice, program::Sandbox};

use crate::postgres::{SERVER, same::assert_same};

const HARD: &str = r#"
    CREATE TABLE "Hard, values" (id int PRIMARY KEY, t text, n numeric, f float8, b bytea, d date, ts timestamptz,
        l timestamp(3), a text[], j jsonb, ok boolean, m numeric(38, 10), double int GENERATED ALWAYS AS (id * 2) STORED);
    INSERT INTO "Hard, values" VALUES
        (1, '', 12345678901234567890123456789012345678, 'NaN', '\x00ff5c', '0044-03-15 BC', '0044-03-15 12:00+00 BC',
            '2024-02-29 23:59:59.999', '{"",NULL,"a,\"b\""}', '{"a": [1.50, null]}', true,
            1234567890123456789012345678.9012345678),
        (2, NULL, -0.00000000000000000001, '-Infinity', '', 'infinity', 'infinity', '-infinity', '[2:3]={x,y}', '1', false, 0.1),
        (3, E'a "b", c\r\n\\N\t\\.\n😀 é', 'NaN', 1e-300, NULL, '9999-12-31', '294276-12-31 23:59:59.999999+00',
            '0001-01-01', '{{1,2},{3,4}}', '"x\ny"', NULL, -1);
    INSERT INTO "Hard, values" (id) VALUES (4);
    CREATE TABLE single (value text);
    INSERT INTO single VALUES (NULL), (''), ('\.'), ('NULL');
    CREATE TABLE child (parent int REFERENCES "Hard, values", at timestamptz DEFAULT now());
    INSERT INTO child VALUES (3, '2024-01-02 03:04:05+00');
    CREATE TABLE "no columns" (); INSERT INTO "no columns" DEFAULT VALUES;
    CREATE INDEX ON child (at);"#;

/// Exports the hard values, and restores them as files in `out` of the sandbox.
fn plain(name: &str, format: &str) -> (String, Sandbox) {
    let url = SERVER.create_database(name);
    SERVER.psql(&url, HARD);
    let sandbox = Sandbox::new();
    let cid = sandbox.ok(&["export", &url]);
    let import = ["import", &cid, "--into", "out", "--format", format];
    let ran = sandbox.run(&import).succeeded();
    ran.assert_stderr_has("are not encrypted");
    (url, sandbox)
}

fn psql(url: &str, directory: &Path, args: &[&str]) -> String {
    let mut command = SERVER.tool("psql");
    command.args(["-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-d", url]);
    let output = command.args(args).current_dir(directory).output();
    let output = output.expect("psql starts");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{args:?}: {errors}");
    String::from_utf8(output.stdout).expect("UTF-8")
}

#[test]
fn psql_restores_the_database_from_csv() {
    let (source, sandbox) = plain("plain csv", "csv");
    let target = SERVER.create_database("plain csv target");
    psql(&target, &sandbox.path("out"), &["-f", "schema.sql"]);
    assert_same(&source, &target);
}

#[test]
fn libreoffice_shows_equal_values_from_a_workbook() {
    let (_, sandbox) = plain("workbook", "xlsx");
    let sheets = libreoffice::sheets(&[sandbox.path("out/workbook.xlsx")]);
    assert_eq!(sheets.len(), 4, "{:?}", sheets.keys());
    assert!(sheets.values().any(|sheet| sheet.contains(r#""double""#)));
    assert_eq!(
        sheets["workbook-public.child"],
        "\"parent\",\"at\"\n3,2024-01-02 03:04:05 UTC\n"
    );
    let hard = &sheets["workbook-public.\"Hard, values\""];
    for cells in [
        r#"1,,"12345678901234567890123456789012345678","NaN","\x00ff5c","0044-03-15 BC","#,
        r#" BC",2024-02-29 23:59:59.999,"#,
        r#",TRUE,"1234567890123456789012345678.9012345678""#,
        r#"2,,-0.00000000000000000001,"-Infinity","\x","infinity","#,
        r#",FALSE,0.1000000000"#,
        r#""NaN",1E-300,,9999-12-31,"294276-12-31T23:59:59.999999+00:00","0001-01-01T00:00:00","#,
    ] {
        assert!(hard.contains(cells), "no {cells} in {hard}");
    }
}

#[test]
fn duckdb_reads_equal_values_from_csv() {
    let (_, sandbox) = plain("plain duckdb", "csv");
    let read = |columns: &str, table: &str, types: &str| {
        let options = format!("allow_quoted_nulls = false, {types}");
        let sql = format!("SELECT {columns} FROM read_csv('public.{table}.csv', {options})");
        duckdb::query(&sandbox.path("out"), &sql)
    };
    let hard = "\"Hard, values\"";
    let types = "types = {n: 'VARCHAR', t: 'VARCHAR', f: 'DOUBLE', b: 'VARCHAR', l: 'VARCHAR', ok: 'BOOLEAN'}";
    assert_eq!(
        read("id, t, n, f, b, l, ok", hard, types),
        r#"(1, '', '12345678901234567890123456789012345678', nan, '\\x00ff5c', '2024-02-29T23:59:59.999', True)
(2, None, '-0.00000000000000000001', -inf, '\\x', '-infinity', False)
(3, 'a "b", c\r\n\\N\t\\.\n😀 é', 'NaN', 1e-300, None, '0001-01-01T00:00:00', None)
(4, None, None, None, None, None, None)
"#
    );
    assert_eq!(
        read(
            "parent, \"at\" = TIMESTAMPTZ '2024-01-02 03:04:05+00'",
            "child",
            "header = true"
        ),
        "(3, True)\n"
    );
}

#[test]
fn postgres_and_duckdb_read_equal_values_from_json() {
    let (source, sandbox) = plain("plain jsonl", "jsonl");
    let out = sandbox.path("out");
    let file = "public.\"Hard, values\".jsonl";
    // These options of COPY read each line as it is.
    let load =
        format!("\\copy lines FROM '{file}' WITH (FORMAT csv, DELIMITER E'\\x01', QUOTE E'\\x02')");
    let compare = "SELECT count(*) FROM \"Hard, values\" t JOIN
        (SELECT (json_populate_record(NULL::\"Hard, values\", line::json)).* FROM lines) r ON r.id = t.id
        WHERE (t.t, t.n, t.f, t.b, t.d, t.ts, t.l, t.a, t.j, t.ok, t.m)::text = (r.t, r.n, r.f, r.b, r.d, r.ts, r.l, r.a, r.j, r.ok, r.m)::text";
    let args = [
        "-c",
        "CREATE TABLE lines (line text)",
        "-c",
        &load,
        "-c",
        compare,
    ];
    assert_eq!(psql(&source, &out, &args), "4\n");

    let columns =
        "{id: 'INTEGER', t: 'VARCHAR', n: 'VARCHAR', f: 'DOUBLE', j: 'JSON', ok: 'BOOLEAN'}";
    let read = format!("SELECT id, t, f, j, ok FROM read_json('{file}', columns = {columns})");
    assert_eq!(
        duckdb::query(&out, &read),
        r#"(1, '', nan, '{"a":[1.5,null]}', True)
(2, None, -inf, '1', False)
(3, 'a "b", c\r\n\\N\t\\.\n😀 é', 1e-300, '"x\\ny"', None)
(4, None, None, None, None)
"#
    );
    let read =
        format!("SELECT m FROM read_json('{file}', columns = {{m: 'DECIMAL(38, 10)'}}) LIMIT 1");
    assert_eq!(
        duckdb::query(&out, &read),
        "(Decimal('1234567890123456789012345678.9012345678'),)\n"
    );
}

#[test]
fn json_files_have_the_same_rows_as_json_lines() {
    let (_, lines) = plain("plain lines", "jsonl");
    let (_, array) = plain("plain array", "json");
    for table in ["single", "child", "\"no columns\"", "\"Hard, values\""] {
        let read = |sandbox: &Sandbox, extension: &str| {
            let path = sandbox.path(&format!("out/public.{table}.{extension}"));
            fs::read_to_string(path).expect("reads")
        };
        let rows = read(&lines, "jsonl");
        let expected = format!("[\n{}\n]\n", rows.trim_end().replace('\n', ",\n"));
        assert_eq!(read(&array, "json"), expected);
    }
}
