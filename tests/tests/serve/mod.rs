//! `souverain serve` with real clients, receivers and monitoring.

mod access;
mod alerts;
mod all_tenants;
mod audits;
mod bucket;
mod bucket_variables;
mod continuous;
mod contract;
mod copies;
mod databases;
mod deliveries;
mod downloads;
mod faults;
mod holders;
mod jobs;
mod leaving;
mod lists;
mod mail;
mod on_call;
mod operation;
mod pages;
mod portal;
mod previews;
mod python;
mod requests;
mod roster;
mod subscribers;
mod tickets;
mod variables;

use std::{
    fs::{self, File},
    io::{Read, Write},
    net::TcpStream,
    process::{Child, Command},
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use souverain_tests::{
    child,
    federation::wait_until,
    program::{CommandOutput, Sandbox},
    running::RunningAgent,
};

/// Server for tenants. The identity of its own home stands for those of the tenants.
struct Host {
    server: Option<RunningAgent>,
    sandbox: Sandbox,
    /// Token of the operator.
    admin: String,
}

#[derive(Debug, PartialEq)]
struct Answer {
    status: u16,
    body: String,
}

impl Answer {
    #[track_caller]
    fn ok(self) -> Value {
        assert!((200..300).contains(&self.status), "{self:?}");
        serde_json::from_str(&self.body).unwrap_or_default()
    }

    #[track_caller]
    fn refused(self, status: u16, text: &str) {
        assert!(
            self.status == status && self.body.contains(text),
            "{self:?}"
        );
    }
}

impl Host {
    /// Starts a server. Each tenant may read the directory with its name, which has one file.
    fn new(tenants: &[&str], config: &str) -> Self {
        let mut host = Self::stopped(tenants, config);
        host.restart();
        host
    }

    fn stopped(tenants: &[&str], config: &str) -> Self {
        let sandbox = Sandbox::new();
        let host = Self {
            server: None,
            admin: sandbox.ok(&["token", "create", "--scope", "admin"]),
            sandbox,
        };
        let space = if config.contains("min-free-space") {
            ""
        } else {
            "min-free-space = '1K'"
        };
        host.write(
            "home/serve.toml",
            &format!("listen = '0'\ntenants = '../tenants'\n{space}\n{config}"),
        );
        for name in tenants {
            host.write(&format!("{name}/file"), name);
            host.cli(&format!(
                "tenant add {name} --to home/recipients.txt --root {name}"
            ));
        }
        host
    }

    /// Kills the server, and starts a new one.
    fn restart(&mut self) {
        self.server = None;
        self.server = Some(RunningAgent::run(
            self.sandbox
                .command(&["serve"])
                .env("PGPASSWORD", "of the operator"),
        ));
    }

    fn url(&self, path: &str) -> String {
        self.server.as_ref().expect("runs").url(path)
    }

    fn path(&self, name: &str) -> String {
        self.sandbox.path(name).display().to_string()
    }

    /// Writes a file that only its owner can read.
    fn write(&self, name: &str, content: &str) {
        let path = self.sandbox.path(name);
        fs::create_dir_all(path.parent().expect("in the sandbox")).expect("creates");
        snapshot::disk::durable_file::replace(&path, content.as_bytes()).expect("writes");
    }

    /// Runs a command whose arguments have no spaces.
    fn run(&self, command: &str) -> CommandOutput {
        self.sandbox
            .run(&command.split_whitespace().collect::<Vec<_>>())
    }

    fn cli(&self, command: &str) -> String {
        self.run(command).succeeded().stdout.trim_end().to_owned()
    }

    /// Runs a command in the home of a tenant, and returns its objects.
    fn in_home(&self, tenant: &str, command: &str) -> Vec<Value> {
        self.run(&format!("--home tenants/{tenant} --json {command}"))
            .succeeded()
            .objects()
    }

    fn token(&self, tenant: &str, scopes: &str) -> String {
        self.cli(&format!("token create --tenant {tenant} --scope {scopes}"))
    }

    fn shell(&self, script: &str) -> String {
        succeed(
            child::command("sh")
                .args(["-ec", script])
                .current_dir(self.path("")),
        )
    }

    /// Opens a connection, and sends a text.
    fn connect(&self, request: &str) -> TcpStream {
        let mut stream =
            TcpStream::connect(self.url("").trim_start_matches("http://")).expect("connects");
        stream
            .set_read_timeout(Some(Duration::from_secs(120)))
            .expect("sets");
        // The server may have closed the connection to make room.
        let _ = stream.write_all(request.as_bytes());
        stream
    }

    fn send(&self, request: &str) -> Answer {
        let mut bytes = Vec::new();
        // The server resets the connection after a request that it has not read in full.
        let _ = self.connect(request).read_to_end(&mut bytes);
        let text = String::from_utf8_lossy(&bytes);
        let (head, body) = text.split_once("\r\n\r\n").expect("a response");
        Answer {
            status: head[9..12].parse().expect("a status"),
            body: body.to_owned(),
        }
    }

    /// Makes a request from `METHOD PATH [BODY]`. In the body, `'` stands for `"`, and `~/` for the sandbox.
    fn request(&self, token: &str, call: &str) -> String {
        let (method, rest) = call.split_once(' ').expect("a path");
        let (path, body) = rest.split_once(' ').unwrap_or((rest, ""));
        let (body, base) = (
            body.replace('\'', "\"").replace("~/", &self.path("")),
            if path.starts_with('/') {
                ""
            } else {
                "/api/v1/"
            },
        );
        format!(
            "{method} {base}{path} HTTP/1.0\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )
    }

    fn call_as(&self, token: &str, call: &str) -> Answer {
        self.send(&self.request(token, call))
    }

    fn call(&self, call: &str) -> Answer {
        self.call_as(&self.admin, call)
    }

    /// Starts a job of the tenant `a`, and returns its id.
    fn start(&self, token: &str, members: &str) -> String {
        text(
            &self
                .call_as(
                    token,
                    &format!("POST tenants/a/jobs {{'command':{members}}}"),
                )
                .ok()["id"],
        )
    }

    /// Follows a job, and checks its final state.
    #[track_caller]
    fn ends(&self, id: &str, state: &str) -> Value {
        let events = self.call(&format!("GET jobs/{id}/events")).body;
        let job: Value = serde_json::from_str(events.rsplit("\ndata: ").next().expect("an event"))
            .expect(&events);
        assert_eq!(job["state"], state, "{job:#}");
        job
    }

    #[track_caller]
    fn job(&self, members: &str, state: &str) -> Value {
        self.ends(&self.start(&self.admin, members), state)
    }

    /// Asks for a resource until the value at a JSON pointer is `wanted`.
    fn until(&self, path: &str, pointer: &str, wanted: impl Into<Value>) -> Value {
        let wanted = wanted.into();
        wait_until(&format!("{path}: {pointer} = {wanted}"), || {
            Some(self.call(&format!("GET {path}")).ok())
                .filter(|found| found.pointer(pointer) == Some(&wanted))
        })
    }

    /// Adds the plan `p` to the tenant `a`. Its runs wait until the returned file is closed.
    fn blocked_plan(&self) -> File {
        self.call("PUT tenants/a/plans/p {'sources':['~/a']}").ok();
        self.write("tenants/a/plans/p.lock", "");
        store::file_lock::try_lock(&self.sandbox.path("tenants/a/plans/p.lock"))
            .expect("locks")
            .0
    }

    /// Returns the id of a process that the server has started, such as `jobs/ID` or `agents/NAME`.
    fn pid(&self, process: &str) -> Option<Value> {
        let output = fs::read_to_string(self.path(&format!("home/serve/{process}/stdout"))).ok()?;
        Some(serde_json::from_str::<Value>(output.lines().next()?).ok()?["pid"].take())
    }

    /// Kills the processes that the server has started. Only they have the home of one of its tenants as an argument.
    fn kill_jobs_and_agents(&self) {
        let homes = self.path("tenants/");
        let own_id = |process: fs::DirEntry| {
            let arguments = fs::read(process.path().join("cmdline")).ok()?;
            let id = Pid::from_raw(process.file_name().to_str()?.parse().ok()?)?;
            String::from_utf8_lossy(&arguments)
                .contains(&homes)
                .then_some(id)
        };
        for id in fs::read_dir("/proc")
            .expect("lists")
            .flatten()
            .filter_map(own_id)
        {
            let _may_have_ended = kill_process(id, Signal::KILL);
        }
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        if let Some(server) = self.server.take().filter(|_| std::thread::panicking()) {
            souverain_tests::program::note(server.stderr());
        }
        // Jobs and agents outlive the server.
        self.kill_jobs_and_agents();
    }
}

/// Process that is killed on drop.
struct Background(Child);

impl Drop for Background {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[track_caller]
fn text(value: &Value) -> String {
    value.as_str().expect("a text").to_owned()
}

/// Returns one member of each object.
fn column(objects: &[Value], name: &str) -> Value {
    json!(
        objects
            .iter()
            .map(|object| &object[name])
            .collect::<Vec<_>>()
    )
}

#[track_caller]
pub(crate) fn succeed(command: &mut Command) -> String {
    let output = command.output().expect("is installed");
    let (stdout, stderr) = (
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr),
    );
    assert!(
        output.status.success(),
        "{:?}\n{stdout}\n{stderr}",
        command.get_program()
    );
    stdout.into_owned()
}
