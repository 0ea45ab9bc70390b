//! A private S3 server for tests: SeaweedFS, installed from conda-forge below `target/tools`.
//!
//! The server needs over two seconds to start, so share one in a `static`, and create a bucket per test. It runs under a guard
//! process: a shell that kills the server and removes its files when its standard input closes.

use std::{
    fs,
    io::{Seek, Write},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    os::unix::{fs::OpenOptionsExt, process::CommandExt},
    path::{Path, PathBuf},
    process::{Child, Stdio},
    time::{Duration, Instant},
};

use crate::{child, ports, tools};

const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Shell script of the guard. Lines start and kill the server in turn. SeaweedFS creates sockets in `/tmp`, which are named after its ports.
const GUARD: &str = r#"
dir=$1 ports=$2
shift 2
while read -r _; do
    (cd "$dir" && exec "$@") </dev/null >"$dir/log" 2>&1 &
    read -r _
    kill -9 $! 2>/dev/null
    wait
    for port in $ports; do rm -f /tmp/seaweedfs-*-"$port".sock; done
done
rm -rf "$dir"
"#;

/// With an idle timeout, the server sometimes closes a connection only when that time is over, and the proxy waits for it.
const OPTIONS: &str = "-logtostderr server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.peers=none \
    -master.telemetry=false -master.volumeSizeLimitMB=1024 -volume.max=1000 -volume.minFreeSpace=0 -s3 \
    -s3.config=users.json -s3.port.iceberg=0 -s3.idleTimeout=0";

/// Options that each take a port. Clients use the first.
const PORTS: [&str; 8] = [
    "s3.port",
    "s3.port.grpc",
    "master.port",
    "master.port.grpc",
    "volume.port",
    "volume.port.grpc",
    "filer.port",
    "filer.port.grpc",
];

/// Access key, secret key and permissions.
type User = (&'static str, &'static str, &'static [&'static str]);

const FULL: User = ("full", "full-s3cret", &["Admin", "Read", "Write", "List"]);
const WITHOUT_LIST: User = ("nolist", "nolist-s3cret", &["Read", "Write"]);
const ANYBODY: User = ("anonymous", "unused", FULL.2);

/// A running server. Dropping it stops the server and removes its files.
#[derive(Debug)]
pub struct S3 {
    directory: PathBuf,
    address: SocketAddr,
    guard: Child,
}

impl S3 {
    /// Starts a server without buckets, and waits until it listens.
    #[must_use]
    pub fn start() -> Self {
        Self::start_with(&[FULL, WITHOUT_LIST])
    }

    /// Starts a server that also serves requests without a signature.
    #[must_use]
    pub fn start_public() -> Self {
        Self::start_with(&[FULL, ANYBODY])
    }

    fn start_with(users: &[User]) -> Self {
        let program = tools::installed("weed");
        let directory = tempfile::Builder::new().prefix("s3-").tempdir();
        let directory = directory.expect("a temporary directory").keep();
        write_users(&directory, users);
        let ports = PORTS.map(|_| ports::reserve());
        let options = PORTS.iter().zip(&ports);
        let guard = child::command("sh")
            .args(["-c", GUARD, "guard"])
            .arg(&directory)
            .arg(ports.map(|port| port.to_string()).join(" "))
            .arg(program)
            .args(OPTIONS.split(' '))
            .args(options.map(|(option, port)| format!("-{option}={port}")))
            // One volume for each bucket, instead of seven.
            .env("WEED_MASTER_VOLUME_GROWTH_COPY_1", "1")
            .process_group(0)
            .stdin(Stdio::piped())
            .spawn()
            .expect("sh starts");
        let server = Self {
            directory,
            address: (Ipv4Addr::LOCALHOST, ports[0]).into(),
            guard,
        };
        server.restart();
        server
    }

    /// Kills the server, which keeps its files.
    pub fn crash(&self) {
        self.switch(false);
    }

    /// Starts the server again after [`S3::crash`], and waits until it listens.
    pub fn restart(&self) {
        self.switch(true);
    }

    fn switch(&self, listens: bool) {
        let mut guard = self.guard.stdin.as_ref().expect("is piped");
        writeln!(guard).expect("the guard reads");
        let started = Instant::now();
        while TcpStream::connect(self.address).is_ok() != listens {
            let log = || fs::read_to_string(self.directory.join("log"));
            assert!(started.elapsed() < START_TIMEOUT, "{:?}", log());
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the URL of the server, without a slash at the end.
    #[must_use]
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Returns a file of mode 0600 with the credentials of a user who may do everything.
    #[must_use]
    pub fn credentials(&self) -> PathBuf {
        self.directory.join(FULL.0)
    }

    /// Returns a file of mode 0600 with the credentials of a user who may read and write objects, but not list them.
    #[must_use]
    pub fn credentials_without_list(&self) -> PathBuf {
        self.directory.join(WITHOUT_LIST.0)
    }

    /// Creates a bucket. A bucket with object lock also keeps versions.
    pub fn create_bucket(&self, name: &str, with_object_lock: bool) {
        let lock = [("x-amz-bucket-object-lock-enabled", "true")];
        let headers: &[_] = if with_object_lock { &lock } else { &[] };
        let (status, body) = self.request("PUT", &format!("/{name}"), headers, b"");
        assert_eq!(status, 200, "{}", String::from_utf8_lossy(&body));
    }

    /// Sends a request, signed by the user who may do everything. Returns the status and the body of the answer.
    pub fn request(
        &self,
        method: &str,
        path_and_query: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> (u16, Vec<u8>) {
        let mut input = tempfile::tempfile().expect("a temporary file");
        input.write_all(body).expect("writes");
        input.rewind().expect("seeks");
        let mut curl = child::command("curl");
        curl.args(["-q", "-sS", "--noproxy", "*", "-w", "%{http_code}"])
            .args(["--aws-sigv4", "aws:amz:us-east-1:s3"])
            .args(["-u", &format!("{}:{}", FULL.0, FULL.1)])
            .args(["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]);
        for (name, value) in headers {
            curl.args(["-H", &format!("{name}: {value}")]);
        }
        if !body.is_empty() {
            if headers.iter().all(|(name, _)| *name != "content-type") {
                curl.args(["-H", "content-type: application/octet-stream"]);
            }
            curl.args(["--data-binary", "@-"]);
        }
        match method {
            "HEAD" => curl.arg("--head"),
            _ => curl.args(["-X", method]),
        };
        curl.arg(self.endpoint() + &canonical(path_and_query));
        let output = curl.stdin(input).output().expect("curl is installed");
        assert!(output.status.success(), "{output:?}");
        let (body, status) = output.stdout.split_at(output.stdout.len() - 3);
        let status = String::from_utf8_lossy(status).parse().expect("a status");
        (status, body.to_vec())
    }
}

impl Drop for S3 {
    fn drop(&mut self) {
        // Waiting closes the standard input of the guard.
        let _ = self.guard.wait();
    }
}

/// Writes the list of users for the server, and a file of credentials for each user.
fn write_users(directory: &Path, users: &[User]) {
    let identities = users.iter().map(|(key, secret, actions)| {
        let mut options = fs::OpenOptions::new();
        options.write(true).create_new(true).mode(0o600);
        let mut file = options.open(directory.join(key)).expect("creates");
        writeln!(file, "AWS_ACCESS_KEY_ID={key}").expect("writes");
        writeln!(file, "AWS_SECRET_ACCESS_KEY={secret}").expect("writes");
        let credentials = serde_json::json!([{ "accessKey": key, "secretKey": secret }]);
        serde_json::json!({ "name": key, "credentials": credentials, "actions": actions })
    });
    let users = serde_json::json!({ "identities": Vec::from_iter(identities) });
    fs::write(directory.join("users.json"), users.to_string()).expect("writes");
}

/// Sorts and encodes a query as signatures require. Before version 8, curl signs the query as it is.
fn canonical(path_and_query: &str) -> String {
    let Some((path, query)) = path_and_query.split_once('?') else {
        return path_and_query.to_owned();
    };
    let pairs = query.split('&');
    let mut pairs: Vec<_> = pairs
        .map(|pair| pair.split_once('=').unwrap_or((pair, "")))
        .collect();
    pairs.sort_unstable();
    let encode = |(name, value): (&str, &str)| format!("{name}={}", value.replace('/', "%2F"));
    let pairs: Vec<_> = pairs.into_iter().map(encode).collect();
    format!("{path}?{}", pairs.join("&"))
}
