//! Pseudonym domains. Each has a key in the home, from which all its pseudonyms are derived.

use std::fmt;

use snapshot::name::Name;
use store::{Store, StoreError};
use zeroize::Zeroizing;

use owners::{PrivacyError, sort::random_key};

/// Start of the names of the secrets in the store.
const PREFIX: &str = "pseudonyms-";

/// Key of a pseudonym domain.
pub struct DomainKey {
    pub(crate) secret: Zeroizing<[u8; 32]>,
    /// Name of the domain, or `None` if the key is never stored.
    pub(crate) name: Option<Name>,
}

impl fmt::Debug for DomainKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DomainKey")
    }
}

impl DomainKey {
    /// Returns a new key, which exists only in memory.
    pub fn generate(name: Option<Name>) -> Result<Self, PrivacyError> {
        Ok(Self {
            secret: random_key()?,
            name,
        })
    }

    /// Replaces this key by the stored one of its domain. Returns false if there is none.
    pub fn load(&mut self, store: &Store) -> Result<bool, StoreError> {
        let Some(name) = &self.name else {
            return Ok(false);
        };
        Ok(store
            .secret(&format!("{PREFIX}{name}"))?
            .map(|stored| *self.secret = stored)
            .is_some())
    }

    /// Loads the key of the domain, or stores this one durably. Returns true if the domain is new.
    pub fn load_or_store(&mut self, store: &Store) -> Result<bool, StoreError> {
        let turn = store.keep_turn()?;
        let is_loaded = self.load(store)?;
        let new = self.name.as_ref().filter(|_| !is_loaded);
        if let Some(name) = new {
            store.set_secret(&format!("{PREFIX}{name}"), &self.secret)?;
        }
        drop(turn);
        // Let other processes write.
        store.commit()?;
        Ok(new.is_some())
    }
}

/// Returns the names of all domains, sorted.
pub fn list(store: &Store) -> Result<Vec<Name>, StoreError> {
    Ok(store
        .secrets()?
        .iter()
        .filter_map(|secret| secret.strip_prefix(PREFIX)?.parse().ok())
        .collect())
}

/// Overwrites and removes the key of a domain. Durable on return.
pub fn destroy(store: &Store, name: &Name) -> Result<(), StoreError> {
    let _turn = store.keep_turn()?;
    store.destroy_secret(&format!("{PREFIX}{name}"))
}
