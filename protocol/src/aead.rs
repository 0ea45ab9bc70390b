//! Encrypts and authenticates small values with ChaCha20-Poly1305.

use rand_core::{OsRng, RngCore};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use zeroize::Zeroizing;

const SALT_SIZE: usize = 24;

pub struct Key(Zeroizing<[u8; 32]>);

impl Key {
    #[must_use]
    pub fn new(bytes: [u8; 32]) -> Self {
        Self(Zeroizing::new(bytes))
    }

    /// Derives the key for one purpose from a random secret.
    #[must_use]
    pub fn derive(purpose: &str, secret: &[u8]) -> Self {
        Self::new(blake3::derive_key(purpose, secret))
    }

    /// Returns a keyed hash. Its `==` takes constant time.
    #[must_use]
    pub fn tag(&self, purpose: &str, parts: &[&[u8]]) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new_keyed(&self.0);
        for part in [purpose.as_bytes()].iter().chain(parts) {
            hasher
                .update(&(part.len() as u64).to_be_bytes())
                .update(part);
        }
        hasher.finalize()
    }

    /// Encrypts a value, which then opens only with the same `place`.
    #[must_use]
    pub fn seal(&self, place: &str, mut value: Vec<u8>) -> Vec<u8> {
        let mut salt = [0; SALT_SIZE];
        OsRng.fill_bytes(&mut salt);
        let (cipher, nonce) = self.cipher(place, &salt);
        cipher
            .seal_in_place_append_tag(nonce, Aad::empty(), &mut value)
            .expect("the value is small");
        value.extend(salt);
        value
    }

    #[must_use]
    pub fn open(&self, place: &str, mut sealed: Vec<u8>) -> Option<Vec<u8>> {
        let salt = sealed.split_off(sealed.len().checked_sub(SALT_SIZE)?);
        let (cipher, nonce) = self.cipher(place, &salt);
        let size = cipher
            .open_in_place(nonce, Aad::empty(), &mut sealed)
            .ok()?
            .len();
        sealed.truncate(size);
        Some(sealed)
    }

    /// Each value has a key of its own, because random nonces of 96 bits would limit the number of values.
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
}
