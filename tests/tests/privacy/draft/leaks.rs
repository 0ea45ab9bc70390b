use souverain_tests::program::Sandbox;

use super::{Drafted, run};

#[test]
fn names_of_things_are_no_identifiers_even_if_a_person_has_them() {
    let drafted = Drafted::new(
        "CREATE TABLE gateways (id int PRIMARY KEY, code text, name text, description text);
        CREATE TABLE languages (id int PRIMARY KEY, name text);
        CREATE TABLE countries (id int PRIMARY KEY, name text);
        CREATE TABLE auth_group (id int PRIMARY KEY, name text UNIQUE);
        CREATE TABLE django_migrations (id int PRIMARY KEY, app text, name text);
        CREATE TABLE users (id int PRIMARY KEY, username text, last_name text, email text, role text DEFAULT 'editor');
        CREATE VIEW waiting AS SELECT id FROM users WHERE role = 'porter';
        INSERT INTO gateways VALUES (1, 'paybird', 'Paybird', 'Paybird'), (2, 'stripe', 'Stripe', 'Cards');
        INSERT INTO languages VALUES (1, 'English'), (2, 'French');
        INSERT INTO countries VALUES (1, 'Jordan'), (2, 'Saint Martin'), (3, 'United States');
        INSERT INTO auth_group VALUES (1, 'Editors');
        INSERT INTO django_migrations VALUES (1, 'blog', '0002_add_banner');
        INSERT INTO users VALUES (1, 'editor', 'English', 'a@corp.test', 'editor'), (2, 'editors', 'Jordan', 'b@corp.test', 'porter'),
            (3, 'zquarrel', 'Banner', 'c@corp.test', 'editor'), (4, 'porter', 'Martin', 'd@corp.test', 'editor');",
    );
    drafted.assert_hides(["zquarrel", "corp.test"]);
    drafted.assert_same(
        "SELECT code || name FROM gateways UNION ALL SELECT name FROM languages UNION ALL SELECT name FROM countries
        UNION ALL SELECT name FROM auth_group UNION ALL SELECT name FROM django_migrations UNION ALL SELECT role FROM users",
    );
    drafted.assert_gives(
        "SELECT count(*) FROM users WHERE last_name = 'English' AND id = 1 AND username = 'editor'",
        "0",
    );
}

#[test]
fn hides_identifiers_in_late_rows_of_columns_that_stay_otherwise() {
    let drafted = Drafted::new(
        r#"CREATE TABLE users (id int PRIMARY KEY, username text, last_name text, phone text DEFAULT '+33 6 39 98 00 77');
        INSERT INTO users VALUES (1, 'zquarrel', 'Vexmoor', '0033639980011'), (2, 'obrandvold', 'Pellory', NULL);
        CREATE TABLE tickets (id int PRIMARY KEY, status text, flavour text, amount text, slug text, tags text[], data jsonb, ref bigint);
        INSERT INTO tickets SELECT n, 'open', 'plain', n, 'ticket-' || n, '{new}', '{"kind": "bug", "n": 1}', n FROM generate_series(1, 1500) n;
        UPDATE tickets SET status = 'late@corp.test', flavour = 'Ottilie Brandvold', amount = '198.51.100.7' WHERE id = 1498;
        UPDATE tickets SET status = 'zquarrel', flavour = '12 Thistledown Road', slug = 'ask-vexmoor', tags = '{new,"+33 6 39 98 00 22"}' WHERE id = 1499;
        UPDATE tickets SET flavour = 'tok_9f8e7d6c5b4a', data = '{"kind": "bug", "late": "Ysolde Farrowgate", "seen": {"key@corp.test": 1}}' WHERE id = 1500;
        UPDATE tickets SET slug = 'ask-pellory' WHERE id = 1500;
        ALTER TABLE tickets ADD url_path text; UPDATE tickets SET url_path = '/' || slug;"#,
    );
    drafted.assert_hides(
        "corp.test|Brandvold|198.51.100.7|zquarrel|Thistledown|Vexmoor|Pellory|39 98 00 22|39 98 00 77|9f8e7d6c5b4a|Farrowgate".split('|'),
    );
    drafted
        .assert_same("SELECT status, flavour, amount, slug, tags, data FROM tickets WHERE id = 7");
    drafted.assert_same("SELECT slug ~ '^ask-[a-z]+$', url_path = '/' || slug, count(DISTINCT slug) FROM tickets WHERE id > 1498 GROUP BY 1, 2");
}

#[test]
fn a_slug_does_not_repeat_a_title_that_may_be_a_name() {
    let drafted = Drafted::new(
        "CREATE TABLE pages (id int PRIMARY KEY, title text, slug text, url_path text);
        INSERT INTO pages VALUES (1, 'About Us', 'about-us', '/about-us/'), (2, 'Zenobie Wyndlow', 'zenobie-wyndlow', '/about-us/zenobie-wyndlow/');",
    );
    drafted.assert_hides(["Wyndlow"]);
    drafted.assert_same(
        "SELECT id, slug = 'about-us', url_path = '/about-us/' || slug || '/' FROM pages",
    );
}

#[test]
fn names_of_secrets_outrank_the_shape_of_their_values() {
    let drafted = Drafted::new(
        r#"CREATE TABLE api_keys (id int PRIMARY KEY, value varchar NOT NULL UNIQUE, hmac_key uuid NOT NULL);
        INSERT INTO api_keys VALUES (1, '0b6c1c1e-5f0a-4c55-9d5e-aaaaaaaaaaaa', '0b6c1c1e-5f0a-4c55-9d5e-bbbbbbbbbbbb');
        CREATE TABLE logins (id int PRIMARY KEY, otp_code text, pin int, recovery_codes text[], password text, request jsonb);
        INSERT INTO logins SELECT n, 48291377, 73915524, '{walnut}', 'pbkdf2_sha256$1$salt$invented', jsonb_build_object('Authorization', 'Bearer marzipan',
            'headers', '[{"name": "Cookie", "value": "nougat"}]'::jsonb, 'body', '{"otp": 66120945, "remember": true}') FROM generate_series(1, 60) n;
        CREATE TABLE invitations (id int PRIMARY KEY, code text); INSERT INTO invitations VALUES (1, 'TRUFFLE');
        CREATE TABLE settings (key text PRIMARY KEY, value text);
        INSERT INTO settings VALUES ('smtp_password', 'praline'), ('door_pin', '90817263'), ('smtp_port', '587'), ('theme', 'dark'),
            ('db_pw', 'marigold'), ('door', '482913'), ('bounce', '{"enabled": true, "key": "hollyhock"}'), ('site_language', 'English');
        CREATE TABLE gift_cards (code text, account_number bigint, driver text); INSERT INTO gift_cards VALUES ('XKQP-TZRW', 31926819, 'Oyelaran');"#,
    );
    drafted.assert_hides(
        "aaaaaaaaaaaa bbbbbbbbbbbb 48291377 73915524 walnut invented marzipan nougat 66120945 praline 90817263 truffle marigold 482913 hollyhock XKQP 31926819 Oyelaran".split(' '),
    );
    drafted.assert_same(
        "SELECT key, CASE WHEN key IN ('smtp_port', 'theme', 'site_language') THEN value END FROM settings",
    );
    drafted.assert_gives(
        "SELECT DISTINCT password, (request->>'body')::json->>'remember' FROM logins",
        "!|true",
    );
}

#[test]
fn a_person_in_the_code_of_the_schema_is_never_accepted() {
    let sandbox = Sandbox::new();
    let sql = "CREATE TABLE users (id int PRIMARY KEY, email text); INSERT INTO users VALUES (1, 'boss@corp.test');
        CREATE VIEW boss AS SELECT id FROM users WHERE email = 'boss@corp.test'";
    sandbox.sqlite("a.db", sql);
    let draft = run(&sandbox, "anonymize sqlite:a.db --draft").succeeded();
    assert!(
        draft.stderr.contains("CREATE VIEW boss would contain")
            && !draft.stdout.contains("corp.test"),
        "{draft:?}"
    );
    sandbox.write("rules.toml", &draft.stdout);
    run(&sandbox, "anonymize sqlite:a.db --rules rules.toml").failed(3, "1 of users.email");
}
