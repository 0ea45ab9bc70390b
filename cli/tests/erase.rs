//! `souverain forget --erase`.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    time::Instant,
};

use serde_json::json;
use souverain_tests::{child, part, program::of_type};

use crate::souverain::{Sandbox, damage_block_of, noise};

const CANARY: &str = "canary-4711";
const ERASABLE: [&str; 3] = ["export", "--mode", "erasable"];

/// Returns a home with three snapshots that share keys and segments. Only the first uses the row with the canary.
fn three_snapshots(options: &[&str]) -> (Sandbox, Vec<String>) {
    let sandbox = Sandbox::new();
    sandbox.ok(&["init", "--home", "friend"]);
    sandbox.write("words", "correct horse battery staple");
    sandbox.write("files/noise", noise(2 << 20));
    let database = rusqlite::Connection::open(sandbox.path("shop.db")).expect("opens");
    let fill = format!(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, name);
         WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000)
         INSERT INTO t SELECT i, iif(i = 2500, '{CANARY}', hex(i * 7919)) FROM n"
    );
    let changes = [
        &fill,
        "DELETE FROM t WHERE id = 2500",
        "UPDATE t SET name = 'x' WHERE id % 900 = 0",
    ];
    let roots = changes.map(|sql| {
        database.execute_batch(sql).expect("runs");
        sandbox.ok(&[&ERASABLE[..], &["files", "sqlite:shop.db"], options].concat())
    });
    (sandbox, roots.into())
}

fn listed(sandbox: &Sandbox) -> Vec<String> {
    let objects = sandbox.objects(&["list", "--json"]);
    objects
        .iter()
        .filter_map(|one| Some(one["cid"].as_str()?.to_owned()))
        .collect()
}

/// Writes the folder of a snapshot, and adds its class identities to the file `keys`. Returns its encrypted files.
fn get(sandbox: &Sandbox, root: &str, keys: &str) -> Vec<PathBuf> {
    let script = format!(
        "{:?} get -q {root} {root} --capsule {root}.age >/dev/null; age -d -i home/identity.txt {root}.age >>{keys}
         find \"$PWD/{root}\" -type f -name 'bafk*' -o -name manifest.age",
        env!("CARGO_BIN_EXE_souverain")
    );
    let mut shell = child::command("sh");
    shell.args(["-ec", &script]).current_dir(sandbox.path(""));
    let output = shell
        .env("SOUVERAIN_HOME", sandbox.home())
        .output()
        .expect("runs");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout)
        .lines()
        .map(PathBuf::from)
        .collect()
}

/// Decrypts a file with stock tools. Returns `None` if no key opens it.
fn decrypt(keys: &Path, file: &Path) -> Option<String> {
    let script = "age -d -i \"$0\" -o \"$0.out\" \"$1\" && zstd -dc \"$0.out\"";
    let output = child::command("sh")
        .args(["-c", script])
        .args([keys, file])
        .output()
        .expect("runs");
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

#[test]
fn no_remaining_key_opens_any_copy_under_an_old_cid() {
    let (sandbox, old) = three_snapshots(&["--to", "friend/recipients.txt"]);
    let other = sandbox.ok(&[&ERASABLE[..], &["words"]].concat());
    let rows = |root: &str| sandbox.ok(&["dump", root, "t", "-i", "friend/identity.txt"]);
    let before = [rows(&old[1]), rows(&old[2])];
    let old_files: Vec<_> = old
        .iter()
        .map(|root| get(&sandbox, root, "old-keys"))
        .collect();
    let has_canary = |keys: &str, file: &PathBuf| {
        decrypt(&sandbox.path(keys), file)
            .expect("opens")
            .contains(CANARY)
    };
    assert!(
        old_files[2].iter().any(|file| has_canary("old-keys", file)),
        "a shared segment has the deleted row"
    );
    for root in &old {
        sandbox.ok(&["car", "export", root, &format!("{root}.car")]);
        sandbox.ok(&["--home", "friend", "car", "import", &format!("{root}.car")]);
    }
    sandbox.ok(&["share", &old[2], "--with", "public"]);
    let copy = format!("{}.car", old[0]);
    sandbox.ok(&["car", "import", &copy]);
    assert!(rows(&old[0]).contains(CANARY));

    let erase = ["forget", &old[0], "--erase", "--json"];
    let planned = sandbox
        .run(&[&erase[..], &["--dry-run"]].concat())
        .succeeded()
        .objects();
    assert_eq!(of_type(&planned, "would_rewrite").len(), 2);
    let copies: Vec<_> = of_type(&planned, "copy")
        .iter()
        .map(|one| json!([one["cid"], one["how"], one["holder"]]))
        .collect();
    assert_eq!(copies.len(), 7, "{copies:?}");
    assert!(copies.contains(&json!([
        old[0],
        "written",
        sandbox.path(&format!("{}.car", old[0]))
    ])));
    assert!(copies.contains(&json!([old[2], "shared", "public"])));
    sandbox.run(&erase[..3]).exited(1, "--yes");
    assert_eq!(
        listed(&sandbox),
        [&old[..], std::slice::from_ref(&other)].concat()
    );

    let done = sandbox
        .run(&[&erase[..], &["--yes"]].concat())
        .succeeded()
        .objects();
    assert_eq!(
        of_type(&done, "keys_destroyed")[0]["cids"]
            .as_array()
            .map(Vec::len),
        Some(3)
    );
    let new = listed(&sandbox);
    assert!(new.len() == 3 && new[2] == other && new.iter().all(|root| !old.contains(root)));
    assert_eq!([rows(&new[0]), rows(&new[1])], before);
    assert!(sandbox.ok(&["share", &new[1]]).contains("public"));
    let home = snapshot::home::Home::open(&sandbox.home()).expect("opens");
    assert!(tlog::has_exported(&home, &new[1].parse().expect("a CID")).expect("reads"));

    let new_files: Vec<_> = new.iter().map(|root| get(&sandbox, root, "keys")).collect();
    assert!(
        new_files
            .iter()
            .flatten()
            .all(|file| !has_canary("keys", file))
    );
    let shared = |file: &&PathBuf| {
        new_files[0]
            .iter()
            .any(|other| other.file_name() == file.file_name())
    };
    assert!(
        new_files[1].iter().filter(shared).count() > 3,
        "the copies share their segments"
    );
    let keys = ["keys", "home/identity.txt", "friend/identity.txt"];
    let keys = keys.map(|file| sandbox.read(file));
    sandbox.write("keys", keys.concat());
    assert!(
        old_files
            .iter()
            .flatten()
            .all(|file| decrypt(&sandbox.path("keys"), file).is_none())
    );
    assert!(!sandbox.path("home/erasable/1.key").exists());
    sandbox.ok(&["car", "import", &copy]);
    for root in &old {
        for (home, copy) in [
            ("home", root),
            ("home", &format!("{root}.car")),
            ("friend", root),
        ] {
            sandbox
                .run(&["--home", home, "dump", copy, "t", "-i", "keys"])
                .exited(1, "erasable");
        }
    }

    sandbox.ok(&[
        &ERASABLE[..],
        &["files", "sqlite:shop.db", "--to", "friend/recipients.txt"],
    ]
    .concat());
    sandbox.ok(&["prune", "--max-unused", "0%"]);
    sandbox.ok(&["verify", "--all"]);
    sandbox.ok(&["drill", &new[1]]);
}

#[test]
fn erases_a_snapshot_that_was_forgotten_earlier_and_keeps_the_passphrase() {
    let key = ["--passphrase-file", "words"];
    let (sandbox, old) = three_snapshots(&[&["--passphrase"], &key[..]].concat());
    let forgotten = sandbox
        .run(&["forget", &old[0], &old[1], "--yes", "--prune"])
        .incomplete();
    forgotten.assert_stderr_has("--erase");
    let erase = ["forget", &old[0], "--erase", "--yes", "--prune"];
    let erased = sandbox.run(&[&erase[..], &key].concat()).succeeded();
    assert!(old.iter().all(|root| {
        erased
            .stderr
            .contains(&format!("destroyed the keys of {root}"))
    }));
    assert_eq!(
        sandbox.ok(&["recipients", "list", "latest"]),
        "a passphrase"
    );
}

#[test]
fn destroys_nothing_unless_everything_that_stays_is_copied() {
    let (sandbox, old) = three_snapshots(&[]);
    let portable = sandbox.ok(&["export", "words"]);
    sandbox
        .run(&["forget", &portable, "--all", "--erase", "--yes"])
        .exited(1, "it is portable");
    let (erase, before) = (["forget", &old[0], "--erase", "--yes"], listed(&sandbox));
    fs::rename(sandbox.path("home/identity.txt"), sandbox.path("key.txt")).expect("moves");
    sandbox.run(&erase).exited(1, "cannot encrypt");
    damage_block_of(&sandbox, &old[2], &[]);
    sandbox
        .run(&[&erase[..], &["-i", "key.txt"]].concat())
        .exited(3, "does not match");
    assert_eq!(listed(&sandbox), before);
    assert!(
        sandbox
            .ok(&["dump", &old[0], "t", "-i", "key.txt"])
            .contains(CANARY)
    );
}

#[test]
fn a_kill_at_any_moment_keeps_the_snapshots_that_stay() {
    let (sandbox, mut roots) = three_snapshots(&[]);
    let began = Instant::now();
    sandbox.ok(&["forget", &roots[0], "--erase", "--yes"]);
    let step = began.elapsed() / part::size(6_u32, 16);
    roots = listed(&sandbox);
    let rows = sandbox.ok(&["dump", "latest", "t"]);
    for round in 1.. {
        let mut command = sandbox.command(&["forget", &roots[0], "--erase", "--yes"]);
        let mut child = command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("starts");
        // The time only chooses the moment of the kill.
        std::thread::sleep(step * round);
        let status = child.kill().and_then(|()| child.wait()).expect("kills");
        let now = listed(&sandbox);
        assert!(
            now == roots || (now.len() == 1 && !roots.contains(&now[0])),
            "{now:?}"
        );
        assert_eq!(sandbox.ok(&["dump", "latest", "t"]), rows);
        if let Some(code) = status.code() {
            assert_eq!((code, now.len()), (0, 1));
            break;
        }
    }
    assert!(!sandbox.path("home/erasable/2.key").exists());
    sandbox.ok(&["verify", "--all"]);
}
