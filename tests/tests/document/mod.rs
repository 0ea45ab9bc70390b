//! Round trips through a JSON file: `export --format json --output` and `import --input`.

mod commands;
mod edits;
mod engines;
mod exact;
mod folders;

use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox, pipe},
};

use crate::postgres::SERVER;

const SHOP: &str = "CREATE TABLE tenants (id integer PRIMARY KEY, name text NOT NULL);
    CREATE TABLE orders (id integer PRIMARY KEY, tenant_id integer NOT NULL REFERENCES tenants, total numeric(8,2), note text);
    CREATE INDEX by_tenant ON orders (tenant_id);
    INSERT INTO tenants VALUES (1, 'first'), (2, 'second');
    INSERT INTO orders VALUES (10, 1, 1.5, 'apples'), (11, 2, 20, 'pears'), (12, 1, NULL, 'crème');";

/// Returns a home with the database `shop.db`.
fn shop() -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.sqlite("shop.db", SHOP);
    sandbox
}

/// Runs a command whose arguments have no spaces.
fn run(sandbox: &Sandbox, command: &str) -> CommandOutput {
    sandbox.run(&command.split(' ').collect::<Vec<_>>())
}

fn export(sandbox: &Sandbox, source: &str, file: &str) {
    sandbox.ok(&["export", source, "--format", "json", "--output", file]);
}

fn import(sandbox: &Sandbox, input: &str, target: &str) -> CommandOutput {
    sandbox.run(&["import", "--input", input, "--into", target])
}

fn jq(sandbox: &Sandbox, arguments: &[&str], file: &str) -> String {
    let mut jq = child::command("jq");
    let output = pipe(jq.args(arguments).arg(sandbox.path(file)), b"");
    String::from_utf8(output).expect("UTF-8")
}

/// Returns the rows of a table as `jq` prints them.
fn rows(sandbox: &Sandbox, file: &str, table: &str) -> String {
    let filter = format!(".tables[] | select(.name == {table:?}) | .rows[]");
    jq(sandbox, &["-c", &filter], file)
}

/// Returns the URL of a new PostgreSQL database.
fn database(name: &str, sql: &str) -> String {
    let url = SERVER.create_database(&format!("document_{name}"));
    SERVER.psql(&url, sql);
    url
}

/// Returns the rows of a SQLite database with their storage classes and rowids.
fn dump(sandbox: &Sandbox, file: &str) -> Vec<String> {
    let mut sqlite = child::command("sqlite3");
    let output = pipe(sqlite.arg(sandbox.path(file)), b".dump --preserve-rowids\n");
    let lines = output.split(|byte| *byte == b'\n');
    let mut lines: Vec<_> = lines.map(|line| line.escape_ascii().to_string()).collect();
    lines.sort();
    lines
}
