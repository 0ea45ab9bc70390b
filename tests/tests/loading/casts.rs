//! `--cast`, and the casts that a dry run proposes.

use souverain_tests::program::{CommandOutput, Sandbox, of_type};
use tables::{
    convert::{CastMemory, ColumnCast},
    values::{TypeKind, Value},
};

use crate::engines::{Database, Engine};

/// A type, a text, and the result: `!` if the text does not fit, and with `~` at the end if it is cut.
const VALUES: &str = r"unix|1717236000|2024-06-01 10:00:00
unix-s|-0.5|1969-12-31 23:59:59.5
unix-s|1717236000000|!
unix-s|1e99|!
unix_ms|1717236000120|2024-06-01 10:00:00.12
unix-µs|0|1970-01-01 00:00:00
unix-ns|1717236000123456000|2024-06-01 10:00:00.123456
unix-ns|-1|1969-12-31 23:59:59.999999~
timestamptz|2024-06-01 12:00:00.123456789 +0200 CEST m=+0.1|2024-06-01 10:00:00.123456~
timestamp|2024-06-01T10:00:00.500000000Z|2024-06-01 10:00:00.5
timestamp|0044-03-15 10:00:00 BC|0044-03-15 10:00:00 BC
timestamp|2024-06-01-05:00|!
timestamp|2024-06-01 10:00 CEST|!
timestamp-mdy|6/1/2024 12:05 AM|2024-06-01 00:05:00
timestamp-dmy|1.6.2024, 1:05:09 pm|2024-06-01 13:05:09
date-dmy|29/02/2024|2024-02-29
date-dmy|29/02/2023|!
date-dmy|01/02/24|!
date-dmy|01/02/2024 10:00|!
date|01/02/2024|!
date|2024/2/1|2024-02-01
date|February 1, 2024|2024-02-01
date|01-Feb-2024|2024-02-01
time|9:05|09:05:00
decimal-comma|-1.234,50|-1234.50
decimal-comma|1 234,5|1234.5
decimal-comma|12.5|!
decimal-comma|0.125|!
decimal-comma|12,50 €|!
decimal-comma(4,1)|1,25|!
decimal-point|1,234,567.5|1234567.5
decimal-point|12,5|!
numeric|-|!
numeric|1e|!
integer| 007 |7
integer|1.5|!
smallint|32768|!
BOOLEAN|Yes|true
bool|2|!
uuid|{A0EEBC999C0B4EF8BB6D6BB9BD380A11}|a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11
bytes|\x00FF|\x00ff
json|{|!
varchar(2)|abc|!";

const LOOSE: &str = "CREATE TABLE users (id blob PRIMARY KEY, active int DEFAULT 1 CHECK (active IN (0, 1)), name blob,
        made int DEFAULT (strftime('%s', 'now')), gone int);
    CREATE UNIQUE INDEX one_name ON users (name) WHERE gone IS NULL;
    CREATE TABLE posts (id integer PRIMARY KEY, author blob REFERENCES users);
    INSERT INTO users VALUES (x'a0eebc999c0b4ef8bb6d6bb9bd380a11', 1, x'c3a9', 1717236000, 1717236000500);
    INSERT INTO posts SELECT 7, id FROM users;";

fn address(database: &Database) -> String {
    match database.engine {
        Engine::Sqlite => format!("sqlite:{}", database.url),
        _ => database.url.clone(),
    }
}

pub(super) fn exported(engine: Engine, sql: &str) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.ok(&["export", &address(&engine.create(&sandbox, sql))]);
    sandbox
}

fn exported_csv(content: &str) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.write("t.csv", content);
    sandbox.ok(&["export", "csv:t.csv"]);
    sandbox
}

/// Runs a command, which has spaces between its arguments, on the latest snapshot.
pub(super) fn run(sandbox: &Sandbox, target: &Database, command: &str) -> CommandOutput {
    let address = address(target);
    sandbox.run(&Vec::from_iter(
        command
            .split_whitespace()
            .chain(["latest", "--into", &address]),
    ))
}

/// Returns the first option of each proposal.
fn proposed(sandbox: &Sandbox, target: &Database) -> String {
    let objects = run(sandbox, target, "import --dry-run --json")
        .succeeded()
        .objects();
    let option = |proposal: &serde_json::Value| {
        format!("--cast {}", proposal["casts"][0].as_str().expect("text"))
    };
    Vec::from_iter(of_type(&objects, "proposed_cast").iter().map(option)).join(" ")
}

#[test]
fn texts_fit_exactly_or_not_at_all() {
    for line in VALUES.lines() {
        let [name, text, expected] =
            <[&str; 3]>::try_from(Vec::from_iter(line.split('|'))).unwrap();
        let cast = ColumnCast {
            cast: name.parse().unwrap(),
            stored: TypeKind::Mixed,
            is_untyped: true,
        };
        assert_eq!(cast.cast.to_string().parse(), Ok(cast.cast.clone()));
        let mut memory = CastMemory::default();
        let result = cast.apply(Value::Text(text), &mut memory);
        let found = result.map_or("!".to_owned(), |value| {
            value.text(&mut Vec::new()).to_owned()
        });
        assert_eq!(
            found + if memory.is_cut { "~" } else { "" },
            expected,
            "{line}"
        );
    }
}

#[test]
fn proposed_casts_keep_keys_references_and_defaults() {
    let sandbox = exported(Engine::Sqlite, LOOSE);
    for engine in [Engine::Postgres, Engine::Mariadb] {
        let target = engine.create(&sandbox, "");
        let options = proposed(&sandbox, &target);
        assert_eq!(
            options,
            "--cast users.id=uuid --cast users.active=boolean --cast users.name=text --cast users.made=unix-s --cast users.gone=unix-ms"
        );
        let output = run(&sandbox, &target, &format!("migrate {options}"))
            .exited(0, "posts.author is read as uuid");
        assert!(
            engine != Engine::Postgres || !output.stderr.contains("not converted"),
            "{output:#?}"
        );
        let joined = "SELECT author, name, extract(year FROM made) FROM posts JOIN users u ON u.id = author WHERE active AND gone > made";
        assert_eq!(
            target.query(joined),
            "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11|é|2024"
        );
        target.execute("INSERT INTO users (id) VALUES ('00000000-0000-0000-0000-000000000001')");
        assert_eq!(
            target.query("SELECT count(*) FROM users WHERE active AND made > '2025-01-01'"),
            "1"
        );
    }
}

#[test]
fn no_cast_is_ignored_or_forced() {
    let sandbox = exported(Engine::Sqlite, LOOSE);
    let target = Engine::Postgres.create(&sandbox, "");
    for (options, code, text) in [
        ("typo=text", 2, "`--cast typo=text` names no column"),
        ("active=truth", 2, "unknown type"),
        ("posts.id=boolean", 1, "a value does not fit (id=7)"),
        ("users.id=text", 1, "bytes must be UTF-8"),
        (
            "active=bool --cast active=text",
            1,
            "another `--cast` chooses text",
        ),
        (
            "users.id=uuid --cast author=bytes",
            1,
            "a foreign key joins it",
        ),
    ] {
        run(&sandbox, &target, &format!("import --cast {options}")).exited(code, text);
    }
    assert_eq!(
        target.query("SELECT count(*) FROM pg_tables WHERE schemaname = 'public'"),
        "0"
    );
    for place in ["sqlite:same.sqlite", "folder", "-"] {
        sandbox
            .run(&[
                "import",
                "latest",
                "--into",
                place,
                "--cast",
                "active=boolean",
            ])
            .failed(2, "has no effect");
    }
}

#[test]
fn local_numbers_and_dates_reach_new_and_existing_tables() {
    let sandbox =
        exported_csv("total;sold;due\n1.212,50;01/02/2024;13/02/2024\n7,75;03/04/2024;\"\"\n");
    let existing = "CREATE TABLE t (total decimal(9,2), sold date, due date)";
    for (engine, schema, option) in [
        (Engine::Sqlite, "", ""),
        (Engine::Mariadb, "", ""),
        (Engine::Postgres, existing, "--merge"),
    ] {
        let target = engine.create(&sandbox, schema);
        let command =
            format!("import {option} --cast T.Total=numeric --cast due=date --cast sold=date");
        run(&sandbox, &target, &command)
            .failed(1, "ambiguous (row 1)")
            .assert_stderr_has("`--cast t.sold=date-dmy` or `--cast t.sold=date-mdy`");
        run(&sandbox, &target, &format!("{command}-dmy")).succeeded();
        assert_eq!(
            target.query("SELECT sum(total), max(sold), min(due) FROM t"),
            "1220.25|2024-04-03|2024-02-13"
        );
    }
}

#[test]
fn doubtful_columns_of_csv_are_named() {
    let sandbox = exported_csv(
        "python;total;stock;price;zip\n3.1;12,50;1.234;12.50;01234\n3.10;7,75;56;3.25;12345\n",
    );
    let target = Engine::Sqlite.create(&sandbox, "");
    let options = proposed(&sandbox, &target);
    assert_eq!(
        options,
        "--cast t.total=decimal-comma --cast t.stock=decimal-comma --cast t.python=text"
    );
    run(&sandbox, &target, "import --cast stock=numeric")
        .failed(1, "the decimal mark is ambiguous");
    assert_eq!(
        run(&sandbox, &target, "import")
            .succeeded()
            .stderr
            .matches("--cast")
            .count(),
        3
    );
    run(
        &sandbox,
        &target,
        &format!("import --replace --yes {options}"),
    )
    .succeeded();
    assert_eq!(
        target.query("SELECT count(DISTINCT python), sum(total), sum(stock) FROM t"),
        "2|20.25|1290"
    );
}

#[test]
fn cutting_nanoseconds_is_a_loss_and_so_are_keys_that_become_equal() {
    let sandbox = exported(
        Engine::Sqlite,
        "CREATE TABLE t (id integer PRIMARY KEY, ends datetime, code text UNIQUE);
        INSERT INTO t VALUES (4, '2024-06-01 10:00:00.123456789', '07'), (5, NULL, '7');",
    );
    let target = Engine::Postgres.create(&sandbox, "");
    run(&sandbox, &target, "import --cast code=integer")
        .failed(1, "equal to that of another row (id=5)");
    run(&sandbox, &target, "import --cast ends=timestamp")
        .failed(1, "six digits after its seconds (id=4)");
    run(&sandbox, &target, "migrate --allow-loss t.ends").exited(0, "cut to microseconds");
    assert_eq!(
        target.query("SELECT ends FROM t WHERE ends < now()"),
        "2024-06-01 10:00:00.123456"
    );
}
