//! Imports under the settings of managed services. Each test takes some seconds to start its own server.

use souverain_tests::{
    mysql::{Flavor, MysqlServer},
    program::{CommandOutput, of_type},
};

use super::{exported, import};

const REPLACE: [&str; 2] = ["--replace", "--yes"];

#[test]
fn names_match_in_any_case_where_the_server_ignores_it() {
    const SCHEMA: &str = "CREATE TABLE User (id int AUTO_INCREMENT PRIMARY KEY, CHECK (n > 0), n int) AUTO_INCREMENT=50;
        CREATE TABLE Étape (owner int, FOREIGN KEY (owner) REFERENCES User (id)); CREATE VIEW Ids AS SELECT id FROM User;
        CREATE TRIGGER Wipe AFTER DELETE ON User FOR EACH ROW DELETE FROM Étape;";
    const JOINED: &str = "SELECT id FROM Ids JOIN Étape ON owner = id";
    for flavor in Flavor::ALL {
        let source = flavor.shared().database();
        let sandbox = exported(
            &source,
            &format!("{SCHEMA} INSERT INTO User VALUES (1, 1); INSERT INTO Étape VALUES (1)"),
        );
        let server = MysqlServer::start(flavor, &["--lower-case-table-names=1"]);
        let target = server.create_database("Shop");
        let url = target.url();
        target.execute(SCHEMA.replace("=50", "=1"));
        import(&sandbox, &url, &["--merge", "--stream", "Étape"]).failed(1, "that user lacks");
        import(&sandbox, &url, &["--merge"]).succeeded();
        assert_eq!(target.query(JOINED), "1");
        assert!(
            target
                .query("SHOW CREATE TABLE User")
                .contains("AUTO_INCREMENT=50")
        );
        import(&sandbox, &url, &["--replace", "--yes", "--stream", "User"])
            .failed(1, "trigger Wipe");

        // Only an administrator can drop the code of another one.
        target.execute("DROP VIEW Ids; DROP TRIGGER Wipe");
        let user = target.url_with_rights("ALL");
        for url in [&user, &user, &url, &url] {
            import(&sandbox, url, &REPLACE).succeeded();
            assert_eq!(target.query(JOINED), "1");
            let tables =
                target.query("SHOW CREATE TABLE User; SHOW CREATE TABLE Étape; SHOW TABLES");
            assert!(
                tables.contains("REFERENCES `user`") && !tables.contains("souverain"),
                "{tables}"
            );
        }
        let other = server.create_database("billing");
        other.execute("CREATE TABLE bills (a int, FOREIGN KEY (a) REFERENCES Shop.User (id))");
        import(&sandbox, &url, &REPLACE).failed(1, "billing.bills");

        // A view must not keep the name of its database, however the URL spells that.
        target.execute("ALTER VIEW Ids AS SELECT id FROM User LEFT JOIN billing.bills ON a = id");
        sandbox.ok(&["export", &url]);
        let copy = server.database();
        import(&sandbox, &copy.url(), &[]).succeeded();
        assert_eq!(
            copy.query("INSERT INTO User VALUES (2, 1); SELECT count(*) FROM Ids"),
            "2"
        );

        source.execute("CREATE TABLE user (id int)");
        sandbox.ok(&["export", &source.url()]);
        import(&sandbox, &copy.url(), &REPLACE).failed(1, "for one table");
    }
}

#[test]
fn migrate_and_drill_compare_tables_whose_names_the_server_has_lowered() {
    const TABLE: &str =
        "CREATE TABLE Étape (id int PRIMARY KEY, n int); INSERT INTO Étape VALUES (1, 1), (2, 2)";
    let source = Flavor::Mariadb.shared().database();
    let sandbox = exported(&source, TABLE);
    let server = MysqlServer::start(Flavor::Mariadb, &["--lower-case-table-names=1"]);
    let migrate = |url: &str| sandbox.run(&["migrate", "latest", "--into", url]);
    let target = server.database();
    let url = target.url();
    migrate(&url).succeeded().assert_stderr_has("the schema of");

    target.execute("UPDATE Étape SET n = 3 WHERE id = 2");
    let mut drill = sandbox.command(&["drill", "latest", "--json", "-i", "home/identity.txt"]);
    drill.env("PATH", Flavor::Mariadb.search_path());
    let output = CommandOutput::run(drill.args(["--against", &url])).succeeded();
    let differences = of_type(&output.objects(), "drill_difference");
    let named = differences
        .iter()
        .map(|one| [&one["stream"], &one["change"], &one["name"]]);
    assert_eq!(Vec::from_iter(named), [["Étape", "changed", "id=2"]]);

    // The server of a drill tells cases apart, as this one does.
    target.execute("CREATE TRIGGER t BEFORE INSERT ON Étape FOR EACH ROW SET NEW.n = 0");
    sandbox.ok(&["export", &url]);
    migrate(&Flavor::Mariadb.shared().database().url()).succeeded();

    sandbox.sqlite("app.sqlite", TABLE);
    sandbox.ok(&["export", "sqlite:app.sqlite"]);
    migrate(&server.database().url()).succeeded();
}

#[test]
fn a_table_gains_a_key_only_where_it_must_and_with_a_warning() {
    let options = [
        "--sql-generate-invisible-primary-key=1",
        "--show-gipk-in-create-table-and-information-schema=0",
    ];
    let server = MysqlServer::start(Flavor::Mysql, &options);
    let source = Flavor::Mysql.shared().database();
    let sandbox = exported(
        &source,
        "CREATE TABLE t (n int); INSERT INTO t VALUES (2), (1)",
    );
    let target = server.database();
    let [admin, user] = [target.url(), target.url_with_rights("ALL")];
    for (is_required, url, gains_key) in [
        (0, &admin, false),
        (0, &user, true),
        (1, &admin, true),
        (1, &user, true),
    ] {
        server.query(&format!("SET GLOBAL sql_require_primary_key={is_required}"));
        let output = import(&sandbox, url, &REPLACE).succeeded();
        let table = target
            .query("SET show_gipk_in_create_table_and_information_schema=1; SHOW CREATE TABLE t");
        assert_eq!(
            [output.stderr, table].map(|text| text.contains("my_row_id")),
            [gains_key; 2]
        );
        assert_eq!(target.query("SELECT * FROM t"), "2\n1");
    }
    target.execute("DELETE FROM t");
    import(&sandbox, &user, &["--merge"]).succeeded();

    // A snapshot keeps the hidden key with its values.
    let keys = target.query("SELECT my_row_id, n FROM t");
    sandbox.ok(&["export", &user]);
    for options in [&["--merge"][..], &REPLACE] {
        target.execute("DELETE FROM t");
        import(&sandbox, &user, options).succeeded();
        assert_eq!(target.query("SELECT my_row_id, n FROM t"), keys);
    }

    source.execute("ALTER TABLE t MODIFY n int AUTO_INCREMENT UNIQUE");
    sandbox.ok(&["export", &source.url()]);
    import(&sandbox, &user, &REPLACE).failed(1, "turn off sql_generate_invisible_primary_key");
    server.query("SET GLOBAL sql_generate_invisible_primary_key=0");
    import(&sandbox, &admin, &REPLACE).failed(1, "turn off sql_require_primary_key");
    assert_eq!(target.query("SELECT my_row_id, n FROM t"), keys);
}
