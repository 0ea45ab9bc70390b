//! Several servers with empty disks, on their own PostgreSQL and SeaweedFS, behind nginx.
//!
//! ```text
//! nodes -> nginx -> servers -> relays -> PostgreSQL, SeaweedFS <- commands
//! ```

mod balancer;
mod server;

use std::{
    collections::BTreeMap,
    fs,
    net::{Ipv4Addr, SocketAddr},
    process::Command,
    thread,
};

use serde_json::Value;

use self::balancer::Balancer;
pub use self::server::Server;
use crate::{
    federation::wait_until,
    postgres::PostgresServer,
    program::{CommandOutput, Sandbox, note},
    s3::S3,
    web::curl,
};

pub const SECRET: &str = "made-up-secret-of-the-operator-0123456789";
pub const STATE_PASSWORD: &str = "made-up-password-of-the-state";
const BUCKET: &str = "fleet";
const DATABASE: &str = "state";
/// Number of lines that a failure prints for each server.
const LOG_LINES: usize = 25;

/// Dropping a fleet stops all its programs. It fails the test if a server has panicked or printed a secret.
#[derive(Debug)]
pub struct Fleet {
    pub servers: Vec<Server>,
    /// Environment of the commands and servers that start from now on.
    pub variables: BTreeMap<String, String>,
    pub postgres: PostgresServer,
    pub s3: S3,
    /// Working directory of all programs.
    pub sandbox: Sandbox,
    balancer: Balancer,
}

impl Fleet {
    /// Starts the servers at once, on an empty state.
    #[must_use]
    pub fn running(count: usize) -> Self {
        let mut fleet = Self::stopped(count);
        fleet.start_all();
        fleet
    }

    /// Starts all but the servers, of which there must be at least one. The database and the bucket are empty.
    #[must_use]
    pub fn stopped(count: usize) -> Self {
        let s3 = S3::start();
        s3.create_bucket(BUCKET, false);
        let postgres = PostgresServer::start_with("-c max_connections=200");
        postgres.psql(&postgres.url("postgres"), "CREATE ROLE souverain LOGIN");
        postgres.create_database_with(DATABASE, "OWNER souverain");
        let state = SocketAddr::from((Ipv4Addr::LOCALHOST, postgres.port()));
        let sandbox = Sandbox::empty();
        let server = |number: usize| {
            Server::new(sandbox.path(&format!("disk-{number}")), state, s3.address())
        };
        let servers: Vec<Server> = (0..count).map(server).collect();
        fs::create_dir(sandbox.path("tmp")).expect("creates");
        let settings = [
            ("SOUVERAIN_STATE", "env:STATE_URL".to_owned()),
            ("SOUVERAIN_STATE_SECRET", SECRET.to_owned()),
            ("SOUVERAIN_BLOCKS", format!("s3://{BUCKET}/blocks")),
            // Code that forgets to visit a home then fails at once.
            ("SOUVERAIN_CACHE_SIZE", "0".to_owned()),
            ("STATE_URL", state_url(state)),
            ("AWS_ENDPOINT_URL", s3.endpoint()),
            ("AWS_EC2_METADATA_DISABLED", "true".to_owned()),
            ("TMPDIR", sandbox.path("tmp").display().to_string()),
            ("PATH", postgres.search_path().display().to_string()),
        ];
        let mut variables = BTreeMap::from(settings.map(|(name, value)| (name.to_owned(), value)));
        for line in fs::read_to_string(s3.credentials()).expect("reads").lines() {
            let (name, value) = line.split_once('=').expect("a variable");
            variables.insert(name.to_owned(), value.to_owned());
        }
        Self {
            balancer: Balancer::start(servers.iter().map(|server| server.port)),
            servers,
            variables,
            postgres,
            s3,
            sandbox,
        }
    }

    pub fn set(&mut self, variable: &str, value: &str) {
        self.variables.insert(variable.to_owned(), value.to_owned());
    }

    /// Starts the servers that do not run, and waits until all are ready.
    pub fn start_all(&mut self) {
        for number in 0..self.servers.len() {
            if self.servers[number].id().is_none() {
                self.spawn(number);
            }
        }
        self.servers.iter_mut().for_each(Server::wait_until_ready);
    }

    /// Starts one server, and waits until it is ready.
    pub fn start(&mut self, number: usize) {
        self.spawn(number);
        self.servers[number].wait_until_ready();
    }

    /// Returns a URL of the balancer.
    #[must_use]
    pub fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.balancer.port)
    }

    /// Returns a command of the operator for the state. The words of `line` are its arguments.
    #[must_use]
    pub fn command(&self, line: &str) -> Command {
        let mut command = self
            .sandbox
            .command(&Vec::from_iter(line.split_whitespace()));
        command.envs(&self.variables).env_remove("SOUVERAIN_HOME");
        command
    }

    #[must_use]
    pub fn run(&self, line: &str) -> CommandOutput {
        CommandOutput::run(&mut self.command(line))
    }

    /// Runs a command, which must succeed, and returns its standard output without the last newline.
    pub fn ok(&self, line: &str) -> String {
        self.run(line).succeeded().stdout.trim_end().to_owned()
    }

    /// Runs a command without the state, for a home in the sandbox.
    #[must_use]
    pub fn run_in(&self, home: &str, line: &str) -> CommandOutput {
        let mut command = self
            .sandbox
            .command(&Vec::from_iter(line.split_whitespace()));
        CommandOutput::run(command.env("SOUVERAIN_HOME", self.sandbox.path(home)))
    }

    /// Runs SQL in the state database, and returns the unaligned output without the last newline.
    pub fn sql(&self, sql: &str) -> String {
        self.postgres
            .psql(&self.postgres.url(DATABASE), sql)
            .trim_end()
            .to_owned()
    }

    /// Returns the session of a running server, unless it has lost it.
    #[must_use]
    pub fn session(&self, number: usize) -> Option<i64> {
        let process = self.servers[number].id()?;
        let query = format!(
            "SELECT id FROM souverain.sessions WHERE name LIKE '%(process {process})' ORDER BY expires DESC LIMIT 1"
        );
        self.sql(&query).parse().ok()
    }

    /// Waits until a query selects the session of a running server, and returns the number of that server.
    #[must_use]
    pub fn server_of(&self, sessions: &str) -> usize {
        let query = format!("SELECT name FROM souverain.sessions WHERE id IN ({sessions})");
        wait_until(sessions, || {
            let names = self.sql(&query);
            let is_named = |id: u32| names.contains(&format!("(process {id})"));
            self.servers
                .iter()
                .position(|server| server.id().is_some_and(is_named))
        })
    }

    /// Returns the number of the server that watches the homes and sends the alerts.
    #[must_use]
    pub fn leader(&self) -> usize {
        self.server_of("SELECT session FROM souverain.leases WHERE name LIKE '%leader.lock' ORDER BY turn LIMIT 1")
    }

    /// Returns true if a worker has ever sent a result to the leader of a round.
    #[must_use]
    pub fn has_shared_a_round(&self) -> bool {
        self.sql("SELECT is_called FROM souverain_rounds.results_id_seq") == "t"
    }

    /// Ends a session as its expiry would, but without the wait.
    pub fn expire(&self, session: i64) {
        self.sql(&format!(
            "DELETE FROM souverain.sessions WHERE id = {session}"
        ));
    }

    /// Returns the output of `pg_dump` for the state.
    #[must_use]
    pub fn dump_state(&self) -> String {
        let mut dump = self.postgres.tool("pg_dump");
        CommandOutput::run(dump.arg(self.postgres.url(DATABASE)))
            .succeeded()
            .stdout
    }

    /// Replaces the state database by a dump. The servers may be running.
    pub fn restore_state(&self, dump: &str) {
        self.sandbox.write("state.sql", dump);
        let restored = self
            .postgres
            .create_database_with("restored", "OWNER souverain");
        self.postgres
            .load(&restored, &self.sandbox.path("state.sql"));
        let url = self.postgres.url("postgres");
        self.postgres
            .psql(&url, &format!("DROP DATABASE {DATABASE} WITH (FORCE)"));
        self.postgres.psql(
            &url,
            &format!("ALTER DATABASE restored RENAME TO {DATABASE}"),
        );
    }

    fn spawn(&mut self, number: usize) {
        let port = self.servers[number].port;
        let mut command = self.command(&format!(
            "serve --listen {port} --announce {}",
            self.url("")
        ));
        let server = &mut self.servers[number];
        command
            .env("STATE_URL", state_url(server.to_state.address))
            .env(
                "AWS_ENDPOINT_URL",
                format!("http://{}", server.to_bucket.address),
            )
            .env("TMPDIR", &server.disk);
        server.spawn(&mut command);
    }
}

impl Drop for Fleet {
    fn drop(&mut self) {
        for (number, server) in self.servers.iter().enumerate() {
            let log = server.log();
            if thread::panicking() {
                let lines = Vec::from_iter(log.lines());
                let last = lines[lines.len().saturating_sub(LOG_LINES)..].join("\n");
                note(format_args!("server {number}:\n{last}"));
            } else {
                let forbidden = ["panicked", SECRET, STATE_PASSWORD];
                assert!(!forbidden.iter().any(|text| log.contains(text)), "{log}");
            }
        }
    }
}

/// Calls the API, without a body for `Value::Null`. Returns the status, and the answer if that is JSON.
#[must_use]
pub fn call(method: &str, url: &str, token: &str, body: &Value) -> (u16, Value) {
    let authorization = format!("Authorization: Bearer {token}");
    let text = body.to_string();
    let mut options = vec!["-X", method, "-H", authorization.as_str()];
    if !body.is_null() {
        options.extend([
            "-H",
            "Content-Type: application/json",
            "--data-binary",
            text.as_str(),
        ]);
    }
    let answer = curl(url, &options);
    (
        answer.status,
        serde_json::from_slice(&answer.body).unwrap_or_default(),
    )
}

fn state_url(address: SocketAddr) -> String {
    format!("postgres://souverain:{STATE_PASSWORD}@{address}/{DATABASE}")
}
