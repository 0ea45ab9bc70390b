use souverain_tests::{mysql::Flavor, program::Sandbox};

use super::{LARGE, VALUES, exported, import};

/// Values that a dump does not show exactly, and the behaviour of the code.
const EXACT: &str = "SELECT hex(b) FROM one_byte; SELECT DEFAULT(f) + 0e0, f + 0e0, g + 0e0, fixed + 0e0, d, u, b + 0, y + 0 FROM numbers ORDER BY id;
    SELECT hex(t), hex(l), hex(j), hex(w), hex(b), hex(DEFAULT(e)), hex(DEFAULT(b)) FROM `te``xts; é`;
    SELECT e + 0, blank + 0, l, s, m FROM labels; SELECT * FROM times; SELECT hex(g) FROM shapes; SELECT * FROM heaps;
    SELECT *, secret FROM players ORDER BY id; SELECT * FROM a_top; CALL greet();
    BEGIN; INSERT INTO unused () VALUES (); SELECT f + 0e0, mood, ask FROM unused; INSERT INTO parts VALUES (10, '2030-01-01'); SELECT * FROM parts; ROLLBACK;";

#[test]
fn a_database_comes_back_equal_on_both_servers() {
    for [flavor, other] in [
        [Flavor::Mysql, Flavor::Mariadb],
        [Flavor::Mariadb, Flavor::Mysql],
    ] {
        let [source, target, foreign] =
            [flavor, flavor, other].map(|flavor| flavor.shared().database());
        let sandbox = exported(&source, &[VALUES, LARGE].concat());
        assert!(sandbox.ok(&["show", "latest"]).contains("heap (myisam)"));
        for options in [&[][..], &["--replace", "--yes", "--jobs=2"]] {
            import(&sandbox, &target.url(), options).succeeded();
            assert_eq!(target.dump(), source.dump());
        }
        import(&sandbox, &target.url(), &[]).failed(1, "is not empty");
        import(&sandbox, &foreign.url(), &["--jobs=1"]).succeeded();
        for copy in [target, foreign] {
            assert_eq!(copy.query(EXACT), source.query(EXACT));
        }
    }
}

#[test]
fn an_account_with_one_database_and_one_connection_restores_a_foreign_snapshot() {
    for flavor in Flavor::ALL {
        let [source, target] = [(); 2].map(|()| flavor.shared().database());
        let (own, other) = (exported(&source, &[VALUES, LARGE].concat()), Sandbox::new());
        let [car, key] =
            [own.path("s.car"), own.home().join("identity.txt")].map(|p| p.display().to_string());
        own.ok(&["car", "export", "latest", &car]);
        let run = |url: &str| {
            other.run(&[
                "import",
                &car,
                "-i",
                &key,
                "--into",
                url,
                "--replace",
                "--yes",
                "--jobs=3",
            ])
        };
        run(&target.url()).failed(1, "--trust-snapshot");
        let (url, name) = (target.url_with_rights("ALL"), &target.name);
        target.execute(format!("ALTER USER {name} WITH MAX_USER_CONNECTIONS 1"));
        for _ in 0..2 {
            let ran = run(&url).exited(0, "may not set the definer root@localhost");
            ran.assert_stderr_has("ran 1 of 3 jobs");
            let as_root = |dump: String, q: char| {
                dump.replace(
                    &format!("{q}DATABASE{q}@{q}%"),
                    &format!("{q}root{q}@{q}localhost"),
                )
            };
            let dump = target
                .dump()
                .replace(&format!("\"{name}\"@"), "\"DATABASE\"@");
            assert_eq!(as_root(as_root(dump, '`'), '"'), source.dump());
        }
        assert!(
            !other
                .run(&["export", &url])
                .succeeded()
                .stderr
                .contains("lacks")
        );
    }
}

#[test]
fn sequences_and_other_objects_of_mariadb_come_back() {
    let [source, target] = [(); 2].map(|()| Flavor::Mariadb.shared().database());
    let sandbox = exported(
        &source,
        "CREATE SEQUENCE s START WITH 5 INCREMENT BY 3 NOCACHE;
         CREATE TABLE t (n int DEFAULT nextval(s), u uuid DEFAULT uuid(), a inet6) ENGINE=Aria;
         INSERT INTO t (a) VALUES ('2001:db8::1'), (NULL);
         CREATE VIEW next_id AS SELECT nextval(s) AS n;
         CREATE TABLE v (a text) WITH SYSTEM VERSIONING; INSERT INTO v VALUES (X'EDA080');
         SET sql_mode=ORACLE;\nDELIMITER //\nCREATE PACKAGE p AS FUNCTION f RETURN INT; END p//
         CREATE PACKAGE BODY p AS FUNCTION f RETURN INT AS BEGIN RETURN 1; END; END//",
    );
    assert!(
        sandbox
            .ok(&["show", "latest"])
            .contains("history of versioned table v")
    );
    for _ in 0..2 {
        import(&sandbox, &target.url(), &["--replace", "--yes"]).incomplete();
        assert_eq!(target.dump(), source.dump());
    }
    assert_eq!(target.query("INSERT INTO t () VALUES () RETURNING n"), "11");
    assert_eq!(source.query("SELECT nextval(s)"), "11");

    let mysql = Flavor::Mysql.shared().database();
    import(&sandbox, &mysql.url(), &[]).failed(1, "--keep-going");
    import(&sandbox, &mysql.url(), &["--keep-going"]).exited(3, "no sequences");
    assert_eq!(
        mysql.query("SELECT * FROM t"),
        source.query("SELECT * FROM t")
    );
}

#[test]
fn checks_with_one_name_in_several_tables_arrive_in_mysql() {
    let [source, target] =
        [Flavor::Mariadb, Flavor::Mysql].map(|flavor| flavor.shared().database());
    let sandbox = exported(
        &source,
        "CREATE TABLE a (x int, CHECK (x > 1), CONSTRAINT constraint_1_2 CHECK (x > 2));
         CREATE TABLE b (x int, CHECK (x > 3)); CREATE TABLE c (x int, CHECK (x > 4)); INSERT INTO c VALUES (5)",
    );
    for _ in 0..2 {
        import(&sandbox, &target.url(), &["--replace", "--yes"]).exited(0, "get a number");
        let checks =
            "SELECT CONSTRAINT_NAME, CHECK_CLAUSE FROM information_schema.CHECK_CONSTRAINTS
            WHERE CONSTRAINT_SCHEMA = DATABASE() ORDER BY 2";
        assert_eq!(
            target.query(checks).replace(['\t', '|'], " "),
            "CONSTRAINT_1 (`x` > 1)\nconstraint_1_2 (`x` > 2)\nCONSTRAINT_1_3 (`x` > 3)\nCONSTRAINT_1_4 (`x` > 4)"
        );
    }
}

#[test]
fn missing_definers_and_broken_views_do_not_stop_a_restore() {
    for flavor in Flavor::ALL {
        let [source, target] = [(); 2].map(|()| flavor.shared().database());
        let sandbox = exported(
            &source,
            "CREATE TABLE t (a int); CREATE VIEW inner_view AS SELECT a FROM t;
             CREATE DEFINER=gone@nowhere VIEW above AS SELECT a FROM inner_view;
             ALTER DEFINER=gone@nowhere VIEW inner_view AS SELECT a FROM t;
             CREATE TABLE dropped (a int); CREATE VIEW broken AS SELECT a FROM dropped; DROP TABLE dropped",
        );
        assert!(
            sandbox
                .ok(&["show", "latest"])
                .contains("view broken needs")
        );
        import(&sandbox, &target.url(), &[]).exited(0, "no account gone@nowhere");
        let views = "SELECT TABLE_NAME, DEFINER FROM information_schema.VIEWS WHERE TABLE_SCHEMA = DATABASE() ORDER BY 1";
        assert_eq!(
            target.query(views),
            "above\tgone@nowhere\ninner_view\tgone@nowhere"
        );
    }
}

#[test]
fn a_night_writes_only_the_changed_rows() {
    let source = Flavor::Mariadb.shared().database();
    let sandbox = exported(
        &source,
        &LARGE.replace("repeat(md5(i), 200)", "hex(random_bytes(1000))"),
    );
    source.execute("UPDATE large SET up = 2 WHERE id IN (10, 500)");
    let night = sandbox.objects(&["export", &source.url(), "--json"]);
    let written = night[0]["bytes_written"].as_u64().expect("a number");
    assert!(written < 90_000, "{written} of 900,000 bytes");
}
