//! A request is closed only when it is complete, and a second erasure continues the first.

use std::fs;

use souverain_tests::program::Sandbox;

use super::{Engine, Shop};

const AUDIT: &str = "
    CREATE TABLE users (id integer PRIMARY KEY, email text NOT NULL);
    CREATE TABLE orders (id integer PRIMARY KEY, user_id integer NOT NULL REFERENCES users);
    CREATE TABLE audit (actor integer, line text);
    CREATE TABLE parcels (purchase integer, line text);
    INSERT INTO users VALUES (1, 'ivy@shop.test'), (2, 'joe@shop.test'); INSERT INTO orders VALUES (5, 1), (6, 2);
    INSERT INTO audit VALUES (1, 'ivy signed in'), (2, 'joe signed in'); INSERT INTO parcels VALUES (5, 'to ivy'), (6, 'to joe')";
const USERS: &str = "personal.users.identifiers = ['email']\npersonal.orders.via = ['user_id']\n";
const LINKS: &str = "personal.audit.via = ['actor']\npersonal.parcels.via = ['purchase']\n\
                     reference = [{ from = 'audit.actor', to = 'users.id' }, { from = 'parcels.purchase', to = 'orders.id' }]";
const LINES: &str = "SELECT line FROM audit; SELECT line FROM parcels";

#[test]
fn second_erasure_uses_the_recorded_keys_also_in_restores() {
    for (engine, who) in [
        (Engine::Postgres, "ivy@shop.test"),
        (Engine::Sqlite, "ivy@shop.test"),
        (Engine::Sqlite, "users.id=1"),
    ] {
        let shop = Shop::with_map(engine, AUDIT, USERS);
        let (before, erase) = (shop.ok("export DB"), format!("subject erase {who} --yes"));
        assert!(
            shop.run(&erase)
                .incomplete()
                .stderr
                .contains("request 1 stays open")
        );
        let between = shop.ok("export DB");
        shop.write_map(&format!("{USERS}{LINKS}"));
        shop.ok(&erase);
        assert_eq!(
            (shop.sql(LINES), shop.open_requests()),
            ("joe signed in\nto joe\n".to_owned(), vec![])
        );
        for cid in [before, between] {
            let lines =
                shop.ok(&format!("dump {cid} audit")) + &shop.ok(&format!("dump {cid} parcels"));
            assert!(
                lines.contains("to joe") && !lines.contains("ivy"),
                "{lines}"
            );
        }
    }
}

#[test]
fn second_erasure_takes_no_row_of_a_new_person_with_the_same_key() {
    for who in ["ivy@shop.test", "users.id=1"] {
        let shop = Shop::with_map(Engine::Sqlite, AUDIT, USERS);
        let erase = format!("subject erase {who} --yes");
        shop.ok(&erase);
        shop.sql("INSERT INTO users VALUES (1, 'new@shop.test'); INSERT INTO orders VALUES (7, 1); INSERT INTO audit VALUES (1, 'new')");
        shop.write_map(&format!("{USERS}{LINKS}"));
        let warned = shop.run(&erase).incomplete().stderr;
        assert!(
            warned.contains("rows of audit refer to a key that this person had"),
            "{warned}"
        );
        assert_eq!(
            shop.sql(&format!(
                "SELECT count(*) FROM users JOIN orders ON user_id = users.id; {LINES}"
            )),
            "2\nivy signed in\njoe signed in\nnew\nto joe\n"
        );
        assert_eq!(shop.open_requests(), [1]);
    }
}

#[test]
fn closed_erasure_continues_by_address_and_spares_a_new_account() {
    let kept = "personal.orders.erase = 'keep'\npersonal.orders.ground = 'law'\npersonal.orders.until = '2999-01-01'\n";
    let shop = Shop::with_map(
        Engine::Sqlite,
        AUDIT,
        &format!("{USERS}{kept}not-personal = ['audit', 'parcels']"),
    );
    for who in ["ivy", "joe"] {
        shop.ok(&format!("subject erase {who}@shop.test --yes"));
    }
    shop.sql("INSERT INTO users VALUES (3, 'joe@shop.test')");
    shop.write_map(&format!("{USERS}{LINKS}"));
    for who in ["ivy@shop.test", "users.id=2"] {
        shop.ok(&format!("subject erase {who} --yes"));
    }
    assert_eq!(
        shop.sql(&format!("SELECT * FROM users; {LINES}")),
        "3|joe@shop.test\n"
    );
}

#[test]
fn write_only_node_needs_an_identity_to_continue() {
    let (owner, node) = (Sandbox::new(), Sandbox::empty());
    node.ok(&[
        "init",
        "--recipient-only",
        "--to",
        &owner.home().join("recipients.txt").to_string_lossy(),
    ]);
    let shop = Shop::empty(Engine::Sqlite, node).filled(AUDIT);
    shop.write_map(USERS);
    shop.ok("subject erase ivy@shop.test --yes");
    shop.write_map(&format!("{USERS}{LINKS}"));
    let warned = shop
        .run("subject erase ivy@shop.test --yes")
        .incomplete()
        .stderr;
    assert!(
        warned.contains("request 1 stays open, because no identity decrypts"),
        "{warned}"
    );
    shop.ok(&format!(
        "subject erase ivy@shop.test --yes -i {}",
        owner.home().join("identity.txt").display()
    ));
    assert_eq!(
        (shop.sql(LINES), shop.open_requests()),
        ("joe signed in\nto joe\n".to_owned(), vec![])
    );
}

#[test]
fn open_entries_stop_a_request_and_unclassified_tables_keep_an_export_open() {
    let shop = Shop::with_map(
        Engine::Sqlite,
        AUDIT,
        &format!("{USERS}open = ['audit.actor']"),
    );
    for command in ["export users.id=1", "erase users.id=1 --yes"] {
        shop.run(&format!("subject {command}"))
            .failed(2, "audit.actor is not decided");
    }
    shop.write_map(USERS);
    shop.export("users.id=1");
    assert_eq!(shop.open_requests(), [1]);
    shop.write_map(&format!("{USERS}{LINKS}"));
    assert!(shop.export("users.id=1").contains("ivy signed in"));
    assert!(shop.open_requests().is_empty());
}

/// Rae has an address with a location and a photo of the door. She shares another address with Sam.
const ADDRESSES: &str = "
    CREATE TABLE locations (id integer PRIMARY KEY, street text);
    CREATE TABLE addresses (id integer PRIMARY KEY, phone text, location_id integer NOT NULL REFERENCES locations);
    CREATE TABLE doors (address_id integer NOT NULL REFERENCES addresses, photo text);
    CREATE TABLE profiles (id integer PRIMARY KEY, bio text);
    CREATE TABLE users (id integer PRIMARY KEY, email text, profile_id integer UNIQUE REFERENCES profiles);
    CREATE TABLE orders (user_id integer NOT NULL REFERENCES users, address_id integer REFERENCES addresses);
    INSERT INTO locations VALUES (1, 'rae-street'), (2, 'both-street'); INSERT INTO addresses VALUES (1, 'rae-phone', 1), (2, 'both-phone', 2);
    INSERT INTO doors VALUES (1, 'rae-door'), (2, 'both-door'); INSERT INTO profiles VALUES (1, 'rae-bio'), (2, 'sam-bio');
    INSERT INTO users VALUES (1, 'rae@home.test', 1), (2, 'sam@home.test', 2); INSERT INTO orders VALUES (1, 1), (1, 2), (2, 2)";
const PLACES: &str = "SELECT street FROM locations; SELECT phone FROM addresses; SELECT photo FROM doors; SELECT bio FROM profiles";

fn shared(rule: &str) -> String {
    let tables = [
        ("locations", "street"),
        ("addresses", "phone"),
        ("profiles", "bio"),
    ];
    let rules = tables.map(|(table, column)| {
        format!("personal.{table} = {{ shared = true, provided = ['{column}']{rule} }}\n")
    });
    format!(
        "{USERS}personal.doors = {{ via = ['address_id'], provided = ['photo'] }}\n{}",
        rules.concat()
    )
}

#[test]
fn rows_that_only_the_person_uses_go_with_her_or_keep_the_request_open() {
    for (engine, is_erased_at_once) in [
        (Engine::Postgres, false),
        (Engine::Sqlite, false),
        (Engine::Sqlite, true),
    ] {
        let shop = Shop::with_map(engine, ADDRESSES, &shared(""));
        let (old, data) = (
            shop.ok("export DB"),
            shop.export("rae@home.test --portable"),
        );
        assert!(
            ["street", "phone", "door", "bio"]
                .iter()
                .all(|part| data.contains(&format!("rae-{part}"))),
            "{data}"
        );
        assert!(!data.contains("both") && !data.contains("sam"), "{data}");
        for _ in 0..if is_erased_at_once { 0 } else { 2 } {
            let warned = shop
                .run("subject erase rae@home.test --yes")
                .incomplete()
                .stderr;
            assert!(
                warned.contains("add `erase = \"delete\"` to [personal.addresses]"),
                "{warned}"
            );
            assert_eq!(
                (
                    shop.sql(PLACES).matches("rae").count(),
                    shop.open_requests()
                ),
                (4, vec![2])
            );
        }
        shop.write_map(&shared(", erase = 'delete'"));
        shop.ok("subject erase rae@home.test --yes");
        let target = shop.new_target("restored");
        shop.ok(&format!("import {old} --into {target}"));
        for url in [&shop.url, &target] {
            assert_eq!(
                shop.sql_in(url, PLACES),
                "both-street\nboth-phone\nboth-door\nsam-bio\n"
            );
        }
        assert!(shop.open_requests().is_empty());
    }
}

#[test]
fn person_who_is_linked_one_to_one_keeps_the_request_open() {
    let shop = Shop::with_map(Engine::Sqlite, ADDRESSES, &shared(", erase = 'delete'"));
    let map = shop.map_text().replace(
        "{ shared = true, provided = ['bio'], erase = 'delete' }",
        "{}",
    );
    fs::write(&shop.map, map).expect("writes");
    let warned = shop
        .run("subject erase rae@home.test --yes")
        .incomplete()
        .stderr;
    assert!(
        warned.contains("a row of profiles stays that is linked one to one"),
        "{warned}"
    );
    for who in ["profiles.id=1", "rae@home.test"] {
        assert_eq!(shop.open_requests(), [1]);
        shop.ok(&format!("subject erase {who} --yes"));
    }
    assert!(shop.open_requests().is_empty() && !shop.sql(PLACES).contains("rae"));
}

#[test]
fn polymorphic_references_lead_to_the_rows_of_their_own_type() {
    let sql = "CREATE TABLE users (id integer PRIMARY KEY, email text); CREATE TABLE teams (id integer PRIMARY KEY);
        CREATE TABLE orders (id integer PRIMARY KEY, user_id integer NOT NULL REFERENCES users);
        CREATE TABLE notes (record_type text NOT NULL, record_id integer NOT NULL, body text);
        INSERT INTO users VALUES (1, 'ivy@shop.test'), (2, 'joe@shop.test'); INSERT INTO orders VALUES (1, 2), (2, 1); INSERT INTO teams VALUES (1);
        INSERT INTO notes VALUES ('User', 1, 'ivy-self'), ('Order', 2, 'ivy-order'), ('User', 2, 'joe-self'), ('Order', 1, 'joe-order'), ('Team', 1, 'team')";
    let reference = |table: &str, name: &str| {
        format!(
            "[[reference]]\nfrom = 'notes.record_id'\nto = '{table}.id'\nwhen.record_type = '{name}'\n"
        )
    };
    let map = format!(
        "not-personal = ['teams']\n{USERS}personal.notes.via = ['record_id']\n{}",
        reference("users", "User")
    );
    for engine in [Engine::Postgres, Engine::Sqlite] {
        let shop = Shop::with_map(engine, sql, &map);
        let warned = shop
            .run("subject erase ivy@shop.test --dry-run")
            .incomplete()
            .stderr;
        assert!(warned.contains("would stay open, because the map lacks the reference from notes.record_id to orders"), "{warned}");
        shop.write_map(&(map.clone() + &reference("orders", "Order")));
        let data = shop.export("ivy@shop.test");
        assert!(
            data.contains("ivy-self")
                && data.contains("ivy-order")
                && !data.contains("joe")
                && !data.contains("team"),
            "{data}"
        );
        shop.ok("subject erase ivy@shop.test --yes");
        assert_eq!(
            (shop.sql("SELECT body FROM notes"), shop.open_requests()),
            ("joe-self\njoe-order\nteam\n".to_owned(), vec![])
        );
    }
}

#[test]
fn materialised_views_are_refreshed_in_their_order_or_named() {
    let shop = Shop::with_map(Engine::Postgres, AUDIT, &format!("{USERS}{LINKS}"));
    shop.sql(
        "CREATE MATERIALIZED VIEW z AS SELECT email FROM users; CREATE VIEW y AS SELECT * FROM z;
         CREATE FUNCTION emails() RETURNS SETOF text LANGUAGE sql AS 'SELECT email FROM public.y';
         CREATE MATERIALIZED VIEW \"A b\" AS SELECT emails(); CREATE MATERIALIZED VIEW unfilled AS SELECT * FROM users WITH NO DATA;
         CREATE MATERIALIZED VIEW unrelated AS SELECT 1;
         CREATE MATERIALIZED VIEW fragile AS SELECT string_agg(line, ','), 1 / (count(*) - 1) AS share FROM audit",
    );
    let erased = shop.run("subject erase ivy@shop.test --yes").incomplete();
    erased
        .assert_stderr_has("stays open, because the materialised view fragile cannot be refreshed");
    assert_eq!(erased.stdout.matches("refresh ").count(), 3, "{erased:#?}");
    assert_eq!(
        shop.sql("TABLE z; TABLE \"A b\""),
        "joe@shop.test\njoe@shop.test\n"
    );
    shop.sql("INSERT INTO audit VALUES (2, 'again')");
    // The remedy can be another URL for the same database.
    let map = shop
        .map_text()
        .replace(&shop.url, &format!("{}?sslmode=disable", shop.url));
    fs::write(&shop.map, map).expect("writes");
    shop.ok("subject erase ivy@shop.test --yes");
    assert_eq!(
        (shop.sql("TABLE fragile"), shop.open_requests()),
        ("joe signed in,again|1\n".to_owned(), vec![])
    );
}

#[test]
fn references_from_unclassified_tables_stay_for_the_second_erasure() {
    let sql = "CREATE TABLE users (id integer PRIMARY KEY, email text);
        CREATE TABLE orders (id integer PRIMARY KEY, user_id integer REFERENCES users, note text);
        CREATE TABLE audit (actor integer REFERENCES users, line text);
        CREATE TABLE parcels (purchase integer REFERENCES orders, line text);
        INSERT INTO users VALUES (1, 'ivy@shop.test'), (2, 'joe@shop.test'), (3, 'kim@shop.test');
        INSERT INTO orders VALUES (5, 1, 'ivy'), (6, 2, 'joe');
        INSERT INTO audit VALUES (3, 'kim signed in'), (2, 'joe signed in'); INSERT INTO parcels VALUES (5, 'to ivy'), (6, 'to joe')";
    let own = "SELECT email FROM users; SELECT note FROM orders";
    for engine in [Engine::Postgres, Engine::Sqlite] {
        let shop = Shop::with_map(engine, sql, USERS);
        let before = shop.ok("export DB");
        let erase =
            || ["ivy", "kim"].map(|who| shop.ok(&format!("subject erase {who}@shop.test --yes")));
        erase();
        let left = shop.sql(own);
        assert!(!left.contains("ivy") && !left.contains("kim"), "{left}");
        assert_eq!(shop.open_requests(), [1, 2]);
        let between = shop.ok("export DB");
        shop.write_map(&format!(
            "{USERS}personal.audit.via = ['actor']\npersonal.parcels.via = ['purchase']"
        ));
        erase();
        assert!(shop.open_requests().is_empty());
        // An overwritten row has only its key left, which is too little for a restore.
        let warned = shop
            .run(&format!("dump {between} audit"))
            .incomplete()
            .stderr;
        assert!(warned.contains("too little else agrees: 2"), "{warned}");
        let restored = shop.new_target("restored");
        shop.ok(&format!("import {before} --into {restored}"));
        for url in [&shop.url, &restored] {
            assert_eq!(
                shop.sql_in(url, &format!("{own}; {LINES}")),
                "joe@shop.test\njoe\njoe signed in\nto joe\n"
            );
        }
    }
}

#[test]
fn hint_names_the_options_that_classify_a_table() {
    let shop = Shop::with_map(Engine::Sqlite, AUDIT, USERS);
    let warned = shop
        .run("subject erase ivy@shop.test --yes")
        .incomplete()
        .stderr;
    for option in ["--not-personal", "--identifier", "--reference"] {
        assert!(warned.contains(option), "{warned}");
    }
}
