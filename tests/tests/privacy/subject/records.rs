//! The records of a tenant outlive the user who entered them.

use std::fs;

use super::{Engine, Shop};

/// Ann owns the first company, and is the only administrator of the second.
const COMPANIES: &str = "
    CREATE TABLE users (id integer PRIMARY KEY, email text, name text);
    CREATE TABLE companies (id integer PRIMARY KEY, user_id int NOT NULL);
    CREATE TABLE members (company_id int NOT NULL REFERENCES companies, user_id int NOT NULL REFERENCES users, role text);
    CREATE TABLE passkeys (user_id int NOT NULL REFERENCES users, label text);
    CREATE TABLE products (id integer PRIMARY KEY, company_id int NOT NULL REFERENCES companies, user_id int NOT NULL, label text);
    CREATE TABLE sites (id integer PRIMARY KEY, company_id int REFERENCES companies, user_id int REFERENCES users, label text);
    CREATE TABLE audit_logs (id integer PRIMARY KEY, company_id int NOT NULL REFERENCES companies, user_id int REFERENCES users, ip text);
    INSERT INTO users VALUES (1, 'ann@corp.test', 'Ann Archer'), (2, 'bob@corp.test', 'Bob Baker'), (3, 'cy@corp.test', 'Cy Cook');
    INSERT INTO companies VALUES (1, 1), (2, 2);
    INSERT INTO members VALUES (1, 1, 'member'), (2, 1, 'ADMIN'), (2, 2, 'member'), (2, 3, 'member');
    INSERT INTO passkeys VALUES (1, 'phone');
    INSERT INTO products VALUES (1, 1, 1, 'lamp'), (2, 2, 1, 'desk');
    INSERT INTO sites VALUES (1, 1, 1, 'shop'), (2, NULL, 1, 'diary'), (3, NULL, 1, 'blog'), (4, NULL, 2, 'garden');
    INSERT INTO audit_logs VALUES (1, 1, 1, '192.0.2.1')";

const OWNERS: &str = r#"
[owners]
companies = { column = "id" }  # checked
members = { column = "company_id" }
products = { column = "company_id" }
audit_logs = { column = "company_id" }
sites = { column = "company_id", missing = "personal" }
users = { owner = "person", members = "members.user_id" }
passkeys = "person"
[links]
"products.user_id" = "users.id"
"#;

const CONTENT: &str = "SELECT * FROM users WHERE id = 1; SELECT user_id FROM members; SELECT label FROM passkeys; \
    SELECT label FROM products; SELECT label FROM sites; SELECT id, ip FROM audit_logs";
const ERASED: &str = "1||\n2\n3\nlamp\ndesk\nshop\ngarden\n1|\n";

fn assert_erased(shop: &Shop, snapshot: &str) {
    let target = shop.new_target("restored");
    shop.ok(&format!("import {snapshot} --into {target}"));
    assert_eq!(shop.sql(CONTENT), ERASED);
    assert_eq!(shop.sql_in(&target, CONTENT), ERASED);
}

#[test]
fn records_stay_and_personal_rows_go() {
    let shop = Shop::with(Engine::Sqlite, COMPANIES);
    assert!(shop.map_text().contains("from = \"companies.user_id\""));
    let old = shop.ok("export DB");
    shop.sql("DELETE FROM sites WHERE id = 3");
    shop.ok("subject erase ann@corp.test --all-tenants --yes --allow-ownerless");
    assert_erased(&shop, &old);
}

#[test]
fn last_tenant_erases_the_account_with_a_map_of_owners() {
    let map = format!("tenant = 'companies.id'\nwithhold = ['sites.label']\n{OWNERS}");
    let shop = Shop::with_map(Engine::Sqlite, COMPANIES, &map);
    shop.ok("subject map DB --not-personal companies");
    assert!(shop.map_text().contains(OWNERS), "{}", shop.map_text());
    let old = shop.ok("export DB");
    let first = shop
        .run("subject erase ann@corp.test --tenant company_id=2 --yes --allow-ownerless")
        .incomplete();
    first.assert_stderr_has("this tenant keeps rows of the person in users");
    assert!(
        shop.sql(CONTENT)
            .starts_with("1|ann@corp.test|Ann Archer\n1\n2\n3\nphone\n")
    );
    shop.ok("subject erase ann@corp.test --tenant company_id=1 --yes --allow-ownerless");
    assert_erased(&shop, &old);

    fs::write(
        &shop.map,
        shop.map_text().replace("passkeys = \"person\"", ""),
    )
    .expect("writes");
    shop.run("subject erase cy@corp.test --tenant company_id=2 --yes")
        .failed(2, "passkeys no owner");
}

#[test]
fn last_owner_needs_consent_also_in_a_dry_run() {
    let shop = Shop::with(Engine::Sqlite, COMPANIES);
    shop.ok("subject map DB --not-personal companies");
    let erase = |who: &str, option: &str| {
        shop.run(&format!(
            "subject erase {who}@corp.test --all-tenants {option}"
        ))
    };
    let cy = erase("cy", "--dry-run").succeeded();
    assert!(!cy.stderr.contains("the person is"));
    for option in ["--dry-run", "--yes"] {
        erase("ann", option).failed(1, "--allow-ownerless");
        let ann = erase("ann", &format!("{option} --allow-ownerless")).succeeded();
        ann.assert_stderr_has("is the owner of companies.id=1");
        ann.assert_stderr_has("is the last administrator of companies.id=2");
    }
    erase("bob", "--yes --allow-ownerless").succeeded();
    erase("cy", "--dry-run --allow-ownerless").exited(0, "is the last member of companies.id=2");
}

#[test]
fn data_of_the_person_in_kept_records_is_named() {
    let shop = Shop::with(Engine::Sqlite, COMPANIES);
    shop.ok("subject map DB --not-personal companies");
    shop.sql("UPDATE products SET label = 'Ask Ann@corp.test.'; UPDATE sites SET label = 'by Ann Archer'");
    let erased = shop
        .run("subject erase ann@corp.test --all-tenants --yes --allow-ownerless")
        .incomplete();
    erased.assert_stderr_has("the person's address in products.label");
    erased.assert_stderr_has("data of the person in sites.label");
    assert_eq!(shop.open_requests(), [1]);
}

#[test]
fn membership_goes_whatever_its_name_and_a_checked_choice_stops_nothing() {
    let more = "ALTER TABLE members RENAME TO users_companies;
        ALTER TABLE users ADD week_start text NOT NULL DEFAULT 'monday' CHECK (week_start IN ('monday', 'sunday'))";
    let shop = Shop::with(Engine::Sqlite, &format!("{COMPANIES}; {more}"));
    let erased = shop
        .run("subject erase ann@corp.test --all-tenants --yes --allow-ownerless")
        .incomplete();
    erased.assert_stderr_has("users.week_start keeps its value");
    erased.assert_stderr_has("is the last administrator of companies.id=2");
    assert_eq!(
        shop.sql("SELECT * FROM users WHERE id = 1; SELECT user_id FROM users_companies"),
        "1|||monday\n2\n3\n"
    );
}

/// Nothing but the map of a plan shows that projects are the tenants.
const PROJECTS: &str = "
    CREATE TABLE projects (id integer PRIMARY KEY, parent_id int);
    CREATE TABLE users (id integer PRIMARY KEY, login text, photo text);
    CREATE TABLE email_addresses (user_id int NOT NULL, address text NOT NULL);
    CREATE TABLE members (project_id int, user_id int NOT NULL);
    CREATE TABLE time_entries (id integer PRIMARY KEY, project_id int NOT NULL, user_id int, receipt text);
    INSERT INTO projects VALUES (1, NULL), (2, NULL);
    INSERT INTO users VALUES (1, 'ann', 'file://ann.png'), (2, 'bob', 'file://bob.png');
    INSERT INTO email_addresses VALUES (1, 'ann@corp.test'), (2, 'bob@corp.test');
    INSERT INTO members VALUES (1, 1), (2, 2);
    INSERT INTO time_entries VALUES (1, 1, 1, 'taxi.pdf'), (2, 2, 2, NULL)";

const PROJECTS_MAP: &str = r#"
tenant = "projects.id"
uploads = ["media/{users.photo|after=file://}", "media/{time_entries.receipt}"]
[owners]
projects = { column = "id" }
members = { column = "project_id" }
time_entries = { column = "project_id" }
users = { owner = "person", members = "members.user_id" }
email_addresses = "person"
[links]
"members.user_id" = "users.id"
"time_entries.user_id" = "users.id"
"email_addresses.user_id" = "users.id"
"#;

fn with_plan(sql: &str) -> Shop {
    let shop = Shop::with(Engine::Sqlite, sql);
    for name in ["ann.png", "bob.png", "taxi.pdf"] {
        shop.sandbox.write(&format!("media/{name}"), name);
    }
    shop.sandbox.write("map.toml", PROJECTS_MAP);
    shop.ok("plan add first DB --tenant projects.id=1 --map map.toml");
    shop
}

#[test]
fn erasure_follows_the_map_of_the_plan() {
    let shop = with_plan(PROJECTS);
    let old = shop.ok("export DB");
    let erase = "subject erase ann@corp.test --tenant projects.id=1 --yes";
    shop.run(erase).failed(1, "time_entries to tenants");

    shop.ok("subject map DB --not-personal projects");
    shop.ok(erase);
    let target = shop.new_target("restored");
    shop.ok(&format!("import {old} --into {target}"));
    for url in [&shop.url, &target] {
        let content = "SELECT address FROM email_addresses; SELECT id, receipt FROM time_entries";
        assert_eq!(shop.sql_in(url, content), "bob@corp.test\n1|taxi.pdf\n2|\n");
    }
    let exists = |name| shop.sandbox.path("media").join(name).exists();
    assert_eq!(
        ["ann.png", "bob.png", "taxi.pdf"].map(exists),
        [false, true, true]
    );
}

#[test]
fn upload_out_of_reach_keeps_the_request_open() {
    let shop = with_plan(PROJECTS);
    shop.ok("subject map DB --not-personal projects");
    fs::remove_dir_all(shop.sandbox.path("media")).expect("removes");
    let output = shop.run("subject erase ann@corp.test --yes").incomplete();
    output.assert_stderr_has("the files that users.photo names");
    assert_eq!(shop.open_requests(), [1]);
}

#[test]
fn search_by_identifier_fails_if_the_map_has_none() {
    let shop = Shop::with(
        Engine::Sqlite,
        "CREATE TABLE users (id integer PRIMARY KEY, login text)",
    );
    shop.run("subject erase ann@corp.test --yes")
        .failed(1, "`identifiers`");
}

#[test]
fn tenant_in_the_table_of_persons_is_nobody_even_with_her_address() {
    let shop = Shop::with(
        Engine::Sqlite,
        "CREATE TABLE users (id integer PRIMARY KEY, email text, type int);
        CREATE TABLE hours (org_id int NOT NULL REFERENCES users, user_id int REFERENCES users);
        INSERT INTO users VALUES (1, 'ann@corp.test', 1), (2, 'ann@corp.test', 0);
        INSERT INTO hours VALUES (1, 2)",
    );
    let map = "tenant = 'users.id'\n[owners]\nusers = { column = 'id', when = { type = 1 } }\nhours = { column = 'org_id' }";
    shop.sandbox.write("map.toml", map);
    shop.ok("plan add first DB --tenant users.id=1 --map map.toml");
    shop.write_map("");
    shop.ok("subject map DB");
    let old = shop.ok("export DB");

    shop.ok("subject erase ann@corp.test --yes");
    let target = shop.new_target("restored");
    shop.ok(&format!("import {old} --into {target}"));
    for url in [&shop.url, &target] {
        let content = "SELECT * FROM users; SELECT * FROM hours";
        assert_eq!(shop.sql_in(url, content), "1|ann@corp.test|1\n1|\n");
    }
}

/// Ann is a member of organisation 1, and has repository 2. Change 2 goes from there to the repository of the organisation.
const FORGE: &str = "
    CREATE TABLE users (id integer PRIMARY KEY, email text, type int);
    CREATE TABLE members (org_id int NOT NULL, user_id int NOT NULL);
    CREATE TABLE repos (id integer PRIMARY KEY, owner_id int);
    CREATE TABLE changes (id integer PRIMARY KEY, base_id int, head_id int, doer_id int);
    CREATE TABLE hooks (id integer PRIMARY KEY, owner_id int, repo_id int);
    CREATE TABLE stages (id integer PRIMARY KEY, change_id int);
    INSERT INTO users VALUES (1, 'org@corp.test', 1), (2, 'ann@corp.test', 0), (3, 'bob@corp.test', 0);
    INSERT INTO members VALUES (1, 2), (1, 3);
    INSERT INTO repos VALUES (1, 1), (2, 2), (3, 3);
    INSERT INTO changes VALUES (1, 2, 2, 3), (2, 1, 2, 2), (3, 3, 3, 2);
    INSERT INTO hooks VALUES (1, 0, 2), (2, 2, 0), (3, 0, 1), (4, 1, 0);
    INSERT INTO stages VALUES (1, 1), (2, 2), (3, 3)";

const FORGE_MAP: &str = r#"
tenant = "users.id"
[owners]
users = { column = "id", when = { type = 1 }, columns = ["email"] }
members = { column = "org_id" }
repos = { column = "owner_id" }
changes = { via = ["base_id", "head_id"] }
hooks = { column = "owner_id", no-tenant = "0", via = "repo_id" }
stages = { via = "change_id" }
[links]
"members.user_id" = "users.id"
"changes.base_id" = "repos.id"
"changes.head_id" = "repos.id"
"changes.doer_id" = "users.id"
"hooks.repo_id" = "repos.id"
"stages.change_id" = "changes.id"
"#;

fn forge(sql: &str) -> Shop {
    let shop = Shop::with(Engine::Sqlite, sql);
    shop.sandbox.write("map.toml", FORGE_MAP);
    shop.ok("plan add first DB --tenant users.id=1 --map map.toml");
    shop.write_map("");
    shop.ok("subject map DB");
    shop
}

#[test]
fn export_for_one_tenant_lacks_her_own_repository() {
    let shop = forge(FORGE);
    shop.ok("subject export ann@corp.test --tenant users.id=1 --output one");
    shop.ok("subject export ann@corp.test --all-tenants --output all");

    let has_repos = |folder| {
        shop.sandbox
            .read(&format!("{folder}/data.json"))
            .contains("repos")
    };
    assert_eq!(["one", "all"].map(has_repos), [false, true]);
}

#[test]
fn erasure_for_her_last_tenant_takes_her_account() {
    let second = "INSERT INTO users VALUES (4, NULL, 1); INSERT INTO members VALUES (4, 2), (4, 3)";
    let shop = forge(&format!("{FORGE}; {second}"));
    let accounts = "SELECT count(*) FROM users WHERE email = 'ann@corp.test'";

    shop.run("subject erase ann@corp.test --tenant users.id=1 --yes");
    assert_eq!(shop.sql(accounts), "1\n");
    shop.ok("subject erase ann@corp.test --tenant users.id=4 --yes");
    assert_eq!(shop.sql(accounts), "0\n");
}

#[test]
fn overwritten_person_keeps_her_kind_and_misses_no_file() {
    let columns = "photo text NOT NULL, type text";
    let sql = PROJECTS
        .replace("photo text", columns)
        .replace(".png')", ".png', 'User')")
        .replace("user_id int, receipt", "user_id int NOT NULL, receipt");
    let shop = with_plan(&sql);
    let map = PROJECTS_MAP
        .replace("|after=file://", "")
        .replace("members = \"", "columns = ['photo'], members = \"");
    shop.sql("UPDATE users SET photo = login || '.png'");
    shop.sandbox.write("map.toml", map);
    shop.ok("subject map DB --not-personal projects");

    shop.ok("subject erase ann@corp.test --yes");
    assert_eq!(
        shop.sql("SELECT photo, type FROM users WHERE id = 1"),
        "erased|User\n"
    );
    shop.ok("run first");
}

#[test]
fn address_in_a_row_of_a_tenant_keeps_the_request_open() {
    let payload = "ALTER TABLE hooks ADD payload text; UPDATE hooks SET payload = '{\"by\":\"Ann@corp.test\"}'";
    let shop = forge(&format!("{FORGE}; {payload}"));

    let output = shop.run("subject erase ann@corp.test --all-tenants --yes --allow-ownerless");
    output
        .incomplete()
        .assert_stderr_has("address in hooks.payload");
    assert_eq!(shop.open_requests(), [1]);
}

#[test]
fn erasure_takes_the_rows_that_the_map_of_the_plan_gives_to_her_alone() {
    for scope in ["--all-tenants", "--tenant users.id=1"] {
        let shop = forge(FORGE);
        let old = shop.ok("export DB");

        shop.ok(&format!("subject erase ann@corp.test {scope} --yes"));
        assert!(shop.open_requests().is_empty(), "{scope}");
        let target = shop.new_target("restored");
        shop.ok(&format!("import {old} --into {target}"));
        for url in [&shop.url, &target] {
            let ids =
                ["hooks", "stages"].map(|table| format!("SELECT group_concat(id) FROM {table}"));
            assert_eq!(shop.sql_in(url, &ids.join(";")), "3,4\n2,3\n", "{scope}");
            let rest = "SELECT id FROM users; SELECT id FROM repos; SELECT * FROM changes";
            let expected = "1\n3\n1\n3\n2|1||\n3|3|3|\n";
            assert_eq!(shop.sql_in(url, rest), expected, "{scope}");
        }
    }
}
