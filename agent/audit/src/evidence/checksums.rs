//! Checksums of the files of a log. They show that verified entries are undamaged, much faster than their tree does.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

/// Beginnings of the names of the files that only grow.
const GROWING_FILES: [&str; 4] = ["entries", "bundles", "marks", "tree"];

/// Length and hash of each file.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Checksums(BTreeMap<PathBuf, (u64, [u8; 32])>);

impl Checksums {
    /// Returns the checksums of the log in `directory`, and true if each file of `earlier` still begins with the same bytes.
    pub(super) fn read(directory: &Path, earlier: &Self) -> io::Result<(Self, bool)> {
        let mut present = Self::default();
        let mut intact_count = 0;
        for name in file_names(directory)? {
            let file = File::open(directory.join(&name))?;
            let mut hasher = blake3::Hasher::new();
            if let Some((len, hash)) = earlier.0.get(&name) {
                hasher.update_reader((&file).take(*len))?;
                intact_count += usize::from(hasher.finalize() == *hash);
            }
            hasher.update_reader(&file)?;
            let checksum = (hasher.count(), hasher.finalize().into());
            present.0.insert(name, checksum);
        }
        Ok((present, intact_count == earlier.0.len()))
    }
}

/// Returns the files with the entries and their tree, relative to `directory`.
fn file_names(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name == "archive" {
            for archived in fs::read_dir(directory.join(&name))? {
                names.push(Path::new(&name).join(archived?.file_name()));
            }
        } else if GROWING_FILES.iter().any(|start| name.starts_with(start)) {
            names.push(name.into());
        }
    }
    Ok(names)
}
