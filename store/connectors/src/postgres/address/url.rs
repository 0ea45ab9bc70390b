//! URLs of libpq, and those of SQLAlchemy and JDBC.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use snapshot::location;

use super::{Parameters, applications};
use crate::postgres::failure::Failure;

const SCHEMES: [&str; 3] = ["postgres", "postgresql", "postgis"];
const JDBC: &str = "jdbc:postgresql:";
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
const ENCODED_IN_QUERY: &AsciiSet = &ENCODED.remove(b'/').remove(b',');

/// Program whose rules a URL follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dialect {
    Libpq,
    /// `postgresql+DRIVER://`
    SqlAlchemy,
    Jdbc,
}

/// Returns true if a text begins like the URL of a PostgreSQL database.
pub(crate) fn is_url(text: &str) -> bool {
    split_scheme(text).is_some()
}

/// Returns the dialect of a URL, and the text after its scheme.
fn split_scheme(url: &str) -> Option<(Dialect, &str)> {
    if let Some(rest) = url.strip_prefix(JDBC) {
        return Some((Dialect::Jdbc, rest));
    }
    let (scheme, rest) = url.split_at(url.find("://")?);
    let is_driver = |name: &str| name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_');
    let (scheme, dialect) = match scheme.split_once('+') {
        Some((scheme, driver)) if is_driver(driver) => (scheme, Dialect::SqlAlchemy),
        _ => (scheme, Dialect::Libpq),
    };
    SCHEMES.contains(&scheme).then_some((dialect, &rest[1..]))
}

pub(super) fn parse(url: &str) -> Result<Parameters, Failure> {
    let (dialect, rest) = split_scheme(url).ok_or_else(misplaced)?;
    let login_len = location::login(rest).map_or(0, |login| login.len() + "//".len());
    let (rest, query) = match rest[login_len..].split_once('?') {
        Some((before, query)) => (&rest[..login_len + before.len()], query),
        None => (rest, ""),
    };
    // `jdbc:postgresql:DATABASE` has no host.
    let (authority, database) = match rest.strip_prefix("//") {
        Some(rest) => rest.split_once('/').unwrap_or((rest, "")),
        None => ("", rest),
    };
    let (login, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let user = decoded(user)?;
    if database.contains('@') || user.contains(':') {
        return Err(misplaced());
    }
    let mut given = Parameters::default();
    let (names, ports) = split_hosts(hosts)?;
    let parts = [
        ("user", user),
        ("password", decoded(password)?),
        ("dbname", decoded(database)?),
        ("host", names),
        ("port", ports),
    ];
    for (key, value) in parts.into_iter().filter(|(_, value)| !value.is_empty()) {
        given.set(key, value)?;
    }
    let mut pairs = Vec::new();
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
        // This is the end of a password that contains `/` and `?`.
        if key.contains('@') {
            return Err(misplaced());
        }
        let value = match dialect {
            Dialect::Libpq => decoded(value)?,
            Dialect::SqlAlchemy | Dialect::Jdbc => decoded(&value.replace('+', " "))?,
        };
        pairs.push((decoded(key)?, value));
    }
    applications::add(&mut given, dialect, pairs)?;
    Ok(given)
}

/// Splits `HOST:PORT,HOST:PORT` into a list of names and a list of ports.
pub(super) fn split_hosts(hosts: &str) -> Result<(String, String), Failure> {
    let (mut names, mut ports) = (Vec::new(), Vec::new());
    for host in hosts.split(',') {
        let bracket = host.strip_prefix('[').and_then(|h| h.split_once(']'));
        let (name, port) = match bracket {
            Some((name, port)) => (name, port.strip_prefix(':').unwrap_or(port)),
            None => host.rsplit_once(':').unwrap_or((host, "")),
        };
        let name = decoded(name)?;
        if name.contains('@') || (bracket.is_none() && name.contains(':')) {
            return Err(misplaced());
        }
        if !port.bytes().all(|byte| byte.is_ascii_digit()) {
            let hint = "write a number after the host, and percent-encode `/`, `?` and `@` in the password";
            return Err(Failure::new("the port in the URL is malformed", hint));
        }
        names.push(name);
        ports.push(port);
    }
    if ports.iter().all(|port| port.is_empty()) {
        ports.clear();
    }
    Ok((names.join(","), ports.join(",")))
}

/// Returns the URL of libpq with these parameters.
pub(super) fn format(mut parameters: BTreeMap<&str, &str>) -> String {
    let mut take = |key: &str, fits: fn(&str) -> bool| {
        let value = *parameters.get(key)?;
        (!value.is_empty() && fits(value)).then(|| parameters.remove(key))?;
        Some(utf8_percent_encode(value, ENCODED).to_string())
    };
    let user = take("user", |user| !user.contains(':')).map(|user| format!("{user}@"));
    let host = take("host", |host| !host.contains([',', ':', '@']));
    let is_number = |port: &str| port.bytes().all(|byte| byte.is_ascii_digit());
    let port = host.as_ref().and_then(|_| take("port", is_number));
    let [user, host, port, database] = [
        user,
        host,
        port.map(|port| format!(":{port}")),
        take("dbname", |_| true),
    ]
    .map(Option::unwrap_or_default);
    let mut url = format!("postgres://{user}{host}{port}/{database}");
    for (index, (key, value)) in parameters.into_iter().enumerate() {
        let separator = if index == 0 { '?' } else { '&' };
        let value = utf8_percent_encode(value, ENCODED_IN_QUERY);
        url.push_str(&format!("{separator}{key}={value}"));
    }
    url
}

/// Error messages contain the user, the host and the database, so these must not contain parts of the password.
fn misplaced() -> Failure {
    Failure::new(
        "the URL is malformed",
        "percent-encode `/`, `?` and `@` in the password, as %2F, %3F and %40",
    )
}

/// Decodes percent encoding, and refuses a `%` without two digits.
fn decoded(text: &str) -> Result<String, Failure> {
    let has_digits = |rest: &str| {
        let digits = rest.as_bytes().get(..2);
        digits.is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit))
    };
    let decoded = percent_encoding::percent_decode_str(text).decode_utf8();
    match decoded {
        Ok(decoded) if text.split('%').skip(1).all(has_digits) && !decoded.contains('\0') => {
            Ok(decoded.into_owned())
        }
        _ => Err(Failure::new(
            "the URL has a malformed percent encoding",
            "write `%` as %25",
        )),
    }
}
