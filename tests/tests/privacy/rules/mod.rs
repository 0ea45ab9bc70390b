//! Rules for some rows, for many schemas, for parts of values, for passwords and for vectors.

mod conditions;
mod constraints;
mod elements;
mod passwords;
mod patterns;
mod vectors;

use souverain_tests::program::Sandbox;

use super::{SERVER, Service, new_database};

/// Returns a home, and a database with only these tables.
fn service(sql: &str) -> Service {
    let service = Service {
        sandbox: Sandbox::new(),
        url: new_database(),
    };
    service.sandbox.write("map.toml", "");
    service.sql(sql);
    service
}

/// Masks and restores the database, and returns the result of a query on the copy.
fn on_copy(service: &Service, rules: &str, query: &str) -> String {
    SERVER.psql(&service.restore(service.anonymize(rules, "DB")), query)
}
