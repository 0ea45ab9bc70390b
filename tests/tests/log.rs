//! The log under kills, concurrent commands and a full disk: acknowledged entries are never lost, and no sequence
//! number is used twice. `SOUVERAIN_KILLS` sets the number of killed operations.

use std::{
    collections::BTreeMap,
    fs,
    process::Stdio,
    time::{Duration, Instant},
};

use souverain_tests::{
    disk::SmallDisk,
    part,
    program::{CommandOutput, Random, Sandbox, note},
};

/// Maximum time before an operation is killed, unless the machine is busy.
const LONGEST: Duration = Duration::from_millis(80);
/// Number of kills at the full size.
const KILLS: u64 = 100;

fn kills() -> u64 {
    std::env::var("SOUVERAIN_KILLS").map_or(part::size(20, KILLS), |text| {
        text.parse().expect("a number")
    })
}

/// Verifies the log, and returns the CIDs of all entries, by sequence number.
fn entries(sandbox: &Sandbox) -> BTreeMap<u64, String> {
    sandbox.ok(&["log", "verify"]);
    let shown = sandbox.objects(&["--json", "log", "show"]);
    let each = shown.iter().map(|entry| {
        let seq = entry["seq"].as_u64().expect("a number");
        (seq, entry["cid"].as_str().expect("a CID").to_owned())
    });
    each.collect()
}

fn group(name: &str) -> [String; 4] {
    let peer = "12D3KooWPjceQrSwdWXPyLLeABRXmuqt69Rg3sBYbU1Nft9HyQ6X";
    ["group", name, "--add", peer].map(str::to_owned)
}

#[test]
fn killed_operation_never_reuses_a_sequence_number() {
    let mut random = Random::printed("log kills");
    let sandbox = Sandbox::new();
    let mut known = entries(&sandbox);
    let (mut acknowledged, mut longest) = (0, LONGEST);
    for round in 0..kills().max(KILLS) {
        // A few kills can all come too early.
        if round >= kills() && known.len() > 1 {
            break;
        }
        let args = group(&format!("g{}", round % 16));
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        let mut command = sandbox.command(&args);
        command.stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.spawn().expect("starts");
        // The range includes moments before the operation starts and after it ends.
        std::thread::sleep(longest.mul_f64(random.below(1000) as f64 / 1000.0));
        let _ = child.kill();
        let output = child.wait_with_output().expect("ends");
        // Entries never change once they were readable.
        let began = Instant::now();
        let now = entries(&sandbox);
        longest = began.elapsed().max(LONGEST);
        for (seq, cid) in &known {
            assert_eq!(
                now.get(seq),
                Some(cid),
                "entry {seq} is another, round {round}"
            );
        }
        acknowledged += u64::from(!output.stdout.is_empty());
        assert!(now.len() as u64 > acknowledged, "round {round}");
        known = now;
    }
    note(format!("{acknowledged} were done, {} entries", known.len()));
    assert!(known.len() > 1, "all were killed before they began");
    sandbox.ok(&["group", "last", "--add", group("x")[3].as_str()]);
    assert!(entries(&sandbox).len() > known.len());
}

#[test]
fn concurrent_commands_record_one_entry_each() {
    let sandbox = Sandbox::new();
    let before = entries(&sandbox).len();
    // Use exports that fail, because they do not wait for the store.
    let children: Vec<_> = (0..24)
        .map(|n| {
            let missing = format!("missing-{n}");
            let mut command = sandbox.command(&["export", &missing]);
            command.stdout(Stdio::null()).stderr(Stdio::null());
            command.spawn().expect("starts")
        })
        .collect();
    for mut child in children {
        assert_eq!(child.wait().expect("ends").code(), Some(1));
    }
    assert_eq!(entries(&sandbox).len(), before + 24);
}

#[test]
fn full_disk_acknowledges_nothing_and_keeps_the_log_valid() {
    let sandbox = Sandbox::empty();
    fs::create_dir(sandbox.home()).expect("creates");
    let Some(disk) = SmallDisk::mount(&sandbox.home(), 56) else {
        return;
    };
    let run =
        |args: &[&str]| CommandOutput::of(disk.on(&sandbox.command(args)).output().expect("runs"));
    run(&["init"]).succeeded();
    let entries = || {
        run(&["log", "verify"]).succeeded();
        let shown = run(&["--json", "log", "show"]).succeeded().objects();
        shown.len()
    };
    let begun = entries();
    let filler = disk.fill();
    let auditor = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
    let ran = run(&["log", "auditor", "add", auditor]);
    assert_eq!(ran.code, Some(1), "{ran:#?}");
    // The log may contain an entry for the failure, if there was space for it.
    let full = entries();
    assert!((begun..=begun + 1).contains(&full), "{full}");
    assert_eq!(run(&["log", "auditor", "list"]).succeeded().stdout, "");
    fs::remove_file(filler).expect("removes");
    run(&["log", "auditor", "add", auditor]).succeeded();
    // The previous entry may appear only now, if there was no space for its checkpoint.
    assert!((full + 1..=full + 2).contains(&entries()), "{full}");
}
