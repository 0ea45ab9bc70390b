//! Passphrases, apart from what an editor has added to their files.
//!
//! A stored snapshot can have the first line of the file byte for byte, or in another reading. So decryption tries several forms.

use protocol::text::{self, DecodeError, Encoding};
use secrecy::{ExposeSecret, SecretString};
use zeroize::Zeroizing;

const MARK: char = '\u{feff}';

/// Passphrase in the form that encrypts, and in further forms that decrypt.
#[derive(Clone, Debug)]
pub struct Passphrase {
    typed: SecretString,
    /// Other readings of the same file or variable.
    others: Vec<SecretString>,
}

impl Passphrase {
    /// Takes the first line of a file. Fails for damaged Unicode, and for bytes that Windows-1252 does not assign.
    pub fn of_file(bytes: &[u8]) -> Result<Self, DecodeError> {
        let verbatim = std::str::from_utf8(bytes).ok().map(|whole| {
            let line = whole.split('\n').next().unwrap_or_default();
            line.strip_suffix('\r').unwrap_or(line)
        });
        let is_utf16 = text::evident_encoding(bytes).is_some() && bytes.contains(&0);
        let read_as = |encoding: Encoding| first_line(&encoding.decode_start(bytes));
        let typed = match (verbatim, text::decode(bytes)) {
            // If lines end with LF, a CR inside one is a part of the secret.
            (Some(line), _) if !is_utf16 && bytes.contains(&b'\n') => as_typed(line).into(),
            (Some(line), Err(_)) => as_typed(line).into(),
            (_, Err(_)) if is_windows_1252(bytes) => read_as(Encoding::WINDOWS_1252),
            (_, decoded) => first_line(&decoded?),
        };
        let mut others = Vec::from_iter(verbatim.map(SecretString::from));
        if bytes.contains(&0) {
            others.extend([Encoding::UTF_16LE, Encoding::UTF_16BE].map(read_as));
        }
        Ok(Self { typed, others })
    }

    /// Returns a passphrase that encrypts with exactly this text.
    #[cfg(test)]
    pub(super) fn exactly(text: &str) -> Self {
        Self {
            typed: text.into(),
            others: Vec::new(),
        }
    }

    /// Returns the passphrase as its owner types it. Only this form encrypts.
    #[must_use]
    pub fn typed(&self) -> &SecretString {
        &self.typed
    }

    /// Returns true if each form is empty.
    #[must_use]
    pub fn is_nothing(&self) -> bool {
        let mut forms = self.others.iter().chain([&self.typed]);
        forms.all(|form| form.expose_secret().is_empty())
    }

    /// Returns the forms to try for decryption, the most likely first.
    fn forms(&self) -> Vec<SecretString> {
        // With this one, the owner can also type the passphrase, or save the file again without its mark.
        let marked = Zeroizing::new(["\u{feff}", self.typed.expose_secret()].concat());
        let others = self.others.iter().map(ExposeSecret::expose_secret);
        let mut forms = vec![self.typed.expose_secret()];
        for form in others.chain([marked.as_str()]) {
            if !forms.contains(&form) {
                forms.push(form);
            }
        }
        forms.into_iter().map(SecretString::from).collect()
    }

    /// Decrypts with each form, until one is not wrong.
    pub(super) fn try_forms<T>(
        &self,
        mut decrypt: impl FnMut(SecretString) -> Result<T, age::DecryptError>,
    ) -> Result<T, age::DecryptError> {
        use age::DecryptError::{DecryptionFailed, KeyDecryptionFailed};
        let mut results = self.forms().into_iter().map(&mut decrypt);
        let found =
            results.find(|result| !matches!(result, Err(DecryptionFailed | KeyDecryptionFailed)));
        found.unwrap_or(Err(KeyDecryptionFailed))
    }
}

/// Takes what was typed, or set in a variable: perhaps by `"$(cat FILE)"`, which keeps the mark and the CR.
impl From<&str> for Passphrase {
    fn from(given: &str) -> Self {
        Self {
            typed: as_typed(given).into(),
            others: vec![given.into()],
        }
    }
}

fn is_windows_1252(bytes: &[u8]) -> bool {
    let is_foreign = |byte: &u8| matches!(byte, 0 | 0x81 | 0x8d | 0x8f | 0x90 | 0x9d);
    text::evident_encoding(bytes).is_none() && !bytes.iter().any(is_foreign)
}

fn first_line(text: &str) -> SecretString {
    text.split(['\r', '\n']).next().unwrap_or_default().into()
}

fn as_typed(line: &str) -> &str {
    line.trim_start_matches(MARK).trim_end_matches('\r')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn forms(file: &[u8]) -> Vec<String> {
        let forms = Passphrase::of_file(file).expect("text").forms();
        Vec::from_iter(forms.iter().map(|form| form.expose_secret().to_owned()))
    }

    #[test]
    fn encrypts_as_typed_and_also_decrypts_as_earlier_releases_read() {
        for (file, typed, earlier) in [
            (&b"a b \r\nrest"[..], "a b ", "a b "),
            (b"\xef\xbb\xbfabc\r\n", "abc", "\u{feff}abc"),
            (b"abc\r\r\n", "abc", "abc\r"),
            (b"abc\rrest\r", "abc", "abc\rrest"),
            (b"a\rbc\n", "a\rbc", "a\rbc"),
            (b"a\0b\0c\0\r\0\n\0", "abc", "a\0b\0c\0\r\0"),
            (b"\xff\xfea\0b\0\xe9\0\r\0\n\0", "abé", "abé"),
            (b"S\x01u\0f\0 \0d\0", "S\u{1}u\0f\0 \0d\0", "œuf d"),
            (b"\xf8\xec\x8e\n", "øìŽ", "øìŽ"),
            (b"un \xe9t\xe9\r\n", "un été", "un été"),
            (b"\xef\xbb\xbf\r\nabc", "", "\u{feff}"),
        ] {
            let forms = forms(file);
            assert_eq!(forms[0], typed);
            assert!(forms.iter().any(|form| form == earlier), "{earlier:?}");
        }
        assert_eq!(forms(b"abc\n"), ["abc", "\u{feff}abc"]);
    }
}
