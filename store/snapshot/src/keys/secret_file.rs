//! Reads tokens and passwords for other programs from the first line of private files.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use protocol::text;
use secrecy::SecretString;
use system::access;
use zeroize::Zeroizing;

/// Maximum length of a secret in bytes.
pub(crate) const SECRET_LEN_MAX: usize = 4096;
/// Number of bytes that hold the longest secret in UTF-16, with a byte order mark and a line end.
const START_LEN: usize = 2 * (SECRET_LEN_MAX + 3);

/// Errors of reading a secret.
#[derive(Debug, thiserror::Error)]
pub enum SecretFileError {
    #[error("cannot read {}", path.display())]
    Io {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("other users can access {} (mode {mode:04o})", path.display())]
    Permissions { path: PathBuf, mode: u32 },
    /// The first line is empty or too long, or contains spaces or characters other than visible ASCII.
    #[error("the first line of {} is not a secret of 1 to {SECRET_LEN_MAX} visible characters", path.display())]
    Malformed { path: PathBuf },
}

impl SecretFileError {
    /// Returns advice for the user.
    #[must_use]
    pub fn hint(&self) -> String {
        match self {
            Self::Permissions { path, .. } => {
                format!("run `{}`", access::command_to_protect(path, 0o600))
            }
            Self::Io { .. } | Self::Malformed { .. } => {
                "pass a file whose first line is the secret".to_owned()
            }
        }
    }
}

/// Reads the secret in the first line of a file, after checking that only its owner has access.
pub fn read(path: &Path) -> Result<SecretString, SecretFileError> {
    let failed = |cause| SecretFileError::Io {
        path: path.to_owned(),
        cause,
    };
    let file = File::open(path).map_err(failed)?;
    let mode = access::mode_of_file(&file).map_err(failed)?;
    if mode & 0o077 != 0 {
        let path = path.to_owned();
        return Err(SecretFileError::Permissions { path, mode });
    }
    let mut bytes = Zeroizing::new(Vec::with_capacity(START_LEN + 1));
    file.take(START_LEN as u64)
        .read_to_end(&mut bytes)
        .map_err(failed)?;
    let bytes = text::decode_unless_binary(&bytes);
    let line = bytes.split(|&b| b == b'\n').next().unwrap_or_default();
    std::str::from_utf8(line)
        .ok()
        .map(text::trim)
        .filter(|text| is_secret(text))
        .map(SecretString::from)
        .ok_or_else(|| SecretFileError::Malformed {
            path: path.to_owned(),
        })
}

/// Returns true if a secret is valid in an HTTP header: visible ASCII without spaces, and not too long.
#[must_use]
pub fn is_secret(text: &str) -> bool {
    (1..=SECRET_LEN_MAX).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_graphic())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use std::fs;

    use secrecy::ExposeSecret;

    use super::*;

    #[test]
    fn reads_the_first_line_of_a_file_of_the_owners_alone() {
        let with = |content: &[u8], mode| {
            let directory = tempfile::tempdir().expect("a directory");
            let path = directory.path().join("token");
            fs::write(&path, content).expect("writes");
            fs::set_permissions(&path, PermissionsExt::from_mode(mode)).expect("restricts");
            read(&path)
        };
        for content in [
            "s3cret",
            "s3cret\n",
            "s3cret\r\nmore",
            "\u{feff}s3cret \rmore",
            "s\x003\0c\0r\0e\0t\0\n\0",
        ] {
            let secret = with(content.as_bytes(), 0o600).expect("reads");
            assert_eq!(secret.expose_secret(), "s3cret");
            assert!(!format!("{secret:?}").contains("s3cret"));
        }
        let long = "x".repeat(SECRET_LEN_MAX);
        assert!(with(long.as_bytes(), 0o400).is_ok());
        let longer = format!("{long}x");
        for content in ["", "\nsecret", "two words", "gr\u{fc}n", "\u{7}", &longer] {
            let error = with(content.as_bytes(), 0o600).expect_err("no secret");
            assert!(
                matches!(error, SecretFileError::Malformed { .. }),
                "{error}"
            );
        }
        for mode in [0o640, 0o604, 0o660] {
            let error = with(b"s3cret", mode).expect_err("open to others");
            assert!(error.hint().contains("chmod"), "{error}");
            assert!(!error.to_string().contains("s3cret"));
        }
    }
}
