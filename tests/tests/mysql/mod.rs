//! Exports and imports of MySQL and MariaDB. `engines` has the tests that they share with other engines.

mod collations;
mod connections;
mod consistency;
mod failures;
mod managed;
mod protocols;
mod read_only;
mod rights;
mod round_trip;
mod versions;
mod vitess;

use std::{
    io::{BufRead, BufReader, Write},
    process::{Child, Stdio},
    time::{Duration, Instant},
};

use souverain_tests::{
    mysql::MysqlDatabase,
    program::{CommandOutput, Sandbox},
};

const VALUES: &str = include_str!("values.sql");
/// A table that is large enough for several connections, with code.
const LARGE: &str = "CREATE TABLE large (id int AUTO_INCREMENT PRIMARY KEY, up int, body text, UNIQUE (body(32)), FOREIGN KEY (up) REFERENCES large (id));
    INSERT INTO large WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 900) SELECT i, 1, repeat(md5(i), 200) FROM n;
    CREATE VIEW ids AS SELECT id FROM large;
    CREATE TRIGGER mark BEFORE INSERT ON large FOR EACH ROW SET NEW.up = NULL;";

/// Fills a database, and returns a home with its snapshot.
fn exported(source: &MysqlDatabase<'_>, sql: &str) -> Sandbox {
    let sandbox = Sandbox::new();
    source.execute(sql);
    let export = sandbox.run(&["export", &source.url()]);
    export.complete_unless(&["the history of versioned table"]);
    sandbox
}

fn import(sandbox: &Sandbox, url: &str, options: &[&str]) -> CommandOutput {
    sandbox.run(&[&["import", "latest", "--into", url], options].concat())
}

/// Returns a client that has run some statements, and keeps its locks until it is waited for.
fn holding(database: &MysqlDatabase<'_>, sql: &str) -> Child {
    let mut client = database.client();
    let mut client = client
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("starts");
    writeln!(
        client.stdin.as_ref().expect("piped"),
        "{sql}; SELECT 'held';"
    )
    .expect("writes");
    let mut lines = BufReader::new(client.stdout.as_mut().expect("piped")).lines();
    assert!(lines.any(|line| line.expect("reads") == "held"));
    client
}

/// Waits until the number of other sessions in a database that meet a condition is `count`.
fn await_sessions(database: &MysqlDatabase<'_>, condition: &str, count: &str) {
    let (name, deadline) = (&database.name, Instant::now() + Duration::from_secs(120));
    let query = format!(
        "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE DB = '{name}' AND {condition}"
    );
    while database.server.query(&query) != count {
        assert!(Instant::now() < deadline, "{query}");
        std::thread::sleep(Duration::from_millis(20));
    }
}
