//! Runs the compiled program as a user would, with its own home and a clean environment.

use std::{
    collections::BTreeMap,
    ffi::OsStr,
    fs,
    io::Write,
    os::unix::process::ExitStatusExt,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
};

use tempfile::TempDir;

use crate::{child, wire::Port};

/// Returns the path of the compiled program. `cargo test` does not build it: run `cargo build -p souverain` first.
#[must_use]
pub fn program() -> PathBuf {
    let program = beside("souverain");
    assert!(
        program.is_file(),
        "{} is missing: run `cargo build -p souverain` with the profile of the tests",
        program.display()
    );
    program
}

/// Returns the path of another program that was built in the same profile as the tests.
pub(crate) fn beside(name: &str) -> PathBuf {
    let test = std::env::current_exe().expect("a running test has a path");
    let profile = test.parent().and_then(Path::parent);
    profile.expect("target/PROFILE/deps/TEST").join(name)
}

/// A temporary directory with a home in it.
#[derive(Debug)]
pub struct Sandbox {
    directory: TempDir,
    port: Option<Port>,
}

impl Default for Sandbox {
    fn default() -> Self {
        Self::new()
    }
}

impl Sandbox {
    /// Creates a sandbox without a home.
    #[must_use]
    pub fn empty() -> Self {
        Self {
            directory: tempfile::tempdir().expect("a temporary directory"),
            port: None,
        }
    }

    /// Creates a sandbox without a home whose programs run at a port of a [wire](crate::wire).
    #[must_use]
    pub fn at(self, port: Port) -> Self {
        let port = Some(port);
        Self { port, ..self }
    }

    /// Creates a sandbox with an initialised home.
    #[must_use]
    pub fn new() -> Self {
        let sandbox = Self::empty();
        sandbox.ok(&["init"]);
        sandbox
    }

    /// Returns a path in the sandbox.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Returns the path of the home.
    #[must_use]
    pub fn home(&self) -> PathBuf {
        self.path("home")
    }

    /// Returns a command that runs the program in the sandbox directory, with this home and a minimal environment.
    #[must_use]
    pub fn command<S: AsRef<OsStr>>(&self, args: &[S]) -> Command {
        let mut command = match &self.port {
            Some(port) => port.command(program()),
            None => child::command(program()),
        };
        command
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("SOUVERAIN_HOME", self.home())
            .env("HOME", self.directory.path())
            .current_dir(self.directory.path())
            .stdin(Stdio::null())
            .args(args);
        command
    }

    /// Runs the program until it ends.
    #[must_use]
    pub fn run<S: AsRef<OsStr>>(&self, args: &[S]) -> CommandOutput {
        CommandOutput::run(&mut self.command(args))
    }

    /// Runs the program, which must succeed, and returns its standard output without the last newline.
    #[track_caller]
    pub fn ok<S: AsRef<OsStr>>(&self, args: &[S]) -> String {
        self.run(args).succeeded().stdout.trim_end().to_owned()
    }

    /// Does the same as [`Self::ok`] for a program that must end with exit code 4.
    #[track_caller]
    pub fn incomplete<S: AsRef<OsStr>>(&self, args: &[S]) -> String {
        self.run(args).incomplete().stdout.trim_end().to_owned()
    }

    /// Runs the program, which must succeed, and returns the objects that it prints. `args` must contain `--json`.
    #[must_use]
    #[track_caller]
    pub fn objects<S: AsRef<OsStr>>(&self, args: &[S]) -> Vec<serde_json::Value> {
        self.run(args).succeeded().objects()
    }

    /// Runs the program with additional environment variables.
    #[must_use]
    pub fn run_with(&self, variables: &[(&str, &str)], args: &[&str]) -> CommandOutput {
        CommandOutput::run(self.command(args).envs(variables.iter().copied()))
    }

    /// Returns a command with a false clock. `time` is an offset such as `-100d`, or a start such as `@2020-06-01 00:00:00`.
    #[must_use]
    pub fn command_at(&self, time: &str, args: &[&str]) -> Command {
        let mut command = self.command(args);
        command.envs(crate::child::false_clock(time));
        command
    }

    /// Runs the program as [`Self::command_at`] does, but with the true times of files.
    #[must_use]
    pub fn run_at(&self, time: &str, args: &[&str]) -> CommandOutput {
        CommandOutput::run(self.command_at(time, args).env("NO_FAKE_STAT", "1"))
    }

    /// Writes a file, and creates the directories above it.
    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().expect("in the sandbox")).expect(name);
        fs::write(path, content).expect(name);
    }

    #[must_use]
    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).expect(name)
    }

    /// Runs statements with `sqlite3`, and returns its output.
    pub fn sqlite(&self, file: &str, sql: &str) -> String {
        let ran = CommandOutput::run(child::command("sqlite3").arg(self.path(file)).arg(sql));
        ran.succeeded().stdout
    }

    /// Starts the program with captured output.
    #[must_use]
    pub fn spawn<S: AsRef<OsStr>>(&self, args: &[S]) -> Child {
        let mut command = self.command(args);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().expect("starts")
    }

    /// Returns the CIDs that `list` prints.
    #[must_use]
    pub fn snapshot_cids(&self) -> Vec<String> {
        let first = |line: &str| line.split(' ').next().unwrap_or_default().to_owned();
        self.ok(&["list"]).lines().map(first).collect()
    }
}

/// Exit status and output of a program.
#[derive(Debug)]
pub struct CommandOutput {
    /// Exit code, or `None` if a signal killed the program.
    pub code: Option<i32>,
    pub signal: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl CommandOutput {
    /// Runs a command until it ends.
    #[must_use]
    pub fn run(command: &mut Command) -> Self {
        Self::of(command.output().expect("runs"))
    }

    #[must_use]
    pub fn of(output: Output) -> Self {
        Self {
            code: output.status.code(),
            signal: output.status.signal(),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }

    /// Asserts that the exit code is 0.
    #[track_caller]
    pub fn succeeded(self) -> Self {
        assert_eq!(self.code, Some(0), "{self:#?}");
        self
    }

    /// Asserts that the exit code is 4: done, but incomplete.
    #[track_caller]
    pub fn incomplete(self) -> Self {
        self.exited(4, "")
    }

    /// Asserts that the exit code is 4 if the output has one of some texts, and otherwise 0.
    #[track_caller]
    pub fn complete_unless(self, gaps: &[&str]) -> Self {
        let has = |gap: &&str| self.stdout.contains(gap) || self.stderr.contains(gap);
        let code = if gaps.iter().any(has) { 4 } else { 0 };
        self.exited(code, "")
    }

    /// Asserts the exit code, and that standard error contains `text`.
    #[track_caller]
    pub fn exited(self, code: i32, text: &str) -> Self {
        assert_eq!(self.code, Some(code), "{self:#?}");
        self.assert_stderr_has(text);
        self
    }

    #[track_caller]
    pub fn assert_stderr_has(&self, text: &str) {
        assert!(self.stderr.contains(text), "no {text:?} in {self:#?}");
    }

    /// Asserts that the program failed with this exit code, a hint, and an error that contains `text`.
    #[track_caller]
    pub fn failed(self, code: i32, text: &str) -> Self {
        let lines: Vec<&str> = self.stderr.lines().collect();
        let has = |label: &str| lines.iter().any(|line| line.starts_with(label));
        assert!(has("Error: "), "no error in {self:#?}");
        assert!(has("Hint: "), "no hint in {self:#?}");
        self.exited(code, text)
    }

    /// Parses the output of `--json`: one object per line.
    #[must_use]
    pub fn objects(&self) -> Vec<serde_json::Value> {
        let object = |line| serde_json::from_str(line).expect("a JSON object a line");
        self.stdout.lines().map(object).collect()
    }
}

/// Runs a command with this standard input until it ends.
#[must_use]
pub fn feed(command: &mut Command, input: &[u8]) -> Output {
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.stderr(Stdio::piped()).spawn().expect("starts");
    let mut stdin = child.stdin.take().expect("piped");
    std::thread::scope(|scope| {
        // The program may end before it has read everything.
        scope.spawn(move || stdin.write_all(input));
        child.wait_with_output().expect("ends")
    })
}

/// Runs a command, which must succeed, with this standard input, and returns its standard output.
pub fn pipe(command: &mut Command, input: &[u8]) -> Vec<u8> {
    let output = feed(command, input);
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?} failed: {printed}");
    output.stdout
}

/// Returns the objects of `--json` that have this type.
#[must_use]
pub fn of_type(objects: &[serde_json::Value], kind: &str) -> Vec<serde_json::Value> {
    let found = objects.iter().filter(|object| object["type"] == kind);
    found.cloned().collect()
}

/// Lists everything below a directory: each path, with the hash of the file, the link target, or `directory`.
#[must_use]
pub fn tree(root: &Path) -> BTreeMap<PathBuf, String> {
    let mut found = BTreeMap::new();
    let mut todo = vec![root.to_owned()];
    while let Some(directory) = todo.pop() {
        for entry in fs::read_dir(&directory).expect("a directory") {
            let path = entry.expect("an entry").path();
            let kind = path.symlink_metadata().expect("metadata").file_type();
            let what = if kind.is_dir() {
                todo.push(path.clone());
                "directory".to_owned()
            } else if kind.is_symlink() {
                format!("-> {}", fs::read_link(&path).expect("a link").display())
            } else {
                blake3::hash(&fs::read(&path).expect("a file")).to_string()
            };
            let name = path.strip_prefix(root).expect("below the root").to_owned();
            found.insert(name, what);
        }
    }
    found
}

/// Returns `len` bytes that cannot be compressed. The same seed returns the same bytes.
#[must_use]
pub fn noise(seed: u64, len: usize) -> Vec<u8> {
    let mut out = vec![0; len];
    let mut hasher = blake3::Hasher::new();
    hasher.update(&seed.to_le_bytes());
    hasher.finalize_xof().fill(&mut out);
    out
}

/// Replaces the word `DB` in a command. A peer id or a temporary path can contain these letters too.
#[must_use]
pub fn fill_in_database(command: &str, database: &str) -> String {
    let words = command.split_whitespace();
    Vec::from_iter(words.map(|word| if word == "DB" { database } else { word })).join(" ")
}

/// Prints a note to the output of the test.
#[expect(
    clippy::print_stderr,
    reason = "tests tell their seeds and what they did"
)]
pub fn note(text: impl std::fmt::Display) {
    eprintln!("{text}");
}

/// Reproducible random numbers.
#[derive(Debug)]
pub struct Random(blake3::OutputReader);

impl Random {
    /// Uses the seed in `SOUVERAIN_SEED`, or a new one. Prints the seed, so that a failure can be reproduced.
    #[must_use]
    pub fn printed(name: &str) -> Self {
        let fresh = || {
            let id = format!("{:?}", std::time::Instant::now());
            let hash = blake3::hash(format!("{id} {}", std::process::id()).as_bytes());
            u64::from_le_bytes(hash.as_bytes()[..8].try_into().expect("eight bytes"))
        };
        let seed = std::env::var("SOUVERAIN_SEED").map_or_else(
            |_| fresh(),
            |text| text.parse().expect("SOUVERAIN_SEED is a number"),
        );
        note(format_args!("{name}: SOUVERAIN_SEED={seed}"));
        Self::seeded(name, seed)
    }

    /// Uses a seed. Each `name` results in different numbers.
    #[must_use]
    pub fn seeded(name: &str, seed: u64) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(name.as_bytes()).update(&seed.to_le_bytes());
        Self(hasher.finalize_xof())
    }

    /// Returns a number below `limit`.
    pub fn below(&mut self, limit: u64) -> u64 {
        let mut bytes = [0; 8];
        self.0.fill(&mut bytes);
        u64::from_le_bytes(bytes) % limit.max(1)
    }
}
