//! Requests that one tenant passes on.

use super::{Engine, Shop};

/// Kim is a patient of both clinics, and has one account for both.
const CLINICS: &str = "
    CREATE TABLE clinics (id integer PRIMARY KEY);
    CREATE TABLE users (id integer PRIMARY KEY, email text NOT NULL, last_name text);
    CREATE TABLE devices (user_id integer NOT NULL REFERENCES users, model text);
    CREATE TABLE memberships (id integer PRIMARY KEY, clinic_id integer NOT NULL REFERENCES clinics, user_id integer NOT NULL REFERENCES users);
    CREATE TABLE visits (membership_id integer NOT NULL REFERENCES memberships, note text);
    CREATE TABLE subscribers (id integer PRIMARY KEY, clinic_id integer NOT NULL REFERENCES clinics, email text, topic text);
    CREATE TABLE newsletter (email text);
    INSERT INTO clinics VALUES (1), (2);
    INSERT INTO users VALUES (1, 'kim@home.test', 'Kim'), (2, 'lou@home.test', 'Lou');
    INSERT INTO devices VALUES (1, 'kim-phone'), (2, 'lou-phone');
    INSERT INTO memberships VALUES (1, 1, 1), (2, 2, 1), (3, 1, 2);
    INSERT INTO visits VALUES (1, 'kim-first'), (2, 'kim-second'), (3, 'lou-first');
    INSERT INTO subscribers VALUES (1, 1, 'kim@home.test', 'first topic'), (2, 2, 'kim@home.test', 'second topic');
    INSERT INTO newsletter VALUES ('kim@home.test')";

const MAP: &str = r#"
    tenant = "clinics.id"
    not-personal = ["clinics"]
    personal.users.identifiers = ["email"]
    personal.devices.via = ["user_id"]
    personal.memberships.via = ["user_id"]
    personal.visits.via = ["membership_id"]
    personal.subscribers.identifiers = ["email"]
    personal.newsletter.identifiers = ["email"]"#;

const CONTENT: &str = "SELECT email FROM users; SELECT model FROM devices; SELECT note FROM visits; SELECT topic FROM subscribers; \
                       SELECT count(*) FROM newsletter";

fn restored(shop: &Shop, cid: &str, name: &str) -> String {
    let target = shop.new_target(name);
    let import = shop
        .run(&format!("import {cid} --into {target}"))
        .succeeded();
    assert!(!import.stderr.contains("Warning"), "{import:#?}");
    shop.sql_in(&target, CONTENT)
}

#[test]
fn request_of_one_tenant_leaves_the_others_alone_also_in_restores() {
    for engine in [Engine::Postgres, Engine::Sqlite] {
        let shop = Shop::with_map(engine, CLINICS, MAP);
        let (old, before) = (shop.ok("export DB"), shop.sql(CONTENT));
        for command in ["export users.id=1", "erase kim@home.test --yes"] {
            let stopped = shop
                .run(&format!("subject {command}"))
                .failed(1, "several tenants: clinics.id=1, clinics.id=2");
            stopped.assert_stderr_has("--all-tenants");
        }
        assert_eq!(
            (shop.sql(CONTENT), shop.ok("subject requests")),
            (before, String::new())
        );

        let data = shop.export("kim@home.test --tenant clinic_id=1");
        assert!(
            ["kim-first", "first topic", "kim-phone"]
                .iter()
                .all(|text| data.contains(text)),
            "{data}"
        );
        assert!(
            !["second", "lou", "newsletter"]
                .iter()
                .any(|text| data.contains(text)),
            "{data}"
        );

        let plan = shop.ok("subject erase kim@home.test --tenant clinics.id=1 --yes");
        assert!(
            plan.contains("keep      1 row of users: other tenants still need it"),
            "{plan}"
        );
        let expected = "kim@home.test\nlou@home.test\nkim-phone\nlou-phone\nkim-second\nlou-first\nsecond topic\n1\n";
        assert_eq!(shop.sql(CONTENT), expected);
        assert_eq!(restored(&shop, &old, "first"), expected);

        shop.ok("subject erase kim@home.test --tenant clinic_id=2 --yes");
        let expected = "lou@home.test\nlou-phone\nlou-first\n1\n";
        assert_eq!(shop.sql(CONTENT), expected);
        assert_eq!(restored(&shop, &old, "second"), expected);
    }
}

#[test]
fn answer_of_one_tenant_closes_only_its_own_request() {
    let shop = Shop::with_map(Engine::Sqlite, CLINICS, MAP);
    for option in ["--tenant clinics.id=1", "--tenant clinics.id=2", ""] {
        shop.ok(&format!(
            "subject requests add erasure kim@home.test {option}"
        ));
    }
    assert!(
        shop.ok("subject requests")
            .contains("open  tenant clinics.id=2  kim@home.test")
    );
    shop.run("subject erase kim@home.test --tenant clinic_id=3 --yes")
        .failed(1, "no database has the tenant");
    shop.run("subject erase subscribers.id=2 --tenant clinic_id=1 --yes")
        .failed(1, "belongs to another tenant");
    shop.ok("subject erase kim@home.test --tenant clinic_id=1 --yes");
    assert_eq!(shop.open_requests(), [2, 3]);
    shop.ok("subject requests add erasure lou@home.test --tenant clinic_id=2");
    shop.ok("subject requests add erasure lou@home.test --tenant clinic_id=1");
    shop.ok("subject erase lou@home.test --yes");
    assert_eq!(shop.open_requests(), [2, 3, 4]);
    shop.ok("subject erase kim@home.test --all-tenants --yes");
    assert_eq!(
        (shop.open_requests(), shop.sql(CONTENT)),
        (vec![4], "0\n".to_owned())
    );
}

#[test]
fn restore_repeats_the_decision_on_a_shared_account() {
    let shop = Shop::with_map(Engine::Sqlite, CLINICS, MAP);
    // In the snapshot, only Kim is in both clinics. At the erasures, only Lou is.
    let old = shop.ok("export DB");
    shop.sql("DELETE FROM visits WHERE membership_id = 2; UPDATE memberships SET user_id = 2 WHERE id = 2");
    for who in ["kim", "lou"] {
        shop.ok(&format!(
            "subject erase {who}@home.test --tenant clinic_id=1 --yes"
        ));
    }
    let content = restored(&shop, &old, "restored");
    assert!(content.starts_with("erased-"), "{content}");
    assert!(
        content.ends_with("\nlou@home.test\nlou-phone\nkim-second\nsecond topic\n1\n"),
        "{content}"
    );
}

#[test]
fn snapshot_without_the_tenants_loses_the_rows_in_doubt() {
    let shop = Shop::with_map(Engine::Sqlite, CLINICS, MAP);
    let old = shop.ok("export DB --table subscribers");
    shop.ok("subject erase kim@home.test --tenant clinics.id=1 --yes");
    let dump = shop.run(&format!("dump {old} subscribers")).incomplete();
    assert!(
        !dump.stdout.contains("second topic") && dump.stderr.contains("does not show their tenant"),
        "{dump:#?}"
    );
}

#[test]
fn clear_guess_names_the_tenants_and_rows_of_others_keep_their_references() {
    let shop = Shop::with_map(
        Engine::Sqlite,
        "CREATE TABLE clinics (id integer PRIMARY KEY);
         CREATE TABLE patients (id integer PRIMARY KEY, clinic_id integer NOT NULL REFERENCES clinics, email text);
         CREATE TABLE subscribers (id integer PRIMARY KEY, clinic_id integer NOT NULL REFERENCES clinics, email text);
         CREATE TABLE rooms (clinic_id integer NOT NULL REFERENCES clinics, tested_by integer REFERENCES patients);
         INSERT INTO clinics VALUES (1), (2); INSERT INTO rooms VALUES (1, 1), (2, 1);
         INSERT INTO patients VALUES (1, 1, 'kim@home.test'), (2, 2, 'kim@home.test');
         INSERT INTO subscribers VALUES (1, 1, 'kim@home.test'), (2, 2, 'kim@home.test')",
        "not-personal = ['clinics', 'rooms']\npersonal.patients.identifiers = ['email']\npersonal.subscribers.identifiers = ['email']",
    );
    shop.run("subject erase patients.id=1 --yes")
        .failed(1, "several tenants");
    shop.ok("subject erase patients.id=1 --tenant clinic_id=1 --yes");
    assert_eq!(
        shop.sql("SELECT * FROM patients; SELECT * FROM subscribers; SELECT * FROM rooms WHERE clinic_id = 2"),
        "1|1|\n2|2|kim@home.test\n2|2|kim@home.test\n2|1\n"
    );
}

#[test]
fn schema_limits_a_request() {
    let tables = |name: &str| {
        format!(
            "CREATE SCHEMA {name}; CREATE TABLE {name}.users (id integer PRIMARY KEY, email text, bio text); \
                 INSERT INTO {name}.users VALUES (1, 'kim@home.test', 'in {name}');"
        )
    };
    let shop = Shop::with(Engine::Postgres, &(tables("north") + &tables("south")));
    let old = shop.ok("export DB");
    shop.run("subject export kim@home.test")
        .failed(1, "schema north, schema south");
    let data = shop.export("kim@home.test --tenant-schema north");
    assert!(
        data.contains("in north") && !data.contains("south"),
        "{data}"
    );
    shop.ok("subject erase kim@home.test --tenant-schema north --yes");
    let target = shop.new_target("restored");
    shop.ok(&format!("import {old} --into {target}"));
    for url in [&shop.url, &target] {
        assert_eq!(
            shop.sql_in(
                url,
                "SELECT bio FROM north.users; SELECT bio FROM south.users"
            ),
            "in south\n"
        );
    }
}
