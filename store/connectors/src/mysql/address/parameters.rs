//! Settings of a connection under the names of the stock client, and their spellings in drivers.

use std::collections::BTreeMap;

use zeroize::Zeroizing;

use crate::mysql::failure::Failure;

/// Each setting, with its other spellings in lower case and without `-` and `_`.
const NAMES: [(&str, &str); 25] = [
    ("host", ""),
    ("port", ""),
    ("user", "username"),
    ("password", "passwd"),
    ("database", "db"),
    ("socket", "unixsocket socketpath localsocket"),
    ("protocol", ""),
    ("connect-timeout", ""),
    ("ssl-mode", ""),
    ("ssl-ca", "serversslcert sslrootcert"),
    ("ssl-capath", ""),
    ("ssl-cert", ""),
    ("ssl-key", ""),
    ("ssl-crl", ""),
    ("ssl-crlpath", ""),
    (
        "tls-version",
        "tlsversions enabledtlsprotocols enabledsslprotocolsuites",
    ),
    ("server-public-key-path", "serverrsapublickeyfile"),
    ("enable-cleartext-plugin", "allowcleartextpasswords"),
    ("defaults-file", "readdefaultfile optionfiles"),
    ("defaults-extra-file", ""),
    ("defaults-group", "readdefaultgroup"),
    ("defaults-group-suffix", ""),
    ("no-defaults", ""),
    ("replace-collation", ""),
    ("ssl-check-hostname", ""),
];
/// Switches of drivers, with the `ssl-mode` that they stand for if they are on, and if they are off.
const SWITCHES: [(&str, Option<&str>, Option<&str>); 6] = [
    ("ssl usessl", Some("REQUIRED"), Some("DISABLED")),
    ("tls", Some("VERIFY_IDENTITY"), Some("DISABLED")),
    ("requiressl trustservercertificate", Some("REQUIRED"), None),
    ("skipssl disablessl ssldisabled", Some("DISABLED"), None),
    (
        "verifyservercertificate sslverifycert",
        Some("VERIFY_CA"),
        None,
    ),
    (
        "sslverifyservercert sslverifyidentity sslaccept",
        Some("VERIFY_IDENTITY"),
        None,
    ),
];
pub(super) const PATHS: [&str; 10] = [
    "socket",
    "ssl-ca",
    "ssl-capath",
    "ssl-cert",
    "ssl-key",
    "ssl-crl",
    "ssl-crlpath",
    "server-public-key-path",
    "defaults-file",
    "defaults-extra-file",
];

/// Settings that one URL or option file gives.
#[derive(Clone, Default)]
pub(crate) struct Parameters {
    pub(super) values: BTreeMap<&'static str, Zeroizing<String>>,
    /// Strictest `ssl-mode` that a switch asks for. The names of the modes are in the order of their strength.
    switched_mode: Option<&'static str>,
}

impl Parameters {
    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(|value| value.as_str())
    }

    /// Returns the value of a switch, if it is given.
    pub(super) fn switch(&self, name: &str) -> Result<Option<bool>, Failure> {
        self.text(name).map(|value| is_on(name, value)).transpose()
    }

    /// Takes a setting under any of its spellings. Returns false if the name is unknown.
    pub(super) fn set(&mut self, given: &str, value: &str) -> Result<bool, Failure> {
        let key = folded(given);
        let is_among = |list: &str| list.split_whitespace().any(|name| name == key);
        if let Some((_, on, off)) = SWITCHES.iter().find(|(names, ..)| is_among(names)) {
            let mode = if is_on(given, value)? { on } else { off };
            self.switched_mode = self.switched_mode.max(*mode);
            return Ok(true);
        }
        let found = NAMES
            .iter()
            .find(|(name, others)| folded(name) == key || is_among(others));
        let Some((name, _)) = found else {
            return Ok(false);
        };
        if value.contains('\0') {
            return Err(Failure::new(
                format!("{name} contains a zero byte"),
                "remove it",
            ));
        }
        let value = match self.text(name) {
            Some(earlier) if *name == "replace-collation" => format!("{earlier},{value}"),
            _ => value.to_owned(),
        };
        self.values.insert(name, value.into());
        Ok(true)
    }

    /// Turns the switches into `ssl-mode`, after the last [`Parameters::set`].
    pub(super) fn settle(&mut self) {
        let has_roots = self.text("ssl-ca").or(self.text("ssl-capath")).is_some();
        let mode = match self.switched_mode.take() {
            Some("REQUIRED") if has_roots => "VERIFY_CA",
            Some(mode) => mode,
            None => return,
        };
        self.values
            .entry("ssl-mode")
            .or_insert(mode.to_owned().into());
    }

    /// Returns true if a path was relative.
    pub(crate) fn make_paths_absolute(&mut self) -> bool {
        let mut has_changed = false;
        for (name, value) in &mut self.values {
            if PATHS.contains(name)
                && !value.starts_with(['/', '~'])
                && let Ok(path) = std::path::absolute(&**value)
            {
                (**value, has_changed) = (path.to_string_lossy().into_owned(), true);
            }
        }
        has_changed
    }

    pub(crate) fn has_password(&self) -> bool {
        self.text("password").is_some()
    }
}

/// Fails for an unknown parameter that may be about security or a misspelt one. Drivers have hundreds of others, which do not
/// matter here.
pub(super) fn check_unknown(given: &str) -> Result<(), Failure> {
    let key = folded(given);
    let distance = |name: &&str| strsim::damerau_levenshtein(&folded(name), &key);
    let nearest = NAMES.iter().map(|(name, _)| *name).min_by_key(distance);
    let hint = match nearest.filter(|name| distance(name) <= 1 + name.len() / 8) {
        Some(name) => format!("did you mean {name}?"),
        None if ["ssl", "tls", "cert", "truststore", "keystore", "loginpath"].iter().any(|part| key.contains(part)) => {
            "set ssl-mode, and name PEM files in ssl-ca, ssl-cert and ssl-key; docs/mysql.md lists all parameters".to_owned()
        }
        None => return Ok(()),
    };
    Err(Failure::new(
        format!("the parameter {given:?} is not supported"),
        hint,
    ))
}

pub(super) fn folded(name: &str) -> String {
    name.to_ascii_lowercase().replace(['-', '_'], "")
}

fn is_on(name: &str, value: &str) -> Result<bool, Failure> {
    match &*value.to_ascii_lowercase() {
        "" | "1" | "true" | "on" | "yes" | "strict" => Ok(true),
        "0" | "false" | "off" | "no" | "accept_invalid_certs" => Ok(false),
        _ => Err(Failure::new(
            format!("{name} has an invalid value"),
            "set it to true or false; ssl-mode chooses the level of TLS",
        )),
    }
}
