//! Finds the programs of PostgreSQL, and runs them as another user than root, which they refuse.

use std::{
    ffi::OsStr,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::Command,
    sync::LazyLock,
};

use crate::child;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// The newest installed one, which is 15 on Debian 12.
    Debian,
    /// 18, from conda-forge.
    Newest,
}

impl Version {
    pub(super) fn directory(self) -> PathBuf {
        static NEWEST: LazyLock<PathBuf> = LazyLock::new(|| {
            let mut install = child::command(concat!(env!("CARGO_MANIFEST_DIR"), "/tools/run"));
            let output = install
                .args(["pg_config", "--bindir"])
                .output()
                .expect("starts");
            super::assert_success("tests/tools/run pg_config", &output);
            String::from_utf8_lossy(&output.stdout).trim_end().into()
        });
        match self {
            Self::Debian => binaries(),
            Self::Newest => {
                crate::part::needs_more("PostgreSQL 18");
                NEWEST.clone()
            }
        }
    }

    /// Returns a command that does not run as root.
    pub(super) fn unprivileged(self, program: impl AsRef<OsStr>) -> Command {
        let mut command = child::command(&program);
        match (postgres_user(), self) {
            (None, _) => {}
            (Some((uid, gid)), Self::Debian) => drop(command.uid(uid).gid(gid)),
            // Other users may be unable to reach the checkout. In a namespace, root only has another id.
            (Some((uid, gid)), Self::Newest) => {
                command = child::command("unshare");
                command.args([format!("--map-user={uid}"), format!("--map-group={gid}")]);
                command.arg(program);
            }
        }
        command.env("LC_ALL", "C.UTF-8").current_dir("/");
        command
    }

    /// Gives a file to the user of [`Version::unprivileged`].
    pub(super) fn give(self, path: &Path) {
        if let (Some((uid, gid)), Self::Debian) = (postgres_user(), self) {
            std::os::unix::fs::chown(path, Some(uid), Some(gid)).expect("chown");
        }
    }

    /// Creates a directory whose path is short enough for a socket. The caller removes it.
    pub(super) fn temporary_directory(self) -> PathBuf {
        let directory = tempfile::Builder::new().prefix("pg-").tempdir_in("/tmp");
        let directory = directory.expect("a temporary directory").keep();
        self.give(&directory);
        directory
    }
}

/// Returns the directory with the programs of the newest installed server.
fn binaries() -> PathBuf {
    let debian = std::fs::read_dir("/usr/lib/postgresql")
        .into_iter()
        .flatten();
    let mut found: Vec<(u32, PathBuf)> = debian
        .filter_map(|entry| {
            let path = entry.ok()?.path();
            let version = path.file_name()?.to_str()?.parse().ok()?;
            Some((version, path.join("bin")))
        })
        .collect();
    found.sort();
    let path = std::env::var_os("PATH").unwrap_or_default();
    found
        .into_iter()
        .rev()
        .map(|(_, dir)| dir)
        .chain(std::env::split_paths(&path))
        .find(|dir| ["initdb", "pg_ctl", "psql", "pg_dump"].iter().all(|name| dir.join(name).is_file()))
        .expect("PostgreSQL is needed for this test: apt-get install postgresql postgresql-contrib, or put initdb, pg_ctl, psql and pg_dump into PATH")
}

/// Returns the user and group id of `postgres` if the tests run as root, because the server refuses to run as root.
fn postgres_user() -> Option<(u32, u32)> {
    if !rustix::process::geteuid().is_root() {
        return None;
    }
    let users = std::fs::read_to_string("/etc/passwd").expect("/etc/passwd");
    let line = users
        .lines()
        .find(|line| line.starts_with("postgres:"))
        .expect("as root, a user `postgres` is needed: install Debian's postgresql, or run as another user");
    let fields: Vec<&str> = line.split(':').collect();
    Some((
        fields[2].parse().expect("a number"),
        fields[3].parse().expect("a number"),
    ))
}
