//! URLs of MySQL and MariaDB, also as SQLAlchemy, Rails and JDBC write them.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use snapshot::location;

use super::parameters::{Parameters, check_unknown};
use crate::mysql::failure::Failure;

const SCHEMES: [&str; 5] = ["mysql", "mariadb", "mysql2", "trilogy", "mysqlgis"];
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'{')
    .remove(b'}');
const ENCODED_IN_QUERY: &AsciiSet = &ENCODED.remove(b'/').remove(b',').remove(b'~');

pub(crate) fn is_url(text: &str) -> bool {
    after_scheme(text).is_some()
}

/// Encodes a user, a host or a database for a URL.
pub(crate) fn encoded(text: &str) -> String {
    utf8_percent_encode(text, ENCODED).to_string()
}

impl Parameters {
    /// Parses a URL. No error repeats a part that can be a password.
    pub(crate) fn parse(url: &str) -> Result<Self, Failure> {
        let rest = after_scheme(url).ok_or_else(malformed)?;
        let login = location::login(rest);
        let rest = &rest["//".len() + login.map_or(0, |login| login.len() + 1)..];
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (server, database) = rest.split_once('/').unwrap_or((rest, ""));
        let login = login.unwrap_or_default();
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        if server.contains(',') {
            return Err(Failure::new(
                "the URL has several hosts",
                "name one of them",
            ));
        }
        let with_port = server.rsplit_once(':').filter(|_| !server.ends_with(']'));
        let (host, port) = with_port.unwrap_or((server, ""));
        let is_port = port.is_empty() || port.parse::<u16>().is_ok();
        if rest.contains(['@', ';']) || !is_port || decoded(user)?.contains(':') {
            return Err(malformed());
        }
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let place = if decoded(host)?.starts_with('/') {
            "socket"
        } else {
            "host"
        };
        let mut given = Self::default();
        for (name, value) in [
            ("user", user),
            ("password", password),
            (place, host),
            ("port", port),
            ("database", database),
        ] {
            if !value.is_empty() {
                given.set(name, &decoded(value)?)?;
            }
        }
        given.read_query(query)?;
        given.settle();
        Ok(given)
    }

    fn read_query(&mut self, query: &str) -> Result<(), Failure> {
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let mut value = decoded(value)?;
            if !(name.bytes()).all(|b| b.is_ascii_alphanumeric() || b"-_.".contains(&b)) {
                return Err(malformed());
            }
            // JDBC counts milliseconds.
            if let ("connectTimeout", Ok(time)) = (name, value.parse::<u64>()) {
                value = time.div_ceil(1000).to_string();
            }
            if !self.set(name, &value)? {
                check_unknown(name)?;
            }
        }
        Ok(())
    }

    /// Returns the URL without its password.
    pub(crate) fn public_url(&self) -> String {
        let mut rest = self.values.clone();
        rest.remove("password");
        let is_ipv6 = |host: &str| host.parse::<std::net::Ipv6Addr>().is_ok();
        let mut take = |name: &str, fits: &dyn Fn(&str) -> bool| {
            rest.get(name)
                .filter(|value| !value.is_empty() && fits(value))?;
            rest.remove(name)
        };
        let mut url = "mysql://".to_owned();
        url.extend(take("user", &|user| !user.contains(':')).map(|user| encoded(&user) + "@"));
        url.extend(take("host", &is_ipv6).map(|host| format!("[{}]", *host)));
        url.extend(take("host", &|host| !host.starts_with('/')).map(|host| encoded(&host)));
        url.extend(
            take("port", &|port| port.parse::<u16>().is_ok()).map(|port| format!(":{}", *port)),
        );
        url.push('/');
        url.extend(take("database", &|_| true).map(|name| encoded(&name)));
        for (position, (name, value)) in rest.iter().enumerate() {
            url.extend([if position == 0 { "?" } else { "&" }, name, "="]);
            url.extend(utf8_percent_encode(value, ENCODED_IN_QUERY));
        }
        url
    }
}

/// Returns the part of a URL that begins with `//`.
fn after_scheme(url: &str) -> Option<&str> {
    let url = url.strip_prefix("jdbc:").unwrap_or(url);
    let (_, rest) = url.split_once(':')?;
    (SCHEMES.contains(&location::scheme(url)?) && rest.starts_with("//")).then_some(rest)
}

fn decoded(part: &str) -> Result<String, Failure> {
    let text = percent_decode_str(part).decode_utf8();
    text.map(String::from).map_err(|_| malformed())
}

fn malformed() -> Failure {
    Failure::new(
        "the URL is malformed",
        "write mysql://USER@HOST:PORT/DATABASE?NAME=VALUE; in a password, write / as %2F, @ as %40 and % as %25",
    )
}
