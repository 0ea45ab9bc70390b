//! Runs an agent as a separate process.

use std::{
    io::{BufRead, BufReader, Read},
    os::unix::process::ExitStatusExt,
    process::{Child, ChildStdout, Command, Stdio},
    sync::{Arc, Mutex},
    thread::JoinHandle,
};

use crate::{
    child, ports,
    program::{CommandOutput, Sandbox},
};

/// A running agent. Dropping it kills the process.
#[derive(Debug)]
pub struct RunningAgent {
    child: Child,
    stdout: BufReader<ChildStdout>,
    printed: Arc<Mutex<String>>,
    saying: Option<JoinHandle<()>>,
    /// Listening addresses.
    pub addresses: Vec<String>,
    /// URL of the HTTP server, if it is enabled.
    pub http: Option<String>,
}

impl RunningAgent {
    /// Starts the agent of a home, and waits until it is ready.
    #[must_use]
    pub fn start(sandbox: &Sandbox, args: &[&str]) -> Self {
        Self::run(&mut sandbox.command(&[&["agent", "run"], args].concat()))
    }

    /// Starts an agent with the given command, and waits until it is ready.
    #[must_use]
    pub fn run(command: &mut Command) -> Self {
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("starts");
        let mut stdout = BufReader::new(child.stdout.take().expect("piped"));
        let stderr = BufReader::new(child.stderr.take().expect("piped"));
        let printed = Arc::new(Mutex::new(String::new()));
        let stderr_text = printed.clone();
        let saying = std::thread::spawn(move || {
            for line in stderr.lines().map_while(Result::ok) {
                let mut printed = stderr_text.lock().expect("no panic while it is held");
                printed.push_str(&line);
                printed.push('\n');
            }
        });
        let (mut addresses, mut http) = (Vec::new(), None);
        loop {
            let mut line = String::new();
            stdout.read_line(&mut line).expect("reads");
            match line.trim_end().split_once(' ') {
                Some(("listening", address)) => addresses.push(address.to_owned()),
                Some(("http", url)) => http = Some(url.to_owned()),
                None if line == "ready\n" => break,
                None if line.is_empty() => {
                    saying.join().expect("no panic");
                    panic!("the agent has ended: {printed:?}");
                }
                _ => panic!("{line:?}"),
            }
        }
        Self {
            child,
            stdout,
            printed,
            saying: Some(saying),
            addresses,
            http,
        }
    }

    /// Returns the first TCP address.
    #[must_use]
    pub fn tcp(&self) -> &str {
        let found = self.addresses.iter().find(|a| a.contains("/tcp/"));
        found.expect("listens on TCP")
    }

    /// Returns the first QUIC address.
    #[must_use]
    pub fn quic(&self) -> &str {
        let found = self.addresses.iter().find(|a| a.contains("/quic-v1"));
        found.expect("listens on QUIC")
    }

    /// Returns the URL of a path and query on the agent's HTTP server.
    #[must_use]
    pub fn url(&self, target: &str) -> String {
        let http = self.http.as_deref();
        format!("{}{target}", http.expect("it serves over HTTP"))
    }

    /// Returns the resident memory of the process in KiB.
    #[must_use]
    pub fn memory_kib(&self) -> u64 {
        let path = format!("/proc/{}/status", self.child.id());
        let status = std::fs::read_to_string(path).expect("it runs");
        let line = status.lines().find(|line| line.starts_with("VmRSS:"));
        let number = line.and_then(|line| line.split_whitespace().nth(1));
        number.expect("a number").parse().expect("a number")
    }

    /// Sends a signal, such as `-TERM`.
    pub fn signal(&self, signal: &str) {
        let id = self.child.id().to_string();
        let sent = child::command("kill").args([signal, &id]).status();
        assert!(sent.expect("runs").success());
    }

    /// Stops the agent, which must exit cleanly, and returns its standard error.
    pub fn stop(self) -> String {
        self.signal("-TERM");
        self.wait().succeeded().stderr
    }

    /// Waits until the process ends, and returns the output that followed `ready`.
    pub fn wait(mut self) -> CommandOutput {
        let mut rest = String::new();
        self.stdout.read_to_string(&mut rest).expect("reads");
        let ended = self.child.wait().expect("ends");
        let saying = self.saying.take().map(JoinHandle::join);
        saying.expect("once").expect("no panic");
        CommandOutput {
            code: ended.code(),
            signal: ended.signal(),
            stdout: rest,
            stderr: self.stderr(),
        }
    }

    /// Returns the standard error so far.
    #[must_use]
    pub fn stderr(&self) -> String {
        let printed = self.printed.lock().expect("no panic while it is held");
        printed.clone()
    }
}

impl Drop for RunningAgent {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        let tcp = self.addresses.iter().filter_map(|address| {
            address
                .strip_prefix("/ip4/127.0.0.1/tcp/")?
                .split('/')
                .next()
        });
        let http = self.http.iter().filter_map(|url| url.rsplit(':').next());
        tcp.chain(http)
            .filter_map(|port| port.parse().ok())
            .for_each(ports::keep);
        remove_false_clock(self.child.id());
    }
}

/// Removes what libfaketime leaves behind after a kill. Otherwise `faketime` fails when it gets the same process id.
pub fn remove_false_clock(process: u32) {
    for name in ["sem.faketime_sem", "faketime_shm"] {
        let _ = std::fs::remove_file(format!("/dev/shm/{name}_{process}"));
    }
}
