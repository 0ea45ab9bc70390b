//! After archiving log entries, the home, its agent and its peers still answer all queries as before.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::Path,
    time::{Duration, Instant},
};

use protocol::log::entry::Action;
use snapshot::home::Home;
use souverain_tests::{kubo::Kubo, program::Sandbox, running::RunningAgent, web::curl};
use tlog::{Event, OwnLog, now_ms};

/// Four full bundles, and a partial one.
const SIZE: u64 = 4 * 256 + 50;
/// Maximum time that a test waits for anything.
const TIMEOUT: Duration = Duration::from_secs(60);
const SESSION: [u8; 16] = *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f";

/// Creates a home whose log has [`SIZE`] recent entries with details.
fn logged() -> Sandbox {
    let sandbox = Sandbox::new();
    grow(&sandbox, SIZE, true);
    sandbox
}

/// Extends the log of a home to `size` entries.
fn grow(sandbox: &Sandbox, size: u64, with_details: bool) {
    let home = Home::open(&sandbox.home()).expect("a home");
    let log = OwnLog::new(&home, SESSION);
    let event = |n: u64| Event {
        details: match with_details {
            true => vec![("source", format!("folder {n}"))],
            false => Vec::new(),
        },
        ..Event::success(Action::EXPORT)
    };
    let begun = log.record(now_ms(), &[event(0)]).expect("records").size;
    let events: Vec<_> = (begun..size).map(event).collect();
    assert_eq!(log.record(now_ms(), &events).expect("records").size, size);
}

fn files_below(dir: &Path) -> usize {
    let each = fs::read_dir(dir).into_iter().flatten();
    let each = each.map(|file| file.expect("reads").path());
    each.map(|path| if path.is_dir() { files_below(&path) } else { 1 })
        .sum()
}

fn shown(sandbox: &Sandbox) -> Vec<serde_json::Value> {
    let to = (SIZE - 1).to_string();
    let args = ["--json", "log", "show", "--details", "--to", &to];
    sandbox.run(&args).succeeded().objects()
}

#[test]
fn archived_entries_can_still_be_shown_proven_and_bundled() {
    let sandbox = logged();
    let before = shown(&sandbox);
    assert_eq!(before.len() as u64, SIZE);
    assert_eq!(before[700]["details"]["source"], "folder 700");
    let plan = |age: &str| {
        let args = ["--json", "log", "archive", "--older-than", age, "--dry-run"];
        sandbox.run(&args).succeeded().objects()[0]["entries"].clone()
    };
    assert_eq!((plan("90d"), plan("0s")), (0.into(), 1024.into()));
    assert_eq!(sandbox.ok(&["log", "archive"]), "");
    let entries = sandbox.home().join("log/own/entries");
    let details = sandbox.home().join("log/details");
    let blocks = fs::metadata(&entries).expect("reads").blocks();
    let there = files_below(&details);
    let args = ["--json", "log", "archive", "--older-than", "0s"];
    let archives = sandbox.run(&args).succeeded().objects();
    let [archive] = &archives[..] else {
        panic!("{archives:?}");
    };
    assert_eq!(
        (&archive["from"], &archive["to"]),
        (&0.into(), &1023.into())
    );
    // The first bundle is not removed, because it contains the keys.
    assert!(fs::metadata(&entries).expect("reads").blocks() <= blocks / 2);
    assert_eq!(there - files_below(&details), 1023);
    assert_eq!(shown(&sandbox), before);
    let root = archive["cid"].as_str().expect("a CID");
    let listed_entries = sandbox.ok(&["log", "show", "--action", "archive"]);
    assert!(listed_entries.contains(root), "{listed_entries}");
    assert_eq!(plan("0s"), 0);

    let vkey = sandbox.ok(&["log", "vkey"]);
    let verified = sandbox.ok(&["log", "verify"]);
    assert!(
        verified.contains(&format!("{} entries are valid", SIZE + 1)),
        "{verified}"
    );
    sandbox.ok(&["log", "prove", "700", "-o", "proof.txt"]);
    sandbox.ok(&[
        "log",
        "bundle",
        "audit.car",
        "--from",
        "300",
        "--to",
        "1060",
        "--details",
    ]);
    for file in ["proof.txt", "audit.car"] {
        sandbox.ok(&["--home", "nowhere", "log", "verify", file, "--vkey", &vkey]);
    }
    let disclosed = [
        "log",
        "bundle",
        "told.car",
        "--from",
        "700",
        "--to",
        "700",
        "--disclose",
        "source",
    ];
    sandbox.ok(&disclosed);
    let listed_entries = sandbox.ok(&["log", "verify", "told.car", "--vkey", &vkey]);
    assert!(listed_entries.contains("folder 700"), "{listed_entries}");
    // The archive does not contain the keys that decrypt the details.
    let path = archive["path"].as_str().expect("a path");
    let car = fs::read(path).expect("reads");
    assert!(!String::from_utf8_lossy(&car).contains("folder 7"));
}

#[test]
fn verifies_archives_and_published_logs() {
    let sandbox = logged();
    let published = sandbox.ok(&["log", "publish"]);
    let verified = sandbox.ok(&["verify", &published]);
    assert!(verified.ends_with("entries are valid"), "{verified}");
    sandbox.ok(&["log", "archive", "--older-than", "0s"]);
    let archive = sandbox.home().join("log/own/archive/0-1023.car");
    let good = fs::read(archive).expect("reads");
    sandbox.write("archive.car", &good);
    let vouched = sandbox.ok(&["verify", "archive.car"]);
    assert!(vouched.starts_with("archived entries 0 to 1023 of souverain/"));
    assert!(vouched.ends_with(" match the log"), "{vouched}");
    let nowhere = ["--home", "nowhere", "verify", "archive.car"];
    let consistent = sandbox.ok(&nowhere);
    assert!(
        consistent.ends_with("consistent; key not checked"),
        "{consistent}"
    );
    // Damage the bundles, the details, and the directories.
    for at in [good.len() / 9, good.len() / 2, good.len() - 300] {
        let mut bad = good.clone();
        bad[at] ^= 1;
        sandbox.write("archive.car", bad);
        sandbox.run(&["verify", "archive.car"]).failed(3, "");
        sandbox.run(&nowhere).failed(3, "");
    }
}

#[test]
fn error_names_the_missing_archive() {
    let sandbox = logged();
    sandbox.ok(&["log", "archive", "--older-than", "0s"]);
    let (here, away) = (
        sandbox.home().join("log/own/archive/0-1023.car"),
        sandbox.path("away.car"),
    );
    fs::rename(&here, &away).expect("renames");
    for args in [
        &["log", "show", "--from", "700", "--to", "700"][..],
        &["log", "verify"],
        &["log", "prove", "700"],
        &["log", "bundle", "audit.car"],
    ] {
        let failed = sandbox.run(args).failed(1, "0-1023.car, which is missing");
        failed.assert_stderr_has("put the archive back");
        let hint = "`souverain log show --from 1024`";
        assert!(failed.stderr.contains(hint), "{failed:?}");
    }
    sandbox.ok(&["log", "show", "--from", "1024"]);
    // Without the archive, the home can still append and prove new entries.
    fs::create_dir(sandbox.path("data")).expect("creates");
    let root = sandbox.ok(&["export", "data"]);
    sandbox.ok(&["log", "prove", &root, "-o", "proof.txt"]);
    sandbox.ok(&["log", "verify", "proof.txt"]);
    sandbox.ok(&["log", "archive", "--older-than", "0s"]);
    fs::rename(&away, &here).expect("renames");
    sandbox.ok(&["log", "verify"]);
    let mut bad = fs::read(&here).expect("reads");
    // A position in the second bundle.
    bad[150_000] ^= 1;
    fs::write(&here, bad).expect("writes");
    sandbox
        .run(&["log", "verify"])
        .failed(3, "0-1023.car is damaged");
}

#[test]
fn agent_serves_archives_that_kubo_reads_as_folders() {
    let (sandbox, reader) = (logged(), Sandbox::new());
    let vkey = sandbox.ok(&["log", "vkey"]);
    let agent = RunningAgent::start(&sandbox, &["--http", "127.0.0.1:0"]);
    let url = agent.url("/log");
    let before = curl(&format!("{url}/tile/entries/002"), &[]).body;
    // Archive while the agent is running.
    let args = ["--json", "log", "archive", "--older-than", "0s"];
    let archive = sandbox.run(&args).succeeded().objects().remove(0);
    assert_eq!(curl(&format!("{url}/tile/entries/002"), &[]).body, before);
    let verified = reader.ok(&["log", "verify", &url, "--vkey", &vkey]);
    assert!(verified.contains("entries are valid"), "{verified}");

    let other = RunningAgent::start(&reader, &[]);
    for (home, peer) in [(&sandbox, &reader), (&reader, &sandbox)] {
        home.ok(&["peer", "add", &peer.ok(&["peer", "invite"])]);
    }
    let origin = vkey.split('+').next().expect("a name");
    let began = Instant::now();
    while reader
        .run(&["log", "prove", "700", "--origin", origin])
        .code
        != Some(0)
    {
        assert!(began.elapsed() < TIMEOUT, "the log does not arrive");
    }
    // Copies of other nodes' logs can be archived too. They have no details.
    let args = ["log", "archive", "--older-than", "0s", "--origin", origin];
    assert!(reader.ok(&args).contains("0-1023.car"));
    let verified = reader.ok(&["log", "verify", origin, "--vkey", &vkey]);
    assert!(verified.contains("entries are valid"), "{verified}");
    other.stop();
    agent.stop();

    let kubo = Kubo::start();
    let (path, root) = (archive["path"].as_str(), archive["cid"].as_str());
    let (path, root) = (path.expect("a path"), root.expect("a CID"));
    kubo.ok(&["dag", "import", "--offline", path]);
    let folder = sandbox.path("folder");
    kubo.ok(&[
        "--offline",
        "get",
        "-o",
        folder.to_str().expect("UTF-8"),
        root,
    ]);
    let bundle = fs::read(folder.join("tile/entries/002")).expect("reads");
    assert_eq!(bundle, before);
    assert_eq!(files_below(&folder.join("details")), 1023);
}

#[test]
fn agent_archives_old_entries_automatically() {
    let sandbox = Sandbox::new();
    grow(&sandbox, 17 * 256 + 9, false);
    let agent = RunningAgent::start(&sandbox, &["--archive-log", "0s"]);
    let began = Instant::now();
    let listed_entries = loop {
        let listed_entries = sandbox.ok(&["log", "show", "--action", "archive"]);
        if !listed_entries.is_empty() {
            break listed_entries;
        }
        assert!(began.elapsed() < TIMEOUT, "nothing is archived");
    };
    agent.stop();
    assert_eq!(listed_entries.lines().count(), 1);
    let index = fs::read_to_string(sandbox.home().join("log/own/archive/index"));
    let index = index.expect("reads");
    let root = listed_entries.split("  ").last().expect("a CID");
    assert_eq!(index, format!("0 4351 {root}\n"));
    sandbox.ok(&["log", "verify"]);
}

#[test]
fn hosted_home_keeps_its_details_in_one_file_until_they_are_archived() {
    let sandbox = Sandbox::new();
    sandbox.ok(&["log", "vkey"]);
    sandbox.write("home/delivery/account.json", r#"{"v": 1}"#);
    grow(&sandbox, 260, true);
    let details = sandbox.home().join("log/details");
    let show = || sandbox.ok(&["log", "show", "--details", "--from", "254", "--to", "259"]);
    let before = show();
    assert!(
        before.contains("folder 255") && before.contains("folder 259"),
        "{before}"
    );
    assert_eq!(files_below(&details), 1);
    sandbox.ok(&["log", "archive", "--older-than", "0s"]);
    assert_eq!(show(), before);
    assert_eq!(
        sandbox
            .read("home/log/details/0.txt")
            .trim()
            .lines()
            .count(),
        4
    );
}
