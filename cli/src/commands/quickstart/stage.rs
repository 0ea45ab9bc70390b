//! Runs commands in the directory of a demo, and prints its steps.

use std::{
    env,
    ffi::OsString,
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    time::{Duration, Instant},
};

use operations::Error;
use serde::Serialize;

use super::running_agent::RunningAgent;
use crate::context::Context;

/// Names of the tools that `recover.sh` needs besides `sh`.
const RECOVERY_TOOLS: [&str; 2] = ["age", "zstd"];
/// Recovers the snapshot in `folder/` without this program.
const RECOVER: &str = "sh recover.sh ../here/identity.txt ../recovered";

/// Directory of a demo, and the commands that ran there since the last printed step.
pub(super) struct Stage<'a> {
    context: &'a Context,
    directory: PathBuf,
    program: PathBuf,
    steps: usize,
    commands: Vec<String>,
    time: Duration,
    names: Vec<(String, &'static str)>,
    /// Number of days by which the clock of the commands is ahead.
    pub(super) days_ahead: u8,
}

/// Step of the demo, as printed by `--json`.
#[derive(Serialize)]
struct Step<'a> {
    step: usize,
    title: &'a str,
    /// One command a line.
    command: &'a str,
    seconds: f64,
    output: &'a str,
}

impl<'a> Stage<'a> {
    pub(super) fn new(context: &'a Context, directory: PathBuf) -> Result<Self, Error> {
        Ok(Self {
            context,
            directory,
            program: env::current_exe()?,
            steps: 0,
            commands: Vec::new(),
            time: Duration::ZERO,
            names: Vec::new(),
            days_ahead: 0,
        })
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    pub(super) fn context(&self) -> &Context {
        self.context
    }

    /// Prints a text for people. With `--json`, prints nothing.
    pub(super) fn print_text(&self, text: &str) -> Result<(), Error> {
        if self.context.ui.is_json() {
            return Ok(());
        }
        self.context.ui.print_raw(format!("{text}\n").as_bytes())
    }

    /// Prints a step with the whole output of its commands.
    pub(super) fn print_step(&mut self, title: &str, output: &str) -> Result<(), Error> {
        let seconds = self.time.as_secs_f64();
        let time = format!("({seconds:.2} s)\n");
        self.print(title, output, |commands| {
            [commands, output, &time].map(indented).concat()
        })
    }

    /// Sets the name that `print_summary` prints in place of a long value.
    pub(super) fn abbreviate(&mut self, value: &str, name: &'static str) {
        self.names.push((value.to_owned(), name));
    }

    /// Prints a step with its result in one line. With `--json`, commands keep their long values.
    pub(super) fn print_summary(&mut self, title: &str, result: &str) -> Result<(), Error> {
        let result_line = format!("{result} ({:.1} s)", self.time.as_secs_f64());
        let names = self.names.clone();
        self.print(title, result, |commands| {
            let mut commands = commands.to_owned();
            for (value, name) in &names {
                commands = commands.replace(value, name);
            }
            indented(&commands) + &indented(&result_line)
        })
    }

    /// Ends a step: the next commands belong to another one.
    fn print(
        &mut self,
        title: &str,
        output: &str,
        text: impl FnOnce(&str) -> String,
    ) -> Result<(), Error> {
        self.steps += 1;
        let command = std::mem::take(&mut self.commands).join("\n");
        let step = Step {
            step: self.steps,
            title,
            command: &command,
            seconds: std::mem::take(&mut self.time).as_secs_f64(),
            output,
        };
        let text = format!("\n{}. {title}\n{}", self.steps, text(&command));
        self.context.ui.print_result("step", &step, text.trim_end())
    }

    /// Runs this program, and returns its standard output.
    pub(super) fn souverain(&mut self, args: &[&str]) -> Result<String, Error> {
        self.run(&shown(args), self.command(args))
    }

    /// Returns a command that runs this program in the directory of the demo, without the user's home.
    pub(super) fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        if self.days_ahead > 0 {
            command.arg(format!("--days-ahead={}", self.days_ahead));
        }
        command.args(args);
        self.isolate(&mut command);
        command
    }

    fn isolate(&self, command: &mut Command) {
        // With the user's settings, the demo would write into real homes, or listen on real ports.
        let is_setting = |name: &OsString| {
            name.as_encoded_bytes().starts_with(b"SOUVERAIN_") && name != "SOUVERAIN_LOG"
        };
        for name in env::vars_os().map(|(name, _)| name).filter(is_setting) {
            command.env_remove(name);
        }
        command.current_dir(&self.directory).stdin(Stdio::null());
    }

    /// Runs a command that must succeed, and returns its standard output.
    pub(super) fn run(&mut self, shown: &str, command: Command) -> Result<String, Error> {
        let output = self.output(shown, command)?;
        if !output.status.success() {
            self.context.ui.write_stderr(&output.stderr)?;
            return Err(self.unexpected(shown, &output));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Runs a command that must exit with code 1, and returns its standard output.
    pub(super) fn run_failing(&mut self, shown: &str, command: Command) -> Result<String, Error> {
        let output = self.output(shown, command)?;
        let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
        match output.status.code() == Some(1) && stdout.lines().count() > 1 {
            true => Ok(stdout),
            false => Err(self.unexpected(shown, &output)),
        }
    }

    /// Runs this program, which must exit with code 3 (not verified), and returns its error message.
    pub(super) fn run_rejected(&mut self, args: &[&str]) -> Result<String, Error> {
        let output = self.output(&shown(args), self.command(args))?;
        if output.status.code() != Some(3) {
            return Err(self.unexpected(&shown(args), &output));
        }
        Ok(String::from_utf8_lossy(&output.stderr).into_owned())
    }

    fn output(&mut self, shown: &str, mut command: Command) -> Result<Output, Error> {
        let started = Instant::now();
        let output = command.output()?;
        self.context.stop_if_interrupted()?;
        self.record(shown, started);
        Ok(output)
    }

    /// Adds work to the current step.
    pub(super) fn record(&mut self, shown: &str, started: Instant) {
        self.commands.push(shown.to_owned());
        self.time += started.elapsed();
    }

    fn unexpected(&self, shown: &str, output: &Output) -> Error {
        let step = self.steps + 1;
        Error::failed(format!(
            "step {step} failed with {}: {shown}",
            output.status
        ))
        .with_hint("run `souverain -vv quickstart --keep DIR`, then run the failed command in DIR")
    }

    /// Starts the agent of a home, and waits until it is ready.
    pub(super) fn start_agent(&mut self, home: &str, more: &[&str]) -> Result<RunningAgent, Error> {
        self.start(&[&["--home", home, "agent", "run"], more].concat())
    }

    /// Starts an agent or a server, and waits until it is ready.
    pub(super) fn start(&mut self, args: &[&str]) -> Result<RunningAgent, Error> {
        let started = Instant::now();
        let mut command = self.command(args);
        // The demo causes the incidents of which a server would warn.
        if env::var_os("SOUVERAIN_LOG").is_none() {
            command.env("SOUVERAIN_LOG", "souverain=error");
        }
        let running = RunningAgent::start(command)?;
        self.record(&shown(args), started);
        if running.address().is_none() {
            return Err(Error::failed(format!("did not start: {}", shown(args))));
        }
        Ok(running)
    }

    /// Adds the node of the home `other` to the federation of `home`, and returns the output.
    pub(super) fn add_peer(
        &mut self,
        home: &str,
        other: &str,
        more: &[&str],
    ) -> Result<String, Error> {
        let invite = self
            .command(&["--home", other, "peer", "invite"])
            .output()?;
        let invite = String::from_utf8_lossy(&invite.stdout);
        let args = |invite| [&["--home", home, "peer", "add", invite], more].concat();
        let substitution = format!("\"$(souverain --home {other} peer invite)\"");
        self.run(
            &shown(&args(&substitution)),
            self.command(&args(invite.trim_end())),
        )
    }

    /// Recovers the snapshot in `folder/` into `recovered/`, without this program.
    ///
    /// Returns `None` if a tool is missing, after telling the user which tools to install.
    pub(super) fn recover(&mut self) -> Result<Option<String>, Error> {
        if !RECOVERY_TOOLS.iter().all(|tool| is_installed(tool)) {
            self.print_text(&format!(
                "\nSkipped: recovery without this program needs age and zstd. \
                 Install them, then run in folder/ (see `--keep`):\n   $ {RECOVER}"
            ))?;
            return Ok(None);
        }
        let mut command = Command::new("sh");
        command.args(["-c", &format!("cd folder && {RECOVER}")]);
        self.isolate(&mut command);
        self.run(&format!("$ cd folder && {RECOVER}"), command)
            .map(Some)
    }
}

/// Returns a command as a user types it.
pub(super) fn shown(args: &[&str]) -> String {
    format!("$ souverain {}", args.join(" "))
}

fn indented(text: &str) -> String {
    text.lines().map(|line| format!("   {line}\n")).collect()
}

fn is_installed(tool: &str) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path).any(|directory| is_file(&directory.join(tool)))
}

fn is_file(path: &Path) -> bool {
    path.metadata().is_ok_and(|metadata| metadata.is_file())
}
