//! A Kubo daemon, built from its Go module. It uses only loopback, and connects only to peers that the test names.

use std::{
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    sync::{Mutex, OnceLock},
};

use serde_json::Value;
use tempfile::TempDir;

use crate::{child, tools};

/// Settings that turn off discovery and all connections that the test did not request.
const CONFINED: &[(&str, &str)] = &[
    (
        "Addresses.Swarm",
        r#"["/ip4/127.0.0.1/tcp/0","/ip4/127.0.0.1/udp/0/quic-v1"]"#,
    ),
    ("Addresses.Gateway", "[]"),
    ("AutoConf.Enabled", "false"),
    ("AutoNAT.ServiceMode", r#""disabled""#),
    ("Bootstrap", "[]"),
    ("DNS.Resolvers", "{}"),
    ("Discovery.MDNS.Enabled", "false"),
    ("Ipns.DelegatedPublishers", "[]"),
    ("Provide.Enabled", "false"),
    ("Routing.DelegatedRouters", "[]"),
    ("Routing.Type", r#""none""#),
    ("Swarm.DisableNatPortMap", "true"),
    ("Swarm.RelayClient.Enabled", "false"),
    ("Swarm.RelayService.Enabled", "false"),
];

/// File name of the RPC socket in the repository.
const SOCKET: &str = "rpc.sock";

/// A running daemon. Dropping it kills the process.
#[derive(Debug)]
pub struct Kubo {
    repository: TempDir,
    daemon: Mutex<Child>,
    /// RPC secret, if one is required.
    auth: Option<String>,
}

impl Kubo {
    /// Starts a daemon with an empty repository.
    #[must_use]
    pub fn start() -> Self {
        Self::configured(&[])
    }

    /// Starts a daemon in the private network of this key file.
    #[must_use]
    pub fn start_in_private_network(key: &Path) -> Self {
        Self::start_with(&[], |repository| {
            std::fs::copy(key, repository.join("swarm.key")).expect("copies");
        })
    }

    /// Starts a daemon with an empty repository, additional settings (keys and JSON values), and an RPC socket.
    #[must_use]
    pub fn configured(settings: &[(&str, &str)]) -> Self {
        Self::start_with(settings, |_| ())
    }

    /// Starts a daemon after `prepare` has changed its repository.
    fn start_with(settings: &[(&str, &str)], prepare: impl FnOnce(&Path)) -> Self {
        // Kubo starts once for each setting, so all nodes copy the settings of the first.
        static SHARED: OnceLock<Value> = OnceLock::new();
        let repository = tempfile::tempdir().expect("a temporary directory");
        let run = |args: &[&str]| {
            let output = command(repository.path(), args).output().expect("runs");
            assert!(output.status.success(), "{args:?}: {output:?}");
        };
        run(&["init", "--profile=test"]);
        let file = repository.path().join("config");
        let read = || -> Value {
            serde_json::from_slice(&std::fs::read(&file).expect("reads")).expect("JSON")
        };
        let confine = || {
            for (key, value) in CONFINED {
                run(&["config", "--json", key, value]);
            }
            read()
        };
        let mut config = SHARED.get_or_init(confine).clone();
        config["Identity"] = read()["Identity"].take();
        std::fs::write(&file, config.to_string()).expect("writes");
        let socket = repository.path().join(SOCKET);
        let api = format!("[\"/ip4/127.0.0.1/tcp/0\",\"/unix{}\"]", socket.display());
        let api = ("Addresses.API", api.as_str());
        for (key, value) in [&api].into_iter().chain(settings) {
            run(&["config", "--json", key, value]);
        }
        prepare(repository.path());
        let daemon = Mutex::new(daemon(repository.path()));
        Self {
            repository,
            daemon,
            auth: None,
        }
    }

    /// Starts a daemon whose RPC requires a secret, in the format of `API.Authorizations`.
    #[must_use]
    pub fn guarded(secret: &str, paths: &[&str]) -> Self {
        let guest = serde_json::json!({ "AuthSecret": secret, "AllowedPaths": paths });
        let all = serde_json::json!({ "AuthSecret": "bearer:owner", "AllowedPaths": ["/api/v0"] });
        let users = serde_json::json!({ "guest": guest, "owner": all }).to_string();
        let mut kubo = Self::configured(&[("API.Authorizations", &users)]);
        kubo.auth = Some("bearer:owner".to_owned());
        kubo
    }

    /// Kills the daemon, to simulate a crash.
    pub fn kill(&self) {
        let mut daemon = self.daemon.lock().expect("not poisoned");
        daemon.kill().expect("is killed");
        daemon.wait().expect("ends");
    }

    pub fn signal(&self, signal: &str) {
        let id = self.daemon.lock().expect("not poisoned").id().to_string();
        let sent = child::command("kill").args([signal, &id]).status();
        assert!(sent.expect("runs").success());
    }

    /// Starts the daemon again after it was killed. The port of its RPC changes.
    pub fn restart(&self) {
        // Kubo cannot listen if the socket file of a crashed daemon still exists.
        let _ = std::fs::remove_file(self.socket());
        *self.daemon.lock().expect("not poisoned") = daemon(self.repository.path());
    }

    /// Returns the address of the RPC as a multiaddr.
    #[must_use]
    pub fn api(&self) -> String {
        let file = self.repository.path().join("api");
        std::fs::read_to_string(file)
            .expect("it was ready")
            .trim()
            .to_owned()
    }

    /// Returns the TCP address of the RPC.
    #[must_use]
    pub fn api_socket(&self) -> std::net::SocketAddr {
        let api = self.api();
        let port = api.rsplit('/').next().expect("a port");
        format!("127.0.0.1:{port}").parse().expect("an address")
    }

    /// Returns the URL of the gateway, which must be enabled in the settings.
    #[must_use]
    pub fn gateway(&self) -> String {
        let file = self.repository.path().join("gateway");
        let url = std::fs::read_to_string(file).expect("it has a gateway");
        url.trim().to_owned()
    }

    /// Returns the path of the RPC socket.
    #[must_use]
    pub fn socket(&self) -> PathBuf {
        self.repository.path().join(SOCKET)
    }

    /// Returns the file that stores a block.
    #[must_use]
    pub fn block_file(&self, cid: &cid::Cid) -> PathBuf {
        let key = data_encoding::BASE32_NOPAD.encode(&cid.hash().to_bytes());
        let shard = &key[key.len() - 3..key.len() - 1];
        self.repository
            .path()
            .join(format!("blocks/{shard}/{key}.data"))
    }

    /// Runs an `ipfs` command until it ends.
    #[must_use]
    pub fn run(&self, args: &[&str]) -> Output {
        let mut command = command(self.repository.path(), args);
        if let Some(auth) = &self.auth {
            command.arg(format!("--api-auth={auth}"));
        }
        command.output().expect("runs")
    }

    /// Runs a command that must succeed, and returns its standard output without the last newline.
    pub fn ok(&self, args: &[&str]) -> String {
        let output = self.run(args);
        assert!(output.status.success(), "{args:?}: {output:?}");
        String::from_utf8_lossy(&output.stdout)
            .trim_end()
            .to_owned()
    }

    /// Returns the address on which the daemon listens over TCP or QUIC.
    #[must_use]
    pub fn address(&self, part: &str) -> String {
        let all = self.ok(&["id", "-f", "<addrs>"]);
        let found = all
            .lines()
            .find(|line| line.contains(part) && !line.contains("webtransport"));
        found.expect("it listens there").to_owned()
    }
}

impl Drop for Kubo {
    fn drop(&mut self) {
        let daemon = self.daemon.get_mut().expect("not poisoned");
        let _ = daemon.kill();
        let _ = daemon.wait();
    }
}

/// Starts a daemon, and waits until it is ready.
fn daemon(repository: &Path) -> Child {
    let mut daemon = command(repository, &["daemon"])
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("starts");
    let mut lines = BufReader::new(daemon.stdout.take().expect("piped")).lines();
    let is_ready =
        |line: std::io::Result<String>| line.is_ok_and(|line| line.contains("Daemon is ready"));
    assert!(lines.any(is_ready), "Kubo does not get ready");
    // Keep reading: the daemon would block on a full pipe.
    std::thread::spawn(move || lines.for_each(drop));
    daemon
}

fn command(repository: &Path, args: &[&str]) -> Command {
    let mut command = child::command(tools::go("kubo").join("ipfs"));
    command
        .env_clear()
        .env("IPFS_PATH", repository)
        .env("HOME", repository)
        .env("IPFS_TELEMETRY", "off")
        .stdin(Stdio::null())
        .args(args);
    command
}
