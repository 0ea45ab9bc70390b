//! Address, login and security settings of a database, with the semantics of libpq.

use std::{
    net::IpAddr,
    path::{Path, PathBuf},
    str::FromStr,
    time::Duration,
};

use secrecy::SecretString;
use system::users;

use super::{
    address::{Environment, Parameters, describe},
    client::{LoginRules, TlsSettings},
    failure::Failure,
    passfile::{self, Login},
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// Longer times would overflow the clock.
const CONNECT_TIMEOUT_SECONDS_MAX: u64 = 86_400;
const DEFAULT_SOCKETS: [&str; 2] = ["/var/run/postgresql", "/tmp"];

/// Server address. An endpoint can have several, which are tried in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Host {
    /// Host name, IP address, or directory of a Unix socket.
    pub(crate) name: String,
    /// Address to connect to instead of resolving the name.
    pub(crate) address: Option<IpAddr>,
    pub(crate) port: u16,
}

/// Kind of server to choose among several, like libpq's `target_session_attrs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServerKind {
    Any,
    ReadWrite,
    ReadOnly,
    Primary,
    Standby,
    PreferStandby,
}

/// Address and login of a database. Debug and error output never contains the password.
#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    pub(crate) hosts: Vec<Host>,
    pub(crate) wanted: ServerKind,
    /// True if the hosts are tried in a random order.
    pub(crate) is_balanced: bool,
    pub(crate) user: String,
    pub(crate) database: String,
    pub(crate) application: Option<String>,
    pub(crate) options: Option<String>,
    pub(crate) connect_timeout: Duration,
    pub(crate) tls: TlsSettings,
    pub(crate) login: LoginRules,
    first_host: Host,
    password: Option<SecretString>,
    passfile: Option<PathBuf>,
}

/// Formats the endpoint as `user@host:port/database`.
impl std::fmt::Display for Endpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let hosts: Vec<String> = self.hosts.iter().map(Host::to_string).collect();
        write!(f, "{}@{}/{}", self.user, hosts.join(","), self.database)
    }
}

impl std::fmt::Display for Host {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.name, self.port)
    }
}

impl Host {
    pub(crate) fn is_socket(&self) -> bool {
        self.address.is_none() && self.name.starts_with(['/', '@'])
    }
}

impl Endpoint {
    /// Returns bytes that identify the database in later exports. They name the first of several hosts, whichever answers, so that
    /// a failover does not begin another series of snapshots.
    pub(crate) fn identity(&self) -> Vec<u8> {
        format!("postgres\0{}/{}", self.first_host, self.database).into_bytes()
    }

    /// Parses an address. Missing parts come from the service file and the environment of the process.
    pub(crate) fn from_url(address: &str) -> Result<Self, Failure> {
        Self::parse(address, &crate::variables::value)
    }

    /// Parses an address. Missing parts come from `environment`.
    pub(crate) fn parse(address: &str, environment: Environment<'_>) -> Result<Self, Failure> {
        let mut given = Parameters::parse(address)?;
        given.complete(environment)?;
        let variable = |name: &str| environment(name).filter(|value| !value.is_empty());
        let text = |key: &str| given.text(key).map(str::to_owned);
        let user = text("user")
            .or_else(|| user_name(users::id()))
            .or_else(|| variable("USER"))
            .ok_or_else(|| {
                Failure::new("the address has no user", "write USER@ before the host")
            })?;
        let home = variable("HOME").map(PathBuf::from);
        let hosts = hosts(&given)?;
        let kinds = [
            ("any", ServerKind::Any),
            ("read-write", ServerKind::ReadWrite),
            ("read-only", ServerKind::ReadOnly),
            ("primary", ServerKind::Primary),
            ("standby", ServerKind::Standby),
            ("prefer-standby", ServerKind::PreferStandby),
        ];
        let orders = [("disable", false), ("random", true)];
        Ok(Self {
            first_host: hosts[0].clone(),
            hosts,
            wanted: (given.choice("target_session_attrs", &kinds)?).unwrap_or(ServerKind::Any),
            is_balanced: given.choice("load_balance_hosts", &orders)? == Some(true),
            database: text("dbname").unwrap_or_else(|| user.clone()),
            user,
            application: text("application_name"),
            options: text("options"),
            connect_timeout: connect_timeout(&given)?,
            tls: TlsSettings::new(&given, home.as_deref())?,
            login: LoginRules::new(&given)?,
            password: given.secret("password"),
            passfile: (text("passfile").map(PathBuf::from))
                .or_else(|| passfile::of_windows(variable("APPDATA")?.as_ref()))
                .or_else(|| home.map(|home| home.join(".pgpass"))),
        })
    }

    /// Returns the password for a host, from the address or the password file.
    pub(crate) fn password(&self, host: &Host) -> Option<SecretString> {
        self.password.clone().or_else(|| {
            let is_default = DEFAULT_SOCKETS.contains(&host.name.as_str());
            let login = Login {
                host: if is_default { "localhost" } else { &host.name },
                port: host.port,
                database: &self.database,
                user: &self.user,
            };
            passfile::find(self.passfile.as_ref()?, login)
        })
    }

    /// Returns the advice for a missing or wrong password, with the one file that is read.
    pub(crate) fn password_hint(&self) -> String {
        let Some(file) = self.passfile.as_deref().map(Path::display) else {
            return "set the password in PGPASSWORD".to_owned();
        };
        match self.password {
            Some(_) => format!(
                "correct the password in the address or in PGPASSWORD; while it is there, none in {file} counts"
            ),
            None => format!("set the password in PGPASSWORD or in {file}, which only you may read"),
        }
    }
}

fn connect_timeout(given: &Parameters) -> Result<Duration, Failure> {
    let seconds = given.text("connect_timeout").unwrap_or("0");
    Ok(match number::<i64>("connect_timeout", seconds)? {
        ..=0 => CONNECT_TIMEOUT,
        seconds => {
            Duration::from_secs(seconds.unsigned_abs().clamp(2, CONNECT_TIMEOUT_SECONDS_MAX))
        }
    })
}

/// Returns at least one host.
fn hosts(given: &Parameters) -> Result<Vec<Host>, Failure> {
    let list = |key| given.text(key).into_iter().flat_map(|list| list.split(','));
    let port = |text: &str| match text {
        "" => Ok(5432),
        text => number("port", text),
    };
    let address = |text: &str| match text {
        "" => Ok(None),
        text => number("hostaddr", text).map(Some),
    };
    let ports: Vec<u16> = list("port").map(port).collect::<Result<_, _>>()?;
    let addresses: Vec<Option<IpAddr>> = list("hostaddr").map(address).collect::<Result<_, _>>()?;
    let mut names: Vec<&str> = list("host").collect();
    if names.is_empty() {
        names = vec![""; addresses.len().max(1)];
    }
    if ports.len() > 1 && ports.len() != names.len()
        || !addresses.is_empty() && addresses.len() != names.len()
    {
        return Err(Failure::new(
            "the address has different numbers of hosts, ports and addresses",
            "give one port for all hosts, or one for each",
        ));
    }
    let host = |(i, name): (usize, &str)| {
        let address = addresses.get(i).copied().flatten();
        let port = ports.get(i).or(ports.first()).copied().unwrap_or(5432);
        let name = match (name, address) {
            ("", Some(address)) => address.to_string(),
            ("", None) => default_host(port).to_owned(),
            _ => name.to_owned(),
        };
        Host {
            name,
            address,
            port,
        }
    };
    Ok(names.into_iter().enumerate().map(host).collect())
}

fn default_host(port: u16) -> &'static str {
    let has_socket = |dir: &&str| Path::new(dir).join(format!(".s.PGSQL.{port}")).exists();
    DEFAULT_SOCKETS
        .into_iter()
        .find(has_socket)
        .unwrap_or("localhost")
}

fn number<T: FromStr>(key: &str, text: &str) -> Result<T, Failure> {
    text.trim().parse().map_err(|_| {
        let message = format!("{} is malformed", describe(key));
        Failure::new(message, "correct it in the address or in the variable")
    })
}

/// Returns the name of a user of the system.
pub(crate) fn user_name(uid: u32) -> Option<String> {
    let uid = uid.to_string();
    let users = std::fs::read_to_string("/etc/passwd").ok()?;
    users.lines().find_map(|line| {
        let mut fields = line.split(':');
        let name = fields.next()?;
        (fields.nth(1)? == uid).then(|| name.to_owned())
    })
}

#[cfg(test)]
mod tests;
