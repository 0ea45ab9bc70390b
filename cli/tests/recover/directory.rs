//! `recover` from directories.

use std::{fs, process::Stdio, thread, time::Instant};

use souverain_tests::part;

use super::{
    assert_restored, blocks, burn, damage, export, files, listed, objects, outcomes, owner, recover,
};
use crate::souverain::{CommandOutput, Sandbox};

#[test]
fn lists_and_restores_without_creating_a_home() {
    let sandbox = owner(&["disk"]);
    let stranger = owner(&[]);
    stranger.ok(&[
        "copy",
        "add",
        "disk",
        &sandbox.path("disk").to_string_lossy(),
    ]);
    let first = export(&sandbox, "1", &["--tag", "first"], &["disk"]);
    let second = export(&sandbox, "2", &[], &["disk"]);
    export(&sandbox, "3", &["--mode", "erasable"], &["disk"]);
    export(&stranger, "4", &[], &["disk"]);
    burn(&sandbox);

    let found = recover(&sandbox, "./disk", &["--json"])
        .succeeded()
        .objects();
    assert_eq!(
        (&found[0]["erasable"], &found[0]["other_recipients"]),
        (&1.into(), &1.into())
    );
    assert_eq!(found.len(), 3);
    assert_eq!(
        [&found[1]["cid"], &found[2]["cid"]],
        [first.as_str(), second.as_str()]
    );
    assert_eq!(found[1]["node"], found[1]["owner"]);
    for (name, note) in [
        (None, "2"),
        (Some("first"), "1"),
        (Some(first.as_str()), "1"),
    ] {
        let target = format!("into-{}", name.unwrap_or_default());
        let args = Vec::from_iter(name.into_iter().chain(["--into", &target]));
        recover(&sandbox, "./disk", &args).succeeded();
        assert_restored(&sandbox, &target, note);
    }
    assert!(!sandbox.home().exists());
    assert_eq!(files(&sandbox.path(".cache")).len(), 0);

    recover(&sandbox, "./disk", &["--into", "data"]).exited(1, "not empty");
    recover(&sandbox, "./disk", &["--dry-run", "--new-home"]).exited(2, "needs a target");
    recover(&sandbox, "./data", &[]).exited(1, "Hint: ");
    let keyless = sandbox.run(&["recover", "--from", "./disk"]);
    keyless.exited(2, "-i identity.txt");
    sandbox.ok(&["init"]);
    let other = sandbox.run(&["recover", "--from", "./disk", "-i", "home/identity.txt"]);
    other.exited(1, "decrypts no snapshot");
}

#[test]
fn new_home_continues_the_plan_of_the_old_one() {
    let sandbox = owner(&["disk"]);
    let old = ["1", "2"].map(|note| export(&sandbox, note, &["--tag", "night"], &["disk"]));
    let by_hand = export(&sandbox, "3", &[], &["disk"]);
    let before = objects(&sandbox, &["list"], "snapshot");
    let recipients = fs::read(sandbox.home().join("recipients.txt")).expect("reads");
    let identity = [
        "recover",
        "--from",
        "./disk",
        "-i",
        "home/identity.txt",
        "--new-home",
    ];
    sandbox.run(&identity).exited(1, "it is not empty");
    burn(&sandbox);

    let with_key = ["--new-home", "--recovery-key", "log-recovery-1.key"];
    recover(&sandbox, "./disk", &with_key).exited(2, "only peers");
    let made = recover(&sandbox, "./disk", &["--new-home", "--name", "disk"]).succeeded();
    made.assert_stderr_has("a new log");
    let after = objects(&sandbox, &["list"], "snapshot");
    assert_eq!(after.len(), 3);
    for (before, after) in before.iter().zip(&after) {
        for field in ["cid", "created", "tags", "sources", "bytes", "segments"] {
            assert_eq!(before[field], after[field], "{field}");
        }
    }
    assert_eq!(
        fs::read(sandbox.home().join("recipients.txt")).expect("reads"),
        recipients
    );
    assert_eq!(outcomes(&sandbox, "recover"), ["ok"]);
    sandbox.ok(&["verify", "--all"]);
    sandbox.ok(&["copy", "test", "disk"]);
    recover(&sandbox, "./disk", &["--new-home"]).exited(1, "it is not empty");

    sandbox.ok(&["plan", "add", "night", "data", "--keep-last", "2"]);
    sandbox.ok(&["run", "night"]);
    let kept = listed(&sandbox);
    assert_eq!(
        (&kept[..2], kept.len()),
        (&[old[1].clone(), by_hand][..], 3)
    );
    sandbox.ok(&["copy", &kept[2], "--to", "disk"]);
    recover(&sandbox, "./disk", &["--into", "again"]).succeeded();
    assert_restored(&sandbox, "again", "3");
}

#[test]
fn another_holder_completes_what_a_damaged_one_lacks() {
    let sandbox = owner(&["a", "b"]);
    let old = export(&sandbox, "1", &[], &["a", "b"]);
    let new = export(&sandbox, "2", &["--new-keys"], &["a", "b"]);
    damage(&sandbox.path("a"), &blocks(&sandbox, &old)[1]);
    damage(&sandbox.path("b"), &blocks(&sandbox, &new)[0]);
    burn(&sandbox);

    recover(&sandbox, "./a", &[&old, "--into", "old"]).exited(3, "another holder");
    assert!(!sandbox.path("old").exists());
    recover(&sandbox, "./a", &[&old, "--into", "part", "--skip-damaged"]).exited(3, "left out");
    recover(&sandbox, "./b", &[&old, "--into", "old"]).succeeded();
    assert_restored(&sandbox, "old", "1");
    recover(&sandbox, "./b", &["--into", "latest"]).exited(1, "cannot tell which");

    recover(&sandbox, "./a", &["--new-home", "--name", "a"]).exited(3, "another holder");
    assert_eq!(listed(&sandbox), [new.as_str()]);
    recover(&sandbox, "./b", &["--new-home", "--name", "b"]).succeeded();
    assert_eq!(listed(&sandbox), [old, new]);
    sandbox.ok(&["verify", "--all"]);
}

#[test]
fn forged_snapshots_do_not_silently_become_the_latest() {
    let sandbox = owner(&["disk"]);
    let genuine = export(&sandbox, "genuine", &[], &["disk"]);
    let mut command = sandbox.command_at("+400d", &["export", "data"]);
    let future = CommandOutput::of(command.output().expect("runs")).succeeded();
    sandbox.ok(&["copy", future.stdout.trim(), "--to", "disk"]);
    let recipient = fs::read_to_string(sandbox.home().join("recipients.txt")).expect("reads");
    burn(&sandbox);
    recover(&sandbox, "./disk", &["--into", "new"]).exited(1, "dated in the future");
    let node = recover(&sandbox, "./disk", &["--json"])
        .objects()
        .pop()
        .expect("a snapshot")["owner"]
        .clone();

    let forger = owner(&[]);
    forger.ok(&[
        "copy",
        "add",
        "disk",
        &sandbox.path("disk").to_string_lossy(),
    ]);
    export(&forger, "forged", &["--to", recipient.trim()], &["disk"]);
    recover(&sandbox, "./disk", &["--new-home"]).exited(1, "--node");
    assert!(!sandbox.home().exists());
    let node = node.as_str().expect("a node");
    recover(&sandbox, "./disk", &["--new-home", "--node", node]).succeeded();
    assert_eq!(listed(&sandbox), [future.stdout.trim(), &genuine]);
}

#[test]
fn killed_recovery_continues() {
    let sandbox = owner(&["disk"]);
    let roots = ["1", "2"].map(|note| export(&sandbox, note, &["--new-keys"], &["disk"]));
    burn(&sandbox);
    let began = Instant::now();
    recover(&sandbox, "./disk", &["--new-home", "--home", "timed"]).succeeded();
    let time = began.elapsed();
    let kill_after = |sandbox: &Sandbox, more: &[&str], tenths| {
        let args = [&["recover", "--from", "./disk", "-i", "identity.txt"], more].concat();
        let mut command = sandbox.command(&args);
        let child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        let mut child = child.expect("starts");
        thread::sleep(time * tenths / 10);
        child.kill().expect("kills");
        child.wait().expect("ends");
    };
    for tenths in (1..10_u32).step_by(part::size(3, 1)) {
        kill_after(&sandbox, &["--new-home"], tenths);
        kill_after(&sandbox, &["--into", "restored"], tenths);
    }
    let last = recover(&sandbox, "./disk", &["--new-home"]);
    assert!(
        last.code == Some(0) || last.stderr.contains("it is not empty"),
        "{last:#?}"
    );
    assert_eq!(listed(&sandbox), roots);
    sandbox.ok(&["verify", "--all"]);
    sandbox.ok(&["log", "verify"]);
    recover(&sandbox, "./disk", &["--into", "restored", "--merge"]).succeeded();
    assert_restored(&sandbox, "restored", "2");
}
