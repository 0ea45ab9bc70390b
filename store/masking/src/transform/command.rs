//! Runs a program of the user as a transformer: one line in, one line out.
//!
//! The program starts once for each batch of rows, and gets the end of its input, so it may buffer its output.

use std::{
    io::{self, Read, Write},
    process::{self, Child, Stdio},
    sync::atomic::Ordering,
    thread,
    time::{Duration, Instant},
};

use serde::Deserialize;
use snapshot::progress::Progress;
use system::processes::{self, CommandExt, Ending};
use tables::rows::{Value, tab_separated};

use owners::{Problem, Reason};

/// Maximum time for one batch.
const TIME_LIMIT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// Number of bytes by which the output of a batch can be longer than its input.
const GROWTH_MAX: u64 = 16 << 20;
/// Variables that the program inherits. Others can contain passwords.
const ENVIRONMENT: [&str; 4] = ["PATH", "HOME", "LANG", "LC_ALL"];

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Command {
    /// Program and its arguments.
    pub(super) run: Vec<String>,
    #[serde(default)]
    pub(crate) deterministic: bool,
    #[serde(default)]
    pub(crate) unique: bool,
}

impl Command {
    /// Replaces all values other than NULL.
    pub(crate) fn apply(
        &self,
        values: &mut [Option<Value<'_>>],
        progress: &Progress,
    ) -> Result<(), Problem> {
        let failed = |what: String| {
            Problem::new(
                format!("the program {} failed: {what}", self.run[0]),
                "the program must write one line for each line that it reads, and exit with 0",
            )
        };
        let mut input = Vec::new();
        for value in values.iter().flatten() {
            tab_separated::encode_copy_text(&value.text, &mut input);
            input.push(b'\n');
        }
        let (expected, output) = (
            values.iter().flatten().count(),
            self.run(input, progress)
                .map_err(|cause| match cause.kind() {
                    io::ErrorKind::NotFound => Problem {
                        hint: "install the program, or give its full path in `run`".to_owned(),
                        ..failed(cause.to_string()).because(Reason::NoProgram)
                    },
                    _ => failed(cause.to_string()),
                })?,
        );
        let lines = output.split_inclusive(|&byte| byte == b'\n');
        if lines.clone().count() != expected {
            return Err(failed(format!(
                "it read {expected} lines, and wrote {}",
                lines.count()
            )));
        }
        for (value, line) in values.iter_mut().filter(|value| value.is_some()).zip(lines) {
            let new = tab_separated::decode(line.strip_suffix(b"\n").unwrap_or(line))
                .map_err(|_| failed("it wrote a single backslash".to_owned()))?;
            *value = value
                .take()
                .zip(new)
                .map(|(old, new)| Value::new(old.kind, new.text.into_owned()));
        }
        Ok(())
    }

    fn run(&self, input: Vec<u8>, progress: &Progress) -> io::Result<Vec<u8>> {
        let variables = ENVIRONMENT
            .into_iter()
            .filter_map(|name| Some((name, std::env::var_os(name)?)));
        let mut command = process::Command::new(&self.run[0]);
        command
            .args(&self.run[1..])
            .env_clear()
            .envs(variables)
            .in_own_group();
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let (mut stdin, stdout) = child
            .stdin
            .take()
            .zip(child.stdout.take())
            .expect("both are piped");
        let len_max = input.len() as u64 + GROWTH_MAX;
        // A program that does not read everything writes too few lines.
        thread::spawn(move || stdin.write_all(&input));
        let reader = thread::spawn(move || {
            let mut output = Vec::new();
            let len = stdout.take(len_max).read_to_end(&mut output)?;
            if len as u64 == len_max {
                Err(io::Error::other("it wrote too much"))
            } else {
                Ok(output)
            }
        });
        let status = wait(&mut child, || reader.is_finished(), progress)?;
        let output = reader.join().expect("reading does not panic")?;
        status
            .success()
            .then_some(output)
            .ok_or_else(|| io::Error::other(status.to_string()))
    }
}

fn wait(
    child: &mut Child,
    is_read: impl Fn() -> bool,
    progress: &Progress,
) -> io::Result<process::ExitStatus> {
    let began = Instant::now();
    while began.elapsed() < TIME_LIMIT && !progress.stop.load(Ordering::Relaxed) {
        if is_read()
            && let Some(status) = child.try_wait()?
        {
            return Ok(status);
        }
        thread::sleep(POLL_INTERVAL);
    }
    processes::end_group(child.id(), Ending::Kill)?;
    child.wait()?;
    Err(io::ErrorKind::TimedOut.into())
}
