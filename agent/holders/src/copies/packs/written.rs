//! The files that a node has written to a holder, as its home remembers them in `holders/NAME/packs` and `snapshots`.
//!
//! A node deletes only these files, and uses them again only after it has seen that the holder still has them.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

use cid::Cid;
use serde::{Deserialize, Serialize};
use snapshot::disk::durable_file;

use super::format::{Index, Record, is_pack_name};
use crate::{
    copies::{CopyError, storage::Stamp},
    holder::settings::{create_directory, names_in, read_json, write_json},
};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Pack {
    /// `None` until the upload is confirmed.
    pub(super) stamp: Option<Stamp>,
    /// Root of the snapshot whose copy wrote the pack.
    pub(super) written_for: String,
    pub(super) is_damaged: bool,
    /// Follows the JSON in the file, after a newline.
    #[serde(skip)]
    pub(super) index: Index,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Snapshot {
    pub(super) record: Record,
    /// Versions of the record's file that must be deleted one by one, the current one last.
    pub(super) stamps: Vec<Stamp>,
    /// True until the upload of the record is confirmed, and after a check found other bytes.
    pub(super) is_damaged: bool,
}

#[derive(Debug)]
pub(super) struct Written {
    directory: PathBuf,
}

impl Written {
    pub(super) fn new(directory: PathBuf) -> Self {
        Self { directory }
    }

    /// Returns all packs by their names. Leaves out damaged files: their blocks are then sent again.
    pub(super) fn packs(&self) -> Result<BTreeMap<String, Pack>, CopyError> {
        let mut packs = BTreeMap::new();
        for name in names(&self.directory.join("packs"))?
            .into_iter()
            .filter(|name| is_pack_name(name))
        {
            let path = self.pack_path(&name);
            let bytes = match fs::read(&path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                bytes => bytes.map_err(CopyError::io("read", &path))?,
            };
            let parse = || {
                let (json, index) = bytes.split_at(memchr::memchr(b'\n', &bytes)? + 1);
                let index = Index::parse(index)?;
                Some(Pack {
                    index,
                    ..serde_json::from_slice(json).ok()?
                })
            };
            packs.extend(parse().map(|pack| (name, pack)));
        }
        Ok(packs)
    }

    pub(super) fn save_pack(&self, name: &str, pack: &Pack) -> Result<(), CopyError> {
        create_directory(&self.directory.join("packs"))?;
        let json = serde_json::to_vec(pack).expect("plain structures serialize");
        let path = self.pack_path(name);
        let bytes = [&json, &b"\n"[..], pack.index.as_bytes()].concat();
        durable_file::replace(&path, &bytes).map_err(CopyError::io("write", &path))
    }

    pub(super) fn remove_pack(&self, name: &str) -> Result<(), CopyError> {
        remove(&self.pack_path(name))
    }

    pub(super) fn roots(&self) -> Result<Vec<Cid>, CopyError> {
        let names = names(&self.directory.join("snapshots"))?;
        Ok(names.iter().filter_map(|name| name.parse().ok()).collect())
    }

    pub(super) fn snapshot(&self, root: &Cid) -> Result<Option<Snapshot>, CopyError> {
        read_json(&self.snapshot_path(root))
    }

    pub(super) fn save_snapshot(&self, root: &Cid, snapshot: &Snapshot) -> Result<(), CopyError> {
        create_directory(&self.directory.join("snapshots"))?;
        write_json(&self.snapshot_path(root), snapshot)
    }

    pub(super) fn remove_snapshot(&self, root: &Cid) -> Result<(), CopyError> {
        remove(&self.snapshot_path(root))
    }

    fn pack_path(&self, name: &str) -> PathBuf {
        self.directory.join("packs").join(name)
    }

    fn snapshot_path(&self, root: &Cid) -> PathBuf {
        self.directory.join("snapshots").join(root.to_string())
    }
}

fn names(directory: &Path) -> Result<Vec<String>, CopyError> {
    let names = names_in(directory)?.into_iter();
    Ok(names.flat_map(|name| name.into_string()).collect())
}

/// Need not be durable: a file that returns names something that the holder no longer lists.
fn remove(path: &Path) -> Result<(), CopyError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(CopyError::io("delete", path)),
    }
}
