//! `migrate --new-ids`: a tenant moves to another operator.

use std::{fs, os::unix::fs::symlink};

use souverain_tests::{
    program::{CommandOutput, Sandbox, fill_in_database, tree},
    running::RunningAgent,
};

use crate::engines::{Database, Engine};

const SCHEMA: &str = "CREATE TABLE plans (id {id}, name varchar(9) UNIQUE);
    CREATE TABLE orgs (id {id}, slug varchar(20) UNIQUE, plan_id int, credit int, FOREIGN KEY (plan_id) REFERENCES plans (id));
    CREATE TABLE users (id {id}, email varchar(40) UNIQUE, is_superuser int);
    CREATE TABLE roles (id {id}, org_id int, name varchar(9) UNIQUE, FOREIGN KEY (org_id) REFERENCES orgs (id));
    CREATE TABLE docs (id {id}, org_id int NOT NULL, user_id int, role_id int, copy_id int, file varchar(99), note varchar(99),
        FOREIGN KEY (org_id) REFERENCES orgs (id), FOREIGN KEY (user_id) REFERENCES users (id), FOREIGN KEY (role_id) REFERENCES roles (id));";
const OLD: &str = "INSERT INTO plans (name) VALUES ('free'), ('paid'); INSERT INTO orgs (slug, plan_id) VALUES ('acme', 2);
    INSERT INTO users (email) VALUES ('ann@acme.test'); INSERT INTO roles (name) VALUES ('reader');
    INSERT INTO docs (org_id, user_id, role_id, copy_id, file) VALUES (1, 1, 1, NULL, 'docs/a.txt'), (1, NULL, NULL, 1, 'orgs/1/b.txt');";
const NEW: &str = "INSERT INTO plans (name) VALUES ('paid'), ('free'); INSERT INTO orgs (slug, plan_id) VALUES ('bolt', 2);
    INSERT INTO users (email) VALUES ('bob@bolt.test'); INSERT INTO roles (org_id, name) VALUES (1, 'boss'), (NULL, 'reader');
    INSERT INTO docs (org_id, user_id, file) VALUES (1, 1, 'docs/a.txt');";
const MAP: &str = r#"tenant = "orgs.id"
withhold = ["orgs.credit"]
uploads = ["media/{docs.file}", "media/orgs/{id}/**", "media/thumbs/{docs.id|optional}-*", "media/sites/{orgs.slug}/**"]
[owners]
plans = "everybody"
orgs = { column = "id" }
users = { owner = "person", columns = ["email"] }
roles = { column = "org_id", missing = "built-in" }
docs = { column = "org_id" }
[links]
"docs.copy_id" = "docs.id"
"#;
const FILES: [&str; 3] = ["docs/a.txt", "orgs/1/b.txt", "thumbs/1-small.png"];
const NEW_FILES: [&str; 3] = ["tenant-2/docs/a.txt", "orgs/2/b.txt", "thumbs/2-small.png"];

/// Operator with one tenant, whose ids and paths the other operator has too.
struct Operator {
    home: Sandbox,
    database: Database,
}

impl Operator {
    fn both(engine: Engine) -> [Self; 2] {
        let [old, new] = [(OLD, "acme"), (NEW, "bolt")].map(|(rows, name)| {
            let home = Sandbox::new();
            home.write("map.toml", MAP);
            for path in FILES {
                home.write(&format!("media/{path}"), format!("{name} {path}"));
            }
            let database = engine.create(&home, &[SCHEMA, rows].concat());
            Self { home, database }
        });
        new.home.write("key", old.home.read("home/identity.txt"));
        [old, new]
    }

    fn run(&self, command: &str) -> CommandOutput {
        let command = fill_in_database(command, &self.database.with_prefix());
        self.home.run(&Vec::from_iter(command.split_whitespace()))
    }

    fn hand_over(&self, export: &str, new: &Self) {
        self.run(&format!("export {export} --car out.car"))
            .succeeded();
        fs::rename(self.home.path("out.car"), new.home.path("acme.car")).expect("moves");
    }

    fn migrate(&self, more: &str) -> CommandOutput {
        self.run(&format!("migrate {more} -i key --into DB --new-ids --tenant orgs.id=1 --map map.toml --trust-snapshot"))
    }

    fn state(&self) -> String {
        let rows = ["plans", "orgs", "users", "roles", "docs"]
            .map(|table| format!("SELECT * FROM {table} ORDER BY id;"));
        format!(
            "{}{:?}",
            self.database.query(&rows.concat()),
            tree(&self.home.path("media"))
        )
    }

    #[track_caller]
    fn assert_refuses(&self, text: &str) {
        let before = self.state();
        self.migrate("acme.car").failed(1, text);
        assert_eq!(self.state(), before);
    }
}

const TENANT: &str = "DB --tenant orgs.id=1 --map map.toml";

#[test]
fn tenant_arrives_once_with_its_uploads_and_a_statement() {
    for engine in [Engine::Sqlite, Engine::Postgres, Engine::Mysql] {
        let [old, new] = Operator::both(engine);
        old.hand_over(TENANT, &new);
        let before = new.state();
        let planned = new.migrate("acme.car --dry-run").succeeded().stdout;
        assert!(
            planned.ends_with("tenant orgs.id=2: would insert 4; new files: 3\n"),
            "{planned}"
        );
        assert_eq!(new.state(), before);

        let command = "acme.car --statement statement --key-table keys.csv";
        new.migrate(command).succeeded();
        let rows = new.database.query("SELECT * FROM orgs WHERE id > 1; SELECT * FROM users WHERE id > 1; SELECT * FROM docs WHERE id > 1 ORDER BY id");
        assert_eq!(
            rows,
            "2|acme|1|NULL\n2|ann@acme.test|NULL\n2|2|2|2|NULL|tenant-2/docs/a.txt|NULL\n3|2|NULL|NULL|2|orgs/2/b.txt|NULL"
        );
        for (path, moved) in FILES.iter().zip(NEW_FILES) {
            assert_eq!(
                new.home.read(&format!("media/{path}")),
                format!("bolt {path}")
            );
            assert_eq!(
                new.home.read(&format!("media/{moved}")),
                format!("acme {path}")
            );
        }
        assert!(new.home.read("keys.csv").contains("docs,id,2,3\n"));
        assert!(
            new.home
                .ok(&["verify", "statement"])
                .contains("all equal the snapshot")
        );

        fs::remove_file(new.home.path("media/orgs/2/b.txt")).expect("removes");
        let after = (new.state(), new.home.read("statement"));
        new.migrate(command).exited(0, "has inserted the rows");
        assert_eq!((new.state(), new.home.read("statement")), after);
    }
}

#[test]
fn statement_does_not_depend_on_other_tenants_and_a_newer_delivery_adds_no_second_one() {
    let [old, new] = Operator::both(Engine::Sqlite);
    old.hand_over(TENANT, &new);
    new.run("migrate acme.car -i key --into DB --new-ids --tenant orgs.id=1")
        .failed(1, "--trust-snapshot");
    new.run("car import acme.car").succeeded();
    let lines = |moved: &CommandOutput| {
        Vec::from_iter(moved.stdout.lines().filter(|line| line.contains('{'))).join("\n")
    };
    let first = new.migrate("latest").succeeded();
    let undo = first
        .stderr
        .lines()
        .find_map(|line| line.strip_prefix("to remove the rows again: souverain "));
    new.run(&undo.expect("prints it").replace('\'', ""))
        .succeeded();
    new.database.execute("DELETE FROM users WHERE id = 2; INSERT INTO orgs (id) VALUES (777); INSERT INTO docs (id, org_id) VALUES (888, 777)");
    assert_eq!(lines(&new.migrate("latest").succeeded()), lines(&first));
    assert_eq!(new.home.read("media/orgs/778/b.txt"), "acme orgs/1/b.txt");
    old.database
        .execute("UPDATE orgs SET slug = 'other'; UPDATE users SET email = 'other'");
    old.hand_over(TENANT, &new);
    new.assert_refuses("has already moved here");
}

#[test]
fn forged_rows_reach_nothing_of_others() {
    let [old, new] = Operator::both(Engine::Sqlite);
    let honest = fs::read(&old.database.url).expect("reads");
    let forge = |sql: &str| {
        fs::write(&old.database.url, &honest).expect("writes");
        old.database.execute(sql);
        old.hand_over("DB media", &new);
    };
    new.home.write("media/private/pay.pdf", "secret");
    new.home.write("media/sites/deleted/x", "secret");
    for (sql, refusal) in [
        (
            "UPDATE docs SET copy_id = 99",
            "have no parent in the snapshot",
        ),
        ("DELETE FROM users", "have no parent in the snapshot"),
        (
            "UPDATE users SET email = 'bob@bolt.test'",
            "has the email of",
        ),
        (
            "UPDATE roles SET name = 'boss'",
            "shared tables that the database lacks",
        ),
        (
            "UPDATE plans SET name = 'mine' WHERE id = 2",
            "shared tables that the database lacks",
        ),
        (
            "UPDATE docs SET file = '../private/pay.pdf'",
            "lead out of their folder",
        ),
        (
            "UPDATE docs SET note = '/media/private/./pay.pdf'",
            "docs.note names",
        ),
        ("UPDATE orgs SET slug = 'bolt/inside'", "to others"),
        (
            "UPDATE orgs SET slug = 'deleted'",
            "\"sites/deleted/x\" exists",
        ),
    ] {
        forge(sql);
        new.assert_refuses(refusal);
    }
    symlink("../../private", old.home.path("media/orgs/1/link")).expect("links");
    forge(
        "UPDATE orgs SET credit = 9; UPDATE users SET is_superuser = 1; UPDATE docs SET id = 2147483647, copy_id = 99, file = 'private/pay.pdf' WHERE id = 2",
    );
    new.migrate("acme.car --unlink-foreign-rows")
        .failed(1, "--allow-loss media");
    let statement = new
        .migrate("acme.car --unlink-foreign-rows --allow-loss media")
        .succeeded()
        .stdout;
    for omitted in [
        "(column credit)",
        "(column is_superuser)",
        "(column copy_id)",
        "(files: 1)",
    ] {
        assert!(statement.contains(omitted), "{statement}");
    }
    let rows = new.database.query("SELECT max(credit) FROM orgs; SELECT max(is_superuser) FROM users; SELECT id, copy_id, file FROM docs WHERE id > 2");
    assert_eq!(rows, "NULL\nNULL\n3|NULL|tenant-2/private/pay.pdf");
    assert!(!new.home.path("media/orgs/2/link").is_symlink());
}

#[test]
fn names_and_folders_without_a_pattern_need_a_decision() {
    let [old, new] = Operator::both(Engine::Sqlite);
    for path in [
        "private/2027/plan.dwg",
        "orgs/1/c d.dwg",
        "scans/no00815.tif",
    ] {
        new.home.write(&format!("media/{path}"), "secret");
    }
    for (note, refusal) in [
        ("plan.dwg", "docs.note names \"private/2027/plan.dwg\""),
        ("private/2027", "docs.note names \"private/2027/plan.dwg\""),
        ("../keys", "look like paths"),
        ("see ![x](../keys) here", "look like paths"),
        (
            "<img src=\"/media/orgs/1/c%20d.dwg?v=1\">",
            "docs.note names \"orgs/1/c d.dwg\"",
        ),
        (
            "It is in private/2027/plan.dwg, I think",
            "docs.note names \"private/2027/plan.dwg\"",
        ),
        (
            "see orgs/1/c d.dwg now",
            "docs.note names \"orgs/1/c d.dwg\"",
        ),
        ("Bolt", "docs.note names \"sites/bolt\""),
        ("plan", "docs.note could name \"private/2027/plan.dwg\""),
        ("815", "docs.note could name \"scans/no00815.tif\""),
        (
            r#"{"n": 815}"#,
            "docs.note could name \"scans/no00815.tif\"",
        ),
        (r#"{"folder": "bolt"}"#, "look like paths"),
        ("elsewhere.PDF", "look like paths"),
    ] {
        old.database
            .execute(&format!("UPDATE docs SET note = '{note}'"));
        old.hand_over(TENANT, &new);
        new.assert_refuses(refusal);
    }
    new.migrate("acme.car --not-a-path docs.note").succeeded();
}

#[test]
fn leftovers_and_links_in_the_target_go_to_no_tenant() {
    let [old, new] = Operator::both(Engine::Sqlite);
    old.hand_over(TENANT, &new);
    symlink("orgs/1", new.home.path("media/tenant-2")).expect("links");
    new.assert_refuses("\"tenant-2\" exists");
    new.database
        .execute("UPDATE docs SET file = 'orgs/2/b.txt'");
    new.assert_refuses("to others");
    new.database.execute("UPDATE docs SET copy_id = 2");
    new.assert_refuses("have lost their parents");
    // A translation knows only the foreign keys.
    new.home.write(
        "map.toml",
        "shared = ['plans', 'roles']\nuploads = ['media/{docs.file}']",
    );
    new.assert_refuses("does not say what they refer to:\n  docs.copy_id");
}

#[test]
fn tenant_comes_from_a_peer_without_an_erased_person_and_her_files() {
    let [old, new] = Operator::both(Engine::Sqlite);
    let root = old.run(&format!("export {TENANT}")).succeeded().stdout;
    old.run("share latest --with public").succeeded();
    let map = old.run("subject map DB").stdout;
    let rules = "not-personal = ['plans', 'orgs', 'roles']\n[personal.users]\nidentifiers = ['email']\nerase = 'delete'\n[personal.docs]\nvia = ['user_id']\nerase = 'delete'";
    fs::write(
        map.trim(),
        format!("database = '{}'\n{rules}", old.database.with_prefix()),
    )
    .expect("writes");
    old.run("subject erase ann@acme.test --yes").succeeded();
    old.run(&format!(
        "subject erasures {}",
        new.home.path("erasures").display()
    ))
    .succeeded();
    let agent = RunningAgent::start(&old.home, &[]);
    let moved = new
        .migrate(&format!(
            "{root} --peer {} --erasures erasures --unlink-foreign-rows",
            agent.tcp()
        ))
        .succeeded();
    assert!(moved.stdout.contains("\"erased\":1"), "{}", moved.stdout);
    assert_eq!(
        new.database
            .query("SELECT email FROM users; SELECT file FROM docs WHERE org_id = 2"),
        "bob@bolt.test\norgs/2/b.txt"
    );
    assert!(
        !new.home.path("media/tenant-2").exists()
            && !new.home.path("media/thumbs/2-small.png").exists()
    );
}
