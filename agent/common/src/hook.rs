//! Runs the commands before and after a plan, and after a delivery.

use std::{
    io,
    path::Path,
    process::{Child, ExitStatus, Stdio},
    thread,
    time::{Duration, Instant},
};

use system::processes::{self, CommandExt, Ending};

use crate::{Error, ErrorCode, Session, input::TimeLimit};

/// Interval for checking whether the command has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Time between SIGTERM and SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// Shell command of the user.
pub struct Hook<'a> {
    /// Words for the command in errors.
    pub name: String,
    pub command: &'a str,
    pub directory: Option<&'a Path>,
    pub timeout: TimeLimit,
    pub timeout_hint: &'static str,
}

impl Hook<'_> {
    /// Runs the command with additional environment variables. Its output goes to standard error.
    ///
    /// If `interruptible` is true, a signal to this program also stops the command.
    pub fn run(
        &self,
        session: &Session,
        variables: &[(&str, String)],
        interruptible: bool,
    ) -> Result<(), Error> {
        let name = &self.name;
        store::backing::check_leases()?;
        let mut shell = processes::shell(self.command);
        connectors::state_database::withhold(&mut shell);
        if let Some(directory) = self.directory {
            shell.current_dir(directory);
        }
        let mut child = shell
            .envs(variables.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(io::stderr())
            // Everything that the command starts must end with it.
            .in_own_group()
            .spawn()
            .map_err(|cause| {
                Error::failed(format!("cannot run {name}"))
                    .with_code(ErrorCode::HookFailed)
                    .with_cause(&cause)
            })?;
        let deadline = Instant::now() + self.timeout.0;
        loop {
            if let Some(status) = child.try_wait()? {
                return self.check(status);
            }
            if interruptible && let Err(interrupted) = session.stop_if_interrupted() {
                stop(&mut child)?;
                return Err(interrupted);
            }
            if Instant::now() >= deadline {
                stop(&mut child)?;
                let limit = self.timeout;
                let message = format!("{name} took longer than {limit}, and was stopped");
                return Err(Error::failed(message)
                    .with_code(ErrorCode::HookFailed)
                    .with_hint(self.timeout_hint));
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    fn check(&self, status: ExitStatus) -> Result<(), Error> {
        if status.success() {
            return Ok(());
        }
        let message = format!("{} failed: {status}", self.name);
        Err(Error::failed(message).with_code(ErrorCode::HookFailed))
    }
}

/// Stops a command and everything that it started.
fn stop(child: &mut Child) -> io::Result<()> {
    let group = child.id();
    // Sending fails only if all processes have ended.
    let _ = processes::end_group(group, Ending::Request);
    let deadline = Instant::now() + STOP_TIMEOUT;
    while child.try_wait()?.is_none() && Instant::now() < deadline {
        thread::sleep(POLL_INTERVAL);
    }
    let _ = processes::end_group(group, Ending::Kill);
    child.wait().map(|_| ())
}
