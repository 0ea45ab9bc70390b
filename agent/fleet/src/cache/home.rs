//! The committed state of a home, as far as its directory has it.

use std::{collections::BTreeMap, path::PathBuf};

use blake3::Hash;

use super::{
    content::{Content, Spool, Stamp, Update},
    inventory::Inventory,
};
use crate::keys::Key;

pub(super) struct CachedHome {
    pub(super) id: i64,
    /// Path in the cache, such as `tenants/acme`.
    pub(super) path: String,
    pub(super) directory: PathBuf,
    /// Number of commits. The database does not have a home with none.
    pub(super) version: i64,
    pub(super) files: BTreeMap<String, Known>,
    pub(super) inventory: Inventory,
    /// Exclusive or of a keyed hash of each file, so that a proof costs only what changed.
    sum: [u8; 32],
}

pub(super) struct Known {
    pub(super) content: Content,
    /// A local file with this stamp has this content.
    pub(super) stamp: Option<Stamp>,
}

/// The difference between two states of a home.
pub(super) struct Changes {
    /// A deleted file has `None`.
    pub(super) files: BTreeMap<String, Option<Update>>,
    pub(super) spool: Spool,
}

impl CachedHome {
    pub(super) fn empty(id: i64, path: &str, directory: PathBuf) -> Self {
        Self {
            id,
            path: path.to_owned(),
            directory,
            version: 0,
            files: BTreeMap::new(),
            inventory: Inventory::default(),
            sum: [0; 32],
        }
    }

    pub(super) fn no_changes(&self) -> Changes {
        Changes {
            files: BTreeMap::new(),
            spool: Spool::new(&self.directory),
        }
    }

    pub(super) fn digest(&self, name: &str) -> Option<Hash> {
        self.files.get(name).map(|known| known.content.digest)
    }

    pub(super) fn chunks(&self, name: &str) -> &[Hash] {
        self.files
            .get(name)
            .map_or(&[], |known| &known.content.chunks)
    }

    /// Returns the text that binds the ciphertext of a header or of a chunk to its row.
    pub(super) fn place(&self, name: &str, chunk: Option<u64>) -> String {
        let part = chunk.map_or_else(|| "header".to_owned(), |number| number.to_string());
        format!("{} {part} {name}", self.id)
    }

    /// Authenticates the whole home after some changes, so that no row can be left out or taken from another time.
    pub(super) fn proof(&self, key: &Key, path: &str, version: i64, changes: &Changes) -> Hash {
        let sum = self.sum_after(key, changes);
        key.tag(
            "home",
            &[
                &self.id.to_be_bytes(),
                path.as_bytes(),
                &version.to_be_bytes(),
                &sum,
            ],
        )
    }

    pub(super) fn advance(&mut self, key: &Key, version: i64, changes: Changes) {
        self.sum = self.sum_after(key, &changes);
        self.version = version;
        for (name, update) in changes.files {
            match update {
                Some(Update { content, stamp, .. }) => {
                    self.files.insert(name, Known { content, stamp })
                }
                None => self.files.remove(&name),
            };
        }
    }

    fn sum_after(&self, key: &Key, changes: &Changes) -> [u8; 32] {
        let mut sum = self.sum;
        for (name, update) in &changes.files {
            let new = update.as_ref().map(|update| update.content.digest);
            for digest in self.digest(name).into_iter().chain(new) {
                let tag = key.tag("file", &[name.as_bytes(), digest.as_bytes()]);
                sum.iter_mut()
                    .zip(tag.as_bytes())
                    .for_each(|(sum, byte)| *sum ^= byte);
            }
        }
        sum
    }
}
