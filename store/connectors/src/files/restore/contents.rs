//! Reads a restored directory back on a system that has neither the owners nor the permissions of a snapshot.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, BufReader, Read},
    path::Path,
};

use protocol::{
    content::{ContentHash, ContentKey},
    paths::PathEntry,
};
use snapshot::{disk::dirs::join, source::SourceError};

use super::{
    bucket::{compare::Undamaged, uploader::without_holes},
    erased::{ErasedHashes, erased_hashes},
    header::Kind,
    reader::{DataSink, Reader},
};
use crate::files::{archive::BLOCK_SIZE, source::StoredTree};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Found {
    Directory,
    File(blake3::Hash),
    Symlink(blake3::Hash),
    Other,
}

/// Entries by their paths, each with true once the snapshot has named it.
type Listing = BTreeMap<Vec<u8>, (Found, bool)>;

/// Returns the size and the content hash of a directory as a tar. They equal those of `stored` if it has exactly its directories, and its
/// files with their contents. An entry that matches counts with the headers of the snapshot.
pub fn read_back_contents(
    stored: &StoredTree<'_>,
    directory: &Path,
    key: &ContentKey,
) -> Result<(u64, ContentHash), SourceError> {
    let mut listing = list(directory).map_err(SourceError::unreadable(directory))?;
    let erased = erased_hashes(stored)?;
    let mut bytes = 2 * BLOCK_SIZE as u64;
    let mut sum = ContentHash::default();
    stored.read_entries(|indexed, headers, data| {
        let is_root = indexed.path == b"./";
        let is_same = is_root
            || matches(
                &erased,
                indexed,
                &mut headers.chain(&mut *data),
                &mut listing,
            )?;
        io::copy(data, &mut io::sink())?;
        if is_same {
            bytes += indexed.tar_len;
        }
        if is_same && !is_root {
            sum += key.entry(headers, &indexed.hash.unwrap_or_default().into());
        }
        Ok(())
    })?;
    for (path, _) in listing.iter().filter(|(_, (_, is_matched))| !is_matched) {
        sum += key.entry(path, &blake3::hash(path));
    }
    Ok((bytes, sum))
}

/// Returns true if the listing has an entry of a tar, and marks it.
fn matches(
    erased: &ErasedHashes,
    indexed: &PathEntry,
    tar: &mut dyn Read,
    listing: &mut Listing,
) -> io::Result<bool> {
    let mut content = Undamaged(BufReader::new(tar));
    let mut reader = Reader::new(&mut content, "files", indexed.tar_len, false);
    let Some(entry) = reader.next().map_err(io::Error::other)? else {
        return Ok(false);
    };
    let expected = match &entry.kind {
        Kind::Directory => Some(Found::Directory),
        Kind::HardLink(first) => {
            let listed = listing.get(first).map(|(found, _)| *found);
            listed.or_else(|| erased.get(first).copied().map(Found::File))
        }
        Kind::File => {
            let mut hasher = blake3::Hasher::new();
            let body = &mut |sink: &mut DataSink<'_>| reader.body(&entry, sink);
            let hashed = without_holes(entry.size, body, &mut |bytes| {
                hasher.update(bytes);
                Ok(())
            });
            hashed.map_err(io::Error::other)?;
            Some(Found::File(hasher.finalize()))
        }
        Kind::Symlink(target) => Some(Found::Symlink(blake3::hash(target))),
        Kind::Fifo => Some(Found::Other),
    };
    let Some((found, is_matched)) = listing.get_mut(&entry.path) else {
        return Ok(false);
    };
    *is_matched = expected == Some(*found);
    Ok(*is_matched)
}

fn list(root: &Path) -> io::Result<Listing> {
    let mut listing = Listing::new();
    let mut directories = vec![(root.to_owned(), Vec::new())];
    while let Some((directory, above)) = directories.pop() {
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let path = join(&above, entry.file_name().as_encoded_bytes());
            let found = match entry.file_type()? {
                kind if kind.is_symlink() => {
                    let target = fs::read_link(entry.path())?;
                    Found::Symlink(blake3::hash(target.as_os_str().as_encoded_bytes()))
                }
                kind if kind.is_dir() => {
                    directories.push((entry.path(), path.clone()));
                    Found::Directory
                }
                kind if kind.is_file() => Found::File(
                    blake3::Hasher::new()
                        .update_reader(File::open(entry.path())?)?
                        .finalize(),
                ),
                _ => Found::Other,
            };
            listing.insert(path, (found, false));
        }
    }
    Ok(listing)
}
