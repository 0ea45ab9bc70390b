//! Tables of expected cells for each direction.
//!
//! A line has the type and the values of a column, an arrow, and its type and its cells in the target, with its loss if it has one.

use souverain_tests::program::Sandbox;

use super::{Loss, SERVER, convert, psql, sqlite};

const POSTGRES_TO_SQLITE: &str = r#"
boolean: true | false | NULL => BOOLEAN: 1 | 0 | NULL
bigint: -9223372036854775808 | 9223372036854775807 => INTEGER: -9223372036854775808 | 9223372036854775807
numeric(10,2): 19.90 | -5 => DECIMAL(10,2): real 19.9 | -5
numeric: 1e300 | 1e-300 | 9007199254740993 => DECIMAL: real 1.0e+300 | real 1.0e-300 | 9007199254740993
numeric: 9223372036854775809 | 1 => DECIMAL TEXT: '9223372036854775809' | '1'
numeric(40,30): 0.100000000000000000000000000001 => DECIMAL TEXT(40,30): '0.100000000000000000000000000001'
numeric: 'Infinity' | '-Infinity' => DECIMAL: real Inf | real -Inf
numeric: 'NaN' | 1 => DECIMAL: 'NaN' | 1 loses not-a-number
float8: 'Infinity' | '-Infinity' | 1e308 => REAL: real Inf | real -Inf | real 1.0e+308
real: 'NaN' | 0.5 => REAL: 'NaN' | real 0.5 loses not-a-number
text: '' | '007' | 'NULL' | '\N' | 'é😀' => TEXT: '' | '007' | 'NULL' | '\N' | 'é😀'
text: '''); DROP TABLE c0; --' | E'a\n.quit\n' => TEXT: '''); DROP TABLE c0; --' | 'a↵.quit↵'
char(3): 'a' => VARCHAR(3): 'a  '
bytea: '' | '\x00ff27' => BLOB: X'' | X'00FF27'
date: 'infinity' | '-infinity' | '0044-03-15 BC' | '12345-01-01' => DATE: 'infinity' | '-infinity' | '0044-03-15 BC' | '12345-01-01'
time: '24:00' | '00:00:00.5' => TIME: '24:00:00' | '00:00:00.500000'
timetz: '10:00+05:30' => TEXT: '10:00:00+05:30'
timestamp: 'infinity' | '2024-02-29 23:59:59.000001' => DATETIME: 'infinity' | '2024-02-29 23:59:59.000001'
timestamptz: '2024-02-29 23:30-05:30' | '-infinity' => TIMESTAMPTZ: '2024-03-01 05:00:00+00:00' | '-infinity'
timestamptz: '1900-01-01 00:00 Europe/Paris' => TIMESTAMPTZ: '1899-12-31 23:50:39+00:00'
interval: '-1 month 2 seconds' => TEXT: '-1 mons +00:00:02'
uuid: '00000000-0000-0000-0000-0000000001E5' => UUID: '00000000-0000-0000-0000-0000000001e5'
json: '{"a": 1, "a": 1e400}' | '1.10' | '"\u0000"' | 'null' => JSON TEXT: '{"a": 1, "a": 1e400}' | '1.10' | '"\u0000"' | 'null'
jsonb: '[123456789012345678901234567890.10]' => JSON TEXT: '[123456789012345678901234567890.10]'
int[]: '{{1,NULL},{3,4}}' | '{}' | '[0:1]={1,2}' => JSON TEXT: '[[1,null],[3,4]]' | '[]' | '"[0:1]={1,2}"'
numeric[]: '{NaN,1.000000000000000000001}' => JSON TEXT: '["NaN",1.000000000000000000001]'
text[]: '{"",NULL,"NULL","a,\"}",1}' => JSON TEXT: '["",null,"NULL","a,\"}","1"]'
mood: 'it''s' | '1' => TEXT: 'it''s' | '1'
inet: '::1' => TEXT: '::1'
bit(3): '001' => TEXT: '001'
"#;

const SQLITE_TO_POSTGRES: &str = r#"
BOOLEAN: 1 | 0 | NULL => boolean: true | false | NULL
BOOLEAN: 1 | 2 => bigint: 1 | 2
INTEGER: -9223372036854775808 | 9223372036854775807 => bigint: -9223372036854775808 | 9223372036854775807
SMALLINT: 32767 | 32768 => bigint: 32767 | 32768
INTEGER: 1 | 1.5 => numeric: 1 | 1.5
INTEGER: 1 | 'n/a' => text: 1 | n/a loses mixed-types
DECIMAL(10,2): 19.9 | 5 => numeric(10,2): 19.90 | 5.00
DECIMAL(10,2): 0.1 + 0.2 | 1e21 => numeric: 0.30000000000000004 | 1000000000000000000000
DECIMAL TEXT: '0.100000000000000000000000000001' => numeric: 0.100000000000000000000000000001
REAL: 9e999 | -9e999 | 1e-300 => double precision: Infinity | -Infinity | 1e-300
: 9007199254740993 | 0.5 => numeric: 9007199254740993 | 0.5
: 9007199254740993 | CAST(1856235016654797056 AS REAL) => numeric: 9007199254740993 | 1856235016654797056
: '007' | '8' => text: 007 | 8
: 1 | 1 | '1' | x'00ff' => text: 1 | 1 | 1 | \x00ff loses mixed-types
: NULL => text: NULL
TEXT: '' | '\N' | '\.' | 'a' || char(10) || '\.' || char(10) => text:  | \N | \. | a↵\.↵
TEXT: '''); DROP TABLE c0; --' | 'é😀' => text: '); DROP TABLE c0; -- | é😀
TEXT: 'a' || char(0) || 'b' => text: a�b loses nul-character
TEXT: CAST(x'61ff' AS TEXT) | CAST(x'c3' AS TEXT) => text: a� | � loses malformed-text
VARCHAR(2): 'éé' => character varying(2): éé
VARCHAR(2): 'ab  ' => text: ab  |
BLOB: x'' | x'00ff5c' => bytea: \x | \x00ff5c
BLOB: x'00' | 'a' => bytea: \x00 | \x61 loses mixed-types
DATE: '0001-01-01' | 'infinity' => date: 0001-01-01 | infinity
DATE: '0000-00-00' | '2024-02-29' => text: 0000-00-00 | 2024-02-29
DATE: '2023-02-29' => text: 2023-02-29
DATE: '2024-02-29 10:00:00' => timestamp without time zone: 2024-02-29 10:00:00
DATETIME: '0000-00-00 00:00:00' => text: 0000-00-00 00:00:00
DATETIME: '2024-02-29T10:00:00.25' => timestamp without time zone: 2024-02-29 10:00:00.25
DATETIME: '2024-02-29 10:00:00.123456789' => text: 2024-02-29 10:00:00.123456789
DATETIME: '2016-12-31 23:59:60' => text: 2016-12-31 23:59:60
DATETIME: '2024-02-29 23:30:00-05:30' | '2024-01-01T00:00:00Z' => timestamp with time zone: 2024-03-01 05:00:00+00 | 2024-01-01 00:00:00+00
DATETIME: '2024-02-29 10:00:00+02:00' | '2024-02-29 10:00:00' => text: 2024-02-29 10:00:00+02:00 | 2024-02-29 10:00:00
DATETIME: 1700000000 => bigint: 1700000000
TIME: '25:00:00' => text: 25:00:00
JSON: '{"a": 123456789012345678901234567890.10, "a": 1e400}' => json: {"a": 123456789012345678901234567890.10, "a": 1e400}
JSON: '"\u0000"' | '"\ud800"' => json: "\u0000" | "\ud800"
JSON: '{' => text: {
POINT: NULL => text: NULL
UUID: 'not one' => text: not one
"#;

/// The cells of a column of CSV, and then of JSON, in PostgreSQL and in SQLite.
const CSV_TO_BOTH: &str = r#"
: 1 | -2 => bigint: 1 | -2 => INTEGER: 1 | -2
: 007 | 8 => text: 007 | 8 => TEXT: '007' | '8'
: +33 | 1e5 => text: +33 | 1e5 => TEXT: '+33' | '1e5'
: 9223372036854775809 | 1 => numeric: 9223372036854775809 | 1 => DECIMAL TEXT: '9223372036854775809' | '1'
: 12.50 | 0.001 => numeric: 12.50 | 0.001 => DECIMAL: real 12.5 | real 0.001
: NaN | 1 => text: NaN | 1 => TEXT: 'NaN' | '1'
: true | false => boolean: true | false => BOOLEAN: 1 | 0
: TRUE | False => boolean: true | false => BOOLEAN: 1 | 0
: t | f => text: t | f => TEXT: 't' | 'f'
: 0000-00-00 | 2024-02-29 => text: 0000-00-00 | 2024-02-29 => TEXT: '0000-00-00' | '2024-02-29'
: 2024-02-29T23:30:00-05:30 |  => timestamp with time zone: 2024-03-01 05:00:00+00 | NULL => TIMESTAMPTZ: '2024-03-01 05:00:00+00:00' | NULL
: \N | "a,'""" => text: \N | a,'" => TEXT: '\N' | 'a,''"'
"#;

const JSON_TO_BOTH: &str = r#"
: 1 | null => bigint: 1 | NULL => INTEGER: 1 | NULL
: "1" | "007" => text: 1 | 007 => TEXT: '1' | '007'
: 1.000000000000000000001 | 2 => numeric: 1.000000000000000000001 | 2 => DECIMAL TEXT: '1.000000000000000000001' | '2'
: true | false => boolean: true | false => BOOLEAN: 1 | 0
: 1 | "1" => json: 1 | "1" => JSON TEXT: '1' | '"1"'
: [1e400] | {"a":1.10} => json: [1e400] | {"a":1.10} => JSON TEXT: '[1e400]' | '{"a":1.10}'
: "\u00e9\n" | "" => text: é↵ | | => TEXT: 'é↵' | ''
"#;

struct Case {
    declared: &'static str,
    values: Vec<&'static str>,
    /// The column in each target.
    expected: Vec<&'static str>,
}

/// Parses a table. A bar at the end of a column only protects the spaces before it.
fn cases(table: &'static str) -> Vec<Case> {
    let case = |line: &'static str| {
        let mut parts = line.split(" => ");
        let source = parts.next().and_then(|source| source.split_once(": "));
        let (declared, values) = source.expect("a type and values");
        Case {
            declared,
            values: values.split(" | ").collect(),
            expected: parts.map(|part| part.trim_end_matches('|')).collect(),
        }
    };
    table.trim().lines().map(case).collect()
}

/// Returns SQL that creates the table `cN` for each case.
fn script(cases: &[Case]) -> String {
    let mut sql = String::new();
    for (number, case) in cases.iter().enumerate() {
        sql += &format!(
            "CREATE TABLE c{number} (id int PRIMARY KEY, v {});\n",
            case.declared
        );
        for (id, value) in case.values.iter().enumerate() {
            sql += &format!("INSERT INTO c{number} VALUES ({id}, {value});\n");
        }
    }
    sql
}

fn postgres_column(table: &str, column: &str) -> String {
    format!(
        "SELECT (SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = '{table}'::regclass AND attname = '{column}')
            || ': ' || replace(string_agg(coalesce({column}::text, 'NULL'), ' | ' ORDER BY id), E'\\n', '↵') FROM {table};\n"
    )
}

fn sqlite_column(table: &str, column: &str) -> String {
    format!(
        "SELECT (SELECT type FROM pragma_table_info('{table}') WHERE name = '{column}') || ': ' || replace(group_concat(
            iif(typeof({column}) = 'real', 'real ' || {column}, quote({column})), ' | '), char(10), '↵')
        FROM (SELECT * FROM {table} ORDER BY id);\n"
    )
}

/// Compares the lines of a query with the cases. `name` returns the column of a case, as a loss names it.
#[track_caller]
fn assert_cells(
    cases: &[Case],
    target: usize,
    found: &str,
    losses: &[Loss],
    name: fn(usize) -> String,
) {
    assert_eq!(found.lines().count(), cases.len(), "{found}");
    let mut wrong = String::new();
    for (number, (case, line)) in cases.iter().zip(found.lines()).enumerate() {
        let own = losses.iter().filter(|loss| loss.column == name(number));
        let found = own.fold(line.to_owned(), |line, loss| {
            format!("{line} loses {}", loss.kind)
        });
        if found != case.expected[target] {
            wrong += &format!("expected {}\n   found {found}\n", case.expected[target]);
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn from_postgres_to_sqlite() {
    let (sandbox, cases) = (Sandbox::new(), cases(POSTGRES_TO_SQLITE));
    let source = SERVER.create_database("cells_source");
    psql(
        &source,
        &format!(
            "CREATE TYPE mood AS ENUM ('it''s', '1'); {}",
            script(&cases)
        ),
    );
    let losses = convert(&sandbox, &source, "sqlite:to.db");
    let queries = (0..cases.len()).map(|number| sqlite_column(&format!("c{number}"), "v"));
    let found = sqlite(&sandbox, "to.db", &String::from_iter(queries));
    assert_cells(&cases, 0, &found, &losses, |number| format!("c{number}.v"));
}

#[test]
fn from_sqlite_to_postgres() {
    let (sandbox, cases) = (Sandbox::new(), cases(SQLITE_TO_POSTGRES));
    let target = SERVER.create_database("cells_target");
    sqlite(
        &sandbox,
        "from.db",
        &format!("BEGIN; {} COMMIT;", script(&cases)),
    );
    let losses = convert(&sandbox, "sqlite:from.db", &target);
    let queries = (0..cases.len()).map(|number| postgres_column(&format!("c{number}"), "v"));
    let found = psql(&target, &String::from_iter(queries));
    assert_cells(&cases, 0, &found, &losses, |number| format!("c{number}.v"));
}

/// Converts a file that has the column `vN` for each case to both engines.
fn assert_file(format: &str, content: &str, cases: &[Case]) {
    let sandbox = Sandbox::new();
    sandbox.write(&format!("t.{format}"), content);
    let (source, name) = (format!("{format}:t.{format}"), |number| {
        format!("t.v{number}")
    });
    let queries = |query: fn(&str, &str) -> String| {
        String::from_iter((0..cases.len()).map(|number| query("t", &format!("v{number}"))))
    };
    let target = SERVER.create_database(&format!("cells_{format}"));
    let losses = convert(&sandbox, &source, &target);
    assert_cells(
        cases,
        0,
        &psql(&target, &queries(postgres_column)),
        &losses,
        name,
    );
    let losses = convert(&sandbox, &source, "sqlite:to.db");
    let found = sqlite(&sandbox, "to.db", &queries(sqlite_column));
    assert_cells(cases, 1, &found, &losses, name);
}

#[test]
fn from_csv_to_both_engines() {
    let cases = cases(CSV_TO_BOTH);
    let names = String::from_iter((0..cases.len()).map(|number| format!(",v{number}")));
    let row =
        |id: usize| String::from_iter(cases.iter().map(|case| format!(",{}", case.values[id])));
    assert_file(
        "csv",
        &format!("id{names}\n0{}\n1{}\n", row(0), row(1)),
        &cases,
    );
}

#[test]
fn from_json_to_both_engines() {
    let cases = cases(JSON_TO_BOTH);
    let row = |id: usize| {
        let member = |(number, case): (usize, &Case)| format!(",\"v{number}\":{}", case.values[id]);
        format!(
            "{{\"id\":{id}{}}}",
            String::from_iter(cases.iter().enumerate().map(member))
        )
    };
    assert_file("json", &format!("[{},\n{}]", row(0), row(1)), &cases);
}
