//! `souverain run` and `souverain status`: execute plans, and say whether exports worked.

use std::{fs, os::unix::fs::PermissionsExt};

use crate::souverain::{CommandOutput, Sandbox, noise, sandbox_with_tree, write_tree};

fn write_plan(sandbox: &Sandbox, text: &str) {
    let tree = sandbox.path("tree").display().to_string();
    let text = format!("[nightly]\nsources = ['{tree}']\n{text}");
    fs::write(sandbox.home().join("plans.toml"), text).expect("writes");
}

fn actions(sandbox: &Sandbox) -> Vec<String> {
    let log = sandbox.ok(&["log", "show"]);
    let action = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let failed = line.contains("failed");
        format!("{}{}", words[2], if failed { " failed" } else { "" })
    };
    log.lines().map(action).collect()
}

fn snapshots(sandbox: &Sandbox) -> usize {
    sandbox.ok(&["list"]).lines().count()
}

#[test]
fn runs_all_stages_in_order_with_one_session() {
    let sandbox = sandbox_with_tree();
    let (car, said) = (sandbox.path("copy.car"), sandbox.path("said"));
    write_plan(
        &sandbox,
        &format!(
            "car = '{}'\nbefore = 'echo before $SOUVERAIN_PLAN >> {said}'\n\
             after = 'echo after $SOUVERAIN_OUTCOME $SOUVERAIN_CID >> {said}'\n\
             [nightly.export]\ntag = 'office'\nexclude = ['two.bin']\n[nightly.verify]\n[nightly.forget]\nkeep-last = 1\n",
            car.display(),
            said = said.display()
        ),
    );
    // Other snapshots of the same source do not follow the rules of the plan.
    sandbox.ok(&["export", "tree"]);
    sandbox.ok(&["run", "nightly"]);
    sandbox.write("tree/new", "new");
    let ran = sandbox.run(&["run", "nightly", "--json"]).succeeded();
    let objects = ran.objects();
    let run = objects.last().expect("a summary");
    let stages = run["stages"].as_array().expect("stages").iter();
    let stages: Vec<_> = stages
        .map(|stage| stage["stage"].as_str().expect("a name"))
        .collect();
    assert_eq!(
        stages,
        ["before", "export", "verify", "car", "forget", "after"]
    );
    assert_eq!(
        (run["type"].as_str(), run["ok"].as_bool()),
        (Some("run"), Some(true))
    );
    let cid = run["cid"].as_str().expect("a CID");
    assert_eq!(snapshots(&sandbox), 2);
    assert!(sandbox.ok(&["show", cid]).contains("nightly"));
    let files = sandbox.ok(&["ls", cid]);
    assert!(
        files.contains("one.txt") && !files.contains("two.bin"),
        "{files}"
    );
    sandbox.ok(&["verify", &car.display().to_string()]);
    assert!(
        sandbox
            .ok(&["show", &car.display().to_string()])
            .contains(cid)
    );
    let said = fs::read_to_string(said).expect("reads");
    assert!(
        said.ends_with(&format!("before nightly\nafter ok {cid}\n")),
        "{said}"
    );
    let ended = actions(&sandbox);
    assert!(
        ended.ends_with(&["export", "copy", "forget", "prune", "run"].map(str::to_owned)),
        "{ended:?}"
    );
    let log = sandbox.run(&["log", "show", "--json"]).objects();
    let sessions: Vec<_> = log
        .iter()
        .rev()
        .take(4)
        .map(|entry| &entry["session"])
        .collect();
    assert!(
        sessions.iter().all(|session| *session == sessions[0]),
        "{sessions:?}"
    );
}

#[test]
fn runs_added_plan_in_a_home_without_identity() {
    let (sandbox, owner) = (Sandbox::empty(), Sandbox::empty());
    let recipient = crate::recipients::recipient_of(&owner);
    sandbox.ok(&["init", "--recipient-only", "--to", &recipient]);
    write_tree(&sandbox.path("tree"));
    sandbox.ok(&["plan", "add", "nightly", "tree", "--keep-last", "1"]);
    sandbox.ok(&["run", "nightly"]);
}

#[test]
fn dry_run_changes_nothing() {
    let sandbox = sandbox_with_tree();
    write_plan(
        &sandbox,
        "before = 'false'\n[nightly.forget]\nkeep-last = 1\n",
    );
    let ran = sandbox.run(&["run", "nightly", "--dry-run"]).succeeded();
    assert!(ran.stdout.starts_with("would have read "), "{ran:?}");
    assert_eq!(snapshots(&sandbox), 0);
}

#[test]
fn failing_or_hanging_hooks_stop_the_run_and_the_last_one_gets_the_outcome() {
    let sandbox = sandbox_with_tree();
    let said = sandbox.path("said").display().to_string();
    let after = format!("after = 'echo \"$SOUVERAIN_OUTCOME: $SOUVERAIN_ERROR\" > {said}'\n");
    write_plan(&sandbox, &format!("{after}before = 'exit 7'"));
    let ran = sandbox.run(&["run", "nightly"]);
    ran.exited(1, "the command `before` of the plan failed: exit status: 7");
    let said = || fs::read_to_string(&said).expect("reads");
    assert!(
        said().starts_with("failed: the command `before`"),
        "{}",
        said()
    );
    assert_eq!(snapshots(&sandbox), 0);
    assert_eq!(
        actions(&sandbox).last().map(String::as_str),
        Some("run failed")
    );

    // The shell starts another process, which must end as well.
    write_plan(
        &sandbox,
        &format!("{after}before = 'sleep 600; true'\nhook-timeout = '3s'"),
    );
    sandbox
        .run(&["run", "nightly"])
        .exited(1, "took longer than 3s, and was stopped");
    assert!(said().contains("took longer"), "{}", said());

    write_plan(&sandbox, "after = 'exit 1'");
    let ran = sandbox.run(&["run", "nightly"]);
    assert!(ran.stdout.contains("export ok, after failed"), "{ran:?}");
    ran.exited(1, "the command `after` of the plan failed");
    assert_eq!(snapshots(&sandbox), 1);
}

#[test]
fn warnings_that_the_plan_does_not_accept_keep_old_snapshots() {
    let sandbox = sandbox_with_tree();
    fs::hard_link(sandbox.path("tree/link"), sandbox.path("tree/same")).expect("links");
    let forget = "[nightly.forget]\nkeep-last = 1\n";
    write_plan(&sandbox, forget);
    for _ in 0..2 {
        let ran = sandbox.run(&["run", "nightly"]);
        ran.exited(1, "the plan nightly does not accept 2 warnings");
    }
    assert_eq!(snapshots(&sandbox), 2);
    write_plan(
        &sandbox,
        &format!("accept-warnings = ['several hard links']\n{forget}"),
    );
    let ran = sandbox.run(&["run", "nightly"]).succeeded();
    assert!(!ran.stderr.contains("Warning: "), "{ran:?}");
    assert_eq!(snapshots(&sandbox), 1);
}

#[test]
fn lost_data_keeps_old_copies_until_the_user_accepts_the_new_size() {
    let sandbox = sandbox_with_tree();
    let car = sandbox.path("copy.car");
    write_plan(
        &sandbox,
        &format!(
            "car = '{}'\n[nightly.forget]\nkeep-last = 1\n",
            car.display()
        ),
    );
    sandbox.ok(&["run", "nightly"]);
    let good = fs::read(&car).expect("reads");
    fs::remove_file(sandbox.path("tree/two.bin")).expect("deletes");
    for night in 2..5 {
        let ran = sandbox.run(&["run", "nightly"]);
        ran.assert_stderr_has("tree is much smaller than");
        ran.exited(1, "`souverain run nightly --accept-smaller`");
        assert_eq!(snapshots(&sandbox), night);
        // Another export of the source does not accept the size for the plan.
        let ran = sandbox.run(&["export", "tree", "--dry-run"]).succeeded();
        ran.assert_stderr_has("tree is much smaller than");
    }
    assert!(fs::read(&car).expect("reads") == good);
    sandbox.ok(&["run", "nightly", "--accept-smaller"]);
    assert_eq!(snapshots(&sandbox), 1);
    assert!(fs::read(&car).expect("reads") != good);
    sandbox.ok(&["run", "nightly"]);
}

#[test]
fn an_empty_source_is_accepted_once() {
    let sandbox = sandbox_with_tree();
    fs::create_dir(sandbox.path("empty")).expect("creates");
    for _ in 0..2 {
        let ran = sandbox.run(&["export", "empty"]).succeeded();
        ran.assert_stderr_has("Warning: empty is empty");
    }
    for args in [
        &["export", "empty", "--accept-smaller"][..],
        &["export", "empty"],
    ] {
        let ran = sandbox.run(args).succeeded();
        assert!(!ran.stderr.contains("Warning"), "{ran:?}");
    }
}

#[test]
fn run_purges_deleted_data() {
    let sandbox = sandbox_with_tree();
    write_plan(&sandbox, "export.purge-deleted = '30d'\n");
    let small = sandbox.path("tree/person");
    fs::write(&small, "personal").expect("writes");
    sandbox.ok(&["run", "nightly"]);
    fs::remove_file(&small).expect("deletes");
    let reused = |args: &[&str]| {
        let ran = sandbox.run(args).succeeded().objects();
        let exported = ran.iter().find(|object| object["type"] == "exported");
        exported.expect("an export")["segments_reused"].as_u64()
    };
    let kept = reused(&["run", "nightly", "--json"]);
    let purged = reused(&["run", "nightly", "--json", "--purge-deleted", "now"]);
    assert!(purged < kept, "{purged:?} {kept:?}");
}

#[test]
fn accepts_warnings_that_follow_from_options() {
    let sandbox = sandbox_with_tree();
    let shop = rusqlite::Connection::open(sandbox.path("shop.sqlite")).expect("opens");
    let sql = "CREATE TABLE users(id INTEGER PRIMARY KEY);
               CREATE TABLE orders(id INTEGER PRIMARY KEY, user INTEGER REFERENCES users(id));
               INSERT INTO users VALUES (1); INSERT INTO orders VALUES (7, 1)";
    shop.execute_batch(sql).expect("runs");
    for (name, option, table) in [
        ("a", "--table", "orders"),
        ("b", "--exclude-table", "users"),
    ] {
        sandbox.ok(&["plan", "add", name, "sqlite:shop.sqlite", option, table]);
        let ran = sandbox.run(&["run", name]).succeeded();
        ran.assert_stderr_has("accepted warning: ");
    }
    let secret = sandbox.path("tree/secret");
    fs::write(&secret, "x").expect("writes");
    fs::set_permissions(&secret, fs::Permissions::from_mode(0o000)).expect("hides");
    // Root can read every file.
    sandbox.ok(&["plan", "add", "c", "tree", "--skip-unreadable"]);
    sandbox.ok(&["run", "c"]);
}

#[test]
fn replaces_only_its_own_copies() {
    let sandbox = sandbox_with_tree();
    let path = sandbox.path("copy.car");
    write_plan(&sandbox, &format!("car = '{}'", path.display()));
    fs::create_dir(sandbox.path("photos")).expect("creates");
    sandbox.ok(&["export", "photos", "--car", "photos.car"]);
    let only_copy = fs::read(sandbox.path("photos.car")).expect("reads");
    for mine in [&b"mine"[..], &only_copy] {
        fs::write(&path, mine).expect("writes");
        let ran = sandbox.run(&["run", "nightly"]);
        ran.exited(
            1,
            "is not a copy that an earlier run wrote, and is not replaced",
        );
        assert_eq!(fs::read(&path).expect("reads"), mine);
    }
    fs::remove_file(&path).expect("removes");
    for _ in 0..2 {
        sandbox.run(&["run", "nightly"]).succeeded();
    }
}

#[test]
fn erasable_snapshots_share_keys_without_a_warning() {
    let sandbox = sandbox_with_tree();
    write_plan(
        &sandbox,
        "[nightly.export]\nmode = 'erasable'\n[nightly.forget]\nkeep-last = 1\n",
    );
    for _ in 0..3 {
        sandbox.run(&["run", "nightly"]).succeeded();
    }
    assert_eq!(snapshots(&sandbox), 1);
}

#[test]
fn status_shows_the_last_good_export_and_fails_if_it_is_too_old() {
    let sandbox = sandbox_with_tree();
    write_plan(&sandbox, "max_age = '26h'\n[nightly.verify]\n");
    let ran = sandbox.run(&["status"]);
    assert!(
        ran.stdout
            .starts_with("nightly  never exported  never verified  never copied  TOO OLD\n"),
        "{ran:?}"
    );
    ran.exited(1, "the last good export of nightly is too old");
    sandbox.ok(&["run", "nightly"]);
    fs::create_dir(sandbox.path("other")).expect("creates");
    let other = sandbox.ok(&["export", "other"]);
    sandbox.ok(&["car", "export", &other, "other.car"]);
    let ran = sandbox.run(&["status", "--max-age", "2h"]).succeeded();
    let lines: Vec<&str> = ran.stdout.lines().collect();
    assert_eq!(
        lines[0],
        "nightly  exported just now  verified just now  never copied"
    );
    assert!(
        lines[1].starts_with("other  exported just now  never verified  copied just now to "),
        "{ran:?}"
    );
    assert!(lines[2].starts_with("free space: "), "{ran:?}");

    // A damaged snapshot is no good export.
    let cid = sandbox.run(&["status", "nightly", "--json"]).objects()[0]["cid"].clone();
    damage_packs(&sandbox);
    let ran = sandbox.run(&["verify", cid.as_str().expect("a CID")]);
    assert_eq!(ran.code, Some(3), "{ran:?}");
    let ran = sandbox.run(&["status", "nightly"]);
    assert!(
        ran.stdout
            .contains("never exported  found damaged just now"),
        "{ran:?}"
    );
    assert_eq!(ran.code, Some(1));
    let ran = sandbox.run(&["verify", "--all"]);
    ran.exited(3, "2 of 2 snapshots are damaged");
}

#[test]
fn status_fails_two_hours_after_a_scheduled_run_was_due() {
    let sandbox = sandbox_with_tree();
    let status_after = |time| CommandOutput::run(&mut sandbox.command_at(time, &["status"]));
    write_plan(&sandbox, "schedule = '15 3 * * *'\n");
    sandbox.ok(&["run", "nightly"]);
    status_after("+25h").succeeded();
    status_after("+27h").exited(1, "is too old");
    write_plan(&sandbox, "schedule = '@weekly'\n");
    status_after("+7d").succeeded();
    status_after("+8d").exited(1, "is too old");
    write_plan(&sandbox, "schedule = '@weekly'\nmax-age = '30d'\n");
    status_after("+8d").succeeded();
}

/// Changes a byte of a large block.
fn damage_packs(sandbox: &Sandbox) {
    let pack = sandbox.home().join("packs/00000000.car");
    let mut bytes = fs::read(&pack).expect("reads");
    for at in (1000..bytes.len()).step_by(1000) {
        bytes[at] ^= 1;
    }
    fs::write(&pack, bytes).expect("writes");
}

#[test]
fn status_fails_after_a_failed_or_killed_run() {
    let sandbox = sandbox_with_tree();
    write_plan(&sandbox, "");
    sandbox.ok(&["run", "nightly"]);
    sandbox.ok(&["status"]);
    write_plan(&sandbox, "before = 'exit 7'");
    sandbox.run(&["run", "nightly"]).exited(1, "exit status: 7");
    let ran = sandbox.run(&["status", "--json"]);
    let status = &ran.objects()[0];
    assert_eq!(status["ok"], false, "{ran:?}");
    assert!(status["ran"].is_string(), "{ran:?}");
    let error = status["run_error"].as_str().expect("an error");
    assert!(error.contains("exit status: 7"), "{ran:?}");
    let ran = sandbox.run(&["status"]);
    assert!(
        ran.stdout.contains("  FAILED just now: the command"),
        "{ran:?}"
    );
    ran.exited(1, "the last run of nightly failed: the command `before`");

    write_plan(&sandbox, "");
    sandbox.ok(&["run", "nightly"]);
    sandbox.ok(&["status"]);
    // A file as a killed run leaves it.
    let lock = sandbox.home().join("plans/nightly.lock");
    fs::write(lock, "2026-01-01T00:00:00Z").expect("writes");
    sandbox
        .run(&["status"])
        .exited(1, "the last run of nightly failed: the run was killed");
    sandbox.ok(&["run", "nightly"]);
    sandbox.ok(&["status"]);
}

#[test]
fn status_fails_if_the_newest_snapshot_is_damaged() {
    let sandbox = sandbox_with_tree();
    write_plan(&sandbox, "");
    sandbox.ok(&["run", "nightly"]);
    sandbox.write("tree/new", noise(3 << 20));
    sandbox.ok(&["run", "nightly"]);
    damage_packs(&sandbox);
    let ran = sandbox.run(&["verify", "latest"]);
    assert_eq!(ran.code, Some(3), "{ran:?}");
    let ran = sandbox.run(&["status", "--json"]);
    let status = &ran.objects()[0];
    assert_eq!(
        (&status["ok"], &status["damaged"]),
        (&false.into(), &true.into())
    );
    // The last good export is an older one.
    assert!(status["cid"].is_string(), "{ran:?}");
    sandbox
        .run(&["status"])
        .exited(1, "a snapshot of nightly is damaged");
}

#[test]
fn second_run_of_a_plan_waits_or_fails() {
    let sandbox = sandbox_with_tree();
    write_plan(&sandbox, "");
    sandbox.ok(&["run", "nightly"]);
    let lock = sandbox.home().join("plans/nightly.lock");
    let (lock, is_locked) = store::file_lock::try_lock(&lock).expect("opens");
    assert!(is_locked);
    sandbox
        .run(&["run", "nightly", "--no-wait"])
        .exited(1, "another run of the plan nightly has not ended");
    let mut child = sandbox.command(&["run", "nightly"]);
    let child = child
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped())
        .spawn();
    let mut child = child.expect("starts");
    let mut stderr = std::io::BufReader::new(child.stderr.take().expect("is piped"));
    let mut line = String::new();
    std::io::BufRead::read_line(&mut stderr, &mut line).expect("reads");
    assert_eq!(line, "waiting for another run of the plan nightly\n");
    assert_eq!(snapshots(&sandbox), 1);
    drop(lock);
    std::io::Read::read_to_string(&mut stderr, &mut line).expect("reads");
    let output = child.wait_with_output().expect("ends");
    CommandOutput::of(output).succeeded();
    assert_eq!(snapshots(&sandbox), 2);
}

#[test]
fn verify_all_reads_each_segment_once() {
    let sandbox = sandbox_with_tree();
    let first = sandbox.ok(&["export", "tree"]);
    sandbox.write("tree/new", "new");
    let second = sandbox.ok(&["export", "tree"]);
    let objects = sandbox.objects(&["verify", "--all", "--json"]);
    let cids: Vec<_> = objects
        .iter()
        .map(|object| object["cid"].as_str())
        .collect();
    assert_eq!(cids, [Some(first.as_str()), Some(second.as_str())]);
    let bytes = |object: &serde_json::Value| object["bytes"].as_u64().expect("a number");
    assert!(
        bytes(&objects[0]) > 3 << 20 && bytes(&objects[1]) < 1 << 20,
        "{objects:?}"
    );
}

#[test]
fn verify_all_continues_after_snapshots_of_others() {
    let (sandbox, other) = (sandbox_with_tree(), sandbox_with_tree());
    other.ok(&["export", "tree", "--car", "x.car"]);
    let car = other.path("x.car").display().to_string();
    sandbox.ok(&["car", "import", &car]);
    sandbox.ok(&["export", "tree"]);
    let ran = sandbox.run(&["verify", "--all"]).succeeded();
    assert_eq!(ran.stdout.matches("verified: ").count(), 2, "{ran:?}");
    ran.assert_stderr_has("only the encrypted blocks were verified");
}

#[test]
fn next_run_records_a_killed_export() {
    let sandbox = sandbox_with_tree();
    // A file as a killed export leaves it.
    let running = sandbox.home().join("running");
    fs::create_dir(&running).expect("creates");
    let session = "01a2077d-0679-713a-9e13-8bdc7d0ee356";
    fs::write(running.join(session), "/srv/data\n").expect("writes");
    sandbox.ok(&["export", "tree"]);
    assert_eq!(actions(&sandbox), ["genesis", "export failed", "export"]);
    let log = sandbox.run(&["log", "show", "--details"]);
    assert!(log.stdout.contains("/srv/data"), "{log:?}");
    assert_eq!(fs::read_dir(&running).expect("reads").count(), 0);
}

#[test]
fn second_writer_waits_or_fails() {
    let sandbox = sandbox_with_tree();
    let home = sandbox.home();
    let store = store::Store::open(&home, "test").expect("opens");
    let turn = store.keep_turn().expect("is free");
    let pid = std::process::id();
    for option in [&["--no-wait"][..], &["--wait", "1s"]] {
        let ran = sandbox.run(&[&["export", "tree"], option].concat());
        ran.exited(1, &format!("the store is in use by process {pid} (test)"));
    }
    let mut child = sandbox.command(&["export", "tree", "--wait", "10m"]);
    let child = child
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped())
        .spawn();
    let mut child = child.expect("starts");
    let mut stderr = std::io::BufReader::new(child.stderr.take().expect("is piped"));
    let mut line = String::new();
    std::io::BufRead::read_line(&mut stderr, &mut line).expect("reads");
    assert_eq!(
        line,
        format!("waiting for process {pid} (test), which writes to this home\n")
    );
    drop(turn);
    drop(store);
    let output = child.wait_with_output().expect("ends");
    CommandOutput::of(output).succeeded();
}

#[test]
fn changes_recipients_of_all_snapshots() {
    let (sandbox, other) = (sandbox_with_tree(), Sandbox::empty());
    let them = crate::recipients::recipient_of(&other);
    let me = fs::read_to_string(sandbox.home().join("recipients.txt")).expect("reads");
    sandbox.ok(&["export", "tree"]);
    sandbox.write("tree/new", "new");
    sandbox.ok(&["export", "tree"]);
    let recipients = || -> Vec<String> {
        let listed = sandbox.ok(&["list"]);
        let cids = listed
            .lines()
            .map(|line| line.split(' ').next().expect("a CID"));
        cids.map(|cid| sandbox.ok(&["recipients", "list", cid]))
            .collect()
    };
    sandbox.write("home/recipients.txt", format!("{me}{them}\n"));
    sandbox.ok(&["recipients", "add", "--all", &them]);
    sandbox.write("home/recipients.txt", &me);
    assert!(
        recipients().iter().all(|all| all.contains(&them)),
        "{:?}",
        recipients()
    );
    assert_eq!(recipients().len(), 2);
    let ran = sandbox
        .run(&["recipients", "remove", "--all", &them])
        .succeeded();
    ran.assert_stderr_has("changed 2 snapshots");
    assert_eq!(recipients(), [me.trim(), me.trim()]);
    let again = sandbox
        .run(&["recipients", "remove", "--all", &them])
        .succeeded();
    again.assert_stderr_has("changed 0 snapshots");
    sandbox
        .run(&["recipients", "remove", "--all", me.trim()])
        .exited(1, "add another recipient first");
}
