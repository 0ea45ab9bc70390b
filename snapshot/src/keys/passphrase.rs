//! Passphrases, apart from what an editor has added to their files.
//!
//! Earlier releases took the first line of a file byte for byte, with its byte order mark. Their snapshots must still open.

use protocol::text::{self, DecodeError};
use secrecy::{ExposeSecret, SecretString};
use zeroize::Zeroizing;

const MARK: char = '\u{feff}';

/// Passphrase in the form that encrypts, and in further forms that decrypt.
#[derive(Clone, Debug)]
pub struct Passphrase {
    typed: SecretString,
    /// Form with which an earlier release encrypted, given the same file or variable.
    verbatim: Option<SecretString>,
}

impl Passphrase {
    /// Takes the first line of a file.
    ///
    /// # Errors
    /// The file is not text.
    pub fn of_file(bytes: &[u8]) -> Result<Self, DecodeError> {
        let verbatim = std::str::from_utf8(bytes).ok().map(|whole| {
            let line = whole.split('\n').next().unwrap_or_default();
            line.strip_suffix('\r').unwrap_or(line)
        });
        let is_utf16 = text::evident_encoding(bytes).is_some() && bytes.contains(&0);
        let typed = match (verbatim, text::decode(bytes)) {
            // If lines end with LF, a CR inside one is a part of the secret.
            (Some(line), _) if !is_utf16 && bytes.contains(&b'\n') => as_typed(line).into(),
            (Some(line), Err(_)) => as_typed(line).into(),
            (_, decoded) => decoded?.lines().next().unwrap_or_default().into(),
        };
        Ok(Self {
            typed,
            verbatim: verbatim.map(SecretString::from),
        })
    }

    /// Returns a passphrase that encrypts as in earlier releases.
    #[cfg(test)]
    pub(super) fn exactly(text: &str) -> Self {
        Self {
            typed: text.into(),
            verbatim: None,
        }
    }

    /// Returns the passphrase as its owner types it. Only this form encrypts.
    #[must_use]
    pub fn typed(&self) -> &SecretString {
        &self.typed
    }

    /// Returns true if not even an earlier release has encrypted with this passphrase.
    #[must_use]
    pub fn is_nothing(&self) -> bool {
        let mut forms = self.verbatim.iter().chain([&self.typed]);
        forms.all(|form| form.expose_secret().is_empty())
    }

    /// Returns the forms to try for decryption, the most likely first.
    fn forms(&self) -> Vec<SecretString> {
        // With this one, the owner can also type the passphrase, or save the file again without its mark.
        let marked = Zeroizing::new(["\u{feff}", self.typed.expose_secret()].concat());
        let verbatim = self.verbatim.as_ref().map(ExposeSecret::expose_secret);
        let mut forms = vec![self.typed.expose_secret()];
        for form in verbatim.into_iter().chain([marked.as_str()]) {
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
            verbatim: Some(given.into()),
        }
    }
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
