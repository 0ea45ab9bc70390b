//! After a failure or a kill, the target is as before or complete.

use std::net::SocketAddr;

use souverain_tests::{
    mysql::{Flavor, MysqlDatabase},
    relay::{Break, Direction, Relay},
};

use super::{LARGE, await_sessions, exported, holding, import};

const OLD: &str = "CREATE TABLE large (a int); INSERT INTO large VALUES (1); CREATE TRIGGER mark BEFORE INSERT ON large FOR EACH ROW DO 1";
const REPLACE: [&str; 2] = ["--replace", "--yes"];

/// Returns a relay that cuts one connection after 2 MB, and the URL through it.
fn cutting(database: &MysqlDatabase<'_>, url: &str, way: Direction) -> (Relay, String) {
    let server = SocketAddr::from(([127, 0, 0, 1], database.server.port()));
    let relay = Relay::breaking(
        server,
        Some(Break {
            way,
            after: 2_000_000,
            what: Box::new(|| ()),
        }),
    );
    let url = url.replace(&server.to_string(), &relay.address.to_string());
    (relay, url)
}

#[test]
fn a_broken_connection_changes_nothing() {
    for flavor in Flavor::ALL {
        let [source, target] = [(); 2].map(|()| flavor.shared().database());
        let sandbox = exported(&source, LARGE);
        target.execute(OLD);
        let before = target.dump();
        let (_relay, url) = cutting(&target, &target.url_with_rights("ALL"), Direction::Up);
        import(&sandbox, &url, &REPLACE).failed(1, "connection was lost");
        assert_eq!(target.dump(), before);
        let (_relay, url) = cutting(&source, &source.url(), Direction::Down);
        sandbox
            .run(&["export", &url])
            .failed(1, "connection was lost");
        assert_eq!(sandbox.snapshot_cids().len(), 1);
    }
}

#[test]
fn a_kill_during_the_swap_leaves_all_or_nothing() {
    for flavor in Flavor::ALL {
        let [source, target] = [(); 2].map(|()| flavor.shared().database());
        let sandbox = exported(&source, LARGE);
        target.execute(OLD);
        let before = target.dump();
        let mut reader = holding(&target, "BEGIN; SELECT * FROM large");
        let mut running = sandbox.spawn(&[
            "import",
            "latest",
            "--into",
            &target.url(),
            "--replace",
            "--yes",
        ]);
        await_sessions(&target, "INFO LIKE 'RENAME%'", "1");
        running.kill().expect("kills");
        running.wait().expect("ends");
        reader.wait().expect("ends");
        await_sessions(&target, "TRUE", "0");
        // MySQL keeps the `;` after the body of the trigger, which only a living import removes.
        let after = target.dump().replace("NULL\n; */", "NULL */");
        assert!([before, source.dump()].contains(&after));
        import(&sandbox, &target.url(), &REPLACE).succeeded();
        assert_eq!(target.dump(), source.dump());
    }
}

#[test]
fn a_failure_after_the_rename_is_undone() {
    for flavor in Flavor::ALL {
        let [source, target] = [(); 2].map(|()| flavor.shared().database());
        let sandbox = exported(&source, LARGE);
        // The name of the trigger is taken.
        target.execute(OLD.replace("large", "other"));
        let before = target.dump();
        import(&sandbox, &target.url(), &["--merge"]).failed(1, "already exists");
        assert_eq!(target.dump(), before);
    }
}

#[test]
fn existing_tables_take_only_rows_that_fit_exactly() {
    const TABLES: &str = "CREATE TABLE b (id int AUTO_INCREMENT PRIMARY KEY, v varchar(9)); CREATE TABLE a (b int, FOREIGN KEY (b) REFERENCES b (id));";
    for flavor in Flavor::ALL {
        let [source, target] = [(); 2].map(|()| flavor.shared().database());
        let rows = "INSERT INTO b VALUES (1, '1.25'), (9, ''); DELETE FROM b WHERE id = 9; INSERT INTO a VALUES (1)";
        let (sandbox, url) = (exported(&source, &[TABLES, rows].concat()), target.url());
        target.execute(TABLES);
        for narrow in ["varchar(2)", "decimal(3,1)", "enum('x')", "int"] {
            target.execute(format!("ALTER TABLE b MODIFY v {narrow}"));
            import(&sandbox, &url, &["--merge"]).failed(1, "b.v");
            assert_eq!(target.query("SELECT * FROM a; SELECT * FROM b"), "");
        }
        target.execute("ALTER TABLE b MODIFY v varchar(9)");
        import(&sandbox, &url, &["--merge", "--stream", "a"]).failed(1, "that b lacks");
        import(&sandbox, &url, &["--merge"]).succeeded();
        import(&sandbox, &url, &["--merge"]).failed(1, "is not empty");
        target.execute("UPDATE b SET v = 'mistake'; CREATE TRIGGER wipe AFTER DELETE ON b FOR EACH ROW DELETE FROM a");
        import(&sandbox, &url, &["--replace", "--yes", "--stream", "b"]).failed(1, "trigger wipe");
        target.execute("DROP TRIGGER wipe");

        import(&sandbox, &url, &["--replace", "--yes", "--stream", "b"]).succeeded();
        assert_eq!(target.dump(), source.dump());
    }
}

#[test]
fn only_the_user_replaces_the_collation_of_a_column() {
    let [source, target] =
        [Flavor::Mariadb, Flavor::Mysql].map(|flavor| flavor.shared().database());
    let sandbox = exported(
        &source,
        "CREATE TABLE t (a text) COLLATE utf8mb4_uca1400_ai_ci; INSERT INTO t VALUES ('é')",
    );
    let advice = "replace-collation=utf8mb4_uca1400_ai_ci:utf8mb4_0900_ai_ci";
    for options in [&[][..], &["--dry-run"]] {
        import(&sandbox, &target.url(), options).failed(1, advice);
    }
    import(&sandbox, &format!("{}&{advice}", target.url()), &[]).succeeded();
    assert_eq!(
        target.query("SELECT a, COLLATION(a) FROM t"),
        "é\tutf8mb4_0900_ai_ci"
    );
}

#[test]
fn missing_privileges_are_named() {
    for flavor in Flavor::ALL {
        let [source, target] = [(); 2].map(|()| flavor.shared().database());
        let schema = "CREATE TABLE t (a int); INSERT INTO t VALUES (1); CREATE VIEW v AS SELECT 1";
        let sandbox = exported(&source, schema);
        let export = |rights| sandbox.run(&["export", &source.url_with_rights(rights)]);
        export("CREATE TEMPORARY TABLES").failed(1, "lacks the privilege SELECT");
        export("SELECT").failed(1, "may not read the code of view v");
        export("SHOW VIEW").exited(0, "to see triggers (TRIGGER)");
        let lacks_data = || sandbox.run(&["status"]).stdout.contains("may lack data");
        assert!(lacks_data());
        export("TRIGGER, EVENT, EXECUTE").succeeded();
        assert!(!lacks_data());
        import(
            &sandbox,
            &target.url_with_rights("SELECT, INSERT, CREATE"),
            &[],
        )
        .failed(1, "ALTER, DROP");
        import(&sandbox, &target.url_with_rights("ALTER, DROP"), &[])
            .failed(1, "cannot create view v");
        assert_eq!(target.query("SHOW TABLES"), "");
    }
}

#[test]
fn refuses_a_name_that_would_split_the_rows() {
    let source = Flavor::Mariadb.shared().database();
    let sandbox = exported(&source, "CREATE TABLE t (a int)");
    source.execute("RENAME TABLE t TO `a\nb`");
    sandbox
        .run(&["export", &source.url()])
        .failed(1, "line break");
}

#[test]
fn only_a_missing_target_is_to_be_created() {
    for flavor in Flavor::ALL {
        let source = flavor.shared().database();
        let sandbox = exported(&source, "CREATE TABLE t (a int)");
        let missing = source
            .url()
            .replace(&format!("/{}", source.name), "/missing");
        let said = sandbox.run(&["export", &missing]).stderr;
        assert!(
            said.contains("SHOW DATABASES") && !said.contains("target"),
            "{said}"
        );
        import(&sandbox, &missing, &[]).failed(1, "CREATE DATABASE");
    }
}
