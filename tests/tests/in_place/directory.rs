//! Commands, names, damage and caches, with directories as holders.

use std::{cmp::Reverse, fs, path::Path};

use serde_json::{Value, json};
use souverain_tests::{
    disk::SmallDisk,
    packs::blocks_in_car,
    program::{CommandOutput, Sandbox},
};

use super::{add_disk, entries, export, machines, ok, restores, run};

/// Flips a bit in the middle of a file.
fn flip(file: &Path) {
    let mut bytes = fs::read(file).expect("reads");
    let position = bytes.len() / 2;
    bytes[position] ^= 1;
    fs::write(file, bytes).expect("writes");
}

#[test]
fn commands_print_the_same_as_in_the_home_and_leave_nothing_behind() {
    let (owner, bare) = machines(1);
    let disk = add_disk(&owner, "disk");
    let [old, _] = ["old", "newer"].map(|note| export(&owner, note, &["disk"]));
    let by_start = format!("dump {} note", &old[..16]);
    for line in [
        "list",
        "show latest --json",
        "ls old",
        "find note",
        "dump latest~1 note",
        &by_start,
        "diff old latest",
        "verify --all",
    ] {
        assert_eq!(
            ok(&bare, &format!("{line} --from {disk} -i key")),
            ok(&owner, line),
            "{line}"
        );
    }
    restores(
        &owner,
        &bare,
        &format!("import latest --from {disk} -i key"),
    );
    ok(&bare, &format!("verify {old} --keyless --from {disk}"));
    assert_eq!(entries(bare.path("")), [bare.path("key")]);

    for (line, code, text) in [
        ("list", 1, "-i FILE"),
        ("ls other -i key", 1, "no snapshot with this name"),
        ("ls a.car -i key", 2, "not a file"),
        ("list --from nowhere", 2, "names no directory"),
        ("verify --all --repair", 2, "--from"),
        ("verify --all --cache cache", 2, "hide damage"),
    ] {
        run(&bare, &format!("{line} --from {disk}")).exited(code, text);
    }
    let onto_holder = format!("import latest -i key --from {disk} --into {disk} --replace --yes");
    assert_ne!(run(&bare, &onto_holder).code, Some(0));
    ok(&bare, &format!("verify --all --from {disk}"));
}

#[test]
fn home_gives_names_keys_and_erasures_and_gets_log_entries() {
    let (owner, _) = machines(0);
    add_disk(&owner, "disk");
    owner.sqlite(
        "shop.sqlite",
        "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT);
         INSERT INTO users VALUES (1, 'alice@example.org'), (2, 'bob@example.org')",
    );
    let root = ok(&owner, "export sqlite:shop.sqlite --mode erasable");
    ok(&owner, "copy latest --to disk");
    ok(&owner, "subject map sqlite:shop.sqlite");
    ok(&owner, "subject erase alice@example.org --yes");
    let rows = ok(&owner, "dump latest users --format csv --from disk");
    assert!(rows.contains("bob@") && !rows.contains("alice@"), "{rows}");
    ok(&owner, "ls latest --from disk");
    let log = owner.objects(&["log", "show", "--json"]);
    for action in ["import", "read"] {
        let is_it = |entry: &Value| entry["action"] == action && entry.to_string().contains(&root);
        assert!(log.iter().any(is_it), "{action}: {log:#?}");
    }
    ok(&owner, "log verify");
}

#[test]
fn damaged_holders_are_named_and_complete_each_other() {
    let (owner, bare) = machines(4);
    let [a, b] = ["a", "b"].map(|name| add_disk(&owner, name));
    export(&owner, "one", &["a", "b"]);
    for (rank, disk) in [&a, &b].into_iter().enumerate() {
        let mut blocks = blocks_in_car(&entries(entries(disk)[0].join("packs"))[0]);
        // The largest blocks are segments, and each holder loses a different one.
        blocks.sort_by_key(|block| (Reverse(block.len), block.cid));
        blocks[rank].flip_bit();
    }
    for line in [
        "import latest --into out",
        "verify latest",
        "recover --into out",
    ] {
        run(&bare, &format!("{line} -i key --from {a}")).failed(3, &format!("damaged at {a}"));
        assert!(!bare.path("out").exists());
    }
    let warnings = restores(
        &owner,
        &bare,
        &format!("import latest -i key --from ./gone --from {a} --from {b}"),
    );
    assert!(
        warnings.contains("gone") && warnings.contains(&format!("{a} has no undamaged copy")),
        "{warnings}"
    );
}

#[test]
fn a_damaged_snapshot_hides_no_other_version_and_gives_no_false_difference() {
    let (owner, bare) = machines(0);
    let disk = add_disk(&owner, "disk");
    export(&owner, "one", &["disk"]);
    let packs = entries(&disk)[0].join("packs");
    let earlier = entries(&packs);
    let damaged = export(&owner, "second", &["disk"]);
    let pack = entries(&packs)
        .into_iter()
        .find(|pack| !earlier.contains(pack))
        .expect("a new pack");
    damage_objects(&owner, &damaged, &pack);

    let found = run(&bare, &format!("find note -i key --from {disk}"));
    assert_eq!(found.code, Some(3), "{found:#?}");
    assert!(
        found.stdout.contains("3 B") && found.stderr.contains(&damaged[..16]),
        "{found:#?}"
    );
    run(&bare, &format!("diff one second -i key --from {disk}")).failed(3, "a list of stream");
}

/// Damages the objects of a snapshot that are in a pack. Its directory and its manifest stay readable.
fn damage_objects(owner: &Sandbox, root: &str, pack: &Path) {
    ok(owner, &format!("get {root} folder"));
    let mut bytes = fs::read(pack).expect("reads");
    for object in entries(owner.path("folder/s"))
        .into_iter()
        .flat_map(entries)
    {
        let object = fs::read(object).expect("reads");
        if let Some(start) = bytes.windows(object.len()).position(|part| part == object) {
            bytes[start + object.len() - 1] ^= 1;
        }
    }
    fs::write(pack, bytes).expect("writes");
}

#[test]
fn records_with_wrong_hints_or_none_stay_readable() {
    let (owner, bare) = machines(1);
    let disk = add_disk(&owner, "disk");
    export(&owner, "one", &["disk"]);
    let file = &entries(entries(&disk)[0].join("snapshots"))[0];
    let mut wrong: Value = serde_json::from_slice(&fs::read(file).expect("reads")).expect("JSON");
    let earlier =
        json!({"v": 1, "since": wrong["since"], "kept_until": null, "packs": wrong["packs"]});
    wrong["map"] = json!([{"key": 0, "pack": 0, "offset": 7, "len": 100_000}]);
    wrong["top"][0]["offset"] = 1.into();
    wrong["top"][1]["pack"] = 9.into();
    wrong["top"][2]["len"] = u32::MAX.into();
    for record in [earlier, wrong] {
        fs::write(file, record.to_string()).expect("writes");
        restores(
            &owner,
            &bare,
            &format!("import latest -i key --from {disk}"),
        );
    }
}

#[test]
fn latest_is_not_the_last_copy_and_is_refused_in_doubt() {
    let (owner, bare) = machines(0);
    let disk = add_disk(&owner, "disk");
    export(&owner, "first", &["disk"]);
    export(&owner, "second", &[]);
    export(&owner, "third", &["disk"]);
    ok(&owner, "copy second --to disk");
    let dump = format!("dump latest note -i key --from {disk}");
    assert_eq!(ok(&bare, &dump), "third");

    let node = entries(&disk)[0]
        .file_name()
        .expect("a name")
        .display()
        .to_string();
    let (forger, _) = machines(0);
    ok(&forger, &format!("copy add disk {disk}"));
    let recipient = fs::read_to_string(owner.home().join("recipients.txt")).expect("reads");
    ok(&forger, &format!("export data --to {recipient}"));
    ok(&forger, "copy latest --to disk");
    run(&bare, &dump).failed(1, "--node");
    for line in ["list", "find note"] {
        let line = format!("{line} -i key --from {disk}");
        run(&bare, &line)
            .succeeded()
            .assert_stderr_has("from 2 nodes");
        assert_eq!(
            run(&bare, &format!("{line} --node {node}"))
                .succeeded()
                .stderr,
            ""
        );
    }
    let dump = format!("{dump} --node {node}");
    assert_eq!(ok(&bare, &dump), "third");

    let erasable = ok(&owner, "export data --mode erasable");
    ok(&owner, "copy latest --to disk");
    let older = run(&bare, &format!("{dump} --quiet")).succeeded();
    older.assert_stderr_has(&format!("{erasable} may be newer"));

    owner.run_at("+400d", &["export", "data"]).succeeded();
    ok(&owner, "copy latest --to disk");
    run(&bare, &dump).failed(1, "dated in the future");
}

#[test]
fn cache_is_checked_and_bounded_and_spares_other_files() {
    let (owner, bare) = machines(1);
    let disk = add_disk(&owner, "disk");
    let root = export(&owner, "one", &["disk"]);
    bare.write("cache/notes.cached", "mine");
    let large = bare.path(&format!("cache/{root}.cached"));
    fs::File::create(&large)
        .and_then(|file| file.set_len(200 << 20))
        .expect("creates");
    let import = format!("import latest -i key --from {disk} --cache");
    restores(&owner, &bare, &format!("{import} cache"));
    assert!(!large.exists() && bare.read("cache/notes.cached") == "mine");
    entries(bare.path("cache"))
        .iter()
        .for_each(|file| flip(file));
    restores(&owner, &bare, &format!("{import} cache"));
    assert!(restores(&owner, &bare, &format!("{import} key")).contains("as a cache"));
}

#[test]
fn recovery_needs_no_room_for_a_second_copy() {
    let (owner, bare) = machines(6);
    fs::create_dir(bare.path("small")).expect("creates");
    let Some(small) = SmallDisk::mount(&bare.path("small"), 9) else {
        return;
    };
    let disk = add_disk(&owner, "disk");
    export(&owner, "one", &["disk"]);
    let recover = |target: &str| {
        let line = format!("recover -i key --from {disk} --cache small/cache --into {target}");
        CommandOutput::run(&mut small.on(&bare.command(&Vec::from_iter(line.split(' ')))))
            .succeeded();
    };
    recover("small/out");
    let _filler = small.fill();
    recover("out");
}
