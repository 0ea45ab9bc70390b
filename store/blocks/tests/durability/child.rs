//! Runs the test binary as another process that uses a store.

use std::{
    io::{BufRead, BufReader, Write},
    path::Path,
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
};

const HOME: &str = "SOUVERAIN_STORE_TEST_HOME";

/// Another process, connected by pipes.
pub(crate) struct Process {
    pub(crate) child: Child,
    pub(crate) stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
}

impl Process {
    /// Runs an ignored test of this folder in another process.
    pub(crate) fn start(test: &str, home: &Path) -> Self {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["--ignored", "--exact", "--nocapture"]);
        command.arg(format!("durability::{test}"));
        Self::spawn(command, home)
    }

    pub(crate) fn spawn(mut command: Command, home: &Path) -> Self {
        let mut child = command
            .env(HOME, home)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        Self {
            stdin: child.stdin.take().unwrap(),
            stdout: BufReader::new(child.stdout.take().unwrap()),
            child,
        }
    }

    /// Returns the next line from the process, or `None` if it has ended.
    pub(crate) fn hear(&mut self) -> Option<String> {
        loop {
            let mut line = String::new();
            if self.stdout.read_line(&mut line).unwrap() == 0 {
                return None;
            }
            // An incomplete line does not count as an acknowledgement.
            if let Some(said) = line
                .strip_suffix('\n')
                .and_then(|l| l.strip_prefix("child: "))
            {
                return Some(said.to_owned());
            }
        }
    }

    pub(crate) fn tell(&mut self, what: &str) {
        writeln!(self.stdin, "{what}").unwrap();
    }

    /// Closes standard input, and waits until the process exits successfully.
    pub(crate) fn end(mut self) {
        drop(self.stdin);
        assert!(self.child.wait().unwrap().success());
    }

    pub(crate) fn kill(mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

/// Returns the home that the parent process chose.
pub(crate) fn home() -> std::path::PathBuf {
    std::env::var_os(HOME).unwrap().into()
}

/// Sends a line to the parent process.
pub(crate) fn say(what: &str) {
    let mut out = std::io::stdout().lock();
    // Start a new line, because the test runner may have printed the start of one.
    out.write_all(format!("\nchild: {what}\n").as_bytes())
        .unwrap();
    out.flush().unwrap();
}

/// Waits for a line from the parent process.
pub(crate) fn listen() -> Option<String> {
    let mut line = String::new();
    std::io::stdin().read_line(&mut line).unwrap();
    line.strip_suffix('\n').map(str::to_owned)
}
