//! DuckDB reads from Parquet files the values that the sources have.

use std::fs;

use souverain_tests::{
    duckdb,
    program::{CommandOutput, Sandbox},
};

use crate::postgres::SERVER;

/// Exports a source, and restores it to `out`.
fn restored(sandbox: &Sandbox, source: &str) -> CommandOutput {
    sandbox.ok(&["export", source]);
    let import = ["import", "latest", "--into", "out", "--format", "parquet"];
    sandbox.run(&import).succeeded()
}

/// Returns a line for each column of a file: its name, its type, and its values as text.
fn columns(sandbox: &Sandbox, file: &str) -> String {
    let sql = format!(
        "SET TimeZone = 'UTC';
        WITH cells AS (
            UNPIVOT (SELECT list(coalesce(COLUMNS(*)::VARCHAR, '∅')) FROM '{file}') ON COLUMNS(*)
        ), types AS (SELECT *, row_number() OVER () AS position FROM (DESCRIBE FROM '{file}'))
        SELECT name || ' ' || column_type || ': ' || array_to_string(value, ' | ')
        FROM cells JOIN types ON name = column_name ORDER BY position"
    );
    duckdb::texts(&sandbox.path(""), &sql)
}

#[test]
fn keeps_the_types_and_values_of_postgres() {
    let url = SERVER.create_database("parquet types");
    SERVER.psql(
        &url,
        r#"CREATE TYPE mood AS ENUM ('sad', 'ok');
        CREATE TABLE t (s smallint NOT NULL, i int, b bigint, ok boolean, r real, f float8, small numeric(4, 2),
            middle numeric(18, 9), long numeric(38, 10), free numeric, wide numeric(60, 30), d date, tm time, ts timestamp,
            tz timestamptz, u uuid, j json, bin bytea, "select" text, m mood, a int[], iv interval);
        INSERT INTO t VALUES
            (-32768, -2147483648, -9223372036854775808, false, 'NaN', '-Infinity', -99.99, -999999999.999999999,
                -9999999999999999999999999999.9999999999, 0.00000000000000000001, 1.5, '0001-01-01', '00:00', '0001-01-01',
                '1969-12-31 23:59:59.999999+00', '00000000-0000-0000-0000-000000000000', 'null', '', '', 'sad', '{}', '1 day'),
            (32767, 2147483647, 9223372036854775807, true, 0.1, 5e-324, 0.01, 0.000000001,
                1234567890123456789012345678.9012345678, 123456789012345678, -2, '9999-12-31', '23:59:59.999999',
                '9999-12-31 23:59:59.999999', '2024-02-29 23:30:00.5-05:30', 'f0e1d2c3-b4a5-9687-7869-5a4b3c2d1e0f',
                '{"n": 1.000000000000000000001}', '\x00ff41', E'é\t\\N😀', 'ok', '{1,NULL}', '-1 month');
        INSERT INTO t (s) VALUES (0);
        CREATE TABLE empty (a int, b numeric);"#,
    );
    let sandbox = Sandbox::new();
    let stderr = restored(&sandbox, &url).stderr;
    assert!(!stderr.contains("as text"), "{stderr}");
    assert_eq!(
        columns(&sandbox, "out/public.t.parquet"),
        "s SMALLINT: -32768 | 32767 | 0
i INTEGER: -2147483648 | 2147483647 | ∅
b BIGINT: -9223372036854775808 | 9223372036854775807 | ∅
ok BOOLEAN: false | true | ∅
r FLOAT: nan | 0.1 | ∅
f DOUBLE: -inf | 5e-324 | ∅
small DECIMAL(4,2): -99.99 | 0.01 | ∅
middle DECIMAL(18,9): -999999999.999999999 | 0.000000001 | ∅
long DECIMAL(38,10): -9999999999999999999999999999.9999999999 | 1234567890123456789012345678.9012345678 | ∅
free DECIMAL(38,20): 0.00000000000000000001 | 123456789012345678.00000000000000000000 | ∅
wide DECIMAL(31,30): 1.500000000000000000000000000000 | -2.000000000000000000000000000000 | ∅
d DATE: 0001-01-01 | 9999-12-31 | ∅
tm TIME: 00:00:00 | 23:59:59.999999 | ∅
ts TIMESTAMP: 0001-01-01 00:00:00 | 9999-12-31 23:59:59.999999 | ∅
tz TIMESTAMP WITH TIME ZONE: 1969-12-31 23:59:59.999999+00 | 2024-03-01 05:00:00.5+00 | ∅
u UUID: 00000000-0000-0000-0000-000000000000 | f0e1d2c3-b4a5-9687-7869-5a4b3c2d1e0f | ∅
j JSON: null | {\"n\": 1.000000000000000000001} | ∅
bin BLOB:  | \\x00\\xFFA | ∅
select VARCHAR:  | é\t\\N😀 | ∅
m VARCHAR: sad | ok | ∅
a VARCHAR: {} | {1,NULL} | ∅
iv VARCHAR: 1 day | -1 mons | ∅
"
    );
    let count = "SELECT count(*), count(a), count(b) FROM 'out/public.empty.parquet'";
    assert_eq!(duckdb::query(&sandbox.path(""), count), "(0, 0, 0)\n");
}

#[test]
fn writes_a_column_as_text_if_a_late_value_does_not_fit() {
    let url = SERVER.create_database("parquet misfits");
    SERVER.psql(
        &url,
        "CREATE TABLE t (id int, nan numeric(9, 2), fits numeric(9, 2), d date, bc timestamptz, tm time);
        INSERT INTO t SELECT n, n / 100.0, n / 100.0, '2024-01-01', NULL, NULL FROM generate_series(1, 130000) n;
        INSERT INTO t VALUES (0, 'NaN', 0, 'infinity', '0044-03-15 12:00+00 BC', '24:00');
        CREATE TABLE digits (n numeric, apart numeric);
        INSERT INTO digits VALUES (repeat('9', 100)::numeric, 1e30), (0.10, 1e-30);",
    );
    let sandbox = Sandbox::new();
    let ran = restored(&sandbox, &url);
    ran.assert_stderr_has(r#"columns "nan", "d", "bc", "tm" of public.t are written as text"#);
    ran.assert_stderr_has(r#"columns "n", "apart" of public.digits are written as text"#);
    let read = "SELECT count(*), sum(id), sum(fits), count(*) FILTER (nan = fits::VARCHAR), max(nan), min(d), max(d), max(bc), max(tm)
        FROM 'out/public.t.parquet'";
    assert_eq!(
        duckdb::query(&sandbox.path(""), read),
        "(130001, 8450065000, Decimal('84500650.00'), 130000, 'NaN', '2024-01-01', 'infinity', '0044-03-15 12:00:00+00 BC', '24:00:00')\n"
    );
    let (nines, zeros) = ("9".repeat(100), "0".repeat(29));
    assert_eq!(
        columns(&sandbox, "out/public.digits.parquet"),
        format!("n VARCHAR: {nines} | 0.10\napart VARCHAR: 10{zeros} | 0.{zeros}1\n")
    );

    let dump = sandbox
        .command(&["dump", "latest", "t", "--format", "parquet"])
        .output();
    let dump = dump.expect("starts");
    assert!(dump.status.success() && String::from_utf8_lossy(&dump.stderr).contains("as text"));
    assert!(dump.stdout == fs::read(sandbox.path("out/public.t.parquet")).expect("reads"));
}

#[test]
fn takes_the_types_of_sqlite_from_the_declaration_and_all_values() {
    let sandbox = Sandbox::new();
    sandbox.sqlite(
        "a.db",
        "CREATE TABLE t (id INTEGER PRIMARY KEY, price NUMERIC(10,2), longer DECIMAL(3,1), r REAL, ok BOOLEAN, three BOOLEAN,
            at DATETIME, zoned DATETIME, zero DATE, code TEXT, bin BLOB, plain, mixed, big, invalid TEXT, word REAL, unused);
        INSERT INTO t VALUES
            (1, 0.99, 1234.125, 9e999, 1, 1, '2024-02-29 10:00:00', '2024-02-29 10:00:00+02:00', '0000-00-00', '007',
                x'00ff', 1, 1, 9007199254740993, 'a' || char(0) || 'b', 'Infinity', NULL),
            (2, 3, 1, 0.1, 0, 2, '2024-02-29T10:00:00.25', NULL, '2024-02-29', '12', x'', 2.5, 'one', 0.5,
                CAST(x'ff' AS TEXT), 1.5, NULL);",
    );
    let ran = restored(&sandbox, "sqlite:a.db");
    ran.assert_stderr_has(
        r#"columns "zoned", "zero", "mixed", "invalid", "word" of t are written as text"#,
    );
    assert_eq!(
        columns(&sandbox, "out/t.parquet"),
        "id BIGINT: 1 | 2
price DECIMAL(10,2): 0.99 | 3.00
longer DECIMAL(7,3): 1234.125 | 1.000
r DOUBLE: inf | 0.1
ok BOOLEAN: true | false
three BIGINT: 1 | 2
at TIMESTAMP: 2024-02-29 10:00:00 | 2024-02-29 10:00:00.25
zoned VARCHAR: 2024-02-29 10:00:00+02:00 | ∅
zero VARCHAR: 0000-00-00 | 2024-02-29
code VARCHAR: 007 | 12
bin BLOB: \\x00\\xFF | 
plain DOUBLE: 1.0 | 2.5
mixed VARCHAR: 1 | one
big DECIMAL(17,1): 9007199254740993.0 | 0.5
invalid VARCHAR: a\0b | \\xff
word VARCHAR: Infinity | 1.5
unused VARCHAR: ∅ | ∅
"
    );
}

#[test]
fn takes_the_types_of_csv_and_json_from_all_values() {
    let sandbox = Sandbox::new();
    sandbox.write(
        "a.csv",
        "id,code,amount,day,flag,part\n1,12,1.5,2024-02-29,true,12E3\n2,007,-10.25,1999-12-31,false,1\n",
    );
    sandbox.write(
        "b.jsonl",
        r#"{"n":1,"long":0.12345678901234567890123,"f":1e300,"any":"1","text":"2024-02-29","huge":1e400}
{"n":2,"long":1,"f":0.30000000000000004,"any":[1],"huge":1}
"#,
    );
    sandbox.ok(&["export", "csv:a.csv", "jsonl:b.jsonl"]);
    sandbox.ok(&["import", "latest", "--into", "out", "--format", "parquet"]);
    assert_eq!(
        columns(&sandbox, "out/a/a.parquet"),
        "id BIGINT: 1 | 2
code VARCHAR: 12 | 007
amount DECIMAL(4,2): 1.50 | -10.25
day DATE: 2024-02-29 | 1999-12-31
flag BOOLEAN: true | false
part VARCHAR: 12E3 | 1
"
    );
    assert_eq!(
        columns(&sandbox, "out/b/b.parquet"),
        r#"n BIGINT: 1 | 2
long DECIMAL(24,23): 0.12345678901234567890123 | 1.00000000000000000000000
f DOUBLE: 1e+300 | 0.30000000000000004
any JSON: "1" | [1]
text VARCHAR: 2024-02-29 | ∅
huge JSON: 1e400 | 1
"#
    );
}
