use souverain_tests::program::Sandbox;

use super::{Drafted, run};

#[test]
fn falls_back_until_the_rules_fit_each_kind_of_constraint() {
    let drafted = Drafted::new(
        r"CREATE TABLE job_marks (id int PRIMARY KEY, job int NOT NULL, event_name text NOT NULL);
        CREATE UNIQUE INDEX ON job_marks (job, event_name) WHERE event_name IN ('begin', 'end');
        CREATE FUNCTION is_mail(text) RETURNS bool LANGUAGE sql IMMUTABLE AS $$ SELECT $1 LIKE '%@%' $$;
        CREATE DOMAIN digits AS varchar(14) CHECK (VALUE ~ '^\+33[0-9]{9}$');
        CREATE TABLE users (id int PRIMARY KEY, email text NOT NULL CONSTRAINT opaque CHECK (is_mail(email)),
            short_email varchar(30) UNIQUE, full_name text NOT NULL UNIQUE, phone digits, born date NOT NULL UNIQUE,
            subject text CHECK (subject IN ('sales', 'help')), passport text, invite_token varchar(255),
            initials varchar(2) GENERATED ALWAYS AS (left(full_name, 2)) STORED);
        CREATE UNIQUE INDEX invited ON users (invite_token) WHERE invite_token !~ '^[0-9 ]*$';
        INSERT INTO users SELECT n, 'p' || n || '@corp.test', 'q' || n || '@corp.test', 'Zebulon Quarrel' || n, '+336399' || 80000 + n,
            date '1970-01-01' + n, 'help', CASE n WHEN 1400 THEN 'Žluťoučký' ELSE 'AB' || 1234000 + n END, CASE n WHEN 1 THEN 'invented-invitation' ELSE '' END
            FROM generate_series(1, 1400) n;
        CREATE TABLE mails (email text NOT NULL) PARTITION BY RANGE (email);
        CREATE TABLE all_mails PARTITION OF mails DEFAULT;
        CREATE TABLE parts (part text NOT NULL) PARTITION BY LIST (part);
        CREATE TABLE all_parts PARTITION OF parts DEFAULT;
        CREATE TABLE addresses_seen (ip inet PRIMARY KEY);
        CREATE TABLE bans (ip inet NOT NULL REFERENCES addresses_seen);
        CREATE TABLE hints (id int, ip inet REFERENCES addresses_seen);
        CREATE TYPE pair AS (a text, b int);
        ALTER TABLE users ADD pair pair NOT NULL DEFAULT ROW(NULL, 1);
        UPDATE users SET pair.a = 'Quarrel' WHERE id = 1;
        INSERT INTO mails VALUES ('routed@corp.test');
        INSERT INTO parts VALUES ('north');
        INSERT INTO addresses_seen VALUES ('198.51.100.7'), ('198.51.100.8');
        INSERT INTO bans VALUES ('198.51.100.7');
        INSERT INTO hints VALUES (1, '198.51.100.8');",
    );
    drafted.assert_hides([
        "corp.test",
        "Quarrel",
        "+33639980001",
        "Žluťoučký",
        "invented-invitation",
        "198.51.100.",
    ]);
    drafted.assert_same(
        "SELECT count(*), min(subject), count(*) FILTER (WHERE invite_token = '') FROM users",
    );
    drafted.assert_same("SELECT part, id, 'invited'::regclass FROM parts, hints");
    drafted.assert_gives(
        "SELECT bool_and(email LIKE '%@example.org' AND short_email LIKE '%@%') FROM users",
        "t",
    );
    assert!(
        drafted
            .rules
            .contains("drop-constraints = [\n    \"opaque\","),
        "{}",
        drafted.rules
    );
}

#[test]
fn draft_has_the_references_of_the_map_and_of_changed_keys() {
    let drafted = Drafted::with_map(
        "CREATE TABLE users (id varchar(25) PRIMARY KEY, email text);
        CREATE TABLE posts (id int PRIMARY KEY, user_id text, checked_with text);
        CREATE TABLE likes (id int PRIMARY KEY, likeable_type text, likeable_id text);
        INSERT INTO users VALUES ('quarrelz', 'z@corp.test'), ('vexmoort', 't@corp.test');
        INSERT INTO posts VALUES (1, 'quarrelz', 'vexmoort');
        INSERT INTO likes VALUES (1, 'User', 'vexmoort'), (2, 'Post', '1');",
        "reference = [{ from = 'posts.checked_with', to = 'users.id' }]",
    );
    drafted.assert_hides(["quarrelz", "vexmoort"]);
    drafted.assert_same(
        "SELECT posts.id, liked.id FROM posts JOIN users ON users.id = user_id JOIN users checker ON checker.id = checked_with
        JOIN likes liked ON likeable_id IN (checker.id, posts.id::text) ORDER BY 2",
    );
}

#[test]
fn draft_has_the_references_and_secrets_of_the_map_in_the_home() {
    let sandbox = Sandbox::new();
    let sql = "CREATE TABLE users (id int PRIMARY KEY, email text); CREATE TABLE things (id int PRIMARY KEY, whose int, door int);
        INSERT INTO users VALUES (1, 'z@corp.test'); INSERT INTO things VALUES (1, 1, 482913)";
    sandbox.sqlite("a.db", sql);
    run(
        &sandbox,
        "subject map sqlite:a.db --reference things.whose=users.id",
    )
    .succeeded();
    sandbox.write("map.toml", "secret = ['things.door']");
    let rules = run(&sandbox, "anonymize sqlite:a.db --draft --map map.toml")
        .succeeded()
        .stdout;
    assert!(
        rules.contains("from = \"things.whose\"") && rules.contains("door = \"permute\""),
        "{rules}"
    );
}
