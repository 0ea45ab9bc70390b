//! Password files in the format of libpq: `host:port:database:user:password`, with `*` for any value, and `\`
//! before `:` and `\`.

use std::{
    fs::File,
    path::{Path, PathBuf},
};

use secrecy::SecretString;
use system::Status;
use zeroize::Zeroizing;

/// Maximum size of a password file in bytes.
const PASSFILE_SIZE_MAX: usize = 1 << 20;

/// Login that needs a password.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Login<'a> {
    pub(crate) host: &'a str,
    pub(crate) port: u16,
    pub(crate) database: &'a str,
    pub(crate) user: &'a str,
}

/// Returns the file that PostgreSQL's own programs read on Windows, if it exists.
pub(crate) fn of_windows(application_data: &Path) -> Option<PathBuf> {
    Some(application_data.join("postgresql").join("pgpass.conf")).filter(|path| path.exists())
}

/// Looks up a password. Returns `None` if the file is missing, unreadable, or accessible to other users.
pub(crate) fn find(path: &Path, login: Login<'_>) -> Option<SecretString> {
    let file = File::open(path).ok()?;
    let meta = file.metadata().ok()?;
    if !meta.is_file() {
        return None;
    }
    if Status::from(&meta).mode & 0o077 != 0 {
        tracing::warn!(
            path = %path.display(),
            "ignoring the password file, because other users can access it; set its mode to 0600"
        );
        return None;
    }
    let text = protocol::text::read(file, PASSFILE_SIZE_MAX)
        .inspect_err(
            |error| tracing::warn!(path = %path.display(), %error, "ignoring the password file"),
        )
        .ok()?;
    text.lines().find_map(|line| matching(line, login))
}

fn matching(line: &str, login: Login<'_>) -> Option<SecretString> {
    if line.starts_with('#') {
        return None;
    }
    let mut rest = line;
    for wanted in [
        login.host,
        &login.port.to_string(),
        login.database,
        login.user,
    ] {
        let (field, after) = field(rest);
        if after.is_none() || (*field != "*" && *field != wanted) {
            return None;
        }
        rest = after?;
    }
    let (password, _) = field(rest);
    (!password.is_empty()).then(|| SecretString::from(password.as_str()))
}

/// Returns the first field without its backslashes, and the text after its colon.
fn field(text: &str) -> (Zeroizing<String>, Option<&str>) {
    let mut out = Zeroizing::new(String::new());
    let mut chars = text.char_indices();
    while let Some((at, c)) = chars.next() {
        match c {
            ':' => return (out, Some(&text[at + 1..])),
            '\\' => out.extend(chars.next().map(|(_, c)| c)),
            c => out.push(c),
        }
    }
    (out, None)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use secrecy::ExposeSecret;

    use super::*;

    const LOGIN: Login<'_> = Login {
        host: "db.example",
        port: 5432,
        database: "shop",
        user: "me",
    };

    fn found(line: &str) -> Option<String> {
        matching(line, LOGIN).map(|p| p.expose_secret().to_owned())
    }

    #[test]
    fn lines_match_as_in_libpq() {
        assert_eq!(found("db.example:5432:shop:me:pw").as_deref(), Some("pw"));
        assert_eq!(found("*:*:*:*:a\\:b\\\\c").as_deref(), Some("a:b\\c"));
        for line in [
            "db.example:5433:*:*:pw",
            "*:*:*:you:pw",
            "*:*:*:me",
            "#*:*:*:*:pw",
            "",
            "*:*:*:*:",
        ] {
            assert_eq!(found(line), None, "{line}");
        }
    }

    #[test]
    fn reads_only_a_private_file() {
        let file = tempfile::NamedTempFile::new().expect("temp file");
        std::fs::write(file.path(), "*:*:*:*:p\\:w\\\\d\n").expect("writes");
        let found = find(file.path(), LOGIN).expect("found");
        assert_eq!(found.expose_secret(), "p:w\\d");
        std::fs::set_permissions(file.path(), PermissionsExt::from_mode(0o644)).expect("chmod");
        assert!(find(file.path(), LOGIN).is_none());
    }
}
