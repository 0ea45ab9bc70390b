//! Remembers when an export last read all files of its sources.

use jiff::Timestamp;
use store::{Store, StoreError, Table};

use crate::{clock, home::ClassSecrets, source::Source};

/// Key prefix in [`Table::Config`].
const KEY_FULL_READ: &[u8] = b"full-read/";

/// Record of the last export that read all files of some sources.
#[derive(Debug)]
pub struct FullRead {
    key: Vec<u8>,
}

impl FullRead {
    /// Names the record. Exports with other secrets or selections recognise other units, and so have their own.
    #[must_use]
    pub fn of(sources: &[Box<dyn Source + '_>], secrets: &ClassSecrets) -> Self {
        let mut hasher = blake3::Hasher::new_keyed(&secrets.chunks);
        for source in sources {
            hasher.update(blake3::hash(&source.part_identity()).as_bytes());
            // A list of files can differ each night, which must not make each export read everything.
            let selection = source.selection();
            for rule in selection
                .without
                .iter()
                .filter(|_| selection.only.is_empty())
            {
                hasher.update(blake3::hash(rule.as_bytes()).as_bytes());
            }
        }
        let key = [KEY_FULL_READ, hasher.finalize().to_hex().as_bytes()].concat();
        Self { key }
    }

    /// Returns the time of that export, or `None` if there was none.
    pub fn last(&self, store: &Store) -> Result<Option<Timestamp>, StoreError> {
        let value = store.value(Table::Config, &self.key)?;
        Ok(value.and_then(|value| String::from_utf8(value).ok()?.parse().ok()))
    }

    /// Records that such an export has ended now. Durable on return.
    pub fn record(&self, store: &Store) -> Result<(), StoreError> {
        let _turn = store.keep_turn()?;
        store.set(Table::Config, &self.key, clock::now_text().as_bytes())?;
        store.commit()
    }
}
