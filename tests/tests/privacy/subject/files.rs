//! The files of a person.

use std::{fs, os::unix::fs::symlink};

use rustix::fs::{FlockOperation, flock};
use souverain_tests::{child, federation::wait_until, program::tree};

use super::{Engine, Shop};

const TABLES: &str = "
    CREATE TABLE users (id integer PRIMARY KEY, email text);
    CREATE TABLE attachments (id integer PRIMARY KEY, user_id integer NOT NULL REFERENCES users, path text);
    INSERT INTO users VALUES (1, 'ivy@shop.test'), (10, 'joe@shop.test');
    INSERT INTO attachments VALUES (1, 1, 'a/ivy.pdf'), (2, 1, 'both.pdf'), (3, 10, './both.pdf'), (4, 10, 'a/joe.pdf'),
        (5, 1, '../outside.txt'), (6, 1, 'a'), (7, 1, ''), (8, 1, 'missing'), (9, 1, '*')";
const MAP: &str =
    "personal.users.identifiers = ['email']\npersonal.attachments.via = ['user_id']\n";
const PATTERNS: &str = "--files data/uploads/{attachments.path} --files data/avatars/{users.id}/**";
const REMAINING: [&str; 4] = [
    "avatars/10/face.png",
    "outside.txt",
    "uploads/a/joe.pdf",
    "uploads/both.pdf",
];

fn shop(engine: Engine) -> Shop {
    let shop = Shop::with_map(engine, TABLES, MAP);
    for name in REMAINING
        .iter()
        .chain(&["avatars/1/small/face.png", "uploads/a/ivy.pdf"])
    {
        shop.sandbox.write(&format!("data/{name}"), name);
    }
    shop
}

fn files(shop: &Shop, directory: &str) -> Vec<String> {
    let root = shop.sandbox.path(directory);
    let paths = tree(&root)
        .into_keys()
        .filter(|path| root.join(path).is_file());
    paths.map(|path| path.display().to_string()).collect()
}

#[test]
fn exports_her_files_and_deletes_those_that_no_remaining_row_names() {
    for engine in [Engine::Postgres, Engine::Sqlite] {
        let shop = shop(engine);
        let own = [
            "avatars/1/small/face.png",
            "uploads/a/ivy.pdf",
            "uploads/both.pdf",
        ];
        shop.ok(&format!("subject export ivy@shop.test {PATTERNS} -o out"));
        assert_eq!(files(&shop, "out/files"), own);
        shop.ok(&format!(
            "subject export ivy@shop.test {PATTERNS} --portable --to home/recipients.txt -o out.age"
        ));
        let mut unpack = child::command("sh");
        unpack
            .args(["-c", "age -d -i home/identity.txt out.age | tar -x"])
            .current_dir(shop.sandbox.path(""));
        assert!(unpack.status().expect("runs").success());
        for name in own {
            assert_eq!(
                shop.sandbox.read(&format!("personal-data/files/{name}")),
                name
            );
        }
        let plan = shop.ok(&format!("subject erase ivy@shop.test {PATTERNS} --dry-run"));
        assert_eq!(
            (
                plan.matches("delete    file").count(),
                files(&shop, "data").len()
            ),
            (2, 6),
            "{plan}"
        );
        assert!(
            plan.contains("both.pdf: a remaining row names it"),
            "{plan}"
        );
        shop.ok(&format!("subject erase ivy@shop.test {PATTERNS} --yes"));
        assert_eq!(files(&shop, "data"), REMAINING);
        assert!(!shop.sandbox.path("data/avatars/1").exists() && shop.open_requests().is_empty());
    }
}

#[test]
fn overwritten_rows_lose_their_files_and_kept_rows_do_not() {
    let shop = shop(Engine::Sqlite);
    let patterns =
        "files = ['data/uploads/{attachments.path}', 'data/avatars/{users.id}*/*/*.png']";
    let kept = "personal.attachments.erase = 'keep'\npersonal.attachments.ground = 'law'\npersonal.attachments.until = '2999-01-01'";
    shop.write_map(&format!("{patterns}\n{MAP}{kept}"));
    shop.sandbox.write("data/avatars/10/small/joe.png", "");
    shop.ok("subject export ivy@shop.test -o out");
    assert!(!files(&shop, "out").concat().contains("joe"));
    shop.ok("subject erase ivy@shop.test --yes");
    let left = files(&shop, "data").join(" ");
    assert!(
        left.contains("ivy.pdf") && left.contains("joe.png") && !left.contains("avatars/1/"),
        "{left}"
    );
}

#[test]
fn links_are_not_followed_and_keep_the_request_open() {
    let shop = shop(Engine::Sqlite);
    shop.sql("INSERT INTO attachments VALUES (20, 1, 'door/outside.txt')");
    let links = ["data/uploads/door", "data/avatars/1/link"].map(|name| shop.sandbox.path(name));
    links
        .iter()
        .for_each(|link| symlink(shop.sandbox.path("data"), link).expect("links"));
    shop.ok(&format!("subject export ivy@shop.test {PATTERNS} -o out"));
    assert!(!files(&shop, "out").concat().contains("outside"));
    let warned = shop
        .run(&format!("subject erase ivy@shop.test {PATTERNS} --yes"))
        .incomplete()
        .stderr;
    assert!(
        warned.contains("door/outside.txt cannot be deleted"),
        "{warned}"
    );
    assert_eq!(shop.open_requests(), [1, 2]);
    links
        .iter()
        .for_each(|link| fs::remove_file(link).expect("removes"));
    shop.ok("subject erase ivy@shop.test --yes");
    assert_eq!(
        (files(&shop, "data"), shop.open_requests()),
        (REMAINING.map(str::to_owned).into(), vec![1])
    );
}

#[test]
fn second_run_deletes_the_files_after_a_crash() {
    let shop = shop(Engine::Sqlite);
    // The reader holds up the commit, until the test has the lock that the program needs right after it.
    let reader = rusqlite::Connection::open(shop.sandbox.path("shop.sqlite")).expect("opens");
    let users = || reader.query_row("SELECT count(*) FROM users", [], |row| row.get::<_, i64>(0));
    reader
        .execute_batch("BEGIN")
        .and_then(|()| users())
        .expect("reads");
    let command = format!("subject erase ivy@shop.test {PATTERNS} --yes");
    let mut erase = shop.sandbox.spawn(&command.split(' ').collect::<Vec<_>>());
    let register = || {
        fs::read_to_string(shop.sandbox.home().join("subjects/requests.json")).unwrap_or_default()
    };
    wait_until("the request has the files", || {
        register().contains("unfinished").then_some(())
    });
    let lock = fs::File::open(shop.sandbox.home().join("subjects")).expect("opens");
    flock(&lock, FlockOperation::LockExclusive).expect("locks");
    reader.execute_batch("COMMIT").expect("ends");
    wait_until("the rows are deleted", || (users() == Ok(1)).then_some(()));
    erase.kill().and_then(|()| erase.wait()).expect("ends");
    drop(lock);
    assert_eq!(
        (files(&shop, "data").len(), shop.open_requests()),
        (6, vec![1])
    );
    // Three letters can occur by chance in Base64, but not before these signs.
    for personal in ["ivy@", "ivy."] {
        assert!(!register().contains(personal), "{personal}");
    }
    shop.ok("subject erase ivy@shop.test --yes");
    assert_eq!(files(&shop, "data"), REMAINING);
    assert!(shop.open_requests().is_empty());
}

#[test]
fn refuses_patterns_that_do_not_name_the_files_of_rows() {
    let shop = shop(Engine::Sqlite);
    for (pattern, error) in [
        ("data/uploads/**", "names no column"),
        ("absent/{attachments.path}", "cannot open absent/"),
        ("data/{attachments.name}", "there is no column"),
        ("data/{attachments.path", "a brace is not closed"),
        (
            "data/{users.id}/{attachments.path}",
            "neither the tenant nor a column of attachments",
        ),
        ("data/{users.id}/../**", "does not stay in a directory"),
    ] {
        shop.run(&format!(
            "subject erase ivy@shop.test --files {pattern} --yes"
        ))
        .failed(2, error);
    }
    // Nor can a row name the database, or a file of the home.
    shop.sql("INSERT INTO attachments VALUES (20, 1, 'shop.sqlite'), (21, 1, 'home/identity.txt')");
    let plan = shop.ok("subject erase ivy@shop.test --files {attachments.path} --dry-run");
    assert!(
        plan.contains("delete    1 row of users") && !plan.contains(" file "),
        "{plan}"
    );
}
