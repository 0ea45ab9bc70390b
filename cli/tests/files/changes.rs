//! An export reads the files that may have changed, and leaves out its own copies.

use std::os::unix::fs::symlink;

use souverain_tests::child::false_clock;

use super::{run_with, sandbox_with};
use crate::souverain::{CommandOutput, Sandbox, noise};

const SIZE: usize = 200_000;

/// Changes `src/db` through a mapping, before and after the command in its arguments.
const MAPPED_WRITES: &str = "
import mmap, subprocess, sys
with open('src/db', 'r+b') as file, mmap.mmap(file.fileno(), 0) as mapped:
    mapped[:3] = b'old'
    subprocess.run(sys.argv[1:], check=True)
    mapped[:3] = b'new'
";

#[test]
fn exports_a_write_through_a_mapping_that_was_open_during_the_last_export() {
    for size in [SIZE, 2 << 20] {
        let sandbox = sandbox_with(&[("src/db", &".".repeat(size))]);
        // Files of the last two seconds are read again anyway.
        let clock = false_clock("+1m").map(|(name, value)| format!("{name}={value}"));
        let mut wrapper = vec!["python3", "-c", MAPPED_WRITES, "env"];
        wrapper.extend(clock.iter().map(String::as_str));
        run_with(&sandbox, &wrapper, &["export", "src"]).succeeded();
        sandbox.ok(&["export", "src"]);
        let dumped = sandbox.ok(&["dump", "latest", "db"]);
        assert_eq!(&dumped[..3], "new");
        assert!(dumped == sandbox.read("src/db"));
    }
}

/// Runs a command with the clock ahead, and returns true if it reads the file of the source.
fn reads_the_file(sandbox: &Sandbox, ahead: &str, args: &[&str]) -> bool {
    let args = [args, &["--json"]].concat();
    let ran = CommandOutput::run(&mut sandbox.command_at(ahead, &args)).succeeded();
    let objects = ran.objects();
    let bytes = objects.iter().find_map(|one| one["bytes_read"].as_u64());
    bytes.expect("a result of an export") > SIZE as u64
}

#[test]
fn reread_reads_unchanged_files() {
    let sandbox = sandbox_with(&[("src/f", &".".repeat(SIZE))]);
    let reads =
        |more: &[&str]| reads_the_file(&sandbox, "+1m", &[&["export", "src"], more].concat());
    assert!(reads(&[]));
    assert!(!reads(&[]));
    assert!(reads(&["--reread", "--dry-run"]));
    assert!(reads(&["--reread"]));
    assert!(!reads(&["--reread-every", "1d"]));
}

#[test]
fn a_plan_reads_all_files_at_its_interval() {
    let sandbox = sandbox_with(&[("src/f", &".".repeat(SIZE))]);
    let added = sandbox.ok(&["plan", "add", "n", "src", "--reread-every", "3d"]);
    assert!(added.contains("reread-every = \"3d\""), "{added}");
    for (ahead, more, expected) in [
        ("+1m", &[][..], true),
        ("+2d", &[], false),
        ("+4d", &["--dry-run"], true),
        ("+4d", &[], true),
        ("+5d", &[], false),
        ("+6d", &["--reread"], true),
        ("+8d", &[], false),
    ] {
        let reads = reads_the_file(&sandbox, ahead, &[&["run", "n"], more].concat());
        assert_eq!(reads, expected, "{ahead} {more:?}");
    }
}

#[test]
fn leaves_out_the_copies_in_a_holder_inside_the_source() {
    let sandbox = sandbox_with(&[("src/usb/own.txt", "of the user")]);
    sandbox.write("src/f", noise(SIZE));
    symlink("src/usb", sandbox.path("link")).expect("links");
    sandbox.ok(&["copy", "add", "usb", "./link"]);
    sandbox.ok(&["plan", "add", "n", "src", "--copy-to", "usb"]);
    sandbox.ok(&["run", "n"]);
    sandbox.ok(&["run", "n"]);
    let names = || {
        let files = sandbox.run(&["ls", "latest", "--json"]).objects();
        let names = files.iter().filter_map(|file| file["name"].as_str());
        names.collect::<Vec<_>>().join(" ")
    };
    assert_eq!(names(), ". f usb usb/own.txt");
    let ran = sandbox.run(&["export", "src"]);
    ran.exited(0, "holds the copies of this node, and is left out");
    assert_eq!(names(), ". f usb usb/own.txt");
}
