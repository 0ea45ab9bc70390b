//! The example of the README works as typed.

use std::{env, fs};

use souverain_tests::{
    child, namespace,
    postgres::PostgresServer,
    program::{CommandOutput, Sandbox, program},
};

/// Has the shape of pagila: a catalogue without a store, and a customer who rents at another store.
const STORES: &str = "
    CREATE TABLE store (store_id int PRIMARY KEY);
    CREATE TABLE actor (id int PRIMARY KEY);
    CREATE TABLE category (id int PRIMARY KEY);
    CREATE TABLE film (id int PRIMARY KEY);
    CREATE TABLE film_actor (film int REFERENCES film, actor int REFERENCES actor);
    CREATE TABLE customer (name text PRIMARY KEY, store_id int NOT NULL REFERENCES store);
    CREATE TABLE inventory (id int PRIMARY KEY, film int REFERENCES film, store_id int NOT NULL REFERENCES store);
    CREATE TABLE rental (id int PRIMARY KEY, customer text NOT NULL REFERENCES customer, inventory int NOT NULL REFERENCES inventory);
    CREATE TABLE payment (rental int NOT NULL REFERENCES rental);
    INSERT INTO store VALUES (1), (2);
    INSERT INTO film VALUES (7);
    INSERT INTO customer VALUES ('ann', 1), ('bob', 2);
    INSERT INTO inventory VALUES (1, 7, 1);
    INSERT INTO rental VALUES (1, 'bob', 1)";

#[test]
fn example_delivers_one_store_to_a_subscriber() {
    // The namespace ends the server even if the example fails before its `kill`.
    namespace::isolated(|| (), run_example);
}

fn run_example() {
    let readme =
        fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../README.md")).expect("reads");
    let mut blocks = readme
        .split("```")
        .filter_map(|block| block.strip_prefix("sh\n"));
    let example = blocks
        .find(|block| block.contains("subscribe"))
        .expect("an example");
    let server = PostgresServer::start();
    let url = server.create_database("pagila");
    server.psql(&url, STORES);
    let sandbox = Sandbox::empty();
    let path = env::var("PATH").expect("is set");
    let mut shell = child::command("bash");
    shell
        .args([
            "-ec",
            &format!("trap 'kill $(jobs -p) || true; wait' EXIT\n{example}"),
        ])
        .env_clear()
        .env(
            "PATH",
            format!("{}:{path}", program().with_file_name("").display()),
        )
        .env("HOME", sandbox.path(""))
        .env("DATABASE_URL", url)
        .current_dir(sandbox.path(""));
    CommandOutput::run(&mut shell).succeeded();
    let lines = |table| {
        sandbox
            .read(&format!("restored/public.{table}.csv"))
            .replace('\r', "")
    };
    assert_eq!(lines("customer"), "name,store_id\nann,1\n");
    assert_eq!(lines("film"), "id\n7\n");
}
