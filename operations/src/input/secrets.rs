//! Refuses secrets in the arguments and the environment, where other users can read them.

use std::{
    ffi::{OsStr, OsString},
    io,
    path::Path,
};

use clap::error::{ContextKind, ContextValue, ErrorKind};
use snapshot::location;

use crate::errors::CliError;

/// Texts that only secret keys contain: PEM keys, log keys and keys of private networks.
const KEY_MARKS: [&str; 3] = ["PRIVATE KEY-----", "PRIVATE+KEY+", "/key/swarm/psk/"];
/// Characters of the data of an age identity.
const BECH32: &[u8] = b"QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L";
/// Data characters that make a text a key. File names such as `age-secret-key-1password.txt` have fewer.
const KEY_LEN_MIN: usize = 8;
/// Option of `export` that asks for a passphrase, and takes no value.
const PASSPHRASE_FLAG: &str = "--passphrase";
/// Environment variables whose values are paths or filters, and are printed in errors.
const PUBLIC_VARIABLES: [&str; 2] = ["SOUVERAIN_HOME", "SOUVERAIN_LOG"];

/// Refuses a command line or environment that contains a secret key where none belongs.
///
/// This runs before the arguments are parsed, because the parser repeats what it does not understand.
pub(crate) fn refuse_keys() -> Result<(), CliError> {
    if std::env::args_os().any(|argument| has_key(&argument)) {
        return Err(exposed("an argument contains a secret key"));
    }
    for name in PUBLIC_VARIABLES {
        if std::env::var_os(name).is_some_and(|value| has_key(&value)) {
            return Err(exposed(&format!("{name} contains a secret key")));
        }
    }
    Ok(())
}

/// Refuses a passphrase that was passed as the value of `--passphrase`, which has none.
///
/// This runs before the arguments are parsed: the parser takes a word after the flag for a source, which errors and the log
/// of the home name.
pub(crate) fn refuse_passphrase(arguments: impl Iterator<Item = OsString>) -> Result<(), CliError> {
    let mut after_flag = false;
    for argument in arguments.take_while(|argument| argument != "--") {
        let text = argument.to_string_lossy();
        let value = text.strip_prefix(PASSPHRASE_FLAG);
        let has_value = value.is_some_and(|value| value.starts_with('='));
        if has_value || (after_flag && !may_be_source(&text)) {
            return Err(CliError::usage("`--passphrase` takes no value").with_hint(
                "the program asks for the passphrase; or set SOUVERAIN_PASSPHRASE, or pass `--passphrase-file FILE`. If you \
                 typed a passphrase, consider it exposed: other users of this machine could read it, and it may be in the \
                 history of your shell. If you typed a SOURCE, check its name",
            ));
        }
        after_flag = value == Some("");
    }
    Ok(())
}

fn may_be_source(text: &str) -> bool {
    let is_url = text.starts_with("sqlite:") || text.contains("://");
    text.starts_with('-')
        || is_url
        || Path::new(text).exists()
        || !location::may_be_passphrase(text)
}

/// Removes an invalid CID or an unexpected argument from an error of the parser if it may be a passphrase.
pub(super) fn hide_passphrase(error: &mut clap::Error) {
    let text = |kind| match error.get(kind) {
        Some(ContextValue::String(text)) => text.as_str(),
        _ => "",
    };
    let given = match error.kind() {
        ErrorKind::UnknownArgument => ContextKind::InvalidArg,
        ErrorKind::ValueValidation if text(ContextKind::InvalidArg).contains("CID") => {
            ContextKind::InvalidValue
        }
        _ => return,
    };
    if !text(given).starts_with('-') && location::may_be_passphrase(text(given)) {
        error.insert(given, ContextValue::String("…".to_owned()));
    }
}

fn exposed(message: &str) -> CliError {
    CliError::usage(message).with_hint(
        "put the key into a file with mode 0600 and pass the path of the file. Consider this key exposed: other users \
         of this machine could read it, and it may be in the history of your shell. Replace it if it is in use",
    )
}

/// Returns the path of a file with a secret, as given for `option`, if the file exists.
///
/// The error does not repeat the path: it may be the secret itself, given in place of its file.
pub(crate) fn require_file<'a>(option: &str, path: &'a Path) -> Result<&'a Path, CliError> {
    match path.metadata() {
        Ok(_) => Ok(path),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Err(CliError::failed(format!(
            "the file given with `{option}` does not exist"
        ))
        .with_hint("check the path")),
        Err(cause) => Err(
            CliError::failed(format!("cannot open the file of `{option}`"))
                .with_cause(&cause)
                .with_hint(
                    "pass the path of a file that contains the secret, not the secret itself",
                ),
        ),
    }
}

/// Returns true if a text contains a secret key.
pub(crate) fn has_key(text: &OsStr) -> bool {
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
