//! Reads passphrases from the environment, a file or the user, and never from arguments.

use std::{fs::File, io::Read, path::Path};

use secrecy::ExposeSecret;
use snapshot::keys::Passphrase;
use zeroize::Zeroizing;

use super::secrets;
use crate::{Error, ErrorCode, Reporter};

/// Maximum length of a passphrase, in bytes.
const PASSPHRASE_LEN_MAX: usize = 4096;
/// Number of bytes that hold the longest passphrase in UTF-16, with a byte order mark and a line end.
const START_LEN: usize = 2 * (PASSPHRASE_LEN_MAX + 3);

pub const VARIABLE: &str = "SOUVERAIN_PASSPHRASE";

/// Returns a new passphrase, from the file, the environment, or the user, who types it twice.
pub fn choose(file: Option<&Path>, reporter: &Reporter) -> Result<Passphrase, Error> {
    let given = match file {
        Some(path) => Some(new_from_file(path, reporter)?),
        None => read_without_prompt(None)?,
    };
    let chosen = match given {
        Some(found) => found,
        None => {
            let first = ask(reporter, "New passphrase: ")?;
            if *first != *ask(reporter, "Repeat the passphrase: ")? {
                return Err(
                    Error::failed("the two passphrases differ").with_code(ErrorCode::InvalidKey)
                );
            }
            first.as_str().into()
        }
    };
    refuse_document(chosen.typed().expose_secret().as_bytes())?;
    match chosen.typed().expose_secret().is_empty() {
        true => Err(empty()),
        false => Ok(chosen),
    }
}

/// Reads a passphrase to encrypt with. Decryption has none of these checks, because earlier snapshots must open.
fn new_from_file(path: &Path, reporter: &Reporter) -> Result<Passphrase, Error> {
    let path = secrets::require_file("--passphrase-file", path)?;
    let bytes = read_start(path)?;
    refuse_document(&bytes)?;
    let passphrase = first_line(path, &bytes)?;
    if let Some(doubt) = doubt(&bytes, passphrase.typed().expose_secret()) {
        reporter.caution("passphrase-encoding", format!(
            "the file of `--passphrase-file` {doubt}, so the passphrase may not work if you type it; \
             keep this file for this snapshot, and save a copy as UTF-8 for the next"
        ))?;
    }
    Ok(passphrase)
}

fn refuse_document(bytes: &[u8]) -> Result<(), Error> {
    let Some(kind) = protocol::text::document_kind(bytes) else {
        return Ok(());
    };
    let message = format!("the passphrase file is {kind}, whose first line anybody can guess");
    Err(Error::failed(message)
        .with_hint("save it as plain text; keep the old file if it has encrypted snapshots"))
}

/// Returns the reason why the passphrase of a file may differ from the one that its owner types.
fn doubt(file: &[u8], typed: &str) -> Option<&'static str> {
    if typed.contains(|c: char| c.is_control() && c != '\t') {
        return Some("has control characters, as UTF-16 without a byte order mark does");
    }
    let is_certain = typed.is_ascii()
        || std::str::from_utf8(file).is_ok()
        || protocol::text::evident_encoding(file).is_some();
    (!is_certain).then_some("is not UTF-8, and Windows-1252 is a guess")
}

/// Returns the passphrase in the file or the environment, if any, without asking the user.
pub fn read_without_prompt(file: Option<&Path>) -> Result<Option<Passphrase>, Error> {
    if let Some(path) = file {
        let path = secrets::require_file("--passphrase-file", path)?;
        return require_nonempty(first_line(path, &read_start(path)?)?).map(Some);
    }
    match std::env::var(VARIABLE) {
        Ok(text) => require_nonempty(Zeroizing::new(text).as_str().into()).map(Some),
        Err(std::env::VarError::NotPresent) => Ok(None),
        Err(std::env::VarError::NotUnicode(_)) => {
            Err(Error::failed(format!("{VARIABLE} is not UTF-8")).with_code(ErrorCode::InvalidKey))
        }
    }
}

fn unreadable(path: &Path) -> Error {
    Error::failed(format!("cannot read a passphrase from {}", path.display()))
}

fn read_start(path: &Path) -> Result<Zeroizing<Vec<u8>>, Error> {
    let mut bytes = Zeroizing::new(Vec::with_capacity(START_LEN + 1));
    File::open(path)
        .and_then(|file| file.take(START_LEN as u64).read_to_end(&mut bytes))
        .map_err(|cause| unreadable(path).with_cause(&cause))?;
    // The rest of a long file does not matter, and can be cut inside a character.
    let valid_len = bytes
        .utf8_chunks()
        .next()
        .map_or(0, |chunk| chunk.valid().len());
    if valid_len > PASSPHRASE_LEN_MAX {
        bytes.truncate(valid_len);
    }
    Ok(bytes)
}

fn first_line(path: &Path, bytes: &[u8]) -> Result<Passphrase, Error> {
    let failed = || unreadable(path);
    let passphrase = Passphrase::of_file(bytes).map_err(|cause| failed().with_cause(&cause))?;
    if passphrase.typed().expose_secret().len() > PASSPHRASE_LEN_MAX {
        return Err(failed().with_hint(format!(
            "its first line is longer than {PASSPHRASE_LEN_MAX} bytes"
        )));
    }
    Ok(passphrase)
}

pub(super) fn ask(reporter: &Reporter, question: &str) -> Result<Zeroizing<String>, Error> {
    reporter.observer().passphrase(question).map_err(|cause| {
        Error::failed("cannot ask for the passphrase without a terminal")
            .with_code(ErrorCode::MissingKey)
            .with_cause(&cause)
            .with_hint(format!("set {VARIABLE} or pass `--passphrase-file FILE`"))
    })
}

fn require_nonempty(passphrase: Passphrase) -> Result<Passphrase, Error> {
    match passphrase.is_nothing() {
        true => Err(empty()),
        false => Ok(passphrase),
    }
}

fn empty() -> Error {
    Error::failed("the passphrase is empty").with_code(ErrorCode::InvalidKey)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn from_file(content: &[u8]) -> Result<String, Error> {
        let mut file = tempfile::NamedTempFile::new().expect("a temporary file");
        file.write_all(content).expect("writes");
        choose(Some(file.path()), &Reporter::new(crate::Silent))
            .map(|secret| secret.typed().expose_secret().to_owned())
    }

    #[test]
    fn document_decrypts_but_does_not_encrypt() {
        for content in [&b"{\\rtf1\\ansi\nwords}"[..], b"PK\x03\x04\x14\nwords"] {
            let error = from_file(content).expect_err("a document");
            assert!(error.hint().is_some_and(|hint| hint.contains("plain text")));
            let file = tempfile::NamedTempFile::new().expect("a temporary file");
            std::fs::write(file.path(), content).expect("writes");
            assert!(matches!(
                read_without_prompt(Some(file.path())),
                Ok(Some(_))
            ));
        }
    }

    #[test]
    fn doubts_only_a_guessed_encoding() {
        for (file, is_doubted) in [
            (&b"un \xe9t\xe9\n"[..], true),
            (b"\x3f\x04\x30\x04\x40\x04", true),
            (b"abc\nun \xe9t\xe9\n", false),
            (b"\xff\xfea\0\xe9\0", false),
            ("un\tété\r\n".as_bytes(), false),
        ] {
            let passphrase = Passphrase::of_file(file).expect("text");
            let found = doubt(file, passphrase.typed().expose_secret());
            assert_eq!(found.is_some(), is_doubted, "{file:?}");
        }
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
