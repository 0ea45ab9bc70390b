use connectors::AllEngines;
use rusqlite::Connection;
use snapshot::home::{Home, InitOptions};

use super::{Decisions, StoredMap, classification};
use crate::tests::assert_parts;
use owners::map::Map;

/// Returns a line for each table that the proposal for a schema classifies or leaves out.
fn proposal(schema: &str, plan: Option<&Map>) -> String {
    let directory = tempfile::tempdir().unwrap();
    let home = Home::init(&directory.path().join("home"), &InitOptions::default()).unwrap();
    let file = directory.path().join("app.sqlite");
    Connection::open(&file)
        .unwrap()
        .execute_batch(schema)
        .unwrap();
    let update = StoredMap::update(
        &home,
        &AllEngines,
        &format!("sqlite:{}", file.display()),
        &Decisions::default(),
        plan,
    )
    .unwrap();
    let added = update
        .added
        .iter()
        .map(|(table, rule)| format!("{table}: {rule}\n"));
    added
        .chain(
            update
                .unclassified
                .iter()
                .map(|table| format!("{table}: ?\n")),
        )
        .collect()
}

#[test]
fn proposes_no_link_that_would_erase_the_rows_of_others() {
    let users = "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, account_id REFERENCES accounts);
                 CREATE TABLE accounts (id INTEGER PRIMARY KEY, billing_email TEXT, owner_id REFERENCES users);";
    for (table, expected) in [
        ("", "accounts: shared"),
        (
            "customers (email TEXT, owner_id NOT NULL REFERENCES users)",
            "customers: persons, identified by email",
        ),
        (
            "employees (user_id UNIQUE REFERENCES users)",
            "employees: rows of persons, via user_id",
        ),
        (
            "members (id INTEGER PRIMARY KEY, account_id REFERENCES accounts, user_id REFERENCES users, role)",
            "members: rows of persons, via user_id",
        ),
        (
            "students (class_id, user_id REFERENCES users, PRIMARY KEY (class_id, user_id))",
            "students: rows of persons, via user_id",
        ),
        (
            "clients (name TEXT, user_id REFERENCES users, UNIQUE (user_id, name))",
            "clients: persons",
        ),
        (
            "team_members (user_id REFERENCES users)",
            "team_members: rows of persons, via user_id",
        ),
        (
            "sales (seller_id NOT NULL REFERENCES users, buyer_id NOT NULL REFERENCES users)",
            "sales: rows of persons, via buyer_id",
        ),
        (
            "pages (updated_by_user_id NOT NULL REFERENCES users)",
            "pages: ?",
        ),
        (
            "patients (email TEXT, emergency_email TEXT, manager_email TEXT, contact_email TEXT, work_email TEXT)",
            "patients: persons, identified by email, work_email\n",
        ),
        (
            "email_addresses (user_id NOT NULL REFERENCES users, address TEXT)",
            "email_addresses: rows of persons, via user_id, who are identified by address",
        ),
        ("alerts (manager_email TEXT)", "alerts: ?"),
        ("tasks (assignee_id REFERENCES users)", "tasks: ?"),
        ("flags (user_id, user_type)", "flags: ?"),
        (
            "schema_migrations (version)",
            "schema_migrations: not personal",
        ),
    ] {
        let create = if table.is_empty() { "" } else { "CREATE TABLE" };
        let proposed = proposal(&format!("{users} {create} {table}"), None);
        assert!(proposed.contains(expected), "{proposed}");
    }
}

#[test]
fn links_of_a_plan_lead_to_the_persons_among_tenants() {
    let schema = "CREATE TABLE user (id INTEGER PRIMARY KEY, email TEXT, type INT);
        CREATE TABLE org_user (id INTEGER PRIMARY KEY, uid INT, org_id INT, UNIQUE (uid, org_id));
        CREATE TABLE email_address (id INTEGER PRIMARY KEY, uid INT NOT NULL, email TEXT)";
    let plan = r#"tenant = "user.id"
        [owners]
        user = { column = "id", when = { type = 1 } }
        org_user = { column = "org_id" }
        email_address = "person"
        [links]
        "org_user.uid" = "user.id"
        "email_address.uid" = "user.id""#;
    let plan = Map::parse(plan, "map.toml".as_ref()).unwrap();
    let expected = [
        "user: persons",
        "org_user: rows of persons, via uid",
        "email_address: rows of persons, via uid",
    ];
    assert_parts(&proposal(schema, Some(&plan)), &expected, &[]);
}

#[test]
fn classification_compares_each_map_with_the_live_schema() {
    let directory = tempfile::tempdir().unwrap();
    let home = Home::init(&directory.path().join("home"), &InitOptions::default()).unwrap();
    assert!(classification(&home, &AllEngines).unwrap().is_empty());
    let file = directory.path().join("app.sqlite");
    let database = Connection::open(&file).unwrap();
    database
        .execute_batch("CREATE TABLE users (id INTEGER PRIMARY KEY)")
        .unwrap();
    StoredMap::update(
        &home,
        &AllEngines,
        &format!("sqlite:{}", file.display()),
        &Decisions::default(),
        None,
    )
    .unwrap();
    database
        .execute_batch("CREATE TABLE notes (user_id); CREATE TABLE jobs (state)")
        .unwrap();
    let found = classification(&home, &AllEngines).unwrap().remove(0);
    assert_eq!(
        (found.tables, found.proposed),
        (3, vec!["notes".to_owned()])
    );
    assert_eq!(found.unclassified.unwrap(), ["jobs", "notes"]);
    std::fs::remove_file(&file).unwrap();
    assert!(
        classification(&home, &AllEngines)
            .unwrap()
            .remove(0)
            .unclassified
            .unwrap_err()
            .contains("cannot read")
    );
}
