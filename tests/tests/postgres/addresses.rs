//! Addresses as applications and administrators keep them.

use std::fs;

use souverain_tests::program::Sandbox;

use crate::postgres::{SERVER, exported};

#[test]
fn every_form_names_the_same_source_and_target() {
    let (sandbox, _, target) = exported("forms", "CREATE TABLE t AS SELECT 7 AS a");
    let port = SERVER.port();
    let service = format!(
        "[shop]\nhost=127.0.0.1\nport={port}\nuser=postgres\ndbname=forms_from\n\
        [copy]\nhost=127.0.0.1\nport={port}\nuser=postgres\ndbname=forms_to\n"
    );
    sandbox.write(".pg_service.conf", service);
    let forms = |database: &str, service: &str| {
        [
            format!("postgresql+psycopg2://postgres@127.0.0.1:{port}/{database}"),
            format!("jdbc:postgresql://127.0.0.1:{port}/{database}?user=postgres&currentSchema=a"),
            format!("host=127.0.0.1 port={port} user=postgres dbname='{database}'"),
            format!("service={service}"),
        ]
    };
    for (source, into) in forms("forms_from", "shop")
        .iter()
        .zip(forms("forms_to", "copy"))
    {
        sandbox.ok(&["export", source]);
        sandbox.ok(&["import", "latest", "--into", &into]);
        assert_eq!(SERVER.psql(&target, "TABLE t; DROP TABLE t"), "7\n");
    }
    // The service outranks these variables.
    let elsewhere = sandbox.path("").display().to_string();
    let variables = [("PGSERVICE", "shop"), ("PGHOST", &elsewhere)];
    sandbox
        .run_with(&variables, &["export", "postgres:///forms_from"])
        .succeeded();
    let listed = sandbox.ok(&["list", "--source", "service=shop"]);
    assert_eq!(listed.lines().count(), 5, "{listed}");
    (sandbox.run(&["export", "service=absent"]))
        .failed(1, "no service file defines the service \"absent\"");
}

#[test]
fn a_variable_keeps_the_password_out_of_arguments_and_files() {
    let (_, source, target) = exported(
        "variable",
        "CREATE TABLE users (id int PRIMARY KEY, email text); INSERT INTO users VALUES (1, 'a@example.org'), (2, 'b@example.org');
         CREATE ROLE variable LOGIN PASSWORD 'sesame'; GRANT ALL ON users TO variable;
         ALTER DATABASE variable_to OWNER TO variable",
    );
    let url = |database| {
        SERVER
            .tcp_url(database)
            .replace("postgres@", "variable:sesame@")
    };
    let (from, to, sandbox) = (url("variable_from"), url("variable_to"), Sandbox::new());
    let run = |value: &str, args: &[&str]| {
        let ran = sandbox.run_with(&[("DATABASE_URL", value)], args);
        assert!(!format!("{ran:?}").contains("sesame"), "{ran:#?}");
        ran
    };
    let env = "env:DATABASE_URL";
    run(&from, &["plan", "add", "nightly", env]).succeeded();
    run(&from, &["run", "nightly"]).succeeded();
    let listed = sandbox.ok(&["list", "--source", &SERVER.tcp_url("variable_from")]);
    assert_eq!(listed.lines().count(), 1, "{listed}");
    run(&from, &["subject", "map", env]).succeeded();
    let erase = ["subject", "erase", "a@example.org", "--yes"];
    run(&from, &erase).succeeded();
    assert_eq!(SERVER.psql(&source, "SELECT id FROM users"), "2\n");
    run(&to, &["import", "nightly", "--into", env]).succeeded();
    assert_eq!(SERVER.psql(&target, "SELECT id FROM users"), "2\n");
    // The map stays with its database when the variable names another one.
    let other = run(&to, &["subject", "erase", "b@example.org", "--yes"]);
    other.failed(1, "asks for a password");
    assert_eq!(SERVER.psql(&target, "SELECT id FROM users"), "2\n");
    for path in souverain_tests::program::tree(&sandbox.home()).keys() {
        let bytes = fs::read(sandbox.home().join(path)).unwrap_or_default();
        assert!(!bytes.windows(6).any(|part| part == b"sesame"), "{path:?}");
    }
    run("", &["export", env]).failed(1, "DATABASE_URL is not set");
    run("sesame", &["export", env]).failed(1, "does not hold the address");
    run("", &["export", &format!("env:{from}")]).failed(1, "not followed by the name");
}
