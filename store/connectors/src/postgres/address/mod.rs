//! Addresses of databases, in all forms that libpq and applications use. Each becomes a set of libpq's parameters.
//!
//! Errors never repeat a value, because it can be a password or a part of one.

mod applications;
mod service;
mod url;

use std::collections::BTreeMap;

use secrecy::{ExposeSecret, SecretString};
use snapshot::location;

use super::failure::Failure;
pub(crate) use url::is_url;

/// Function that returns the value of an environment variable.
pub(crate) type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Parameters that the environment can provide, each with its variable.
const VARIABLES: [(&str, &str); 28] = [
    ("application_name", "PGAPPNAME"),
    ("channel_binding", "PGCHANNELBINDING"),
    ("connect_timeout", "PGCONNECT_TIMEOUT"),
    ("dbname", "PGDATABASE"),
    ("gssencmode", "PGGSSENCMODE"),
    ("host", "PGHOST"),
    ("hostaddr", "PGHOSTADDR"),
    ("load_balance_hosts", "PGLOADBALANCEHOSTS"),
    ("min_protocol_version", "PGMINPROTOCOLVERSION"),
    ("options", "PGOPTIONS"),
    ("passfile", "PGPASSFILE"),
    ("password", "PGPASSWORD"),
    ("port", "PGPORT"),
    ("require_auth", "PGREQUIREAUTH"),
    ("requirepeer", "PGREQUIREPEER"),
    ("service", "PGSERVICE"),
    ("ssl_max_protocol_version", "PGSSLMAXPROTOCOLVERSION"),
    ("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION"),
    ("sslcert", "PGSSLCERT"),
    ("sslcertmode", "PGSSLCERTMODE"),
    ("sslcrl", "PGSSLCRL"),
    ("sslcrldir", "PGSSLCRLDIR"),
    ("sslkey", "PGSSLKEY"),
    ("sslmode", "PGSSLMODE"),
    ("sslnegotiation", "PGSSLNEGOTIATION"),
    ("sslrootcert", "PGSSLROOTCERT"),
    ("sslsni", "PGSSLSNI"),
    ("target_session_attrs", "PGTARGETSESSIONATTRS"),
];
/// Parameters of libpq that only tune it, or that each session sets itself.
const IGNORED: [&str; 13] = [
    "client_encoding",
    "fallback_application_name",
    "gssdelegation",
    "gsslib",
    "keepalives",
    "keepalives_count",
    "keepalives_idle",
    "keepalives_interval",
    "krbsrvname",
    "max_protocol_version",
    "sslcompression",
    "sslkeylogfile",
    "tcp_user_timeout",
];
/// Parameters whose values are paths.
const FILES: [&str; 6] = [
    "passfile",
    "sslcert",
    "sslcrl",
    "sslcrldir",
    "sslkey",
    "sslrootcert",
];
const SECRETS: [&str; 2] = ["password", "sslpassword"];

/// Parameters of a connection, by their names in libpq. An empty value selects the default, and not the variable.
#[derive(Debug, Default)]
pub(crate) struct Parameters(BTreeMap<String, SecretString>);

/// Returns true if a text names a PostgreSQL database, as a URL or as `host=… dbname=…`.
pub(crate) fn is_address(text: &str) -> bool {
    is_url(text) || location::is_connection_string(text)
}

/// Returns the query of a URL that leaves nothing for the environment to fill in, except the host, the user and the database.
#[must_use]
pub(crate) fn without_environment() -> String {
    let is_optional = |key: &&str| !["host", "port", "dbname"].contains(key);
    let keys = VARIABLES.iter().map(|(key, _)| *key).filter(is_optional);
    keys.map(|key| format!("{key}=&")).collect()
}

impl Parameters {
    /// Parses a URL or a connection string.
    pub(crate) fn parse(address: &str) -> Result<Self, Failure> {
        if is_url(address) {
            return url::parse(address);
        }
        let pairs = location::settings(address).ok_or_else(|| {
            Failure::new(
                "the address is malformed",
                "write postgres://USER@HOST/DATABASE, or `host=HOST dbname=DATABASE` with single quotes around values with spaces",
            )
        })?;
        let mut given = Self::default();
        for (key, value) in pairs {
            given.set(key, value)?;
        }
        Ok(given)
    }

    /// Adds the missing parameters from the service file, and then from the environment.
    pub(crate) fn complete(&mut self, environment: Environment<'_>) -> Result<(), Failure> {
        let variable = |name: &str| environment(name).filter(|value| !value.is_empty());
        let service = match self.0.contains_key("service") {
            true => self.text("service").map(str::to_owned),
            false => variable("PGSERVICE"),
        };
        if let Some(name) = service {
            for (key, value) in service::find(&name, &variable)?.0 {
                self.0.entry(key).or_insert(value);
            }
        }
        for (key, name) in VARIABLES.into_iter().chain([("user", "PGUSER")]) {
            if let Some(value) = variable(name) {
                self.0.entry(key.to_owned()).or_insert(value.into());
            }
        }
        if variable("PGREQUIRESSL").is_some_and(|value| value.starts_with('1')) {
            self.set_default("sslmode", "require");
        }
        Ok(())
    }

    /// Returns the value of a parameter, unless it is missing or empty.
    pub(crate) fn text(&self, key: &str) -> Option<&str> {
        let value = self.0.get(key)?.expose_secret();
        (!value.is_empty()).then_some(value)
    }

    pub(crate) fn secret(&self, key: &str) -> Option<SecretString> {
        self.text(key).map(SecretString::from)
    }

    /// Returns the meaning of a parameter that has one of a few values.
    pub(crate) fn choice<T: Copy>(
        &self,
        key: &str,
        choices: &[(&str, T)],
    ) -> Result<Option<T>, Failure> {
        let Some(value) = self.text(key) else {
            return Ok(None);
        };
        let found = choices
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(value));
        found.map(|(_, meaning)| Some(*meaning)).ok_or_else(|| {
            let names: Vec<&str> = choices.iter().map(|(name, _)| *name).collect();
            Failure::new(
                format!("{} has an unknown value", describe(key)),
                format!("choose one of: {}", names.join(", ")),
            )
        })
    }

    pub(crate) fn has_secret(&self) -> bool {
        SECRETS.iter().any(|key| self.text(key).is_some())
    }

    /// Makes the address independent of the working directory. Returns true if that has changed it.
    pub(crate) fn make_paths_absolute(&mut self) -> bool {
        let mut is_changed = false;
        for key in FILES {
            let is_relative =
                |path: &&str| !path.starts_with('/') && (key, *path) != ("sslrootcert", "system");
            let path = self.text(key).filter(is_relative);
            if let Some(path) = path.and_then(|path| std::path::absolute(path).ok()) {
                self.0
                    .insert(key.to_owned(), path.to_string_lossy().as_ref().into());
                is_changed = true;
            }
        }
        is_changed
    }

    /// Returns a URL with all parameters except the secrets.
    pub(crate) fn public_url(&self) -> String {
        let is_public = |(key, _): &(&String, _)| !SECRETS.contains(&key.as_str());
        let public = self.0.iter().filter(is_public);
        url::format(
            public
                .map(|(key, value)| (key.as_str(), value.expose_secret()))
                .collect(),
        )
    }

    /// Sets a parameter of libpq.
    fn set(&mut self, key: &str, value: String) -> Result<(), Failure> {
        let has_variable = VARIABLES.iter().any(|(known, _)| *known == key);
        if has_variable || ["user", "sslpassword"].contains(&key) {
            self.0.insert(key.to_owned(), value.into());
        } else if key == "requiressl" {
            let is_required = value.starts_with('1');
            let mode = if is_required { "require" } else { "prefer" };
            self.0.insert("sslmode".to_owned(), mode.into());
        } else if key == "replication" && ["0", "false", "no", "off"].contains(&value.as_str()) {
            // This is an ordinary connection.
        } else if !IGNORED.contains(&key) {
            return Err(unsupported(key));
        }
        Ok(())
    }

    fn set_default(&mut self, key: &str, value: &str) {
        self.0.entry(key.to_owned()).or_insert(value.into());
    }
}

/// Names a parameter with its variable, because the user may have set either: `sslmode (PGSSLMODE)`.
pub(crate) fn describe(key: &str) -> String {
    match VARIABLES.iter().find(|(known, _)| *known == key) {
        Some((_, variable)) => format!("{key} ({variable})"),
        None => key.to_owned(),
    }
}

fn unsupported(key: &str) -> Failure {
    let is_name = key.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_');
    Failure::new(
        match is_name {
            true => format!("the parameter {key} is not supported"),
            false => "the name of a parameter is malformed".to_owned(),
        },
        "check its spelling, or leave it out if only your application needs it",
    )
}

/// Parses a service file, for the fuzzer.
pub(crate) fn parse_service_file(text: &str) {
    drop(service::section(text, "a"));
}
