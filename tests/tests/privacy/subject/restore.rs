//! Erased data stays erased: in new snapshots, and in restores of old ones.

use std::{fs, path::Path, sync::Arc};

use protocol::seal::Opener;
use snapshot::keys::{Identities, NoPrompt};
use souverain_tests::{
    packs,
    program::{Sandbox, tree},
    running::RunningAgent,
};
use store::Store;

use super::{Engine, Shop, has_canary, run};

/// Returns true if a decrypted object of a snapshot has a canary, even in bytes that no stream uses.
fn snapshot_has_canary(shop: &Shop, cid: &str) -> bool {
    let (home, root) = (shop.sandbox.home(), cid.parse().expect("a CID"));
    let store = Store::open_read(&home, "a test").expect("opens");
    let identities =
        Identities::load(&[home.join("identity.txt")], None, Arc::new(NoPrompt)).expect("loads");
    let snapshot = snapshot::open::open(&store, &root, &identities, None).expect("opens");
    let (mut opener, mut found) = (Opener::new(&snapshot.identities).expect("opens"), false);
    packs::each_object(&store, &root, &mut |object| {
        let block = store.get(&object.cid()).expect("reads").expect("is stored");
        found |= opener.open_bounded(&block.bytes).is_ok_and(has_canary);
    });
    found
}

fn assert_no_canary_below(root: &Path) {
    for path in tree(root).keys() {
        assert!(
            !fs::read(root.join(path)).is_ok_and(has_canary),
            "{}",
            path.display()
        );
    }
}

fn canaries_are_nowhere_after_an_erasure(engine: Engine) {
    let shop = Shop::new(engine);
    // With so many rows, the next export would use most of the old segment again.
    shop.sql("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000) INSERT INTO visits SELECT 8, 'page ' || i * i FROM n");
    shop.sql("INSERT INTO posts VALUES (4, 7, 'canary withdrawn'); UPDATE users SET email = 'canary.old@example.org' WHERE id = 7");
    let old = shop.ok("export DB");
    shop.sql("DELETE FROM posts WHERE id = 4; UPDATE users SET email = 'canary@example.org' WHERE id = 7");
    assert!(snapshot_has_canary(&shop, &old));
    shop.ok("subject requests add erasure canary@example.org");
    let erased = shop
        .run("subject erase canary@example.org --yes")
        .succeeded();
    assert!(!snapshot_has_canary(&shop, &shop.ok("export DB")));

    let (target, expected) = (shop.new_target("restored"), shop.rows());
    assert!(
        shop.ok(&format!("import {old} --into {target}"))
            .contains("rows erased again")
    );
    assert_eq!(shop.rows_in(&target), expected);
    shop.ok(&format!("import {old} --into plain --format json"));
    let tenant = shop.ok(&format!("export --from {old} --tenant companies.id=1 --shared newsletter --shared settings --foreign-rows include --map {}", shop.map.display()));
    assert!(!snapshot_has_canary(&shop, &tenant));
    let mut printed = erased.stdout + &erased.stderr + &shop.ok("log show --details --json");
    let schema = if engine == Engine::Postgres {
        "public."
    } else {
        ""
    };
    for command in [
        "dump OLD users",
        "dump OLD visits --format csv",
        "import OLD --stream SCHEMAposts --into -",
    ] {
        printed += &shop.ok(&command.replace("OLD", &old).replace("SCHEMA", schema));
    }
    assert!(
        printed.contains("other post")
            && printed.contains("subject.erase")
            && !has_canary(&printed)
    );

    // A new home has only an identity and two CIDs.
    shop.ok("subject erasures list.txt");
    let list = shop.ok("export list.txt");
    for cid in [&old, &list] {
        shop.ok(&format!("share {cid} --with public"));
    }
    let (agent, new, target) = (
        RunningAgent::start(&shop.sandbox, &[]),
        Sandbox::new(),
        shop.new_target("migrated"),
    );
    let identity = shop.sandbox.home().join("identity.txt");
    let from = format!(
        "{old} --peer {} -i {} --erasures {list}",
        agent.tcp(),
        identity.display()
    );
    let migrated = run(
        &new,
        &format!("migrate {from} --into {target} --trust-snapshot --statement statement.txt"),
    )
    .succeeded();
    assert!(
        !migrated.stderr.contains("no list of erasures"),
        "{migrated:#?}"
    );
    assert_eq!(shop.rows_in(&target), expected);
    let verified = run(&new, "verify statement.txt").succeeded().stdout;
    assert!(
        verified.contains("all equal the snapshot; rows erased again: 16"),
        "{verified}"
    );
    agent.stop();
    assert_no_canary_below(&shop.sandbox.path(""));
    assert_no_canary_below(&new.path(""));
}

#[test]
fn canaries_are_nowhere_after_an_erasure_from_postgres() {
    canaries_are_nowhere_after_an_erasure(Engine::Postgres);
}

#[test]
fn canaries_are_nowhere_after_an_erasure_from_sqlite() {
    canaries_are_nowhere_after_an_erasure(Engine::Sqlite);
}

#[test]
fn files_of_sqlite_keep_no_old_bytes() {
    let shop = Shop::new(Engine::Sqlite);
    // The application stays connected, so that its write-ahead log remains.
    let application = rusqlite::Connection::open(shop.sandbox.path("shop.sqlite")).expect("opens");
    let sql = "PRAGMA journal_mode=WAL; PRAGMA secure_delete=OFF; INSERT INTO posts VALUES (4, 7, printf('%.9000c canary', 'x')); \
               DELETE FROM posts WHERE id = 4; UPDATE users SET name = 'canary with a longer name' WHERE id = 7; ANALYZE";
    application.execute_batch(sql).expect("runs");
    let old = shop.ok("export DB");
    assert!(
        !shop
            .run("subject erase canary@example.org --yes")
            .succeeded()
            .stderr
            .contains("Warning")
    );
    shop.ok(&format!("import {old} --into restored.sqlite"));
    assert_no_canary_below(&shop.sandbox.path(""));
}

#[test]
fn full_text_index_of_sqlite_keeps_no_deleted_words() {
    let shop = Shop::new(Engine::Sqlite);
    shop.sql(
        "CREATE VIRTUAL TABLE words USING fts5(body, content=messages, content_rowid=id); INSERT INTO words(words) VALUES ('rebuild');
         CREATE TRIGGER sync AFTER DELETE ON messages BEGIN INSERT INTO words(words, rowid, body) VALUES ('delete', old.id, old.body); END",
    );
    shop.ok("subject erase canary@example.org --yes");
    assert_no_canary_below(&shop.sandbox.path(""));
    assert_eq!(shop.sql("SELECT rowid FROM words('received')"), "2\n");
}

#[test]
fn earlier_holder_of_a_key_is_in_doubt_and_later_accounts_stay() {
    let shop = Shop::new(Engine::Sqlite);
    let rename = |email: &str| {
        shop.sql(&format!("UPDATE users SET email = '{email}', name = '{email}', birth_date = '{email}' WHERE id = 9"))
    };
    rename("earlier@example.org");
    let earlier = shop.ok("export DB");
    rename("carol@example.org");
    shop.ok("subject erase users.id=9 --yes");
    shop.sql("INSERT INTO users (email, name) VALUES ('later@example.org', 'x'), ('carol@example.org', 'carol@example.org')");
    let later = shop.ok("export DB");
    for (cid, code, expected) in [
        (earlier, 4, ""),
        (later, 0, "9|later@example.org\n10|carol@example.org\n"),
    ] {
        let target = shop.new_target(&cid);
        shop.run(&format!("import {cid} --into {target}"))
            .exited(code, "");
        assert_eq!(
            shop.sql_in(&target, "SELECT id, email FROM users WHERE id > 8"),
            expected
        );
    }
}

#[test]
fn erases_from_an_older_schema_a_person_whom_the_application_deleted() {
    let shop = Shop::new(Engine::Sqlite);
    shop.sql("CREATE TABLE drafts (user_id integer NOT NULL REFERENCES users, body text); INSERT INTO drafts VALUES (9, 'carol draft')");
    let old = shop.ok("export DB");
    shop.sql("DROP TABLE drafts; DELETE FROM users WHERE id = 9; ALTER TABLE users ADD backup_email text; CREATE TABLE leads (email text)");
    shop.ok("subject map DB");
    shop.add_rule("users", "descriptions.backup_email = \"new\"");
    shop.ok("subject erase carol@example.org --yes");
    let target = shop.new_target("restored");
    shop.ok(&format!("import {old} --into {target}"));
    assert!(
        !shop
            .sql_in(
                &target,
                "SELECT * FROM users; SELECT * FROM orders; SELECT * FROM drafts"
            )
            .contains("carol")
    );
}

#[test]
fn write_only_node_erases_and_other_homes_need_the_list() {
    let (owner, node) = (Sandbox::new(), Sandbox::empty());
    let (recipients, identity) = (
        owner.home().join("recipients.txt"),
        owner.home().join("identity.txt"),
    );
    node.ok(&[
        "init",
        "--recipient-only",
        "--to",
        &recipients.to_string_lossy(),
    ]);
    let shop = Shop::in_home(Engine::Sqlite, node);
    let (car, list) = (owner.path("old.car"), owner.path("list.txt"));
    shop.ok(&format!("export DB --car {}", car.display()));
    shop.ok("export DB");
    shop.ok("subject export users.id=8");
    for who in ["canary@example.org", "carol@example.org"] {
        shop.ok(&format!("subject erase {who} --yes"));
        shop.ok(&format!("subject erasures {}", list.display()));
    }
    assert!(!shop.run("export DB").succeeded().stderr.contains("Warning"));
    assert!(!has_canary(
        shop.ok(&format!("dump latest~1 users -i {}", identity.display()))
    ));
    shop.run("subject erasures shop.sqlite")
        .failed(1, "already exists");

    let unaware = run(&owner, "dump old.car users").succeeded();
    assert!(unaware.stderr.contains("no list of erasures") && has_canary(unaware.stdout));
    let text = fs::read_to_string(&list).expect("reads");
    fs::write(
        owner.path("cut.txt"),
        &text[..text.rfind("erasure ").expect("an entry")],
    )
    .expect("writes");
    run(
        &owner,
        "import old.car --into out.sqlite --erasures cut.txt",
    )
    .failed(3, "is damaged");
    assert!(!owner.path("out.sqlite").exists());
    assert!(!has_canary(
        run(&owner, "dump old.car users --erasures list.txt")
            .succeeded()
            .stdout
    ));
    assert_eq!(
        owner.ok(&["subject", "erasures", "--add", "list.txt"]),
        "erasures: 2"
    );
    assert!(!has_canary(
        run(&owner, "dump old.car users").succeeded().stdout
    ));
    assert!(has_canary(
        run(&owner, "dump old.car users --ignore-erasures")
            .succeeded()
            .stdout
    ));
}
