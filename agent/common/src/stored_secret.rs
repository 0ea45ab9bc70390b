//! Refuses secrets in plans and subscriptions: their files may be copied, printed or kept in a version control system.

use std::ffi::OsStr;

use snapshot::location::{has_password, redact};

use crate::input::secrets;

const DATABASE_HINT: &str = "leave the password out, and put it into ~/.my.cnf, into ~/.pgpass or into the file that PGPASSFILE names; the \
     environment variable PGPASSWORD works too, and so does the source env:VARIABLE with the whole URL in that variable";
pub const SECRET_HINT: &str = "put the secret into a file with mode 0600, and name the file: `--passphrase-file`, `--kubo-auth` and \
     `souverain pin service add --token-file` take one; commands can also read environment variables";

/// Parts of the names of parameters and variables that hold secrets.
const SECRET_NAMES: [&str; 4] = ["pass", "pwd", "token", "secret"];

/// Fails with a message and a hint if a value in a plan contains a secret. They do not repeat it.
pub fn refuse_secret(text: &str) -> Result<(), (&'static str, &'static str)> {
    let is_url = |word: &str| word.contains("://");
    // With its prefix, the value of `backend` is no URL, and would be hidden as a whole.
    let mut words = text
        .split_whitespace()
        .map(|word| word.strip_prefix("kubo=").unwrap_or(word));
    if has_password(text) && connectors::is_remote(text.as_ref())
        || words.any(|word| is_url(word) && (has_password(word) || redact(word).ends_with('…')))
    {
        return Err(("a plan cannot contain the password of a URL", DATABASE_HINT));
    }
    if secrets::has_key(OsStr::new(text)) || has_assignment(text) || has_secret_option(text) {
        return Err(("a plan cannot contain a secret", SECRET_HINT));
    }
    Ok(())
}

/// Returns true for keys such as `password`, which a plan does not have.
pub fn is_secret_name(key: &str) -> bool {
    let key = key.to_lowercase();
    !key.ends_with("file") && SECRET_NAMES.iter().any(|name| key.contains(name))
}

/// Returns true for texts such as `PGPASSWORD=x` or `Authorization: Bearer x`, unless the value is a variable or a file.
fn has_assignment(text: &str) -> bool {
    let text = text.to_lowercase();
    let is_secret = |value: &str| {
        !value
            .trim_start_matches(['"', '\''])
            .starts_with(['$', ' '])
            && !value.is_empty()
    };
    let is_word = |c: char| c.is_alphanumeric() || c == '_' || c == '-';
    let names = SECRET_NAMES
        .iter()
        .flat_map(|name| text.split(name).skip(1));
    let mut assigned = names.filter_map(|rest| {
        let value = rest.trim_start_matches(is_word);
        let name = &rest[..rest.len() - value.len()];
        // `PGPASSFILE=/path` and `--token-file=/path` name files.
        value.strip_prefix('=').filter(|_| !name.ends_with("file"))
    });
    assigned.any(is_secret)
        || text
            .split("bearer")
            .skip(1)
            .any(|rest| rest.strip_prefix([' ', ':']).is_some_and(is_secret))
}

/// Returns true for commands such as `notify --token x` and `curl -u me:x`, unless the value is a variable.
fn has_secret_option(text: &str) -> bool {
    let words: Vec<&str> = text.split_whitespace().collect();
    words.windows(2).any(|pair| {
        let is_login =
            matches!(pair[0], "-u" | "--user") && text.contains("curl") && pair[1].contains(':');
        let is_secret =
            matches!(pair[0], "--password" | "--token" | "--secret") && !pair[1].starts_with('-');
        (is_login || is_secret) && !pair[1].contains('$')
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_secrets_but_accepts_their_files_and_variables() {
        for secret in [
            "postgres://me:secret@db/shop",
            "postgres://me:se/cr@et@db/shop",
            "curl https://me:x@example.org",
            "host=db password = secret",
            "PGPASSWORD=x pg_dump",
            "curl -H 'Authorization: Bearer abc' https://example.org",
            "notify --token=abc",
            "notify --token abc",
            "curl -u me:abc https://example.org",
        ] {
            assert!(refuse_secret(secret).is_err(), "{secret}");
        }
        for public in [
            "postgres://me@db/shop?sslmode=require",
            "/srv/passwords",
            "curl -u me:$KEY https://example.org",
            "docker exec -u 1:1 shop stop",
            "PGPASSFILE=/etc/pgpass psql",
            "PGPASSWORD=$(cat /etc/secret) psql",
            "curl -H \"Authorization: Bearer $TOKEN\" https://example.org/ping",
            "notify --token-file=/etc/token",
            "curl -fsS https://hc-ping.com/x?status=1",
        ] {
            assert!(refuse_secret(public).is_ok(), "{public}");
        }
    }
}
