//! `souverain import`, `verify` and `show`: restored data equals the exported data, or the command reports why not.

use std::{
    fs::{self, File, OpenOptions},
    io::{BufReader, Write},
    os::unix::fs::FileExt,
    process::Stdio,
};

use crate::souverain::{
    CommandOutput, Sandbox, damage_block, damage_block_of, sandbox_with_tree, write_tree,
};
use protocol::car::Reader;
use snapshot::{listing::list_partial, progress::Progress};
use souverain_tests::child;
use store::Store;

/// Creates a home with a snapshot of a directory and a database, and returns it with the CID.
fn exported() -> (Sandbox, String) {
    let sandbox = sandbox_with_tree();
    sandbox.sqlite("shop.sqlite", "CREATE TABLE a(x, y); INSERT INTO a VALUES(1, 'one'), (2, NULL); CREATE TABLE b(z); INSERT INTO b VALUES(7);");
    let cid = sandbox.ok(&["export", "tree", "sqlite:shop.sqlite"]);
    (sandbox, cid)
}

/// Changes a byte in the largest block of the CAR, which is a segment of the directory.
fn damage(sandbox: &Sandbox, car: &str) {
    let path = sandbox.path(car);
    let mut reader = Reader::new(BufReader::new(File::open(&path).expect("opens"))).expect("a CAR");
    let mut largest = (0, 0);
    while let Some(block) = reader.next_unverified().expect("reads") {
        largest = largest.max((block.bytes.len() as u64, reader.offset()));
    }
    let middle = largest.1 - largest.0 / 2;
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .open(path)
        .expect("opens");
    let mut byte = [0];
    file.read_exact_at(&mut byte, middle).expect("reads");
    file.write_all_at(&[byte[0] ^ 1], middle).expect("writes");
}

#[test]
fn restores_each_source_to_a_subdirectory() {
    let (sandbox, cid) = exported();
    let dry = sandbox.ok(&["import", &cid, "--into", "out", "--dry-run"]);
    assert!(
        dry.contains("would restore shop/a to out/shop.sqlite"),
        "{dry}"
    );
    assert!(!sandbox.path("out").exists());
    sandbox.ok(&["import", &cid, "--into", "out"]);
    assert_eq!(
        fs::read(sandbox.path("out/tree/one.txt")).expect("restored"),
        b"one\n"
    );
    let rows = sandbox.sqlite("out/shop.sqlite", "SELECT * FROM a ORDER BY x");
    assert_eq!(rows, "1|one\n2|\n");
    sandbox.run(&["import", &cid, "--into", "out"]).exited(
        1,
        "is not empty\nHint: choose an empty target, delete everything in this one with `--replace`, or add files to it with `souverain import --merge`",
    );
    sandbox.ok(&["import", &cid, "--into", "out", "--replace", "--yes"]);
    sandbox.ok(&["import", &cid, "--into", "new/below/it"]);
    assert!(sandbox.path("new/below/it/tree/one.txt").exists());
    sandbox
        .run(&["import", &cid, "--into", "shop.sqlite"])
        .exited(1, "shop.sqlite is not a directory")
        .exited(1, "Hint: pass a new or empty directory");
    sandbox
        .run(&[
            "import",
            &cid,
            "--source",
            "shop",
            "--into",
            "sqlite:shop.sqlite",
        ])
        .exited(1, "Hint: choose a new or empty database");
}

#[test]
fn restores_one_stream_of_one_source() {
    let (sandbox, cid) = exported();
    sandbox.ok(&[
        "import",
        &cid,
        "--source",
        "shop",
        "--stream",
        "b",
        "--into",
        "sqlite:b.sqlite",
    ]);
    assert_eq!(sandbox.sqlite("b.sqlite", "SELECT * FROM b"), "7\n");
    sandbox
        .run(&["import", &cid, "--stream", "c", "--into", "sqlite:c.sqlite"])
        .exited(1, "Hint: `souverain show`");
    sandbox
        .run(&["import", &cid, "--into", "sqlite:all.sqlite"])
        .exited(1, "--source NAME");
}

#[test]
fn rejects_other_identities() {
    let (sandbox, cid) = exported();
    sandbox.ok(&["car", "export", &cid, "x.car"]);
    let other = Sandbox::new();
    let car = sandbox.path("x.car").display().to_string();
    other.run(&["show", &car]).exited(1, "no identity matches");
    let theirs = other.home().join("identity.txt").display().to_string();
    other
        .run(&["verify", &car, "-i", &theirs])
        .exited(1, "no identity matches");
    // Without `-i`, `verify` checks only the encrypted blocks.
    let keyless = other.ok(&["verify", &car, "--keyless"]);
    assert_eq!(other.ok(&["verify", &car]), keyless);
    let identity = sandbox.home().join("identity.txt").display().to_string();
    let verified = other
        .run(&["verify", &car, "-i", &identity, "--json"])
        .succeeded();
    let verified = &verified.objects()[0];
    assert_eq!(verified["ok"], true);
    assert_eq!(verified["opened"]["rows"], 3);
    // The import also works without a home.
    let bare = Sandbox::empty();
    bare.ok(&["import", &car, "-i", &identity, "--into", "back"]);
    assert!(bare.path("back/tree/empty").is_dir());
}

#[test]
fn reports_damage_and_restores_the_rest() {
    let (sandbox, cid) = exported();
    sandbox.ok(&["car", "export", &cid, "x.car"]);
    damage(&sandbox, "x.car");
    for args in [&["verify", "x.car"][..], &["verify", "x.car", "--keyless"]] {
        let ran = sandbox.run(args).exited(3, "is damaged: ");
        assert!(ran.stdout.contains("does not match its CID"), "{ran:?}");
        assert!(!ran.stdout.contains("in no segment list"), "{ran:?}");
    }
    let ran = sandbox.run(&["verify", "x.car", "--json"]);
    let objects = ran.objects();
    assert_eq!(ran.code, Some(3));
    assert_eq!(objects.last().expect("an error")["exit"], 3);
    assert!(
        objects
            .iter()
            .any(|o| o["type"] == "damage" && o["stream"] == "tree"),
        "{objects:?}"
    );
    sandbox
        .run(&["import", "x.car", "--into", "out"])
        .exited(3, "--skip-damaged");
    assert!(!sandbox.path("out").exists());
    sandbox
        .run(&["import", "x.car", "--into", "out", "--skip-damaged"])
        .exited(3, "Warning: ./two.bin is damaged, and is left out");
    assert_eq!(
        sandbox.sqlite("out/shop.sqlite", "SELECT count(*) FROM a"),
        "2\n"
    );
    sandbox
        .run(&["car", "import", "x.car"])
        .exited(3, "invalid block");
}

#[test]
fn show_and_diff_print_streams() {
    let (sandbox, cid) = exported();
    let shown = sandbox.ok(&["show", &cid[..20]]);
    for line in [
        "source tree: files",
        "  a: table, 2 rows",
        "source shop: SQLite 3",
    ] {
        assert!(shown.contains(line), "{line}: {shown}");
    }
    sandbox.sqlite("shop.sqlite", "INSERT INTO b VALUES(8)");
    let later = sandbox.ok(&["export", "tree", "sqlite:shop.sqlite"]);
    let diff = sandbox.ok(&["diff", &cid, &later]);
    let [stream, rows] = &diff.lines().collect::<Vec<_>>()[..] else {
        panic!("{diff}")
    };
    assert!(
        stream.starts_with("~ shop/b: ") && stream.ends_with("rows 1 -> 2"),
        "{diff}"
    );
    assert_eq!(*rows, "  1 row added, 0 removed");
    assert_eq!(sandbox.ok(&["diff", &cid, &cid]), "");
}

#[test]
fn get_writes_a_folder_with_a_working_recovery_script() {
    let (sandbox, cid) = exported();
    sandbox.ok(&["get", &cid, "folder"]);
    sandbox
        .run(&["get", &cid, "folder"])
        .exited(1, "Hint: pass a new or empty directory");
    let identity = sandbox.home().join("identity.txt");
    let output = child::command("sh")
        .arg("recover.sh")
        .arg(identity)
        .arg("../recovered")
        .current_dir(sandbox.path("folder"))
        .output()
        .expect("runs");
    assert!(output.status.success(), "{output:?}");
    assert!(
        fs::read_dir(sandbox.path("recovered"))
            .expect("made")
            .count()
            >= 2
    );
}

/// Lists the files outside the home, with sizes and times.
fn beside_the_home(sandbox: &Sandbox) -> String {
    let output = child::command("find")
        .args([
            ".",
            "-path",
            "./home",
            "-prune",
            "-o",
            "-printf",
            "%p %s %T@\n",
        ])
        .current_dir(sandbox.path("."))
        .output()
        .expect("runs");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("UTF-8")
}

#[test]
fn restores_sources_with_equal_names_to_different_directories() {
    let sandbox = Sandbox::new();
    for (directory, text) in [("shop", "a"), ("b/shop", "b")] {
        fs::create_dir_all(sandbox.path(directory)).expect("creates");
        fs::write(sandbox.path(directory).join("in"), text).expect("writes");
    }
    sandbox.sqlite("shop.sqlite", "CREATE TABLE t(a); INSERT INTO t VALUES(7)");
    let cid = sandbox.ok(&["export", "shop", "sqlite:shop.sqlite", "b/shop"]);
    assert!(sandbox.ok(&["list"]).ends_with("shop, shop-2, shop-3"));
    let shown = sandbox.ok(&["show", &cid]);
    for line in [
        "source shop: files",
        "source shop-2: SQLite",
        "source shop-3: files",
    ] {
        assert!(shown.contains(line), "{line}: {shown}");
    }
    let read = |path: &str| sandbox.read(path);
    sandbox.ok(&["import", &cid, "--into", "all"]);
    assert_eq!(
        (read("all/shop/in"), read("all/shop-3/in")),
        ("a".into(), "b".into())
    );
    assert_eq!(
        sandbox.sqlite("all/shop-2.sqlite", "SELECT * FROM t"),
        "7\n"
    );
    sandbox.ok(&["import", &cid, "--source", "shop-3", "--into", "one"]);
    assert_eq!(read("one/in"), "b");
    let two = ["--source", "shop-3", "--source", "shop-2", "--into", "two"];
    sandbox.ok(&[&["import", &cid][..], &two].concat());
    assert_eq!(read("two/shop-3/in"), "b");
    assert!(!sandbox.path("two/shop").exists());
    sandbox
        .run(&[
            "import", &cid, "--source", "shop", "--source", "x", "--into", "none",
        ])
        .exited(1, "unknown source x");
}

#[test]
fn finds_colliding_paths_before_writing() {
    let sandbox = Sandbox::new();
    sandbox.write("shop.sqlite/in", "1");
    sandbox.sqlite("shop.db", "CREATE TABLE t(a); INSERT INTO t VALUES(7)");
    let cid = sandbox.ok(&["export", "shop.sqlite", "sqlite:shop.db"]);
    sandbox.ok(&["import", &cid, "--into", "out"]);
    assert!(sandbox.path("out/shop.sqlite/in").exists());
    assert_eq!(
        sandbox.sqlite("out/shop-2.sqlite", "SELECT * FROM t"),
        "7\n"
    );
}

#[test]
fn dry_run_rejects_what_the_import_rejects() {
    let (sandbox, cid) = exported();
    sandbox.write("full/tree/in", "1");
    fs::create_dir(sandbox.path("half")).expect("creates");
    sandbox.sqlite("half/shop.sqlite", "CREATE TABLE t(a)");
    sandbox.write("file", "no directory");
    fs::create_dir_all(sandbox.path("directories/one.txt")).expect("creates");
    fs::create_dir_all(sandbox.path("directories/two.bin")).expect("creates");
    sandbox.write("files/empty", "no directory");
    sandbox.sqlite("full.sqlite", "CREATE TABLE t(a)");
    sandbox.sqlite(
        "filled.sqlite",
        "CREATE TABLE a(x, y); INSERT INTO a VALUES(1, 2)",
    );
    let shop = ["--source", "shop"];
    let tree = ["--source", "tree"];
    let cases: &[(&[&str], &str, &[&str])] = &[
        (&[], "full", &[]),
        (&[], "half", &[]),
        (&[], "file", &[]),
        (&tree, "full", &[]),
        (&tree, "file", &["--merge"]),
        (&tree, "directories", &["--merge"]),
        (&tree, "files", &["--merge"]),
        (&tree, "file/below", &[]),
        (&shop, "sqlite:full.sqlite", &[]),
        (&shop, "sqlite:file", &["--merge"]),
        (&shop, "sqlite:filled.sqlite", &["--merge"]),
        (&shop, "sqlite:full", &[]),
        (&shop, "sqlite:file/below", &[]),
    ];
    for (source, into, how) in cases {
        let args = [&["import", &cid, "--into", into][..], source, how].concat();
        let before = beside_the_home(&sandbox);
        let dry = sandbox.run(&[&args[..], &["--dry-run"]].concat());
        assert_eq!(beside_the_home(&sandbox), before, "{args:?}");
        let real = sandbox.run(&args);
        assert_eq!(dry.code, Some(1), "{dry:?}");
        assert_eq!(
            (dry.code, &dry.stderr),
            (real.code, &real.stderr),
            "{args:?}"
        );
        assert_eq!(dry.stdout, "", "{args:?}");
    }
    for args in [
        &["--into", "new"][..],
        &["--into", "new/below/it"],
        &["--into", "full", "--replace"],
        &["--into", "new/below", "--source", "tree"],
        &[
            "--into",
            "sqlite:full.sqlite",
            "--source",
            "shop",
            "--merge",
        ],
        &["--into", "sqlite:new/below.sqlite", "--source", "shop"],
    ] {
        let before = beside_the_home(&sandbox);
        sandbox.ok(&[&["import", &cid, "--dry-run"][..], args].concat());
        assert_eq!(beside_the_home(&sandbox), before, "{args:?}");
    }
}

#[test]
fn dry_run_of_a_merge_does_not_read_large_files() {
    // More than the import reads ahead. This makes the test slow.
    const TEXT_SIZE: usize = 40 << 20;
    let sandbox = Sandbox::new();
    let lines = (0..TEXT_SIZE / 16).map(|number| format!("{number:015}\n"));
    let mut content = lines.collect::<String>().into_bytes();
    write_tree(&sandbox.path("noise"));
    // Only these segments cannot be compressed, so they are the largest, and `damage` changes one of them.
    content.extend(fs::read(sandbox.path("noise/two.bin")).expect("reads"));
    sandbox.write("tree/large", content);
    sandbox.write("tree/last", "1");
    let cid = sandbox.ok(&["export", "tree"]);
    sandbox.ok(&["car", "export", &cid, "x.car"]);
    damage(&sandbox, "x.car");
    sandbox.write("to/old", "1");
    let args = ["import", "x.car", "--into", "to", "--merge", "--dry-run"];
    sandbox.ok(&args);
    sandbox.run(&args[..5]).exited(3, "--skip-damaged");
    fs::create_dir(sandbox.path("to/last")).expect("creates");
    sandbox
        .run(&args)
        .exited(1, "is a directory, but the snapshot has a file there");
}

#[test]
fn cleanup_after_a_killed_import_keeps_input_files() {
    let sandbox = sandbox_with_tree();
    let cid = sandbox.ok(&["export", "tree"]);
    sandbox.ok(&["car", "export", &cid, "x.car"]);
    let stale = sandbox.path(".souverain-import-killed");
    fs::create_dir(&stale).expect("creates");
    fs::write(stale.join(".lock"), "souverain staging directory 1\n").expect("writes");
    let (car, identity) = (stale.join("x.car"), stale.join("identity.txt"));
    let (car, identity) = (car.display().to_string(), identity.display().to_string());
    fs::copy(sandbox.home().join("identity.txt"), &identity).expect("copies");
    fs::rename(sandbox.path("x.car"), &car).expect("moves");
    let identity = format!("--identity={identity}");
    sandbox.ok(&["--home", "none", "import", &car, &identity, "--into", "out"]);
    assert!(stale.join("x.car").exists() && stale.join("identity.txt").exists());
    sandbox.ok(&["import", &cid, "--into", "again"]);
    assert!(!stale.exists());
}

#[test]
fn distinguishes_streams_with_equal_names() {
    let (sandbox, cid) = exported();
    let kinds = |args: &[&str]| {
        let ran = sandbox.run(&[&["import", &cid, "--into", "out", "--json"][..], args].concat());
        let objects = ran.succeeded().objects();
        let of = |o: &serde_json::Value| format!("{}/{}", o["stream"], o["kind"]).replace('"', "");
        objects.iter().map(of).collect::<Vec<_>>().join(" ")
    };
    let expected = "tree/tree shop/before a/table b/table shop/after";
    assert_eq!(kinds(&["--dry-run"]), expected);
    assert_eq!(kinds(&[]), expected);
    let printed = sandbox.ok(&["import", &cid, "--into", "again"]);
    assert!(printed.contains("sqlite: schema, "), "{printed}");
    assert!(
        printed.contains("sqlite: indexes and constraints, "),
        "{printed}"
    );
}

#[test]
fn small_sample_reads_one_segment_and_counts_its_bytes() {
    let (sandbox, cid) = exported();
    let whole = sandbox.objects(&["verify", &cid, "--json"]);
    let all_bytes = whole[0]["opened"]["bytes"].as_u64().expect("a number");
    for _ in 0..4 {
        let ran = sandbox.run(&["verify", &cid, "--sample", "0.0001%", "--json"]);
        let verified = ran.succeeded().objects().remove(0);
        assert_eq!(verified["opened"]["segments"], 1, "{verified}");
        // The small tables of the database share a segment, but the files are in others.
        let opened = verified["opened"]["bytes"].as_u64().expect("a number");
        assert!(opened < all_bytes, "{verified}");
        let keyless = sandbox.run(&["verify", &cid, "--sample", "0.0001%", "--keyless", "--json"]);
        let whole = sandbox.run(&["verify", &cid, "--keyless", "--json"]);
        let blocks = |ran: CommandOutput| ran.objects()[0]["blocks"].as_u64().expect("a number");
        let (some, all) = (blocks(keyless), blocks(whole));
        let objects = verified["segments"].as_u64().expect("a number");
        assert_eq!(some, all - objects + 1);
    }
}

#[test]
fn damaged_block_counts_once() {
    let (sandbox, cid) = exported();
    sandbox.ok(&["car", "export", &cid, "x.car"]);
    damage(&sandbox, "x.car");
    sandbox
        .run(&["verify", "x.car"])
        .exited(3, "is damaged: 1 problem found");
}

#[test]
fn known_damage_stays_recorded_until_everything_is_verified() {
    let (sandbox, cid) = exported();
    let is_damaged = || {
        let status = sandbox.run(&["status", "--json"]);
        status.objects().iter().any(|one| one["damaged"] == true)
    };
    sandbox.ok(&["car", "export", &cid, "copy.car"]);
    damage_block_of(&sandbox, &cid, &[]);
    sandbox.run(&["verify", "--all"]).exited(3, "are damaged");
    assert!(is_damaged());
    // Most of these samples do not contain the damaged segment.
    for _ in 0..4 {
        let _ = sandbox.run(&["verify", "--all", "--sample", "0.0001%"]);
        assert!(is_damaged());
    }
    sandbox.ok(&["car", "import", "copy.car"]);
    sandbox.ok(&["verify", "--all"]);
    assert!(!is_damaged());
}

#[test]
fn verifies_the_pulled_part_of_a_snapshot() {
    let (sandbox, cid) = exported();
    sandbox.ok(&["car", "export", &cid, "x.car"]);
    let car = BufReader::new(File::open(sandbox.path("x.car")).expect("opens"));
    let mut reader = Reader::new(car).expect("a CAR");
    let mut blocks = Vec::new();
    while let Some(block) = reader.next_unverified().expect("reads") {
        blocks.push(block.verify().expect("undamaged"));
    }
    blocks.sort_by_key(|block| block.bytes().len());
    blocks.pop();
    let pulled = blocks.last().expect("a block").bytes().to_vec();
    let partial = Sandbox::new();
    let store = Store::open(&partial.home(), "test").expect("opens");
    for block in blocks {
        store.put(block).expect("puts");
    }
    store.commit().expect("commits");
    let (root, created) = (cid.parse().expect("a CID"), "2026-12-22T00:00:00Z");
    let problem = list_partial(&store, &root, created, &Progress::default());
    assert_eq!(problem.expect("lists"), None);
    drop(store);
    let verified = partial.run(&["verify", "--all"]).succeeded();
    verified.assert_stderr_has("only some streams");
    damage_block(&partial, &pulled);
    partial
        .run(&["verify", "--all"])
        .exited(3, "1 of 1 snapshots are damaged");
}

/// Runs the program on a pseudo-terminal. `typed` is the user's input.
pub(crate) fn on_a_terminal(sandbox: &Sandbox, args: &[&str], typed: &str) -> String {
    let command = sandbox.command(args);
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let line: Vec<_> = words.map(|word| word.to_string_lossy()).collect();
    let mut terminal = child::command("script");
    terminal.args(["-qec", &line.join(" "), "/dev/null"]);
    terminal.current_dir(sandbox.path("."));
    for (name, value) in command.get_envs() {
        if let Some(value) = value {
            terminal.env(name, value);
        }
    }
    let mut child = terminal
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("starts");
    let mut stdin = child.stdin.take().expect("piped");
    stdin.write_all(typed.as_bytes()).expect("writes");
    let output = child.wait_with_output().expect("ends");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn replace_deletes_nothing_without_confirmation() {
    let (sandbox, cid) = exported();
    let tree = [
        "import",
        &cid,
        "--source",
        "tree",
        "--into",
        "full",
        "--replace",
    ];
    // The target does not exist yet, so there is nothing to confirm.
    sandbox.ok(&tree);
    let extra = sandbox.path("full/extra");
    fs::write(&extra, "12345678").expect("writes");
    let lost = "4 files and 1 directory (3.00 MiB) in ";
    let dry = sandbox.ok(&[&tree[..], &["--dry-run"]].concat());
    assert!(dry.contains(&format!("\nwould delete {lost}")), "{dry}");
    let dry = sandbox.run(&[&tree[..], &["--dry-run", "--json"]].concat());
    let would = dry.objects().pop().expect("an object");
    let number = |name: &str| would[name].as_u64();
    assert_eq!(would["type"], "would_delete");
    assert_eq!((number("files"), number("directories")), (Some(4), Some(1)));
    assert_eq!(
        number("bytes"),
        Some((3 << 20) + 4 + 8 + "one.txt".len() as u64)
    );
    sandbox
        .run(&tree)
        .exited(1, &format!("would delete {lost}"))
        .exited(1, "Hint: add `--yes`");
    let printed = on_a_terminal(&sandbox, &tree, "n\n");
    assert!(
        printed.contains(&format!("This deletes {lost}")),
        "{printed}"
    );
    assert!(extra.exists(), "{printed}");
    let printed = on_a_terminal(&sandbox, &tree, "y\n");
    assert!(!extra.exists(), "{printed}");
    fs::write(&extra, "again").expect("writes");
    let ran = sandbox.run(&[&tree[..], &["--yes", "--quiet"]].concat());
    let printed = ran.succeeded().stderr;
    assert!(
        printed.contains("This deletes 4 files and 1 directory"),
        "{printed}"
    );
    assert!(!extra.exists());
}

#[test]
fn rejects_replacing_a_shared_directory_with_one_source() {
    let (sandbox, cid) = exported();
    sandbox.ok(&["import", &cid, "--into", "site"]);
    let before = beside_the_home(&sandbox);
    for (source, own) in [("tree", "site/tree"), ("shop", "site/shop.sqlite")] {
        let args = ["import", &cid, "--source", source, "--replace", "--yes"];
        for more in [&["--into", "site"][..], &["--into", "site", "--dry-run"]] {
            sandbox
                .run(&[&args[..], more].concat())
                .exited(1, "it contains tree, shop.sqlite of this snapshot")
                .exited(1, &format!("`--into {own}`"));
        }
        assert_eq!(beside_the_home(&sandbox), before);
        sandbox.ok(&[&args[..], &["--into", own, "--dry-run"]].concat());
    }
}

#[test]
fn replace_lists_the_tables_that_it_drops() {
    let (sandbox, cid) = exported();
    sandbox.sqlite(
        "full.sqlite",
        "CREATE TABLE mine(a); CREATE VIEW v AS SELECT 1",
    );
    let args = [
        "import",
        &cid,
        "--source",
        "shop",
        "--into",
        "sqlite:full.sqlite",
        "--replace",
    ];
    sandbox.run(&args).exited(1, "with table mine, view v in ");
    assert_eq!(
        sandbox.sqlite("full.sqlite", "SELECT count(*) FROM mine"),
        "0\n"
    );
    sandbox.ok(&[&args[..], &["--yes"]].concat());
}

#[test]
fn replacing_selected_tables_deletes_no_others() {
    let (sandbox, cid) = exported();
    sandbox.sqlite(
        "full.sqlite",
        "CREATE TABLE A(old); CREATE TABLE mine(x); INSERT INTO mine VALUES(5)",
    );
    let into = ["--into", "sqlite:full.sqlite", "--replace", "--yes"];
    // Even if all tables of the snapshot are named, `mine` must not be deleted.
    for streams in [&["--stream", "a"][..], &["--stream", "a", "--stream", "b"]] {
        for how in [&[][..], &["--dry-run"]] {
            sandbox
                .run(&[&["import", &cid][..], streams, &into, how].concat())
                .exited(1, "also contains table mine\nHint: restore")
                .exited(1, "into a new file");
        }
    }
    assert_eq!(sandbox.sqlite("full.sqlite", "SELECT * FROM mine"), "5\n");
    sandbox.sqlite("full.sqlite", "DROP TABLE mine");
    sandbox.ok(&[&["import", &cid, "--stream", "a"][..], &into].concat());
    let rows = sandbox.sqlite("full.sqlite", "SELECT count(*) FROM a");
    assert_eq!(rows, "2\n");
}

#[test]
fn replace_never_deletes_its_input_or_the_home_directory() {
    let (sandbox, cid) = exported();
    fs::create_dir_all(sandbox.path("user/box")).expect("creates");
    sandbox.ok(&["car", "export", &cid, "user/box/x.car"]);
    for into in ["user", "user/box"] {
        let args = [
            "import",
            "user/box/x.car",
            "--source",
            "tree",
            "--into",
            into,
            "--replace",
            "--yes",
        ];
        sandbox.run(&args).exited(1, "this would delete");
        let mut command = sandbox.command(&["import", &cid, "--source", "tree", "--into", into]);
        let command = command.args(["--replace", "--yes"]);
        let output = command
            .env("HOME", sandbox.path("user/box"))
            .output()
            .expect("runs");
        CommandOutput::of(output).exited(1, "this would delete");
    }
    assert!(sandbox.path("user/box/x.car").exists());
}
