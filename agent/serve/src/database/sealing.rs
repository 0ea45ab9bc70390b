//! Encrypts the records of a shared state, and ties each to its table and to its members in clear.
//!
//! A sealed record is a random salt, then its JSON under AES-256-GCM. The salt gives each record a key of its own.

use std::io;

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use serde_json::Value;
use zeroize::Zeroizing;

const SALT_LEN: usize = 24;

pub(crate) struct RecordKey(Zeroizing<[u8; 32]>);

impl RecordKey {
    pub(crate) fn new(key: [u8; 32]) -> Self {
        Self(Zeroizing::new(key))
    }

    pub(super) fn seal(&self, table: &str, excerpt: Value, record: &str) -> io::Result<Vec<u8>> {
        let mut salt = [0; SALT_LEN];
        getrandom::fill(&mut salt)
            .map_err(|_| io::Error::other("the system provides no random numbers"))?;
        let mut body = record.as_bytes().to_vec();
        let (key, nonce) = self.derive(&salt);
        key.seal_in_place_append_tag(nonce, context(table, excerpt), &mut body)
            .map_err(|_| io::Error::other("the record is too large"))?;
        Ok([&salt[..], &body].concat())
    }

    /// Returns `None` unless a holder of the key has sealed the record for this table, and with this excerpt.
    pub(crate) fn open(&self, table: &str, excerpt: &str, mut sealed: Vec<u8>) -> Option<String> {
        let context = context(table, serde_json::from_str(excerpt).ok()?);
        let (salt, body) = sealed.split_at_mut_checked(SALT_LEN)?;
        let (key, nonce) = self.derive(salt);
        String::from_utf8(key.open_in_place(nonce, context, body).ok()?.to_vec()).ok()
    }

    fn derive(&self, salt: &[u8]) -> (LessSafeKey, Nonce) {
        let bytes = Zeroizing::new(*blake3::keyed_hash(&self.0, salt).as_bytes());
        let key = UnboundKey::new(&AES_256_GCM, &*bytes).expect("a hash has 32 bytes");
        (
            LessSafeKey::new(key),
            Nonce::assume_unique_for_key([0; NONCE_LEN]),
        )
    }
}

fn context(table: &str, mut excerpt: Value) -> Aad<String> {
    // PostgreSQL returns the members in an order of its own.
    excerpt.sort_all_objects();
    Aad::from(format!("{table} {excerpt}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_opens_only_with_its_key_table_and_excerpt() {
        let key = RecordKey::new([1; 32]);
        let sealed = key
            .seal(
                "tokens",
                serde_json::json!({"hash": "a", "id": "b"}),
                "text",
            )
            .unwrap();
        let excerpt = r#"{"id": "b", "hash": "a"}"#;
        assert_eq!(key.open("tokens", excerpt, sealed.clone()).unwrap(), "text");
        assert_eq!(key.open("jobs", excerpt, sealed.clone()), None);
        assert_eq!(
            key.open("tokens", r#"{"id": "b", "hash": "c"}"#, sealed.clone()),
            None
        );
        for len in 0..sealed.len() {
            assert_eq!(key.open("tokens", excerpt, sealed[..len].to_vec()), None);
        }
        assert_eq!(
            RecordKey::new([2; 32]).open("tokens", excerpt, sealed),
            None
        );
    }
}
