//! SQLite databases of applications: they write during an export, and have their own collations.

use std::{
    fs,
    io::Write,
    process::Stdio,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    thread,
    time::Duration,
};

use rusqlite::Connection;

use crate::souverain::{CommandOutput, Sandbox, noise};

/// Both tables always have the same sum.
const SHOP: &str = "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1);
    CREATE TABLE debits (id INTEGER PRIMARY KEY, tenant REFERENCES tenants, amount, filler);
    CREATE TABLE credits (id INTEGER PRIMARY KEY, tenant REFERENCES tenants, amount, filler);
    INSERT INTO debits WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000)
        SELECT i, 1, 0, zeroblob(200) FROM n;
    INSERT INTO credits SELECT * FROM debits";
const TRANSFER: &str = "PRAGMA synchronous=OFF; BEGIN IMMEDIATE;
    UPDATE debits SET amount = amount + 1 WHERE id % 20 = 0;
    UPDATE credits SET amount = amount + 1 WHERE id % 20 = 1; COMMIT";
const BALANCE: &str =
    "SELECT count(*) || ' rows, ' || (sum(amount) - (SELECT sum(amount) FROM credits)) FROM debits";
const RULES: &str = "tables.tenants = { id = 'keep' }
    tables.debits = { id = 'keep', amount = 'keep', filler = 'null' }
    tables.credits = { id = 'keep', amount = 'keep', filler = 'null' }";

fn shop(journal_mode: &str) -> Sandbox {
    let sandbox = Sandbox::new();
    fs::create_dir(sandbox.path("app")).expect("creates");
    execute(
        &sandbox,
        &format!("PRAGMA journal_mode={journal_mode}; {SHOP}"),
    );
    sandbox
}

/// Changes the database as a web application does, with a connection for each request.
fn execute(sandbox: &Sandbox, sql: &str) {
    let database = Connection::open(sandbox.path("app/shop.db")).expect("opens");
    database
        .busy_timeout(Duration::from_secs(600))
        .expect("sets");
    database.execute_batch(sql).expect("runs");
}

fn run(sandbox: &Sandbox, command: &str) -> CommandOutput {
    sandbox
        .run(&Vec::from_iter(command.split(' ')))
        .complete_unless(&["open-database", "changed-file"])
}

fn text(database: &Connection, sql: &str) -> String {
    database
        .query_row(sql, [], |row| row.get(0))
        .expect("reads")
}

fn restored(sandbox: &Sandbox, cid: &str) -> Connection {
    let import = format!(
        "import {} --source shop --into copy.db --replace --yes",
        cid.trim()
    );
    run(sandbox, &import);
    Connection::open(sandbox.path("copy.db")).expect("opens")
}

#[test]
fn sees_a_transaction_between_the_folder_and_its_database() {
    let sandbox = shop("WAL");
    let args = ["export", "app", "-", "sqlite:app/shop.db"];
    let mut export = sandbox.command(&args);
    export
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut export = export.spawn().expect("starts");
    // This does not fit into the pipe, so the export is past the folder afterwards.
    let input = export.stdin.as_mut().expect("piped");
    input.write_all(&noise(2 << 20)).expect("writes");
    // Without a lock of the export, the first connection deletes the log, and the second begins another one.
    execute(&sandbox, TRANSFER);
    execute(&sandbox, "CREATE TABLE later AS SELECT * FROM debits");
    let ended = CommandOutput::of(export.wait_with_output().expect("ends"));
    let copy = restored(&sandbox, &ended.succeeded().stdout);
    assert_eq!(text(&copy, "SELECT count(*) || '' FROM later"), "2000");
}

/// Stops the writer, also if the test fails.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

/// Takes over five seconds, because it exports and restores in many ways beside a busy writer.
#[test]
fn exports_are_consistent_with_a_live_writer() {
    for journal_mode in ["WAL", "DELETE"] {
        let (sandbox, is_done) = (shop(journal_mode), AtomicBool::new(false));
        fs::hard_link(sandbox.path("app/shop.db"), sandbox.path("link")).expect("links");
        sandbox.write("app/1.txt", "");
        sandbox.write("rules.toml", RULES);
        run(
            &sandbox,
            "plan add nightly app sqlite:app/shop.db --exclude shop.db*",
        );
        thread::scope(|scope| {
            let _stop = StopOnDrop(&is_done);
            scope.spawn(|| {
                while !is_done.load(Relaxed) {
                    execute(&sandbox, TRANSFER);
                }
            });
            for command in [
                "export app sqlite:app/shop.db",
                "export sqlite:app/shop.db app",
                "export link sqlite:app/shop.db",
                "export sqlite:app/shop.db app sqlite:app/shop.db",
                "export app sqlite:app/shop.db --tenant tenants.id=1 --shared-files app/**",
                "anonymize sqlite:app/shop.db --rules rules.toml",
                "run nightly",
            ] {
                let output = run(&sandbox, command).stdout;
                let cid = output
                    .split_whitespace()
                    .find(|word| word.starts_with("bafy"));
                let copy = restored(&sandbox, cid.expect("a CID"));
                assert_eq!(
                    text(&copy, BALANCE),
                    "2000 rows, 0",
                    "{journal_mode}: {command}"
                );
            }
        });
        let live = Connection::open(sandbox.path("app/shop.db")).expect("opens");
        assert_eq!(text(&live, "PRAGMA integrity_check"), "ok");
        assert_eq!(text(&live, BALANCE), "2000 rows, 0");
    }
}

#[test]
fn all_commands_take_a_collation_of_the_application() {
    let sandbox = shop("DELETE");
    execute(
        &sandbox,
        "DROP TABLE debits; DROP TABLE credits;
        CREATE TABLE labels (name TEXT PRIMARY KEY COLLATE NOCASE, tenant REFERENCES tenants) WITHOUT ROWID;
        INSERT INTO labels VALUES ('a', 1), ('B', 1);
        PRAGMA writable_schema=ON; UPDATE sqlite_master SET sql = replace(sql, 'NOCASE', 'appcase')",
    );
    let rules = "tables.tenants = { id = 'keep' }\ntables.labels = { name = 'keep' }";
    sandbox.write("rules.toml", rules);
    run(&sandbox, "plan add nightly sqlite:app/shop.db");
    run(&sandbox, "run nightly");
    for (number, command) in [
        "export sqlite:app/shop.db",
        "export sqlite:app/shop.db --tenant tenants.id=1",
        "anonymize sqlite:app/shop.db --rules rules.toml",
    ]
    .into_iter()
    .enumerate()
    {
        let made = run(&sandbox, command).stdout;
        let cid = made.trim();
        for restore in ["import", "migrate"] {
            let file = format!("{restore}{number}.db");
            let said = run(&sandbox, &format!("{restore} {cid} --quiet --into {file}")).stderr;
            assert!(
                said.contains("(appcase): run `REINDEX`"),
                "{command}: {said}"
            );
            let copy = Connection::open(sandbox.path(&file)).expect("opens");
            let schema = text(&copy, "SELECT sql FROM sqlite_master WHERE name = 'labels'");
            assert!(schema.contains("COLLATE appcase,"), "{schema}");
        }
        let rows = run(&sandbox, &format!("dump {cid} labels --format csv")).stdout;
        assert_eq!(Vec::from_iter(rows.lines()), ["name,tenant", "a,1", "B,1"]);
        run(
            &sandbox,
            &format!("drill {cid} -i home/identity.txt --against sqlite:app/shop.db"),
        );
    }
}
