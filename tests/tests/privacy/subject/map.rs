//! The meaning that the program finds in a schema, and maps that contradict it.

use std::fs;

use souverain_tests::program::Sandbox;

use crate::postgres::SERVER;
use crate::privacy::{new_database, run};

const USERS: &str = "CREATE TABLE users (id int PRIMARY KEY, email text);
    INSERT INTO users VALUES (1, 'nia@home.test'), (2, 'oli@home.test');";

/// Returns what `subject map` says about a database, and the text of the map.
fn propose(sandbox: &Sandbox, url: &str) -> (String, String) {
    let made = run(sandbox, &format!("subject map {url}")).succeeded();
    let map = fs::read_to_string(made.stdout.trim_end()).expect("reads");
    (made.stderr, map)
}

fn in_sqlite(sandbox: &Sandbox, name: &str, sql: &str) -> String {
    sandbox.sqlite(name, &format!("{USERS} {sql}"));
    format!("sqlite:{}", sandbox.path(name).display())
}

/// Returns the rule that `subject map` printed for a table, or `?` if it left the table unclassified.
fn rule_of<'a>(said: &'a str, table: &str) -> &'a str {
    let mut lines = said.lines();
    let found = lines.find_map(|line| line.strip_prefix(table)?.strip_prefix(": "));
    found.unwrap_or("?")
}

#[test]
fn proposes_an_owner_only_if_it_is_clear() {
    let sandbox = Sandbox::new();
    let url = in_sqlite(
        &sandbox,
        "app.sqlite",
        "CREATE TABLE oauth_clients (id int PRIMARY KEY, client_name text);
         CREATE TABLE grants (id int PRIMARY KEY, client_id int NOT NULL REFERENCES oauth_clients, user_id int REFERENCES users);
         CREATE TABLE operator_users (id int PRIMARY KEY, username text);
         CREATE TABLE operator_sessions (id int PRIMARY KEY, user_id int NOT NULL, reason text);
         CREATE TABLE pages (id int PRIMARY KEY, owner_id int REFERENCES users, title text);
         CREATE TABLE page_versions (id int PRIMARY KEY, page_id int NOT NULL REFERENCES pages, body text);
         CREATE TABLE page_results (id int PRIMARY KEY, page_id int NOT NULL REFERENCES pages, answers text);
         CREATE TABLE form_entries (id int PRIMARY KEY, page_id int NOT NULL REFERENCES pages, answers text);
         CREATE TABLE page_signups (id int PRIMARY KEY, page_id int NOT NULL REFERENCES pages, email text);
         CREATE TABLE orders (id int PRIMARY KEY, \"userId\" int, address_id int REFERENCES addresses, depot_id int REFERENCES depots);
         CREATE TABLE addresses (id int PRIMARY KEY, street text);
         CREATE TABLE depots (id int PRIMARY KEY, street text);
         CREATE TABLE parcels (id int PRIMARY KEY, order_id int NOT NULL REFERENCES orders, weight int);
         CREATE TABLE complaints (id int PRIMARY KEY, reported_user_id int NOT NULL REFERENCES users, body text);
         CREATE TABLE appraisals (author_id int NOT NULL REFERENCES users, user_id int NOT NULL REFERENCES users, body text);
         CREATE TABLE patients (id int PRIMARY KEY, email text);
         CREATE TABLE visits (user_id int NOT NULL REFERENCES users, patient_id int NOT NULL REFERENCES patients);
         CREATE TABLE profiles (id int PRIMARY KEY REFERENCES users, bio text);
         CREATE TABLE articles (id int PRIMARY KEY, author_id int NOT NULL REFERENCES profiles);
         CREATE TABLE article_notes (article_id int NOT NULL REFERENCES articles, profile_id int REFERENCES profiles, body text);
         CREATE TABLE admins (id int PRIMARY KEY, email text, photo_id int UNIQUE REFERENCES media);
         CREATE TABLE media (id int PRIMARY KEY, filename text);
         CREATE TABLE backoffice_logins (user_id int, ip text);
         CREATE TABLE logins (guard text, user_id int); INSERT INTO logins VALUES ('admin', 1), ('web', 1);
         CREATE TABLE tickets (user_id int REFERENCES users, requester_email text);
         CREATE TABLE page_items (page_id int NOT NULL REFERENCES pages, payload text, ip text);
         CREATE TABLE \"VerificationToken\" (identifier text, token text);
         CREATE TABLE failed_jobs (queue text, payload text);
         CREATE TABLE campaigns (id int PRIMARY KEY, from_email text);
         CREATE TABLE boards (id int PRIMARY KEY, created_by int);
         CREATE TABLE board_columns (board_id int REFERENCES boards, position int);",
    );
    let (said, _) = propose(&sandbox, &url);
    for (table, expected) in [
        ("oauth_clients", "not personal"),
        ("grants", "rows of persons, via user_id"),
        ("operator_sessions", "?"),
        ("page_versions", "rows of persons, via page_id"),
        ("page_results", "?"),
        ("form_entries", "?"),
        ("page_signups", "persons, identified by email"),
        ("orders", "rows of persons, via userId"),
        ("parcels", "rows of persons, via order_id"),
        (
            "addresses",
            "shared: a row goes with the only person who refers to it",
        ),
        ("depots", "shared: rows of persons refer to it"),
        ("complaints", "?"),
        ("appraisals", "?"),
        ("visits", "rows of persons, via patient_id"),
        ("articles", "rows of persons, via author_id"),
        ("article_notes", "rows of persons, via profile_id"),
        (
            "media",
            "shared: a row goes with the only person who refers to it",
        ),
        ("backoffice_logins", "?"),
        ("logins", "?"),
        ("tickets", "?"),
        ("page_items", "?"),
        ("VerificationToken", "persons, identified by identifier"),
        ("failed_jobs", "?"),
        ("campaigns", "?"),
        ("boards", "?"),
        ("board_columns", "?"),
    ] {
        assert_eq!(rule_of(&said, table), expected, "{table}\n{said}");
    }
    let doubt = "operator_sessions.user_id: it can mean users.id or operator_users.id";
    let other_order = "operator_sessions.user_id: it can mean operator_users.id or users.id";
    assert!(said.contains(doubt) || said.contains(other_order), "{said}");
}

#[test]
fn knows_the_conventions_of_frameworks_in_every_schema() {
    let (sandbox, url) = (Sandbox::new(), new_database());
    SERVER.psql(
        &url,
        &format!(
            r#"{USERS} CREATE SCHEMA app;
            CREATE TABLE app.schema_migrations (version text); CREATE TABLE app.alembic_version (version_num text);
            CREATE TABLE app._prisma_migrations (id text); CREATE TABLE app.migrations (id int, migration text, batch int);
            CREATE TABLE app.sessions (id text PRIMARY KEY, user_id int, payload text, last_activity int);
            CREATE TABLE app."Category" (id int PRIMARY KEY); CREATE TABLE app."Post" (id int PRIMARY KEY, "userId" int, "categoryId" int);
            CREATE TABLE attachments (id int, record_type text, record_id int);
            INSERT INTO attachments VALUES (1, 'App\Models\User', 1), (2, 'Blog::Category', 1);
            CREATE TABLE django_content_type (id int PRIMARY KEY, app_label text, model text);
            INSERT INTO django_content_type VALUES (4, 'shop', 'order');
            CREATE TABLE shop_order (id int PRIMARY KEY, user_id int REFERENCES users);
            CREATE TABLE shop_tag (content_type_id int REFERENCES django_content_type, object_id text);
            INSERT INTO shop_tag VALUES (4, '1');
            CREATE TABLE api_keys (user_id int REFERENCES users, name text, value uuid, token_type text);"#
        ),
    );
    let (said, map) = propose(&sandbox, &url);
    for line in [
        r#"framework = ["app._prisma_migrations", "app.alembic_version", "app.migrations", "app.schema_migrations", "django_content_type"]"#,
        "from = \"app.sessions.user_id\"\nto = \"users.id\"",
        "hidden = [\"id\", \"payload\"]",
        "from = \"app.Post.userId\"\nto = \"users.id\"",
        "from = \"attachments.record_id\"\nto = \"app.Category.id\"\nwhen = { record_type = \"Blog::Category\" }",
        "from = \"attachments.record_id\"\nto = \"users.id\"\nwhen = { record_type = 'App\\Models\\User' }",
        "from = \"shop_tag.object_id\"\nto = \"shop_order.id\"\nwhen = { content_type_id = \"4\" }",
        "hidden = [\"value\"]",
    ] {
        assert!(map.contains(line), "{line}\n{map}");
    }
    assert!(!said.contains("not classified"), "{said}");

    SERVER.psql(&url, "INSERT INTO attachments VALUES (3, 'Post', 1)");
    let (_, later) = propose(&sandbox, &url);
    assert_eq!(later.matches("attachments.record_id").count(), 3, "{later}");
}

#[test]
fn foreign_key_of_one_partition_counts_for_its_table() {
    for partition in ["fees_a", "fees_b"] {
        let (sandbox, url) = (Sandbox::new(), new_database());
        SERVER.psql(
            &url,
            &format!(
                "{USERS} CREATE TABLE fees (id int, user_id int NOT NULL, year int NOT NULL) PARTITION BY RANGE (year);
                 CREATE TABLE fees_a PARTITION OF fees FOR VALUES FROM (2020) TO (2025);
                 CREATE TABLE fees_b (year int NOT NULL, id int, user_id int NOT NULL);
                 ALTER TABLE fees ATTACH PARTITION fees_b FOR VALUES FROM (2025) TO (2030);
                 ALTER TABLE {partition} ADD FOREIGN KEY (user_id) REFERENCES users;
                 INSERT INTO fees VALUES (2, 1, 2024), (2, 1, 2026), (1, 2, 2026);"
            ),
        );
        let (said, _) = propose(&sandbox, &url);
        assert_eq!(rule_of(&said, "fees"), "rows of persons, via user_id");
        run(&sandbox, "subject erase nia@home.test --yes").succeeded();
        assert_eq!(SERVER.psql(&url, "SELECT user_id FROM fees").trim(), "2");
    }
}

#[test]
fn wrong_entry_of_a_map_is_named_with_its_line_and_changes_nothing() {
    let sandbox = Sandbox::new();
    let url = in_sqlite(
        &sandbox,
        "app.sqlite",
        "CREATE TABLE teams (id int PRIMARY KEY); INSERT INTO teams VALUES (1);
         CREATE TABLE notes (id int PRIMARY KEY, team_id int REFERENCES teams, user_id int REFERENCES users);
         INSERT INTO notes VALUES (1, 1, 1);",
    );
    let against_key = "[[reference]]\nfrom = \"notes.user_id\"\nto = \"teams.id\"\n";
    let contradiction = "the reference notes.user_id -> teams.id contradicts the foreign key notes.user_id -> users.id";
    for (map, line, cause) in [
        (against_key, 3, contradiction),
        (
            "shared = [\n  \"users\",\n  \"nodes\",\n]",
            4,
            "there is no table \"nodes\"",
        ),
        ("secret = [\"users.key\"]", 2, "there is no column \"key\""),
        (
            "[[reference]]\nfrom = \"nodes.id\"\nto = \"teams.id\"",
            3,
            "there is no table \"nodes\"",
        ),
    ] {
        sandbox.write("map.toml", format!("# A comment\n{map}"));
        let failed = run(
            &sandbox,
            &format!("export {url} --tenant teams.id=1 --map map.toml"),
        );
        assert_eq!(failed.code, Some(2), "{}", failed.stderr);
        failed.assert_stderr_has(&format!("map.toml: line {line}: "));
        assert!(failed.stderr.contains(cause), "{}", failed.stderr);
    }
    assert_eq!(run(&sandbox, "list --json").succeeded().stdout, "");

    let made = run(&sandbox, &format!("subject map {url}")).succeeded();
    let path = made.stdout.trim_end();
    let map = fs::read_to_string(path).expect("reads");
    for (added, line, cause) in [
        (against_key, 2, contradiction),
        ("[personal.nodes]\n", 1, "there is no table \"nodes\""),
    ] {
        fs::write(path, format!("{map}{added}")).expect("writes");
        let failed = run(&sandbox, "subject erase nia@home.test --yes");
        let line = format!("{path}: line {}: ", map.lines().count() + line);
        assert!(
            failed.stderr.contains(&line) && failed.stderr.contains(cause),
            "{}",
            failed.stderr
        );
        assert_eq!(
            sandbox
                .sqlite("app.sqlite", "SELECT count(*) FROM notes")
                .trim(),
            "1"
        );
    }
}

#[test]
fn proven_address_in_a_table_of_its_own_names_its_person() {
    let sandbox = Sandbox::new();
    let url = in_sqlite(
        &sandbox,
        "app.sqlite",
        "CREATE TABLE email_addresses (user_id int NOT NULL REFERENCES users, email text, verified boolean);
         INSERT INTO email_addresses VALUES (1, 'nia@work.test', 1), (2, 'nia@work.test', 0),
             (1, 'nia@club.test', 1), (1, 'pat@club.test', 0), (1, 'oli@home.test', 1);
         CREATE TABLE newsletter (email text); INSERT INTO newsletter VALUES ('nia@club.test'), ('pat@club.test');",
    );
    let (_, map) = propose(&sandbox, &url);
    assert!(
        map.contains("names-owner = true\nverified = \"verified\""),
        "{map}"
    );
    run(&sandbox, "subject erase nia@work.test --yes").succeeded();
    let left = "SELECT email FROM users; SELECT user_id FROM email_addresses; SELECT email FROM newsletter";
    assert_eq!(
        sandbox.sqlite("app.sqlite", left),
        "oli@home.test\n2\npat@club.test\n"
    );
}
