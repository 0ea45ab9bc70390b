//! Conversions between engines, judged by what `psql` and `sqlite3` read from the target.

mod cells;
mod names;
mod property;

use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox, of_type},
};

use crate::postgres::SERVER;

/// Loss in the report of a dry run.
#[derive(Debug)]
struct Loss {
    /// The name that `--allow-loss` takes.
    column: String,
    kind: String,
}

/// Exports a source and imports it. If the dry run reports losses, checks that the import refuses, and then allows them.
fn convert(sandbox: &Sandbox, source: &str, target: &str) -> Vec<Loss> {
    sandbox.ok(&["export", source]);
    let import = ["import", "latest", "--into", target];
    let dry_run = sandbox.run(&[&import[..], &["--dry-run", "--json"]].concat());
    let report = dry_run.objects();
    let loss = |loss: &serde_json::Value| {
        let [table, column, kind] =
            ["table", "column", "kind"].map(|name| loss[name].as_str().expect("text"));
        Loss {
            column: format!("{}.{column}", table.trim_start_matches("public.")),
            kind: kind.to_owned(),
        }
    };
    let losses: Vec<_> = of_type(&report, "would_lose").iter().map(loss).collect();
    dry_run.exited((!losses.is_empty()).into(), "");
    if !losses.is_empty() {
        sandbox.run(&import).failed(1, "--allow-loss");
    }
    let allowed = losses
        .iter()
        .flat_map(|loss| ["--allow-loss", &loss.column]);
    sandbox.ok(&Vec::from_iter(import.into_iter().chain(allowed)));
    losses
}

/// Runs SQL in PostgreSQL, with times in UTC. Returns the output without the last newline.
fn psql(url: &str, sql: &str) -> String {
    let output = SERVER.psql(url, &format!("SET TimeZone = UTC;\n{sql}"));
    let rows = output.trim_start_matches("SET\n");
    rows.trim_end_matches('\n').to_owned()
}

/// Runs a script of any length in SQLite. Returns the output without the last newline.
fn sqlite(sandbox: &Sandbox, file: &str, sql: &str) -> String {
    sandbox.write("script.sql", sql);
    let mut command = child::command("sqlite3");
    command.args(["-bail", file, ".read script.sql"]);
    let ran = CommandOutput::run(command.current_dir(sandbox.path("")));
    let output = ran.succeeded().stdout;
    output.trim_end_matches('\n').to_owned()
}
