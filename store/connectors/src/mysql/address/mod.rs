//! Finds a database from its URL, the option files and the environment, in this order.

mod option_file;
mod parameters;
#[cfg(test)]
mod tests;
mod url;

use std::{
    fmt,
    path::{Path, PathBuf},
    time::Duration,
};

use secrecy::SecretString;

pub(crate) use self::{
    parameters::Parameters,
    url::{encoded, is_url},
};
use super::failure::Failure;

const VARIABLES: [(&str, &str); 4] = [
    ("host", "MYSQL_HOST"),
    ("port", "MYSQL_TCP_PORT"),
    ("socket", "MYSQL_UNIX_PORT"),
    ("password", "MYSQL_PWD"),
];
/// Sockets of the packages of Debian and Red Hat.
const SOCKETS: [&str; 2] = ["/run/mysqld/mysqld.sock", "/var/lib/mysql/mysql.sock"];
const PORT: u16 = 3306;
const TIMEOUT_SECONDS: u16 = 30;

/// Function that returns the value of an environment variable.
pub(crate) type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Database, with all that a login needs.
#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    pub(crate) host: String,
    pub(crate) port: u16,
    /// Unix socket that is used instead of the host.
    pub(crate) socket: Option<PathBuf>,
    pub(crate) database: String,
    pub(crate) user: String,
    pub(crate) password: SecretString,
    pub(crate) timeout: Duration,
    pub(crate) tls: TlsSettings,
    /// File with the RSA key of the server, for a login without TLS.
    pub(crate) public_key: Option<PathBuf>,
    pub(crate) allows_cleartext: bool,
    /// Collations that an import replaces, each with its replacement.
    pub(crate) collations: Vec<(String, String)>,
}

#[derive(Clone, Debug)]
pub(crate) struct TlsSettings {
    pub(crate) mode: TlsMode,
    /// Files and directories with trusted certificates. Without any, the authorities of the system count.
    pub(crate) roots: Vec<PathBuf>,
    pub(crate) revoked: Vec<PathBuf>,
    pub(crate) certificate: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
    pub(crate) needs_tls13: bool,
}

/// Values of `ssl-mode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TlsMode {
    Disabled,
    Preferred,
    Required,
    VerifyCa,
    VerifyIdentity,
}

impl Endpoint {
    pub(crate) fn from_url(url: &str) -> Result<Self, Failure> {
        Self::parse(url, &crate::variables::value)
    }

    pub(crate) fn parse(url: &str, environment: Environment<'_>) -> Result<Self, Failure> {
        let given = Parameters::parse(url)?;
        let mut all = option_file::read(&given, environment)?;
        // A file must not turn off the check that the URL asks for.
        if given.text("ssl-ca").is_some() && tls_mode(&all, false)? < TlsMode::VerifyCa {
            all.values.remove("ssl-mode");
        }
        all.values.extend(given.values.clone());
        for (name, variable) in VARIABLES {
            if let Some(value) = environment(variable) {
                all.values.entry(name).or_insert(value.into());
            }
        }
        all.make_paths_absolute();
        let text = |name| all.text(name).filter(|text| !text.is_empty());
        let path = |name| text(name).map(|path| expanded(path, environment));
        let paths = |names: [&'static str; 2]| Vec::from_iter(names.into_iter().filter_map(path));
        let missing = |what| {
            Failure::new(
                format!("the URL names no {what}"),
                "write mysql://USER@HOST/DATABASE",
            )
        };
        let user = text("user")
            .map(str::to_owned)
            .or_else(|| environment("USER"));
        let roots = paths(["ssl-ca", "ssl-capath"]);
        Ok(Self {
            host: text("host").unwrap_or("localhost").to_lowercase(),
            port: number(&all, "port")?.unwrap_or(PORT),
            socket: socket(&given, &all).map(|path| expanded(path, environment)),
            database: text("database")
                .ok_or_else(|| missing("database"))?
                .to_owned(),
            user: user.or_else(|| environment("LOGNAME")).unwrap_or_default(),
            password: text("password").unwrap_or_default().into(),
            timeout: Duration::from_secs(
                number(&all, "connect-timeout")?
                    .unwrap_or(TIMEOUT_SECONDS)
                    .into(),
            ),
            tls: TlsSettings {
                mode: tls_mode(&all, !roots.is_empty())?,
                roots,
                revoked: paths(["ssl-crl", "ssl-crlpath"]),
                certificate: path("ssl-cert"),
                key: path("ssl-key"),
                needs_tls13: text("tls-version")
                    .is_some_and(|list| list.eq_ignore_ascii_case("TLSv1.3")),
            },
            public_key: path("server-public-key-path"),
            allows_cleartext: all.switch("enable-cleartext-plugin")? == Some(true),
            collations: collations(text("replace-collation").unwrap_or_default())?,
        })
    }

    /// Returns bytes that identify the database in later exports.
    pub(crate) fn identity(&self) -> Vec<u8> {
        format!("mysql\0{self}").into_bytes()
    }
}

/// Writes `HOST:PORT/DATABASE`, where the host can be the path of a socket.
impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.socket {
            Some(path) => write!(f, "{}:{PORT}/{}", path.display(), self.database),
            None => write!(f, "{}:{}/{}", self.host, self.port, self.database),
        }
    }
}

/// Returns the URL for the text of an [`Endpoint`].
pub(crate) fn recorded_url(location: &str) -> Option<String> {
    let (host, rest) = location.rsplit_once(':')?;
    let (port, database) = rest.split_once('/')?;
    let server = match host {
        _ if host.starts_with('/') => encoded(host),
        _ if host.contains(':') => format!("[{host}]:{port}"),
        _ => format!("{}:{port}", encoded(host)),
    };
    Some(format!("mysql://{server}/{}", encoded(database)))
}

/// Passes a text to each parser, for the fuzzer.
pub(crate) fn decode_all(text: &str) {
    option_file::lines(text).for_each(drop);
    if let Ok(given) = Parameters::parse(text) {
        let url = given.public_url();
        let again = Parameters::parse(&url).map(|again| again.public_url());
        assert_eq!(again.ok(), Some(url));
    }
}

/// As in the stock clients, `localhost` means the socket. With a port it means TCP, as in drivers.
fn socket<'a>(given: &Parameters, all: &'a Parameters) -> Option<&'a str> {
    let is_tcp = all
        .text("protocol")
        .is_some_and(|name| name.eq_ignore_ascii_case("tcp"))
        || all.text("host").is_some_and(|host| host != "localhost")
        || given.text("port").is_some();
    let has_other_port = all
        .text("port")
        .is_some_and(|port| port.parse() != Ok(PORT));
    match all.text("socket") {
        named if given.text("socket").is_some() => named,
        _ if is_tcp => None,
        Some(named) if !SOCKETS.contains(&named) => Some(named),
        _ if has_other_port => None,
        _ => SOCKETS.into_iter().find(|path| Path::new(path).exists()),
    }
}

fn tls_mode(all: &Parameters, has_roots: bool) -> Result<TlsMode, Failure> {
    let mode = match all.text("ssl-mode").map(parameters::folded).as_deref() {
        Some("disabled" | "disable") => return Ok(TlsMode::Disabled),
        None | Some("preferred" | "prefer") => TlsMode::Preferred,
        Some("required" | "require" | "trust") => TlsMode::Required,
        Some("verifyca") => TlsMode::VerifyCa,
        Some("verifyidentity" | "verifyfull") => TlsMode::VerifyIdentity,
        Some(_) => {
            let hint = "choose DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY";
            return Err(Failure::new("ssl-mode has an invalid value", hint));
        }
    };
    Ok(match all.switch("ssl-check-hostname")? {
        Some(true) => TlsMode::VerifyIdentity,
        _ if has_roots => mode.max(TlsMode::VerifyCa),
        _ => mode,
    })
}

/// Returns a number, or `None` for 0, which stands for the default.
fn number(all: &Parameters, name: &str) -> Result<Option<u16>, Failure> {
    let invalid = |_| {
        Failure::new(
            format!("{name} is invalid"),
            "set it to a number below 65536",
        )
    };
    let number = all
        .text(name)
        .map(str::parse)
        .transpose()
        .map_err(invalid)?;
    Ok(number.filter(|number| *number > 0))
}

fn collations(list: &str) -> Result<Vec<(String, String)>, Failure> {
    let pair = |pair: &str| {
        let (old, new) = pair.split_once(':')?;
        Some((old.trim().to_lowercase(), new.trim().to_lowercase()))
    };
    let pairs: Option<_> = list.split_terminator(',').map(pair).collect();
    pairs.ok_or_else(|| {
        Failure::new(
            "replace-collation is malformed",
            "write replace-collation=OLD:NEW",
        )
    })
}

/// Replaces `~` by the home directory.
fn expanded(path: &str, environment: Environment<'_>) -> PathBuf {
    match path.strip_prefix("~/").zip(environment("HOME")) {
        Some((rest, home)) => Path::new(&home).join(rest),
        None => path.into(),
    }
}
