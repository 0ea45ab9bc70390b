//! Invalid input and damaged files result in an error with a hint and the right exit code, and change nothing.

use std::{
    fs,
    io::Write,
    os::unix::fs::{FileExt, PermissionsExt},
    path::Path,
    process::Stdio,
    time::Duration,
};

use protocol::block::CODEC_DAG_PB;
use rustix::process::{Pid, Signal, kill_process};
use souverain_tests::{
    child,
    loopback::Trap,
    packs::{self, BlockLocation},
    part,
    program::{CommandOutput, Sandbox, noise, note, tree},
};
use store::Store;

const UNKNOWN: &str = "bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi";

/// Creates a home with a snapshot of a directory, and returns it with the CID.
fn exported() -> (Sandbox, String) {
    exported_files(4)
}

fn exported_files(count: u64) -> (Sandbox, String) {
    let sandbox = Sandbox::new();
    fs::create_dir(sandbox.path("data")).expect("creates");
    for n in 0..count {
        sandbox.write(&format!("data/{n}"), noise(n, 600 << 10));
    }
    let cid = sandbox.ok(&["export", "data"]);
    (sandbox, cid)
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).expect("changes");
}

#[test]
fn reports_invalid_requests() {
    let (sandbox, cid) = exported();
    sandbox.write("junk", noise(9, 5000));
    sandbox.write("empty", "");
    let before = tree(&sandbox.path("data"));
    let trap = Trap::start();
    let [postgres, ftp] =
        ["postgres", "ftp"].map(|scheme| format!("{scheme}://{}/x", trap.address));
    let cases: &[(&[&str], i32, &str)] = &[
        (
            &["import", UNKNOWN, "--into", "t"],
            1,
            "is not in this home",
        ),
        (&["verify", UNKNOWN], 1, "is not in this home"),
        (&["car", "export", UNKNOWN, "t"], 1, "is not in this home"),
        (&["get", UNKNOWN, "t"], 1, "is not in this home"),
        // The CID of a raw block cannot be a snapshot.
        (
            &["show", "bafkreig"],
            1,
            "neither a snapshot nor an existing file",
        ),
        (
            &["import", "absent.car", "--into", "t"],
            1,
            "neither a snapshot nor an existing file",
        ),
        (&["import", "junk", "--into", "t"], 3, "junk"),
        (&["import", "empty", "--into", "t"], 3, "truncated"),
        (&["car", "import", "junk"], 3, "CAR"),
        (&["car", "import", "empty"], 3, "truncated"),
        (&["import", &cid, "--into", "data"], 1, "not empty"),
        (&["import", &cid, "--into", "junk"], 1, "not a directory"),
        (&["import", &cid, "--into", &postgres], 1, "cannot restore"),
        (&["import", &cid, "--into", "sqlite:t"], 1, "cannot restore"),
        (
            &["import", &cid, "--into", "t", "--stream", "x"],
            1,
            "unknown stream x",
        ),
        (
            &["import", &cid, "--into", "t", "--source", "x"],
            1,
            "unknown source x",
        ),
        (
            &["import", &cid, "--into", "t", "-i", "absent"],
            1,
            "the file given with `--identity` does not exist",
        ),
        (
            &["import", &cid, "--into", "t", "-i", "junk"],
            1,
            "not an identity",
        ),
        (
            &["import", &cid, "--into", "t", "-i", "empty"],
            1,
            "no identity",
        ),
        (&["export", "absent"], 1, "cannot read"),
        (&["export", &ftp], 2, "unknown source"),
        (&["import", &cid, "--into", &ftp], 2, "unknown target"),
        (&["export", "data", "--to", "age1junk"], 2, "age1junk"),
        (&["get", &cid, "data"], 1, "not empty"),
        (&["car", "export", &cid, "junk"], 1, "already exists"),
        (&["init"], 1, "already initialised"),
    ];
    for (args, code, text) in cases {
        let ran = sandbox.run(args);
        let _ = ran.failed(*code, text);
        assert!(!sandbox.path("t").exists(), "{args:?}");
    }
    trap.assert_unused();
    for args in [
        &["import", &cid][..],
        &["import", &cid, "--into", "t", "--merge", "--replace"],
        &["verify", &cid, "--sample", "0%"],
        &["export"],
        &["export", "data", "--level", "99"],
        &["export", "data", "--car", "x.car", "--mode", "erasable"],
        &["frobnicate"],
    ] {
        assert_eq!(sandbox.run(args).code, Some(2), "{args:?}");
    }
    assert_eq!(tree(&sandbox.path("data")), before);
    assert_eq!(sandbox.snapshot_cids(), [cid]);
}

#[test]
fn decrypts_nothing_without_the_right_identity() {
    let (sandbox, cid) = exported();
    let (other, identity) = (Sandbox::new(), sandbox.home().join("identity.txt"));
    let theirs = other.home().join("identity.txt");
    let kept = fs::read(&identity).expect("reads");
    let import = ["import", &cid, "--into", "t"];
    fs::remove_file(&identity).expect("removes");
    let _ = sandbox.run(&import).failed(1, "no identity");
    fs::copy(&theirs, &identity).expect("copies");
    for args in [&import[..], &["show", &cid], &["diff", &cid, &cid]] {
        let _ = sandbox.run(args).failed(1, "identity");
    }
    // Without `-i`, `verify` falls back to checking the encrypted blocks only. An identity given with `-i` must
    // match.
    let keyless = sandbox.ok(&["verify", "--keyless", &cid]);
    assert!(keyless.ends_with(", without a key"), "{keyless}");
    let fallback = sandbox.run(&["verify", &cid]).succeeded();
    assert_eq!(fallback.stdout.trim_end(), keyless);
    let warning = "Warning: no key in this home can decrypt the snapshot";
    assert!(fallback.stderr.starts_with(warning), "{fallback:?}");
    let named = ["verify", &cid, "-i", theirs.to_str().expect("UTF-8")];
    let _ = sandbox.run(&named).failed(1, "`--keyless`");
    fs::write(&identity, &kept).expect("writes");
    set_mode(&identity, 0o644);
    let _ = sandbox.run(&import).failed(1, "other users can access");
    set_mode(&identity, 0o600);
    set_mode(&sandbox.home(), 0o755);
    let _ = sandbox.run(&import).failed(1, "other users can access");
    set_mode(&sandbox.home(), 0o700);
    assert!(!sandbox.path("t").exists());
    sandbox.ok(&import);
}

#[test]
fn reports_unusable_homes() {
    let (sandbox, cid) = exported();
    let none = Sandbox::empty();
    fs::write(none.path("file"), "text").expect("writes");
    for args in [&["list"][..], &["export", "file"], &["verify", &cid]] {
        let _ = none.run(args).failed(1, "is not the home of a node");
    }
    let version = sandbox.home().join("version");
    let was = fs::read(&version).expect("reads");
    fs::write(&version, "souverain home 2\n").expect("writes");
    let _ = sandbox.run(&["list"]).failed(1, "unknown version");
    fs::write(&version, was).expect("writes");
    let store = Store::open(&sandbox.home(), "a test").expect("opens");
    assert_eq!(
        sandbox.snapshot_cids(),
        [cid.as_str()],
        "others read meanwhile"
    );
    let ran = sandbox.run(&["export", "data"]).succeeded();
    ran.assert_stderr_has("(a test)");
    drop(store);
    sandbox.ok(&["export", "data"]);
    let pack = packs::blocks(&sandbox.home())[0].pack.clone();
    let file = fs::File::options().write(true).open(&pack).expect("opens");
    file.set_len(4000).expect("cuts");
    for args in [
        &["list"][..],
        &["import", &cid, "--into", "t"],
        &["export", "data"],
    ] {
        let _ = sandbox.run(args).failed(1, "damaged");
    }
    assert!(!sandbox.path("t").exists());
}

#[test]
fn recovers_undamaged_blocks_from_packs() {
    fn cut(home: &Path) {
        let last = packs::blocks(home).pop().expect("blocks");
        let file = fs::File::options().write(true).open(&last.pack);
        file.and_then(|file| file.set_len(last.offset + 5))
            .expect("cuts");
    }
    fn overwrite(file: &Path) {
        let file = fs::File::options().write(true).open(file).expect("opens");
        file.write_all_at(&[0x5a; 16], 0).expect("writes");
    }
    /// Description, whether blocks are lost, and the function that causes the damage.
    type HomeDamage = (&'static str, bool, fn(&Path));
    let damages: [HomeDamage; 4] = [
        ("a pack is cut off", true, cut),
        ("the settings of the index are overwritten", false, |home| {
            overwrite(&home.join("index/conf"));
        }),
        ("the index is overwritten", false, |home| {
            overwrite(&home.join("index/db"));
        }),
        ("the index is gone", false, |home| {
            fs::remove_dir_all(home.join("index")).expect("removes");
        }),
    ];
    for (what, loses, damage) in damages {
        let (sandbox, first) = exported();
        sandbox.write("data/more", noise(7, 100_000));
        let second = sandbox.ok(&["export", "data"]);
        damage(&sandbox.home());
        for args in [&["list"][..], &["export", "data"], &["verify", &first]] {
            let ran = sandbox.run(args).failed(1, "damaged");
            assert!(ran.stderr.contains("car import"), "{what}: {ran:#?}");
            assert!(!ran.stderr.contains("sled"), "{what}: {ran:#?}");
        }
        let other = Sandbox::new();
        let packs = fs::read_dir(sandbox.home().join("packs")).expect("reads");
        let packs = packs.map(|entry| entry.expect("an entry").path());
        let mut args = vec!["car".into(), "import".into()];
        args.extend(packs.map(std::path::PathBuf::into_os_string));
        let ran = other.run(&args);
        let (code, listed) = match loses {
            true => (3, vec![first.clone()]),
            false => (0, vec![first.clone(), second]),
        };
        assert_eq!(ran.code, Some(code), "{what}: {ran:#?}");
        assert_eq!(ran.stdout.lines().collect::<Vec<_>>(), listed, "{what}");
        assert_eq!(other.snapshot_cids(), listed, "{what}");
        fs::remove_file(sandbox.path("data/more")).expect("removes");
        let identity = sandbox.home().join("identity.txt");
        let identity = identity.to_str().expect("plain");
        other.ok(&["import", &first, "-i", identity, "--into", "back"]);
        assert_eq!(tree(&other.path("back")), tree(&sandbox.path("data")));
    }
}

#[test]
fn finds_damage_in_every_block() {
    let (sandbox, cid) = exported_files(part::size(2, 4));
    let (car, whole) = (sandbox.path("s.car"), sandbox.path("whole.car"));
    sandbox.ok(&["car", "export", &cid, "whole.car"]);
    let data = tree(&sandbox.path("data"));
    let check = |what: &str| -> bool {
        let car = car.to_str().expect("plain");
        let other = Sandbox::new();
        let _ = other.run(&["car", "import", car]).failed(3, "");
        assert!(other.snapshot_cids().is_empty(), "{what}");
        for args in [&["verify", car][..], &["verify", "--keyless", car]] {
            let ran = sandbox.run(args).failed(3, "");
            let wrong =
                what.starts_with("cut") || ran.stderr.contains("is damaged: 1 problem found");
            assert!(wrong, "{what}: {ran:#?}");
        }
        let ran = sandbox.run(&["import", car, "--into", "t"]);
        if ran.code == Some(0) {
            // An import does not need the directories below `s/`: they are only for downloads.
            assert_eq!(tree(&sandbox.path("t")), data, "{what}");
            fs::remove_dir_all(sandbox.path("t")).expect("removes");
            return true;
        }
        let _ = ran.failed(3, "");
        assert!(!sandbox.path("t").exists(), "{what}");
        false
    };
    let mut needless = 0;
    for place in packs::blocks_in_car(&whole) {
        fs::copy(&whole, &car).expect("copies");
        let flipped = BlockLocation {
            pack: car.clone(),
            ..place
        };
        flipped.flip_bit();
        let what = format!("{} ({} bytes)", flipped.cid, flipped.len);
        // Only `verify` reads the recovery files, which are the same in every snapshot.
        if flipped.cid.codec() == CODEC_DAG_PB || flipped.len > 30_000 {
            needless += usize::from(check(&what));
        } else {
            let _ = sandbox
                .run(&["verify", "s.car"])
                .failed(3, "is damaged: 1 problem found");
        }
    }
    let len = fs::metadata(&whole).expect("metadata").len();
    for cut in [1, len / 3, len - 100] {
        fs::copy(&whole, &car).expect("copies");
        fs::File::options()
            .write(true)
            .open(&car)
            .expect("opens")
            .set_len(len - cut)
            .expect("cuts");
        check(&format!("cut off {cut} bytes before the end"));
    }
    assert!((1..20).contains(&needless), "{needless}");
    let mut garbage = sandbox.command(&["car", "import", "-"]);
    garbage
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = garbage.spawn().expect("starts");
    let mut stdin = child.stdin.take().expect("is captured");
    // The program may exit before it has read everything.
    let _ = stdin.write_all(&noise(7, 100_000));
    drop(stdin);
    let _ = CommandOutput::of(child.wait_with_output().expect("ends")).failed(3, "CAR");
}

#[test]
fn finds_damage_in_every_file_of_the_home() {
    let (sandbox, cid) = exported_files(part::size(2, 4));
    sandbox.ok(&["car", "export", &cid, "s.car"]);
    let in_snapshot = packs::blocks_in_car(&sandbox.path("s.car"));
    let in_snapshot: Vec<_> = in_snapshot.iter().map(|place| place.cid).collect();
    let places = packs::blocks(&sandbox.home());
    for place in &places {
        place.flip_bit();
        let what = format!("{} ({} bytes)", place.cid, place.len);
        let ran = sandbox.run(&["verify", "--keyless", &cid]);
        if !in_snapshot.contains(&place.cid) {
            // These are the fingerprints of segments. An export that cannot read them only encrypts more.
            ran.succeeded();
            let mut changed = noise(0, 600 << 10);
            changed[usize::try_from(place.offset).expect("small") % (600 << 10)] ^= 1;
            sandbox.write("data/0", changed);
            let other = sandbox.ok(&["export", "data"]);
            sandbox.ok(&["verify", &other]);
            place.flip_bit();
            continue;
        }
        assert_eq!(ran.code, Some(3), "{what}: {ran:#?}");
        assert!(
            ran.stdout.contains(&place.cid.to_string()),
            "{what}: {ran:#?}"
        );
        for args in [&["car", "export", &cid, "t"][..], &["get", &cid, "t"]] {
            let _ = sandbox.run(args).failed(3, "");
            assert!(!sandbox.path("t").exists(), "{what}");
        }
        place.flip_bit();
    }
    sandbox.run(&["verify", &cid]).succeeded();
}

#[test]
fn interrupted_commands_leave_nothing_incomplete() {
    let (sandbox, cid) = exported();
    fs::create_dir(sandbox.path("large")).expect("creates");
    for n in 0..60 {
        let bytes = noise(100 + n, 1 << 20);
        sandbox.write(&format!("large/{n}"), bytes);
    }
    let interrupt = |child: &std::process::Child| {
        let pid = Pid::from_child(child);
        kill_process(pid, Signal::INT).expect("signals");
    };
    let wait = |child: &mut std::process::Child, condition: &dyn Fn() -> bool| {
        while !condition() {
            let ended = child.try_wait().expect("waits");
            assert!(ended.is_none(), "it ended too early: {ended:?}");
            std::thread::sleep(Duration::from_micros(300));
        }
    };
    let export = ["export", "large", "--commit-every", "1", "--json"];
    let size = packs::size(&sandbox.home());
    let mut child = sandbox.spawn(&export);
    wait(&mut child, &|| {
        packs::size(&sandbox.home()) > size + (6 << 20)
    });
    interrupt(&child);
    let ran = CommandOutput::of(child.wait_with_output().expect("ends"));
    assert_eq!(ran.code, Some(1), "{ran:#?}");
    assert!(ran.stdout.contains("\"error\":\"interrupted\""), "{ran:#?}");
    assert_eq!(sandbox.snapshot_cids(), [cid.as_str()]);
    let again = sandbox.run(&export).succeeded().objects();
    assert!(again[0]["segments_reused"].as_u64() > Some(2), "{again:?}");
    let large = again[0]["cid"].as_str().expect("a CID");
    let before = tree(&sandbox.path("data"));
    for into in ["new", "data"] {
        let count = || fs::read_dir(sandbox.path("")).expect("reads").count();
        let entries = count();
        let mut child = sandbox.spawn(&["import", large, "--replace", "--yes", "--into", into]);
        wait(&mut child, &|| count() > entries);
        interrupt(&child);
        let _ = CommandOutput::of(child.wait_with_output().expect("ends")).failed(1, "interrupted");
        assert_eq!(count(), entries, "something is left beside {into}");
        assert!(!sandbox.path("new").exists());
        assert_eq!(tree(&sandbox.path("data")), before);
    }
}

#[test]
fn broken_pipe_prints_no_error_and_loses_no_data() {
    let (sandbox, cid) = exported();
    for args in [
        &["car", "export", &cid, "-"][..],
        &["list"],
        &["export", "data"],
    ] {
        let mut child = sandbox.spawn(args);
        drop(child.stdout.take());
        let ran = CommandOutput::of(child.wait_with_output().expect("ends"));
        assert_eq!(ran.code, Some(1), "{args:?} {ran:#?}");
        assert!(!ran.stderr.contains("Error"), "{args:?} {ran:#?}");
    }
    for cid in sandbox.snapshot_cids() {
        sandbox.run(&["verify", &cid]).succeeded();
    }
}

/// Both images have the same path, sizes and times: only the content differs.
#[test]
fn reads_another_file_system_image_at_the_same_path() {
    const MOUNTED: &str = r#"mount -o loop,ro "$1" mounted || exit 77; shift; exec "$@""#;
    let sandbox = Sandbox::new();
    fs::create_dir(sandbox.path("mounted")).expect("a directory");
    for content in ["first", "other"] {
        fs::create_dir(sandbox.path(content)).expect("a directory");
        fs::write(sandbox.path(content).join("file"), content).expect("a file");
        let image = format!("{content}.image");
        let made = child::command("mksquashfs")
            .args([
                content,
                &image,
                "-quiet",
                "-all-time",
                "1",
                "-mkfs-time",
                "1",
            ])
            .current_dir(sandbox.path(""))
            .output();
        assert!(made.expect("mksquashfs starts").status.success());
        let export = sandbox.command(&["export", "mounted"]);
        let mut mount = child::command("unshare");
        mount
            .args(["-m", "sh", "-c", MOUNTED, "sh", &image])
            .arg(export.get_program())
            .args(export.get_args())
            .env("SOUVERAIN_HOME", sandbox.home())
            .current_dir(sandbox.path(""));
        let ran = CommandOutput::of(mount.output().expect("unshare starts"));
        if matches!(ran.code, Some(1 | 77)) && !ran.stderr.contains("Error: ") {
            note("NOT TESTED: this user may not mount an image");
            return;
        }
        let ran = ran.succeeded();
        let restored = format!("{content}-restored");
        sandbox.ok(&["import", ran.stdout.trim_end(), "--into", &restored]);
        let restored = fs::read(sandbox.path(&restored).join("file")).expect("a restored file");
        assert_eq!(restored, content.as_bytes());
    }
}
