//! Reads passphrases from the environment, a file or the terminal, and never from arguments.

use std::{fs::File, io::Read, path::Path};

use secrecy::ExposeSecret;
use snapshot::keys::Passphrase;
use zeroize::Zeroizing;

use super::secrets;
use crate::errors::CliError;

/// Maximum length of a passphrase, in bytes.
const PASSPHRASE_LEN_MAX: usize = 4096;
/// Number of bytes that hold the longest passphrase in UTF-16, with a byte order mark and a line end.
const START_LEN: usize = 2 * (PASSPHRASE_LEN_MAX + 3);

pub(crate) const VARIABLE: &str = "SOUVERAIN_PASSPHRASE";

/// Returns a new passphrase, from the file, the environment, or the terminal, where the user types it twice.
pub(crate) fn choose(file: Option<&Path>) -> Result<Passphrase, CliError> {
    let chosen = match read_without_prompt(file)? {
        Some(found) => found,
        None => {
            let first = ask("New passphrase: ")?;
            if *first != *ask("Repeat the passphrase: ")? {
                return Err(CliError::failed("the two passphrases differ"));
            }
            first.as_str().into()
        }
    };
    match chosen.typed().expose_secret().is_empty() {
        true => Err(empty()),
        false => Ok(chosen),
    }
}

/// Returns the passphrase in the file or the environment, if any, without asking the user.
pub(crate) fn read_without_prompt(file: Option<&Path>) -> Result<Option<Passphrase>, CliError> {
    if let Some(path) = file {
        let path = secrets::require_file("--passphrase-file", path)?;
        return require_nonempty(first_line(path)?).map(Some);
    }
    match std::env::var(VARIABLE) {
        Ok(text) => require_nonempty(Zeroizing::new(text).as_str().into()).map(Some),
        Err(std::env::VarError::NotPresent) => Ok(None),
        Err(std::env::VarError::NotUnicode(_)) => {
            Err(CliError::failed(format!("{VARIABLE} is not UTF-8")))
        }
    }
}

fn first_line(path: &Path) -> Result<Passphrase, CliError> {
    let failed = || CliError::failed(format!("cannot read a passphrase from {}", path.display()));
    let mut bytes = Zeroizing::new(Vec::with_capacity(START_LEN + 1));
    File::open(path)
        .and_then(|file| file.take(START_LEN as u64).read_to_end(&mut bytes))
        .map_err(|cause| failed().with_cause(&cause))?;
    // The rest of a long file does not matter, and can be cut inside a character.
    let valid_len = bytes
        .utf8_chunks()
        .next()
        .map_or(0, |chunk| chunk.valid().len());
    if valid_len > PASSPHRASE_LEN_MAX {
        bytes.truncate(valid_len);
    }
    let passphrase = Passphrase::of_file(&bytes).map_err(|cause| failed().with_cause(&cause))?;
    if passphrase.typed().expose_secret().len() > PASSPHRASE_LEN_MAX {
        return Err(failed().with_hint(format!(
            "its first line is longer than {PASSPHRASE_LEN_MAX} bytes"
        )));
    }
    Ok(passphrase)
}

/// Asks on the terminal, without showing the input.
pub(super) fn ask(prompt: &str) -> Result<Zeroizing<String>, CliError> {
    rpassword::prompt_password(prompt)
        .map(Zeroizing::new)
        .map_err(|cause| {
            CliError::failed("cannot ask for the passphrase without a terminal")
                .with_cause(&cause)
                .with_hint(format!("set {VARIABLE} or pass `--passphrase-file FILE`"))
        })
}

fn require_nonempty(passphrase: Passphrase) -> Result<Passphrase, CliError> {
    match passphrase.is_nothing() {
        true => Err(empty()),
        false => Ok(passphrase),
    }
}

fn empty() -> CliError {
    CliError::failed("the passphrase is empty")
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn from_file(content: &[u8]) -> Result<String, CliError> {
        let mut file = tempfile::NamedTempFile::new().expect("a temporary file");
        file.write_all(content).expect("writes");
        choose(Some(file.path())).map(|secret| secret.typed().expose_secret().to_owned())
    }

    #[test]
    fn reads_first_line_of_file() {
        assert_eq!(from_file(b"a b \r\nrest\n").expect("a passphrase"), "a b ");
        assert_eq!(
            from_file(b"no newline").expect("a passphrase"),
            "no newline"
        );
        assert!(from_file(b"").is_err());
        assert!(from_file(b"\nsecond").is_err());
        assert!(from_file(&[0x81]).is_err());
        assert!(from_file("\u{feff}\r\n".as_bytes()).is_err());
        assert!(from_file(&vec![b'a'; PASSPHRASE_LEN_MAX + 1]).is_err());
    }
}
