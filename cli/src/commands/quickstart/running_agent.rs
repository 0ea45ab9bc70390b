//! Runs an agent during a demo.

use std::{
    io::{self, BufRead, BufReader},
    process::{Child, Command, Stdio},
};

use system::processes::{self, Ending};

/// Running agent. Dropping it stops the agent.
#[derive(Debug)]
pub(super) struct RunningAgent {
    child: Child,
    /// Output of the agent, up to `ready`.
    pub(super) output: String,
}

impl RunningAgent {
    /// Starts the agent, and waits until it is ready or has ended.
    pub(super) fn start(mut command: Command) -> io::Result<Self> {
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit())
            .spawn()?;
        let mut output = String::new();
        if let Some(stdout) = child.stdout.take() {
            for line in BufReader::new(stdout).lines() {
                output.push_str(&format!("{}\n", line?));
                if output.ends_with("ready\n") {
                    break;
                }
            }
        }
        Ok(Self { child, output })
    }

    /// Returns the first TCP address that the agent listens on.
    pub(super) fn address(&self) -> Option<&str> {
        let mut addresses = self
            .output
            .lines()
            .filter_map(|l| l.strip_prefix("listening "));
        addresses.find(|address| address.contains("/tcp/"))
    }

    /// Returns the URL of its HTTP server.
    pub(super) fn http(&self) -> Option<&str> {
        self.output.lines().find_map(|l| l.strip_prefix("http "))
    }
}

impl Drop for RunningAgent {
    fn drop(&mut self) {
        // Fails only if the agent has already ended.
        let _ = processes::end(self.child.id(), Ending::Request);
        let _ = self.child.wait();
    }
}
