//! `souverain export`: standard output contains only the CID, and an unchanged export writes almost nothing.

use std::{fs, os::unix::fs::PermissionsExt, process::Stdio};

use souverain_tests::{
    loopback::{self, SocketTrap},
    skip::not_permitted,
};

use crate::{
    files::run_unprivileged,
    souverain::{CommandOutput, sandbox_with_tree, souverain},
};

#[test]
fn prints_only_the_cid_and_reuses_earlier_data() {
    let sandbox = sandbox_with_tree();
    let ran = sandbox.run(&["export", "tree"]).succeeded();
    assert_eq!(ran.stdout.lines().count(), 1, "{ran:?}");
    assert!(ran.stdout.starts_with("bafybei"), "{ran:?}");
    let again = sandbox.run(&["export", "tree", "--json"]).succeeded();
    let exported = &again.objects()[0];
    assert_eq!(exported["v"], 1);
    assert_eq!(exported["type"], "exported");
    assert_eq!(exported["segments"], exported["segments_reused"]);
    assert!(
        exported["bytes_written"].as_u64() < Some(64 << 10),
        "{again:?}"
    );
    assert_eq!(sandbox.ok(&["list"]).lines().count(), 2);
}

#[test]
fn dry_run_writes_nothing() {
    let sandbox = sandbox_with_tree();
    let ran = sandbox.run(&["export", "tree", "--dry-run"]).succeeded();
    assert!(ran.stdout.starts_with("would have read "), "{ran:?}");
    assert_eq!(sandbox.ok(&["list"]), "");
}

#[test]
fn exports_to_car_without_a_home() {
    let sandbox = sandbox_with_tree();
    let recipient = fs::read_to_string(sandbox.home().join("recipients.txt")).expect("reads");
    let ran = |car: &str| {
        let mut command = souverain();
        command
            .current_dir(sandbox.path(""))
            .env("HOME", sandbox.path("nobody"))
            .args(["export", "tree", "--to", recipient.trim(), "--car", car]);
        command
    };
    let output = ran("-").stdout(Stdio::piped()).output().expect("runs");
    assert!(output.status.success(), "{output:?}");
    sandbox.write("piped.car", &output.stdout);
    let to_file = CommandOutput::of(ran("file.car").output().expect("runs")).succeeded();
    assert!(to_file.stdout.starts_with("bafybei"), "{to_file:?}");
    assert!(!sandbox.path("nobody").exists());
    for car in ["piped.car", "file.car"] {
        sandbox.ok(&["verify", car]);
        sandbox.ok(&["import", car, "--into", &format!("{car}.tree")]);
        let one = fs::read(sandbox.path(&format!("{car}.tree/one.txt"))).expect("restored");
        assert_eq!(one, b"one\n");
    }
    CommandOutput::of(ran("file.car").output().expect("runs")).exited(1, "already exists");
}

#[test]
fn passphrase_decrypts_its_snapshot() {
    let sandbox = sandbox_with_tree();
    sandbox.write("secret", "correct horse\n");
    let cid = sandbox.ok(&["export", "tree", "--passphrase-file", "secret"]);
    let hint = "Hint: set SOUVERAIN_PASSPHRASE or pass `--passphrase-file FILE`";
    for verb in ["show", "verify"] {
        let ran = sandbox.run(&[verb, &cid]);
        let ran = ran.exited(1, "without its passphrase");
        ran.exited(1, hint);
    }
    sandbox.ok(&["show", &cid, "--passphrase-file", "secret"]);
    let shown = sandbox
        .command(&["show", &cid])
        .env("SOUVERAIN_PASSPHRASE", "correct horse")
        .output();
    assert!(shown.expect("runs").status.success());
    sandbox.write("wrong", "battery\n");
    sandbox
        .run(&["show", &cid, "--passphrase-file", "wrong"])
        .exited(1, "wrong passphrase for")
        .exited(1, hint);
    let asked = sandbox.run(&["export", "tree", "--passphrase"]);
    assert_eq!(asked.code, Some(1), "there is no terminal: {asked:?}");
}

#[test]
fn keys_of_erasable_snapshots_stay_in_the_home() {
    let sandbox = sandbox_with_tree();
    let cid = sandbox.ok(&["export", "tree", "--mode", "erasable"]);
    sandbox.ok(&["verify", &cid]);
    sandbox.ok(&["car", "export", &cid, "out.car"]);
    sandbox.ok(&["verify", "out.car", "--keyless"]);
    sandbox.run(&["show", "out.car"]).exited(1, "is erasable");
    sandbox
        .run(&["export", "tree", "--mode", "erasable", "--car", "x.car"])
        .exited(2, "erasable");
}

#[test]
fn unreadable_files_fail_the_export_or_are_skipped() {
    let sandbox = sandbox_with_tree();
    sandbox
        .run(&["export", "none"])
        .exited(1, "cannot read none");
    sandbox
        .run(&["export", "ftp:x"])
        .exited(2, "Hint: a SOURCE is");
    let socket = SocketTrap::at(&sandbox.path("socket"));
    sandbox
        .run(&["export", "socket"])
        .exited(1, "Hint: a SOURCE is");
    socket.assert_unused();
    let secret = sandbox.path("tree/secret");
    fs::write(&secret, "x").expect("writes");
    fs::set_permissions(&secret, fs::Permissions::from_mode(0o000)).expect("hides");
    run_unprivileged(&sandbox, &["export", "tree"]).exited(1, "--skip-unreadable");
    let ran = run_unprivileged(&sandbox, &["export", "tree", "--skip-unreadable"]).incomplete();
    ran.assert_stderr_has("Warning: ");
}

#[test]
fn warns_of_password_in_arguments_without_repeating_it() {
    let sandbox = sandbox_with_tree();
    let url = format!("postgres://me:hunter2@{}/db", loopback::closed());
    let ran = sandbox.run(&["export", &url]);
    assert_eq!(ran.code, Some(1), "{ran:?}");
    ran.assert_stderr_has("Warning: ");
    assert_eq!(ran.stderr.matches("password").count(), 1, "{ran:?}");
    assert!(!ran.stderr.contains("hunter2"), "{ran:?}");
}

#[test]
fn prints_cid_to_stderr_if_the_car_goes_to_stdout() {
    let sandbox = sandbox_with_tree();
    let ran = sandbox
        .run(&["export", "-q", "tree", "--car", "-"])
        .succeeded();
    let cid = ran.stderr.strip_prefix("cid: ").map(str::trim_end);
    assert!(
        cid.is_some_and(|cid| cid.starts_with("bafy")),
        "{:?}",
        ran.stderr
    );
}

#[test]
fn rejects_the_home_as_source_and_skips_it_in_larger_ones() {
    let sandbox = sandbox_with_tree();
    let home = sandbox.home();
    let itself = home.to_str().expect("is UTF-8");
    let key = home.join("identity.txt");
    sandbox
        .run(&["export", key.to_str().expect("is UTF-8")])
        .exited(1, "in the home of a node");
    for more in [&[][..], &["--dry-run"], &["--car", "x.car"]] {
        let ran = sandbox.run(&[&["export", itself], more].concat());
        let ran = ran.exited(1, "in the home of a node");
        ran.exited(1, "copy the directory");
    }
    assert!(!sandbox.path("x.car").exists());
    let parent = home.parent().expect("a parent").to_str();
    let ran = sandbox.run(&["export", parent.expect("is UTF-8")]);
    let ran = ran.succeeded();
    let warning = "is the home of this node, and is left out";
    assert!(ran.stderr.contains(warning), "{ran:?}");
    assert!(sandbox.ok(&["show", ran.stdout.trim()]).contains(warning));
}

#[test]
fn warns_of_file_attributes_that_are_not_exported() {
    let sandbox = sandbox_with_tree();
    let links = ["tree/link", "tree/other"].map(|name| sandbox.path(name));
    fs::hard_link(&links[0], &links[1]).expect("links");
    let (file, flags) = (
        sandbox.path("tree/one.txt"),
        rustix::fs::XattrFlags::empty(),
    );
    let has_attribute = rustix::fs::setxattr(file, "trusted.mine", b"1", flags).is_ok();
    let ran = sandbox.run(&["export", "tree"]).succeeded();
    for name in ["link", "other"] {
        let warning = format!(
            "Warning: ./{name} has several hard links; each is exported as a separate file"
        );
        assert!(ran.stderr.contains(&warning), "{ran:?}");
    }
    if has_attribute {
        let warning = "Warning: ./one.txt has trusted extended attributes, which are left out";
        assert!(ran.stderr.contains(warning), "{ran:?}");
    } else {
        not_permitted("set trusted attributes");
    }
}
