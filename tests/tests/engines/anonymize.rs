//! Masked copies.

use souverain_tests::program::Sandbox;

use super::{
    Engine,
    tenants::{assert_lacks, copy_by, restore, words},
};

const SHOP: &str = "
    CREATE TABLE users (id {id}, email varchar(90) NOT NULL UNIQUE CHECK (email LIKE '%@%'), last_name varchar(60), birth_date date);
    CREATE TABLE orders (id {id}, user_id integer NOT NULL, total numeric(8, 2), FOREIGN KEY (user_id) REFERENCES users (id));
    INSERT INTO users VALUES (1, 'ann.lefevre@home.test', 'Lefèvre', '1984-05-16'), (2, 'bob@work.test', 'Okonkwo', NULL);
    INSERT INTO orders VALUES (1, 1, 5), (2, 2, 7);";

const INLINE: &str = r"
    CREATE TABLE staff (
        id tinyint PRIMARY KEY,
        email varchar(90) NOT NULL DEFAULT 'boss@home.test' COMMENT 'ask Okonkwo\'s \\',
        boss enum('Lefevre', 'Okonkwo') NOT NULL DEFAULT 'Okonkwo',
        team set('Lefevre', 'Okonkwo') INVISIBLE,
        token binary(12),
        born date NOT NULL DEFAULT '0000-00-00',
        stock int unsigned DEFAULT 0,
        active bit(1),
        settings json,
        loud text AS (upper(email)),
        comment varchar(20),
        UNIQUE KEY start (email(60)), KEY comment (comment) COMMENT 'for Lefevre', KEY pair (id, comment),
        CONSTRAINT form CHECK (email REGEXP '^[A-Z]' AND locate('@', email) > 1)
    ) COMMENT 'by Lefevre';
    CREATE TABLE shifts (staff_id tinyint, FOREIGN KEY (staff_id) REFERENCES staff (id));
    CREATE PROCEDURE greet() COMMENT 'by Lefevre' SELECT /* Okonkwo */ 1;
    INSERT INTO staff (id, email, team, token, active, settings, comment) VALUES
        (126, 'ann@home.test', 'Lefevre,Okonkwo', 'a', 1, json_object('to', 'ann@home.test'), 'first'), (127, 'bob@home.test', '', 'b', 1, NULL, NULL);
    INSERT INTO shifts VALUES (126), (127);";
const RULES: &str = "
    comments = 'drop'
    defaults = { 'staff.email' = 'drop', 'staff.boss' = 'keep' }
    enums = { 'staff.boss' = 'number', 'staff.team' = 'number' }
    [tables.staff]
    id = 'permute'
    email = { rule = 'fake', kind = 'email' }
    boss = 'keep'
    team = 'keep'
    token = 'hash'
    born = 'shift_date'
    stock = { rule = 'noise', amount = 1000 }
    active = { rule = 'replace', value = 0 }
    settings = { rule = 'json', other = 'hash' }
    comment = 'drop'";

#[test]
fn drafted_rules_give_a_copy_that_loads() {
    for engine in Engine::ALL {
        let sandbox = Sandbox::new();
        let source = engine.create(&sandbox, SHOP).with_prefix();
        sandbox.write("rules", sandbox.ok(&["anonymize", &source, "--draft"]));
        let copy = copy_by(
            &sandbox,
            engine,
            &format!("anonymize {source} --rules rules"),
        );
        assert_lacks(&copy.dump(), &["home.test", "Lefèvre", "1984-05-16"]);
        assert_eq!(
            copy.query("SELECT count(*) FROM orders JOIN users ON users.id = user_id"),
            "2"
        );
    }
}

#[test]
fn masks_what_mysql_declares_inside_a_table() {
    for engine in Engine::MYSQL {
        let sandbox = Sandbox::new();
        let source = engine.create(&sandbox, &format!("SET sql_mode = ''; {INLINE}"));
        let command = format!("anonymize {} --rules rules", source.url);
        sandbox.write("rules", RULES);
        let copy = copy_by(&sandbox, engine, &command);
        let manifest = sandbox.ok(&["show", "latest", "--json"]);
        assert_lacks(
            &(copy.dump() + &manifest),
            &["Lefevre", "Okonkwo", "home.test", "`comment`"],
        );
        let rows = copy.query("SELECT boss, team, born, active + 0 FROM staff JOIN shifts ON id = staff_id ORDER BY team");
        assert_eq!(
            rows,
            "label_2||0000-00-00|0\nlabel_2|label_1,label_2|0000-00-00|0"
        );
        for (old, new, code, error) in [
            (
                "'noise', amount = 1000",
                "'replace', value = -1",
                2,
                "does not fit the type int",
            ),
            (
                "'fake', kind = 'email'",
                "'hash'",
                2,
                "violates the CHECK constraint form",
            ),
            ("'json', other = 'hash'", "'keep'", 3, "staff.settings"),
        ] {
            sandbox.write("rules", RULES.replace(old, new));
            sandbox.run(&words(&command)).exited(code, error);
        }
    }
}

#[test]
fn refuses_new_values_with_the_same_prefix_in_a_key() {
    let sandbox = Sandbox::new();
    let values = Vec::from_iter(('a'..='z').map(|letter| format!("('{letter}')"))).join(",");
    let source = Engine::Mysql.create(
        &sandbox,
        &format!("CREATE TABLE t (a text, UNIQUE KEY start (a(1))); INSERT INTO t VALUES {values}"),
    );
    sandbox.write("rules", "tables.t.a = 'hash'");
    sandbox
        .run(&["anonymize", &source.url, "--rules", "rules"])
        .exited(1, "unique key start");
}

#[test]
fn conditions_select_the_same_rows_of_a_snapshot_as_in_mysql() {
    let (sandbox, engine) = (Sandbox::new(), Engine::Mariadb);
    let source = engine.create(&sandbox, "CREATE TABLE t (n tinyint(1), word varchar(9), at datetime(3)) CHARSET utf8mb4;
        INSERT INTO t VALUES (1, 'Été', '2020-01-01'), (2, 'it''s', '2021-06-01 10:00'), (3, NULL, NULL)");
    sandbox.write(
        "rules",
        "tables.t = { n = 'keep', word = 'keep', at = 'keep' }",
    );
    let stored = sandbox.ok(&["export", &source.url]);
    for (from, condition) in [
        (&source.url, "soundex(word) IS NULL"),
        (&stored, "word = \"éTÉ\" || n / 2 = 1.5"),
        (&stored, r"`word` LIKE 'IT\'%' && length(word) = 4"),
        (&stored, "at <= '2020-01-01' OR concat(word, 'x') <=> NULL"),
        (
            &stored,
            "year(at) > 2000 AND at + INTERVAL 1 DAY > '2021-06-02'",
        ),
    ] {
        let masked = sandbox.ok(&[
            "anonymize",
            from.trim(),
            "--rules",
            "rules",
            "--where",
            &format!("t={condition}"),
        ]);
        let expected = source.query(&format!("SELECT n FROM t WHERE {condition}"));
        assert_eq!(
            restore(&sandbox, engine, &masked).query("SELECT n FROM t"),
            expected,
            "{condition}"
        );
    }
}

#[test]
fn refuses_a_time_or_a_letter_that_its_column_lacks() {
    let sandbox = Sandbox::new();
    let source = Engine::Mariadb.create(&sandbox, "CREATE TABLE t (seen timestamp NULL, note text CHARSET latin1); INSERT INTO t VALUES ('1975-01-18', 'x')");
    for rules in [
        "seen = { rule = 'generalize', interval = 'decade' }\nnote = 'keep'",
        "seen = 'keep'\nnote = { rule = 'replace', value = 'Ł' }",
    ] {
        sandbox.write("rules.toml", format!("[tables.t]\n{rules}"));
        let refused = sandbox.run(&["anonymize", &source.url, "--rules", "rules.toml"]);
        refused.assert_stderr_has("does not fit the type");
        assert!(sandbox.snapshot_cids().is_empty());
    }
}
