//! Rows whose person is uncertain are left out, and the result is incomplete.

use std::fs;

use souverain_tests::{
    program::{CommandOutput, Sandbox},
    python,
};

use super::{Engine, Shop, has_canary, run};

const USERS: &str = "CREATE TABLE users (id integer PRIMARY KEY, email text, first_name text, last_name text); \
                     CREATE TABLE orders (id integer PRIMARY KEY, user_id integer REFERENCES users); \
                     CREATE TABLE newsletter (email text PRIMARY KEY); INSERT INTO newsletter VALUES ('bob@x.org'); \
                     INSERT INTO users VALUES (1, 'alice@x.org', 'Alice', 'Martin'), (2, 'bob@x.org', 'Bob', 'Smith'); \
                     INSERT INTO orders VALUES (1, 1), (2, 2)";

fn ok(sandbox: &Sandbox, command: &str) -> String {
    run(sandbox, command)
        .succeeded()
        .stdout
        .trim_end()
        .to_owned()
}

fn erase(sandbox: &Sandbox, file: &str, who: &str) {
    ok(sandbox, &format!("subject map sqlite:{file}"));
    ok(sandbox, &format!("subject erase {who} --yes"));
}

/// Checks whether a dump has a text, and that it has a warning, or else none.
#[track_caller]
fn assert_dump(
    sandbox: &Sandbox,
    arguments: &str,
    (text, is_there): (&str, bool),
    warning: Option<&str>,
) {
    let dump = run(sandbox, &format!("dump {arguments}"))
        .complete_unless(&["are left out with all", "are restored, although"]);
    assert_eq!(dump.stdout.contains(text), is_there, "{dump:#?}");
    assert_eq!(
        dump.stderr.contains(warning.unwrap_or("Warning")),
        warning.is_some(),
        "{dump:#?}"
    );
}

#[test]
fn workbook_leaves_out_erased_persons() {
    let sandbox = Sandbox::new();
    sandbox.sqlite("app.db", USERS);
    let old = ok(&sandbox, "export sqlite:app.db");
    erase(&sandbox, "app.db", "bob@x.org");
    let read = "import zipfile; z = zipfile.ZipFile('app.xlsx'); print(*map(z.read, z.namelist()))";
    for (arguments, has_bob) in [("", false), ("users", false), ("--ignore-erasures", true)] {
        let line = format!("dump {old} --format xlsx {arguments}");
        let file = fs::File::create(sandbox.path("app.xlsx")).expect("creates");
        let mut dump = sandbox.command(&line.split_whitespace().collect::<Vec<_>>());
        CommandOutput::of(dump.stdout(file).output().expect("runs")).succeeded();
        let xml = python::run(&sandbox.path(""), &sandbox.path(""), read, &[]);
        assert!(xml.contains("alice@x.org"), "{line}");
        assert_eq!(xml.contains("bob@x.org"), has_bob, "{line}");
    }
}

#[test]
fn erasure_applies_to_its_own_database_among_those_with_one_name() {
    let sandbox = Sandbox::new();
    for directory in ["a", "b"] {
        fs::create_dir(sandbox.path(directory)).expect("creates");
        sandbox.sqlite(&format!("{directory}/crm.db"), USERS);
    }
    std::os::unix::fs::symlink("b/crm.db", sandbox.path("current.db")).expect("links");
    let [both, a, link] = ["a/crm.db sqlite:b/crm.db", "a/crm.db", "current.db"].map(|files| {
        let cid = ok(&sandbox, &format!("export sqlite:{files}"));
        ok(&sandbox, &format!("car export {cid} {cid}.car"));
        cid
    });
    erase(&sandbox, "b/crm.db", "bob@x.org");
    ok(&sandbox, "subject erasures list");
    let warning = Some("but perhaps not from this one: 1 (id=2);");
    for place in ["", ".car --home new -i home/identity.txt --erasures list"] {
        assert_dump(
            &sandbox,
            &format!("{a}{place} users"),
            ("bob", false),
            warning,
        );
        assert_dump(
            &sandbox,
            &format!("{link}{place} users"),
            ("bob", false),
            None,
        );
        assert_dump(
            &sandbox,
            &format!("{both}{place} crm/users"),
            ("bob", false),
            warning,
        );
        assert_dump(
            &sandbox,
            &format!("{both}{place} crm-2/users"),
            ("bob", false),
            None,
        );
    }
    fs::rename(sandbox.path("a/crm.db"), sandbox.path("renamed.db")).expect("renames");
    erase(&sandbox, "renamed.db", "alice@x.org");
    assert_dump(
        &sandbox,
        &format!("{a} users"),
        ("alice", false),
        Some("from this one: 2 (id=1, id=2);"),
    );
}

#[test]
fn partial_agreement_leaves_rows_out_and_names_them() {
    for (change, who, doubtful) in [
        (
            "UPDATE users SET email = 'carl@x.org', first_name = 'Carl' WHERE id = 1",
            "carl@x.org",
            "alice",
        ),
        (
            "UPDATE users SET email = 'new@x.org', first_name = NULL, last_name = NULL WHERE id = 1",
            "new@x.org",
            "alice",
        ),
        (
            "UPDATE users SET email = 'new@x.org' WHERE id = 2; INSERT INTO users VALUES (3, 'bob@x.org', 'Robert', 'Other')",
            "users.id=3",
            "bob",
        ),
        (
            "UPDATE users SET email = 'new@x.org' WHERE id = 1; CREATE TABLE leads (id integer PRIMARY KEY, email text, first_name text); \
             INSERT INTO leads VALUES (1, 'alice@x.org', 'Zoe')",
            "alice@x.org",
            "alice",
        ),
    ] {
        let sandbox = Sandbox::new();
        sandbox.sqlite("app.db", USERS);
        let old = ok(&sandbox, "export sqlite:app.db");
        sandbox.sqlite("app.db", change);
        erase(&sandbox, "app.db", who);
        let warning = Some("but too little else agrees: 1 (id=");
        let dump = format!("{old} users");
        assert_dump(&sandbox, &dump, (doubtful, false), warning);
        assert_dump(
            &sandbox,
            &format!("{dump} --ignore-erasures"),
            (doubtful, true),
            None,
        );
    }
}

#[test]
fn warns_of_erased_rows_that_can_be_those_of_an_earlier_holder() {
    let warning = "rows of users that are left out or overwritten as an erased person's, although other values differ, or only an identifier agrees: 1;";
    for (change, is_uncertain) in [
        ("UPDATE users SET first_name = 'Robert' WHERE id = 2", true),
        ("UPDATE users SET email = 'new@x.org' WHERE id = 2", true),
        (
            "UPDATE users SET id = 3 WHERE id = 2; DELETE FROM orders",
            false,
        ),
        ("DELETE FROM orders", false),
    ] {
        let sandbox = Sandbox::new();
        sandbox.sqlite("app.db", USERS);
        let old = ok(&sandbox, "export sqlite:app.db");
        sandbox.sqlite("app.db", change);
        erase(&sandbox, "app.db", "bob@x.org");
        let users = format!("{old} users");
        assert_dump(
            &sandbox,
            &users,
            ("Bob", false),
            is_uncertain.then_some(warning),
        );
        assert_dump(
            &sandbox,
            &format!("{users} --ignore-erasures"),
            ("Bob", true),
            None,
        );
        ok(&sandbox, &format!("drill {old}"));
    }
}

#[test]
fn warns_of_rows_whose_persons_the_snapshot_leaves_out() {
    let sandbox = Sandbox::new();
    sandbox.sqlite("app.db", USERS);
    let old = ["--exclude-table users", "--table orders"]
        .map(|option| ok(&sandbox, &format!("export sqlite:app.db {option}")));
    erase(&sandbox, "app.db", "alice@x.org");
    for cid in old {
        let warning = "rows of orders that are restored, although they refer to rows that the snapshot leaves out";
        assert_dump(
            &sandbox,
            &format!("{cid} orders --format csv"),
            ("2,2", true),
            Some(warning),
        );
    }
}

#[test]
fn trigger_that_reaches_the_rows_of_others_prevents_the_erasure() {
    for (engine, trigger) in [
        (Engine::Sqlite, "CREATE TRIGGER wipe AFTER DELETE ON users BEGIN DELETE FROM visits; END"),
        (Engine::Sqlite, "CREATE TRIGGER wipe AFTER DELETE ON users BEGIN UPDATE visits SET page = NULL; END"),
        (
            Engine::Postgres,
            "CREATE FUNCTION wipe() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN DELETE FROM visits; RETURN NULL; END';
             CREATE CONSTRAINT TRIGGER wipe AFTER DELETE ON users INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION wipe()",
        ),
    ] {
        let shop = Shop::new(engine);
        shop.sql(trigger);
        let before = shop.rows();
        shop.run("subject erase users.id=9 --yes").failed(1, "rows of the table visits that are not in the plan: 3");
        assert_eq!(shop.rows(), before);
    }
}

#[test]
fn restore_satisfies_checks_and_keeps_rows_with_malformed_dates() {
    for (engine, digits) in [
        (Engine::Postgres, "phone ~ '^[0-9]+$'"),
        (Engine::Sqlite, "phone NOT GLOB '*[^0-9]*'"),
    ] {
        let shop = Shop::new(engine);
        shop.sql(&format!(
            "ALTER TABLE users ADD phone text NOT NULL DEFAULT '0612345678' CHECK ({digits});
             ALTER TABLE users ADD nickname text NOT NULL DEFAULT 'none' CHECK (nickname IN ('none', 'some'));
             CREATE TABLE bills (user_id integer NOT NULL REFERENCES users, day text); INSERT INTO bills VALUES (9, '05/12/2026')"
        ));
        shop.ok("subject map DB");
        shop.add_rule(
            "bills",
            "erase = \"keep\"\nground = \"law\"\nyears = 1\nsince = \"day\"",
        );
        let (old, target) = (shop.ok("export DB"), shop.new_target("restored"));
        shop.sql("DELETE FROM bills");
        shop.ok("subject erase users.id=9 --yes");
        let warned = shop
            .run(&format!("import {old} --into {target}"))
            .incomplete()
            .stderr;
        assert!(
            warned.contains("rows of bills that are kept")
                && warned.contains("users.nickname keeps its value"),
            "{warned}"
        );
        let query = format!(
            "SELECT name, day FROM users JOIN bills ON user_id = id WHERE {digits} AND phone <> '0612345678'"
        );
        assert_eq!(shop.sql_in(&target, &query), "erased|05/12/2026\n");
    }
}

#[test]
fn copies_in_another_home_take_a_list_or_warn() {
    let sandbox = Sandbox::new();
    sandbox.sqlite("app.db", USERS);
    ok(&sandbox, "export sqlite:app.db --car old.car");
    erase(&sandbox, "app.db", "alice@x.org");
    ok(&sandbox, "subject erasures list");
    ok(&sandbox, "init --home new");
    let export = "export --from old.car --tenant users.id=2 --shared newsletter";
    for command in [export, "anonymize old.car --draft"] {
        let command = format!("--home new {command} -i home/identity.txt");
        assert!(
            run(&sandbox, &command)
                .succeeded()
                .stderr
                .contains("will not apply to the new snapshot")
        );
        assert!(
            !run(&sandbox, &format!("{command} --erasures list"))
                .succeeded()
                .stderr
                .contains("no list")
        );
    }
    ok(&sandbox, "subject erase bob@x.org --yes");
    ok(&sandbox, "subject erasures list");
    let erased = run(
        &sandbox,
        &format!("--home new {export} -i home/identity.txt --erasures list"),
    );
    erased.failed(2, "no row has the value");
    run(&sandbox, "export sqlite:app.db --erasures list")
        .failed(2, "only apply to the rows of a snapshot");
}

#[test]
fn lost_list_is_noticed_until_it_is_back_or_the_loss_is_accepted() {
    let shop = Shop::new(Engine::Sqlite);
    let dump = format!("dump {} users", shop.ok("export DB"));
    shop.ok("subject erase canary@example.org --yes");
    let list = shop.sandbox.home().join("subjects/erasures.txt");
    for remedy in ["subject erasures --add list", "subject requests close 1"] {
        fs::rename(&list, shop.sandbox.path("list")).expect("moves");
        assert!(
            shop.run(&dump)
                .incomplete()
                .stderr
                .contains("lacks those of these requests")
        );
        assert!(
            shop.run("audit --json")
                .stdout
                .contains("lacks those of these requests")
        );
        assert!(
            !shop
                .run(&format!("{dump} --erasures list"))
                .succeeded()
                .stderr
                .contains("Warning")
        );
        shop.ok(remedy);
        assert!(!shop.run(&dump).succeeded().stderr.contains("Warning"));
    }
}

#[test]
fn erasure_with_a_slow_clock_applies_to_the_newest_snapshot() {
    let shop = Shop::new(Engine::Sqlite);
    let old = shop.ok("export DB");
    let erase = ["subject", "erase", "canary@example.org", "--yes"];
    let erased = shop.sandbox.run_at("-10m", &erase).succeeded();
    erased.assert_stderr_has("dated in the future");
    assert!(!has_canary(shop.ok(&format!("dump {old} users"))));
}
