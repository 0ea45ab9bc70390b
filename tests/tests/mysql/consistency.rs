//! An export sees one state while other sessions write.

use souverain_tests::{
    mysql::Flavor,
    program::{CommandOutput, Sandbox},
    relay::{Break, Direction, Relay},
};

use super::{LARGE, await_sessions, holding, import};

#[test]
fn writes_go_on_during_an_export_and_are_not_in_it() {
    for flavor in Flavor::ALL {
        let (sandbox, [source, target]) =
            (Sandbox::new(), [(); 2].map(|()| flavor.shared().database()));
        source.execute(
            [
                LARGE,
                "CREATE TABLE later (a int); INSERT INTO later VALUES (1)",
            ]
            .concat(),
        );
        let (before, writer) = (source.dump(), source.clone());
        let what = Box::new(move || {
            writer.execute(
                "UPDATE later SET a = 2; UPDATE large SET up = 2; CREATE TABLE new (a int)",
            );
            let ddl = CommandOutput::run(
                writer
                    .client()
                    .args(["-e", "SET lock_wait_timeout=1; TRUNCATE later"]),
            );
            ddl.exited(1, "Lock wait timeout");
        });
        let server = ([127, 0, 0, 1], source.server.port()).into();
        let relay = Relay::hanging(
            server,
            Break {
                way: Direction::Down,
                after: 1_000_000,
                what,
            },
        );
        let url = source
            .url()
            .replace(&server.to_string(), &relay.address.to_string());
        sandbox
            .run(&["export", &url])
            .exited(0, "changed the schema during the export");
        import(&sandbox, &target.url(), &[]).succeeded();
        assert_eq!(target.dump(), before);
    }
}

#[test]
fn an_export_waits_for_a_migration() {
    for flavor in Flavor::ALL {
        let (sandbox, [source, target]) =
            (Sandbox::new(), [(); 2].map(|()| flavor.shared().database()));
        source.execute("CREATE TABLE a (x int); CREATE TABLE b (x int); INSERT INTO b VALUES (1)");
        let mut migration = holding(
            &source,
            "LOCK TABLES b WRITE; ALTER TABLE b ADD y int DEFAULT 7",
        );
        let export = sandbox.spawn(&["export", &source.url()]);
        await_sessions(&source, "STATE LIKE 'Waiting for table%'", "1");
        source.execute("CREATE TABLE c (x int); INSERT INTO a VALUES (2)");
        migration.wait().expect("ends");
        CommandOutput::of(export.wait_with_output().expect("ends")).succeeded();
        import(&sandbox, &target.url(), &[]).succeeded();
        assert_eq!(target.dump(), source.dump());
    }
}
