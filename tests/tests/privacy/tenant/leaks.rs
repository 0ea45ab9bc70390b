//! Secrets, disputed rows, and tables with the names of frameworks.

use super::{export, query, with_database};

const ORGS: &str = "
    CREATE TABLE orgs (id INT PRIMARY KEY); INSERT INTO orgs VALUES (1), (2);
    CREATE TABLE tickets (id INT PRIMARY KEY, org_id INT NOT NULL REFERENCES orgs); INSERT INTO tickets VALUES (1, 1), (2, 2);";
const PLAIN: &str = "--tenant orgs.id=1";
const BARE: &str = "--tenant orgs.id=1 --map bare.toml";
const MAPPED: &str = "--tenant orgs.id=1 --map map.toml";

#[test]
fn secrets_that_are_not_the_tenants_alone_are_blank_unless_the_map_denies_them() {
    let sandbox = with_database(&format!(
        r#"{ORGS}
        CREATE TABLE users (id INT PRIMARY KEY, org_id INT REFERENCES orgs, totp_secret TEXT UNIQUE, pin INT NOT NULL, settings TEXT);
        INSERT INTO users VALUES (1, 1, 'own', 7654321, '{{"token":1}}'), (2, NULL, 'staff', 7654321, '{{"token":2,"a":3}}'),
            (3, NULL, NULL, 7654321, 'dark');
        CREATE TABLE visits (org_id INT REFERENCES orgs, user_id INT REFERENCES users); INSERT INTO visits VALUES (1, 2), (1, 3)"#
    ));
    let users = |entries: &str| {
        let owners = "[owners]\norgs.column = 'id'\ntickets.column = 'org_id'\nvisits.column = 'org_id'
            users = { column = 'org_id', missing = 'operator', columns = ['totp_secret', 'pin', 'settings'] }";
        sandbox.write(
            "map.toml",
            format!("tenant = 'orgs.id'\n{entries}\n{owners}"),
        );
        export(&sandbox, MAPPED)
    };
    let rows = "SELECT totp_secret, pin = 7654321, settings FROM users ORDER BY id";
    assert_eq!(
        query(&sandbox, users(""), rows),
        r#"own|1|{"token":1} |0|{"a":3} |0|dark"#
    );
    let denial = "not-secret = ['users.totp_secret', 'users.settings']";
    assert_eq!(
        query(&sandbox, users(denial), rows),
        r#"own|1|{"token":1} staff|0|{"token":2,"a":3} |0|dark"#
    );

    // A translation withholds the tenant's own credentials too.
    let made = export(&sandbox, BARE);
    let own = "SELECT totp_secret, pin = 7654321 FROM users";
    assert_eq!(query(&sandbox, made, own), "|0 |0 |0");
}

#[test]
fn shared_settings_and_json_in_any_column_lose_only_their_secrets() {
    let sandbox = with_database(&format!(
        r#"{ORGS}
        CREATE TABLE site_options (option_name TEXT, option_value TEXT);
        INSERT INTO site_options VALUES ('smtp_password', 'praline'), ('mailgun_key', '0123456789abcdefg'), ('queue', 'amqp://u:p@mq.test'),
            ('mail', 'a:1:{{s:4:"pass";s:1:"x";}}'), ('theme', 'dark'), ('sort_key', 'name'), ('password_login', 'true'), ('pay', '{{"a":1,"token":2}}');
        CREATE TABLE facts (name TEXT, value TEXT, amount NUMERIC, packed JSONB);
        INSERT INTO facts VALUES ('Salt', '1.5g', '{{"a":1,"token":2}}', X'9C176113312770771332')"#
    ));
    let options = format!("{PLAIN} --shared site_options --shared facts");
    let rows = "SELECT ifnull(option_value, '-') FROM site_options; SELECT value, amount, hex(packed) FROM facts";
    assert_eq!(
        query(&sandbox, export(&sandbox, &options), rows),
        r#"- - - - dark name true {"a":1} 1.5g|{"a":1}|4C1A611331"#
    );
}

#[test]
fn serialised_settings_lose_their_secrets_in_any_table_and_prose_stays() {
    let sandbox = with_database(&format!(
        r#"{ORGS}
        CREATE TABLE services (id INTEGER PRIMARY KEY, body TEXT, prefs TEXT);
        INSERT INTO services VALUES (1, '{{"a":1,"url":"amqp://u:praline@mq.test"}}', 'theme=dark'),
            (2, '---' || char(10) || 'password: praline', 'host=db password=praline'),
            (3, 'a:1:{{s:4:"pass";s:1:"x";}}', '["amqp://u:praline@mq.test"]'),
            (4, 'amqp://u:praline@mq.test', 'https://a.test/@ann'), (5, 'Set password=yours', 'on')"#
    ));
    let rows = "SELECT ifnull(body, '-'), ifnull(prefs, '-') FROM services";
    assert_eq!(
        query(
            &sandbox,
            export(&sandbox, &format!("{PLAIN} --shared services")),
            rows
        ),
        r#"{"a":1,"url":"amqp://u:@mq.test"}|theme=dark -|- -|- -|https://a.test/@ann Set password=yours|on"#
    );
}

#[test]
fn row_of_two_tenants_stays_behind_until_the_map_decides() {
    let sandbox = with_database(&format!(
        "{ORGS}
        CREATE TABLE users (id INT PRIMARY KEY, org_id INT REFERENCES orgs); INSERT INTO users VALUES (1, 1);
        CREATE TABLE comments (id INT PRIMARY KEY, ticket_id INT REFERENCES tickets, author_id INT REFERENCES users);
        INSERT INTO comments VALUES (1, 1, 1), (2, 2, 1)"
    ));
    let draft = export(&sandbox, &format!("{PLAIN} --draft")).succeeded();
    sandbox.write("map.toml", draft.stdout);
    assert_eq!(
        query(&sandbox, export(&sandbox, MAPPED), "SELECT * FROM comments"),
        "1|1|1"
    );
    sandbox.write("map.toml", "");
    let unlink = |id: u8| {
        export(
            &sandbox,
            &format!("--tenant orgs.id={id} --map map.toml --foreign-rows unlink"),
        )
    };
    for (id, rows) in [(1, "1|1|1"), (2, "")] {
        let made = unlink(id);
        made.assert_stderr_has("withheld because they have two tenants");
        assert_eq!(query(&sandbox, made, "SELECT * FROM comments"), rows);
    }
    let blind = format!("{BARE} --exclude-table tickets --foreign-rows unlink");
    let made = export(&sandbox, &blind);
    assert_eq!(
        query(&sandbox, made, "SELECT * FROM comments WHERE id = 2"),
        ""
    );
    for (word, rows) in [
        ("owned = false", ["1|1|1", "2|2|"]),
        ("joint = true", ["1|1|1 2||1", "2|2|"]),
    ] {
        sandbox.write(
            "map.toml",
            format!("[[reference]]\nfrom = 'comments.author_id'\nto = 'users.id'\n{word}"),
        );
        assert_eq!(
            [1, 2].map(|id| query(&sandbox, unlink(id), "SELECT * FROM comments")),
            rows
        );
    }
}

#[test]
fn table_whose_way_to_a_tenant_is_excluded_gives_only_its_keys() {
    for key in ["INT REFERENCES orgs", "INT"] {
        let sandbox = with_database(&format!(
            "{ORGS}
            CREATE TABLE cases (id INT PRIMARY KEY, org_id {key}); INSERT INTO cases VALUES (1, 1), (2, 2);
            CREATE TABLE files (id INT PRIMARY KEY, case_id INT REFERENCES cases, body TEXT); INSERT INTO files VALUES (1, 1, 'own'), (2, 2, 'other');
            CREATE TABLE pins (id INT PRIMARY KEY, org_id INT REFERENCES orgs, file_id INT NOT NULL REFERENCES files);
            INSERT INTO pins VALUES (1, 1, 1), (2, 1, 2)"
        ));
        for options in [PLAIN, BARE] {
            let options = format!("{options} --exclude-table cases --foreign-rows unlink");
            let rows = "SELECT * FROM files; SELECT * FROM pins";
            let found = query(&sandbox, export(&sandbox, &options), rows);
            assert_eq!(found, "1|| 2|| 1|1|1 2|1|2", "{options}");
        }
    }
}

#[test]
fn guests_members_and_blobs_lose_their_secrets_but_labels_stay() {
    let sandbox = with_database(&format!(
        r#"{ORGS}
        CREATE TABLE users (id INT PRIMARY KEY, org_id INT REFERENCES orgs, invited_by INT REFERENCES users, password TEXT);
        INSERT INTO users VALUES (1, 1, NULL, 'own'), (2, NULL, 1, 'guest'), (3, 1, NULL, 'both');
        CREATE TABLE members (org_id INT REFERENCES orgs, user_id INT REFERENCES users); INSERT INTO members VALUES (1, 1), (2, 3);
        CREATE TABLE coins (token TEXT PRIMARY KEY, node BLOB); INSERT INTO coins VALUES ('ETH', CAST('{{"a":1,"password":2}}' AS BLOB));
        CREATE TABLE wallets (org_id INT REFERENCES orgs, token TEXT REFERENCES coins); INSERT INTO wallets VALUES (1, 'ETH');
        CREATE TABLE sessions (session_id TEXT, data TEXT, user_id INT)"#
    ));
    let rows = "SELECT id, password FROM users; SELECT token, CAST(node AS TEXT) FROM coins";
    assert_eq!(
        query(&sandbox, export(&sandbox, BARE), rows),
        r#"1| 2| 3| ETH|{"a":1}"#
    );
    sandbox.sqlite("a.db", "INSERT INTO coins VALUES ('9f86d081884c7d65', NULL); INSERT INTO wallets VALUES (1, '9f86d081884c7d65')");
    export(&sandbox, BARE).failed(2, "cannot blank coins.token");
    sandbox.write(
        "map.toml",
        "secret = ['coins.token']\nnot-secret = ['coins.token']",
    );
    let warned = export(&sandbox, MAPPED).succeeded();
    warned.assert_stderr_has("coins.token in both");
    warned.assert_stderr_has("these tables stay behind: sessions");
    sandbox.sqlite("a.db", "ALTER TABLE sessions RENAME user_id TO ticket_id");
    export(&sandbox, MAPPED).failed(2, "the table sessions no owner");
}

#[test]
fn way_to_a_tenant_outranks_the_name_of_a_framework() {
    let linked = [
        ("schema_versions", "ticket_id INT"),
        ("django_migrations", "ticket_id INT"),
        ("delayed_jobs", "ticket_id INT"),
        ("flow_state", "ticket_id INT REFERENCES tickets"),
        ("django_session", "org_id INT NOT NULL REFERENCES orgs"),
    ];
    let tables = linked.map(|(name, key)| {
        format!("CREATE TABLE {name} ({key}, data TEXT); INSERT INTO {name} VALUES (1, 'own'), (2, 'other');")
    });
    let sandbox = with_database(&format!(
        "{ORGS}{}
        CREATE TABLE migrations (version INT, mailbox TEXT); INSERT INTO migrations VALUES (1, 'other');
        CREATE TABLE good_jobs (id INT PRIMARY KEY); INSERT INTO good_jobs VALUES (1), (2);
        CREATE TABLE reports (org_id INT REFERENCES orgs, job INT NOT NULL REFERENCES good_jobs);
        INSERT INTO reports VALUES (1, 1), (2, 2);
        CREATE TABLE versions (id INT PRIMARY KEY, org_id INT REFERENCES orgs);
        CREATE TABLE goose_db_version (version_id INT); INSERT INTO goose_db_version VALUES (7)",
        tables.concat()
    ));
    let refused = export(&sandbox, BARE);
    for name in [
        "delayed_jobs",
        "django_migrations",
        "migrations",
        "schema_versions",
    ] {
        refused.assert_stderr_has(&format!("the table {name} no owner"));
    }
    refused.failed(2, "4 problems");
    let draft = export(&sandbox, &format!("{PLAIN} --draft")).succeeded();
    assert!(
        draft
            .stdout
            .contains("\nmigrations = \"operator\"  # review"),
        "{draft:?}"
    );
    sandbox.write("map.toml", draft.stdout);
    let rows = linked
        .map(|(name, _)| format!("SELECT data FROM {name};"))
        .concat()
        + "SELECT * FROM migrations; SELECT job FROM reports; SELECT * FROM goose_db_version";
    assert_eq!(
        query(&sandbox, export(&sandbox, MAPPED), &rows),
        "own own own own own 1 7"
    );
}
