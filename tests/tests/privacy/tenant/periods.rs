//! Foreign keys with `PERIOD`, which PostgreSQL has since version 18.

use souverain_tests::{
    postgres::{PostgresServer, Version},
    program::{CommandOutput, Sandbox},
};

/// Customer 1 has two versions in the first tenant. The second tenant has used the number since.
const HOTEL: &str = "
    CREATE EXTENSION btree_gist;
    CREATE TYPE weights AS RANGE (subtype = float8);
    CREATE TABLE tenants (id int PRIMARY KEY); INSERT INTO tenants VALUES (1), (2);
    CREATE TABLE customers (id int, tenant_id int NOT NULL REFERENCES tenants, email text, valid tstzrange,
        PRIMARY KEY (id, valid WITHOUT OVERLAPS));
    INSERT INTO customers VALUES (1, 1, 'ann@corp.test', '(,2020-01-01)'), (1, 1, 'ann@corp.test', '[2020-01-01,2022-01-01)'),
        (1, 2, 'bob@corp.test', '[2022-01-01,)');
    CREATE TABLE rates (code text, weight weights_multirange, price int, UNIQUE (code, weight WITHOUT OVERLAPS));
    INSERT INTO rates VALUES ('a', '{[0,2),[10,20)}', 1), ('a', '{[2,10)}', 2), ('a', '{[20,)}', 3);
    CREATE TABLE bookings (id int PRIMARY KEY, customer_id int NOT NULL, stay tstzrange NOT NULL, rate text, weight weights_multirange,
        FOREIGN KEY (customer_id, PERIOD stay) REFERENCES customers,
        FOREIGN KEY (rate, PERIOD weight) REFERENCES rates (code, PERIOD weight));
    INSERT INTO bookings VALUES (1, 1, '[2019-12-01,2020-02-01)', 'a', '{[1,2),[15,20]}'), (2, 1, '[2021-12-01,2022-01-01)', NULL, NULL),
        (3, 1, '[2022-01-01,2022-02-01)', 'a', '{[2,9.5]}')";
const ROWS: &str = "SELECT (SELECT array_agg(id ORDER BY id) FROM bookings), (SELECT array_agg(price ORDER BY price) FROM rates),
    (SELECT count(*) FROM customers)";

#[test]
fn period_refers_to_each_row_that_overlaps_it() {
    let server = PostgresServer::start_version(Version::Newest, "");
    let url = server.create_database("hotel");
    server.psql(&url, HOTEL);
    let sandbox = Sandbox::new();
    let run = |command: &str| {
        let mut command = sandbox.command(&Vec::from_iter(command.split_whitespace()));
        CommandOutput::run(command.env("PATH", server.search_path()))
    };
    let restored = |name: &str, command: &str| {
        let cid = run(command).succeeded().stdout;
        let copy = server.create_database(name);
        run(&format!("import {cid} --into {copy}")).succeeded();
        server.psql(&copy, ROWS)
    };
    run(&format!("export {url} --tag all")).succeeded();
    sandbox.write("bare.toml", "shared = []");
    assert_eq!(
        restored(
            "live",
            &format!("export {url} --tenant tenants.id=1 --map bare.toml")
        ),
        "{1,2}|{1,3}|2\n"
    );
    assert_eq!(
        restored(
            "stored",
            "export --from all --tenant tenants.id=2 --map bare.toml"
        ),
        "{3}|{2}|1\n"
    );

    let import = |mode: &str| {
        run(&format!(
            "import all --into {url} --tenant tenants.id=1 {mode}"
        ))
    };
    server.psql(&url, "DELETE FROM bookings WHERE id = 1; DELETE FROM customers WHERE lower_inf(valid); DELETE FROM rates WHERE price = 3");
    import("--put-back").failed(1, "a part of their period");
    server.psql(&url, "INSERT INTO rates VALUES ('a', '{[20,)}', 3)");
    import("--put-back").succeeded();
    assert_eq!(server.psql(&url, ROWS), "{1,2,3}|{1,2,3}|3\n");
    import("--new-ids").succeeded();
    assert_eq!(
        restored(
            "added",
            &format!("export {url} --tenant tenants.id=3 --map bare.toml")
        ),
        "{4,5}|{1,3}|2\n"
    );

    run(&format!("subject map {url}")).succeeded();
    run("subject erase bob@corp.test --all-tenants --yes").succeeded();
    assert_eq!(server.psql(&url, ROWS), "{1,2,4,5}|{1,2,3}|4\n");
}
