//! MySQL 5.7 and 9.

use souverain_tests::{
    child,
    mysql::{Flavor, MysqlServer},
    program::{CommandOutput, Sandbox},
};

use super::{exported, import, rights};

const TEXTS: &str = "CREATE TABLE a (name varchar(9), old varchar(9) CHARSET latin1, code varchar(9) COLLATE utf8mb4_bin,
        wide int AS (convert(old USING utf8mb4) = name)) CHARSET utf8mb4;
    CREATE TABLE b (name varchar(9) CHARSET utf8mb4 UNIQUE, other varchar(9)) COLLATE utf8mb4_unicode_ci;
    INSERT INTO a (name, old, code) VALUES ('ann ', 'ANN', 'ann'); INSERT INTO b VALUES ('ß', 'ß'), ('ss', 'ss');
    CREATE VIEW v AS SELECT name = old AS same, code = old AS exact, cast(old AS char) = 'ann ' AS padded FROM a;
    CREATE FUNCTION f(given varchar(9) CHARSET utf8mb4) RETURNS varchar(9) READS SQL DATA RETURN (SELECT name FROM a WHERE name = given)";
const COMPARISONS: &str = "SELECT name = 'ann', wide, f('ANN') = name FROM a; SELECT * FROM v;
    SELECT collation(name), collation(other), name = 's' FROM b ORDER BY name";
const OBJECTS: &str = r#"CREATE TABLE t (id int PRIMARY KEY, name text); CREATE TABLE u (id int PRIMARY KEY, t int);
    INSERT INTO t VALUES (1, 'a'); INSERT INTO u VALUES (2, 1);
    CREATE JSON DUALITY VIEW docs AS SELECT JSON_DUALITY_OBJECT(WITH (INSERT, UPDATE) '_id': id, 'name': name,
        'parts': (SELECT JSON_ARRAYAGG(JSON_DUALITY_OBJECT('id': id)) FROM u WHERE u.t = t.id)) FROM t;
    CREATE LIBRARY sums COMMENT 'Adds' LANGUAGE JAVASCRIPT AS "// it's é 🙂 $$\nexport function collate(a) { for (;;) return '\\n' };";
    CREATE LIBRARY fast LANGUAGE WASM AS 0x0061736D01000000FF;
    CREATE FUNCTION f() RETURNS int NO SQL LANGUAGE JAVASCRIPT USING (sums, fast AS other) AS 'return sums.collate(1);'"#;

#[test]
#[ignore = "long: installs MySQL 5.7 and 9"]
fn grants_count_as_the_server_applies_them() {
    rights::compare_with_server(Flavor::Mysql57);
    rights::compare_with_server(Flavor::Mysql9);
}

#[test]
#[ignore = "long: installs MySQL 5.7"]
fn texts_of_mysql_57_compare_the_same_on_each_server() {
    let server = MysqlServer::start(Flavor::Mysql57, &["--skip-ssl"]);
    let source = server.database();
    let sandbox = exported(&source, TEXTS);
    for server in [&server, Flavor::Mysql.shared(), Flavor::Mariadb.shared()] {
        let target = server.database();
        import(&sandbox, &target.url(), &[]).succeeded();
        assert_eq!(target.query(COMPARISONS), source.query(COMPARISONS));
    }
}

#[test]
fn code_of_mariadb_compares_the_same_in_mysql() {
    let [source, target] =
        [Flavor::Mariadb, Flavor::Mysql].map(|flavor| flavor.shared().database());
    import(&exported(&source, TEXTS), &target.url(), &[]).succeeded();
    assert_eq!(target.query(COMPARISONS), source.query(COMPARISONS));
}

#[test]
#[ignore = "long: installs MySQL 5.7"]
fn old_ciphers_get_a_hint_that_works() {
    let sandbox = Sandbox::new();
    for arguments in [
        "genrsa -traditional -out key 2048",
        "req -x509 -key key -subj /CN=db -out cert",
    ] {
        let mut openssl = child::command("openssl");
        CommandOutput::run(
            openssl
                .args(arguments.split(' '))
                .current_dir(sandbox.path("")),
        )
        .succeeded();
    }
    let [key, cert] =
        ["key", "cert"].map(|name| format!("--ssl-{name}={}", sandbox.path(name).display()));
    let server = MysqlServer::start(Flavor::Mysql57, &[&key, &cert]);
    let source = server.database();
    source.execute("CREATE TABLE t (a int); INSERT INTO t VALUES (1)");
    let url = source.url();
    sandbox
        .run(&["export", &url])
        .failed(1, "ssl-mode=DISABLED");
    sandbox.ok(&["export", &format!("{url}&ssl-mode=DISABLED")]);
}

#[test]
#[ignore = "long: installs MySQL 9"]
fn duality_views_and_libraries_are_restored_or_named() {
    let server = Flavor::Mysql9.shared();
    let source = server.database();
    let sandbox = exported(&source, OBJECTS);
    let state = "SELECT * FROM docs; SHOW CREATE LIBRARY sums; SHOW CREATE LIBRARY fast;
        SELECT ALLOW_INSERT, ALLOW_DELETE FROM information_schema.JSON_DUALITY_VIEWS WHERE TABLE_SCHEMA = DATABASE();
        SELECT ROUTINE_DEFINITION FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE();
        SELECT LIBRARY_NAME, LIBRARY_SCHEMA = DATABASE() FROM information_schema.ROUTINE_LIBRARIES WHERE ROUTINE_SCHEMA = DATABASE() ORDER BY 1";
    let [first, second] = [(); 2].map(|()| server.database());
    for (url, target) in [
        (first.url(), first),
        (second.url_with_rights("ALL"), second),
    ] {
        for options in [&[][..], &["--replace", "--yes"]] {
            import(&sandbox, &url, options).succeeded();
            assert_eq!(target.query(state), source.query(state));
        }
    }
    let older = Flavor::Mysql.shared().database();
    import(&sandbox, &older.url(), &[]).failed(1, "--keep-going");
    import(&sandbox, &older.url(), &["--keep-going"])
        .exited(3, "library sums")
        .exited(3, "view docs");
    assert_eq!(older.query("SELECT * FROM t"), "1\ta");
    let url = source.url_with_rights("SELECT, SHOW VIEW, TRIGGER, EVENT, EXECUTE");
    sandbox.run(&["export", &url]).failed(1, "library sums");
}
