//! On a full disk, commands report the problem and lose nothing, and work continues once there is space.

use std::{fs, process::Stdio};

use souverain_tests::{
    child,
    disk::SmallDisk,
    federation::{export, origin, own_log_size, wait_until},
    loopback,
    program::{CommandOutput, Sandbox, noise, tree},
    running::RunningAgent,
};

const ROOM: &str = "free some disk space";
/// Origin of log messages about entries that cannot be written: the commands report these themselves.
const LOG_LINE: &str = " souverain_tlog::own: ";

fn data(sandbox: &Sandbox) {
    fs::create_dir(sandbox.path("data")).expect("creates");
    for n in 0..48 {
        let bytes = noise(n, 1 << 20);
        sandbox.write(&format!("data/{n}"), bytes);
    }
}

#[test]
fn export_to_a_full_disk_continues_once_there_is_room() {
    let sandbox = Sandbox::empty();
    data(&sandbox);
    fs::create_dir(sandbox.home()).expect("creates");
    let Some(disk) = SmallDisk::mount(&sandbox.home(), 56) else {
        return;
    };
    let run =
        |args: &[&str]| CommandOutput::of(disk.on(&sandbox.command(args)).output().expect("runs"));
    run(&["init"]).succeeded();
    let small = run(&["export", "data/0"]).succeeded().stdout;
    let export = ["export", "data", "--commit-every", "1", "--json"];
    for _ in 0..2 {
        let ran = run(&["export", "data", "--commit-every", "1"]).failed(1, "no space left");
        let again = run(&["export", "data", "--commit-every", "1", "--json"]).objects();
        assert_eq!(again.last().expect("an error")["code"], "disk-full");
        assert!(ran.stderr.contains(ROOM), "{ran:#?}");
        assert_eq!(run(&["list"]).succeeded().stdout.lines().count(), 1);
        run(&["verify", small.trim()]).succeeded();
    }
    disk.grow(200);
    let ran = run(&export).succeeded().objects();
    assert!(ran[0]["segments_reused"].as_u64() > Some(5), "{ran:?}");
    run(&["verify", ran[0]["cid"].as_str().expect("a CID")]).succeeded();
}

#[test]
fn workbook_on_a_full_disk_leaves_no_file() {
    let sandbox = Sandbox::new();
    let bytes = noise(1, 2 << 20);
    let rows = bytes.chunks(1000).map(|row| format!("\"{row:?}\"\n"));
    sandbox.write("t.csv", "a\n".to_owned() + &rows.collect::<String>());
    let cid = sandbox.ok(&["export", "csv:t.csv"]);
    fs::create_dir(sandbox.path("small")).expect("creates");
    let Some(disk) = SmallDisk::mount(&sandbox.path("small"), 1) else {
        return;
    };
    let before = tree(&disk.outside());
    let import = sandbox.command(&["import", &cid, "--into", "small/t", "--format", "xlsx"]);
    let ran =
        CommandOutput::of(disk.on(&import).output().expect("runs")).failed(1, "No space left");
    assert!(ran.stderr.contains(ROOM), "{ran:#?}");
    assert_eq!(tree(&disk.outside()), before);
}

#[test]
fn failed_writes_to_a_full_disk_leave_no_files() {
    let sandbox = Sandbox::new();
    data(&sandbox);
    let cid = sandbox.ok(&["export", "data"]);
    fs::create_dir(sandbox.path("small")).expect("creates");
    let Some(disk) = SmallDisk::mount(&sandbox.path("small"), 20) else {
        return;
    };
    let run =
        |args: &[&str]| CommandOutput::of(disk.on(&sandbox.command(args)).output().expect("runs"));
    let small = disk.outside();
    fs::write(small.join("before"), "before").expect("writes");
    fs::create_dir(small.join("old")).expect("creates");
    fs::write(small.join("old/before"), "before").expect("writes");
    let before = tree(&small);
    let imports = [
        &["import", &cid, "--into", "small/t"][..],
        &["import", &cid, "--into", "small/old", "--replace", "--yes"],
        &["import", &cid, "--into", "small", "--merge"],
    ];
    for args in imports {
        let ran = run(args).failed(1, "the data needs at least 4");
        ran.assert_stderr_has("MiB, but only 19.");
        assert!(ran.stderr.contains(ROOM), "{args:?} {ran:#?}");
        assert_eq!(tree(&small), before, "{args:?}");
    }
    // The size of damaged data is unknown, so these imports run out of space.
    let imports = imports.map(|args| [args, &["--skip-damaged"]].concat());
    let others = [
        vec!["get", &cid, "small/t"],
        vec!["car", "export", &cid, "small/t.car"],
        vec!["export", "data", "--car", "small/t.car"],
    ];
    for args in imports.iter().chain(&others) {
        let ran = run(args);
        let ran = ran.failed(1, "No space left");
        assert!(ran.stderr.contains(ROOM), "{args:?} {ran:#?}");
        assert_eq!(tree(&small), before, "{args:?}");
    }
    // The file has no name, so its space is free again when the program ends.
    let full = tempfile::tempfile_in(&small).expect("creates");
    let to_full = sandbox
        .command(&["car", "export", &cid, "-"])
        .stdout(full)
        .output();
    let _ = CommandOutput::of(to_full.expect("runs")).failed(1, "No space left");
    disk.grow(200);
    run(&["import", &cid, "--into", "small/t"]).succeeded();
    assert_eq!(tree(&small.join("t")), tree(&sandbox.path("data")));
}

#[test]
fn replace_deletes_nothing_on_a_mounted_file_system() {
    let sandbox = Sandbox::new();
    data(&sandbox);
    let cid = sandbox.ok(&["export", "data/0"]);
    for directory in ["above/disk", "around/bound", "kept"] {
        fs::create_dir_all(sandbox.path(directory)).expect("creates");
    }
    sandbox.write("kept/file", "kept");
    let Some(disk) = SmallDisk::mount(&sandbox.path("above/disk"), 20) else {
        return;
    };
    let on_disk = disk.outside().join("file");
    fs::write(&on_disk, "on the disk").expect("writes");
    let check = |into: &str, mounted: &str| {
        let (into, mounted) = (sandbox.path(into), sandbox.path(mounted));
        let mut replace = sandbox.command(&["import", &cid, "--replace", "--yes", "--into"]);
        let ran = CommandOutput::of(disk.on(replace.arg(into)).output().expect("runs"));
        let reason = format!("another file system begins at {}", mounted.display());
        let ran = ran.failed(1, &reason);
        assert_eq!(
            fs::read(&on_disk).expect("is there"),
            b"on the disk",
            "{ran:#?}"
        );
        assert_eq!(
            fs::read(sandbox.path("kept/file")).expect("is there"),
            b"kept"
        );
    };
    check("above", "above/disk");
    check("above/disk", "above/disk");
    // A bind mount has the same device as the directory around it.
    disk.bind(&sandbox.path("kept"), &sandbox.path("around/bound"));
    check("around", "around/bound");
}

#[test]
fn follower_reports_a_full_disk_and_continues_once_there_is_room() {
    let (follower, followed) = (Sandbox::empty(), Sandbox::new());
    fs::create_dir(follower.home()).expect("creates");
    let Some(disk) = SmallDisk::mount(&follower.home(), 16) else {
        return;
    };
    let run =
        |args: &[&str]| CommandOutput::of(disk.on(&follower.command(args)).output().expect("runs"));
    run(&["init"]).succeeded();
    let running = RunningAgent::run(&mut disk.on(&follower.command(&["agent", "run"])));
    let _followed = RunningAgent::start(&followed, &[]);
    let invite = run(&["peer", "invite"]).succeeded().stdout;
    followed.ok(&["peer", "add", &invite]);
    let invite = followed.ok(&["peer", "invite"]);
    run(&["peer", "add", &invite]).succeeded();
    let origin = origin(&followed);
    let kept = || {
        let ran = run(&["log", "checkpoint", "--origin", &origin, "--json"]);
        match ran.code {
            Some(0) => ran.objects()[0]["size"].as_u64().expect("a size"),
            _ => 0,
        }
    };
    let wait_for_all = || {
        wait_until("the log arrives", || {
            (kept() == own_log_size(&followed)).then_some(())
        });
    };
    wait_for_all();
    let (filler, before) = (disk.fill(), kept());
    export(&followed, "x");
    wait_until("it says so", || {
        let printed = running.stderr();
        let full =
            printed.contains("cannot store entries of a log") && printed.contains("o space left");
        full.then_some(())
    });
    run(&["agent", "status"]).succeeded();
    assert_eq!(kept(), before);
    fs::remove_file(filler).expect("removes");
    export(&followed, "y");
    wait_for_all();
    let vkey = followed.ok(&["log", "vkey"]);
    run(&["log", "verify", &origin, "--vkey", &vkey]).succeeded();
    running.stop();
}

/// Makes a home on a disk of its own, as [`home_with_snapshots`] does.
fn home_on_a_disk(sandbox: &Sandbox) -> Option<(SmallDisk, [String; 2])> {
    fs::create_dir(sandbox.home()).expect("creates");
    let disk = SmallDisk::mount(&sandbox.home(), 60)?;
    let run =
        |args: &[&str]| CommandOutput::of(disk.on(&sandbox.command(args)).output().expect("runs"));
    let cids = home_with_snapshots(sandbox, run);
    Some((disk, cids))
}

/// Makes a home with two snapshots and a member of its federation. The directory `data` is as in the second one.
fn home_with_snapshots(sandbox: &Sandbox, run: impl Fn(&[&str]) -> CommandOutput) -> [String; 2] {
    let ok = |args: &[&str]| run(args).succeeded().stdout.trim_end().to_owned();
    ok(&["init"]);
    fs::create_dir(sandbox.path("data")).expect("creates");
    let cids = [1, 2].map(|n| {
        sandbox.write("data/file", noise(n, 1 << 20));
        ok(&["export", "data"])
    });
    ok(&["share", &cids[0], "--with", "public"]);
    let other = Sandbox::new();
    let address = ["--address", &loopback::closed_multiaddr()];
    let invite = other.ok(&["peer", "invite", address[0], address[1]]);
    ok(&["peer", "add", &invite]);
    cids
}

/// Runs an import and every command that only reads, on a home that is not writable.
fn everything_that_reads_works(
    sandbox: &Sandbox,
    run: impl Fn(&[&str]) -> CommandOutput,
    [old, new]: &[String; 2],
) {
    let ok = |args: &[&str]| {
        let ran = run(args).succeeded();
        for unexpected in ["Warning", LOG_LINE] {
            assert!(!ran.stderr.contains(unexpected), "{args:?} {ran:#?}");
        }
        ran.stdout
    };
    assert_eq!(ok(&["list"]).lines().count(), 2);
    let vkey = ok(&["log", "vkey"]);
    sandbox.write("secret", "correct horse\n");
    for args in [
        &["get", new, "folder"][..],
        &["car", "export", new, "x.car"],
    ] {
        let copied = run(args).succeeded();
        let warning = "Warning: the copy is complete, but the log has no entry for it: ";
        assert!(copied.stderr.contains(warning), "{copied:#?}");
        assert!(!copied.stderr.contains(LOG_LINE), "{copied:#?}");
    }
    for args in [
        &["show", new][..],
        &["verify", old],
        &["verify", old, "--keyless"],
        &["diff", old, new],
        &["recipients", "list", old],
        &["share", old],
        &["verify", "folder"],
        &["verify", "x.car"],
        &["import", new, "--into", "t", "--dry-run"],
        &["peer", "list"],
        &["peer", "invite", "--address", &loopback::closed_multiaddr()],
        &["log", "show", "--details"],
        &["log", "verify", "--vkey", vkey.trim()],
        &["log", "prove", "1", "-o", "proof"],
        &["log", "bundle", "log.car"],
        &["log", "checkpoint"],
        &["export", "data", "--dry-run"],
        &["export", "data", "--dry-run", "--passphrase-file", "secret"],
    ] {
        assert_ne!(ok(args), "", "{args:?}");
    }
    for args in [
        &["group"][..],
        &["log", "auditor", "list"],
        &["pin", "service", "list"],
    ] {
        ok(args);
    }
    let restored = run(&["import", new, "--into", "t"]).succeeded();
    let warning = "Warning: the data is restored, but the log has no entry for it: ";
    let mut lines = restored.stderr.lines();
    assert!(lines.any(|line| line.starts_with(warning)), "{restored:#?}");
    assert!(!restored.stderr.contains(LOG_LINE), "{restored:#?}");
    assert_eq!(tree(&sandbox.path("t")), tree(&sandbox.path("data")));
    // Commands that publish or sign must first append to the log, so they fail.
    for args in [
        &["export", "data"][..],
        &["export", "data", "--car", "new.car"],
        &["export", "data", "--car", "-"],
        &["share", new, "--with", "public"],
        &["log", "publish"],
    ] {
        let ran = run(args);
        assert_eq!((ran.code, &*ran.stdout), (Some(1), ""), "{args:?}");
        assert!(!ran.stderr.contains(LOG_LINE), "{args:?} {ran:#?}");
    }
    assert!(!sandbox.path("new.car").exists());
}

#[test]
fn reads_a_home_on_a_read_only_disk() {
    let sandbox = Sandbox::empty();
    let Some((disk, cids)) = home_on_a_disk(&sandbox) else {
        return;
    };
    disk.make_read_only();
    let run =
        |args: &[&str]| CommandOutput::of(disk.on(&sandbox.command(args)).output().expect("runs"));
    everything_that_reads_works(&sandbox, run, &cids);
    let without_tmp = |args: &[&str]| {
        let mut command = disk.on(&sandbox.command(args));
        CommandOutput::of(
            command
                .env("TMPDIR", sandbox.home())
                .output()
                .expect("runs"),
        )
    };
    without_tmp(&["list"]).succeeded();
}

#[test]
fn reads_a_home_on_a_full_disk() {
    let sandbox = Sandbox::empty();
    let Some((disk, cids)) = home_on_a_disk(&sandbox) else {
        return;
    };
    let filler = disk.fill();
    let run =
        |args: &[&str]| CommandOutput::of(disk.on(&sandbox.command(args)).output().expect("runs"));
    everything_that_reads_works(&sandbox, run, &cids);
    fs::remove_file(filler).expect("removes");
    run(&["export", "data"]).succeeded();
    run(&["verify", &cids[0]]).succeeded();
}

#[test]
fn reads_a_home_without_permission_to_write() {
    let sandbox = Sandbox::empty();
    let run = |args: &[&str]| {
        let command = sandbox.command(args);
        // Permissions do not stop root, unless it lacks this capability.
        let mut bounded = child::command("setpriv");
        if rustix::process::geteuid().is_root() {
            bounded.arg("--bounding-set=-dac_override");
        }
        bounded.arg(command.get_program()).args(args);
        bounded.env_clear().stdin(Stdio::null());
        for (name, value) in command.get_envs() {
            bounded.env(name, value.expect("is set"));
        }
        CommandOutput::of(
            bounded
                .current_dir(sandbox.path(""))
                .output()
                .expect("runs"),
        )
    };
    let cids = home_with_snapshots(&sandbox, run);
    let change = |mode: &str| {
        let mut chmod = child::command("chmod");
        let changed = chmod.args(["-R", mode]).arg(sandbox.home()).status();
        assert!(changed.expect("runs").success());
    };
    change("u-w");
    let before = tree(&sandbox.home());
    everything_that_reads_works(&sandbox, run, &cids);
    assert_eq!(tree(&sandbox.home()), before);
    change("u+w");
    run(&["export", "data"]).succeeded();
}

#[test]
fn checks_the_space_before_writing_plain_files() {
    let sandbox = Sandbox::new();
    fs::create_dir(sandbox.path("disk")).expect("creates");
    let Some(disk) = SmallDisk::mount(&sandbox.path("disk"), 1) else {
        return;
    };
    let rows = format!("{}\n", "x".repeat(1000)).repeat(8000);
    sandbox.write("t.csv", format!("a\n{rows}"));
    sandbox.ok(&["export", "csv:t.csv"]);
    let import = sandbox.command(&["import", "latest", "--into", "disk/out"]);
    CommandOutput::of(disk.on(&import).output().expect("runs")).failed(1, "needs at least");
}
