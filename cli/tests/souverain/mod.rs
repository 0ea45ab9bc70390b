//! Runs the compiled program in a clean environment.
#![allow(dead_code, reason = "each test file uses its own share of this")]

pub(crate) mod running;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
};

use protocol::{block::CODEC_RAW, car::Reader};
use souverain_tests::child;
use tempfile::TempDir;

/// Returns a command for the program without environment variables or a terminal.
pub(crate) fn souverain() -> Command {
    let mut command = child::command(env!("CARGO_BIN_EXE_souverain"));
    command
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
        .stdin(Stdio::null());
    command
}

/// A temporary directory with a home in it.
pub(crate) struct Sandbox {
    directory: TempDir,
}

impl Sandbox {
    pub(crate) fn new() -> Self {
        Self {
            directory: tempfile::tempdir().expect("a temporary directory"),
        }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(crate) fn home(&self) -> PathBuf {
        self.path("home")
    }

    /// Returns a command that runs the program in the sandbox directory, with this home.
    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let mut command = souverain();
        command
            .current_dir(self.directory.path())
            .env("SOUVERAIN_HOME", self.home())
            .env("HOME", self.directory.path())
            .args(args);
        command
    }

    pub(crate) fn run(&self, args: &[&str]) -> CommandOutput {
        CommandOutput::of(args, self.command(args).output().expect("runs"))
    }

    /// Runs the program, which must succeed, and returns its standard output without the last newline.
    pub(crate) fn ok(&self, args: &[&str]) -> String {
        self.run(args).succeeded().stdout.trim_end().to_owned()
    }

    /// Flips a bit in the store, in the largest block of a snapshot that is not part of the `others`.
    pub(crate) fn damage_block_of(&self, snapshot: &str, others: &[String]) {
        let blocks_of = |cid: &str| {
            self.ok(&["car", "export", cid, "blocks.car"]);
            let car = std::fs::File::open(self.path("blocks.car")).expect("opens");
            let mut reader = Reader::new(std::io::BufReader::new(car)).expect("a CAR");
            let mut found = BTreeMap::new();
            while let Some(block) = reader.next_unverified().expect("reads") {
                if block.cid.codec() == CODEC_RAW {
                    found.insert(block.cid, block.bytes);
                }
            }
            std::fs::remove_file(self.path("blocks.car")).expect("removes");
            found
        };
        let mut blocks = blocks_of(snapshot);
        for other in others {
            let shared = blocks_of(other);
            blocks.retain(|cid, _| !shared.contains_key(cid));
        }
        let largest = blocks.into_values().max_by_key(Vec::len).expect("a block");
        self.damage_block(&largest);
    }

    /// Flips a bit of a block in the store.
    pub(crate) fn damage_block(&self, block: &[u8]) {
        for pack in std::fs::read_dir(self.home().join("packs")).expect("reads") {
            let pack = pack.expect("reads").path();
            let mut bytes = std::fs::read(&pack).expect("reads");
            let place = bytes.windows(block.len()).position(|found| found == block);
            if let Some(place) = place {
                bytes[place + block.len() / 2] ^= 1;
                std::fs::write(&pack, bytes).expect("writes");
                return;
            }
        }
        panic!("the store has no such block");
    }
}

/// Exit code and output of a program.
#[derive(Debug)]
pub(crate) struct CommandOutput {
    pub(crate) args: String,
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl CommandOutput {
    pub(crate) fn of(args: &[&str], output: Output) -> Self {
        Self {
            args: args.join(" "),
            code: output.status.code(),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }

    pub(crate) fn succeeded(self) -> Self {
        assert_eq!(self.code, Some(0), "{self:#?}");
        self
    }

    /// Asserts the exit code, and that standard error contains `text`.
    pub(crate) fn failed(self, code: i32, text: &str) -> Self {
        assert_eq!(self.code, Some(code), "{self:#?}");
        assert!(self.stderr.contains(text), "no {text:?} in {self:#?}");
        self
    }

    /// Parses the output of `--json`: one object per line.
    pub(crate) fn objects(&self) -> Vec<serde_json::Value> {
        self.stdout
            .lines()
            .map(|line| serde_json::from_str(line).expect("a JSON object a line"))
            .collect()
    }
}

/// Writes a small directory to export: files, a link and an empty directory.
pub(crate) fn write_tree(path: &Path) {
    std::fs::create_dir_all(path.join("empty")).expect("creates");
    std::fs::write(path.join("one.txt"), "one\n").expect("writes");
    std::fs::write(path.join("two.bin"), noise(3 << 20)).expect("writes");
    std::os::unix::fs::symlink("one.txt", path.join("link")).expect("links");
}

/// Returns bytes that cannot be compressed.
pub(crate) fn noise(len: usize) -> Vec<u8> {
    souverain_tests::program::noise(7, len)
}
