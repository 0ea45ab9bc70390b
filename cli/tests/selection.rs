//! Exports of a part of a source, and of standard input.

use std::fs;

use rusqlite::Connection;
use souverain_tests::{child, program::feed};

use crate::souverain::{CommandOutput, Sandbox, noise, sandbox_with_tree};

fn shop(sandbox: &Sandbox) -> Connection {
    let shop = Connection::open(sandbox.path("shop.sqlite")).expect("opens");
    let sql = "CREATE TABLE users(id INTEGER PRIMARY KEY, name TEXT);
               CREATE TABLE orders(id INTEGER PRIMARY KEY, user INTEGER REFERENCES users(id));
               CREATE VIRTUAL TABLE notes USING fts5(text);
               INSERT INTO users VALUES (1, 'Ada'); INSERT INTO orders VALUES (7, 1);
               INSERT INTO notes VALUES ('secret')";
    shop.execute_batch(sql).expect("runs");
    shop
}

#[test]
fn show_and_import_say_that_a_snapshot_is_a_part() {
    let sandbox = sandbox_with_tree();
    shop(&sandbox);
    let export = [
        "export",
        "sqlite:shop.sqlite",
        "--exclude-table",
        "Users",
        "--exclude-table",
        "note?",
    ];
    let cid = sandbox.ok(&export);
    let shown = sandbox.ok(&["show", &cid]);
    assert!(
        shown.contains("  part: without table Users, table note?\n"),
        "{shown}"
    );
    assert!(!shown.contains("users: table"), "{shown}");
    let ran = sandbox
        .run(&["import", &cid, "--into", "sqlite:restored.sqlite"])
        .succeeded();
    for warning in [
        "the snapshot contains only a part of shop: without table Users, table note?",
        "table orders (user) refers to rows of users, which were left out",
        "virtual table notes was left out",
    ] {
        assert!(ran.stderr.contains(warning), "{ran:?}");
    }
    let restored = Connection::open(sandbox.path("restored.sqlite")).expect("opens");
    let sql = "SELECT (SELECT count(*) FROM users) || (SELECT count(*) FROM orders)
                   || (SELECT count(*) FROM sqlite_master WHERE name LIKE 'notes%')";
    let counts: String = restored
        .query_row(sql, [], |row| row.get(0))
        .expect("reads");
    assert_eq!(counts, "010");
}

#[test]
fn options_without_effect_are_refused() {
    let sandbox = sandbox_with_tree();
    shop(&sandbox);
    sandbox.write("list", "one.txt\n");
    let misspelt = ["export", "sqlite:shop.sqlite", "--table", "ordres"];
    sandbox.run(&misspelt).exited(
        1,
        "no table matches \"ordres\"\nHint: the nearest name is \"orders\"",
    );
    for args in [
        &["export", "tree", "--table", "orders"][..],
        &["export", "sqlite:shop.sqlite", "--exclude", "*.tmp"],
        &["export", "tree", "tree", "--files-from", "list"],
        &["export", "tree", "--exclude", "a["],
        &["export", "tree", "--exclude-larger-than", "big"],
    ] {
        sandbox.run(args).exited(2, "Error: ");
    }
    let cid = sandbox.ok(&["export", "tree", "--files-from", "list"]);
    sandbox.ok(&["import", &cid, "--into", "restored"]);
    let restored = fs::read_dir(sandbox.path("restored")).expect("a directory");
    assert_eq!(restored.count(), 1);
}

#[test]
fn excludes_paths_that_begin_with_the_source() {
    let sandbox = sandbox_with_tree();
    sandbox.write("x/src/private", "secret");
    sandbox.write("x/public", "");
    let absolute = sandbox.path("x/src").display().to_string();
    for pattern in ["x/src", "./x/src", &absolute] {
        let exported = sandbox
            .run(&["export", "tree", "x", "--exclude", pattern])
            .succeeded();
        assert!(!exported.stderr.contains("matched nothing"), "{exported:?}");
        let listed = sandbox.ok(&["ls", "latest"]);
        assert!(listed.contains("x/public"), "{listed}");
        assert!(!listed.contains("src"), "{listed}");
    }
    let args = ["export", "x", "--exclude", "/srv/x/src", "--exclude", "src"];
    let exported = sandbox.run(&args).succeeded();
    let warning = "Warning: `--exclude /srv/x/src` matched nothing";
    assert!(exported.stderr.contains(warning), "{exported:?}");
    assert!(!exported.stderr.contains("`--exclude src`"), "{exported:?}");
}

#[test]
fn show_separates_patterns_by_commas() {
    let sandbox = sandbox_with_tree();
    let args = [
        "export",
        "tree",
        "--exclude",
        "*.txt",
        "--exclude",
        "!one.txt",
    ];
    let cid = sandbox.ok(&args);
    let shown = sandbox.ok(&["show", &cid]);
    assert!(shown.contains("without files *.txt, !one.txt\n"), "{shown}");
}

#[test]
fn a_list_of_files_must_name_one_that_exists() {
    let sandbox = sandbox_with_tree();
    let args = ["export", "tree", "--files-from", "-"];
    let export = |list: &[u8]| run_with_stdin(&sandbox, &args, list);
    export(b"").exited(1, "the list of files is empty");
    export(b"tree/one.txt\nabsent\n").exited(1, "exists: \"absent\" is not in ");
    export(b"one.txt\nabsent\n").incomplete();
    assert!(sandbox.ok(&["ls", "latest"]).ends_with("one.txt"));
}

/// Runs an export of this standard input.
fn export_stdin(sandbox: &Sandbox, input: &[u8]) -> CommandOutput {
    let args = ["export", "-", "--stdin-name", "dump.sql", "--json"];
    run_with_stdin(sandbox, &args, input)
}

fn run_with_stdin(sandbox: &Sandbox, args: &[&str], input: &[u8]) -> CommandOutput {
    CommandOutput::of(feed(&mut sandbox.command(args), input))
}

#[test]
fn standard_input_becomes_a_file() {
    let sandbox = sandbox_with_tree();
    let dump = noise(3_000_001);
    let exported = export_stdin(&sandbox, &dump).succeeded().objects();
    let cid = exported[0]["cid"].as_str().expect("a CID");
    sandbox.ok(&["verify", cid]);
    sandbox.ok(&["import", cid, "--into", "restored"]);
    let restored = fs::read(sandbox.path("restored/dump.sql")).expect("restored");
    assert!(restored == dump);

    let again = export_stdin(&sandbox, &[&dump[..], b"one more line\n"].concat()).succeeded();
    let written = again.objects()[0]["bytes_written"].as_u64();
    assert!(written < Some(64 << 10), "{again:?}");

    let less = export_stdin(&sandbox, &dump[..1_000_000]).succeeded();
    let warning = less.objects()[0]["warning"].to_string();
    assert!(
        warning.contains("dump.sql is much smaller than in its last export"),
        "{less:?}"
    );
    let empty = export_stdin(&sandbox, b"");
    assert_eq!(empty.code, Some(1), "{empty:?}");
    assert!(format!("{empty:?}").contains("pipefail"), "{empty:?}");
}

#[test]
fn warns_of_an_empty_source() {
    let sandbox = sandbox_with_tree();
    fs::create_dir(sandbox.path("not mounted")).expect("creates");
    let ran = sandbox.run(&["export", "not mounted"]).succeeded();
    ran.assert_stderr_has("Warning: not mounted is empty");
}

#[test]
fn warns_of_listed_paths_that_the_export_cannot_reach() {
    let sandbox = Sandbox::new();
    sandbox.write("data/real/a", "a");
    std::os::unix::fs::symlink("real", sandbox.path("data/link")).expect("links");
    sandbox.write("list", "link\nlink/a\nreal/../real/a\nreal/a/b\n");
    let exported = sandbox
        .run(&["export", "data", "--files-from", "list"])
        .incomplete();
    for reason in ["below a symbolic link", "contains `..`", "does not exist"] {
        assert_eq!(exported.stderr.matches(reason).count(), 1, "{exported:?}");
    }
}

#[test]
fn chosen_files_have_keys_of_their_own() {
    let sandbox = sandbox_with_tree();
    sandbox.write("list", "two.bin\n");
    let class_keys = |options: &[&str]| {
        let cid = sandbox.ok(&[&["export", "tree"], options].concat());
        let folder = sandbox.path(&format!("{cid}.folder"));
        sandbox.ok(&["get", &cid, &folder.to_string_lossy()]);
        let mut age = child::command("age");
        age.args(["-d", "-i"])
            .arg(sandbox.home().join("identity.txt"))
            .arg(folder.join("capsule.age"));
        let capsule = String::from_utf8(age.output().expect("runs").stdout).expect("text");
        let keys = capsule.lines().filter(|line| line.starts_with("AGE-"));
        keys.map(str::to_owned)
            .collect::<std::collections::BTreeSet<_>>()
    };
    let (whole, part) = (class_keys(&[]), class_keys(&["--files-from", "list"]));
    assert!(!whole.is_empty() && whole.is_disjoint(&part));
    assert_eq!(class_keys(&[]), whole);
    assert_eq!(class_keys(&["--files-from", "list"]), part);
}
