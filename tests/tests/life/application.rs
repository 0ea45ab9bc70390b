//! The database and the uploads of the service, written from the model and read from a restored delivery.

use std::{collections::BTreeSet, fs, path::Path};

use rusqlite::Connection;
use souverain_tests::program::{noise, tree};

use super::model::{Customer, Data};

const SCHEMA: &str = "PRAGMA synchronous = OFF; BEGIN;
    CREATE TABLE IF NOT EXISTS tenants (id INTEGER PRIMARY KEY, slug TEXT NOT NULL UNIQUE, name TEXT, created_at TEXT, fraud_score TEXT);
    CREATE TABLE IF NOT EXISTS orders (name TEXT PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants);
    CREATE TABLE IF NOT EXISTS carts (name TEXT PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants);
    DELETE FROM orders; DELETE FROM carts; DELETE FROM tenants;";
pub(super) const MAP: &str = "tenant = 'tenants.id'
withhold = ['tenants.fraud_score']
[owners]
tenants = { column = 'id' }
orders = { column = 'tenant_id' }
carts = { via = 'tenant_id' }
";

/// Makes a new file the largest block of its delivery.
const FILE_LEN: usize = 40_000;

/// Leaves unchanged files alone, so that deliveries reuse their blocks.
pub(super) fn write(folder: &Path, customers: &[Customer]) {
    let database = Connection::open(folder.join("app.sqlite")).expect("opens");
    database.execute_batch(SCHEMA).expect("runs");
    let mut folders = BTreeSet::new();
    for customer in customers {
        let key = customer.primary_key;
        let insert =
            "INSERT INTO tenants VALUES (?, ?, ?, datetime(?, 'unixepoch'), 'operator-only')";
        let row = (key, &customer.id, &customer.name, customer.created_s);
        database.execute(insert, row).expect("inserts");
        let uploads = folder.join("uploads").join(&customer.id);
        fs::create_dir_all(&uploads).expect("creates");
        for name in &customer.data {
            let (kind, _) = name.split_once('-').expect("a kind");
            if kind != "file" {
                let insert = format!("INSERT INTO {kind}s VALUES (?, ?)");
                database.execute(&insert, (name, key)).expect("inserts");
            } else if !uploads.join(name).exists() {
                fs::write(uploads.join(name), content(name)).expect("writes");
            }
        }
        folders.insert(uploads);
    }
    database.execute_batch("COMMIT").expect("commits");
    for entry in fs::read_dir(folder.join("uploads")).expect("lists") {
        let path = entry.expect("an entry").path();
        if !folders.contains(&path) {
            fs::remove_dir_all(path).expect("deletes");
        }
    }
}

/// Counts an emptied file as missing.
pub(super) fn read(folder: &Path) -> Data {
    let database = Connection::open(folder.join("app.sqlite")).expect("opens");
    let tenants = database.query_row("SELECT count(*) FROM tenants", (), |row| row.get(0));
    assert_eq!(tenants, Ok(1), "only its own: rows of tenants");
    let bytes = fs::read(folder.join("app.sqlite")).expect("reads");
    assert!(
        !String::from_utf8_lossy(&bytes).contains("operator-only"),
        "only its own: withheld data"
    );
    let query = database.prepare("SELECT name FROM orders UNION SELECT name FROM carts");
    let mut query = query.expect("a query");
    let rows = query.query_map((), |row| row.get(0)).expect("runs");
    let mut data: Data = rows.map(|name| name.expect("a text")).collect();
    for path in tree(folder).into_keys() {
        let name = path.file_name().expect("a name").display().to_string();
        if name.starts_with("file-") {
            let found = fs::read(folder.join(path)).expect("reads");
            if found.is_empty() {
                continue;
            }
            assert!(found == content(&name), "all of its own: {name} differs");
            data.insert(name);
        }
    }
    data
}

fn content(name: &str) -> Vec<u8> {
    let number = name.trim_start_matches("file-").parse();
    noise(number.expect("a number"), FILE_LEN)
}
