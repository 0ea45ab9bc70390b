//! An erasure in the home of the server reaches the tenants of the person, and tells them nothing about others.

mod foreign_rows;
mod former;
mod hand_on;
mod migrations;
mod new_ids;
mod withheld;

use std::{fs, sync::Arc};

use data_encoding::BASE64;
use serde_json::{Value, json};
use snapshot::keys::{Identities, NoPrompt};
use souverain_tests::program::{CommandOutput, Sandbox, of_type};

use super::service::{self, run, sync};
use crate::postgres::SERVER;

/// Alice has an account that two tenants share, and is also a customer of `globex`.
const SHOP: &str = "
    CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT);
    CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, last_name TEXT);
    CREATE TABLE orders (id INTEGER PRIMARY KEY, tenant_id INTEGER NOT NULL REFERENCES tenants, user_id INTEGER NOT NULL REFERENCES users);
    CREATE TABLE customers (id INTEGER PRIMARY KEY, tenant_id INTEGER NOT NULL REFERENCES tenants, email TEXT, last_name TEXT);
    INSERT INTO tenants VALUES (1, 'acme'), (2, 'globex'), (3, 'initech');
    INSERT INTO users VALUES (7, 'alice@example.org', 'Archer'), (8, 'bob@example.org', 'Baker');
    INSERT INTO orders VALUES (1, 1, 7), (2, 2, 7), (3, 1, 8), (4, 3, 8);
    INSERT INTO customers VALUES (1, 2, 'alice@example.org', 'Archer'), (2, 3, 'carol@example.org', 'Cook');";
const ALICE: &str = "alice@example.org";
const NAMES: [&str; 3] = ["acme", "globex", "initech"];
const TENANTS: [(&str, &str); 1] = [("SOUVERAIN_TENANTS", "tenants")];

/// Server that has made one delivery to each tenant.
struct Service {
    server: Sandbox,
    nodes: [Sandbox; 3],
}

impl Service {
    fn shop() -> Self {
        let server = Sandbox::new();
        server.sqlite("shop.sqlite", SHOP);
        Self::new(server, "sqlite:shop.sqlite", "tenant_id", ["1", "2", "3"])
    }

    fn new(server: Sandbox, database: &str, each: &str, ids: [&str; 3]) -> Self {
        let service = Self::without_deliveries(server, ids);
        service.ok(&["subject", "map", database]);
        service.ok(&["plan", "add", "nightly", database, "--each-tenant", each]);
        service.ok(&["run", "nightly"]);
        service
    }

    fn without_deliveries(server: Sandbox, ids: [&str; 3]) -> Self {
        let nodes = NAMES.map(|_| Sandbox::new());
        let service = Self { server, nodes };
        for ((name, id), node) in NAMES.iter().zip(ids).zip(&service.nodes) {
            let recipients = fs::read_to_string(node.home().join("recipients.txt")).expect("reads");
            let recipient = recipients.lines().find(|line| line.starts_with("age1"));
            let recipient = recipient.expect("a recipient");
            service.ok(&["tenant", "add", name, "--id", id, "--to", recipient]);
        }
        service
    }

    fn ok(&self, args: &[&str]) -> CommandOutput {
        self.server
            .run_with(&TENANTS, args)
            .complete_unless(&["request-stays-open"])
    }

    /// Erases Alice, and returns the tenants that the result names.
    fn erase(&self, options: &[&str]) -> (Value, CommandOutput) {
        let ran = self.ok(&[&["subject", "erase", ALICE, "--yes", "--json"], options].concat());
        let tenants = of_type(&ran.objects(), "subject_erased")[0]["tenants"].clone();
        (tenants, ran)
    }

    fn hosted(&self, tenant: usize, args: &[&str]) -> String {
        let home = format!("tenants/{}", NAMES[tenant]);
        self.server.ok(&[&["--home", &home], args].concat())
    }

    fn list(&self, tenant: usize) -> Option<String> {
        let path = format!("tenants/{}/subjects/erasures.txt", NAMES[tenant]);
        fs::read_to_string(self.server.path(&path)).ok()
    }

    /// Returns the only entry in the list of a tenant, decrypted with the key of that tenant.
    fn entry(&self, tenant: usize) -> Value {
        let list = self.list(tenant).expect("a list");
        let lines = list.lines().filter(|line| line.starts_with("erasure "));
        let [line] = lines.collect::<Vec<_>>()[..] else {
            panic!("{list}");
        };
        let encoded = line.rsplit(' ').next().expect("a field");
        let encrypted = BASE64.decode(encoded.as_bytes()).expect("Base64");
        let decrypt = |home: &Sandbox| {
            let files = [home.home().join("identity.txt")];
            let identities = Identities::load(&files, None, Arc::new(NoPrompt)).expect("loads");
            identities.decrypt(&encrypted).ok()
        };
        assert!(decrypt(&self.nodes[(tenant + 1) % 3]).is_none());
        serde_json::from_slice(&decrypt(&self.nodes[tenant]).expect("decrypts")).expect("JSON")
    }

    /// Gives the node of a tenant its delivery and its list, as files.
    fn node(&self, tenant: usize) -> &Sandbox {
        let node = &self.nodes[tenant];
        let car = node.path("delivery.car").display().to_string();
        self.hosted(tenant, &["car", "export", "latest", &car]);
        node.ok(&["car", "import", &car]);
        node.write("erasures.txt", self.list(tenant).expect("a list"));
        node.ok(&["subject", "erasures", "--add", "erasures.txt"]);
        node
    }
}

fn dump(node: &Sandbox, table: &str, options: &[&str]) -> CommandOutput {
    let args = [&["dump", "latest", table, "--format", "csv"], options].concat();
    node.run(&args).complete_unless(&["erasure-incomplete"])
}

#[test]
fn each_tenant_of_the_person_gets_an_entry_about_its_own_rows() {
    let service = Service::shop();
    let (tenants, _) = service.erase(&["--all-tenants"]);
    assert_eq!(tenants, json!(["acme", "globex"]));
    assert_eq!(service.list(2), None);
    let log = service.hosted(0, &["log", "show"]);
    assert!(log.contains("deliver.erasures"), "{log}");

    let [acme, globex] = [0, 1].map(|tenant| service.entry(tenant));
    let tables = |entry: &Value| -> Vec<String> {
        let rows = entry["person"]["rows"].as_object().expect("rows");
        rows.keys().cloned().collect()
    };
    assert_eq!(tables(&acme), ["users"]);
    assert_eq!(tables(&globex), ["customers", "users"]);
    let spared = acme["person"]["is_spared"].as_object().expect("keys");
    assert_eq!(Vec::from_iter(spared.values()), [false]);
    let map = acme["map"].as_str().expect("a map");
    assert!(!map.contains("shop.sqlite") && !map.contains('#'), "{map}");

    let node = service.node(0);
    let users = dump(node, "users", &[]);
    assert_eq!(
        users.stdout,
        "id,email,last_name\n8,bob@example.org,Baker\n"
    );
    users.assert_stderr_has("erasures leave out or overwrite 2 rows");
    let all = dump(node, "users", &["--ignore-erasures"]);
    assert!(all.stdout.contains(ALICE));
    let node = service.node(1);
    let restored = node.objects(&["import", "latest", "--into", "restored", "--json"]);
    let erased = restored.iter().filter_map(|one| one["erased"].as_u64());
    assert_eq!(erased.sum::<u64>(), 3);
}

#[test]
fn erasure_arrives_with_the_next_sync_and_applies_without_the_server() {
    let mut service = service::Service::start();
    let sql = "CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, email TEXT);
        INSERT INTO users VALUES (7, 1, 'alice@example.org'), (8, 1, 'bob@example.org')";
    service.migrate(sql);
    let map = "subject map sqlite:app.db --not-personal notes";
    run(&service.operator, map).succeeded();
    let acme = service.acme();
    service.deliver();
    assert_eq!(sync(&acme).len(), 1);
    assert!(dump(&acme, "users", &[]).stdout.contains(ALICE));

    let erased = service.operator.ok(&["subject", "erase", ALICE, "--yes"]);
    assert!(erased.contains("passed on to: acme"), "{erased}");
    assert!(sync(&acme).is_empty());
    service.server = None;
    let users = dump(&acme, "users", &[]);
    assert_eq!(users.stdout, "id,tenant_id,email\n8,1,bob@example.org\n");
    users.assert_stderr_has("erasures leave out or overwrite 1 row");
}

#[test]
fn limited_request_reaches_only_its_tenant_even_without_rows() {
    let service = Service::shop();
    let deletion = "DELETE FROM customers WHERE id = 1; DELETE FROM orders WHERE id = 2";
    service.server.sqlite("shop.sqlite", deletion);
    let (tenants, _) = service.erase(&["--tenant", "tenants.id=2"]);
    assert_eq!(tenants, json!(["globex"]));
    assert_eq!((service.list(0), service.list(2)), (None, None));
    assert_eq!(service.entry(1)["person"]["rows"], json!({}));
    let node = service.node(1);
    for table in ["customers", "users"] {
        assert!(!dump(node, table, &[]).stdout.contains(ALICE), "{table}");
    }
}

#[test]
fn damaged_home_keeps_the_request_open_and_gets_the_erasure_later() {
    let service = Service::shop();
    let path = service.server.path("tenants/acme/recipients.txt");
    let recipients = fs::read(&path).expect("reads");
    fs::write(&path, "damaged").expect("writes");
    let (tenants, ran) = service.erase(&["--all-tenants"]);
    assert_eq!(tenants, json!(["globex"]));
    let output = ran.stdout + &ran.stderr;
    assert!(output.contains("erasure-not-forwarded"), "{output}");
    assert!(output.contains("the tenant acme"), "{output}");
    assert!(output.contains(r#""closed":false"#), "{output}");
    let left = service.server.sqlite("shop.sqlite", "SELECT id FROM users");
    assert_eq!(left.trim(), "8");

    fs::write(&path, recipients).expect("writes");
    former::assert_erases(&service, &["--all-tenants"], &["acme"], None);
    assert!(!dump(service.node(0), "users", &[]).stdout.contains(ALICE));
}

#[test]
fn damaged_home_of_another_tenant_is_excused_only_by_its_own_files() {
    let service = Service::shop();
    for (file, is_closed) in [("account", true), ("reach", false)] {
        service
            .server
            .write(&format!("tenants/initech/delivery/{file}.json"), "damaged");
        let (_, ran) = service.erase(&["--tenant", "tenant_id=1"]);
        assert!(
            ran.stdout.contains(&format!(r#""closed":{is_closed}"#)),
            "{ran:?}"
        );
    }
}

#[test]
fn entry_names_no_schema_of_another_tenant() {
    let url = SERVER.create_database("forwarded_erasures");
    for (name, email) in NAMES.iter().zip([ALICE, ALICE, "carol@example.org"]) {
        let sql = format!(
            "CREATE SCHEMA {name}; SET search_path = {name};
             CREATE TABLE users (id int PRIMARY KEY, email text, last_name text);
             CREATE TABLE orders (id int PRIMARY KEY, user_id int NOT NULL REFERENCES users);
             INSERT INTO users VALUES (7, '{email}', 'Archer'), (8, 'bob@example.org', 'Baker');
             INSERT INTO orders VALUES (1, 7), (2, 8)"
        );
        SERVER.psql(&url, &sql);
    }
    let service = Service::new(Sandbox::new(), &url, "schema", NAMES);
    let (tenants, _) = service.erase(&["--all-tenants"]);
    assert_eq!(tenants, json!(["acme", "globex"]));
    for (tenant, own) in NAMES[..2].iter().enumerate() {
        let entry = service.entry(tenant).to_string();
        let named = NAMES.map(|name| entry.contains(name));
        assert_eq!(named, [0, 1, 2].map(|other| other == tenant), "{entry}");
        assert!(!entry.contains("postgresql:"), "{entry}");
        let orders = format!("{own}.orders");
        let rows = dump(service.node(tenant), &orders, &[]).stdout;
        assert_eq!(rows, "id,user_id\n2,8\n");
    }
}
