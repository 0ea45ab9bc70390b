//! Long rows and large files in a limited address space: the work succeeds, or the error names the limit.

use souverain_tests::{child, part};

use crate::souverain::{CommandOutput, Sandbox};

/// Runs the program with 420 MiB of address space, of which it needs about half for itself.
fn limited(sandbox: &Sandbox, args: &[&str]) -> CommandOutput {
    limited_to(420, sandbox, args)
}

fn limited_to(mib: u32, sandbox: &Sandbox, args: &[&str]) -> CommandOutput {
    let script = format!("ulimit -v {}; exec \"$0\" \"$@\"", mib << 10);
    let mut command = child::command("/bin/sh");
    command
        .args(["-c", &script])
        .arg(env!("CARGO_BIN_EXE_souverain"))
        .args(args)
        .env_clear()
        .env("SOUVERAIN_HOME", sandbox.home())
        .env("HOME", sandbox.path(""))
        .current_dir(sandbox.path(""));
    CommandOutput::of(command.output().expect("runs"))
}

fn sandbox_with(name: &str, content: &str) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.write(name, content);
    sandbox
}

#[test]
fn a_long_row_comes_out_again_and_masking_names_its_limit() {
    // Masking asks for 300 MiB and six times the row.
    let (pieces, mib) = part::size((1 << 16, 320), (1 << 20, 420));
    let text = |escaped: &str| format!("{escaped}{}", "x".repeat(56)).repeat(pieces);
    let json = format!("{{\"a\":\"{}\"}}\n{{\"a\":\"b\"}}\n", text("\\\"\\u0001"));
    let csv = format!("a\n\"{}\"\nb\n", text("\"\"\u{1}"));
    let sandbox = sandbox_with("t.jsonl", &json);
    limited(&sandbox, &["export", "jsonl:t.jsonl"]).succeeded();
    let dumped = limited(&sandbox, &["dump", "latest", "t", "--format", "csv"]);
    assert!(dumped.stdout == csv, "{}", dumped.stderr);
    let refused = limited_to(mib, &sandbox, &["anonymize", "jsonl:t.jsonl", "--draft"]);
    refused.exited(1, &format!("but the limit of the process is {mib} MiB"));
}

#[test]
fn elements_of_a_json_array_take_no_memory_of_their_own() {
    let object = format!("{{\"a\":[{}1]}}\n", "1,".repeat(9 << 20));
    let sandbox = sandbox_with("t.jsonl", &object);
    limited(&sandbox, &["export", "jsonl:t.jsonl"]).succeeded();
    let dumped = limited(&sandbox, &["dump", "latest", "t", "--format", "jsonl"]);
    assert!(dumped.stdout == object, "{}", dumped.stderr);
}

#[test]
fn lack_of_memory_is_not_reported_as_damage() {
    let sandbox = sandbox_with("t.sqlite", "");
    let database = rusqlite::Connection::open(sandbox.path("t.sqlite")).expect("opens");
    let create = "CREATE TABLE t AS SELECT zeroblob(120000000) AS b";
    database.execute_batch(create).expect("creates");
    sandbox.ok(&["export", "sqlite:t.sqlite"]);
    let refused = limited(
        &sandbox,
        &["import", "latest", "--into", "sqlite:new.sqlite"],
    );
    refused.exited(1, "allow the program more memory");
    assert!(!sandbox.path("new.sqlite").exists());
}

#[test]
fn two_thousand_tables_fit() {
    let sandbox = sandbox_with("t.sqlite", "");
    let database = rusqlite::Connection::open(sandbox.path("t.sqlite")).expect("opens");
    let tables: String = (0..2000)
        .map(|t| format!("CREATE TABLE t{t} AS SELECT {t} AS a;"))
        .collect();
    let create = format!("BEGIN; {tables} COMMIT");
    database.execute_batch(&create).expect("creates");
    limited(&sandbox, &["export", "sqlite:t.sqlite"]).succeeded();
}
