//! Requests of persons.

use std::fs;

use souverain_tests::program::Sandbox;

use super::{
    Database, Engine,
    tenants::{assert_lacks, restore},
};

const SHOP: &str = "
    CREATE TABLE users (id {id}, email varchar(90) NOT NULL UNIQUE);
    CREATE TABLE notes (user_id integer NOT NULL, body text, FOREIGN KEY (user_id) REFERENCES users (id) ON DELETE CASCADE);
    INSERT INTO users (email) VALUES ('kim@home.test'), ('lou@home.test');
    INSERT INTO notes VALUES (1, 'kim''s note'), (2, 'of lou'), (1, 'kim''s note');";
const MAP: &str = "personal.users.identifiers = ['email']\npersonal.notes.via = ['user_id']";
const ERASE: [&str; 4] = ["subject", "erase", "kim@home.test", "--yes"];

fn mapped(engine: Engine, sql: &str, map: &str) -> (Sandbox, Database) {
    let sandbox = Sandbox::new();
    let database = engine.create(&sandbox, &[SHOP, sql].concat());
    fs::create_dir_all(sandbox.path("home/subjects")).expect("creates");
    sandbox.write(
        "home/subjects/shop.toml",
        format!("database = '{}'\n{MAP}\n{map}", database.url),
    );
    (sandbox, database)
}

/// Erases Kim, and checks that the restore of an older snapshot has the same result.
fn erase_everywhere(sandbox: &Sandbox, database: &Database) {
    let older = sandbox.ok(&["export", &database.with_prefix()]);
    sandbox.ok(&ERASE);
    let dump = database.dump();
    assert_lacks(&dump, &["kim"]);
    assert_eq!(database.query("SELECT body FROM notes"), "of lou");
    assert_eq!(restore(sandbox, database.engine, &older).dump(), dump);
}

#[test]
fn person_is_exported_and_stays_erased() {
    for engine in Engine::ALL {
        let sandbox = Sandbox::new();
        let database = engine.create(&sandbox, SHOP);
        sandbox.ok(&["subject", "map", &database.with_prefix()]);
        let folder = sandbox.ok(&["subject", "export", "Kim@home.test"]);
        let data = sandbox.read(&format!("{}/data.json", folder.trim()));
        assert!(
            data.contains("kim's note") && !data.contains("lou"),
            "{data}"
        );
        erase_everywhere(&sandbox, &database);
    }
}

#[test]
fn erases_all_types_of_mysql_with_cycles_and_without_keys_or_transactions() {
    const COLUMNS: [&str; 15] = [
        "char(30)",
        "float",
        "double",
        "decimal(9,2)",
        "bit(9)",
        "bool",
        "year",
        "datetime(3)",
        "time(2)",
        "json",
        "binary(20)",
        "point",
        "enum('a','b')",
        "set('a','b')",
        "int unsigned",
    ];
    const VALUES: &str = "'kimé', 0.1, 1e300, 1.5, 5, 1, 1984, '0000-00-00', '100:00:00', '[1, \"kim\"]', 'kim', point(1, 2), 'b', 'a,b', 7";
    let columns = COLUMNS
        .iter()
        .zip(0..)
        .map(|(sql, at)| format!("c{at} {sql} NOT NULL"));
    let (columns, names) = (
        Vec::from_iter(columns).join(","),
        Vec::from_iter((0..COLUMNS.len()).map(|at| format!("c{at}"))),
    );
    let sql = format!("SET sql_mode = '';
        CREATE TABLE kept (id int PRIMARY KEY, email text, {columns}, UNIQUE (c14), UNIQUE (c10), at timestamp NOT NULL ON UPDATE now());
        CREATE TABLE loose (email text, {columns}) CHARSET latin1;
        CREATE TABLE old (email text, n int) ENGINE = MyISAM;
        CREATE TABLE cards (id int PRIMARY KEY, user_id int NOT NULL, FOREIGN KEY (user_id) REFERENCES users (id));
        INSERT INTO kept VALUES (1, 'kim@home.test', {VALUES}, '2020-01-01');
        INSERT INTO loose VALUES ('kim@home.test', {VALUES});
        INSERT INTO old VALUES ('kím@home.test', 1), ('kim@home.test', 1);
        INSERT INTO cards VALUES (1, 1);
        ALTER TABLE users ADD card_id int, ADD FOREIGN KEY (card_id) REFERENCES cards (id);
        UPDATE users SET card_id = 1 WHERE id = 1;");
    let map = format!(
        "personal.kept = {{ identifiers = ['email'], erase = 'overwrite', overwrite = {names:?} }}
        personal.loose.identifiers = ['email']
        personal.old.identifiers = ['email']
        personal.cards.via = ['user_id']"
    );
    for engine in Engine::MYSQL {
        let (sandbox, database) = mapped(engine, &sql, &map);
        erase_everywhere(&sandbox, &database);
        assert_eq!(
            database.query("SELECT old.email, at FROM old, kept"),
            "kím@home.test|2020-01-01 00:00:00"
        );
    }
}

#[test]
fn erasure_that_would_harm_others_changes_no_table_of_mysql() {
    const HARMFUL: &str =
        "CREATE TABLE old (email text) ENGINE = MyISAM; INSERT INTO old VALUES ('kim@home.test');
        CREATE TRIGGER sweep AFTER DELETE ON users FOR EACH ROW DELETE FROM notes;";
    for engine in Engine::MYSQL {
        let (sandbox, database) = mapped(engine, HARMFUL, "personal.old.identifiers = ['email']");
        let before = database.dump();
        sandbox.run(&ERASE).exited(1, "that are not in the plan");
        let other = engine.create(&sandbox, &format!(
            "CREATE TABLE far (id int, FOREIGN KEY (id) REFERENCES {}.users (id) ON DELETE CASCADE); INSERT INTO far VALUES (1)", database.name));
        sandbox.run(&ERASE).exited(1, "`far` refers to a row");
        assert_eq!(other.query("SELECT * FROM far"), "1");
        assert_eq!(database.dump(), before);
    }
}

#[test]
fn request_stays_open_while_a_history_has_the_person() {
    let (sandbox, database) = mapped(
        Engine::Mariadb,
        "ALTER TABLE notes ADD SYSTEM VERSIONING",
        "",
    );
    sandbox
        .run(&ERASE)
        .assert_stderr_has("DELETE HISTORY FROM notes");
    assert_eq!(database.query("SELECT body FROM notes"), "of lou");
    assert!(sandbox.ok(&["subject", "requests"]).contains("open"));
}

#[test]
fn an_identifier_can_be_stored_as_bytes() {
    let (sandbox, database) = mapped(
        Engine::Mariadb,
        "CREATE TABLE readers (id int PRIMARY KEY, email binary(20)); INSERT INTO readers VALUES (1, 'Kim@home.test'), (2, ''), (3, '')",
        "personal.readers.identifiers = ['email']",
    );
    erase_everywhere(&sandbox, &database);
    // Two empty values do not make one person.
    sandbox.ok(&["subject", "erase", "readers.id=2", "--yes"]);
    assert_eq!(database.query("SELECT id FROM readers"), "3");

    let sandbox = Sandbox::new();
    let database = Engine::Mariadb.create(&sandbox, &SHOP.replace("varchar", "varbinary"));
    sandbox.ok(&["subject", "map", &database.url]);
    erase_everywhere(&sandbox, &database);
}
