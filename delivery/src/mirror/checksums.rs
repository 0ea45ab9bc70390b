//! Checksums of the encrypted files of a mirror, which the server cannot decrypt. Their loss only makes it send the files again.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use protocol::block::sha256;
use snapshot::name::Name;

use crate::files;

type Checksum = [u8; 32];

pub(super) struct Checksums {
    path: PathBuf,
    stored: BTreeSet<Checksum>,
    current: BTreeSet<Checksum>,
}

impl Checksums {
    pub(super) fn read(home: &Path, holder: &Name) -> Self {
        let path = home.join("mirrors").join(holder.as_str());
        let bytes = fs::read(&path).unwrap_or_default();
        Self {
            path,
            stored: bytes
                .chunks(size_of::<Checksum>())
                .flat_map(Checksum::try_from)
                .collect(),
            current: BTreeSet::new(),
        }
    }

    /// Returns true if a file is as it was written, and then keeps its checksum.
    pub(super) fn confirm(&mut self, name: &str, bytes: &[u8]) -> bool {
        let known = self.stored.get(&checksum(name, bytes));
        self.current.extend(known);
        known.is_some()
    }

    pub(super) fn add(&mut self, name: &str, bytes: &[u8]) {
        self.current.insert(checksum(name, bytes));
    }

    /// Stores those that were confirmed or added.
    pub(super) fn save(self) {
        if self.current == self.stored {
            return;
        }
        let bytes = Vec::from_iter(self.current).concat();
        if let Err(error) = files::write(&self.path, &bytes) {
            tracing::info!(%error, "cannot store the checksums of a mirror");
        }
    }
}

fn checksum(name: &str, bytes: &[u8]) -> Checksum {
    sha256(&[&sha256(bytes)[..], name.as_bytes()].concat())
}
