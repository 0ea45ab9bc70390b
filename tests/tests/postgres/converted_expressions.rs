//! Functions in the defaults, checks and generated columns of conversions between PostgreSQL and SQLite.

use souverain_tests::program::Sandbox;

use super::{
    SERVER,
    converted_schemas::{
        assert_postgres, assert_sqlite, convert, postgres, sqlite, to_postgres, to_sqlite,
    },
    import_latest,
};

#[test]
fn defaults_of_postgres_work_in_sqlite_and_back() {
    let (sandbox, left_out) = to_sqlite(
        "defaults_there",
        r#"CREATE EXTENSION "uuid-ossp";
         CREATE TABLE t (id uuid NOT NULL DEFAULT uuid_generate_v1(), at timestamptz DEFAULT date_trunc('second', now()),
            expires timestamptz DEFAULT now() + interval '1 day 3 minutes', before timestamp DEFAULT now() - interval '1 hour',
            epoch bigint DEFAULT extract(epoch FROM now()), roles text[] DEFAULT ARRAY['a"', 'b'], sizes int[] DEFAULT ARRAY[1, 2],
            doc jsonb DEFAULT jsonb_build_object(), next_month date DEFAULT now() + interval '1 month');"#,
    );
    let expected = [
        "comments",
        "default of column next_month",
        "extension \"uuid-ossp\"",
    ];
    assert_eq!(left_out, expected);
    let query = "INSERT INTO t DEFAULT VALUES; SELECT length(id), strftime('%s', expires) - epoch, strftime('%s', before) - epoch,
        strftime('%s', at) - epoch, roles, sizes, doc FROM t";
    assert_eq!(
        sqlite(&sandbox, query),
        r#"36|86580|-3600|0|["a\"","b"]|[1,2]|{}"#
    );

    let back = SERVER.create_database("defaults_back");
    sandbox.ok(&["export", "sqlite:copy.sqlite"]);
    assert_eq!(convert(&sandbox, &back), [""; 0]);
    postgres(&back, "DELETE FROM t; INSERT INTO t DEFAULT VALUES");
    let query = "SELECT expires - at, before - (at AT TIME ZONE 'UTC') FROM t";
    assert_eq!(postgres(&back, query), "1 day 00:03:00|-01:00:00");
}

#[test]
fn defaults_of_sqlite_keep_their_form_in_postgres() {
    let (_, target, left_out) = to_postgres(
        "defaults_texts",
        "CREATE TABLE t (id TEXT PRIMARY KEY DEFAULT ('r' || lower(hex(randomblob(7)))), token TEXT DEFAULT (hex(randomblob(20))),
            iso TEXT DEFAULT (strftime('%Y-%m-%dT%H:%M:%fZ', 'now')), spaced TEXT DEFAULT (strftime('%Y-%m-%d %H:%M:%fZ')),
            at DATETIME DEFAULT CURRENT_TIMESTAMP, expires DATETIME DEFAULT (datetime('now', '+2 hours')), day DATE DEFAULT (date('now')),
            week TEXT DEFAULT (strftime('%W', 'now')), local TEXT DEFAULT (datetime('now', 'localtime')));",
    );
    assert_eq!(
        left_out,
        ["default of column local", "default of column week"]
    );
    postgres(
        &target,
        "INSERT INTO t DEFAULT VALUES; INSERT INTO t DEFAULT VALUES",
    );
    let query = r"SELECT expires - at FROM t WHERE id ~ '^r[0-9a-f]{14}$' AND token ~ '^[0-9A-F]{40}$' AND day = at::date
        AND iso ~ '^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$' AND spaced = replace(iso, 'T', ' ')";
    assert_eq!(postgres(&target, query), "02:00:00\n02:00:00");
}

#[test]
fn functions_of_postgres_mean_the_same_in_sqlite() {
    let (sandbox, left_out) = to_sqlite(
        "functions_there",
        "CREATE TABLE t (a int, b int, low int GENERATED ALWAYS AS (least(a, b)) STORED, high int GENERATED ALWAYS AS (greatest(a, 2)) STORED,
            mail text CHECK (position('@' IN mail) > 1) CHECK (mail = lower(mail)) CHECK (ltrim(mail) = mail),
            code text CHECK (left(code, 1) <> 'x') CHECK (starts_with(code, '*') OR upper(code) IN ('A', 'X')),
            name text CONSTRAINT has_capital CHECK (lower(name) <> name));
         INSERT INTO t (a, b, name) VALUES (1, 3, 'É'), (3, 1, NULL), (NULL, 4, NULL), (5, NULL, NULL), (NULL, NULL, NULL);",
    );
    assert_eq!(left_out, ["check has_capital"]);
    let query = "PRAGMA integrity_check; SELECT low, high FROM t";
    assert_eq!(sqlite(&sandbox, query), "ok\n1|2\n1|3\n4|2\n5|5\n|2");
    assert_sqlite(
        &sandbox,
        &[
            ("UPDATE t SET mail = 'é@b', code = '*x'", "ok"),
            ("UPDATE t SET code = 'a'", "ok"),
            ("UPDATE t SET mail = '@b'", "CHECK"),
            ("UPDATE t SET mail = 'A@b'", "CHECK"),
            ("UPDATE t SET mail = ' a@b'", "CHECK"),
            ("UPDATE t SET code = 'x'", "CHECK"),
            ("UPDATE t SET code = 'b'", "CHECK"),
        ],
    );
}

#[test]
fn functions_of_sqlite_mean_the_same_in_postgres() {
    let (_, target, left_out) = to_postgres(
        "functions_back",
        r#"CREATE TABLE t (a INT, b INT, low INT AS (min(a, b)), sign TEXT AS (iif(a > 2, 'big', 'small')),
            doc TEXT CHECK ((JSON_VALID("doc") OR "doc" IS NULL)), mail TEXT CHECK (instr(mail, '@') > 1),
            word TEXT CHECK (json_valid(word) OR word = 'none'), fee DECIMAL(5,2) CHECK (round(fee, 1) = fee));
         INSERT INTO t (a, b) VALUES (1, 3), (3, 1), (NULL, 4), (5, NULL);"#,
    );
    let expected = [
        "check (json_valid(word) OR word = 'none')",
        "check (round(fee, 1) = fee)",
    ];
    assert_eq!(left_out, expected);
    let query = "SELECT low, sign FROM t ORDER BY a";
    assert_eq!(postgres(&target, query), "1|small\n1|big\n|big\n|small");
    assert_postgres(
        &target,
        &[
            ("UPDATE t SET doc = '[1]', mail = 'a@b'", "ok"),
            ("UPDATE t SET doc = '[1'", "22P02"),
            ("UPDATE t SET mail = 'ab'", "23514"),
        ],
    );
}

#[test]
fn only_the_broken_check_of_a_column_is_left_out() {
    let (sandbox, target) = (Sandbox::new(), SERVER.create_database("two_checks"));
    sandbox.sqlite(
        "shop.sqlite",
        "PRAGMA ignore_check_constraints = ON; CREATE TABLE t (n INT CHECK (n > 0) CHECK (n < 9)); INSERT INTO t VALUES (10);",
    );
    sandbox.ok(&["export", "sqlite:shop.sqlite"]);
    import_latest(&sandbox, &target, &[]).failed(1, "--allow-loss t.n");
    import_latest(&sandbox, &target, &["--allow-loss", "t.n"])
        .exited(0, "not converted: check (n < 9) of table t");
    let checks =
        "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 't'::regclass";
    assert_eq!(postgres(&target, checks), "CHECK ((n > 0))");
}
