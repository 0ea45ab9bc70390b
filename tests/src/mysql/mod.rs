//! MySQL and MariaDB servers for tests, on loopback. They read no option files.
//!
//! Most tests take a new database of a shared server: `Flavor::Mysql.shared().database()`. Tests of TLS, replicas and limits start
//! their own with [`MysqlServer::start`].
//!
//! A server runs under a guard process: a shell that kills the server and removes its files when its standard input closes. So nothing
//! is left behind, even if the test binary is killed.

mod database;
mod programs;

use std::{
    fs,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::atomic::{AtomicU32, Ordering},
    thread,
    time::{Duration, Instant},
};

pub use database::MysqlDatabase;
pub use programs::Flavor;

use crate::{child, ports, program::pipe};

const GUARD: &str = r#"
dir=$1
shift
"$@" </dev/null >"$dir/log" 2>&1 &
read -r _
kill -KILL $!
wait
rm -rf "$dir"
"#;
const START_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A running server. Dropping it kills the server and removes its files.
#[derive(Debug)]
pub struct MysqlServer {
    flavor: Flavor,
    directory: PathBuf,
    port: u16,
    guard: Child,
}

impl MysqlServer {
    /// Starts a private server with additional options, such as `--max-allowed-packet=1M` or `--log-bin=binlog`. Its port is also its
    /// `server_id`.
    #[must_use]
    pub fn start(flavor: Flavor, options: &[&str]) -> Self {
        // The path must be short enough for a socket.
        let directory = tempfile::Builder::new().prefix("my-").tempdir_in("/tmp");
        let directory = directory.expect("a temporary directory");
        // MySQL cannot change this option later.
        let needs_new_files = |option: &&str| option.starts_with("--lower-case-table-names");
        match options.iter().any(needs_new_files) {
            true => flavor.initialise(directory.path(), options),
            false => flavor.copy_template(directory.path()),
        }
        let program = flavor.server_program();
        let directory = directory.keep();
        let port = ports::reserve();
        let paths = [
            ("datadir", "data"),
            ("socket", "socket"),
            ("pid-file", "pid"),
            ("tmpdir", ""),
        ];
        let guard = child::command("sh")
            .args(["-c", GUARD, "guard"])
            .args([&directory, &program])
            .args(["--no-defaults", "--bind-address=127.0.0.1"])
            .args([format!("--port={port}"), format!("--server-id={port}")])
            .args(paths.map(|(name, file)| option(name, &directory.join(file))))
            .args(
                rustix::process::geteuid()
                    .is_root()
                    .then_some("--user=root"),
            )
            .args(flavor.options())
            // This build does not find its messages, and would not say that it is ready.
            .args(
                (flavor == Flavor::Mysql57)
                    .then(|| option("lc-messages-dir", &program.with_file_name("../share/mysql"))),
            )
            .arg("--event-scheduler=OFF")
            .args(options)
            .process_group(0)
            .current_dir(&directory)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("sh starts");
        let server = Self {
            flavor,
            directory,
            port,
            guard,
        };
        server.wait_until_ready();
        server
    }

    #[must_use]
    pub fn flavor(&self) -> Flavor {
        self.flavor
    }

    /// Returns the port on 127.0.0.1.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }

    #[must_use]
    pub fn socket(&self) -> PathBuf {
        self.directory.join("socket")
    }

    /// Creates an empty database with a new name.
    #[must_use]
    pub fn database(&self) -> MysqlDatabase<'_> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        self.create_database(&format!("db{}", COUNT.fetch_add(1, Ordering::Relaxed)))
    }

    #[must_use]
    pub fn create_database(&self, name: &str) -> MysqlDatabase<'_> {
        self.query(&format!("CREATE DATABASE `{}`", name.replace('`', "``")));
        self.named(name)
    }

    /// Returns a database without creating it.
    #[must_use]
    pub fn named(&self, name: &str) -> MysqlDatabase<'_> {
        let name = name.to_owned();
        MysqlDatabase { server: self, name }
    }

    /// Like [`MysqlDatabase::query`], outside of any database.
    pub fn query(&self, sql: &str) -> String {
        output(&mut self.client(), sql.as_bytes())
    }

    /// Returns the stock client as `root`. It prints the values of each statement at once, with tabs between them.
    #[must_use]
    pub fn client(&self) -> Command {
        let mut client = self.tool(&self.flavor.client_program());
        client.args(["--batch", "--raw", "--skip-column-names", "--unbuffered"]);
        client.args(["--binary-mode", "--comments"]);
        client
    }

    fn tool(&self, program: &Path) -> Command {
        let mut tool = child::command(program);
        // MySQL's programs read `~/.mylogin.cnf` even with `--no-defaults`.
        tool.env("HOME", &self.directory);
        tool.args(["--no-defaults", "--user=root", "--max-allowed-packet=1G"]);
        tool.arg("--default-character-set=utf8mb4");
        tool.arg(option("socket", &self.socket()));
        tool
    }

    fn wait_until_ready(&self) {
        let deadline = Instant::now() + START_TIMEOUT;
        loop {
            let log = fs::read_to_string(self.directory.join("log")).unwrap_or_default();
            if log.contains("ready for connections") {
                return;
            }
            let has_failed = log.contains("Aborting") || Instant::now() > deadline;
            assert!(!has_failed, "cannot start {:?}:\n{log}", self.flavor);
            thread::sleep(POLL_INTERVAL);
        }
    }
}

impl Drop for MysqlServer {
    fn drop(&mut self) {
        // This closes the standard input of the guard first.
        let _ = self.guard.wait();
    }
}

fn option(name: &str, path: &Path) -> String {
    format!("--{name}={}", path.display())
}

/// Returns the output of a program without its last newline. Bytes that are not UTF-8 become `\xNN`.
fn output(command: &mut Command, input: &[u8]) -> String {
    let bytes = pipe(command, input);
    let chunks = bytes.strip_suffix(b"\n").unwrap_or(&bytes).utf8_chunks();
    let texts = chunks.map(|chunk| format!("{}{}", chunk.valid(), chunk.invalid().escape_ascii()));
    texts.collect()
}
