//! Changes that the versions of an engine could hide. The account may only read.

use souverain_tests::{
    mysql::{Flavor, MysqlDatabase, MysqlServer},
    postgres::PostgresServer,
};

use super::{Application, IDS, random};

const ORGS: &str = "CREATE TABLE orgs (id INT PRIMARY KEY, slug VARCHAR(20) UNIQUE, hits INT);
    INSERT INTO orgs VALUES (1, 'a', 0), (2, 'b', 0), (3, 'c', 0);";

fn postgres<'a>(server: &'a PostgresServer, name: &str) -> Application<'a> {
    let url = server.create_database(name);
    server.psql(
        &url,
        &format!("CREATE ROLE {name} LOGIN IN ROLE pg_read_all_data"),
    );
    Application {
        url: url.replace("postgres@", &format!("{name}@")),
        execute: Box::new(move |sql| {
            let mut client = server.connect(&url);
            client
                .batch_execute("SET session_replication_role = replica")
                .expect("runs");
            client.batch_execute(sql).expect("runs");
        }),
    }
}

fn mysql(database: MysqlDatabase<'_>) -> Application<'_> {
    Application {
        url: database.url_with_rights("SELECT"),
        execute: Box::new(move |sql| {
            database.execute(format!("SET foreign_key_checks = 0; {sql}"))
        }),
    }
}

#[test]
fn postgres_shows_changes_that_write_no_row_of_the_tenant() {
    let server = PostgresServer::start();
    let mut application = postgres(&server, "app");
    application.execute(ORGS);
    application.execute(
        "CREATE TABLE notes (id serial PRIMARY KEY, org_id int REFERENCES orgs, body text);
         INSERT INTO notes (org_id, body) VALUES (1, 'x'), (2, 'y');
         CREATE TABLE scans (org_id int REFERENCES orgs, content oid);
         INSERT INTO scans VALUES (3, lo_from_bytea(77, 'x')); GRANT SELECT ON LARGE OBJECT 77 TO app;
         CREATE TABLE events (org_id int REFERENCES orgs, site text) PARTITION BY LIST (site);
         CREATE TABLE events_east PARTITION OF events FOR VALUES IN ('east');
         CREATE TABLE events_rest PARTITION OF events DEFAULT",
    );
    let changes = [
        ("SELECT FROM notes FOR UPDATE", ""),
        ("VACUUM FREEZE notes, orgs", ""),
        ("INSERT INTO notes (org_id) VALUES (2)", "2"),
        (
            "ALTER TABLE notes ALTER body TYPE text USING upper(body)",
            "1 2",
        ),
        ("ALTER TABLE notes DROP body, ADD body text", "1 2"),
        ("TRUNCATE notes", "1 2"),
        ("SELECT lo_put(77, 0, 'y')", "3"),
        ("INSERT INTO events VALUES (1, 'west')", "1"),
        ("UPDATE orgs SET hits = 1 WHERE id = 2", "2"),
        ("UPDATE orgs SET slug = 'east' WHERE id = 2", "1 2 3"),
    ];
    application.check("", "orgs.id", &IDS, &changes);
    // After a crash, a new row can get the place and the transaction number of a lost one.
    let before = application.sums("", "orgs.id", &IDS);
    application.execute("CHECKPOINT");
    server.reload();
    assert_ne!(application.sums("", "orgs.id", &IDS)[0], before[0]);
    for seed in 0..part::size(1, 4) {
        random::compare(
            &mut postgres(&server, &format!("random{seed}")),
            seed,
            part::size(3, 40),
        );
    }
}

#[test]
fn schema_of_a_tenant_counts_only_for_that_tenant() {
    let server = PostgresServer::start();
    let mut application = postgres(&server, "app");
    application.execute(ORGS);
    application.execute(
        "CREATE TABLE users (id int PRIMARY KEY, org_id int REFERENCES orgs, logins int); INSERT INTO users VALUES (7, 2, 0);
         CREATE TABLE bills (org_id int REFERENCES orgs); CREATE TABLE countries (name text); CREATE TABLE jobs (name text);
         CREATE TABLE colors (id int PRIMARY KEY, name text); INSERT INTO colors VALUES (1, 'red')",
    );
    for name in ["a", "b", "c"] {
        application.execute(&format!(
            "CREATE SCHEMA {name}; CREATE TABLE {name}.notes (id serial PRIMARY KEY, author int REFERENCES users)"
        ));
    }
    application.execute("ALTER TABLE c.notes ADD color int REFERENCES colors; INSERT INTO c.notes (color) VALUES (1)");
    let changes = [
        ("INSERT INTO jobs VALUES ('mail')", ""),
        ("INSERT INTO b.notes VALUES (5, 7)", "b"),
        ("SELECT nextval('a.notes_id_seq')", "a"),
        // Any tenant can refer to the listed columns of a person.
        ("UPDATE users SET logins = 1", "a b c"),
        ("INSERT INTO bills VALUES (2), (3)", "b c"),
        ("UPDATE colors SET name = 'blue'", "c"),
        ("INSERT INTO countries VALUES ('Peru')", "a b c"),
    ];
    application.check(
        "shared = ['countries']\nexclude = ['jobs']",
        "schema",
        &["a", "b", "c", "gone"],
        &changes,
    );
}

#[test]
fn mysql_tells_similar_values_apart() {
    for flavor in Flavor::ALL {
        let server = MysqlServer::start(flavor, &[]);
        let mut application = mysql(server.create_database("app"));
        application.execute(ORGS);
        application.execute(
            "CREATE TABLE notes (id INT AUTO_INCREMENT PRIMARY KEY, org_id INT, a VARCHAR(9), b VARCHAR(9) CHARSET latin1, c TEXT,
                f FLOAT, d DOUBLE, j JSON, e ENUM('', 'x'), t DATETIME(6), bits BIT(64), raw BLOB, FOREIGN KEY (org_id) REFERENCES orgs (id));
             INSERT INTO notes (org_id, a, b, f, d, j, t) VALUES (1, 'x,', 'y', 1.0000001, 0.3, '[1]', '2020-01-01');
             CREATE TABLE old (org_id INT) ENGINE = MyISAM; CREATE TABLE sites (org_id INT, spot POINT)",
        );
        let changes = [
            ("INSERT INTO notes (org_id) VALUES (4)", ""),
            ("UPDATE notes SET a = 'x', b = ',y'", "1"),
            ("UPDATE notes SET a = 'X'", "1"),
            ("UPDATE notes SET a = 'X '", "1"),
            ("UPDATE notes SET c = ''", "1"),
            ("UPDATE notes SET f = 1.0000002", "1"),
            ("UPDATE notes SET d = 0.30000000000000004", "1"),
            ("UPDATE notes SET j = '[1.0]'", "1"),
            ("UPDATE notes SET e = ''", "1"),
            ("UPDATE notes SET t = '2020-01-01 00:00:00.000001'", "1"),
            ("UPDATE notes SET bits = ~0, raw = x'ff'", "1"),
            ("UPDATE notes SET bits = ~1", "1"),
            ("UPDATE notes SET raw = x'fe'", "1"),
            ("INSERT INTO old VALUES (2), (2)", "2"),
            ("INSERT INTO sites VALUES (3, POINT(1, 2))", "3"),
        ];
        application.check(
            "[links]\n'old.org_id' = 'orgs.id'\n'sites.org_id' = 'orgs.id'",
            "org_id",
            &IDS,
            &changes,
        );
        let of_database = [
            ("DO 0", ""),
            ("UPDATE notes SET c = 'new'", "app"),
            ("ALTER TABLE notes AUTO_INCREMENT = 50", "app"),
        ];
        application.check("", "schema", &["app"], &of_database);
        random::compare(&mut mysql(server.database()), 0, part::size(4, 80));
    }
}
