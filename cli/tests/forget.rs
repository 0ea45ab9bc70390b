//! `souverain forget`: removes snapshots by name or by rules.

use std::fs;

use souverain_tests::child;

use crate::{
    recipients::recipient_of,
    souverain::{CommandOutput, Sandbox, damage_block_of, noise},
};

/// Creates a home with a snapshot for each text. Returns the CIDs.
fn home_with(sandbox: &Sandbox, texts: &[&str], options: &[&str]) -> Vec<String> {
    sandbox.ok(&["init"]);
    fs::create_dir_all(sandbox.path("tree")).expect("creates");
    let export = |text: &&str| {
        sandbox.write("tree/in", text);
        sandbox.ok(&[&["export", "-q", "tree"], options].concat())
    };
    texts.iter().map(export).collect()
}

#[test]
fn rules_say_what_they_keep_and_why() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1", "2", "3"], &[]);
    let rule = ["forget", "--keep-last", "2"];
    let plan = sandbox
        .run(&[&rule[..], &["--dry-run"]].concat())
        .succeeded();
    let lines: Vec<&str> = plan.stdout.lines().collect();
    for (line, (cid, end)) in lines.iter().zip([
        (&made[0], "  forget  tree"),
        (&made[1], "  keep    tree  last 2"),
        (&made[2], "  keep    tree  last 1"),
    ]) {
        assert!(
            line.starts_with(cid.as_str()) && line.ends_with(end),
            "{line}"
        );
    }
    assert!(
        plan.stderr.starts_with("keeps 2 snapshots, forgets 1\n"),
        "{plan:?}"
    );
    assert_eq!(sandbox.snapshot_cids(), made);
    let refused = sandbox.run(&rule);
    assert_eq!(refused.stdout, "");
    refused.exited(1, "add `--yes`");
    assert_eq!(sandbox.snapshot_cids(), made);
    let objects = sandbox.objects(&[&rule[..], &["--yes", "--json"]].concat());
    let kept: Vec<_> = objects.iter().map(|o| o["keep"].as_bool()).collect();
    assert_eq!(kept, [Some(false), Some(true), Some(true)]);
    assert_eq!(sandbox.snapshot_cids(), made[1..]);
    let log = sandbox.ok(&["log", "show", "--action", "forget"]);
    assert!(log.contains(&made[0]) && !log.contains(&made[1]), "{log}");
}

#[test]
fn ambiguous_ages_and_short_cids_are_refused() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1", "2"], &[]);
    for (argument, error) in [
        (
            "--keep-within=6m",
            "6m is 6 minutes: write `6mo` for months",
        ),
        (
            "--keep-within=7",
            "the unit is missing: write `7d` for days",
        ),
        ("--keep-within=30s", "less than one hour"),
        (&made[0][..14], "at least the first 15 characters"),
    ] {
        sandbox.run(&["forget", "--yes", argument]).exited(2, error);
    }
    assert_eq!(sandbox.snapshot_cids(), made);
    sandbox.ok(&["forget", "--yes", &made[0][..15]]);
    assert_eq!(sandbox.snapshot_cids(), made[1..]);
}

#[test]
fn an_unknown_tag_forgets_nothing() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1"], &["--tag", "release", "--tag", "v1"]);
    let forget = ["forget", "--yes", "--keep-last", "1", "--keep-tag"];
    let unknown = [&forget[..], &["nosuch"]].concat();
    let error = "no snapshot has the tag nosuch\nHint: existing tags: release, v1;";
    sandbox.run(&unknown).exited(1, error);
    let kept = sandbox.ok(&[&forget[..], &["release"]].concat());
    let line = "keep    tree  tags: release, v1  tag release, last 1";
    assert!(kept.ends_with(line), "{kept}");
    let list = sandbox.ok(&["list"]);
    assert!(list.ends_with("  tree  tags: release, v1"), "{list}");
    let list = sandbox.objects(&["list", "--json"]);
    assert_eq!(list[0]["tags"], serde_json::json!(["release", "v1"]));
    assert_eq!(sandbox.snapshot_cids(), made);
}

#[test]
fn a_failed_forget_prints_no_result() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1", "2"], &[]);
    // Like a full disk: each write to a file fails.
    let script = "trap '' XFSZ; ulimit -f 0; exec \"$0\" forget --yes --keep-last 1";
    let ran = child::command("sh")
        .args(["-c", script, env!("CARGO_BIN_EXE_souverain")])
        .env("SOUVERAIN_HOME", sandbox.home())
        .output()
        .expect("runs");
    let ran = CommandOutput::of(ran);
    assert_eq!((ran.code, ran.stdout.as_str()), (Some(1), ""), "{ran:?}");
    assert_eq!(sandbox.snapshot_cids(), made);
}

#[test]
fn the_newest_snapshot_of_a_source_stays() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1", "2"], &[]);
    let newest = ["forget", "--yes", &made[1]];
    sandbox
        .run(&newest)
        .exited(1, "is the newest snapshot of tree");
    let kept = sandbox.ok(&["forget", "--yes", "--keep-last", "1"]);
    assert!(kept.ends_with("last 1"), "{kept}");
    assert_eq!(sandbox.snapshot_cids(), made[1..]);
    sandbox.ok(&[&newest[..], &["--all"]].concat());
    assert_eq!(sandbox.snapshot_cids(), [""; 0]);
    for wrong in [
        &["forget"][..],
        &["forget", &made[0], "--keep-last", "1"],
        &["forget", "--keep-last", "0"],
    ] {
        assert_eq!(sandbox.run(wrong).code, Some(2), "{wrong:?}");
    }
}

#[test]
fn a_damaged_snapshot_does_not_replace_an_undamaged_one() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1", "2", "3"], &[]);
    damage_block_of(&sandbox, &made[2], &made[..2]);
    let verified = sandbox.run(&["verify", "--all"]);
    verified.exited(3, "1 of 3 snapshots are damaged");
    sandbox
        .run(&["forget", "--yes", &made[1]])
        .exited(1, "is the newest undamaged snapshot of tree");
    let rule = ["forget", "--yes", "--keep-last", "1", "--prune"];
    let kept = sandbox.incomplete(&rule);
    let lines: Vec<_> = kept.lines().collect();
    assert!(lines[1].ends_with("keep    tree  last 1"), "{kept}");
    assert!(
        lines[2].ends_with("keep    tree  last 1, damaged"),
        "{kept}"
    );
    assert_eq!(sandbox.snapshot_cids(), made[1..]);
    sandbox.ok(&["verify", &made[1]]);
    sandbox.write("tree/in", "4");
    let new = sandbox.ok(&["export", "-q", "tree"]);
    sandbox.ok(&rule);
    assert_eq!(sandbox.snapshot_cids(), [new]);
}

#[test]
fn a_copy_with_other_recipients_does_not_replace_the_newest_data() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1", "2"], &[]);
    let recipient = recipient_of(&Sandbox::empty());
    let copy = sandbox.ok(&["recipients", "add", &made[0], &recipient, "-q"]);
    assert_eq!(
        sandbox.snapshot_cids(),
        [made[0].clone(), copy.clone(), made[1].clone()]
    );
    // The newest data has two copies, so one of them can go.
    let newest_copy = sandbox.ok(&["recipients", "add", &made[1], &recipient, "-q"]);
    sandbox.ok(&["forget", "--yes", "--keep-last", "1"]);
    assert_eq!(
        sandbox.snapshot_cids(),
        [made[1].clone(), newest_copy.clone()]
    );
    sandbox
        .run(&["forget", "--yes", &made[1], &newest_copy])
        .exited(1, "is the newest snapshot of tree");
    sandbox.ok(&["forget", "--yes", &made[1]]);
    sandbox.ok(&["verify", &newest_copy]);
}

#[test]
fn directories_with_the_same_name_are_different_sources() {
    let sandbox = Sandbox::new();
    let mut made = Vec::new();
    for data in ["a/data", "b/data", "b/data"] {
        fs::create_dir_all(sandbox.path(data)).expect("creates");
        fs::write(sandbox.path(data).join("file"), made.len().to_string()).expect("writes");
        made.push(sandbox.ok(&["export", "-q", "--mode", "erasable", data]));
    }
    sandbox
        .run(&["forget", "--yes", &made[0]])
        .exited(1, "is the newest snapshot of data (/");
    for command in [&["list"][..], &["stats"], &["show", &made[0]]] {
        let printed = sandbox.ok(command);
        assert!(printed.contains("/a/data)"), "{command:?} {printed}");
    }
    sandbox.ok(&["forget", "--yes", "--keep-last", "1"]);
    assert_eq!(sandbox.snapshot_cids(), [made[0].clone(), made[2].clone()]);
    sandbox.ok(&["verify", &made[0]]);
}

#[test]
fn a_shared_snapshot_is_named_and_shared_no_longer() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1", "2"], &[]);
    sandbox.ok(&["share", &made[0], "--with", "public"]);
    let said = sandbox.ok(&["forget", "--yes", &made[0]]);
    assert!(said.ends_with("  forget  tree  shared"), "{said}");
    assert_eq!(sandbox.ok(&["share", &made[0]]), "");
}

#[test]
fn the_keys_of_erasable_snapshots_are_destroyed_with_the_last_one() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1", "2"], &["--mode", "erasable"]);
    let plan = ["forget", "--all", "--dry-run", &made[0]];
    let needed_by = format!("{} need the same keys", &made[1][..16]);
    let planned = sandbox.run(&plan).incomplete();
    assert!(planned.stderr.contains(&needed_by), "{planned:?}");
    assert!(!planned.stderr.contains("destroyed"), "{planned:?}");
    let planned = sandbox.run(&[&plan[..], &[&made[1]]].concat()).succeeded();
    let warning = "the keys of 2 erasable snapshots would be destroyed";
    assert!(planned.stderr.contains(warning), "{planned:?}");

    let first = sandbox.run(&["forget", "--yes", &made[0]]).incomplete();
    assert!(first.stderr.contains(&needed_by), "{first:?}");
    sandbox.ok(&["verify", &made[1]]);
    sandbox.ok(&["car", "export", &made[1], "copy.car"]);
    sandbox
        .run(&["forget", "--all", &made[1]])
        .exited(1, "destroy the keys of 2 erasable snapshots");
    let last = sandbox
        .run(&["forget", "--yes", "--all", &made[1]])
        .succeeded();
    for cid in &made {
        let destroyed = format!("destroyed the keys of {cid}");
        assert!(last.stderr.contains(&destroyed), "{last:?}");
    }
    let log = sandbox.ok(&["log", "show", "--action", "erase"]);
    assert!(log.contains(&made[1]), "{log}");
    sandbox.ok(&["car", "import", "copy.car"]);
    assert_eq!(
        sandbox.run(&["import", &made[1], "--into", "out"]).code,
        Some(1)
    );
    // The next export begins with new keys.
    let next = sandbox.ok(&["export", "tree", "--mode", "erasable"]);
    sandbox.ok(&["verify", &next]);
}

#[test]
fn the_next_forget_or_prune_destroys_keys_that_an_interrupted_forget_left() {
    for command in [&["prune"][..], &["forget", "--keep-last", "1", "--yes"]] {
        destroys_keys_that_an_interrupted_forget_left(command);
    }
}

fn destroys_keys_that_an_interrupted_forget_left(command: &[&str]) {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1"], &["--mode", "erasable"]);
    let root: cid::Cid = made[0].parse().expect("a CID");
    {
        // A command that was killed before it destroyed the keys.
        let store = store::Store::open(&sandbox.home(), "a test").expect("opens");
        snapshot::catalog::set_unerased(&store, &root, 1).expect("sets");
        snapshot::catalog::remove_snapshot(&store, &root).expect("removes");
        let keyring = snapshot::keys::keyring::Keyring::new(&store);
        keyring.destroy(&[1].into()).expect("stages");
        store.commit().expect("commits");
    }
    let key = sandbox.home().join("erasable/1.key");
    assert!(key.exists());
    let first = sandbox.run(command).succeeded();
    let destroyed = format!("destroyed the keys of {root}");
    assert!(first.stderr.contains(&destroyed), "{first:?}");
    assert!(!key.exists());
    let log = sandbox.ok(&["log", "show", "--action", "erase"]);
    assert!(log.contains(&made[0]), "{log}");
    let again = sandbox.run(command).succeeded();
    assert!(!again.stderr.contains("destroyed"), "{again:?}");
}

#[test]
fn only_snapshots_can_be_forgotten() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1"], &[]);
    let store = store::Store::open(&sandbox.home(), "a test").expect("opens");
    let root = made[0].parse().expect("a CID");
    let node = store.get(&root).expect("reads").expect("is there");
    let node = protocol::unixfs::Node::decode(&node.verify().expect("undamaged"));
    drop(store);
    let protocol::unixfs::Node::Directory(entries) = node.expect("decodes") else {
        panic!("a directory");
    };
    let directory = entries
        .iter()
        .find(|entry| entry.cid.codec() == root.codec());
    let directory = directory.expect("a directory").cid.to_string();
    sandbox
        .run(&["forget", "--yes", &directory])
        .exited(1, "is not the CID of a snapshot");
    sandbox
        .run(&["forget", "--all", "--dry-run"])
        .exited(2, "`--keep-last 3`");
    // Another `forget` of the same snapshot does no harm.
    for _ in 0..2 {
        sandbox.ok(&["forget", "--yes", "--all", &made[0]]);
    }
}

#[test]
fn prune_frees_as_much_as_the_dry_run_says() {
    let sandbox = Sandbox::empty();
    let texts = ["1", "2", "3"].map(|text| text.repeat(50_000));
    let made = home_with(&sandbox, &texts.each_ref().map(String::as_str), &[]);
    let bytes = |args: &[&str], kind: &str| {
        let objects = sandbox.run(args).succeeded().objects();
        let result = objects.iter().find(|object| object["type"] == kind);
        result.and_then(|object| object["bytes"].as_u64())
    };
    let forget = ["forget", "--keep-last", "1", "--prune", "--json"];
    let planned = bytes(&[&forget[..], &["--dry-run"]].concat(), "dry_run");
    assert!(planned > Some(0));
    assert_eq!(sandbox.snapshot_cids(), made);
    assert_eq!(
        bytes(&[&forget[..], &["--yes"]].concat(), "pruned"),
        planned
    );
    assert_eq!(sandbox.snapshot_cids(), made[2..]);
    let all = ["prune", "--max-unused", "0%", "--json"];
    bytes(&all, "pruned");
    assert_eq!(bytes(&all, "pruned"), Some(0));
    assert_eq!(sandbox.ok(&["prune"]), "0 B freed");
    sandbox.ok(&["verify", &made[2]]);
}

#[test]
fn nothing_is_unpinned_or_forgotten_while_another_forget_runs() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1", "2"], &[]);
    let lock = store::file_lock::try_lock(&sandbox.home().join("forget.lock")).expect("locks");
    let forget = ["forget", "--yes", "--unpin", &made[0]];
    sandbox.run(&[&forget[..], &["--no-wait"]].concat()).exited(
        1,
        "another `souverain forget` has not ended\nHint: nothing was changed",
    );
    assert_eq!(sandbox.snapshot_cids(), made);
    drop(lock);
    sandbox.ok(&forget);
    assert_eq!(sandbox.snapshot_cids(), made[1..]);
}

#[test]
fn the_data_of_imported_snapshots_has_an_unknown_size() {
    let (sandbox, other) = (Sandbox::empty(), Sandbox::empty());
    let made = home_with(&sandbox, &["1"], &[]);
    let copy = sandbox.path("copy.car");
    sandbox.ok(&["car", "export", &made[0], "copy.car"]);
    other.ok(&["init"]);
    other.ok(&["car", "import", copy.to_str().expect("UTF-8")]);
    let stats = other.ok(&["stats"]);
    assert!(stats.contains("data       unknown"), "{stats}");
    let stats = other.run(&["stats", "--json"]).succeeded().objects();
    assert!(
        stats
            .iter()
            .all(|o| o["data"].is_null() && o["bytes"].is_null())
    );
}

#[test]
fn stats_warn_of_a_damaged_snapshot() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1"], &[]);
    let root: cid::Cid = made[0].parse().expect("a CID");
    let pack = sandbox.home().join("packs/00000000.car");
    let mut bytes = fs::read(&pack).expect("reads");
    let name = root.to_bytes();
    let place = bytes.windows(name.len()).position(|found| found == name);
    bytes[place.expect("is stored") + name.len() + 9] ^= 1;
    fs::write(&pack, bytes).expect("writes");
    let stats = sandbox.run(&["stats"]).succeeded();
    let warning = format!("the snapshot {root} is missing or damaged");
    assert!(stats.stderr.contains(&warning), "{stats:?}");
}

#[test]
fn prune_says_how_to_free_the_rest() {
    let sandbox = Sandbox::empty();
    let kept = noise(200_000);
    sandbox.write("kept/file", kept);
    sandbox.ok(&["init"]);
    sandbox.ok(&["export", "kept"]);
    sandbox.write("tree/file", "small");
    sandbox.ok(&["export", "tree", "-q"]);
    sandbox.ok(&["export", "tree", "-q"]);
    sandbox.ok(&["forget", "--yes", "--keep-last", "1"]);
    let pruned = sandbox.run(&["prune"]).succeeded();
    assert_eq!(pruned.stdout, "0 B freed\n");
    let hint = "forgotten data, which can still be decrypted; `souverain prune --max-unused 0%` deletes it";
    assert!(pruned.stderr.contains(hint), "{pruned:?}");
    assert_ne!(sandbox.ok(&["prune", "--max-unused", "0%"]), "0 B freed");
}

#[test]
fn a_quiet_forget_prints_only_what_it_forgets() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &["1", "2"], &[]);
    let forget = ["forget", "-q", "--keep-last", "1", "--prune", "--yes"];
    let first = sandbox.run(&forget).succeeded();
    let printed = (first.stdout.trim_end(), first.stderr.as_str());
    assert_eq!(printed, (made[0].as_str(), ""));
    let again = sandbox.run(&forget).succeeded();
    assert_eq!((again.stdout.as_str(), again.stderr.as_str()), ("", ""));
}

#[test]
fn a_forget_without_prune_says_what_a_prune_frees() {
    let sandbox = Sandbox::empty();
    let made = home_with(&sandbox, &[&"1".repeat(50_000), "2"], &[]);
    let dry_run = sandbox.ok(&["forget", "--dry-run", &made[0]]);
    assert!(dry_run.ends_with(" would be freed"), "{dry_run}");
    let forgotten = sandbox.run(&["forget", "--yes", &made[0]]).succeeded();
    let note = "forgot 1 snapshot\ntheir data still takes disk space, and can be decrypted; `souverain prune` deletes it";
    assert!(forgotten.stderr.contains(note), "{forgotten:?}");
}

#[test]
fn leftovers_of_an_interrupted_pull_are_deleted_on_request() {
    let sandbox = Sandbox::empty();
    home_with(&sandbox, &["1"], &[]);
    let store = store::Store::open(&sandbox.home(), "a test").expect("opens");
    let bytes = noise(300_000);
    let cid = protocol::block::raw_cid(&protocol::block::sha256(&bytes));
    let block = protocol::block::Block::verify(cid, bytes).expect("matches");
    store.put(block).expect("stores");
    store.commit().expect("commits");
    drop(store);
    let stats = sandbox.ok(&["stats"]);
    // 300,000 bytes.
    assert!(stats.contains("leftovers  292.97 KiB"), "{stats}");
    let pruned = sandbox.run(&["prune"]).succeeded();
    let hint = "`souverain prune --leftovers` frees them";
    assert!(pruned.stderr.contains(hint), "{pruned:?}");
    let forget = ["forget", "--keep-last", "1", "--yes", "--leftovers"];
    sandbox.run(&forget).exited(2, "--prune");
    let freed = sandbox.ok(&[&forget[..], &["--prune"]].concat());
    // Also frees the headers of the blocks.
    assert!(freed.contains("\n293.0"), "{freed}");
    let stats = sandbox.ok(&["stats"]);
    assert!(stats.contains("leftovers  0 B"), "{stats}");
}
