//! Recognises secrets that were given in place of their files.

use std::{ffi::OsStr, io, path::Path};

use crate::{Error, ErrorCode};

/// Texts that only secret keys contain: PEM keys, log keys, keys of private networks, and tickets.
const KEY_MARKS: [&str; 4] = [
    "PRIVATE KEY-----",
    "PRIVATE+KEY+",
    "/key/swarm/psk/",
    "souverain-ticket-1.pW",
];
/// Characters of the data of an age identity.
const BECH32: &[u8] = b"QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L";
/// Data characters that make a text a key. File names such as `age-secret-key-1password.txt` have fewer.
const KEY_LEN_MIN: usize = 8;

/// Returns the path of a file with a secret, as given for `option`, if the file exists.
///
/// The error does not repeat the path: it may be the secret itself, given in place of its file.
pub fn require_file<'a>(option: &str, path: &'a Path) -> Result<&'a Path, Error> {
    match path.metadata() {
        Ok(_) => Ok(path),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Err(Error::failed(format!(
            "the file given with `{option}` does not exist"
        ))
        .with_code(ErrorCode::MissingKey)
        .with_hint("check the path")),
        Err(cause) => Err(Error::failed(format!("cannot open the file of `{option}`"))
            .with_cause(&cause)
            .with_hint("pass the path of a file that contains the secret, not the secret itself")),
    }
}

/// Returns false for a text that names no source, and looks like a passphrase.
pub fn may_be_source(text: &str) -> bool {
    connectors::has_prefix(text.as_ref())
        || text.contains("://")
        || Path::new(text).exists()
        || !snapshot::location::may_be_passphrase(text)
}

/// Returns true if a text contains a secret key.
pub fn has_key(text: &OsStr) -> bool {
    let text = text.to_string_lossy();
    let is_data = |part: &str| {
        let data = part.strip_prefix('1').unwrap_or_default().bytes();
        data.take_while(|b| BECH32.contains(b)).count() >= KEY_LEN_MIN
    };
    let upper = text.to_ascii_uppercase();
    let mut age = upper.split("AGE-SECRET-KEY-").skip(1);
    // In lower case this is the name of the plugin's program, and files are named after it.
    let mut plugins = text.split("AGE-PLUGIN-").skip(1);
    KEY_MARKS.iter().any(|mark| text.contains(mark))
        || age.any(|rest| is_data(rest.strip_prefix("PQ-").unwrap_or(rest)))
        || plugins.any(|rest| rest.split('-').skip(1).any(is_data))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognises_secret_keys_but_not_names_of_key_files() {
        for key in [
            "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZ",
            "-iAGE-SECRET-KEY-1GFPYYSJZGFPYYSJZ",
            "--identity=age-secret-key-1gfpyysjzgfpyysjz",
            "AGE-SECRET-KEY-PQ-1GFPYYSJZ",
            "AGE-PLUGIN-YUBIKEY-1GFPYYSJZ",
            "-----BEGIN OPENSSH PRIVATE KEY-----\nb3Bl",
            "-----BEGIN PRIVATE KEY-----",
            "PRIVATE+KEY+example.org/log+1a2b3c4d+AQ==",
            "/key/swarm/psk/1.0.0/\n/base16/\n00ff",
        ] {
            assert!(has_key(OsStr::new(key)), "{key}");
        }
        for public in [
            "AGE-SECRET-KEY-1…",
            "age-secret-key-1password.txt",
            "age-secret-key-backup.txt",
            "age-plugin-yubikey-12345678.txt",
            "age1yubikey1qwerty",
            "private-key.txt",
            "souverain/bafy+1a2b3c4d+AQ",
            "swarm.key",
        ] {
            assert!(!has_key(OsStr::new(public)), "{public}");
        }
    }
}
