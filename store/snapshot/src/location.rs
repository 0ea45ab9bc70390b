//! Parses and redacts paths and URLs of sources and targets.

use std::{borrow::Cow, net::Ipv6Addr, path::Path};

use percent_encoding::percent_decode_str;

/// First characters of CIDs and of recipients.
const PUBLIC_STARTS: [&str; 4] = ["bafy", "bafk", "age1", "ssh-"];
/// Extensions of the files that commands take: snapshots, lists and public keys.
const PUBLIC_EXTENSIONS: [&str; 3] = ["car", "txt", "pub"];

/// Starts of the addresses of database servers.
const SERVER_SCHEMES: [&str; 3] = ["postgres", "mysql:", "mariadb:"];

/// Parameters with which the connection string of a database begins.
const FIRST_PARAMETERS: [&str; 16] = [
    "application_name",
    "channel_binding",
    "connect_timeout",
    "dbname",
    "host",
    "hostaddr",
    "options",
    "passfile",
    "password",
    "port",
    "service",
    "sslcert",
    "sslmode",
    "sslrootcert",
    "target_session_attrs",
    "user",
];

/// Returns the scheme of a URL: at least two lowercase letters or digits before the first colon. Leaves out the driver in
/// `SCHEME+DRIVER://`.
#[must_use]
pub fn scheme(text: &str) -> Option<&str> {
    let (scheme, rest) = text.split_once(':')?;
    let with_driver = scheme
        .split_once('+')
        .filter(|(_, driver)| is_name(driver) && rest.starts_with("//"));
    let scheme = with_driver.map_or(scheme, |(scheme, _)| scheme);
    let plain = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit();
    (scheme.len() > 1 && scheme.bytes().all(plain)).then_some(scheme)
}

/// Returns true if a text begins like `host=db dbname=shop`. A path such as `user=7/photos` does not.
#[must_use]
pub fn is_connection_string(text: &str) -> bool {
    let Some((key, rest)) = text.split_once('=') else {
        return false;
    };
    let key = key.trim();
    let is_single = !rest.trim().contains(char::is_whitespace);
    match is_single {
        true => {
            ["dbname", "service", "host", "password", "port"].contains(&key) && !rest.contains('/')
        }
        false => FIRST_PARAMETERS.contains(&key) && rest.contains('='),
    }
}

/// Splits settings such as `host=db dbname='my shop'`, as libpq does. Returns `None` if they are malformed.
#[must_use]
pub fn settings(text: &str) -> Option<Vec<(&str, String)>> {
    let (mut pairs, mut rest) = (Vec::new(), text.trim_start());
    while !rest.is_empty() {
        let (key, after) = rest.split_once('=')?;
        let (key, after) = (key.trim_end(), after.trim_start());
        let is_quoted = after.starts_with('\'');
        let (mut chars, mut value) = (after[usize::from(is_quoted)..].chars(), String::new());
        loop {
            match chars.next() {
                Some('\\') => value.extend(chars.next()),
                Some('\'') if is_quoted => break,
                Some(c) if is_quoted || !c.is_ascii_whitespace() => value.push(c),
                None if is_quoted => return None,
                _ => break,
            }
        }
        (is_name(key) && !value.contains('\0')).then_some(())?;
        pairs.push((key, value));
        rest = chars.as_str().trim_start();
    }
    Some(pairs)
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_')
}

/// Returns a path, URL or other argument for display, without anything that may be a password.
///
/// A well-formed URL loses its password and its parameters. Malformed URLs, and all other texts that may contain a
/// password, are reduced to their start: `postgres…`, `host…`.
#[must_use]
pub fn redact(text: &str) -> String {
    if !may_hold_password(text) {
        return text.to_owned();
    }
    without_password(text).unwrap_or_else(|| {
        let is_end = |c: char| ":=%@".contains(c) || c.is_whitespace();
        let start = text.split(is_end).next().unwrap_or_default();
        format!("{start}…")
    })
}

/// Returns true if an invalid argument may be a passphrase, so that no error may repeat it.
///
/// Returns false for a CID, a recipient or a path with a typing error, as far as its first characters, its extension or its
/// directory show what it is.
#[must_use]
pub fn may_be_passphrase(text: &str) -> bool {
    let path = Path::new(text);
    let extension = path.extension().and_then(|extension| extension.to_str());
    let directory = path
        .parent()
        .filter(|directory| directory.parent().is_some());
    let is_public = PUBLIC_STARTS.iter().any(|start| text.starts_with(start))
        || extension.is_some_and(|extension| PUBLIC_EXTENSIONS.contains(&extension))
        || directory.is_some_and(Path::is_dir);
    !is_public
}

/// Returns true for URLs, for `USER:PASSWORD@HOST` with anything around it, and for parameters such as `password=…`.
pub fn may_hold_password(text: &str) -> bool {
    let text = decoded(text).to_lowercase();
    let is_word = |c: char| c.is_alphanumeric() || c == '_' || c.is_whitespace();
    let has_parameter = |name| {
        let mut rests = text.split(name).skip(1);
        rests.any(|rest| rest.trim_start_matches(is_word).starts_with('='))
    };
    let login = text.rsplit_once('@').map_or("", |(login, _)| login);
    let after_colon = text.split_once(':').map_or("", |(_, rest)| rest);
    login.contains(':')
        || text.contains("://")
        || (SERVER_SCHEMES.iter().any(|name| text.starts_with(name)) && !after_colon.is_empty())
        || has_parameter("pass")
        || has_parameter("pwd")
}

/// Returns `SCHEME://USER@HOST:PORT/PATH` of a URL, or `None` if the password may be in an unexpected place.
fn without_password(url: &str) -> Option<String> {
    let (scheme, rest) = url.split_once("://")?;
    let (rest, parameters) = rest.split_once('?').unwrap_or((rest, ""));
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let (login, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
    let user = login.split_once(':').map_or(login, |(user, _)| user);
    let is_well_formed = (scheme
        .trim_start_matches("jdbc:")
        .trim_start_matches("kubo:")
        .bytes())
    .all(|b| b.is_ascii_alphanumeric() || b"+_".contains(&b))
        && !decoded(user).contains(':')
        && hosts.split(',').all(is_host)
        && is_plain(path)
        && !parameters.contains('@');
    is_well_formed.then(|| format!("{scheme}://{user}{}", &rest[login.len()..]))
}

/// Returns true for `HOST`, `HOST:PORT`, `[IPV6]` and `[IPV6]:PORT`.
fn is_host(text: &str) -> bool {
    let (name, port) = match text.rsplit_once(':') {
        Some((name, port)) if !text.ends_with(']') => (name, port),
        _ => (text, "0"),
    };
    let ip = name
        .strip_prefix('[')
        .and_then(|name| name.strip_suffix(']'));
    port.parse::<u16>().is_ok()
        && ip.map_or_else(|| is_plain(name), |ip| ip.parse::<Ipv6Addr>().is_ok())
}

/// Returns true if a part of a URL contains no delimiter, not even an encoded one.
fn is_plain(part: &str) -> bool {
    !decoded(part).contains([':', '@', '=', '[', ']'])
}

fn decoded(text: &str) -> Cow<'_, str> {
    percent_decode_str(text).decode_utf8_lossy()
}

/// Returns true if an address contains a password: `scheme://user:password@…`, `?password=…`, or `host=… password=…`.
#[must_use]
pub fn has_password(url: &str) -> bool {
    let mut before_equals = url
        .split('=')
        .rev()
        .skip(1)
        .map(|key| decoded(key.trim_end()));
    let is_address = url.contains("://") || url.starts_with("jdbc:") || is_connection_string(url);
    let is_password = |text: &str| {
        let key = text.rsplit(['?', '&', ' ', '\t', '\n', '\'']).next();
        matches!(key, Some("password" | "sslpassword"))
    };
    if is_address && before_equals.any(|text| is_password(&text)) {
        return true;
    }
    url.find("://")
        .is_some_and(|at| login(&url[at + 1..]).is_some_and(|login| login.contains(':')))
}

/// Returns `USER:PASSWORD` in the part of a URL that begins with `//`. As in libpq, the password can contain `?`.
#[must_use]
pub fn login(url: &str) -> Option<&str> {
    let start = url.strip_prefix("//")?.split('/').next()?;
    let authority = start.split('?').next()?;
    // In `//HOST:PORT?user=me@example`, the `@` belongs to a parameter.
    let has_password = authority
        .split_once(':')
        .is_some_and(|(_, rest)| rest.parse::<u16>().is_err());
    match authority.rsplit_once('@') {
        None if has_password && !authority.contains([',', '[']) => Some(start.split_once('@')?.0),
        found => Some(found?.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tells_passphrases_from_mistyped_names() {
        let directory = tempfile::tempdir().expect("a directory");
        let below = directory.path().join("absent").display().to_string();
        for passphrase in ["correct-horse", "hunter2", "aB3/xY+9", "/xY+9", "a b.c", ""] {
            assert!(may_be_passphrase(passphrase), "{passphrase}");
        }
        for name in [
            "bafybeih", "age1junk", "ssh-rsa", "x.car", "./absent", &below,
        ] {
            assert!(!may_be_passphrase(name), "{name}");
        }
    }

    #[test]
    fn redacts_passwords_wherever_they_stand() {
        for (text, shown) in [
            ("/srv/data:1", "/srv/data:1"),
            ("postgres://db/shop", "postgres://db/shop"),
            ("postgres://me@db/shop", "postgres://me@db/shop"),
            ("postgres://me:secret@db:5/shop", "postgres://me@db:5/shop"),
            (
                "postgres://me:s%2Fe%40cret@db/shop",
                "postgres://me@db/shop",
            ),
            ("postgres://db/shop?password=secret", "postgres://db/shop"),
            ("postgres://me@a:1,[::1]:2/d", "postgres://me@a:1,[::1]:2/d"),
            ("mysql://me:secret@db/shop?x=1", "mysql://me@db/shop"),
            (
                "jdbc:postgresql://db/d?password=x",
                "jdbc:postgresql://db/d",
            ),
            ("postgresql+pg8000://me:x@db", "postgresql+pg8000://me@db"),
            ("postgres://me%40x:secret@db", "postgres://me%40x@db"),
        ] {
            assert_eq!(redact(text), shown);
        }
    }

    #[test]
    fn shows_only_the_start_of_what_may_hold_a_password_anywhere() {
        for (text, shown) in [
            ("postgres://me:se/cr@et@db/shop", "postgres…"),
            ("postgres://me:secret/shop", "postgres…"),
            ("postgres://me:?secret@db", "postgres…"),
            ("postgres://me%3Asecret@db", "postgres…"),
            ("postgres://me:secret@[bad", "postgres…"),
            ("postgres://db/shop password=secret", "postgres…"),
            ("postgres:secret", "postgres…"),
            ("postgres//me:secret@db", "postgres//me…"),
            ("me:secret@db", "me…"),
            ("me%3Asecret%40db", "me…"),
            ("host=db user=bypass, password = secret", "host…"),
            ("Server=db;Pwd=secret", "Server…"),
        ] {
            assert_eq!(redact(text), shown, "{text}");
        }
    }

    #[test]
    fn shows_paths_as_they_are() {
        for path in [
            "a b",
            "100%",
            "me@home/x",
            "/srv/10:20",
            "year=2024/passwords/month=1",
            "sqlite:shop",
        ] {
            assert_eq!(redact(path), path);
        }
    }

    #[test]
    fn tells_urls_from_paths() {
        assert_eq!(scheme("mysql://db"), Some("mysql"));
        assert_eq!(scheme("s3://bucket"), Some("s3"));
        assert_eq!(scheme("postgresql+asyncpg://db"), Some("postgresql"));
        for address in [
            "dbname=shop",
            "host=/run/pg dbname=shop",
            "user = me host = db",
        ] {
            assert!(is_connection_string(address), "{address}");
        }
        for path in ["user=7", "host=a/logs", "year=2024 month=1", "host=a b"] {
            assert!(!is_connection_string(path), "{path}");
        }
        for path in ["/a:b", "./a:b", "C:\\x", "plain", ":x"] {
            assert_eq!(scheme(path), None, "{path}");
        }
    }

    #[test]
    fn finds_passwords_in_urls() {
        for with in [
            "postgres://me:secret@host/db",
            "postgres://me:se@cret@host",
            "postgres://host/db?user=me&password=secret",
            "postgresql+psycopg2://me:secret@host/db",
            "jdbc:postgresql:db?sslpassword=secret",
            "host=db password = secret",
            "postgres://me:se?cret@host/db",
        ] {
            assert!(has_password(with), "{with}");
        }
        for without in [
            "postgres://me@host:5432/db",
            "postgres://host/db?host=/run/pg",
            "sqlite:a:b@c.sqlite",
            "./a:b@c",
        ] {
            assert!(!has_password(without), "{without}");
        }
    }
}
