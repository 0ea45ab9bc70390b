//! Identities and locations of the sources that this home has exported.

use serde::{Deserialize, Serialize};
use store::{Store, StoreError, Table};

/// Identifies a source in the home, so that retention rules find its earlier snapshots. Never published.
///
/// This is a hash, because a path or an address can be personal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SourceId(pub(super) String);

impl SourceId {
    /// Returns the id of a source with this [`identity`](crate::source::Source::identity).
    #[must_use]
    pub fn new(identity: &[u8]) -> Self {
        Self(blake3::hash(identity).to_string())
    }
}

/// Key prefix in [`Table::Config`] of the identities of sources, by their id.
const KEY_SOURCE: &[u8] = b"source/";

/// Stores where a source is, so that commands can tell sources with the same name apart. Durable on return. The home is
/// private, and this is never published.
///
/// `identity` is that of [`Source::identity`](crate::source::Source::identity).
pub fn record_source(store: &Store, identity: &[u8]) -> Result<(), StoreError> {
    let key = [KEY_SOURCE, SourceId::new(identity).0.as_bytes()].concat();
    if store.value(Table::Config, &key)?.is_none() {
        store.set(Table::Config, &key, identity)?;
        store.commit()?;
    }
    Ok(())
}

/// Returns the path or the address of a source, or `None` if an earlier version exported it.
pub fn source_location(store: &Store, id: &SourceId) -> Result<Option<String>, StoreError> {
    Ok(source_identity(store, id)?.map(|identity| {
        // The first part is the type of the source.
        let parts = identity.split(|byte| *byte == 0).skip(1);
        let parts = parts.filter(|part| !part.is_empty());
        let parts: Vec<_> = parts.map(String::from_utf8_lossy).collect();
        parts.join("/")
    }))
}

/// Returns the [identity](crate::source::Source::identity) of a source, or `None` if an earlier version exported it.
pub fn source_identity(store: &Store, id: &SourceId) -> Result<Option<Vec<u8>>, StoreError> {
    store.value(Table::Config, &[KEY_SOURCE, id.0.as_bytes()].concat())
}

/// Returns the [identities](crate::source::Source::identity) of all sources that this home has exported.
pub fn source_identities(store: &Store) -> Result<Vec<Vec<u8>>, StoreError> {
    let mut identities = Vec::new();
    for entry in store.scan(Table::Config) {
        let (key, identity) = entry?;
        if key.starts_with(KEY_SOURCE) {
            identities.push(identity);
        }
    }
    Ok(identities)
}
