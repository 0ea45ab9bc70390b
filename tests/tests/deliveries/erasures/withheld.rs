//! Erasures of persons of whom deliveries have only some columns.

use std::{fs, sync::Arc};

use super::{BASE64, Identities, NoPrompt, Sandbox, Service, Value, dump, json};

const SHOP: &str = "
    CREATE TABLE tenants (id INTEGER PRIMARY KEY);
    CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT NOT NULL UNIQUE, last_name TEXT, phone TEXT, api_token TEXT NOT NULL);
    CREATE TABLE members (tenant_id INT NOT NULL REFERENCES tenants, user_id INT NOT NULL REFERENCES users);
    CREATE TABLE products (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, user_id INT NOT NULL REFERENCES users);
    INSERT INTO tenants VALUES (1), (2), (3);
    INSERT INTO users VALUES (7, 'alice@example.org', 'Archer', '555', 'a'), (8, 'bob@example.org', 'Baker', '556', 'b');
    INSERT INTO members VALUES (1, 7), (2, 7), (1, 8), (3, 8);
    INSERT INTO products VALUES (1, 1, 7);";

const MAP: &str = "tenant = 'tenants.id'
    withhold = ['users.phone']
    secret = ['users.api_token']
    owners.tenants.column = 'id'
    owners.members.column = 'tenant_id'
    owners.products.column = 'tenant_id'
    owners.users = { owner = 'person', columns = ['last_name'], members = 'members.user_id' }\n";

#[test]
fn entry_applies_to_placeholders_and_has_no_withheld_value() {
    for is_map_of_home in [true, false] {
        let server = Sandbox::new();
        server.sqlite("shop.sqlite", SHOP);
        server.write("owners.toml", MAP);
        let service = Service::without_deliveries(server, ["1", "2", "3"]);
        let database = "sqlite:shop.sqlite";
        let path = service.ok(&["subject", "map", database]).stdout;
        if is_map_of_home {
            let map = fs::read_to_string(path.trim()).expect("reads");
            fs::write(path.trim(), map.replace("tenant = \"tenants.id\"", MAP)).expect("writes");
        }
        service.ok(&[
            "plan",
            "add",
            "nightly",
            database,
            "--each-tenant",
            "tenant_id",
            "--map",
            "owners.toml",
        ]);
        let rename = |name: &str| {
            service.server.sqlite(
                "shop.sqlite",
                &format!("UPDATE users SET last_name = '{name}' WHERE id = 7"),
            )
        };
        rename("Earlier");
        service.ok(&["run", "nightly"]);
        rename("Archer");
        service.ok(&["run", "nightly"]);
        service.erase(&["--all-tenants"]);

        let node = service.node(0);
        let users = dump(node, "users", &[]).stdout;
        assert!(
            !users.contains("Archer") && users.contains("Baker"),
            "{users}"
        );
        assert_eq!(
            dump(node, "members", &[]).stdout,
            "rowid,tenant_id,user_id\n3,1,8\n"
        );
        assert_eq!(
            dump(node, "products", &[]).stdout,
            "id,tenant_id,user_id\n1,1,7\n"
        );

        let car = node.path("earlier.car").display().to_string();
        service.hosted(0, &["car", "export", "latest~1", &car]);
        let root = node.ok(&["car", "import", &car]);
        let earlier = node
            .run(&["dump", root.trim(), "users"])
            .exited(4, "1 (id=7)")
            .stdout;
        assert!(!earlier.contains("Earlier"), "{earlier}");

        let identities = Identities::load(
            &[node.home().join("identity.txt")],
            None,
            Arc::new(NoPrompt),
        )
        .expect("loads");
        let mut hashes = Vec::new();
        for line in service
            .list(0)
            .expect("a list")
            .lines()
            .filter(|line| line.starts_with("erasure "))
        {
            let encrypted = BASE64
                .decode(line.rsplit(' ').next().expect("a field").as_bytes())
                .expect("Base64");
            let entry: Value =
                serde_json::from_slice(&identities.decrypt(&encrypted).expect("decrypts"))
                    .expect("JSON");
            let map = entry["map"].as_str().expect("a map");
            assert!(
                !map.contains("owners") && !map.contains("withhold"),
                "{map}"
            );
            assert_eq!(entry["person"]["identifiers"], json!([]));
            let rows = entry["person"]["rows"]["users"]
                .as_object()
                .expect("rows")
                .values();
            hashes.extend(rows.map(|row| {
                ["identifiers", "values"].map(|key| row[key].as_array().expect("a list").len())
            }));
        }
        hashes.sort_unstable();
        // One entry has the last name, and the other the key too.
        assert_eq!(hashes, [[0, 1], [1, 1]]);
    }
}

#[test]
fn key_alone_decides_only_if_it_is_never_reused() {
    for (key, entries) in [("KEY, email", 1), ("KEY AUTOINCREMENT, email", 2)] {
        let server = Sandbox::new();
        server.sqlite("shop.sqlite", &SHOP.replace("KEY, email", key));
        server.write("owners.toml", MAP.replace("'last_name'", ""));
        let service = Service::without_deliveries(server, ["1", "2", "3"]);
        for line in [
            "subject map sqlite:shop.sqlite",
            "plan add nightly sqlite:shop.sqlite --each-tenant tenant_id --map owners.toml",
            "run nightly",
        ] {
            service.ok(&Vec::from_iter(line.split(' ')));
        }
        service.erase(&["--all-tenants"]);
        assert_eq!(
            service
                .list(0)
                .expect("a list")
                .matches("\nerasure ")
                .count(),
            entries
        );
        let users = dump(service.node(0), "users", &[]);
        assert!(users.stdout.contains("erased"), "{users:?}");
        assert_eq!(users.stderr.contains("Warning"), entries == 1, "{users:?}");
    }
}
