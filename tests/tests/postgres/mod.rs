//! PostgreSQL as source and target, with real servers and clients.

mod access;
mod addresses;
mod binary;
mod chains;
mod conversion;
mod converted_expressions;
mod converted_keys;
mod converted_migration;
mod converted_schemas;
mod defaults;
mod deployments;
mod encodings;
mod failures;
mod import;
mod order;
mod parallel;
mod plain;
mod refusals;
pub(crate) mod same;
mod selection;
mod snapshot;
mod staging;
mod streams;
mod tls;
mod tolerance;
mod torture;

use std::sync::LazyLock;

use souverain_tests::{
    postgres::PostgresServer,
    program::{CommandOutput, Sandbox},
};

pub(crate) static SERVER: LazyLock<PostgresServer> = LazyLock::new(PostgresServer::start);

/// Returns the URL of a database for another role.
fn url_of(role: &str, url: &str) -> String {
    url.replace("postgres@", &format!("{role}@"))
}

/// Creates a database with some SQL, exports it into a new home, and creates an empty database. Returns the home and both URLs.
fn exported(name: &str, sql: &str) -> (Sandbox, String, String) {
    let [source, target] =
        ["from", "to"].map(|side| SERVER.create_database(&format!("{name}_{side}")));
    SERVER.psql(&source, sql);
    let sandbox = Sandbox::new();
    sandbox.ok(&["export", &source]);
    (sandbox, source, target)
}

/// Imports the latest snapshot.
fn import_latest(sandbox: &Sandbox, target: &str, options: &[&str]) -> CommandOutput {
    sandbox.run(&[&["import", "latest", "--into", target], options].concat())
}
