//! The examples of `operations` do what the program does.

use std::{env, fs};

use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox, tree},
};

#[test]
fn example_exports_a_snapshot_and_logs_success_and_failure() {
    let sandbox = Sandbox::new();
    fs::create_dir(sandbox.path("data")).expect("creates");
    fs::write(sandbox.path("data/a.txt"), "one").expect("writes");
    let tests = env::current_exe().expect("has a path");
    let export = |source: &str| {
        child::command(tests.with_file_name("../examples/export"))
            .args([sandbox.home(), sandbox.path(source)])
            .output()
            .expect("`cargo build --examples` has built it")
    };
    let exported = export("data");
    assert!(exported.status.success(), "{exported:?}");
    assert!(!export("missing").status.success());

    let cid = String::from_utf8(exported.stdout).expect("text");
    sandbox.ok(&["import", cid.trim(), "--into", "restored"]);
    assert_eq!(tree(&sandbox.path("restored")), tree(&sandbox.path("data")));
    let entries = sandbox.run(&["log", "show", "--json"]).objects();
    let exports = entries.iter().filter(|entry| entry["action"] == "export");
    let mut outcomes: Vec<_> = exports.map(|entry| entry["outcome"].as_str()).collect();
    outcomes.sort_unstable();
    assert_eq!(outcomes, [Some("failed"), Some("ok")]);
}

#[test]
fn example_restores_a_snapshot_and_logs_success_and_failure() {
    let sandbox = Sandbox::new();
    fs::create_dir(sandbox.path("data")).expect("creates");
    fs::write(sandbox.path("data/a.txt"), "one").expect("writes");
    sandbox.ok(&["export", "data"]);
    let tests = env::current_exe().expect("has a path");
    let restore = || {
        child::command(tests.with_file_name("../examples/restore"))
            .args([sandbox.home(), "latest".into(), sandbox.path("restored")])
            .output()
            .expect("`cargo build --examples` has built it")
    };
    let restored = restore();
    assert!(restored.status.success(), "{restored:?}");
    assert!(!restore().status.success(), "the target is not empty");

    assert_eq!(tree(&sandbox.path("restored")), tree(&sandbox.path("data")));
    let entries = sandbox.run(&["log", "show", "--json"]).objects();
    let imports = entries.iter().filter(|entry| entry["action"] == "import");
    let mut outcomes: Vec<_> = imports.map(|entry| entry["outcome"].as_str()).collect();
    outcomes.sort_unstable();
    assert_eq!(outcomes, [Some("failed"), Some("ok")]);
}

#[test]
fn example_reads_the_rows_of_a_table_without_erased_persons() {
    let sandbox = Sandbox::new();
    let sql = "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, note TEXT);
        INSERT INTO users VALUES (1, 'ann@example.org', 'it''s' || char(10) || 'me'), (2, 'bob@example.org', 'x'), (3, 'cy@example.org', NULL);";
    let database = rusqlite::Connection::open(sandbox.path("shop.sqlite")).expect("opens");
    database.execute_batch(sql).expect("runs");
    drop(database);
    sandbox.ok(&["export", "sqlite:shop.sqlite"]);
    sandbox.ok(&["subject", "map", "sqlite:shop.sqlite"]);
    sandbox.ok(&["subject", "erase", "bob@example.org", "--yes"]);
    let tests = env::current_exe().expect("has a path");
    let read = |table: &str| {
        let output = child::command(tests.with_file_name("../examples/read_table"))
            .arg(sandbox.home())
            .args(["latest", table])
            .output();
        CommandOutput::of(output.expect("`cargo build --examples` has built it"))
    };
    assert_eq!(
        read("users").succeeded().stdout.lines().collect::<Vec<_>>(),
        [
            r#"id="1" email="ann@example.org" note="it's\nme""#,
            r#"id="3" email="cy@example.org" note=NULL"#
        ]
    );
    let missing = read("orders");
    assert_eq!(missing.code, Some(1), "{missing:#?}");
    assert!(
        missing.stderr.contains("the snapshot has no table orders"),
        "{missing:#?}"
    );
    let entries = sandbox.run(&["log", "show", "--json"]).objects();
    let imports = entries.iter().filter(|entry| entry["action"] == "import");
    let outcomes: Vec<_> = imports.map(|entry| entry["outcome"].as_str()).collect();
    assert_eq!(outcomes, [Some("ok"), Some("failed")]);
}
