//! `souverain ls`, `find`, `dump` and `import --path`: look at single files and tables, and restore them.

use std::fs;

use crate::souverain::Sandbox;

/// Returns a home with three snapshots of a tree and a database, from the oldest to the newest.
fn home_with_history() -> (Sandbox, Vec<String>) {
    let sandbox = Sandbox::new();
    fs::create_dir_all(sandbox.path("files/uploads/42")).expect("creates");
    let mut made = Vec::new();
    for text in ["first", "second", "second"] {
        sandbox.write("files/uploads/42/contract.txt", text);
        sandbox.write(&format!("files/{}.md", made.len()), "x");
        let rows = made.len() + 1;
        let database = sandbox.path("shop.sqlite");
        let database = rusqlite::Connection::open(database).expect("opens");
        let sql = format!(
            "CREATE TABLE IF NOT EXISTS orders(id INTEGER PRIMARY KEY, note);
             INSERT INTO orders VALUES({rows}, 'row {rows}');
             UPDATE orders SET note = 'changed' WHERE id = 1 AND {rows} = 3;"
        );
        database.execute_batch(&sql).expect("runs");
        made.push(sandbox.ok(&["export", "-q", "files", "sqlite:shop.sqlite"]));
    }
    (sandbox, made)
}

#[test]
fn ls_lists_files_and_tables() {
    let (sandbox, made) = home_with_history();
    let names = |args: &[&str]| -> Vec<String> {
        let listed = sandbox.run(&[&["ls", "--json"], args].concat()).succeeded();
        let names = listed.objects().into_iter();
        names
            .map(|one| one["name"].as_str().expect("a name").to_owned())
            .collect()
    };
    let all = [
        ".",
        "0.md",
        "uploads",
        "uploads/42",
        "uploads/42/contract.txt",
        "orders",
    ];
    assert_eq!(names(&[&made[0]]), all);
    assert_eq!(names(&[&made[0], "uploads/42"]), all[3..5]);
    assert_eq!(names(&["latest", "*.md"]), ["0.md", "1.md", "2.md"]);
    assert_eq!(names(&["latest", "orders"]), ["orders"]);
    let text = sandbox.ok(&["ls", "latest"]);
    let lines: Vec<_> = text.lines().collect();
    assert!(
        lines[0].starts_with("d ") && lines[0].ends_with("  ./"),
        "{text}"
    );
    assert!(
        lines[6].starts_with("- ") && lines[6].ends_with("  uploads/42/contract.txt"),
        "{text}"
    );
    assert!(
        lines[7].starts_with("t ") && lines[7].contains("3 rows"),
        "{text}"
    );
}

#[test]
fn names_contain_the_source_if_there_are_several_trees() {
    let sandbox = Sandbox::new();
    for name in ["a", "b"] {
        fs::create_dir(sandbox.path(name)).expect("creates");
        fs::write(sandbox.path(name).join("same.txt"), name).expect("writes");
    }
    sandbox.ok(&["export", "-q", "a", "b"]);
    assert!(
        sandbox
            .ok(&["ls", "latest", "b/same.txt"])
            .ends_with("  b/same.txt")
    );
    assert_eq!(sandbox.ok(&["dump", "latest", "b/same.txt"]), "b");
    assert_eq!(
        sandbox.ok(&["dump", "latest", "same.txt", "--source", "a"]),
        "a"
    );
    sandbox.ok(&["import", "latest", "--into", "one", "--path", "b/same.txt"]);
    assert_eq!(
        fs::read(sandbox.path("one/same.txt")).expect("restored"),
        b"b"
    );
    sandbox.ok(&["import", "latest", "--into", "both", "--path", "*/same.txt"]);
    assert_eq!(
        fs::read(sandbox.path("both/a/same.txt")).expect("restored"),
        b"a"
    );
    assert_eq!(
        fs::read(sandbox.path("both/b/same.txt")).expect("restored"),
        b"b"
    );
}

#[test]
fn dump_writes_one_file_or_table() {
    let (sandbox, made) = home_with_history();
    let contract = "uploads/42/contract.txt";
    assert_eq!(sandbox.ok(&["dump", &made[0], contract]), "first");
    assert_eq!(
        sandbox.ok(&["import", "latest", "--into", "-", "--path", contract]),
        "second"
    );
    let rows = sandbox.ok(&["dump", &made[0], "orders"]);
    assert!(rows.starts_with("INSERT INTO \"orders\""), "{rows}");
    assert_eq!(
        sandbox.ok(&["import", &made[0], "--into", "-", "--stream", "orders"]),
        rows
    );
    for (args, code, error) in [
        (
            &["dump", "latest", "uploads"][..],
            1,
            "cannot write 3 files",
        ),
        (
            &["dump", "latest", "contract.txt"],
            1,
            "the nearest name is uploads/42/contract.txt",
        ),
        (
            &["import", "latest", "--into", "-"],
            2,
            "only one file or table",
        ),
    ] {
        let refused = sandbox.run(args).exited(code, error);
        assert!(refused.stdout.is_empty(), "{refused:?}");
    }
}

#[test]
fn import_restores_single_files_in_their_places() {
    let (sandbox, made) = home_with_history();
    let import =
        |args: &[&str]| sandbox.run(&[&["import", &made[0], "--into", "out"], args].concat());
    import(&["--path", "uploads/42/contract.txt"]).succeeded();
    let contract = sandbox.path("out/uploads/42/contract.txt");
    assert_eq!(fs::read(&contract).expect("restored"), b"first");
    assert!(!sandbox.path("out/0.md").exists());
    fs::write(&contract, "changed").expect("writes");
    import(&["--path", "uploads", "--path", "*.md", "--merge"]).succeeded();
    assert_eq!(fs::read(&contract).expect("restored"), b"first");
    assert!(sandbox.path("out/0.md").exists());
    import(&["--merge", "--path", "0.md", "--path", "uploads/42/contrakt.txt"])
        .exited(1, "nothing in the snapshot matches uploads/42/contrakt.txt\nHint: the nearest name is uploads/42/contract.txt");
    import(&["--replace", "--path", "0.md"]).exited(2, "cannot be used with");
}

#[test]
fn finds_every_file_in_a_tree_with_a_large_index() {
    let sandbox = Sandbox::new();
    // A directory comes before these names, although a slash is greater than a space and a period.
    let directories = ["a", "a b", "a.d", "b"];
    for directory in directories {
        fs::create_dir_all(sandbox.path("tree").join(directory)).expect("creates");
        for number in 0..1000 {
            let path = format!("tree/{directory}/{number}.txt");
            sandbox.write(&path, &path);
        }
    }
    sandbox.ok(&["export", "-q", "tree"]);
    for directory in directories {
        let listed = sandbox.ok(&["ls", "latest", directory]);
        assert_eq!(listed.lines().count(), 1001);
        for number in [0, 10, 555, 999] {
            let path = format!("{directory}/{number}.txt");
            let dumped = sandbox.ok(&["dump", "latest", &path]);
            assert_eq!(dumped, format!("tree/{path}"));
        }
    }
    sandbox.ok(&[
        "import", "latest", "--into", "out", "--path", "a b", "--path", "b/7*.txt",
    ]);
    let count = |path: &str| fs::read_dir(sandbox.path(path)).expect("reads").count();
    assert_eq!(
        [count("out"), count("out/a b"), count("out/b")],
        [2, 1000, 111]
    );
}

#[test]
fn a_hard_link_is_restored_with_its_file() {
    let sandbox = Sandbox::new();
    fs::create_dir_all(sandbox.path("tree/sub")).expect("creates");
    sandbox.write("tree/a", "data");
    fs::hard_link(sandbox.path("tree/a"), sandbox.path("tree/sub/b")).expect("links");
    sandbox.ok(&["export", "-q", "tree"]);
    assert_eq!(sandbox.ok(&["dump", "latest", "sub/b"]), "data");
    sandbox.ok(&["import", "latest", "--into", "out", "--path", "sub"]);
    assert_eq!(
        fs::read(sandbox.path("out/sub/b")).expect("restored"),
        b"data"
    );
    assert_eq!(fs::read(sandbox.path("out/a")).expect("restored"), b"data");
    // A merge does not replace the newer version of a file that was not selected.
    sandbox.write("out/a", "newer");
    let merge = [
        "import", "latest", "--into", "out", "--merge", "--path", "sub/b",
    ];
    sandbox
        .run(&merge)
        .exited(1, "a hard link to a, which `--merge` would replace too");
    assert_eq!(fs::read(sandbox.path("out/a")).expect("reads"), b"newer");
    sandbox.ok(&[&merge[..], &["--path", "a"]].concat());
    assert_eq!(fs::read(sandbox.path("out/a")).expect("reads"), b"data");
}

#[test]
fn dump_fills_holes_with_zeros() {
    let sandbox = Sandbox::new();
    fs::create_dir(sandbox.path("tree")).expect("creates");
    let mut file = fs::File::create(sandbox.path("tree/sparse")).expect("creates");
    std::io::Write::write_all(&mut file, b"begin").expect("writes");
    file.set_len(300_000).expect("grows");
    sandbox.ok(&["export", "-q", "tree"]);
    let dumped = sandbox
        .command(&["dump", "latest", "sparse"])
        .output()
        .expect("runs");
    assert_eq!(
        dumped.stdout,
        fs::read(sandbox.path("tree/sparse")).expect("reads")
    );
}

#[test]
fn find_lists_each_version_with_its_snapshots() {
    let (sandbox, made) = home_with_history();
    let found = sandbox.objects(&["find", "contract.txt", "--json"]);
    let within: Vec<_> = found
        .iter()
        .map(|one| [&one["first"]["cid"], &one["last"]["cid"]])
        .collect();
    assert_eq!(within, [[&made[0], &made[0]], [&made[1], &made[2]]]);
    let text = sandbox.ok(&["find", "uploads/*/contract.txt"]);
    assert!(
        text.lines()
            .next()
            .is_some_and(|line| line.contains(&format!("  in {}", &made[0][..16]))),
        "{text}"
    );
    assert_eq!(sandbox.ok(&["find", "*.md"]).lines().count(), 3);
    sandbox
        .run(&["find", "absent"])
        .exited(1, "no file in the snapshots matches absent");
    let hint = sandbox.run(&["find", "%%%"]).stderr;
    assert!(!hint.contains(" is ;"), "{hint}");
}

#[test]
fn find_accepts_names_with_and_without_the_source() {
    let sandbox = Sandbox::new();
    for name in ["pa", "pb"] {
        fs::create_dir(sandbox.path(name)).expect("creates");
        fs::write(sandbox.path(name).join("1"), name).expect("writes");
    }
    sandbox.ok(&["export", "-q", "pa"]);
    sandbox.ok(&["export", "-q", "pa", "pb"]);
    let found = |pattern: &str| sandbox.ok(&["find", pattern]).lines().count();
    // The name of the file is `1` in the first snapshot, and `pa/1` in the second.
    assert_eq!(found("pa/1"), 2);
    assert_eq!(found("pb/1"), 1);
    assert_eq!(found("1"), 3);
    let absolute = sandbox.path("pa").canonicalize().expect("exists").join("1");
    assert_eq!(found(&absolute.display().to_string()), 2);
}

#[test]
fn the_name_of_a_file_comes_before_a_glob() {
    let sandbox = Sandbox::new();
    fs::create_dir(sandbox.path("tree")).expect("creates");
    let names = ["a[1].txt", "a1.txt", "b*", "bc", "open["];
    for name in names {
        fs::write(sandbox.path("tree").join(name), name).expect("writes");
    }
    sandbox.ok(&["export", "-q", "tree"]);
    for name in names {
        assert_eq!(sandbox.ok(&["dump", "latest", name]), name);
    }
    sandbox.ok(&["import", "latest", "--into", "out", "--path", "b*"]);
    let restored = fs::read_dir(sandbox.path("out")).expect("a directory");
    assert_eq!(restored.count(), 1);
}

#[test]
fn dump_accepts_each_name_of_a_table() {
    let (sandbox, made) = home_with_history();
    let rows = sandbox.ok(&["dump", &made[0], "orders"]);
    assert_eq!(sandbox.ok(&["dump", &made[0], "shop/orders"]), rows);
    sandbox.write("people.csv", "name\nAda\n");
    sandbox.ok(&["export", "-q", "csv:people.csv", "sqlite:shop.sqlite"]);
    let people = sandbox.ok(&["dump", "latest", "people"]);
    assert!(people.contains("Ada"), "{people}");
    assert!(sandbox.ok(&["dump", "latest", "orders"]).contains("row 2"));
}

#[test]
fn latest_accepts_sources_as_export_does() {
    let (sandbox, made) = home_with_history();
    sandbox.ok(&["export", "-q", "files/uploads"]);
    for source in ["./files", "files/", "sqlite:shop.sqlite", "files"] {
        let name = format!("latest:{source}");
        let shown = sandbox.ok(&["show", &name]);
        assert!(shown.contains(&made[2]), "{source}: {shown}");
    }
}

#[test]
fn diff_names_files_and_counts_rows() {
    let (sandbox, made) = home_with_history();
    let diff = sandbox.ok(&["diff", &made[0], &made[2]]);
    let lines: Vec<_> = diff.lines().filter(|line| line.starts_with("  ")).collect();
    let expected = [
        "  + 1.md: 1 B",
        "  + 2.md: 1 B",
        "  ~ uploads/42/contract.txt: 5 B -> 6 B",
        "  3 rows added, 1 removed",
    ];
    assert_eq!(lines, expected);
    let objects = sandbox.objects(&["diff", &made[2], &made[1], "--json"]);
    let removed = objects
        .iter()
        .find(|one| one["type"] == "file")
        .expect("a file");
    assert_eq!([&removed["name"], &removed["change"]], ["2.md", "removed"]);
}
