//! PostgreSQL server of a drill. Its files and its only socket are in the private directory, so no live server is involved.

use std::{
    fs::{self, DirBuilder, Permissions},
    os::unix::{
        ffi::OsStrExt,
        fs::{DirBuilderExt, PermissionsExt, chown},
        process::CommandExt,
    },
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use protocol::block::sha256;
use snapshot::progress::Progress;

use super::{
    DrillError,
    error::at,
    scratch::Scratch,
    tool::{Running, Tool},
};

pub(super) const PORT: &str = "5432";
/// Directories in which distributions install each major version, with the start of its name.
const INSTALLATIONS: [(&str, &str); 2] = [("/usr/lib/postgresql", ""), ("/usr", "pgsql-")];
/// The data is deleted afterwards, so nothing needs to be durable or replicated.
const SETTINGS: [&str; 8] = [
    "listen_addresses=",
    "fsync=off",
    "full_page_writes=off",
    "wal_level=minimal",
    "max_wal_senders=0",
    "autovacuum=off",
    // `psql` restores in one transaction, which locks all tables.
    "max_locks_per_transaction=1024",
    // Otherwise parallel queries would put rows into /dev/shm.
    "dynamic_shared_memory_type=mmap",
];

#[derive(Debug)]
pub(super) struct Server {
    _running: Running,
    /// Directory with the socket.
    pub(super) directory: PathBuf,
    /// Role that owns the databases. Its name is random, so that no other server accepts it.
    pub(super) role: String,
    superuser: String,
}

impl Server {
    /// Starts a server, if possible of the major version in `version`. Only with `is_trusted` does a superuser restore.
    pub(super) fn start(
        scratch: &Scratch,
        version: Option<&str>,
        is_trusted: bool,
        progress: &Progress,
    ) -> Result<Self, DrillError> {
        let programs = programs(scratch, version).ok_or(DrillError::NoPostgres)?;
        let directory = scratch.outer().join("pg");
        let user = create_directory(&directory)?;
        let data = directory.join("data");
        let tool = |name: &'static str| {
            // With this signal, the server stops at once, and frees its shared memory.
            let tool = Tool::stopped_by(scratch, name, programs.join(name), "QUIT");
            let mut tool = tool.without_environment().args(["-D"]).args([&data]);
            tool.command
                .current_dir(&directory)
                .env("TMPDIR", &directory);
            if let Some((uid, gid)) = user {
                tool.command.uid(uid).gid(gid);
            }
            tool
        };
        let random = HEXLOWER.encode(&sha256(directory.as_os_str().as_bytes())[..8]);
        let (role, superuser) = (format!("drill_{random}"), format!("drill_admin_{random}"));
        let options = [
            "--no-sync",
            "--no-locale",
            "--encoding=UTF8",
            "--auth=trust",
            "-U",
        ];
        tool("initdb")
            .args(options)
            .args([&superuser])
            .run(progress)?;
        let settings = SETTINGS.iter().flat_map(|setting| ["-c", setting]);
        let server = tool("postgres").args(settings).args(["-p", PORT, "-k"]);
        let mut running = server.args([&directory]).start()?;
        running.wait_until(progress, || {
            let status = fs::read_to_string(data.join("postmaster.pid"));
            status.is_ok_and(|status| status.trim_end().ends_with("ready"))
        })?;
        let server = Self {
            _running: running,
            directory,
            role,
            superuser,
        };
        let rights = if is_trusted { "SUPERUSER" } else { "" };
        let create = format!("CREATE ROLE {} LOGIN {rights}", server.role);
        // A source can have the name `postgres`.
        server.administer(scratch, &[&create, "DROP DATABASE postgres"], progress)?;
        Ok(server)
    }

    /// Creates an empty database, and returns its URL. `name` and `encoding` must not need escapes.
    pub(super) fn create_database(
        &self,
        scratch: &Scratch,
        name: &str,
        encoding: &str,
        progress: &Progress,
    ) -> Result<String, DrillError> {
        let role = &self.role;
        let create = format!(
            "CREATE DATABASE \"{name}\" OWNER {role} TEMPLATE template0 ENCODING '{encoding}'"
        );
        self.administer(scratch, &[&create], progress)?;
        Ok(self.url(&self.role, name))
    }

    fn administer(
        &self,
        scratch: &Scratch,
        statements: &[&str],
        progress: &Progress,
    ) -> Result<(), DrillError> {
        let psql = psql(scratch, &self.url(&self.superuser, "template1"));
        let statements = statements.iter().flat_map(|statement| ["-c", statement]);
        psql.args(statements).run(progress).map(drop)
    }

    fn url(&self, role: &str, database: &str) -> String {
        let host = percent_encoded(self.directory.as_os_str().as_bytes());
        let parameters = connectors::postgres::without_environment();
        format!("postgres://{role}@{host}:{PORT}/{database}?{parameters}")
    }
}

/// Returns a `psql` that prints only values, and stops at the first error.
pub(super) fn psql<'a>(scratch: &'a Scratch, url: &str) -> Tool<'a> {
    let psql = Tool::new(scratch, "psql", "psql").without_environment();
    psql.args(["-XqAt", "-v", "ON_ERROR_STOP=1", "-d", for_tools(url)])
}

/// Removes the parameters from a URL of this server. Tools run without the environment, and older ones lack some parameters.
pub(super) fn for_tools(url: &str) -> &str {
    url.split_once('?').map_or(url, |(start, _)| start)
}

pub(super) fn percent_encoded(bytes: &[u8]) -> String {
    let encode = |&byte: &u8| match byte.is_ascii_alphanumeric() || b"-._".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    bytes.iter().map(encode).collect()
}

/// Creates the directory of the server. PostgreSQL refuses to run as root: then returns the user and group that own it.
fn create_directory(path: &Path) -> Result<Option<(u32, u32)>, DrillError> {
    DirBuilder::new()
        .mode(0o700)
        .create(path)
        .map_err(at(path))?;
    if !rustix::process::geteuid().is_root() {
        return Ok(None);
    }
    let users = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let ids = |name: &str| {
        let line = users.lines().find_map(|line| line.strip_prefix(name))?;
        let mut ids = line.split(':').skip(1).map(str::parse::<u32>);
        Some((ids.next()?.ok()?, ids.next()?.ok()?))
    };
    let user = ids("postgres:").or_else(|| ids("nobody:"));
    let (uid, gid) = user.ok_or(DrillError::NoPostgresUser)?;
    chown(path, Some(uid), Some(gid)).map_err(at(path))?;
    let outer = path.parent().expect("it is in the scratch directory");
    fs::set_permissions(outer, Permissions::from_mode(0o711)).map_err(at(outer))?;
    Ok(Some((uid, gid)))
}

/// Returns the directory with `initdb` and `postgres`: one in `PATH`, or the oldest version that is not older than the
/// source, or the newest one.
fn programs(scratch: &Scratch, version: Option<&str>) -> Option<PathBuf> {
    let is_complete =
        |bin: &PathBuf| bin.join("initdb").is_file() && bin.join("postgres").is_file();
    if let Some(bin) = std::env::split_paths(&scratch.search_path).find(is_complete) {
        return Some(bin);
    }
    let major = |text: &str| text.split('.').next()?.parse::<u32>().ok();
    let mut installed = Vec::new();
    for (parent, prefix) in INSTALLATIONS {
        for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
            let name = entry.file_name();
            let number = name
                .to_str()
                .and_then(|name| major(name.strip_prefix(prefix)?));
            installed.extend(number.zip(Some(entry.path().join("bin")).filter(is_complete)));
        }
    }
    installed.sort();
    let wanted = version.and_then(major).unwrap_or(u32::MAX);
    let fitting = installed.iter().find(|(number, _)| *number >= wanted);
    fitting.or(installed.last()).map(|(_, bin)| bin.clone())
}
