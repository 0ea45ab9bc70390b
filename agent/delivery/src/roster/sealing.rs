//! Protects a roster in PostgreSQL against those who lack the secret of the operator. SQLite has plain values.
//!
//! A value that is not authentic counts as missing, so the roster takes it from the home again.

use std::io;

use ::sql::{Error, Result, Value, params};
use data_encoding::BASE64;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use store::backing::{self, Backing};

use super::sql::Row;
use crate::{error::random, sql_rows::Cell};

/// Columns that the proof of a tenant covers, and that proof.
const PROVEN: &str = ", name, path, log, id, has_key, is_suspended, is_leaving, has_left, proof";
const PROVEN_WIDTH: usize = 9;
const SALT_LEN: usize = 16;

pub(super) struct Secrets {
    texts: [u8; 32],
    proofs: [u8; 32],
}

#[derive(Clone, Copy)]
pub(super) struct Keys(Option<&'static Secrets>);

/// Place of an encrypted text, outside of which it cannot be opened.
#[derive(Clone, Copy, serde::Serialize)]
pub(super) enum Slot<'a> {
    /// Spare account of the tenant with this name.
    Account(&'a str),
    Binding(&'a str),
    Node {
        tenant: &'a str,
        fingerprint: &'a str,
        since_ms: i64,
        revoked_ms: Option<i64>,
    },
    /// Message or hint for the operator.
    Message,
}

impl Secrets {
    pub(super) fn derive(backing: &dyn Backing) -> io::Result<Self> {
        Ok(Self {
            texts: backing.derive_key("roster texts")?,
            proofs: backing.derive_key("roster proofs")?,
        })
    }

    /// Returns a key for a single text, so that the nonce can be constant.
    fn cipher(&self, salt: &[u8; SALT_LEN], slot: Slot<'_>) -> (LessSafeKey, Nonce) {
        let key = hash(&self.texts, &(salt, slot));
        let key =
            UnboundKey::new(&AES_256_GCM, key.as_bytes()).expect("a hash has the size of a key");
        (
            LessSafeKey::new(key),
            Nonce::assume_unique_for_key([0; NONCE_LEN]),
        )
    }
}

impl Keys {
    pub(super) const NONE: Self = Self(None);

    pub(super) fn of(secrets: &'static Secrets) -> Self {
        Self(Some(secrets))
    }

    pub(super) fn seal(self, slot: Slot<'_>, text: &str) -> Result<String> {
        let Some(secrets) = self.0 else {
            return Ok(text.to_owned());
        };
        let salt = random().map_err(|error| Error::Unusable(error.to_string()))?;
        let (key, nonce) = secrets.cipher(&salt, slot);
        let mut bytes = match (slot, backing::installed()) {
            // Other processes show a message, and they have other caches.
            (Slot::Message, Some(state)) => text
                .replace(&*state.root().to_string_lossy(), backing::PORTABLE_ROOT)
                .into_bytes(),
            _ => text.as_bytes().to_vec(),
        };
        key.seal_in_place_append_tag(nonce, Aad::empty(), &mut bytes)
            .expect("a text is shorter than 64 GiB");
        bytes.extend(salt);
        Ok(BASE64.encode(&bytes))
    }

    pub(super) fn seal_optional(
        self,
        slot: Slot<'_>,
        text: Option<&String>,
    ) -> Result<Option<String>> {
        text.map(|text| self.seal(slot, text)).transpose()
    }

    /// Returns `None` if the text is not authentic.
    pub(super) fn open(self, slot: Slot<'_>, stored: String) -> Option<String> {
        let Some(secrets) = self.0 else {
            return Some(stored);
        };
        let text = BASE64.decode(stored.as_bytes()).ok().and_then(|mut bytes| {
            let (sealed, salt) = bytes.split_last_chunk_mut()?;
            let (key, nonce) = secrets.cipher(salt, slot);
            String::from_utf8(
                key.open_in_place(nonce, Aad::empty(), sealed)
                    .ok()?
                    .to_vec(),
            )
            .ok()
        });
        if text.is_none() {
            tracing::warn!("ignoring a value of the roster that was written without the secret");
        }
        text
    }

    pub(super) fn open_message(self, stored: String) -> String {
        self.open(Slot::Message, stored)
            .unwrap_or_else(|| "this text was changed in the state database".to_owned())
    }

    /// Returns the columns with which a query of `tenants` must end for [`is_proven`].
    pub(super) fn proven_columns(self) -> &'static str {
        self.0.map_or("", |_| PROVEN)
    }

    /// Returns the proof for values in the order of [`PROVEN`], if this roster has proofs.
    pub(super) fn prove(self, values: &[Value]) -> Option<[u8; 32]> {
        let key = &self.0?.proofs;
        Some(hash(key, &Vec::from_iter(values.iter().cloned().map(Cell::from))).into())
    }
}

/// Returns false if somebody without the secret has changed a tenant.
pub(super) fn is_proven(row: &Row<'_>) -> Result<bool> {
    if row.keys.0.is_none() {
        return Ok(true);
    }
    let last = row.width - 1;
    let values: Vec<Value> = (row.width - PROVEN_WIDTH..last)
        .map(|at| row.get(at))
        .collect::<Result<_>>()?;
    Ok(match row.get::<Option<Vec<u8>>>(last)? {
        Some(proof) => row
            .keys
            .prove(&values)
            .is_some_and(|expected| blake3::Hash::from(expected) == proof[..]),
        // The roster has never read this home.
        None => &values[2..] == params![Value::Null, Value::Null, false, false, false, false],
    })
}

fn hash(key: &[u8; 32], content: &impl serde::Serialize) -> blake3::Hash {
    blake3::keyed_hash(
        key,
        &serde_ipld_dagcbor::to_vec(content).expect("plain structures serialize"),
    )
}

#[cfg(test)]
mod tests {
    use super::{Keys, Secrets, Slot};

    #[test]
    fn text_opens_only_in_its_slot() {
        let keys = Keys::of(&Secrets {
            texts: [1; 32],
            proofs: [2; 32],
        });
        let sealed = keys.seal(Slot::Account("acme"), "ticket").unwrap();
        assert_eq!(
            keys.open(Slot::Account("acme"), sealed.clone()).unwrap(),
            "ticket"
        );
        for slot in [Slot::Account("other"), Slot::Binding("acme"), Slot::Message] {
            assert_eq!(keys.open(slot, sealed.clone()), None);
        }
        for len in 0..sealed.len() {
            assert_eq!(
                keys.open(Slot::Account("acme"), sealed[..len].to_owned()),
                None
            );
        }
    }
}
