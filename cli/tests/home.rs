//! Processes take turns to write to a home, while others can read. Secrets are not logged.

use std::{fs, io::Write, path::Path, process::Stdio};

use souverain_tests::child;

use crate::souverain::{Sandbox, sandbox_with_tree, write_tree};

#[test]
fn second_writer_waits_but_readers_do_not() {
    let sandbox = sandbox_with_tree();
    let cid = sandbox.ok(&["export", "tree"]);
    sandbox.ok(&["car", "export", &cid, "x.car"]);
    let car = fs::read(sandbox.path("x.car")).expect("reads");
    let mut writer = sandbox
        .command(&["car", "import", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .expect("starts");
    let mut stdin = writer.stdin.take().expect("piped");
    // More than a pipe can buffer: once this is written, the command has opened the store.
    let (first, rest) = car.split_at(1 << 20);
    stdin.write_all(first).expect("is read");
    assert_eq!(sandbox.ok(&["list"]).lines().count(), 1);
    sandbox.ok(&["show", &cid]);
    let ran = sandbox.run(&["export", "tree"]).succeeded();
    let waits_for = format!("waiting for process {} (car import)", writer.id());
    assert!(ran.stderr.contains(&waits_for), "{ran:?}");
    sandbox.ok(&["verify", &cid]);
    assert!(writer.try_wait().expect("waits").is_none());
    stdin.write_all(rest).expect("is read");
    drop(stdin);
    assert!(writer.wait().expect("ends").success());
    sandbox.ok(&["export", "tree"]);
}

#[test]
fn rejects_home_that_other_users_can_read() {
    use std::os::unix::fs::PermissionsExt;
    let sandbox = Sandbox::new();
    let identity = sandbox.home().join("identity.txt");
    fs::set_permissions(&identity, fs::Permissions::from_mode(0o644)).expect("changes");
    sandbox
        .run(&["list"])
        .exited(1, "other users can access")
        .exited(1, "Hint: run `chmod 600 ");
}

#[test]
fn does_not_write_through_symbolic_links_in_the_home() {
    let sandbox = Sandbox::new();
    let victim = sandbox.path("victim");
    fs::write(&victim, [7; 5_000]).expect("writes");
    fs::create_dir(sandbox.path("empty")).expect("creates");
    for (name, target) in [
        ("index/db", "victim"),
        ("packs", "empty"),
        ("index", "empty"),
        ("log", "empty"),
        ("log/own", "empty"),
        ("log/details", "empty"),
    ] {
        let (path, away) = (sandbox.home().join(name), sandbox.path("away"));
        let had = fs::rename(&path, &away).is_ok();
        std::os::unix::fs::symlink(sandbox.path(target), &path).expect("links");
        for args in [&["list"][..], &["log", "vkey"]] {
            let refused = format!("home/{name}\nCaused by: it is a symbolic link");
            sandbox.run(args).exited(1, &refused);
        }
        fs::remove_file(&path).expect("is still a link");
        if had {
            fs::rename(&away, &path).expect("renames");
        }
    }
    assert_eq!(fs::read(&victim).expect("reads"), [7; 5_000]);
    let left = fs::read_dir(sandbox.path("empty")).expect("reads").count();
    assert_eq!(left, 0);
    sandbox.ok(&["list"]);
}

#[test]
fn log_messages_contain_the_session_and_no_secrets() {
    let sandbox = sandbox_with_tree();
    let logged = |args: &[&str]| {
        let mut command = sandbox.command(args);
        let output = command
            .env("SOUVERAIN_LOG", "trace")
            .output()
            .expect("runs");
        assert!(output.status.success(), "{output:?}");
        let cid = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        (cid, String::from_utf8_lossy(&output.stderr).into_owned())
    };
    let (cid, exporting) = logged(&["export", "tree"]);
    let (_, restoring) = logged(&["import", &cid, "--into", "out"]);
    assert!(exporting.contains("run{session="), "{exporting}");
    let identity = fs::read_to_string(sandbox.home().join("identity.txt")).expect("reads");
    let secret = identity.lines().last().expect("a line");
    for log in [exporting, restoring] {
        assert!(!log.contains(secret) && !log.contains("AGE-SECRET-KEY-1"));
    }
}

#[test]
fn import_never_changes_a_home() {
    let sandbox = Sandbox::new();
    sandbox.ok(&["--home", "user/other", "init"]);
    write_tree(&sandbox.path("tree"));
    sandbox.write("backup/other/node.key", "forged");
    let cid = sandbox.ok(&["export", "tree"]);
    let forged = sandbox.ok(&["export", "backup"]);
    std::os::unix::fs::symlink("../home", sandbox.path("tree/link-to-home")).expect("links");
    let keys = ["home/identity.txt", "home/node.key", "user/other/node.key"];
    let read = || keys.map(|key| fs::read(sandbox.path(key)).expect("is still there"));
    let before = read();
    let replace: &[&str] = &["--replace", "--yes"];
    for (cid, into, how) in [
        (&cid, "home", replace),
        (&cid, "home/index", replace),
        (&cid, "home/new", &[]),
        (&cid, "home/new/../../home", replace),
        (&cid, "tree/../home", replace),
        (&cid, "tree/link-to-home", replace),
        (&cid, "tree/link-to-home/new", &["--merge"]),
        (&cid, "user", replace),
        (&cid, "user/other", replace),
        (&cid, ".", replace),
        (&forged, "user", &["--merge"]),
    ] {
        let args = [&["import", cid, "--into", into], how].concat();
        let ran = sandbox.run(&args).exited(1, "Hint: ");
        ran.assert_stderr_has("the home of a node");
        if how != ["--merge"] {
            let dry = sandbox.run(&[&args[..], &["--dry-run"]].concat());
            assert_eq!((dry.code, &dry.stderr), (ran.code, &ran.stderr), "{args:?}");
        }
        assert_eq!(read(), before, "{args:?}");
        assert!(!sandbox.home().join("new").exists(), "{args:?}");
    }
    sandbox.ok(&["verify", &cid]);
}

#[test]
fn import_never_replaces_home_files_with_databases() {
    let sandbox = Sandbox::new();
    let mut sqlite = child::command("sqlite3");
    let made = sqlite.args([&sandbox.path("shop.sqlite"), Path::new("CREATE TABLE a(x)")]);
    assert!(made.status().expect("runs").success());
    let cid = sandbox.ok(&["export", "sqlite:shop.sqlite"]);
    let identity = sandbox.home().join("identity.txt");
    let before = fs::read(&identity).expect("reads");
    for into in [
        "home/identity.txt",
        "sqlite:home/identity.txt",
        "sqlite:home/new",
    ] {
        sandbox
            .run(&["import", &cid, "--into", into, "--replace", "--yes"])
            .exited(1, "is the home of a node");
    }
    assert_eq!(fs::read(&identity).expect("is still there"), before);
}

#[test]
fn no_command_writes_its_output_into_a_home() {
    let sandbox = sandbox_with_tree();
    let cid = sandbox.ok(&["export", "tree"]);
    let new = ["home/log-2.key", "home/packs/new"];
    for new in new {
        for args in [
            &["car", "export", &cid, new][..],
            &["get", &cid, new],
            &["log", "bundle", new],
            &["log", "prove", "0", "-o", new],
            &["export", "tree", "--car", new],
        ] {
            sandbox.run(args).exited(1, "is the home of a node");
            assert!(!sandbox.path(new).exists(), "{args:?}");
        }
    }
}
