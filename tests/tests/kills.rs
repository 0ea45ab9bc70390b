//! Kills exports, imports and pulls at random moments. Acknowledged snapshots are kept, no incomplete one is listed,
//! and the next run resumes. `SOUVERAIN_KILLS` sets the number of killed exports.

use std::{
    collections::BTreeSet,
    fs,
    io::Read,
    path::{Path, PathBuf},
    process::{Child, Output},
    time::{Duration, Instant},
};

use protocol::block::{CODEC_DAG_PB, CODEC_RAW};
use rustix::process::{Pid, Signal, kill_process};
use souverain_tests::{
    packs, part,
    program::{CommandOutput, Random, Sandbox, noise, note, tree},
    running::RunningAgent,
};
use store::Store;

const EXPORT: [&str; 6] = [
    "export",
    "data",
    "--commit-every",
    "1",
    "--json",
    "--no-progress",
];
/// Number of files that change in each round. `CONSTANT` is the number of files that never change.
const CHANGING: u64 = 6;
const CONSTANT: u64 = 10;
/// Number of killed exports in a round before one may finish.
const KILLS_OF_ROUND: u64 = 5;
/// Number of killed exports at the full size.
const KILLS: u64 = 100;
/// Number of killed pulls.
const PULLS_KILLED: usize = 6;

fn kills(quick: u64) -> u64 {
    std::env::var("SOUVERAIN_KILLS").map_or(part::size(quick, KILLS), |text| {
        text.parse().expect("a number")
    })
}

/// Moment at which a process is killed.
#[derive(Clone, Copy, Debug)]
enum Moment {
    /// After this duration.
    After(Duration),
    /// Kills the program when the packs reach this size in bytes.
    Packs(u64),
    /// After the first byte of output.
    Answer,
}

/// Kills a process at the given moment, unless it ends earlier, and returns the output.
fn kill_at(mut child: Child, moment: Moment, home: &Path) -> Output {
    let begun = Instant::now();
    let mut answer = Vec::new();
    if matches!(moment, Moment::Answer) {
        let mut first = [0];
        let stdout = child.stdout.as_mut().expect("is captured");
        let read = stdout.read(&mut first).expect("reads");
        answer.extend_from_slice(&first[..read]);
    }
    let is_time = || match moment {
        Moment::After(delay) => begun.elapsed() >= delay,
        Moment::Packs(size) => packs::size(home) >= size,
        Moment::Answer => true,
    };
    while !is_time() && child.try_wait().expect("waits").is_none() {
        std::thread::sleep(Duration::from_micros(500));
    }
    // The process may have ended already.
    let _ = child.kill();
    let mut output = child.wait_with_output().expect("ends");
    answer.append(&mut output.stdout);
    output.stdout = answer;
    output
}

/// Returns the CID that the command printed, if any.
fn acknowledged(output: &Output) -> Option<String> {
    let line = output.stdout.split_inclusive(|b| *b == b'\n').next()?;
    let object: serde_json::Value = serde_json::from_slice(line).ok()?;
    Some(object["cid"].as_str()?.to_owned())
}

fn write_files(data: &Path, round: u64) {
    fs::create_dir_all(data.join("sub")).expect("creates");
    for n in 0..CHANGING {
        let bytes = noise(round * 100 + n, 700 << 10);
        fs::write(data.join(format!("changing-{n}")), bytes).expect("writes");
    }
    if round > 0 {
        return;
    }
    for n in 0..CONSTANT {
        let name = format!("sub/constant-{n}");
        fs::write(data.join(name), noise(1_000_000 + n, 800 << 10)).expect("writes");
    }
    for n in 0..200 {
        let text = format!("note {n}\n").repeat(40);
        fs::write(data.join(format!("sub/note-{n}.txt")), text).expect("writes");
    }
}

/// Checks that all acknowledged snapshots are listed, and that all listed ones are complete.
fn check(home: &Path, promised: &BTreeSet<String>) -> usize {
    let Ok(store) = Store::open(home, "a test") else {
        panic!("the store does not open");
    };
    let listed = packs::check_listed(&store);
    let listed: BTreeSet<String> = listed.iter().map(ToString::to_string).collect();
    let lost: Vec<&String> = promised.difference(&listed).collect();
    assert!(lost.is_empty(), "acknowledged and not listed: {lost:?}");
    listed.len() - promised.len()
}

#[test]
fn killed_exports_lose_no_data_and_encrypt_nothing_twice() {
    let mut random = Random::printed("kills");
    let sandbox = Sandbox::new();
    let (home, data) = (sandbox.home(), sandbox.path("data"));
    write_files(&data, 0);
    let begun = Instant::now();
    let first = sandbox.run(&EXPORT).succeeded().objects();
    let mut usual = begun.elapsed();
    let mut promised = BTreeSet::from([first[0]["cid"].as_str().expect("a CID").to_owned()]);
    let (mut killed, mut round, mut unacknowledged) = (0, 0, 0);
    let (mut went_on, mut newest) = (0, String::new());
    // A few kills can all come too early to leave anything.
    while killed < kills(5) || (went_on == 0 && killed < KILLS) {
        round += 1;
        write_files(&data, round);
        for _ in 0..KILLS_OF_ROUND {
            let changed = CHANGING * (700 << 10);
            let moment = match random.below(8) {
                0 => Moment::Answer,
                1..4 => Moment::Packs(packs::size(&home) + random.below(changed)),
                _ => Moment::After(usual.mul_f64(random.below(1000) as f64 / 900.0)),
            };
            let output = kill_at(sandbox.spawn(&EXPORT), moment, &home);
            if let Some(cid) = acknowledged(&output) {
                promised.insert(cid);
                round += 1;
                write_files(&data, round);
            }
            let ran = CommandOutput::of(output);
            if ran.signal.is_some() {
                killed += 1;
            } else {
                assert_eq!(ran.code, Some(0), "{moment:?}: {ran:#?}");
            }
            unacknowledged = unacknowledged.max(check(&home, &promised));
        }
        let begun = Instant::now();
        let last = sandbox.run(&EXPORT).succeeded().objects();
        usual = begun.elapsed().max(usual.mul_f64(0.5));
        let reused = last[0]["segments_reused"].as_u64().expect("a number");
        assert!(reused > 0, "{last:?}");
        went_on += u64::from(last[0]["bytes_written"].as_u64() < Some(2 << 20));
        last[0]["cid"]
            .as_str()
            .expect("a CID")
            .clone_into(&mut newest);
        promised.insert(newest.clone());
    }
    for cid in &promised {
        sandbox.run(&["verify", cid]).succeeded();
    }
    assert!(went_on > 0, "no killed export left anything durable");
    // If an export is killed between writing the manifest and listing the snapshot, the next one encrypts the
    // manifest again. So a few blocks may remain that belong to no snapshot.
    let unnamed = packs::count_unreferenced_blocks(&home);
    let raw = unnamed.get(&CODEC_RAW).copied().unwrap_or_default();
    let nodes = unnamed.get(&CODEC_DAG_PB).copied().unwrap_or_default();
    assert!(
        raw <= nodes,
        "{raw} sealed blocks that nothing names, {nodes} nodes"
    );
    note(format!(
        "{killed} exports killed; {} snapshots, {unacknowledged} more not acknowledged; \
         {went_on} rounds finished with what was durable; {raw} blocks unnamed",
        promised.len()
    ));
    sandbox.ok(&["import", &newest, "--into", "restored"]);
    assert_eq!(tree(&sandbox.path("restored")), tree(&data));
}

#[test]
#[ignore = "long: takes minutes"]
fn restarted_pull_over_quic_does_not_ban_honest_peer() {
    let mut random = Random::printed("pull kills");
    let provider = Sandbox::new();
    let roots = [1, 2].map(|seed| {
        let name = format!("tree-{seed}");
        fs::create_dir(provider.path(&name)).expect("creates");
        let file = provider.path(&name).join("noise");
        fs::write(file, noise(seed, part::size(16 << 20, 32 << 20))).expect("writes");
        let root = provider.ok(&["export", &name]);
        provider.ok(&["share", &root, "--with", "public"]);
        root
    });
    // Slow enough that the requests of killed pulls are still queued when the next pull starts.
    let server = RunningAgent::start(&provider, &["--limit-upload", "16MiB"]);
    let quic = server.addresses.iter().find(|a| a.contains("/quic-v1"));
    let quic = quic.expect("listens there").as_str();
    let sandbox = Sandbox::new();
    let home = sandbox.home();
    for n in 0..PULLS_KILLED {
        // Alternate between the snapshots, so that the queued requests are useless for the next pull.
        let args = ["pull", &roots[n % 2], "--peer", quic, "--json"];
        let enough = packs::size(&home) + (1 << 20) + random.below(part::size(1 << 19, 3 << 20));
        let ran = CommandOutput::of(kill_at(sandbox.spawn(&args), Moment::Packs(enough), &home));
        assert!(ran.signal.is_some(), "{n}: {ran:#?}");
    }
    for root in roots.iter().rev() {
        let ran = sandbox.run(&["pull", root, "--peer", quic, "--json"]);
        let ran = ran.succeeded();
        assert!(!ran.stderr.contains("kept out"), "{ran:#?}");
        sandbox.ok(&["verify", root, "--keyless"]);
    }
    let output_text = server.stop();
    assert!(!output_text.contains("kept out"), "{output_text}");
}

fn make_database(path: &Path, seed: u64) {
    let database = rusqlite::Connection::open(path).expect("opens");
    let sql = "BEGIN; CREATE TABLE t (a INTEGER PRIMARY KEY, b BLOB); CREATE TABLE u (c TEXT)";
    database.execute_batch(sql).expect("creates");
    for n in 0..600 {
        let row = (noise(seed + n, 8 << 10),);
        database
            .execute("INSERT INTO t (b) VALUES (?)", row)
            .expect("inserts");
    }
    database.execute_batch("COMMIT").expect("commits");
}

/// Returns all rows of a database.
fn rows(path: &Path) -> Vec<(i64, Vec<u8>)> {
    let database = rusqlite::Connection::open(path).expect("opens");
    let mut query = database
        .prepare("SELECT a, b FROM t ORDER BY a")
        .expect("prepares");
    let found = query.query_map([], |row| Ok((row.get(0)?, row.get(1)?)));
    found
        .expect("runs")
        .map(|row| row.expect("a row"))
        .collect()
}

#[test]
fn killed_import_leaves_the_target_unchanged_or_complete() {
    let mut random = Random::printed("import kills");
    let sandbox = Sandbox::new();
    let data = sandbox.path("data");
    write_files(&data, 0);
    make_database(&sandbox.path("new.sqlite"), 0);
    make_database(&sandbox.path("old.sqlite"), 10_000);
    let files = sandbox.ok(&["export", "data"]);
    let database = sandbox.ok(&["export", "sqlite:new.sqlite"]);
    let (old, new) = (
        rows(&sandbox.path("old.sqlite")),
        rows(&sandbox.path("new.sqlite")),
    );
    let (whole, mut usual) = (tree(&data), Duration::from_secs(1));
    let mut done = [0, 0];
    let rounds = kills(36) / 4;
    for n in 0..rounds.max(KILLS / 4) {
        // A few kills can all come too late.
        if n >= rounds && done[0] > 0 {
            break;
        }
        // Import into a new directory, over a directory, or over a database.
        let target = sandbox.path(&format!("target-{n}"));
        let into = target.to_str().expect("plain");
        let args: Vec<&str> = match n % 3 {
            0 => vec!["import", &files, "--into", into],
            1 => vec!["import", &files, "--replace", "--yes", "--into", into],
            _ => vec!["import", &database, "--replace", "--yes", "--into", into],
        };
        match n % 3 {
            0 => {}
            1 => {
                fs::create_dir(&target).expect("creates");
                fs::write(target.join("before"), "before").expect("writes");
            }
            _ => drop(fs::copy(sandbox.path("old.sqlite"), &target).expect("copies")),
        }
        if n < 3 {
            let (begun, _) = (Instant::now(), sandbox.ok(&args));
            usual = begun.elapsed();
            continue;
        }
        let moment = Moment::After(usual.mul_f64(random.below(1000) as f64 / 800.0));
        let ran = CommandOutput::of(kill_at(sandbox.spawn(&args), moment, &sandbox.home()));
        let complete = match n % 3 {
            0 => target.exists(),
            1 => !target.join("before").exists(),
            _ => rows(&target) != old,
        };
        assert!(complete || ran.code != Some(0), "{ran:#?}");
        done[usize::from(complete)] += 1;
        match (complete, n % 3) {
            (true, 0 | 1) => assert_eq!(tree(&target), whole, "{moment:?}"),
            (true, _) => assert_eq!(rows(&target), new, "{moment:?}"),
            (false, 1) => assert_eq!(tree(&target).len(), 1, "{moment:?}"),
            (false, _) => {}
        }
        if !complete {
            sandbox.ok(&args);
        }
    }
    note(format!(
        "imports killed: {} left the target, {} were complete",
        done[0], done[1]
    ));
    assert!(done[0] > 0, "no import was killed in time");
}

/// Returns the staging directories in a sandbox that already contain data.
fn staging(sandbox: &Sandbox) -> BTreeSet<PathBuf> {
    let entries = fs::read_dir(sandbox.path("")).expect("reads");
    let paths = entries.map(|entry| entry.expect("an entry").path());
    let is_filled = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name.starts_with(".souverain-")
            && fs::read_dir(path).is_ok_and(|entries| entries.count() >= 2)
    };
    paths.filter(is_filled).collect()
}

/// Starts a command, and suspends it as soon as it has staged data.
fn stopped(sandbox: &Sandbox, args: &[&str]) -> (Child, PathBuf) {
    let before = staging(sandbox);
    let mut child = sandbox.spawn(args);
    loop {
        let now = staging(sandbox);
        if let Some(new) = now.difference(&before).next() {
            kill_process(Pid::from_child(&child), Signal::STOP).expect("signals");
            return (child, new.clone());
        }
        assert!(
            child.try_wait().expect("waits").is_none(),
            "{args:?} ended too early"
        );
        std::thread::sleep(Duration::from_micros(200));
    }
}

#[test]
fn next_import_deletes_only_staging_of_killed_processes() {
    let sandbox = Sandbox::new();
    write_files(&sandbox.path("data"), 0);
    make_database(&sandbox.path("data.sqlite"), 0);
    let files = sandbox.ok(&["export", "data"]);
    let database = sandbox.ok(&["export", "sqlite:data.sqlite"]);
    // The user's own directory, which only looks like a staging directory.
    let foreign = sandbox.path(".souverain-import-mine");
    fs::create_dir_all(foreign.join("new")).expect("creates");
    fs::write(foreign.join("new/thesis"), "mine").expect("writes");
    // Import from a CAR without a home, because a suspended process would keep the home locked.
    sandbox.ok(&["car", "export", &files, "data.car"]);
    let alive = [
        "--home",
        "none",
        "import",
        "data.car",
        "-i",
        "home/identity.txt",
    ];
    let (mut alive, in_use) = stopped(&sandbox, &[&alive[..], &["--into", "alive"]].concat());
    let mut leftovers = Vec::new();
    for args in [
        &["import", &files, "--into", "killed"][..],
        &["import", &database, "--into", "killed.sqlite"],
        &["car", "export", &files, "killed.car"],
        &["get", &files, "killed"],
    ] {
        let (mut child, left) = stopped(&sandbox, args);
        child.kill().expect("kills");
        let _ = child.wait().expect("ends");
        assert!(left.exists());
        leftovers.push(left);
        sandbox.ok(&[
            "import",
            &files,
            "--into",
            &format!("next-{}", leftovers.len()),
        ]);
        assert_eq!(
            staging(&sandbox),
            BTreeSet::from([in_use.clone()]),
            "{args:?}"
        );
    }
    assert_eq!(
        fs::read(foreign.join("new/thesis")).expect("is there"),
        b"mine"
    );
    kill_process(Pid::from_child(&alive), Signal::CONT).expect("signals");
    assert!(alive.wait().expect("ends").success());
    assert_eq!(tree(&sandbox.path("alive")), tree(&sandbox.path("data")));
    assert_eq!(staging(&sandbox), BTreeSet::new());
}
