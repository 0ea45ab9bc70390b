//! MySQL or MariaDB server of a drill. Its files and its only socket are in the private directory, and it reads no option file.
//!
//! Each database has an account with rights in that database only, so the code of a snapshot reaches no file and no other source.

use std::{
    ffi::{OsStr, OsString},
    fs, io,
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use protocol::block::sha256;
use system::{access, sockets};

use super::{
    address::{Endpoint, encoded},
    literal::quote,
};
use crate::connector::{Program, ScratchError, ScratchOptions, ScratchServer, create_directory};

/// Directories in which packages install a server, and which `PATH` often lacks.
const INSTALLATIONS: [&str; 3] = ["/usr/sbin", "/usr/libexec", "/usr/local/mysql/bin"];
/// The data is deleted afterwards, so nothing needs to be durable or replicated. A version may lack the options with `loose`.
const STORAGE: [&str; 6] = [
    "--skip-log-bin",
    "--innodb-flush-log-at-trx-commit=0",
    "--innodb-doublewrite=0",
    "--loose-innodb-flush-method=nosync",
    "--loose-innodb-use-native-aio=0",
    "--loose-performance-schema=0",
];
const SERVICE: [&str; 5] = [
    "--skip-networking",
    "--event-scheduler=OFF",
    "--local-infile=0",
    "--max-allowed-packet=1G",
    "--character-set-server=utf8mb4",
];
/// Keys for TLS and passwords would only take time to generate.
const OF_MYSQL: [&str; 4] = [
    "--loose-mysqlx=0",
    "--loose-auto-generate-certs=0",
    "--loose-sha256-password-auto-generate-rsa-keys=0",
    "--loose-caching-sha2-password-auto-generate-rsa-keys=0",
];
const OF_MARIADB: [&str; 1] = ["--loose-debug-no-sync"];
const SYSTEM_DATABASES: [&str; 4] = ["information_schema", "mysql", "performance_schema", "sys"];
/// Shell script that runs the client which `load.sh` chooses too.
const CLIENT: &str = r#"exec "$(command -v mysql || echo mariadb)" "$@""#;
const SOCKET: &str = "socket";
const INSTALLER: &str = "mariadb-install-db";

#[derive(Debug)]
pub(super) struct Instance {
    server: PathBuf,
    /// Script that creates the files of MariaDB, or `None` for MySQL.
    installer: Option<PathBuf>,
    directory: PathBuf,
    user: Option<(u32, u32)>,
    /// Home directory of the user's checks. The user of the server cannot write to it.
    home: PathBuf,
}

impl Instance {
    /// Chooses the same kind of server as the source had, because the stock clients do not adapt its SQL.
    pub(super) fn prepare(options: &ScratchOptions<'_>) -> Result<Self, ScratchError> {
        let find = |name| programs(options.search_path, name);
        let (server, installer, name) = match is_mariadb(options.version) {
            true => {
                let found = find("mariadbd").next().zip(find(INSTALLER).next());
                let (server, installer) = found.ok_or(ScratchError::Missing {
                    what: "cannot find the programs of a MariaDB server",
                    hint: "install them (`apt install mariadb-server-core mariadb-client`), or add the directories of `mariadbd` \
                           and `mariadb-install-db` to PATH",
                })?;
                (server, Some(installer), "ma")
            }
            false => {
                let is_mysql = |path: &PathBuf| !path.with_file_name("mariadbd").exists();
                let server = find("mysqld").find(is_mysql).ok_or(ScratchError::Missing {
                    what: "cannot find the programs of a MySQL server",
                    hint: "install MySQL, or add the directory of its `mysqld` to PATH; the `mysqld` of MariaDB cannot stand in",
                })?;
                (server, None, "my")
            }
        };
        let no_user = ScratchError::Missing {
            what: "cannot start the server as root: there is no user `mysql` or `nobody`",
            hint: "add one of these users, or run the drill as another user",
        };
        let directory = options.parent.join(name);
        Ok(Self {
            server,
            installer,
            user: create_directory(&directory, "mysql", no_user)?,
            home: directory.with_extension("home"),
            directory,
        })
    }

    fn program(&self, name: &'static str, path: &Path) -> Program {
        let mut program = Program::new(name).args(["--no-defaults"]).args(STORAGE);
        program
            .args
            .push(option("datadir", self.directory.join("data")));
        (program.path, program.directory) = (path.into(), Some(self.directory.clone()));
        if self.installer.is_some() {
            // With `--user`, the installer would change the owner of installed files.
            program.user = self.user;
            return program.args(OF_MARIADB);
        }
        // MySQL is often unpacked where only root can start it.
        let user = self.user.map(|(uid, _)| format!("--user={uid}"));
        program.args(user).args(OF_MYSQL)
    }

    fn socket(&self) -> PathBuf {
        self.directory.join(SOCKET)
    }

    fn administer(&self, sql: &str) -> Program {
        client(&self.socket(), "root").args([option("execute", sql)])
    }

    /// Returns the account of a database. Its name is random, so that no other server accepts it.
    fn account(&self, database: &str) -> String {
        let seed = [
            self.directory.as_os_str().as_encoded_bytes(),
            database.as_bytes(),
        ];
        format!("drill_{}", HEXLOWER.encode(&sha256(&seed.concat())[..8]))
    }

    /// Returns the account of the user's commands, which has rights in all restored databases.
    fn checker(&self) -> String {
        self.account("")
    }
}

impl ScratchServer for Instance {
    fn suits(&self, version: Option<&str>) -> bool {
        is_mariadb(version) == self.installer.is_some()
    }

    fn initialise(&self) -> Program {
        match &self.installer {
            Some(installer) => self.program(INSTALLER, installer).args([
                "--auth-root-authentication-method=normal",
                "--skip-test-db",
                "--skip-name-resolve",
            ]),
            None => (self.program("mysqld", &self.server)).args(["--initialize-insecure"]),
        }
    }

    fn serve(&self) -> Program {
        // MariaDB cannot forbid files, but only limit them to a directory.
        let (name, files) = match self.installer {
            Some(_) => ("mariadbd", self.directory.as_os_str()),
            None => ("mysqld", "NULL".as_ref()),
        };
        self.program(name, &self.server).args(SERVICE).args([
            option("socket", self.socket()),
            option("pid-file", self.directory.join("pid")),
            option("secure-file-priv", files),
        ])
    }

    fn is_ready(&self) -> bool {
        self.directory.join("pid").exists()
            && sockets::Address::new(&self.directory, SOCKET)
                .and_then(|socket| socket.connect())
                .is_ok()
    }

    fn configure(&self) -> Program {
        self.administer(&format!("CREATE USER {}@localhost", self.checker()))
    }

    fn create_database(&self, name: &str, _schema: &[u8]) -> (Program, String) {
        let (account, name) = (self.account(name), unreserved(name));
        let create = format!(
            "CREATE DATABASE {}; CREATE USER {account}@localhost; GRANT ALL ON {}.* TO {account}@localhost, {}@localhost",
            quote(&name),
            // A grant takes a pattern.
            quote(&name.replace('_', "\\_")),
            self.checker()
        );
        let socket = encoded(&self.socket().to_string_lossy());
        // The empty password overrides `MYSQL_PWD`.
        let url = format!(
            "mysql://{account}@localhost/{name}?socket={socket}&no-defaults=1&ssl-mode=DISABLED&password="
        );
        (self.administer(&create), url)
    }

    fn for_tools(&self, database: &str) -> Vec<OsString> {
        let login = login(&self.socket(), &self.account(database));
        [&[unreserved(database).into()], &login[..]].concat()
    }

    /// Option files override all variables of the clients, and can name a live server. So this replaces the last one, `~/.my.cnf`.
    fn variables(&self, database: &str) -> Result<Vec<(&'static str, OsString)>, ScratchError> {
        let (socket, file) = (self.socket(), self.home.join(".my.cnf"));
        let options = format!(
            "[client]\nprotocol=socket\nhost=localhost\nsocket=\"{}\"\nuser={}\npassword=\"\"\n[mysql]\ndatabase={}\n",
            socket
                .to_string_lossy()
                .replace('\\', "\\\\")
                .replace('"', "\\\""),
            self.checker(),
            unreserved(database)
        );
        write_private(&file, &options).map_err(ScratchError::at(&file))?;
        Ok(vec![
            ("HOME", (&self.home).into()),
            ("MYSQL_UNIX_PORT", socket.into()),
        ])
    }
}

/// Returns the client that prints the values of a query in a database of [`ScratchServer::create_database`].
pub(super) fn query(location: &OsStr, sql: &str) -> Program {
    let endpoint = Endpoint::parse(&location.to_string_lossy(), &|_| None);
    let endpoint = endpoint.expect("this module has made the address");
    let client = client(&endpoint.socket.expect("it has a socket"), &endpoint.user);
    client.args([
        option("database", endpoint.database),
        option("execute", sql),
    ])
}

pub(super) fn hint(program: &str) -> Option<&'static str> {
    matches!(program, "mysqld" | "mariadbd" | INSTALLER).then_some(
        "pass `--scratch DIR` with a short path that the user `mysql` can reach, and that AppArmor or SELinux allow for the \
         server, such as /var/tmp",
    )
}

fn client(socket: &Path, user: &str) -> Program {
    let mut client = Program::new("mysql").args(["-c", CLIENT, "sh"]);
    client.path = "sh".into();
    let output = [
        "--batch",
        "--skip-column-names",
        "--default-character-set=utf8mb4",
    ];
    client.args(login(socket, user)).args(output)
}

fn login(socket: &Path, user: &str) -> [OsString; 3] {
    [
        "--no-defaults".into(),
        option("socket", socket),
        option("user", user),
    ]
}

fn option(name: &str, value: impl AsRef<OsStr>) -> OsString {
    OsString::from_iter([format!("--{name}=").as_ref(), value.as_ref()])
}

/// Writes a file and its directory with modes that no umask widens. The clients ignore an option file that all users can write.
fn write_private(file: &Path, text: &str) -> io::Result<()> {
    let directory = file.parent().expect("it is in the scratch directory");
    access::create_private_directories(directory)?;
    fs::write(file, text)?;
    access::set_mode(file, 0o600)
}

fn is_mariadb(version: Option<&str>) -> bool {
    version.is_some_and(|version| version.ends_with("MariaDB"))
}

/// Returns a name that the server does not use itself.
fn unreserved(name: &str) -> String {
    match SYSTEM_DATABASES.contains(&&*name.to_ascii_lowercase()) {
        true => format!("_{name}"),
        false => name.to_owned(),
    }
}

fn programs(search_path: &OsStr, name: &str) -> impl Iterator<Item = PathBuf> {
    let directories = std::env::split_paths(search_path).chain(INSTALLATIONS.map(PathBuf::from));
    let paths = directories.map(move |directory| directory.join(name));
    paths.filter(|path| path.is_absolute() && path.is_file())
}
