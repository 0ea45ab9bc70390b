//! The real program: a server with a disk for its tenants, the homes of the nodes, a bucket, and one clock for all.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    env, fs,
    path::PathBuf,
    process::{Command, Stdio},
    sync::atomic::{AtomicU32, Ordering},
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;
use souverain_tests::{
    child,
    disk::SmallDisk,
    ports,
    program::{CommandOutput, Sandbox, note, program},
    running::{RunningAgent, remove_false_clock},
    s3::S3,
    s3_proxy::S3Proxy,
};

/// Home of the server.
pub(super) const SERVER: &str = "server";
const DISK_MIB: u64 = 192;
/// Seconds after which a command counts as hanging.
const COMMAND_SECONDS_MAX: &str = "180";
/// Number of the last commands that a failure prints.
const JOURNAL_LEN: usize = 24;

pub(super) struct World {
    server: Option<RunningAgent>,
    pub(super) disk: SmallDisk,
    pub(super) sandbox: Sandbox,
    buckets: &'static S3,
    proxy: S3Proxy,
    /// Address of the plan's holder.
    pub(super) holder: String,
    /// The server listens on the first.
    pub(super) ports: [u16; 3],
    /// Ids of incidents that have ended. After a kill or a restore, their alerts can arrive again.
    pub(super) past_incidents: BTreeSet<String>,
    journal: RefCell<Vec<String>>,
    /// Time that each command line took when it last ran.
    durations: RefCell<BTreeMap<String, Duration>>,
}

impl World {
    /// Returns `None` if this user may not mount a disk.
    pub(super) fn new(buckets: &'static S3) -> Option<Self> {
        static WORLDS: AtomicU32 = AtomicU32::new(0);
        let sandbox = Sandbox::empty();
        fs::create_dir(sandbox.path("disk")).expect("creates");
        let bucket = format!("life-{}", WORLDS.fetch_add(1, Ordering::Relaxed));
        buckets.create_bucket(&bucket, false);
        let world = Self {
            server: None,
            disk: SmallDisk::mount(&sandbox.path("disk"), DISK_MIB)?,
            sandbox,
            buckets,
            proxy: S3Proxy::start_unsigned(buckets.address()),
            holder: format!("s3://{bucket}/at"),
            ports: [(); 3].map(|()| ports::reserve()),
            past_incidents: BTreeSet::new(),
            journal: RefCell::default(),
            durations: RefCell::default(),
        };
        world.set_clock(0);
        world.shell("mkdir disk/tenants; touch alerts");
        // No life installs a timer on this machine, or shows a notice on its desktop.
        for name in ["systemctl", "notify-send"] {
            let script = format!("#!/bin/sh\necho \"$*\" >> \"$HOME/{name}\"\n");
            world.sandbox.write(&format!("bin/{name}"), script);
        }
        world.shell("chmod +x bin/*");
        world.ok(SERVER, "init");
        let settings = format!(
            "tenants = '{}'\nmin-free-space = '1MiB'\nalerts.file = {{ type = 'command', run = ['tee', '-a', '{}'] }}",
            world.sandbox.path("disk/tenants").display(),
            world.sandbox.path("alerts").display(),
        );
        world.sandbox.write("server/serve.toml", settings);
        Some(world)
    }

    /// Also moves the clock of the running server.
    pub(super) fn set_clock(&self, hour: i64) {
        self.sandbox.write("clock.new", format!("{hour:+}h"));
        fs::rename(self.sandbox.path("clock.new"), self.sandbox.path("clock")).expect("renames");
        self.remember(format!("# hour {hour}"));
    }

    /// Starts the server, which announces its first `announced` ports.
    pub(super) fn start(&mut self, announced: usize) {
        let mut words = vec![format!("serve --listen 127.0.0.1:{}", self.ports[0])];
        let ports = self.ports[..announced].iter();
        words.extend(ports.map(|port| format!("--announce http://127.0.0.1:{port}")));
        let line = words.join(" ");
        let mut command = self.command(&["env", "FAKETIME_NO_CACHE=1"], SERVER, &line);
        self.remember(line);
        self.server = Some(RunningAgent::run(&mut command));
    }

    pub(super) fn stop(&mut self) {
        let printed = self.server.take().expect("it runs").stop();
        assert!(!printed.contains("panicked"), "{printed}");
    }

    pub(super) fn kill(&mut self) {
        self.server = None;
    }

    pub(super) fn add_holder(&self) {
        let options = self.bucket_options();
        self.ok(SERVER, &format!("copy add vault {} {options}", self.holder));
    }

    /// Sends a request for an object of the holder, which must succeed. Returns the answer.
    pub(super) fn at_holder(&self, method: &str, key: &str, body: &[u8]) -> Vec<u8> {
        let path = format!("{}/{key}", self.holder.trim_start_matches("s3:/"));
        let (status, answer) = self.buckets.request(method, &path, &[], body);
        assert!(status < 300, "{method} {path}: {status}");
        answer
    }

    pub(super) fn bucket_options(&self) -> String {
        let endpoint = self.proxy.endpoint();
        let file = self.buckets.credentials();
        format!("--endpoint {endpoint} --credentials {}", file.display())
    }

    /// Runs the program. It may fail, but must not crash, hang, or refuse its arguments.
    pub(super) fn run(&self, home: &str, line: &str) -> CommandOutput {
        self.run_by(home, line, CommandOutput::run)
    }

    /// Like [`World::run`], but on a terminal, where the operator answers one question with yes.
    pub(super) fn run_and_agree(&self, home: &str, line: &str) -> CommandOutput {
        self.run_by(home, line, |command| {
            CommandOutput::of(child::answer(command, "y\n"))
        })
    }

    fn run_by(
        &self,
        home: &str,
        line: &str,
        run: fn(&mut Command) -> CommandOutput,
    ) -> CommandOutput {
        let limited = ["timeout", "-sKILL", COMMAND_SECONDS_MAX, "env"];
        let began = Instant::now();
        let ran = run(&mut self.command(&limited, home, line));
        self.durations
            .borrow_mut()
            .insert(line.to_owned(), began.elapsed());
        let printed = if ran.code == Some(0)
            && ["import", "list"].iter().any(|name| line.starts_with(name))
        {
            String::new()
        } else {
            format!("\n{}{}", ran.stdout, ran.stderr)
        };
        self.remember(format!("{home}$ {line} -> {:?}{printed}", ran.code));
        assert!(matches!(ran.code, Some(0 | 1 | 3 | 4)), "{line}: {ran:#?}");
        ran
    }

    pub(super) fn succeeds(&self, home: &str, line: &str) -> bool {
        self.run(home, line).code == Some(0)
    }

    pub(super) fn ok(&self, home: &str, line: &str) -> String {
        self.run(home, line)
            .complete_unless(&["delivery-smaller"])
            .stdout
    }

    /// Kills a command after a share of its last duration, so that the kill hits a build of any speed.
    pub(super) fn kill_at(&self, percent: u64, home: &str, line: &str) {
        let delay = self.durations.borrow()[line] * u32::try_from(percent).expect("is small") / 100;
        self.remember(format!("{home}$ {line}, killed after {delay:?}"));
        let mut command = self.command(&["env"], home, line);
        let child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        let mut child = child.expect("starts");
        thread::sleep(delay);
        child.kill().expect("is killed or has ended");
        child.wait().expect("ends");
        remove_false_clock(child.id());
    }

    pub(super) fn shell(&self, script: &str) {
        self.remember(format!("$ {script}"));
        let mut shell = child::command("sh");
        shell.args(["-ec", script]).env("PATH", search_path());
        CommandOutput::run(&mut self.disk.on(&shell)).succeeded();
    }

    /// Returns the alerts that the operator has got.
    pub(super) fn alerts(&self) -> Vec<Value> {
        let text = self.sandbox.read("alerts");
        let alerts = serde_json::Deserializer::from_str(&text).into_iter();
        alerts.map_while(Result::ok).collect()
    }

    pub(super) fn remember(&self, text: String) {
        self.journal.borrow_mut().push(text.trim_end().to_owned());
    }

    /// `wrapper` ends with `env`, so that only the program gets the false clock.
    fn command(&self, wrapper: &[&str], home: &str, line: &str) -> Command {
        let mut command = child::command(wrapper[0]);
        command
            .args(&wrapper[1..])
            .arg("LD_PRELOAD=/usr/$LIB/faketime/libfaketimeMT.so.1")
            .arg(env::var_os("LIFE_PROGRAM").map_or_else(program, PathBuf::from))
            .args(line.split_whitespace())
            .env(
                "PATH",
                format!("{}:{}", self.sandbox.path("bin").display(), search_path()),
            )
            .env("HOME", self.sandbox.path(""))
            .env("SOUVERAIN_HOME", self.sandbox.path(home))
            .env("FAKETIME_TIMESTAMP_FILE", self.sandbox.path("clock"))
            .env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
            .env("NO_FAKE_STAT", "1")
            .env("MALLOC_ARENA_MAX", "1");
        self.disk.on(&command)
    }
}

impl Drop for World {
    fn drop(&mut self) {
        if thread::panicking() {
            let journal = self.journal.borrow();
            note(journal[journal.len().saturating_sub(JOURNAL_LEN)..].join("\n"));
        }
    }
}

fn search_path() -> String {
    env::var("PATH").unwrap_or_default()
}
