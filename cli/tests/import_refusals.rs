//! `souverain import` refuses targets that it must not change. Also imports with a log that cannot record them.

use std::{
    fs,
    os::unix::{fs::PermissionsExt, net::UnixListener},
};

use souverain_tests::{child, loopback, skip::not_permitted};

use crate::souverain::{CommandOutput, Sandbox};

/// Creates a home with a snapshot of the directory `data`, and returns it with the CID.
fn exported() -> (Sandbox, String) {
    let sandbox = Sandbox::new();
    sandbox.write("data/a.txt", "a");
    sandbox.write("data/sub/b.txt", "b");
    let cid = sandbox.ok(&["export", "data"]);
    (sandbox, cid)
}

fn is_done(sandbox: &Sandbox, program: &str, args: &[&str]) -> bool {
    let mut command = child::command(program);
    let status = command.args(args).current_dir(sandbox.path(".")).status();
    status.expect("starts").success()
}

#[test]
fn merge_never_replaces_its_input_files() {
    let (sandbox, cid) = exported();
    fs::create_dir_all(sandbox.path("to/sub")).expect("creates");
    fs::copy(
        sandbox.home().join("identity.txt"),
        sandbox.path("to/a.txt"),
    )
    .expect("copies");
    sandbox.ok(&["car", "export", &cid, "to/sub/b.txt"]);
    let read = || ["to/a.txt", "to/sub/b.txt"].map(|file| fs::read(sandbox.path(file)).ok());
    let before = read();
    let into = ["--into", "to", "--merge"];
    for args in [
        &["import", &cid, "-i", "to/a.txt"][..],
        &["import", "to/sub/b.txt"],
    ] {
        for how in [&["--dry-run"][..], &[]] {
            let ran = sandbox.run(&[args, &into, how].concat());
            ran.exited(1, "this would delete").exited(1, "Hint: ");
            assert_eq!(read(), before, "{args:?}");
        }
    }
    // The merge keeps files that are not in the snapshot, so the command may read them.
    fs::rename(sandbox.path("to/a.txt"), sandbox.path("to/key")).expect("renames");
    fs::rename(sandbox.path("to/sub/b.txt"), sandbox.path("to/x.car")).expect("renames");
    sandbox.ok(&[&["import", "to/x.car", "-i", "to/key"], &into[..]].concat());
    assert_eq!(read(), [Some(b"a".to_vec()), Some(b"b".to_vec())]);
}

#[test]
fn replace_deletes_no_device_socket_or_fifo() {
    let (sandbox, cid) = exported();
    fs::create_dir_all(sandbox.path("full/deep")).expect("creates");
    let _socket = UnixListener::bind(sandbox.path("socket")).expect("binds");
    assert!(is_done(&sandbox, "mkfifo", &["fifo", "full/deep/fifo"]));
    let mut refused = vec![
        ("socket", "is neither a directory nor a regular file"),
        ("fifo", "is neither a directory nor a regular file"),
    ];
    if is_done(&sandbox, "mknod", &["device", "c", "1", "7"]) {
        fs::create_dir_all(sandbox.path("devices/deep")).expect("creates");
        let node = ["devices/deep/full", "c", "1", "7"];
        assert!(is_done(&sandbox, "mknod", &node));
        refused.push(("device", "is neither a directory nor a regular file"));
        refused.push(("devices", "devices/deep/full is a device"));
    } else {
        not_permitted("make device nodes");
    }
    for (place, reason) in refused {
        let before = fs::symlink_metadata(sandbox.path(place)).expect("exists");
        for how in ["--dry-run", "--yes"] {
            let args = ["import", &cid, "--into", place, "--replace", how];
            sandbox.run(&args).exited(1, reason);
        }
        let after = fs::symlink_metadata(sandbox.path(place)).expect("exists");
        assert_eq!(before.file_type(), after.file_type());
    }
    sandbox.ok(&["import", &cid, "--into", "full", "--replace", "--yes"]);
    assert!(!sandbox.path("full/deep").exists());
}

/// Runs a merge into `to`, on which `place` is a mount point. Returns `None` if this user may not mount anything.
fn merge_with_mount(
    sandbox: &Sandbox,
    cid: &str,
    place: &str,
    how: &[&str],
) -> Option<CommandOutput> {
    const MOUNTED: &str = r#"mount --bind "$1" "$1" || exit 77; shift; exec "$@""#;
    let args = [&["import", cid, "--into", "to", "--merge"], how].concat();
    let import = sandbox.command(&args);
    let mut command = child::command("unshare");
    command
        .args(["-m", "sh", "-c", MOUNTED, "sh", place])
        .arg(import.get_program())
        .args(import.get_args())
        .env("SOUVERAIN_HOME", sandbox.home())
        .current_dir(sandbox.path("."));
    let ran = CommandOutput::of(command.output().expect("starts"));
    let is_mounted = ran.code != Some(77) && !ran.stderr.starts_with("unshare: ");
    is_mounted.then_some(ran)
}

#[test]
fn merge_refuses_mount_points_before_it_changes_anything() {
    let (sandbox, cid) = exported();
    fs::create_dir_all(sandbox.path("to/sub")).expect("creates");
    sandbox.write("to/a.txt", "old");
    for place in ["to/a.txt", "to/sub"] {
        for how in [&["--dry-run"][..], &[]] {
            let Some(ran) = merge_with_mount(&sandbox, &cid, place, how) else {
                not_permitted("mount anything");
                return;
            };
            ran.exited(1, "it is on another file system than the target\nHint: ");
            let text = fs::read(sandbox.path("to/a.txt")).expect("reads");
            assert_eq!(text, b"old", "{place}");
        }
    }
}

#[test]
fn merge_refuses_immutable_files_and_directories() {
    let (sandbox, cid) = exported();
    sandbox.write("to/a.txt", "old");
    sandbox.write("to/sub/b.txt", "old");
    let args = ["import", &cid, "--into", "to", "--merge", "--dry-run"];
    for (flag, place, reason) in [
        ("i", "to/a.txt", "it is immutable or append-only"),
        ("a", "to/a.txt", "it is immutable or append-only"),
        ("i", "to/sub", "its directory is immutable"),
        ("a", "to/sub", "its directory is append-only"),
    ] {
        if !is_done(&sandbox, "chattr", &[&format!("+{flag}"), place]) {
            not_permitted("make files immutable");
            return;
        }
        let runs = [&args[..], &args[..5]].map(|args| sandbox.run(args));
        assert!(is_done(&sandbox, "chattr", &[&format!("-{flag}"), place]));
        for ran in runs {
            ran.exited(1, &format!("{reason}\nHint: "));
        }
        let text = fs::read(sandbox.path("to/a.txt")).expect("reads");
        assert_eq!(text, b"old", "{place}");
    }
    sandbox.ok(&args[..5]);
}

#[test]
fn replace_refuses_an_immutable_target() {
    let (sandbox, cid) = exported();
    sandbox.write("full/old", "old");
    sandbox.write("file", "old");
    for place in ["full", "file"] {
        if !is_done(&sandbox, "chattr", &["+i", place]) {
            not_permitted("make files immutable");
            return;
        }
        let args = ["import", &cid, "--into", place, "--replace"];
        let runs = ["--dry-run", "--yes"].map(|how| sandbox.run(&[&args[..], &[how]].concat()));
        assert!(is_done(&sandbox, "chattr", &["-i", place]));
        for ran in runs {
            ran.exited(1, "cannot be deleted: it is immutable\nHint: ");
        }
    }
}

#[test]
fn restores_from_a_copied_home_with_an_unconfirmed_log() {
    let (sandbox, cid) = exported();
    let member = Sandbox::new();
    let invite = member.ok(&["peer", "invite", "--address", &loopback::closed_multiaddr()]);
    sandbox.ok(&["peer", "add", &invite]);
    assert!(is_done(&sandbox, "cp", &["-a", "home", "copy"]));
    let args = ["--home", "copy", "import", &cid, "--into", "restored"];
    let ran = sandbox.run(&args).succeeded();
    let warning = "Warning: the data is restored, but the log has no entry for it: the log may be out of date: its files were copied";
    assert!(ran.stderr.contains(warning), "{ran:#?}");
    assert!(sandbox.path("restored/sub/b.txt").exists());
}

#[test]
fn root_restores_setuid_bits_of_its_own_snapshots_only() {
    let (sandbox, _) = exported();
    let setuid = fs::Permissions::from_mode(0o4755);
    fs::set_permissions(sandbox.path("data/a.txt"), setuid).expect("changes");
    let cid = sandbox.ok(&["export", "data"]);
    sandbox.ok(&["car", "export", &cid, "a.car"]);
    sandbox.ok(&["--home", "other", "init"]);
    let foreign = [
        "--home",
        "other",
        "import",
        "a.car",
        "-i",
        "home/identity.txt",
    ];
    let restored = |args: &[&str], into: &str| {
        let ran = sandbox.run(&[args, &["--into", into]].concat()).succeeded();
        let file = fs::metadata(sandbox.path(into).join("a.txt")).expect("is there");
        (file.permissions().mode() & 0o7777, ran.stderr)
    };
    if !rustix::process::geteuid().is_root() {
        return not_permitted("restore setuid bits");
    }
    assert_eq!(restored(&["import", &cid], "own").0, 0o4755);
    let (mode, notes) = restored(&foreign, "foreign");
    assert_eq!(mode, 0o755);
    assert!(notes.contains("capabilities of ./a.txt: "), "{notes}");
    let trusting = [&foreign[..], &["--trust-snapshot"]].concat();
    assert_eq!(restored(&trusting, "trusted").0, 0o4755);
}
