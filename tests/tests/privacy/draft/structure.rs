use super::Drafted;

#[test]
fn keeps_what_an_application_needs() {
    let drafted = Drafted::new(
        r#"CREATE SCHEMA auth;
        CREATE TABLE auth.schema_migrations (version varchar PRIMARY KEY);
        INSERT INTO auth.schema_migrations VALUES ('20230105101500'), ('20230811093000'), ('20240302170000');
        CREATE TABLE nodes (id int PRIMARY KEY, path varchar(255) NOT NULL UNIQUE, slug text, locale text, owner_type text, owner_id int);
        INSERT INTO nodes SELECT n, '00010001' || lpad(n::text, 4, '0'), 'page-' || n, 'en-GB', 'Blog::Post', n FROM generate_series(1, 9) n;
        CREATE TABLE tenants (id int PRIMARY KEY, name text, schema_name varchar(63) NOT NULL UNIQUE);
        INSERT INTO tenants VALUES (1, 'Bluefin', 'bluefin');
        CREATE TABLE options (id int PRIMARY KEY, key text NOT NULL, value text NOT NULL);
        INSERT INTO options VALUES (1, 'copy_to', '"desk@firm.test"'), (2, 'strict', 'true');
        CREATE TABLE django_session (session_key text PRIMARY KEY, session_data text, expire_date date);
        INSERT INTO django_session VALUES ('invented-session', '', now());
        CREATE TABLE pages (id int PRIMARY KEY, note text NOT NULL, body jsonb, revision text, prefs text, search tsvector);
        INSERT INTO pages SELECT n, CASE n WHEN 1 THEN '' ELSE 'Ask Ottilie' END, body, jsonb_build_object('pk', n, 'title', '', 'tags', '[]'::jsonb, 'owner', NULL, 'body', body::text),
            E'---\nsigned: Ottilie Brandvold\n', to_tsvector('simple', 'Ottilie')
            FROM generate_series(1, 2) n, CAST('[{"type": "text", "value": "<p>By Ottilie</p>"}, {"type": "image", "value": 5},
                {"type": "day", "value": "2024-05-16"}, {"type": "quote", "value": {"by": "Ottilie Brandvold", "wide": true}}]' AS jsonb) body;"#,
    );
    drafted.assert_hides(["desk@firm.test", "invented-session", "Ottilie"]);
    drafted.assert_same("SELECT * FROM auth.schema_migrations, nodes");
    drafted.assert_same("SELECT schema_name, key, json_typeof(value::json) FROM tenants, options");
    for blocks in ["body", "(revision::jsonb->>'body')::jsonb"] {
        drafted.assert_same(&format!(
            "SELECT note = '', revision::jsonb - 'body', block->'type', jsonb_typeof(block->'value'), block->'value'->'wide',
            CASE WHEN block->>'type' IN ('image', 'day') THEN block->'value' END FROM pages, jsonb_array_elements({blocks}) block"
        ));
    }
    drafted.assert_gives("SELECT DISTINCT prefs FROM pages", "--- {}");
}

#[test]
fn keeps_words_as_keys_and_the_tree_around_a_name() {
    let drafted = Drafted::new(
        "CREATE EXTENSION ltree; CREATE TABLE users (id int PRIMARY KEY, last_name text); INSERT INTO users VALUES (1, 'Malenko');
        CREATE TABLE nodes (id int PRIMARY KEY, path ltree); INSERT INTO nodes VALUES (1, 'top'), (2, 'top.users.malenko');
        CREATE TABLE counters (id text PRIMARY KEY, value int); INSERT INTO counters VALUES ('document', 0), ('earlyAdopter', 1);",
    );
    drafted.assert_hides(["Malenko"]);
    drafted
        .assert_same("SELECT nlevel(path), subpath(path, 0, 1), counters.id FROM nodes, counters");
}

#[test]
fn schemas_with_the_same_tables_get_one_block() {
    let schema = |name: &str| {
        format!(
            "CREATE SCHEMA {name}; CREATE TABLE {name}.users (id text PRIMARY KEY, email text);
            CREATE TABLE {name}.orders (id int PRIMARY KEY, user_id text REFERENCES {name}.users, status text);
            INSERT INTO {name}.users VALUES ('quarrel', '{name}@corp.test'); INSERT INTO {name}.orders VALUES (1, 'quarrel', 'open');"
        )
    };
    let others = "CREATE TABLE orders (total int); INSERT INTO shop_b.orders VALUES (2, NULL, 'late@corp.test');";
    let drafted = Drafted::new(&[&schema("shop_a"), &schema("shop_b"), others].concat());
    drafted.assert_hides(["corp.test", "quarrel"]);
    let blocks: Vec<&str> = drafted
        .rules
        .lines()
        .filter(|line| line.starts_with("[tables"))
        .collect();
    assert_eq!(
        blocks,
        [
            "[tables.\"*.users\"]",
            "[tables.orders]",
            "[tables.\"shop_*.orders\"]"
        ]
    );
    drafted.assert_same("SELECT status FROM shop_b.orders JOIN shop_b.users ON user_id = users.id");
}
