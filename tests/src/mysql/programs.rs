//! Finds the programs of MySQL and MariaDB, and creates their data directories.

use std::{
    ffi::OsString,
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::OnceLock,
};

use super::{MysqlServer, option};
use crate::{child, program::CommandOutput, tools};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flavor {
    /// MySQL 8.4, from conda-forge.
    Mysql,
    /// The installed MariaDB, which is 10.11 on Debian 12.
    Mariadb,
    /// From conda-forge, for the long tests only.
    Mysql57,
    /// From conda-forge, for the long tests only.
    Mysql9,
}

impl Flavor {
    /// Servers on which each shared test runs.
    pub const ALL: [Self; 2] = [Self::Mysql, Self::Mariadb];

    /// Returns the server that all tests of this process share. Change none of its global settings.
    #[must_use]
    pub fn shared(self) -> &'static MysqlServer {
        static SERVERS: [OnceLock<MysqlServer>; 4] = [const { OnceLock::new() }; 4];
        SERVERS[self as usize].get_or_init(|| MysqlServer::start(self, &[]))
    }

    #[must_use]
    pub fn client_program(self) -> PathBuf {
        self.program("mysql", "mariadb")
    }

    /// Returns a value of `PATH` in which a drill finds the server and its client.
    #[must_use]
    pub fn search_path(self) -> OsString {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let own = self.server_program().parent().map(Path::to_owned);
        let all = own.into_iter().chain(std::env::split_paths(&path));
        std::env::join_paths(all).expect("plain paths")
    }

    pub(super) fn server_program(self) -> PathBuf {
        let program = self.program("mysqld", "/usr/sbin/mariadbd");
        let advice = "MariaDB is needed for this test: apt-get install mariadb-server-core";
        assert!(program.is_file(), "{advice}");
        program
    }

    pub(super) fn program(self, of_mysql: &str, of_mariadb: &str) -> PathBuf {
        crate::part::needs_more("MySQL");
        match self {
            Self::Mysql => tools::installed("mysqld").with_file_name(of_mysql),
            Self::Mysql57 => tools::installed("mysqld-5.7").with_file_name(of_mysql),
            Self::Mysql9 => tools::installed("mysqld-9").with_file_name(of_mysql),
            Self::Mariadb => of_mariadb.into(),
        }
    }

    /// Returns the options for a small and fast server. It is not safe against power loss, which does not matter for test data.
    pub(super) fn options(self) -> impl Iterator<Item = &'static str> {
        let common = "--innodb-buffer-pool-size=64M --innodb-flush-log-at-trx-commit=0 --innodb-doublewrite=0 \
            --innodb-flush-method=nosync --innodb-use-native-aio=0 --performance-schema=0 --character-set-server=utf8mb4";
        let own = match self {
            Self::Mysql57 => "--innodb-log-file-size=8M",
            Self::Mysql | Self::Mysql9 => {
                "--innodb-redo-log-capacity=32M --mysqlx=0 --skip-log-bin"
            }
            Self::Mariadb => "--innodb-log-file-size=32M --debug-no-sync",
        };
        common.split(' ').chain(own.split(' '))
    }

    /// Creates `data` in a directory, as a copy of one that is initialised once for each version.
    pub(super) fn copy_template(self, directory: &Path) {
        static TEMPLATES: [OnceLock<PathBuf>; 4] = [const { OnceLock::new() }; 4];
        let template = TEMPLATES[self as usize].get_or_init(|| self.template());
        let mut copy = child::command("cp");
        run(copy.arg("-R").arg(template).arg(directory.join("data")));
    }

    fn template(self) -> PathBuf {
        let mut key = run(child::command(self.server_program()).args(["--no-defaults", "-V"]));
        key.extend(self.options());
        let tools = Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("target/tools");
        let hash = blake3::hash(key.as_bytes()).to_hex();
        let template = tools.join(format!("mysql-data-{}", &hash[..16]));
        if !template.exists() {
            fs::create_dir_all(&tools).expect("creates");
            let new = tempfile::tempdir_in(&tools).expect("a temporary directory");
            self.initialise(new.path(), &[]);
            // Another process can be faster.
            let renamed = fs::rename(new.path().join("data"), &template);
            assert!(template.exists(), "{renamed:?}");
        }
        template
    }

    /// Creates `data` in a directory. The account `root` has no password.
    pub(super) fn initialise(self, directory: &Path, options: &[&str]) {
        let data = directory.join("data");
        let mut command = child::command(self.program("mysqld", "mariadb-install-db"));
        command.arg("--no-defaults").args(match self {
            Self::Mysql | Self::Mysql57 | Self::Mysql9 => ["--initialize-insecure"].as_slice(),
            Self::Mariadb => &[
                "--auth-root-authentication-method=normal",
                "--skip-test-db",
                "--skip-name-resolve",
            ],
        });
        command.args([option("datadir", &data), option("tmpdir", directory)]);
        run(command.args(self.options()).args(options));
        if self != Self::Mariadb {
            // A replica needs a UUID of its own.
            fs::remove_file(data.join("auto.cnf")).expect("removes");
        }
    }
}

fn run(command: &mut Command) -> String {
    CommandOutput::run(command).succeeded().stdout
}
