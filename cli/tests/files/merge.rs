//! Merges into read-only directories, and beside the journals of SQLite.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    process::{Child, Stdio},
};

use souverain_tests::child;

use super::{mode, run_unprivileged, sandbox_with, set_mode};
use crate::souverain::Sandbox;

const MERGE: [&str; 5] = ["import", "latest", "--into", "src", "--merge"];
const CREATE: &str = "CREATE TABLE t(a); INSERT INTO t VALUES ('saved')";

/// Returns a process that has run some statements, and keeps `src/app.db` open.
fn application(sandbox: &Sandbox, statements: &str) -> Child {
    let mut command = child::command("sqlite3");
    command.arg(sandbox.path("src/app.db"));
    let spawned = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let mut process = spawned.expect("runs");
    let input = process.stdin.as_mut().expect("is piped");
    writeln!(input, "{statements}; SELECT count(*) FROM t;").expect("writes");
    let mut output = BufReader::new(process.stdout.as_mut().expect("is piped"));
    assert!(output.read_line(&mut String::new()).expect("reads") > 0);
    process
}

fn crash(mut process: Child) {
    process.kill().expect("kills");
    process.wait().expect("ends");
}

fn assert_refused(sandbox: &Sandbox, more: &[&str], text: &str) {
    let before = fs::read(sandbox.path("src/app.db")).ok();
    for how in [&["--dry-run"][..], &[]] {
        sandbox.run(&[&MERGE, more, how].concat()).exited(1, text);
    }
    assert_eq!(fs::read(sandbox.path("src/app.db")).ok(), before);
}

#[test]
fn merges_into_read_only_directories_of_the_user() {
    let files = [
        "src/lost",
        "src/frozen/kept",
        "src/frozen/deep/changed",
        "src/frozen/gone/f",
    ];
    let sandbox = sandbox_with(&files.map(|path| (path, "saved")));
    let directories = ["src/frozen/gone", "src/frozen/deep", "src/frozen", "src"];
    let set_modes = |all: &[&str], mode| all.iter().for_each(|one| set_mode(&sandbox, one, mode));
    set_modes(&directories, 0o555);
    sandbox.ok(&["export", "src"]);
    set_modes(&directories, 0o755);
    fs::remove_file(sandbox.path("src/lost")).expect("removes");
    fs::remove_dir_all(sandbox.path("src/frozen/gone")).expect("removes");
    sandbox.write("src/frozen/deep/changed", "spoiled");
    set_modes(&directories[1..], 0o555);
    run_unprivileged(&sandbox, &MERGE).succeeded();
    assert_eq!(files.map(|path| sandbox.read(path)), ["saved"; 4]);
    assert_eq!(directories.map(|path| mode(&sandbox, path)), [0o555; 4]);
    set_modes(&directories, 0o755);
    // An empty target is filled entry by entry, out of a root that is read-only too.
    fs::create_dir(sandbox.path("empty")).expect("creates");
    run_unprivileged(&sandbox, &["import", "latest", "--into", "empty"]).succeeded();
    assert_eq!(sandbox.read("empty/frozen/kept"), "saved");
    for path in directories {
        set_mode(&sandbox, &path.replace("src", "empty"), 0o755);
    }
}

#[test]
fn refuses_to_put_a_database_beside_a_stale_journal() {
    for (mode, begin, journal) in [("WAL", "", "-wal"), ("DELETE", "BEGIN;", "-journal")] {
        let sandbox = sandbox_with(&[("src/notes", "text")]);
        sandbox.sqlite(
            "src/app.db",
            &format!("PRAGMA journal_mode={mode}; {CREATE}"),
        );
        sandbox.ok(&["export", "src"]);
        crash(application(
            &sandbox,
            &format!("{begin} UPDATE t SET a = 'spoiled'"),
        ));
        let journal = format!("src/app.db{journal}");
        assert_refused(&sandbox, &[], &journal);
        fs::remove_file(sandbox.path("src/app.db")).expect("removes");
        assert_refused(&sandbox, &["--path", "app.db"], &journal);
        // Neither an empty journal, nor unused shared memory, nor the namesake of another file does harm.
        sandbox.write(&journal, "");
        sandbox.write("src/notes-journal", "text");
        sandbox.ok(&MERGE);
        assert_eq!(sandbox.sqlite("src/app.db", "SELECT a FROM t"), "saved\n");
    }
}

#[test]
fn restores_a_database_only_together_with_its_journal() {
    let sandbox = sandbox_with(&[("src/notes", "text")]);
    sandbox.sqlite("src/app.db", &format!("PRAGMA journal_mode=WAL; {CREATE}"));
    crash(application(&sandbox, "UPDATE t SET a = 'in the journal'"));
    sandbox.incomplete(&["export", "src"]);
    crash(application(&sandbox, "UPDATE t SET a = 'spoiled'"));
    for path in ["app.db", "app.db-wal"] {
        assert_refused(&sandbox, &["--path", path], "app.db-wal to another version");
    }
    sandbox.incomplete(&MERGE);
    let rows = sandbox.sqlite("src/app.db", "SELECT a FROM t");
    assert_eq!(rows, "in the journal\n");
    let reader = application(&sandbox, "");
    assert_refused(
        &sandbox,
        &[],
        "another program has this SQLite database open",
    );
    crash(reader);
}
