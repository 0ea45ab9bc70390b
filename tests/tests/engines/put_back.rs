//! `import --put-back` and `--new-ids`.

use std::{
    io::{BufRead, BufReader, Write},
    process::Stdio,
    thread,
};

use souverain_tests::program::{CommandOutput, Sandbox};

use super::{Database, Engine};

const SHOP: &str = "CREATE TABLE totals (id integer PRIMARY KEY, notes integer);
    CREATE TABLE tenants (id {id}, notes integer);
    CREATE TABLE users (id {id}, tenant_id integer NOT NULL, email varchar(40), boss_id integer, UNIQUE (tenant_id, email),
        FOREIGN KEY (tenant_id) REFERENCES tenants (id), FOREIGN KEY (boss_id) REFERENCES users (id));
    CREATE TABLE notes (id {id}, user_id integer NOT NULL, body text, FOREIGN KEY (user_id) REFERENCES users (id) ON DELETE CASCADE);
    CREATE TABLE tags (note_id integer NOT NULL, label varchar(9), FOREIGN KEY (note_id) REFERENCES notes (id) ON DELETE CASCADE);
    INSERT INTO totals VALUES (1, 3);
    INSERT INTO tenants (notes) VALUES (2), (1);
    INSERT INTO users (tenant_id, email) VALUES (1, 'ann'), (2, 'bob'), (1, 'cy');
    UPDATE users SET boss_id = 4 - id WHERE tenant_id = 1;
    INSERT INTO notes (user_id, body) VALUES (1, 'it''s; é'), (2, 'of two'), (3, '');
    INSERT INTO tags VALUES (1, 'twice'), (1, 'twice'), (1, NULL), (2, 'twice');";

/// A home with a snapshot of a database that has the tenants 1 and 2.
struct Shop {
    sandbox: Sandbox,
    database: Database,
    snapshot: String,
}

impl Shop {
    fn new(engine: Engine, more: &str) -> Self {
        let sandbox = Sandbox::new();
        let mut database = engine.create(&sandbox, &[SHOP, more].concat());
        let snapshot = sandbox.ok(&["export", &database.with_prefix()]);
        if engine.flavor().is_some() {
            database.url = database
                .mysql()
                .url_with_rights("SELECT, INSERT, UPDATE, DELETE, TRIGGER, EXECUTE");
        }
        Self {
            sandbox,
            database,
            snapshot,
        }
    }

    /// Returns the sorted rows of all tenants.
    fn rows(&self) -> Vec<String> {
        let tables = ["totals", "tenants", "users", "notes", "tags"];
        let text = match self.database.engine.flavor() {
            Some(_) => (self.database.mysql()).dump_with(&["--no-create-info", "--skip-triggers"]),
            None => (self.database).query(
                &tables
                    .map(|name| format!("SELECT '{name}', * FROM {name};"))
                    .concat(),
            ),
        };
        let mut rows = Vec::from_iter(text.lines().map(str::to_owned));
        rows.sort();
        rows
    }

    fn run(&self, command: &str) -> CommandOutput {
        self.sandbox.run(&Vec::from_iter(command.split(' ')))
    }

    fn import(&self, options: &str) -> CommandOutput {
        let (snapshot, url) = (&self.snapshot, self.database.with_prefix());
        self.run(&format!(
            "import {snapshot} --into {url} --tenant tenant_id=1 --shared totals {options}"
        ))
    }

    fn undo(&self, import: &CommandOutput) {
        let command =
            (import.stdout.lines()).find_map(|line| line.strip_prefix("to undo: souverain "));
        self.run(&command.expect("prints it").replace('\'', ""))
            .succeeded();
    }

    #[track_caller]
    fn assert_refuses(&self, options: &str, text: &str) {
        let before = self.rows();
        self.import(options).failed(1, text);
        assert_eq!(self.rows(), before);
    }

    /// Replaces the trigger for new notes.
    fn trigger(&self, body: &str) {
        self.database.execute(&format!(
            "DROP TRIGGER IF EXISTS t;\nDELIMITER //\nCREATE TRIGGER t AFTER INSERT ON notes FOR EACH ROW {body}//"
        ));
    }
}

#[test]
fn tenant_returns_with_cycles_and_swapped_values_and_gets_a_copy_and_both_are_undone() {
    for engine in Engine::ALL {
        let shop = Shop::new(engine, "");
        shop.database
            .execute("UPDATE notes SET body = 'newer' WHERE id = 2");
        let wanted = shop.rows();
        shop.database.execute(
            "UPDATE users SET email = NULL WHERE id = 1; UPDATE users SET email = 'ann' WHERE id = 3;
             UPDATE users SET email = 'cy' WHERE id = 1; DELETE FROM notes WHERE id = 3; INSERT INTO notes (user_id) VALUES (1);
             DELETE FROM tags WHERE label IS NULL; INSERT INTO tags VALUES (1, 'twice'), (1, 'TWICE'), (1, 'twice ')",
        );
        let broken = shop.rows();
        shop.import("--put-back --dry-run").succeeded();
        assert_eq!(shop.rows(), broken);
        // PostgreSQL deletes the users that swap their addresses, and its cascade would take the note of a returning tag.
        let options = match engine {
            Engine::Postgres => "--put-back --without-triggers",
            _ => "--put-back",
        };
        let import = shop.import(options).succeeded();
        assert_eq!(shop.rows(), wanted);
        shop.undo(&import);
        assert_eq!(shop.rows(), broken);

        let copy = shop.import("--new-ids").succeeded();
        let users = shop.database.query(
            "INSERT INTO users (tenant_id) VALUES (3); SELECT id, email, boss_id FROM users WHERE tenant_id = 3 ORDER BY id",
        );
        assert_eq!(users, "4|ann|5\n5|cy|4\n6|NULL|NULL");
        shop.database.execute("DELETE FROM users WHERE id = 6");
        shop.undo(&copy);
        assert_eq!(shop.rows(), broken);
    }
}

#[test]
fn exact_values_return_with_and_without_a_key() {
    let columns = "tenant_id int NOT NULL, f float, d double, b bit(64), u bigint unsigned, e enum('a','b'), s set('x','y'), j json,
        g point, z date NOT NULL, t time(2), y year, l varchar(9) CHARSET latin1, k varchar(9) CHARSET cp932, x blob,
        at timestamp NOT NULL DEFAULT '2001-01-01' ON UPDATE CURRENT_TIMESTAMP";
    let values = r#"1, 0.1234567, 1e-300, ~0, ~0, 'none', 'x,y', '{"a": [1.0, "é"]}', POINT(1, 2), '0000-00-00', '-800:00:00.5', 0,
        'é\\\n', _cp932 X'8790', X'00FF', DEFAULT"#;
    let lax = "SET sql_mode='NO_AUTO_VALUE_ON_ZERO';";
    let tables = format!(
        "{lax} CREATE TABLE keyed (id {{id}}, {columns}); CREATE TABLE loose ({columns});
         CREATE TABLE reals (tenant_id int, f float, name varchar(9), v int, twice int AS (2 * v), PRIMARY KEY (f, name));
         INSERT INTO keyed VALUES (0, {values}), (1, {values}), (2, {values}); INSERT INTO loose VALUES ({values});
         INSERT INTO reals VALUES (1, 0.1, 'a', 1, DEFAULT), (1, 0.1, 'b', 1, DEFAULT)"
    );
    for engine in Engine::MYSQL {
        let shop = Shop::new(engine, &tables);
        shop.database.execute(&format!(
            "{lax} ALTER TABLE keyed MODIFY e enum('a','b','c'), MODIFY l varchar(20) CHARSET latin1,
                ADD newer datetime DEFAULT '2002-02-02' ON UPDATE CURRENT_TIMESTAMP"
        ));
        let wanted = shop.rows();
        shop.database.execute(&format!(
            "{lax} DELETE FROM keyed WHERE id = 0; UPDATE keyed SET f = 2, e = 'c', at = at, newer = newer WHERE id = 1;
             UPDATE keyed SET j = '1', newer = newer WHERE id = 2; INSERT INTO loose VALUES ({values});
             UPDATE reals SET v = 2; UPDATE reals SET name = 'B' WHERE name = 'b'"
        ));
        shop.import("--put-back").incomplete();
        assert_eq!(shop.rows(), wanted);
        shop.database
            .execute("UPDATE reals SET name = 'A', tenant_id = 2 WHERE name = 'a'");
        shop.assert_refuses("--put-back --dry-run", "now belongs to another tenant");
    }
}

#[test]
fn triggers_may_write_only_rows_of_the_tenant() {
    for engine in Engine::MYSQL {
        let shop = Shop::new(
            engine,
            "CREATE PROCEDURE count_note() UPDATE totals SET notes = notes + 1",
        );
        let other = engine.create(&shop.sandbox, "CREATE TABLE audit (id int)");
        let (wanted, delete) = (shop.rows(), "DELETE FROM notes WHERE id = 3");
        shop.database.execute(delete);
        shop.assert_refuses(
            "--put-back --without-triggers",
            "cannot switch triggers off",
        );
        for (body, refusal) in [
            ("UPDATE tenants SET notes = notes + 1", "tenants id=2"),
            ("DELETE FROM tags WHERE note_id = 2", "rows of tags"),
            ("CALL count_note()", "cannot check what triggers write"),
            (
                &format!("INSERT INTO {}.audit VALUES (1)", other.name),
                ".audit",
            ),
        ] {
            shop.trigger(body);
            shop.assert_refuses("--put-back", refusal);
        }
        assert_eq!(other.query("SELECT * FROM audit"), "");
        for body in [
            "IF @souverain_put_back IS NULL THEN CALL count_note(); END IF",
            "UPDATE tenants t JOIN users u ON u.tenant_id = t.id SET notes = notes + 1 WHERE u.id = NEW.user_id",
        ] {
            shop.trigger(body);
            shop.import("--put-back").succeeded();
            assert_eq!(shop.rows(), wanted);
            shop.database.execute(delete);
        }
        (shop.database)
            .execute("CREATE TRIGGER s BEFORE UPDATE ON tenants FOR EACH ROW SET NEW.notes = 9");
        shop.assert_refuses("--put-back", "tenants.notes");
        shop.import("--put-back --keep-trigger-values")
            .exited(0, "tenants.notes");
    }
}

#[test]
fn refuses_what_it_could_not_see_or_take_back() {
    for engine in Engine::MYSQL {
        let shop = Shop::new(engine, "CREATE TABLE visits (tenant_id int) ENGINE=MyISAM");
        let (database, name) = (&shop.database, &shop.database.name);
        database.execute("INSERT INTO visits VALUES (1)");
        shop.assert_refuses("--put-back --dry-run", "without transactions: visits");
        database.execute("DELETE FROM visits; INSERT INTO notes VALUES (9, 1, 'new')");
        shop.trigger("INSERT INTO visits VALUES (1)");
        shop.assert_refuses("--put-back", "without transactions: visits");
        let likes = format!(
            "DROP TRIGGER {name}.t; CREATE TABLE likes (id int, FOREIGN KEY (id) REFERENCES {name}.notes (id) ON DELETE CASCADE);
             INSERT INTO likes VALUES (9); GRANT SELECT ON * TO {name}"
        );
        let other = engine.create(&shop.sandbox, &likes);
        shop.assert_refuses("--put-back", "`likes` would have no parent");
        assert_eq!(other.query("SELECT * FROM likes"), "9");
        database.execute(&format!("REVOKE TRIGGER ON * FROM {name}"));
        shop.assert_refuses("--put-back", "GRANT TRIGGER");
    }
}

#[test]
fn other_tenants_keep_their_locks_and_keep_writing_to_a_table_that_triggers_change() {
    for engine in Engine::MYSQL {
        let shop = Shop::new(engine, "");
        shop.trigger("UPDATE tenants SET notes = notes + 1 WHERE id = 1");
        shop.database.execute("DELETE FROM notes WHERE id = 3");
        let mut client = shop.database.mysql().client();
        let session = client.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut session = session.expect("starts");
        let mut answers = BufReader::new(session.stdout.take().expect("piped")).lines();
        let mut ask = |sql: &str| {
            writeln!(session.stdin.as_ref().expect("piped"), "{sql}").expect("writes");
            answers.next().expect("answers").expect("reads")
        };
        ask("BEGIN; UPDATE users SET email = 'open' WHERE id = 2; SELECT 1;");
        shop.import("--put-back").succeeded();
        let mut count = ask("COMMIT; DELETE FROM notes WHERE id = 3; SELECT 1;");
        thread::scope(|threads| {
            let import = threads.spawn(|| shop.import("--put-back").succeeded());
            while !import.is_finished() {
                count = ask(
                    "UPDATE tenants SET notes = notes + 1 WHERE id = 2; SELECT notes FROM tenants WHERE id = 2;",
                );
            }
        });
        assert!(session.wait().expect("ends").success());
        let counts = shop
            .database
            .query("SELECT notes FROM tenants ORDER BY id; SELECT count(*) FROM notes");
        assert_eq!(counts, format!("2\n{count}\n3"));
    }
}

#[test]
fn new_keys_come_from_the_sequences_of_mariadb() {
    let shop = Shop::new(
        Engine::Mariadb,
        "CREATE SEQUENCE s START 70; CREATE TABLE bills (id int PRIMARY KEY DEFAULT NEXTVAL(s), tenant_id int);
         INSERT INTO bills (tenant_id) VALUES (1); DO NEXTVAL(s)",
    );
    shop.import("--new-ids").succeeded();
    let bills = "INSERT INTO bills (tenant_id) VALUES (2); SELECT * FROM bills ORDER BY id";
    assert_eq!(shop.database.query(bills), "70|1\n72|3\n73|2");
}

#[test]
fn keys_that_a_collation_of_mysql_calls_equal_name_the_same_row() {
    let codes = "CREATE TABLE codes (code varchar(20) COLLATE utf8mb4_unicode_ci PRIMARY KEY, tenant_id int);
        INSERT INTO codes VALUES ('b', 1), ('strasse', NULL);";
    for engine in Engine::ALL.into_iter().filter(|one| one.flavor().is_some()) {
        let shop = Shop::new(engine, codes);
        let wanted = shop.rows();
        let change = "UPDATE codes SET code = IF(code = 'b', 'B ', 'Straße'), tenant_id = 1";
        shop.database.execute(change);
        shop.import("--put-back").succeeded();
        assert_eq!(shop.rows(), wanted);
    }
}
