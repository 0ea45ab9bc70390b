//! One server of a fleet, and the faults that can hit it.

use std::{
    fs::{self, File},
    net::SocketAddr,
    path::PathBuf,
    process::{Child, Command},
};

use rustix::process::{Pid, Signal, kill_process};

use crate::{federation::wait_until, ports, relay::Relay, web::curl};

/// A machine on which a server can run. Dropping it kills the server.
#[derive(Debug)]
pub struct Server {
    pub port: u16,
    /// Directory for the cache and for temporary files.
    pub disk: PathBuf,
    pub to_state: Relay,
    pub to_bucket: Relay,
    process: Option<Child>,
}

impl Server {
    pub(super) fn new(disk: PathBuf, state: SocketAddr, bucket: SocketAddr) -> Self {
        fs::create_dir(&disk).expect("creates");
        Self {
            port: ports::reserve(),
            disk,
            to_state: Relay::breaking(state, None),
            to_bucket: Relay::breaking(bucket, None),
            process: None,
        }
    }

    /// Starts the process, and does not wait for it.
    pub fn spawn(&mut self, command: &mut Command) {
        assert!(self.process.is_none(), "the server runs already");
        let log = File::options()
            .append(true)
            .create(true)
            .open(self.disk.with_extension("log"));
        let log = log.expect("opens");
        command
            .stdout(log.try_clone().expect("a second handle"))
            .stderr(log);
        self.process = Some(command.spawn().expect("starts"));
    }

    /// Returns the id of the process, unless the test has stopped or killed it.
    #[must_use]
    pub fn id(&self) -> Option<u32> {
        self.process.as_ref().map(Child::id)
    }

    /// Returns a URL that bypasses the balancer.
    #[must_use]
    pub fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.port)
    }

    /// Returns all that the servers on this machine have printed.
    #[must_use]
    pub fn log(&self) -> String {
        fs::read_to_string(self.disk.with_extension("log")).unwrap_or_default()
    }

    #[must_use]
    pub fn is_ready(&self) -> bool {
        curl(&self.url("/readyz"), &[]).status == 200
    }

    pub fn wait_until_ready(&mut self) {
        wait_until("the server does not become ready", || {
            let process = self.process.as_mut().expect("it was started");
            if let Some(status) = process.try_wait().expect("asks") {
                self.process = None;
                panic!("the server has ended: {status}");
            }
            self.is_ready().then_some(())
        });
    }

    /// Sends SIGTERM, and expects a clean end.
    pub fn stop(&mut self) {
        let process = self.process.as_mut().expect("it runs");
        kill_process(Pid::from_child(process), Signal::TERM).expect("signals");
        let status = wait_until("the server does not stop", || {
            process.try_wait().expect("asks")
        });
        self.process = None;
        assert!(status.success(), "{status}");
    }

    /// Kills the server and its jobs.
    pub fn kill(&mut self) {
        for process in self.signal_all(Signal::STOP).into_iter().rev() {
            let _ = kill_process(process, Signal::KILL);
        }
        self.kill_without_jobs();
    }

    /// Kills only the server, as the kernel does when it lacks memory.
    pub fn kill_without_jobs(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }

    /// Deletes all files on the disk. The server may be running.
    pub fn wipe(&self) {
        for entry in Vec::from_iter(fs::read_dir(&self.disk).expect("lists")) {
            let path = entry.expect("an entry").path();
            // A running server creates and deletes files at the same time.
            let _ = fs::remove_dir_all(&path).or_else(|_| fs::remove_file(&path));
        }
    }

    /// Freezes the server and its jobs.
    pub fn pause(&self) {
        self.signal_all(Signal::STOP);
    }

    pub fn resume(&self) {
        self.signal_all(Signal::CONT);
    }

    /// Holds back all traffic with the state and the bucket. Clients still reach the server.
    pub fn cut_off(&self) {
        self.to_state.stall();
        self.to_bucket.stall();
    }

    pub fn reconnect(&self) {
        self.to_state.resume();
        self.to_bucket.resume();
    }

    /// Signals the server and its descendants, parents first, and returns them.
    fn signal_all(&self, signal: Signal) -> Vec<Pid> {
        let mut waiting = Vec::from_iter(self.process.as_ref().map(Pid::from_child));
        let mut signalled = Vec::new();
        while let Some(process) = waiting.pop() {
            // A job can end at any time.
            let _ = kill_process(process, signal);
            waiting.extend(children(process));
            signalled.push(process);
        }
        signalled
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
    }
}

fn children(parent: Pid) -> Vec<Pid> {
    let line = format!("\nPPid:\t{}\n", parent.as_raw_nonzero());
    let child = |entry: fs::DirEntry| {
        let id = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
        let status = fs::read_to_string(entry.path().join("status")).ok()?;
        status.contains(&line).then_some(id)
    };
    fs::read_dir("/proc")
        .expect("lists")
        .flatten()
        .filter_map(child)
        .collect()
}
