//! An existing table gets each value as it is, or the import names its column.

use souverain_tests::program::{CommandOutput, Sandbox};

use super::{Database, Engine};

/// Type in the source, its constant, type in the target, and the value there.
type Case = [&'static str; 4];

/// Stands for a value that the server would change without a warning.
const REFUSED: &str = "refused";

const OF_ALL: &[Case] = &[
    ["text", "'01000'", "int", REFUSED],
    ["text", "'1e3'", "int", REFUSED],
    ["text", "'+33'", "decimal(5,0)", REFUSED],
    ["text", "' 7'", "double", REFUSED],
    ["text", "'1'", "bit(8)", REFUSED],
    ["text", "'ab '", "char(5)", REFUSED],
    ["text", "'ab'", "binary(3)", REFUSED],
    ["text", "'YES'", "enum('yes')", REFUSED],
    ["text", "'2'", "enum('a','b')", REFUSED],
    ["text", "'a,a'", "set('a','b')", REFUSED],
    ["text", "'01/02/03'", "date", REFUSED],
    ["time", "'10:11:12'", "datetime", REFUSED],
    ["int", "1", "enum('a','b')", REFUSED],
    ["int", "3", "set('a','b')", REFUSED],
    ["int", "24", "year", REFUSED],
    ["int", "100", "time", REFUSED],
    ["int", "16777217", "float(12,2)", REFUSED],
    ["int", "NULL", "int AUTO_INCREMENT PRIMARY KEY", REFUSED],
    ["int", "0", "int AUTO_INCREMENT PRIMARY KEY", "0"],
    ["int", "0", "enum('0','1')", "0"],
    ["boolean", "true", "enum('0','1')", "1"],
    ["int", "3", "set('1','2','3')", "3"],
    ["text", "'b,a'", "set('a','b')", "a,b"],
    ["int", "200102", "date", REFUSED],
    ["int", "20200102", "date", "2020-01-02"],
    [
        "bigint",
        "20200102030405",
        "datetime",
        "2020-01-02 03:04:05",
    ],
    ["text", "'2020/1/2 3:04'", "datetime", "2020-01-02 03:04:00"],
    ["int", "101112", "time", "10:11:12"],
    ["text", "'-9:30'", "time", "-09:30:00"],
    ["text", "'-.5'", "decimal(2,1)", "-0.5"],
    ["text", "'1e-05'", "decimal(6,5)", "0.00001"],
    ["char(5)", "'12'", "int", "12"],
    ["int", "2024", "year", "2024"],
    ["int", "-7", "varchar(5)", "-7"],
    ["int", "NULL", "text", "NULL"],
    ["text", "'1000'", "int", "1000"],
    ["text", "'01000'", "int(5) zerofill", "01000"],
    ["text", "'1.5'", "decimal(5,2)", "1.50"],
    ["text", "'é'' '", "varchar(5) CHARACTER SET latin2", "é' "],
    ["text", "'é'", "blob", "é"],
    ["char(5)", "'ab'", "char(5)", "ab"],
    [
        "text",
        "'2020-01-02T03:04:05'",
        "datetime",
        "2020-01-02 03:04:05",
    ],
    [
        "date",
        "'2020-01-02'",
        "datetime(1)",
        "2020-01-02 00:00:00.0",
    ],
    ["time", "'10:11:10'", "time(2)", "10:11:10.00"],
    ["decimal(5,2)", "1.14", "double(6,2)", "1.14"],
    ["double precision", "0.1", "float", "0.1"],
    ["double precision", "1e-5", "decimal(6,5)", "0.00001"],
    [
        "json",
        r#"'{"a": [1.5, "x", null]}'"#,
        "json",
        r#"{"a": [1.5, "x", null]}"#,
    ],
];
/// MariaDB keeps JSON as text.
const INTO_MYSQL: &[Case] = &[
    ["text", "'[0.10000000000000001]'", "json", "[0.1]"],
    ["text", "'[0.100000000000000001]'", "json", REFUSED],
    ["json", "'[123456789012345678901]'", "json", REFUSED],
    ["json", r#"'{"a": 1, "a": 2}'"#, "json", REFUSED],
    [
        "json",
        r#"' {"b":1.50,"a":{}}'"#,
        "json",
        r#"{"a": {}, "b": 1.5}"#,
    ],
];
const FROM_MYSQL: &[Case] = &[
    ["blob", "'1'", "tinyint", REFUSED],
    ["blob", "X'E9'", "text CHARACTER SET latin1", REFUSED],
    ["text COLLATE utf8mb4_bin", "'a '", "char(2)", REFUSED],
    ["enum('1','0')", "'1'", "enum('0','1')", "1"],
    ["set('a','b')", "'a,b'", "set('b','a')", "b,a"],
    ["binary(1)", "'A'", "bit(8)", "A"],
    ["time", "'-100:00:00'", "time(1)", "-100:00:00.0"],
];
const INTO_MARIADB: &[Case] = &[
    ["text", "'0:0::1'", "inet6", "::1"],
    [
        "text",
        "'A1B2C3D400004000800000000000ABCD'",
        "uuid",
        "a1b2c3d4-0000-4000-8000-00000000abcd",
    ],
];

#[test]
fn mysql_keeps_each_value_or_names_its_column() {
    let sandbox = Sandbox::new();
    for (from, to, cases) in [
        (
            Engine::Postgres,
            Engine::Mysql,
            [OF_ALL, INTO_MYSQL].concat(),
        ),
        (
            Engine::Sqlite,
            Engine::Mariadb,
            [OF_ALL, INTO_MARIADB].concat(),
        ),
        (
            Engine::Mariadb,
            Engine::Mysql,
            [OF_ALL, INTO_MYSQL, FROM_MYSQL].concat(),
        ),
    ] {
        let (refused, kept): (Vec<Case>, Vec<Case>) =
            cases.iter().partition(|case| case[3] == REFUSED);
        let (target, output) = merge_cases(&sandbox, [from, to], &refused);
        let output = output.failed(1, "would lose something");
        for (at, case) in refused.iter().enumerate() {
            assert!(
                output.stderr.contains(&format!("t.c{at}: ")),
                "{case:?}: {}",
                output.stderr
            );
        }
        assert_eq!(target.query("SELECT count(*) FROM t"), "0");

        let (target, output) = merge_cases(&sandbox, [from, to], &kept);
        output.exited(0, "in the spelling of the server");
        let values = Vec::from_iter(kept.iter().map(|case| case[3]));
        assert_eq!(target.query("SELECT * FROM t"), values.join("|"));
    }
}

#[test]
fn numbers_of_plain_files_are_labels_and_keep_their_digits() {
    let sandbox = Sandbox::new();
    sandbox.write("t.csv", "size,code\n3,3.10\n1,3.1\n");
    sandbox.write(
        "t.jsonl",
        "{\"size\":3,\"code\":3.10}\n{\"size\":1,\"code\":3.1}\n",
    );
    for (file, engine) in ["csv:t.csv", "jsonl:t.jsonl"]
        .into_iter()
        .zip(Engine::MYSQL)
    {
        let target = engine.create(
            &sandbox,
            "CREATE TABLE t (Size enum('3','2','1'), code text)",
        );
        merge(&sandbox, file, &target).succeeded();
        assert_eq!(target.query("SELECT * FROM t"), "3|3.10\n1|3.1");
    }
}

#[test]
fn labels_that_the_collation_confuses_stay_apart() {
    const TABLE: &str =
        "SET sql_mode=''; CREATE TABLE t (a enum('😀','😡') COLLATE utf8mb4_general_ci);";
    let sandbox = Sandbox::new();
    let source =
        Engine::Mariadb.create(&sandbox, &format!("{TABLE} INSERT INTO t VALUES (2), (1)"));
    let target = Engine::Mysql.create(&sandbox, TABLE);
    merge(&sandbox, &source.url, &target).succeeded();
    assert_eq!(target.query("SELECT a FROM t"), "😡\n😀");
}

#[test]
fn mysql_names_columns_that_get_their_values_from_the_target() {
    let sandbox = Sandbox::new();
    for engine in Engine::MYSQL {
        let source = engine.create(
            &sandbox,
            "CREATE TABLE t (a int, b int AS (a)); INSERT INTO t (a) VALUES (1)",
        );
        let target = engine.create(&sandbox, "CREATE TABLE t (a int, b int); CREATE TRIGGER up BEFORE INSERT ON t FOR EACH ROW SET NEW.a = 2");
        merge(&sandbox, &source.url, &target)
            .exited(0, "t.a differ from the snapshot; the trigger up")
            .assert_stderr_has("t.b gets its default");
        assert_eq!(target.query("SELECT * FROM t"), "2|NULL");
    }
}

#[test]
fn only_a_trigger_that_sets_a_column_excuses_its_change() {
    let sandbox = Sandbox::new();
    let source = Engine::Sqlite.create(&sandbox, "CREATE TABLE t (a text, b text, c text, d text, e text); INSERT INTO t VALUES ('01', '01', '01', '1', '1')");
    for engine in Engine::MYSQL {
        let target = engine.create(
            &sandbox,
            "CREATE TABLE t (a int, b int, c int, d int, e int); CREATE PROCEDURE p(x int, OUT y int) SET y = 2;
             CREATE TRIGGER one BEFORE INSERT ON t FOR EACH ROW SET @x = 'it''s', @y = if(1, NEW.a = 1, 0), NEW.d = NEW.a + 1;
             CREATE TRIGGER two BEFORE INSERT ON t FOR EACH ROW CALL p(NEW.b, NEW.e);
             CREATE TRIGGER three AFTER INSERT ON t FOR EACH ROW SET @x = NEW.c",
        );
        let output = merge(&sandbox, &source.url, &target).failed(1, "would lose something");
        let named =
            ["t.a: ", "t.b: ", "t.c: ", "t.d: ", "t.e: "].map(|name| output.stderr.contains(name));
        assert_eq!(named, [true, true, true, false, false]);
    }
}

#[test]
fn postgres_refuses_a_narrower_type_of_the_same_name() {
    let sandbox = Sandbox::new();
    let schema = |[price, code, bound]: [&str; 3]| {
        format!(
            "CREATE DOMAIN price AS {price} NOT NULL CHECK (VALUE > 0); CREATE TYPE \"Item\" AS (cost price, code {code});
             CREATE TYPE span AS RANGE (subtype = {bound}); CREATE TABLE t (items \"Item\"[], during span);"
        )
    };
    let rows = "INSERT INTO t VALUES ('{\"(1.25,01)\"}', '[2020-01-01 10:00,)')";
    let source = Engine::Postgres.create(
        &sandbox,
        &(schema(["numeric(5,2)", "varchar(2)", "timestamp"]) + rows),
    );
    for (types, column) in [
        (["numeric(5,1)", "varchar(2)", "timestamp"], "t.items"),
        (["numeric(5,2)", "int", "timestamp"], "t.items"),
        (["numeric(5,2)", "varchar(2)", "date"], "t.during"),
    ] {
        let target = Engine::Postgres.create(&sandbox, &schema(types));
        merge(&sandbox, &source.url, &target).failed(1, column);
        assert_eq!(target.query("TABLE t"), "");
    }
    let wider = Engine::Postgres.create(&sandbox, &schema(["numeric(10,2)", "text", "timestamp"]));
    merge(&sandbox, &source.url, &wider).succeeded();
    assert_eq!(wider.query("TABLE t"), source.query("TABLE t"));
}

#[test]
fn sqlite_takes_values_of_any_type_only_in_a_strict_table() {
    let sandbox = Sandbox::new();
    let [source, loose, strict] = ["STRICT; INSERT INTO t VALUES ('01000')", "", "STRICT"]
        .map(|rest| Engine::Sqlite.create(&sandbox, &format!("CREATE TABLE t (zip ANY) {rest}")));
    merge(&sandbox, &source.url, &loose).failed(1, "t.zip");
    merge(&sandbox, &source.url, &strict).succeeded();
    assert_eq!(strict.query("SELECT zip FROM t"), "01000");
}

/// Merges one row, with a column for each case.
fn merge_cases(
    sandbox: &Sandbox,
    [from, to]: [Engine; 2],
    cases: &[Case],
) -> (Database, CommandOutput) {
    let table = |part: usize| {
        let columns = cases
            .iter()
            .enumerate()
            .map(|(at, case)| format!("c{at} {}", case[part]));
        format!("CREATE TABLE t ({})", Vec::from_iter(columns).join(","))
    };
    let values = Vec::from_iter(cases.iter().map(|case| case[1])).join(",");
    let source = from.create(
        sandbox,
        &format!("{}; INSERT INTO t VALUES ({values})", table(0)),
    );
    let target = to.create(sandbox, &table(2));
    let output = merge(sandbox, &source.url, &target);
    (target, output)
}

fn merge(sandbox: &Sandbox, source: &str, target: &Database) -> CommandOutput {
    let [source, target] = [source, &target.url].map(|url| {
        let scheme = if url.starts_with('/') { "sqlite:" } else { "" };
        [scheme, url].concat()
    });
    sandbox.ok(&["export", &source]);
    sandbox.run(&["import", "latest", "--into", &target, "--merge"])
}
