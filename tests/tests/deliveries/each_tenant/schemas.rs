//! Each tenant has a schema of PostgreSQL.

use std::fs;

use souverain_tests::{
    postgres::PostgresServer,
    program::{CommandOutput, tree},
};

use super::{Ran, Service, TENANTS};

#[test]
fn each_schema_of_postgresql_goes_to_its_tenant() {
    let (server, service) = (PostgresServer::start(), Service::without_tenants());
    let url = server.create_database("saas");
    server.psql(
        &url,
        "CREATE TABLE countries (code text PRIMARY KEY); INSERT INTO countries VALUES ('fr')",
    );
    for name in TENANTS {
        server.psql(&url, &format!(
            "CREATE SCHEMA {name}_schema;
             CREATE TABLE {name}_schema.users (id text PRIMARY KEY, country text REFERENCES countries);
             INSERT INTO {name}_schema.users VALUES ('{name}-user', 'fr')"
        ));
        service.add(name, &format!("{name}_schema"));
    }
    let export = ["export", &url, "--each-tenant", "schema", "--json"];
    let mut command = service.sandbox.command(&export);
    command
        .env("PATH", server.search_path())
        .env("SOUVERAIN_TENANTS", "tenants");
    Ran::of(CommandOutput::run(&mut command)).delivered_to_all();
    for name in TENANTS {
        service.as_tenant(
            name,
            &[
                "import",
                "latest",
                "--into",
                name,
                "-i",
                "reader/identity.txt",
            ],
        );
        let (out, mut seen) = (service.sandbox.path(name), service.log(name));
        for path in tree(&out)
            .into_keys()
            .map(|path| out.join(path))
            .filter(|path| path.is_file())
        {
            seen += &fs::read_to_string(path).expect("is text");
        }
        for other in TENANTS {
            let found = [format!("{other}-user"), format!("{other}_schema")]
                .map(|text| seen.contains(&text));
            assert_eq!(found, [other == name; 2], "{name}, {other}: {seen}");
        }
    }
}
