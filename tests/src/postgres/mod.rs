//! A private PostgreSQL server for tests, which is deleted afterwards.
//!
//! Start one server per test binary, and create a database per test:
//!
//! ```no_run
//! use std::sync::{LazyLock, Mutex};
//! use souverain_tests::postgres::PostgresServer;
//!
//! static SERVER: LazyLock<PostgresServer> = LazyLock::new(PostgresServer::start);
//!
//! let url = SERVER.create_database("shop");
//! SERVER.psql(&url, "CREATE TABLE t (a int)");
//! ```
//!
//! The server runs under a guard process: a shell that stops the server and removes its files when its standard input
//! closes. So nothing is left behind, even if the test binary is killed or holds the server in a `static`.

mod certificates;
mod pooler;
mod programs;

use std::{
    ffi::OsStr,
    io::{BufRead, BufReader, Write},
    os::unix::{fs::PermissionsExt, process::CommandExt},
    path::{Path, PathBuf},
    process::{Child, ChildStdin, ChildStdout, Command, Output, Stdio},
    sync::Mutex,
};

pub use certificates::{Authority, Credentials};
pub use pooler::Pooler;
use postgres::{Client, NoTls};
pub use programs::Version;

use crate::{child, ports};

/// Shell script of the guard. It reads the commands `start` and `crash`, and answers each with a line that contains
/// the exit code.
const GUARD: &str = r#"
bin=$1 dir=$2 options=$3
while read -r command; do
    case $command in
    start) "$bin/pg_ctl" start -w -t 120 -s -D "$dir/data" -l "$dir/log" -o "$options" </dev/null >/dev/null 2>&1 ;;
    crash) "$bin/pg_ctl" stop -w -m immediate -s -D "$dir/data" </dev/null >/dev/null 2>&1 ;;
    esac
    echo "$?"
done
"$bin/pg_ctl" stop -w -m immediate -s -D "$dir/data" >/dev/null 2>&1
rm -rf "$dir"
"#;

/// Faster, but not safe against power loss, which does not matter for test data.
const OPTIONS: &str = "-c fsync=off -c full_page_writes=off -c max_connections=60 \
    -c shared_buffers=64MB -c max_wal_size=4GB -c wal_level=minimal -c max_wal_senders=0 \
    -c autovacuum=off -c listen_addresses=127.0.0.1 -c logging_collector=off";

/// Options of a server that can have a standby.
pub const REPLICATED: &str = "-c wal_level=replica -c max_wal_senders=4";

/// Only the roles `scram` and `variable` need their passwords.
const HBA: &str = "local all all trust\nlocal replication all trust\nhost all scram,variable 127.0.0.1/32 scram-sha-256\nhost all all 127.0.0.1/32 trust\n";

/// A running server. Dropping it stops the server and removes its files.
#[derive(Debug)]
pub struct PostgresServer {
    version: Version,
    dir: PathBuf,
    port: u16,
    guard: Child,
    commands: Mutex<Option<(ChildStdin, BufReader<ChildStdout>)>>,
}

impl PostgresServer {
    /// Creates a cluster in a temporary directory, and starts a server. PostgreSQL must be installed.
    #[must_use]
    pub fn start() -> Self {
        Self::start_with("")
    }

    /// Like [`PostgresServer::start`], with additional options of `postgres`, such as `-c ssl=on`.
    #[must_use]
    pub fn start_with(options: &str) -> Self {
        Self::start_version(Version::Debian, options)
    }

    /// Like [`PostgresServer::start_with`], with the programs of one version.
    #[must_use]
    pub fn start_version(version: Version, options: &str) -> Self {
        Self::launch(version, options, |data| {
            let mut init = version.unprivileged(version.directory().join("initdb"));
            init.args(["-U", "postgres", "-E", "UTF8", "--locale=C.UTF-8"]);
            let init = init.args(["-A", "trust", "-N", "-D"]).arg(data).output();
            assert_success("initdb", &init.expect("initdb starts"));
            std::fs::write(data.join("pg_hba.conf"), HBA).expect("pg_hba.conf");
        })
    }

    /// Starts a hot standby with the present data of this server, which needs the options [`REPLICATED`].
    #[must_use]
    pub fn standby(&self) -> Self {
        Self::launch(self.version, REPLICATED, |data| {
            let mut copy = self
                .version
                .unprivileged(self.version.directory().join("pg_basebackup"));
            copy.args(["-R", "-N", "-c", "fast", "-d", &self.url("postgres"), "-D"]);
            assert_success("pg_basebackup", &copy.arg(data).output().expect("starts"));
        })
    }

    /// Starts a server in the data directory that `create` makes.
    fn launch(version: Version, options: &str, create: impl FnOnce(&Path)) -> Self {
        let bin = version.directory();
        let port = ports::reserve();
        let dir = version.temporary_directory();
        create(&dir.join("data"));
        let options = format!(
            "{OPTIONS} -c port={port} -c unix_socket_directories={} {options}",
            dir.display()
        );
        let mut guard = version
            .unprivileged("sh")
            .args(["-c", GUARD, "guard"])
            .args([bin.as_os_str(), dir.as_os_str(), OsStr::new(&options)])
            .process_group(0)
            .current_dir("/")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("sh starts");
        let commands = guard
            .stdin
            .take()
            .zip(guard.stdout.take().map(BufReader::new));
        let server = Self {
            version,
            dir,
            port,
            guard,
            commands: Mutex::new(commands),
        };
        server.restart();
        server
    }

    /// Returns the URL of a database over the Unix socket.
    #[must_use]
    pub fn url(&self, database: &str) -> String {
        let host = self.dir.display().to_string().replace('/', "%2F");
        format!(
            "postgresql://postgres@{host}:{}/{}",
            self.port,
            encoded(database)
        )
    }

    /// Returns the URL of a database over TCP on loopback.
    #[must_use]
    pub fn tcp_url(&self, database: &str) -> String {
        format!(
            "postgresql://postgres@127.0.0.1:{}/{}",
            self.port,
            encoded(database)
        )
    }

    /// Returns the port on 127.0.0.1, which is also part of the socket's name.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the data directory of the server.
    #[must_use]
    pub fn data_directory(&self) -> PathBuf {
        self.dir.join("data")
    }

    /// Creates a database, and returns its URL.
    pub fn create_database(&self, name: &str) -> String {
        self.create_database_with(name, "")
    }

    /// Creates a database with options of `CREATE DATABASE`, and returns its URL.
    pub fn create_database_with(&self, name: &str, options: &str) -> String {
        let name_quoted = name.replace('"', "\"\"");
        self.connect(&self.url("postgres"))
            .batch_execute(&format!("CREATE DATABASE \"{name_quoted}\" {options}"))
            .expect("the database is made");
        self.url(name)
    }

    #[must_use]
    pub fn connect(&self, url: &str) -> Client {
        Client::connect(url, NoTls).expect("the server answers")
    }

    /// Runs SQL with `psql`, and returns the unaligned output. Stops at the first error.
    pub fn psql(&self, url: &str, sql: &str) -> String {
        let output = self
            .tool("psql")
            .args([
                "-X",
                "-q",
                "-A",
                "-t",
                "-v",
                "ON_ERROR_STOP=1",
                "-d",
                url,
                "-c",
                sql,
            ])
            .output()
            .expect("psql starts");
        assert_success("psql", &output);
        String::from_utf8(output.stdout).expect("UTF-8")
    }

    /// Loads a script as a user without this program would: `psql -X -v ON_ERROR_STOP=1 -f FILE`.
    pub fn load(&self, url: &str, file: &Path) {
        let output = self
            .tool("psql")
            .args([
                "-X",
                "-q",
                "-v",
                "ON_ERROR_STOP=1",
                "-o",
                "/dev/null",
                "-d",
                url,
                "-f",
            ])
            .arg(file)
            .output()
            .expect("psql starts");
        assert_success("psql", &output);
    }

    /// Returns a command for a client program of the server's version, such as `pg_dump`.
    #[must_use]
    pub fn tool(&self, name: &str) -> Command {
        let mut command = child::command(self.version.directory().join(name));
        command.env("LC_ALL", "C.UTF-8");
        command
    }

    /// Returns a value of `PATH` in which the program finds the `pg_dump` of this server.
    #[must_use]
    pub fn search_path(&self) -> std::ffi::OsString {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let all = std::env::split_paths(&path).chain([self.version.directory()]);
        std::env::join_paths(all).expect("plain paths")
    }

    /// Writes a file into the data directory. The server reads it after [`PostgresServer::reload`].
    pub fn write_file(&self, name: &str, content: &str) {
        let path = self.data_directory().join(name);
        std::fs::write(&path, content).expect("writes");
        std::fs::set_permissions(&path, PermissionsExt::from_mode(0o600)).expect("chmod");
        self.version.give(&path);
    }

    /// Turns on TLS with a certificate. `clients` is the authority of client certificates.
    pub fn serve_tls(&self, credentials: &Credentials, clients: &Authority) {
        self.write_file("server.crt", &credentials.certificate);
        self.write_file("server.key", &credentials.key);
        self.write_file("clients.crt", &clients.pem());
        self.write_file(
            "postgresql.auto.conf",
            "ssl = on\nssl_ca_file = 'clients.crt'\n",
        );
        self.reload();
    }

    /// Applies changed files. Unlike a signal, a restart shows when it has taken effect.
    pub fn reload(&self) {
        self.crash();
        self.restart();
    }

    /// Stops the server immediately, to simulate a crash.
    pub fn crash(&self) {
        self.command("crash");
    }

    /// Starts the server again after [`PostgresServer::crash`].
    pub fn restart(&self) {
        self.command("start");
    }

    fn command(&self, word: &str) {
        let mut commands = self.commands.lock().expect("no command panicked");
        let (input, output) = commands.as_mut().expect("the guard runs until the drop");
        writeln!(input, "{word}").expect("the guard reads");
        let mut answer = String::new();
        output.read_line(&mut answer).expect("the guard answers");
        let log = std::fs::read_to_string(self.dir.join("log")).unwrap_or_default();
        assert_eq!(answer, "0\n", "cannot {word} PostgreSQL:\n{log}");
    }
}

impl Drop for PostgresServer {
    fn drop(&mut self) {
        if let Ok(mut commands) = self.commands.lock() {
            *commands = None;
        }
        // The guard's standard input is closed: it stops the server, removes the files and exits.
        let _ = self.guard.wait();
    }
}

fn assert_success(program: &str, output: &Output) {
    let complaint = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{program} failed:\n{complaint}");
}

fn encoded(name: &str) -> String {
    name.bytes()
        .map(|b| match b {
            b if b.is_ascii_alphanumeric() => char::from(b).to_string(),
            b => format!("%{b:02X}"),
        })
        .collect()
}
