//! Parameters that drivers and frameworks add to URLs, and their meaning in libpq.

use super::{
    Parameters, unsupported,
    url::{Dialect, split_hosts},
};
use crate::postgres::failure::Failure;

/// Other names of libpq's parameters.
const RENAMED: [(&str, &str); 6] = [
    ("ApplicationName", "application_name"),
    ("channelBinding", "channel_binding"),
    ("connectTimeout", "connect_timeout"),
    ("gssEncMode", "gssencmode"),
    ("requireAuth", "require_auth"),
    ("sslNegotiation", "sslnegotiation"),
];
/// Values that libpq spells differently: the parameter and the value of an application, and then those of libpq.
const TRANSLATED: [[&str; 4]; 12] = [
    ["loadBalanceHosts", "false", "load_balance_hosts", "disable"],
    ["loadBalanceHosts", "true", "load_balance_hosts", "random"],
    ["sslmode", "no-verify", "sslmode", "require"],
    ["targetServerType", "any", SESSION, "any"],
    ["targetServerType", "master", SESSION, "primary"],
    ["targetServerType", "preferPrimary", SESSION, "any"],
    ["targetServerType", "preferSecondary", SESSION, PREFER],
    ["targetServerType", "preferSlave", SESSION, PREFER],
    ["targetServerType", "primary", SESSION, "primary"],
    ["targetServerType", "secondary", SESSION, "standby"],
    ["targetServerType", "slave", SESSION, "standby"],
    ["gssEncMode", "allow", "gssencmode", "prefer"],
];
const SESSION: &str = "target_session_attrs";
const PREFER: &str = "prefer-standby";
/// Parameters that tune the pool, the caches or the search path of an application. None of them protects a connection.
const IGNORED: &str = "adaptiveFetch assumeMinServerVersion async_fallback autosave binaryTransfer cancelSignalTimeout \
    charSet checkout_timeout conn_health_checks conn_max_age connection_limit currentSchema defaultRowFetchSize encoding \
    escapeSyntaxCallMode hostRecheckSeconds idle_timeout loggerFile loggerLevel loginTimeout logServerErrorDetail \
    logUnclosedConnections max_connections pgbouncer pool pool_max_conns pool_min_conns pool_size pool_timeout \
    preferQueryMode prepared_statement_cache_size prepared_statements preparedStatementCacheQueries \
    preparedStatementCacheSizeMiB prepareThreshold readOnly reaping_frequency receiveBufferSize reconnect \
    reWriteBatchedInserts schema schema_search_path search_path sendBufferSize serverVersion charset socket_timeout \
    socketTimeout statement_cache_size stringtype supa tcpKeepAlive tcpNoDelay timeout TimeZone timezone uselibpqcompat";

/// Adds the parameters in the query of a URL.
pub(super) fn add(
    given: &mut Parameters,
    dialect: Dialect,
    pairs: Vec<(String, String)>,
) -> Result<(), Failure> {
    let (mut hosts, mut switches) = (Vec::new(), Switches::default());
    for (key, value) in pairs {
        let is_same = |row: &&[&str; 4]| row[0] == key && row[1] == value;
        if let Some([_, _, key, value]) = TRANSLATED.iter().find(is_same) {
            given.set(key, (*value).to_owned())?;
        } else if let Some((_, key)) = RENAMED.iter().find(|(name, _)| *name == key) {
            given.set(key, value)?;
        } else if key == "host" && dialect == Dialect::SqlAlchemy && !value.starts_with('/') {
            hosts.push(value);
        } else if !switches.take(&key, &value)? && !IGNORED.split(' ').any(|name| name == key) {
            given.set(&key, value)?;
        }
    }
    // SQLAlchemy repeats `host=HOST:PORT`.
    if !hosts.is_empty() {
        let (names, ports) = split_hosts(&hosts.join(","))?;
        given.set("host", names)?;
        if !ports.is_empty() {
            given.set("port", ports)?;
        }
    }
    switches.apply(given, dialect)
}

/// Settings of TLS whose meaning depends on each other.
#[derive(Default)]
struct Switches {
    /// Value of `ssl`, as a value of `sslmode`.
    ssl: Option<String>,
    /// True for `ssl=true`, which names no mode.
    is_on: bool,
    is_unverified: bool,
    uses_system_roots: bool,
    is_strict: bool,
}

impl Switches {
    /// Returns false if the parameter is another one.
    fn take(&mut self, key: &str, value: &str) -> Result<bool, Failure> {
        match (key, value.to_ascii_lowercase().as_str()) {
            ("ssl", "true" | "1" | "") => self.is_on = true,
            ("ssl", "false" | "0") | ("sslaccept", "accept_invalid_certs") => {}
            ("ssl", mode) => self.ssl = Some(mode.to_owned()),
            ("sslaccept", "strict") => self.is_strict = true,
            ("sslfactory", "org.postgresql.ssl.nonvalidatingfactory") => self.is_unverified = true,
            ("sslfactory", "org.postgresql.ssl.defaultjavasslfactory") => {
                self.uses_system_roots = true;
            }
            ("sslfactory", "org.postgresql.ssl.libpqfactory") => {}
            ("sslaccept" | "sslfactory", _) => return Err(unsupported(key)),
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn apply(self, given: &mut Parameters, dialect: Dialect) -> Result<(), Failure> {
        if self.is_strict || self.uses_system_roots {
            given.set_default("sslrootcert", "system");
            given.set("sslmode", "verify-full".to_owned())?;
        }
        if let Some(mode) = self.ssl {
            given.set_default("sslmode", &mode);
        }
        match dialect {
            _ if !self.is_on => {}
            Dialect::Jdbc if !self.is_unverified => given.set_default("sslmode", "verify-full"),
            // Some drivers let `sslmode` decide, and others `ssl`. Take the stricter one.
            _ if given
                .text("sslmode")
                .is_some_and(|m| m.starts_with("verify")) => {}
            _ => given.set("sslmode", "require".to_owned())?,
        }
        Ok(())
    }
}
