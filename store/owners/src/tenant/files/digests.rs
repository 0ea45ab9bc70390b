//! Describes files without their names, so that a later delivery can tell which of them are gone or cut short.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Files by the digests of their paths.
pub type FileDigests = BTreeMap<u64, FileDigest>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum FileDigest {
    /// Digest of the name, the size, the time of modification and the inode, which a move keeps, and the size in bytes.
    Sized(u64, u64),
    /// Digest alone. For a file that is not on a disk, it is that of the path.
    Bare(u64),
}

impl FileDigest {
    #[must_use]
    pub fn name(self) -> u64 {
        let (Self::Sized(name, _) | Self::Bare(name)) = self;
        name
    }

    /// Returns true if the file is known to have lost a quarter of its size.
    #[must_use]
    pub fn is_cut(self, earlier: Self) -> bool {
        matches!((self, earlier), (Self::Sized(_, now), Self::Sized(_, then)) if now < then - then / 4)
    }
}
