//! Keys of erasure classes.
//!
//! Segments are encrypted to the identity of an erasure class and epoch. A [`crate::capsule`] contains these
//! identities, encrypted to the recipients that the user chose.

use std::{collections::HashSet, fmt, str::FromStr};

use age_core::{
    format::{FileKey, Stanza},
    primitives::bech32_encode,
};
use bech32::Hrp;
use secrecy::{ExposeSecret, SecretString};
use zeroize::Zeroizing;

pub mod hybrid;
mod x25519;

const X25519_HRP: Hrp = Hrp::parse_unchecked("age-secret-key-");

/// Error of parsing a key.
#[derive(Debug, thiserror::Error)]
#[error("the key is malformed, or of an unsupported kind")]
pub struct KeyError;

/// Cryptography that protects an erasure class.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyKind {
    /// X25519, which every version of age supports.
    X25519,
    /// MLKEM768-X25519, which also protects recorded data against future quantum computers. Requires age 1.3.
    Hybrid,
}

/// Secret class key, which decrypts segments, manifests and lists.
#[derive(Clone)]
pub enum ClassIdentity {
    /// `AGE-SECRET-KEY-1…`
    X25519(age::x25519::Identity),
    /// `AGE-SECRET-KEY-PQ-1…`
    Hybrid(hybrid::Identity),
}

/// Public class key, which encrypts segments, manifests and lists.
#[derive(Clone, PartialEq)]
pub enum ClassRecipient {
    /// `age1…`
    X25519(age::x25519::Recipient),
    /// `age1pq1…`
    Hybrid(hybrid::Recipient),
}

impl ClassIdentity {
    /// Generates an identity with random bytes from the operating system.
    #[must_use]
    pub fn generate(kind: KeyKind) -> Self {
        match kind {
            KeyKind::X25519 => Self::X25519(age::x25519::Identity::generate()),
            KeyKind::Hybrid => Self::Hybrid(hybrid::Identity::generate()),
        }
    }

    /// Derives an X25519 identity from a secret, for files that never leave the home.
    #[must_use]
    pub fn derive(secret: &[u8; 32]) -> Self {
        let mut line = bech32_encode(X25519_HRP, secret);
        line.make_ascii_uppercase();
        let line = Zeroizing::new(line);
        Self::X25519(line.parse().expect("any 32 bytes are an identity"))
    }

    #[must_use]
    pub fn to_public(&self) -> ClassRecipient {
        match self {
            Self::X25519(identity) => ClassRecipient::X25519(identity.to_public()),
            Self::Hybrid(identity) => ClassRecipient::Hybrid(identity.to_public()),
        }
    }

    /// Encodes the identity as in an age identity file.
    #[must_use]
    pub fn to_secret_string(&self) -> SecretString {
        match self {
            Self::X25519(identity) => {
                SecretString::from(identity.to_string().expose_secret().to_owned())
            }
            Self::Hybrid(identity) => identity.to_secret_string(),
        }
    }
}

impl FromStr for ClassIdentity {
    type Err = KeyError;

    fn from_str(line: &str) -> Result<Self, KeyError> {
        if line.starts_with(hybrid::IDENTITY_PREFIX) {
            return line.parse().map(Self::Hybrid);
        }
        line.parse().map(Self::X25519).map_err(|_| KeyError)
    }
}

impl fmt::Debug for ClassIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClassIdentity(of {})", self.to_public())
    }
}

impl age::Identity for ClassIdentity {
    fn unwrap_stanza(&self, stanza: &Stanza) -> Option<Result<FileKey, age::DecryptError>> {
        match self {
            Self::X25519(identity) => x25519::unwrap(identity, stanza).transpose(),
            Self::Hybrid(identity) => identity.unwrap_stanza(stanza),
        }
    }
}

impl ClassRecipient {
    #[must_use]
    pub fn kind(&self) -> KeyKind {
        match self {
            Self::X25519(_) => KeyKind::X25519,
            Self::Hybrid(_) => KeyKind::Hybrid,
        }
    }
}

impl fmt::Display for ClassRecipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::X25519(recipient) => recipient.fmt(f),
            Self::Hybrid(recipient) => recipient.fmt(f),
        }
    }
}

impl fmt::Debug for ClassRecipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for ClassRecipient {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        if text.starts_with(hybrid::RECIPIENT_PREFIX) {
            return text.parse().map(Self::Hybrid);
        }
        text.parse().map(Self::X25519).map_err(|_| KeyError)
    }
}

impl age::Recipient for ClassRecipient {
    fn wrap_file_key(
        &self,
        file_key: &FileKey,
    ) -> Result<(Vec<Stanza>, HashSet<String>), age::EncryptError> {
        match self {
            Self::X25519(recipient) => {
                Ok((vec![x25519::wrap(recipient, file_key)?], HashSet::new()))
            }
            Self::Hybrid(recipient) => recipient.wrap_file_key(file_key),
        }
    }
}
