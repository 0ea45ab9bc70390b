//! Key of a private network, in the format of Kubo's `swarm.key`.

use std::{fmt, fs::File, path::Path};

use libp2p::pnet::PreSharedKey;
use zeroize::Zeroizing;

/// Maximum size of the file in bytes.
const FILE_SIZE_MAX: usize = 1 << 20;
const KIND: &str = "/key/swarm/psk/1.0.0/";
const ENCODING: &str = "/base16/";
const KEY_SIZE: usize = 32;

/// Pre-shared key of a private network.
#[derive(Clone)]
pub struct SwarmKey(PreSharedKey);

/// Error for an invalid key file.
#[derive(Debug, thiserror::Error)]
pub enum SwarmKeyError {
    #[error("cannot read the file")]
    Io(#[from] std::io::Error),
    #[error("the first line is not `{KIND}`")]
    Kind,
    #[error("the second line is not `{ENCODING}`, the only supported encoding")]
    Encoding,
    #[error("the third line does not consist of {} hexadecimal digits", 2 * KEY_SIZE)]
    Key,
}

impl SwarmKey {
    /// Reads a key file.
    pub fn read(path: &Path) -> Result<Self, SwarmKeyError> {
        Self::parse(&protocol::text::read(File::open(path)?, FILE_SIZE_MAX)?)
    }

    /// Parses the content of a key file.
    pub fn parse(text: &str) -> Result<Self, SwarmKeyError> {
        let mut lines = text.lines().map(str::trim_end);
        if lines.next() != Some(KIND) {
            return Err(SwarmKeyError::Kind);
        }
        if lines.next() != Some(ENCODING) {
            return Err(SwarmKeyError::Encoding);
        }
        let digits = lines.next().ok_or(SwarmKeyError::Key)?.as_bytes();
        let (pairs, rest) = digits.as_chunks::<2>();
        if pairs.len() != KEY_SIZE || !rest.is_empty() {
            return Err(SwarmKeyError::Key);
        }
        let mut key = Zeroizing::new([0; KEY_SIZE]);
        for (byte, [high, low]) in key.iter_mut().zip(pairs) {
            *byte = digit(*high)? << 4 | digit(*low)?;
        }
        Ok(Self(PreSharedKey::new(*key)))
    }

    pub(super) fn pre_shared(&self) -> PreSharedKey {
        self.0
    }
}

impl fmt::Debug for SwarmKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SwarmKey({})", self.0.fingerprint())
    }
}

fn digit(character: u8) -> Result<u8, SwarmKeyError> {
    let value = char::from(character).to_digit(16);
    value
        .and_then(|value| u8::try_from(value).ok())
        .ok_or(SwarmKeyError::Key)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "0011223344556677889900aabbccddeeff0123456789abcdef0123456789ABCD";

    #[test]
    fn parses_swarm_keys_of_kubo() {
        for end in ["", "\n", "\r\n"] {
            let text = format!("{KIND}\n{ENCODING}\n{KEY}{end}");
            let key = SwarmKey::parse(&text).expect("a key");
            let expected = format!("{KIND}\n{ENCODING}\n{}\n", KEY.to_lowercase());
            assert_eq!(key.pre_shared().to_key_file(), expected);
            assert!(!format!("{key:?}").contains("0011"), "{key:?}");
        }
    }

    #[test]
    fn rejects_malformed_swarm_keys() {
        for (text, why) in [
            (String::new(), "empty"),
            (format!("{ENCODING}\n{KEY}"), "no kind"),
            (format!("{KIND}\n/base64/\n{KEY}"), "another encoding"),
            (format!("{KIND}\n{ENCODING}\n"), "no key"),
            (format!("{KIND}\n{ENCODING}\n{}", &KEY[1..]), "a digit less"),
            (format!("{KIND}\n{ENCODING}\n{KEY}00"), "a byte more"),
            (
                format!("{KIND}\n{ENCODING}\n{}", "é".repeat(KEY_SIZE)),
                "as many bytes, but no digits",
            ),
        ] {
            assert!(SwarmKey::parse(&text).is_err(), "{why}");
        }
    }
}
