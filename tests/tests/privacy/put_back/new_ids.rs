use super::{Shop, TENANT, new_database};

const MAP: &str = r#"reference = [
    { from = "links.tenant_id", to = "tenants.id" },
    { from = "links.about_id", to = "notes.id", when.about_type = "Note" },
    { from = "links.about_id", to = "users.id", when.about_type = "User" },
    { from = "links.payload", path = "$.users[*]", to = "users.id" },
]"#;
const LINKS: &str = "CREATE TABLE links (tenant_id integer NOT NULL, about_type text, about_id integer, payload text)";

/// Returns the rows of a tenant without their keys.
fn content(shop: &Shop, tenant: u32) -> String {
    shop.sql(&format!(
        "SELECT name, country, u.shout, b.email, body, label FROM tenants t JOIN users u ON u.tenant_id = t.id
         JOIN users b ON b.id = u.boss_id JOIN notes n ON n.user_id = u.id AND n.tenant_id = t.id JOIN tags ON note_id = n.id
         WHERE t.id = {tenant} ORDER BY 3, 6"
    ))
}

#[test]
fn tenant_joins_another_database_with_new_keys_in_all_references() {
    for mut shop in Shop::both() {
        shop.sql(&format!(
            r#"{LINKS}; INSERT INTO users (id, tenant_id, email) VALUES (11, 1, 'kept@one.test');
               INSERT INTO links VALUES (1, 'Note', 3, '{{"users": [1,  "3", 11], "n": 1}}'), (1, 'User', 3, NULL)"#
        ));
        shop.sandbox.write("map.toml", MAP);
        let (snapshot, wanted) = (shop.export(""), content(&shop, 1));
        shop.url = if shop.is_sqlite() {
            "sqlite:other.sqlite".to_owned()
        } else {
            new_database()
        };
        shop.sql(&format!("{}{LINKS}", include_str!("shop.sql")));
        let import = format!("import {snapshot} --into DB {TENANT} --map map.toml --new-ids");
        shop.run(&import)
            .failed(1, "users id=1 has the email of users id=1 in the snapshot");
        shop.sql("UPDATE users SET email = 'other' || id; UPDATE tenants SET country = 'DE'; DELETE FROM countries WHERE code = 'FR'");
        let (before, of_other) = (shop.rows(), content(&shop, 1));
        let dry_run = shop.run(&format!("{import} --dry-run")).succeeded();
        assert!(
            dry_run.stdout.contains("tenants.id: 1 -> 3\n"),
            "{}",
            dry_run.stdout
        );
        assert_eq!(shop.rows(), before);

        let added = shop
            .run(&format!("{import} --key-table keys.csv"))
            .succeeded();
        assert_eq!((content(&shop, 3), content(&shop, 1)), (wanted, of_other));
        let links = shop.sql("SELECT * FROM links ORDER BY 2");
        assert_eq!(
            links,
            "3|Note|5|{\"users\": [12,  \"13\", 11], \"n\": 1}\n3|User|13|"
        );
        let keys = shop.sandbox.read("keys.csv");
        let mut keys = Vec::from_iter(keys.lines());
        keys.sort_unstable();
        assert_eq!(
            keys.join(" "),
            "notes,id,1,4 notes,id,3,5 table,column,old,new tenants,id,1,3 tickets,id,1,3 users,id,1,12 users,id,3,13"
        );
        shop.undo(&added);
        // The country belongs to no tenant.
        shop.sql("DELETE FROM countries WHERE code = 'FR'");
        assert_eq!(shop.rows(), before);
    }
}

#[test]
fn parent_with_the_same_number_is_not_taken_for_the_same_row() {
    for shop in Shop::both() {
        shop.sql(
            "CREATE TABLE people (id integer PRIMARY KEY, name text); INSERT INTO people VALUES (1, 'Ann');
             CREATE TABLE kinds (id integer PRIMARY KEY, name text UNIQUE); INSERT INTO kinds VALUES (1, 'admin'), (2, 'guest');
             CREATE TABLE members (id text PRIMARY KEY, tenant_id integer NOT NULL REFERENCES tenants,
                person_id integer REFERENCES people, kind_id integer REFERENCES kinds);
             INSERT INTO members VALUES ('a', 1, 1, 2)",
        );
        let snapshot = shop.export("");
        shop.sql(
            "UPDATE users SET email = 'other' || id; UPDATE people SET name = 'Stranger'; UPDATE kinds SET name = 'x' || id;
             UPDATE kinds SET name = 'guest' WHERE id = 1; UPDATE kinds SET name = 'admin' WHERE id = 2",
        );
        shop.run(&format!(
            "import {snapshot} --into DB {TENANT} --shared kinds --new-ids"
        ))
        .succeeded();
        let member = "SELECT p.name, k.name FROM members JOIN people p ON p.id = person_id JOIN kinds k ON k.id = kind_id
            WHERE tenant_id = 3";
        assert_eq!(shop.sql(member), "Ann|guest");
    }
}

#[test]
fn reference_without_a_parent_must_not_find_one_in_the_target() {
    let shop = Shop::sqlite();
    shop.sql(&format!(
        "{LINKS}; INSERT INTO links VALUES (1, 'Note', 12, NULL)"
    ));
    shop.sandbox.write("map.toml", MAP);
    let snapshot = shop.export("");
    shop.sql("INSERT INTO notes VALUES (12, 2, 2, 'secret', 'new')");
    let import = shop.run(&format!(
        "import {snapshot} --into DB {TENANT} --map map.toml --new-ids"
    ));
    import.failed(1, "a row of links would refer to notes id=12");
}

#[test]
fn new_keys_have_the_form_of_the_old_ones() {
    for shop in Shop::both() {
        let (binary, bytes) = match shop.is_sqlite() {
            true => ("blob", format!("X'{:032}'", 1)),
            false => ("bytea", format!("'\\x{:032}'", 1)),
        };
        shop.sql(&format!(
            "CREATE TABLE a (id numeric(10) PRIMARY KEY, tenant_id integer REFERENCES tenants);
             CREATE TABLE b (id uuid PRIMARY KEY, a_id numeric(10) REFERENCES a);
             CREATE TABLE c (id {binary} PRIMARY KEY, b_id uuid REFERENCES b);
             CREATE TABLE d (c_id {binary} REFERENCES c);
             INSERT INTO a VALUES (7, 1); INSERT INTO b VALUES ('0a0a0a0a-0000-4000-8000-000000000001', 7);
             INSERT INTO c SELECT {bytes}, id FROM b; INSERT INTO d SELECT id FROM c"
        ));
        let snapshot = shop.export("");
        shop.sql("UPDATE users SET email = 'other' || id");
        shop.run(&format!("import {snapshot} --into DB {TENANT} --new-ids"))
            .succeeded();
        let chains = "SELECT tenant_id, a.id, length(CAST(b.id AS text)), length(c.id)
            FROM a JOIN b ON a_id = a.id JOIN c ON b_id = b.id JOIN d ON c_id = c.id ORDER BY 1";
        assert_eq!(shop.sql(chains), "1|7|36|16\n3|8|36|16");
    }
}

#[test]
fn full_range_of_keys_and_rows_of_other_tenants_are_refused_with_the_next_step() {
    let shop = Shop::postgres();
    shop.sql(
        "CREATE TABLE small (id smallint PRIMARY KEY, tenant_id integer REFERENCES tenants);
         INSERT INTO small VALUES (1, 1), (32767, 2); UPDATE notes SET user_id = 2 WHERE id = 3",
    );
    let import = format!("import {} --into DB {TENANT} --new-ids", shop.export(""));
    shop.run(&import)
        .failed(1, "`--unlink-foreign-rows` sets these references to NULL");
    shop.run(&format!("{import} --unlink-foreign-rows"))
        .failed(1, "smallint of small.id has no room for new keys");
}
