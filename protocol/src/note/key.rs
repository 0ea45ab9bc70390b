//! Public keys of signers, with their names, text encoding and hashes.

use std::{fmt, str::FromStr};

use data_encoding::{BASE64, HEXLOWER_PERMISSIVE};
use ed25519_dalek::{Signature, Verifier, VerifyingKey};
use sha2::{Digest, Sha256};

use super::{NoteError, decode_base64};

/// Signature type of Ed25519 signatures over the text itself.
pub const TYPE_ED25519: u8 = 1;

/// Encoded points of small order (1, 2, 4 and 8).
const SMALL_ORDER: [[u8; 32]; 8] = {
    let mut identity = [0; 32];
    identity[0] = 1;
    let mut second = [0xff; 32];
    (second[0], second[31]) = (0xec, 0x7f);
    let eighth = [
        0x26, 0xe8, 0x95, 0x8f, 0xc2, 0xb2, 0x27, 0xb0, 0x45, 0xc3, 0xf4, 0x89, 0xf2, 0xef, 0x98,
        0xf0, 0xd5, 0xdf, 0xac, 0x05, 0xd3, 0xc6, 0x33, 0x39, 0xb1, 0x38, 0x02, 0x88, 0x6d, 0x53,
        0xfc, 0x05,
    ];
    let other = [
        0xc7, 0x17, 0x6a, 0x70, 0x3d, 0x4d, 0xd8, 0x4f, 0xba, 0x3c, 0x0b, 0x76, 0x0d, 0x10, 0x67,
        0x0f, 0x2a, 0x20, 0x53, 0xfa, 0x2c, 0x39, 0xcc, 0xc6, 0x4e, 0xc7, 0xfd, 0x77, 0x92, 0xac,
        0x03, 0x7a,
    ];
    [
        identity,
        second,
        [0; 32],
        negative([0; 32]),
        eighth,
        negative(eighth),
        other,
        negative(other),
    ]
};

/// Negates an encoded point.
const fn negative(mut point: [u8; 32]) -> [u8; 32] {
    point[31] |= 0x80;
    point
}

/// An Ed25519 public key that verifies signatures strictly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PublicKey(VerifyingKey);

impl PublicKey {
    /// Decodes a public key.
    ///
    /// # Errors
    /// Fails if the bytes are not a point on the curve, or if the key is weak, so that its signatures prove
    /// nothing.
    pub fn new(bytes: &[u8; 32]) -> Result<Self, NoteError> {
        let key =
            VerifyingKey::from_bytes(bytes).map_err(|_| NoteError::Key("not an Ed25519 key"))?;
        if key.is_weak() {
            return Err(NoteError::Key("a weak Ed25519 key"));
        }
        Ok(Self(key))
    }

    #[must_use]
    pub fn as_bytes(&self) -> &[u8; 32] {
        self.0.as_bytes()
    }

    /// Returns true if the signature is valid.
    #[must_use]
    pub fn has_signed(&self, bytes: &[u8], signature: &[u8]) -> bool {
        let Ok(signature) = Signature::from_slice(signature) else {
            return false;
        };
        // This has the same result as `verify_strict`, which decompresses R to detect points of small order.
        // Comparing encodings is enough: there are only eight such points, and verification compares R with a
        // canonical encoding.
        !SMALL_ORDER.contains(signature.r_bytes()) && self.0.verify(bytes, &signature).is_ok()
    }
}

/// Public key of a signer, with the type of its signatures.
pub trait TypedKey: Sized {
    fn decode(kind: u8, bytes: &[u8]) -> Result<Self, NoteError>;

    /// Returns the type and the bytes.
    fn parts(&self) -> (u8, &[u8]);
}

impl TypedKey for PublicKey {
    fn decode(kind: u8, bytes: &[u8]) -> Result<Self, NoteError> {
        if kind != TYPE_ED25519 {
            return Err(NoteError::Key("unexpected type"));
        }
        let short = |_| NoteError::Key("the key does not have 32 bytes");
        Self::new(bytes.try_into().map_err(short)?)
    }

    fn parts(&self) -> (u8, &[u8]) {
        (TYPE_ED25519, self.as_bytes())
    }
}

/// Name and public key of a signer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignerKey<K> {
    name: String,
    key: K,
}

/// Key that verifies signed notes.
pub type VerifierKey = SignerKey<PublicKey>;

impl<K: TypedKey> SignerKey<K> {
    /// Creates an Ed25519 key with a name.
    ///
    /// # Errors
    /// Fails if the name is empty or contains a space or a plus sign, or if the key is invalid.
    pub fn new(name: &str, key: &[u8; 32]) -> Result<Self, NoteError>
    where
        K: From<PublicKey>,
    {
        Self::named(name, PublicKey::new(key)?.into())
    }

    fn named(name: &str, key: K) -> Result<Self, NoteError> {
        let bad = |c: char| c == '+' || c.is_whitespace() || c.is_control();
        if name.is_empty() || name.contains(bad) {
            return Err(NoteError::Key("the name is invalid"));
        }
        Ok(Self {
            name: name.to_owned(),
            key,
        })
    }

    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    #[must_use]
    pub fn public(&self) -> &K {
        &self.key
    }

    /// Returns the first four bytes of a hash over name, type and key, which distinguish keys with the same name.
    #[must_use]
    pub fn id(&self) -> [u8; 4] {
        let (kind, bytes) = self.key.parts();
        let hash = Sha256::new()
            .chain_update(&self.name)
            .chain_update([b'\n', kind])
            .chain_update(bytes)
            .finalize();
        [hash[0], hash[1], hash[2], hash[3]]
    }
}

impl<K: TypedKey> fmt::Display for SignerKey<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = u32::from_be_bytes(self.id());
        let (kind, bytes) = self.key.parts();
        let key = [&[kind], bytes].concat();
        write!(f, "{}+{id:08x}+{}", self.name, BASE64.encode(&key))
    }
}

impl<K: TypedKey> FromStr for SignerKey<K> {
    type Err = NoteError;

    fn from_str(text: &str) -> Result<Self, NoteError> {
        let mut parts = text.splitn(3, '+');
        let (Some(name), Some(id), Some(key)) = (parts.next(), parts.next(), parts.next()) else {
            return Err(NoteError::Key("not NAME+HASH+KEY"));
        };
        let key = decode_base64(key).ok_or(NoteError::Key("not in Base64"))?;
        let (&kind, bytes) = key.split_first().ok_or(NoteError::Key("it is empty"))?;
        let key = Self::named(name, K::decode(kind, bytes)?)?;
        let said = HEXLOWER_PERMISSIVE.decode(id.as_bytes());
        if said.as_deref() != Ok(&key.id()[..]) {
            return Err(NoteError::Key("the hash does not match"));
        }
        Ok(key)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn small_order_points_are_complete() {
        let all: BTreeSet<_> = SMALL_ORDER.into_iter().collect();
        assert_eq!(all.len(), 8);
        for bytes in all {
            let point = VerifyingKey::from_bytes(&bytes).expect("a point");
            assert!(point.is_weak(), "{bytes:?}");
            assert_eq!(point.to_edwards().compress().to_bytes(), bytes);
        }
    }
}
