//! The Python package, with its example on each database server. Installing it and starting Chromium take long.

use std::{env, process::Command};

use souverain_tests::{
    child, mysql::Flavor, namespace, npm, postgres::PostgresServer, program::program, tools,
};

use super::succeed;

const PROJECT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// Runs a command with a PostgreSQL server, and with the package as pip installs it from a copy of `python/`.
fn run_with_package(command: &mut Command) -> String {
    let flask = tools::installed("flask");
    let libraries = flask.ancestors().nth(2);
    let libraries = libraries.expect("FOLDER/bin/flask");
    let folder = tempfile::tempdir().expect("a temporary directory");
    let mut copy = child::command("cp");
    succeed(
        copy.args(["-R", &format!("{PROJECT}/cli/python")])
            .arg(folder.path()),
    );
    let install =
        "-m pip install --no-index --no-deps --no-build-isolation --target installed ./python";
    succeed(
        child::command("python3")
            .args(install.split(' '))
            .env("PYTHONPATH", libraries)
            .current_dir(folder.path()),
    );
    let installed = folder.path().join("installed");
    let packages = env::join_paths([installed.as_path(), libraries]).expect("no colon");
    let postgres = PostgresServer::start();
    succeed(
        command
            .env("PYTHONPATH", packages)
            .env("POSTGRES_URL", postgres.tcp_url("postgres"))
            .env("SOUVERAIN", program())
            .env("PROJECT", PROJECT),
    )
}

#[test]
fn client_and_blueprint_pass_their_tests() {
    let output = run_with_package(
        child::command("python3")
            .args(["-m", "pytest", "-q", "-p", "no:cacheprovider"])
            .env("MYSQL_URL", Flavor::Mysql.shared().named("mysql").url())
            .env("MARIADB_URL", Flavor::Mariadb.shared().named("mysql").url())
            .current_dir(format!("{PROJECT}/cli/python/tests")),
    );
    assert!(!output.contains("skipped"), "{output}");
}

#[test]
fn tenant_of_the_example_opens_its_data_in_a_browser_without_the_server() {
    namespace::isolated(
        || (npm::install("console"), tools::installed("flask")),
        run_story_in_chromium,
    );
}

fn run_story_in_chromium() {
    let output = run_with_package(
        child::command("node")
            .args(["--test", "story.js"])
            .current_dir(npm::install("console")),
    );
    assert!(!output.contains("# pass 0"), "{output}");
}
