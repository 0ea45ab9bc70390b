//! Lets a home that cannot decrypt two snapshots tell whether their files differ.

use protocol::manifest::{Manifest, StreamKind};
use serde::{Deserialize, Serialize};

/// Hash of all file trees of a snapshot. Testing a guess needs the key in its manifest.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct FileHash {
    /// Hash of that key.
    key: u64,
    content: u64,
}

impl FileHash {
    /// Returns false if the files are equal, or if the hashes have different keys.
    #[must_use]
    pub fn differs_from(self, other: Self) -> bool {
        self.key == other.key && self.content != other.content
    }

    pub(super) fn of(manifest: &Manifest) -> Option<Self> {
        let trees = manifest
            .streams
            .iter()
            .filter(|stream| stream.meta.kind == StreamKind::Tree);
        let hashes = String::from_iter(trees.map(|stream| &*stream.meta.content));
        let hash = |text: &str| {
            u64::from_le_bytes(blake3::hash(text.as_bytes()).as_bytes().as_chunks().0[0])
        };
        (!hashes.is_empty()).then(|| Self {
            key: hash(&manifest.snapshot.key),
            content: hash(&hashes),
        })
    }
}
