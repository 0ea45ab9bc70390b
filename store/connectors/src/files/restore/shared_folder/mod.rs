//! Adds files of a snapshot under new paths to a directory or bucket that has the files of others. Replaces and deletes none.
//!
//! Only the contents arrive, and in a bucket their headers. Owners, permissions and links of the snapshot count for nothing.

mod disk;

use std::{
    collections::BTreeMap,
    ffi::OsStr,
    io::{self, BufRead, BufReader, Seek},
    path::Path,
};

use protocol::manifest::StreamMeta;
use snapshot::target::{Content, TargetError};
use system::files::FileExt;

use self::disk::Directory;
use super::{
    bucket::{
        additions,
        uploader::{Body, without_holes},
    },
    header::Kind,
    reader::{DataSink, Entry, Reader},
};
use crate::files::{
    archive::{NAME_SIZE_MAX, PATH_SIZE_MAX},
    bucket::{Buckets, Folder, is_bucket},
};

/// Maximum size in bytes of all holes in the files of a tree, which are written as zeros.
const HOLES_SIZE_MAX: u64 = 4 << 30;

/// Size and hash of the content of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileContent {
    pub size: u64,
    pub hash: blake3::Hash,
}

/// Entries of a tree in a snapshot, other than directories.
#[derive(Debug, Default)]
pub struct TreeFiles {
    pub files: BTreeMap<String, FileContent>,
    /// Symbolic links, FIFOs, and names that are not UTF-8.
    pub others: Vec<String>,
    /// Path with the data of each hard link.
    links: BTreeMap<String, String>,
}

#[derive(Debug)]
pub struct SharedFolder(Storage);

#[derive(Debug)]
enum Storage {
    Disk(Directory),
    Bucket(Folder),
}

impl TreeFiles {
    /// Reads all data, because the path index of a forged snapshot can differ from it.
    pub fn read(meta: &StreamMeta, content: &mut dyn Content) -> Result<Self, TargetError> {
        let mut reader = Reader::new(content, &meta.name, meta.bytes, false);
        let mut tree = Self::default();
        let mut size = 0_u64;
        while let Some(entry) = reader.next()? {
            size = size.saturating_add(entry.size);
            if size.saturating_sub(meta.bytes) > HOLES_SIZE_MAX {
                return Err(reader.hostile("its files have too many holes"));
            }
            let path = String::from_utf8_lossy(&entry.path).into_owned();
            let found = match &entry.kind {
                Kind::Directory => continue,
                Kind::File if path.as_bytes() == entry.path => {
                    let mut hasher = blake3::Hasher::new();
                    without_holes(
                        entry.size,
                        &mut |sink| reader.body(&entry, sink),
                        &mut |bytes| {
                            hasher.update(bytes);
                            Ok(())
                        },
                    )?;
                    Some(FileContent {
                        size: entry.size,
                        hash: hasher.finalize(),
                    })
                }
                Kind::HardLink(first) if path.as_bytes() == entry.path => {
                    let first = tree.with_data(&String::from_utf8_lossy(first)).to_owned();
                    let found = tree.files.get(&first).copied();
                    tree.links.extend(found.map(|_| (path.clone(), first)));
                    found
                }
                _ => None,
            };
            if let Some(found) = found {
                if tree.files.insert(path, found).is_some() {
                    return Err(reader.hostile("it has a path twice"));
                }
            } else {
                tree.others.push(path);
            }
        }
        Ok(tree)
    }

    /// Returns the path under which the tar has the data of a file.
    #[must_use]
    pub fn with_data<'a>(&'a self, path: &'a str) -> &'a str {
        self.links.get(path).map_or(path, String::as_str)
    }
}

impl SharedFolder {
    /// A directory must exist, and be writable.
    pub fn open(given: &OsStr, buckets: &Buckets) -> Result<Self, TargetError> {
        Ok(Self(if is_bucket(given) {
            Storage::Bucket(
                buckets
                    .open(given)
                    .map_err(|error| error.of_target(given))?,
            )
        } else {
            Storage::Disk(Directory::open(Path::new(given))?)
        }))
    }

    /// Passes on the path of everything but the directories that can take new files. Follows no symbolic link.
    pub fn visit(&self, visit: &mut dyn FnMut(&str)) -> Result<(), TargetError> {
        match &self.0 {
            Storage::Disk(directory) => directory.visit(visit),
            Storage::Bucket(folder) => additions::visit(folder, visit),
        }
    }

    /// Returns false for a path that leads out of the folder, or is too long for it.
    #[must_use]
    pub fn can_store(&self, path: &str) -> bool {
        let fits = match &self.0 {
            Storage::Disk(_) => path.len() <= PATH_SIZE_MAX,
            Storage::Bucket(folder) => additions::can_store(folder, path),
        };
        fits && path.split('/').all(|name| {
            !matches!(name, "" | "." | "..") && name.len() <= NAME_SIZE_MAX && !name.contains('\0')
        })
    }

    /// Returns false if [`Self::add`] could replace a file that appears meanwhile. `size` is that of the largest new file.
    pub fn keeps_existing(&self, size: u64) -> Result<bool, TargetError> {
        match &self.0 {
            Storage::Disk(_) => Ok(true),
            Storage::Bucket(folder) => additions::keeps_existing(folder, size),
        }
    }

    /// Writes each file of a tar to its new `paths`, except to those that exist. Each appears whole, and is durable on return.
    pub fn add(
        &self,
        meta: &StreamMeta,
        content: &mut dyn Content,
        paths: &BTreeMap<&str, Vec<&str>>,
    ) -> Result<(), TargetError> {
        let mut reader = Reader::new(content, &meta.name, meta.bytes, false);
        if !paths.values().flatten().all(|path| self.can_store(path)) {
            return Err(reader.hostile("a file would get an invalid path"));
        }
        match &self.0 {
            Storage::Disk(directory) => copy(&mut reader, paths, &mut |path, entry, body| {
                directory.add(path, entry.size, body)
            }),
            Storage::Bucket(folder) => {
                additions::with_writer(folder, |write| copy(&mut reader, paths, write))
            }
        }
    }

    /// Returns the content at each path, or `None` where there is no regular file.
    pub fn read(&self, paths: &[&str]) -> Result<Vec<Option<FileContent>>, TargetError> {
        match &self.0 {
            Storage::Disk(directory) => paths.iter().map(|path| directory.read(path)).collect(),
            Storage::Bucket(folder) => {
                let found = additions::read(folder, paths)?.into_iter();
                Ok(found
                    .map(|one| one.map(|(size, hash)| FileContent { size, hash }))
                    .collect())
            }
        }
    }
}

fn copy(
    reader: &mut Reader<'_>,
    paths: &BTreeMap<&str, Vec<&str>>,
    write: &mut additions::Write<'_>,
) -> Result<(), TargetError> {
    while let Some(entry) = reader.next()? {
        let old = str::from_utf8(&entry.path)
            .ok()
            .filter(|_| entry.kind == Kind::File);
        let body = &mut |sink: &mut DataSink<'_>| reader.body(&entry, sink);
        match old.and_then(|old| paths.get(old)).map(Vec::as_slice) {
            None => {}
            Some([path]) => write(path, &entry, body)?,
            Some(several) => copy_to_each(&entry, body, several, write)?,
        }
    }
    Ok(())
}

/// Keeps the data in a file without a name, because a tar can be read only once.
fn copy_to_each(
    entry: &Entry,
    body: &mut Body<'_>,
    paths: &[&str],
    write: &mut additions::Write<'_>,
) -> Result<(), TargetError> {
    let failed = |cause: io::Error| TargetError::Io {
        path: std::env::temp_dir(),
        cause,
    };
    let file = tempfile::tempfile().map_err(failed)?;
    body(&mut |offset, bytes| file.write_all_at(bytes, offset).map_err(failed))?;
    let mut file = BufReader::new(file);
    for path in paths {
        file.rewind().map_err(failed)?;
        write(path, entry, &mut |sink| {
            let mut offset = 0;
            while let bytes @ [_, ..] = file.fill_buf().map_err(failed)? {
                let len = bytes.len();
                sink(offset, bytes)?;
                offset += len as u64;
                file.consume(len);
            }
            Ok(true)
        })?;
    }
    Ok(())
}
