//! PostgreSQL server of a drill. Its files and its only socket are in the private directory, so no live server is involved.

use std::{
    ffi::{OsStr, OsString},
    fs,
    path::PathBuf,
};

use data_encoding::HEXLOWER;
use protocol::block::sha256;

use super::{address::without_environment, restore::source_encoding};
use crate::connector::{Program, ScratchError, ScratchOptions, ScratchServer, create_directory};

const PORT: &str = "5432";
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
pub(super) struct Cluster {
    programs: PathBuf,
    /// Directory with the socket.
    directory: PathBuf,
    user: Option<(u32, u32)>,
    /// Role that owns the databases. Its name is random, so that no other server accepts it.
    role: String,
    superuser: String,
    is_trusted: bool,
}

impl Cluster {
    pub(super) fn prepare(options: &ScratchOptions<'_>) -> Result<Self, ScratchError> {
        let programs = programs(options.search_path, options.version)
            .ok_or(missing("cannot find the programs of a PostgreSQL server"))?;
        let no_user = "cannot start PostgreSQL as root: there is no user `postgres` or `nobody`";
        let directory = options.parent.join("pg");
        let random = HEXLOWER.encode(&sha256(directory.as_os_str().as_encoded_bytes())[..8]);
        Ok(Self {
            programs,
            user: create_directory(&directory, "postgres", missing(no_user))?,
            directory,
            role: format!("drill_{random}"),
            superuser: format!("drill_admin_{random}"),
            is_trusted: options.is_trusted,
        })
    }

    fn program(&self, name: &'static str) -> Program {
        Program {
            name,
            path: self.programs.join(name),
            args: vec!["-D".into(), self.directory.join("data").into()],
            // With this signal, the server stops at once, and frees its shared memory.
            stop_signal: "QUIT",
            directory: Some(self.directory.clone()),
            user: self.user,
        }
    }

    fn administer(&self, statements: &[&str]) -> Program {
        let statements = statements.iter().flat_map(|statement| ["-c", statement]);
        psql(&self.url(&self.superuser, "template1")).args(statements)
    }

    fn url(&self, role: &str, database: &str) -> String {
        let host = percent_encoded(self.directory.as_os_str().as_encoded_bytes());
        format!(
            "postgres://{role}@{host}:{PORT}/{database}?{}",
            without_environment()
        )
    }
}

impl ScratchServer for Cluster {
    fn suits(&self, _version: Option<&str>) -> bool {
        true
    }

    fn initialise(&self) -> Program {
        let options = [
            "--no-sync",
            "--no-locale",
            "--encoding=UTF8",
            "--auth=trust",
        ];
        self.program("initdb")
            .args(options)
            .args(["-U", &self.superuser])
    }

    fn serve(&self) -> Program {
        let settings = SETTINGS.iter().flat_map(|setting| ["-c", setting]);
        let server = self.program("postgres").args(settings);
        server.args(["-p", PORT, "-k"]).args([&self.directory])
    }

    fn is_ready(&self) -> bool {
        let status = fs::read_to_string(self.directory.join("data/postmaster.pid"));
        status.is_ok_and(|status| status.trim_end().ends_with("ready"))
    }

    fn configure(&self) -> Program {
        let rights = if self.is_trusted { "SUPERUSER" } else { "" };
        let create = format!("CREATE ROLE {} LOGIN {rights}", self.role);
        // A source can have the name `postgres`.
        self.administer(&[&create, "DROP DATABASE postgres"])
    }

    fn create_database(&self, name: &str, schema: &[u8]) -> (Program, String) {
        let (role, encoding) = (&self.role, source_encoding(schema));
        let create = format!(
            "CREATE DATABASE \"{name}\" OWNER {role} TEMPLATE template0 ENCODING '{encoding}'"
        );
        (self.administer(&[&create]), self.url(role, name))
    }

    fn for_tools(&self, database: &str) -> Vec<OsString> {
        vec![for_tools(&self.url(&self.role, database)).into()]
    }

    fn variables(&self, database: &str) -> Result<Vec<(&'static str, OsString)>, ScratchError> {
        Ok(vec![
            ("PGHOST", (&self.directory).into()),
            ("PGPORT", PORT.into()),
            ("PGUSER", (&self.role).into()),
            ("PGDATABASE", database.into()),
        ])
    }
}

/// Returns a `psql` that prints only values, and stops at the first error.
pub(super) fn psql(url: &str) -> Program {
    Program::new("psql").args(["-XqAt", "-v", "ON_ERROR_STOP=1", "-d", for_tools(url)])
}

fn missing(what: &'static str) -> ScratchError {
    let hint = "install the PostgreSQL server (`apt install postgresql`), or add the directory of its `initdb` to PATH";
    ScratchError::Missing { what, hint }
}

/// Removes the parameters from a URL of this server. Tools run without the environment, and older ones lack some parameters.
fn for_tools(url: &str) -> &str {
    url.split_once('?').map_or(url, |(start, _)| start)
}

pub(super) fn percent_encoded(bytes: &[u8]) -> String {
    let encode = |&byte: &u8| match byte.is_ascii_alphanumeric() || b"-._".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    bytes.iter().map(encode).collect()
}

/// Returns the directory with `initdb` and `postgres`: one in `PATH`, or the oldest version that is not older than the
/// source, or the newest one.
fn programs(search_path: &OsStr, version: Option<&str>) -> Option<PathBuf> {
    let is_complete =
        |bin: &PathBuf| bin.join("initdb").is_file() && bin.join("postgres").is_file();
    if let Some(bin) = std::env::split_paths(search_path).find(is_complete) {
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
