//! Encrypts and authenticates rows. The operator's secret encrypts one random key, from which all others derive.

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use zeroize::Zeroizing;

/// The secret is not stretched, so it has to be random.
pub(crate) const SECRET_SIZE_MIN: usize = 32;
const SALT_SIZE: usize = 24;

pub(crate) struct Key(Zeroizing<[u8; 32]>);

impl Key {
    pub(crate) fn new(bytes: [u8; 32]) -> Self {
        Self(Zeroizing::new(bytes))
    }

    /// Returns `None` for a short secret. Space around it and a byte order mark do not count, because editors add them.
    pub(crate) fn from_secret(secret: &str) -> Option<Self> {
        let secret = secret.trim_start_matches('\u{feff}').trim();
        let derive = || {
            Self::new(blake3::derive_key(
                "souverain shared state 1",
                secret.as_bytes(),
            ))
        };
        (secret.len() >= SECRET_SIZE_MIN).then(derive)
    }

    /// Returns a keyed hash. Its `==` takes constant time.
    pub(crate) fn tag(&self, purpose: &str, parts: &[&[u8]]) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new_keyed(&self.0);
        for part in [purpose.as_bytes()].iter().chain(parts) {
            hasher
                .update(&(part.len() as u64).to_be_bytes())
                .update(part);
        }
        hasher.finalize()
    }

    /// Encrypts a value, which then opens only with the same `place`.
    pub(crate) fn seal(&self, place: &str, mut value: Vec<u8>) -> Vec<u8> {
        let salt: [u8; SALT_SIZE] = random();
        let (cipher, nonce) = self.cipher(place, &salt);
        cipher
            .seal_in_place_append_tag(nonce, Aad::empty(), &mut value)
            .expect("a row is small");
        value.extend(salt);
        value
    }

    pub(crate) fn open(&self, place: &str, mut sealed: Vec<u8>) -> Option<Vec<u8>> {
        let salt = sealed.split_off(sealed.len().checked_sub(SALT_SIZE)?);
        let (cipher, nonce) = self.cipher(place, &salt);
        let size = cipher
            .open_in_place(nonce, Aad::empty(), &mut sealed)
            .ok()?
            .len();
        sealed.truncate(size);
        Some(sealed)
    }

    /// Each value has a key of its own, because random nonces of 96 bits would limit the number of rows.
    fn cipher(&self, place: &str, salt: &[u8]) -> (LessSafeKey, Nonce) {
        let key = self.tag("seal", &[place.as_bytes(), salt]);
        let key =
            UnboundKey::new(&CHACHA20_POLY1305, key.as_bytes()).expect("the key has 32 bytes");
        (
            LessSafeKey::new(key),
            Nonce::assume_unique_for_key([0; NONCE_LEN]),
        )
    }
}

pub(crate) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).expect("the system has random numbers");
    bytes
}

/// Returns an id for a row. A sequence would repeat its numbers after a restore.
pub(crate) fn random_id() -> i64 {
    i64::from_be_bytes(random()) & i64::MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_opens_only_unchanged_with_its_key_and_place() {
        let key = Key::new([1; 32]);
        let sealed = key.seal("a", b"plan".to_vec());
        assert_eq!(key.open("a", sealed.clone()), Some(b"plan".to_vec()));
        assert_eq!(key.open("b", sealed.clone()), None);
        assert_eq!(Key::new([2; 32]).open("a", sealed.clone()), None);
        for index in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[index] ^= 1;
            assert_eq!(key.open("a", changed), None);
            assert_eq!(key.open("a", sealed[..index].to_vec()), None);
        }
    }

    #[test]
    fn a_secret_survives_an_editor() {
        let tag = |secret: &str| Key::from_secret(secret).map(|key| key.tag("", &[]));
        let secret = "s".repeat(SECRET_SIZE_MIN);
        assert!(tag(&secret).is_some());
        assert_eq!(tag(&format!("\u{feff}{secret}\r\n")), tag(&secret));
        assert_eq!(tag(&secret[1..]), None);
    }
}
