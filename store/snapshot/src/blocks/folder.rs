//! Reads a snapshot from a directory that `get` or `ipfs get` wrote.
//!
//! The files do not contain the CID of the snapshot. It is computed from them, as `ipfs add` does.

use std::{
    collections::HashMap,
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
};

use cid::Cid;
use protocol::{
    block::{
        BLOCK_SIZE_MAX, CODEC_RAW, FOREIGN_BLOCK_SIZE_MAX, UnverifiedBlock, digest_of, raw_cid,
        sha256,
    },
    format1,
    recover::{RECOVER_MD_NAME, RECOVER_SH_NAME},
    snapshot::{
        CAPSULE, CAPSULE_FILE_SIZE_MAX, MANIFEST, MANIFEST_FILE_SIZE_MAX, OBJECTS, TEXT_SIZE_MAX,
        folder,
    },
    unixfs::{self, BuildError, Entry, Link},
};

/// Files beside the segments, each with its maximum size in bytes.
const TOP_FILES: [(&str, u64); 4] = [
    (RECOVER_MD_NAME, TEXT_SIZE_MAX),
    (RECOVER_SH_NAME, TEXT_SIZE_MAX),
    (CAPSULE, CAPSULE_FILE_SIZE_MAX),
    (MANIFEST, MANIFEST_FILE_SIZE_MAX),
];

/// An open directory of a snapshot.
#[derive(Debug)]
pub struct SnapshotFolder {
    path: PathBuf,
    root: Cid,
    /// All blocks except segments and lists, which are separate files.
    blocks: HashMap<Cid, Vec<u8>>,
}

/// Reasons to refuse a directory as a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotFolderError {
    #[error("cannot read {}", path.display())]
    Io {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("{} is larger than {max} bytes", path.display())]
    TooLarge { path: PathBuf, max: u64 },
    #[error(transparent)]
    Build(#[from] BuildError),
}

impl SnapshotFolder {
    /// Returns true if a directory has the files that every snapshot has.
    #[must_use]
    pub fn is_snapshot(path: &Path) -> bool {
        path.join(MANIFEST).is_file() && path.join(OBJECTS).is_dir()
    }

    /// Opens a directory and computes the CID of its snapshot. Other files in it are ignored.
    pub fn open(path: &Path) -> Result<Self, SnapshotFolderError> {
        let mut blocks = HashMap::new();
        let mut entries = Vec::new();
        for (name, max) in TOP_FILES {
            let file = path.join(name);
            if file.is_file() {
                let link = add_file(&read(&file, max)?, &mut blocks)?;
                entries.push(entry(name.to_owned(), link));
            }
        }
        let is_old = entries
            .iter()
            .any(|file| format1::is_recover_script(&file.cid));
        let size_max = match is_old {
            true => format1::DIRECTORY_SIZE_MAX,
            false => unixfs::DIRECTORY_SIZE_MAX,
        };
        let mut add_directory = |entries| {
            unixfs::directory_sharded_above(size_max, entries, &mut |block| {
                blocks.insert(*block.cid(), block.into_bytes());
                Ok::<_, BuildError>(())
            })
        };
        let mut folders = Vec::new();
        for name in names(&path.join(OBJECTS))? {
            let objects = objects(&path.join(OBJECTS).join(&name))?;
            folders.push(entry(name, add_directory(objects)?));
        }
        let objects = add_directory(folders)?;
        entries.push(entry(OBJECTS.to_owned(), objects));
        Ok(Self {
            path: path.to_owned(),
            root: add_directory(entries)?.cid,
            blocks,
        })
    }

    /// Returns the CID of the snapshot. It differs from the original one if a file is damaged.
    #[must_use]
    pub fn root(&self) -> Cid {
        self.root
    }

    /// Reads a block without verifying it. Returns `None` if there is no file for it.
    pub(super) fn read_block(
        &self,
        cid: &Cid,
    ) -> Result<Option<UnverifiedBlock>, SnapshotFolderError> {
        if let Some(bytes) = self.blocks.get(cid) {
            let (cid, bytes) = (*cid, bytes.clone());
            return Ok(Some(UnverifiedBlock { cid, bytes }));
        }
        let Some(digest) = digest_of(cid).filter(|_| cid.codec() == CODEC_RAW) else {
            return Ok(None);
        };
        let path = self.path.join(OBJECTS).join(folder(&digest));
        let path = path.join(cid.to_string());
        match read(&path, FOREIGN_BLOCK_SIZE_MAX as u64) {
            Ok(bytes) => Ok(Some(UnverifiedBlock { cid: *cid, bytes })),
            Err(SnapshotFolderError::Io { cause, .. })
                if cause.kind() == io::ErrorKind::NotFound =>
            {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

/// Lists the segments and lists in a directory below `s`. Their names are their CIDs.
fn objects(path: &Path) -> Result<Vec<Entry>, SnapshotFolderError> {
    let mut found = Vec::new();
    for name in names(path)? {
        let file = path.join(&name);
        let metadata = file.metadata().map_err(failed(&file))?;
        if let Ok(cid) = name.parse() {
            let tsize = metadata.len();
            found.push(entry(name, Link { cid, tsize }));
        }
    }
    Ok(found)
}

/// Lists the names in a directory that are valid UTF-8. All names of a snapshot are.
fn names(path: &Path) -> Result<Vec<String>, SnapshotFolderError> {
    let mut names = Vec::new();
    for file in fs::read_dir(path).map_err(failed(path))? {
        let file = file.map_err(failed(path))?;
        names.extend(file.file_name().into_string());
    }
    Ok(names)
}

fn read(path: &Path, max: u64) -> Result<Vec<u8>, SnapshotFolderError> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(max + 1).read_to_end(&mut bytes))
        .map_err(failed(path))?;
    if bytes.len() as u64 > max {
        let path = path.to_owned();
        return Err(SnapshotFolderError::TooLarge { path, max });
    }
    Ok(bytes)
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> SnapshotFolderError + use<> {
    let path = path.to_owned();
    move |cause| SnapshotFolderError::Io { path, cause }
}

fn add_file(bytes: &[u8], blocks: &mut HashMap<Cid, Vec<u8>>) -> Result<Link, BuildError> {
    let mut leaves = Vec::new();
    // An empty file still has one empty block.
    for leaf in bytes
        .chunks(BLOCK_SIZE_MAX)
        .chain(bytes.is_empty().then_some(bytes))
    {
        let cid = raw_cid(&sha256(leaf));
        blocks.insert(cid, leaf.to_vec());
        leaves.push((cid, leaf.len() as u64));
    }
    unixfs::file(&leaves, &mut |block| {
        blocks.insert(*block.cid(), block.into_bytes());
        Ok::<_, BuildError>(())
    })
}

fn entry(name: String, link: Link) -> Entry {
    Entry {
        name,
        cid: link.cid,
        tsize: link.tsize,
    }
}
