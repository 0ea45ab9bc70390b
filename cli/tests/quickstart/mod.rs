//! `quickstart`: prints the committed text, and leaves nothing behind.
//!
//! `BLESS=1 tests/run cli/tests:quickstart` updates that text.

use std::{fs, path::Path};

use souverain_tests::part;

use crate::{souverain::Sandbox, transcripts::without_keys};

/// Texts that come before a number or time that differs between runs.
///
/// Chunk boundaries depend on random keys, so encrypted data varies in size and number of blocks.
const BEFORE_VARYING: [&str; 8] = [
    "/tcp/",
    "/udp/",
    "http://127.0.0.1:",
    "blocks, ",
    "decrypted ",
    "read back at ",
    "at byte ",
    "tenant  souverain/CID  ",
];
/// Texts that come after a number that differs between runs.
const AFTER_VARYING: [&str; 2] = [" s)", " blocks,"];

/// End of the line of a peer that has connected before `peer add` prints it.
const CONNECTED: &str = "  connected";

/// Replaces what differs between runs: CIDs, keys, ports, times, and sizes of encrypted data.
fn without_varying(line: &str) -> String {
    let is_varying = |c: char| c.is_ascii_digit() || "-.:TZ".contains(c);
    let line = line.strip_suffix(CONNECTED).unwrap_or(line);
    let words: Vec<_> = line.split(' ').map(without_keys).collect();
    let mut line = words.join(" ");
    for text in BEFORE_VARYING {
        let mut parts = line.split(text);
        let first = parts.next().unwrap_or_default().to_owned();
        line = parts.fold(first, |line, part| {
            format!("{line}{text}N{}", part.trim_start_matches(is_varying))
        });
    }
    for text in AFTER_VARYING {
        if let Some((before, after)) = line.split_once(text) {
            line = format!("{}N{text}{after}", before.trim_end_matches(is_varying));
        }
    }
    line
}

/// Runs a demo, and compares its output with a file in this directory.
fn prints_committed_text(args: &[&str], file: &str) {
    let sandbox = Sandbox::empty();
    let temporary = sandbox.path("tmp");
    fs::create_dir(&temporary).expect("creates");
    let mut command = sandbox.command(args);
    let output = command.env("TMPDIR", &temporary).output().expect("runs");
    assert!(output.status.success(), "{output:?}");
    assert_eq!(fs::read_dir(&temporary).expect("reads").count(), 0);
    assert!(!sandbox.home().exists(), "it uses homes of its own");

    let printed = String::from_utf8(output.stdout).expect("UTF-8");
    let (place, steps) = printed.split_once('\n').expect("several lines");
    let directory = format!("Working in {}/souverain-quickstart-", temporary.display());
    assert!(place.starts_with(&directory), "{place}");
    let steps: String = steps
        .lines()
        .map(|line| without_varying(line) + "\n")
        .collect();
    let file = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/quickstart")
        .join(file);
    if std::env::var_os("BLESS").is_some() {
        fs::write(&file, &steps).expect("writes");
    }
    let expected = fs::read_to_string(&file).expect("reads");
    assert_eq!(steps, expected, "{printed}");
}

#[test]
fn short_demo_prints_committed_text() {
    prints_committed_text(&["quickstart"], "short.txt");
}

#[test]
fn long_demo_prints_committed_text() {
    prints_committed_text(&["quickstart", "--all"], "all.txt");
}

#[test]
fn keeps_its_directory_on_request_and_prints_steps_as_json() {
    let sandbox = Sandbox::empty();
    let demos = [("short", None, 16), ("long", Some("--all"), 31)];
    for (directory, more, steps) in demos.into_iter().take(part::size(1, 2)) {
        let args = ["quickstart", "--json", "--keep", directory];
        let args: Vec<_> = args.into_iter().chain(more).collect();
        let objects = sandbox.run(&args).succeeded().objects();
        assert_eq!(objects.len(), steps, "{objects:?}");
        for (object, number) in objects.iter().zip(1..) {
            assert_eq!(object["v"], 1);
            assert_eq!(object["type"], "step");
            assert_eq!(object["step"], number);
        }
        let kept = sandbox.path(directory);
        assert!(kept.join("restored/shop.sqlite").is_file());
        assert!(kept.join("folder/recover.sh").is_file());
        assert!(kept.join("recovered").is_dir(), "age and zstd are here");
        for home in ["here", "there", "beside"] {
            let socket = kept.join(home).join("agent.sock");
            assert!(!socket.exists(), "all agents stopped cleanly");
        }
    }
    sandbox
        .run(&["quickstart", "--keep", "short"])
        .exited(1, "Hint: pass the path of a new directory");
}
