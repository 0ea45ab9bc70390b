//! Runs other programs for a drill. Their process groups end with it, even if it is killed.

use std::{
    ffi::OsStr,
    fs::File,
    io::{self, BufRead, BufReader, Read, Seek, SeekFrom},
    path::Path,
    process::{Child, Command, Stdio},
    sync::atomic::Ordering,
    thread,
    time::{Duration, Instant},
};

use connectors::connector::Program;
use snapshot::progress::Progress;
use system::processes::CommandExt;

use super::{DrillError, error::at, scratch::Scratch};

/// Runs its arguments after the first. When its standard input closes, sends the signal `$1` to everything that they started.
const GUARD: &str = r#"signal=$1
shift
exec 3<&0 </dev/null
{ read -r _ <&3; kill -s "$signal" 0; } >/dev/null 2>&1 &
exec "$@" 3<&-"#;
/// Interval for checking whether a program has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Maximum number of bytes that are read from the end of an output.
const OUTPUT_SIZE_MAX: u64 = 4096;
/// Maximum number of lines of standard error in a message.
const LINES_MAX: usize = 5;

/// Program that has not started yet.
pub(super) struct Tool<'a> {
    name: &'static str,
    scratch: &'a Scratch,
    pub(super) command: Command,
    /// No limit if it is `None`.
    pub(super) time_limit: Option<Duration>,
}

/// Program that is stopped when this is dropped.
#[derive(Debug)]
pub(super) struct Running {
    name: &'static str,
    child: Child,
    /// Standard output and standard error. These files have no names.
    outputs: [File; 2],
    deadline: Option<Instant>,
}

impl<'a> Tool<'a> {
    /// Prepares a program that inherits the environment, except the variables that lead to database servers. `name` is for errors.
    pub(super) fn new(
        scratch: &'a Scratch,
        name: &'static str,
        program: impl AsRef<OsStr>,
    ) -> Self {
        let tool = Self::guarded(scratch, name, "KILL");
        tool.args(scratch.offline_prefix()).args([program])
    }

    /// Prepares a stock program of an engine, without the user's settings.
    pub(super) fn of(scratch: &'a Scratch, program: Program) -> Self {
        let tool = Self::guarded(scratch, program.name, program.stop_signal);
        let tool = tool.args(scratch.offline_prefix()).args([program.path]);
        let mut tool = tool.without_environment().args(program.args);
        if let Some(directory) = &program.directory {
            tool.command.current_dir(directory).env("TMPDIR", directory);
        }
        if let Some((uid, gid)) = program.user {
            tool.command.as_user(uid, gid);
        }
        tool
    }

    /// Prepares a shell command. If a PID namespace is permitted, even its daemons end with it.
    pub(super) fn shell(scratch: &'a Scratch, name: &'static str, command: &str) -> Self {
        let tool = Self::guarded(scratch, name, "KILL").args(scratch.contained_prefix());
        tool.args(["sh", "-c", command])
    }

    /// Prepares the guard. Its further arguments are the program.
    fn guarded(scratch: &'a Scratch, name: &'static str, signal: &str) -> Self {
        let mut command = Command::new("/bin/sh");
        connectors::state_database::withhold(&mut command);
        command.args(["-c", GUARD, "sh", signal]);
        for (variable, _) in std::env::vars_os() {
            let mut prefixes = connectors::servers().map(|server| server.variable_prefix());
            if prefixes.any(|prefix| variable.as_encoded_bytes().starts_with(prefix.as_bytes())) {
                command.env_remove(variable);
            }
        }
        command.env("TMPDIR", scratch.path(""));
        command.current_dir(scratch.path("")).in_own_group();
        Self {
            name,
            scratch,
            command,
            time_limit: None,
        }
    }

    /// Removes the user's settings. They could lead a client to a live server.
    pub(super) fn without_environment(mut self) -> Self {
        let private = self.scratch.path("");
        self.command.env_clear();
        self.command.env("PATH", &self.scratch.search_path);
        self.command
            .envs([("HOME", &private), ("TMPDIR", &private)]);
        self
    }

    pub(super) fn args<S: AsRef<OsStr>>(mut self, args: impl IntoIterator<Item = S>) -> Self {
        self.command.args(args);
        self
    }

    pub(super) fn start(mut self) -> Result<Running, DrillError> {
        let private = self.scratch.path("");
        let mut start = || {
            let outputs = [
                tempfile::tempfile_in(&private)?,
                tempfile::tempfile_in(&private)?,
            ];
            self.command.stdin(Stdio::piped());
            self.command.stdout(outputs[0].try_clone()?);
            self.command.stderr(outputs[1].try_clone()?);
            Ok((self.command.spawn()?, outputs))
        };
        let (child, outputs) = start().map_err(at(&private))?;
        Ok(Running {
            name: self.name,
            child,
            outputs,
            deadline: (self.time_limit).and_then(|limit| Instant::now().checked_add(limit)),
        })
    }

    /// Runs the program to its end, and returns the end of its standard output.
    pub(super) fn run(self, progress: &Progress) -> Result<String, DrillError> {
        let mut running = self.start()?;
        running.wait_until(progress, || false)?;
        Ok(tail(&running.outputs[0]))
    }
}

impl Running {
    /// Waits until `is_ready` returns true, or the program has ended with success.
    pub(super) fn wait_until(
        &mut self,
        progress: &Progress,
        is_ready: impl Fn() -> bool,
    ) -> Result<(), DrillError> {
        let tool = self.name;
        while !is_ready() {
            match self.child.try_wait().map_err(at(Path::new(tool)))? {
                Some(status) if status.success() => break,
                Some(status) => {
                    let message = message(&tail(&self.outputs[1]));
                    return Err(DrillError::Tool {
                        tool,
                        status,
                        message,
                    });
                }
                None if progress.stop.load(Ordering::Relaxed) => {
                    return Err(DrillError::Interrupted);
                }
                None if self.deadline.is_some_and(|end| Instant::now() > end) => {
                    return Err(DrillError::Timeout { tool });
                }
                None => thread::sleep(POLL_INTERVAL),
            }
        }
        Ok(())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // This closes the standard input first, so that the guard stops the program.
        if let Err(error) = self.child.wait() {
            tracing::debug!(%error, tool = self.name, "cannot wait for a program");
        }
    }
}

/// Returns the last messages in one line. Leaves out the progress of `recover.sh`, and keys that `age` may quote.
fn message(errors: &str) -> String {
    let is_shown = |line: &&str| !line.starts_with("stream ") && !line.contains("AGE-SECRET-KEY");
    let lines: Vec<&str> = errors.lines().filter(is_shown).collect();
    match &lines[lines.len().saturating_sub(LINES_MAX)..] {
        [] => "no message".to_owned(),
        lines => lines.join("; "),
    }
}

/// Returns the last whole lines of an output.
fn tail(mut file: &File) -> String {
    let mut bytes = Vec::new();
    let mut read = || -> io::Result<()> {
        let start = file.metadata()?.len().saturating_sub(OUTPUT_SIZE_MAX);
        file.seek(SeekFrom::Start(start))?;
        let mut reader = BufReader::new(file.take(OUTPUT_SIZE_MAX));
        if start > 0 {
            reader.skip_until(b'\n')?;
        }
        reader.read_to_end(&mut bytes).map(drop)
    };
    match read() {
        Ok(()) => String::from_utf8_lossy(&bytes).trim().to_owned(),
        Err(error) => error.to_string(),
    }
}
