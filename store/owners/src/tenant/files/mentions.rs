//! Counts the rows that name each file and folder of a tree.

use std::{collections::HashMap, path::Path};

/// Numbers of rows, by the hash of a path.
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct Mentions {
    #[serde(with = "crate::serde_forms::pairs")]
    files: HashMap<[u8; 32], u64>,
    #[serde(with = "crate::serde_forms::pairs")]
    folders: HashMap<[u8; 32], u64>,
}

impl Mentions {
    pub(super) fn add(&mut self, path: &Path, is_folder: bool, rows: u64) {
        let counts = if is_folder {
            &mut self.folders
        } else {
            &mut self.files
        };
        *counts.entry(key(path)).or_default() += rows;
    }

    /// Counts the rows that name a path, or a folder above it. A row that names a folder as a file does not count for its content.
    pub(super) fn count(&self, path: &Path, is_folder: bool) -> u64 {
        let above = path
            .ancestors()
            .skip(usize::from(!is_folder))
            .take_while(|_| !self.folders.is_empty());
        let own = self.files.get(&key(path)).filter(|_| !is_folder);
        above
            .filter_map(|folder| self.folders.get(&key(folder)))
            .chain(own)
            .sum()
    }
}

fn key(path: &Path) -> [u8; 32] {
    blake3::hash(path.as_os_str().as_encoded_bytes()).into()
}
