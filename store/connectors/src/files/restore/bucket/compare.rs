//! Compares the objects in a bucket with a snapshot, or with a directory.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, BufReader, Read},
    path::{Path, PathBuf},
};

use protocol::{
    content::{ContentHash, ContentKey},
    paths::{PathEntry, PathKind},
};
use snapshot::{
    objects::{Failure, Headers, ObjectError, Version},
    source::SourceError,
    target::Content,
};

use super::{key_of, uploader::without_holes};
use crate::files::{
    archive::BLOCK_SIZE,
    bucket::{BucketError, BucketTree, Entry, Folder, attributes, pool},
    compare::{Aspect, Difference},
    restore::erased::{ErasedHashes, erased_hashes},
    restore::{
        header::Kind,
        reader::{DataSink, Reader},
    },
    source::StoredTree,
};

/// Maximum number of bytes in one request.
pub(super) const PART_SIZE: u64 = 2 << 20;

/// Content of an object.
pub(super) struct Digest {
    pub(super) hash: blake3::Hash,
    headers: Headers,
}

/// Reads a restored folder, and returns its size and its content hash as a tar. They equal those of `stored` if the folder has
/// exactly its files, with their contents and their metadata.
///
/// Objects have no owners, permissions or times of their own choice, so an entry that matches counts with the headers of the
/// snapshot.
pub fn read_back(
    stored: &StoredTree<'_>,
    tree: &BucketTree,
    key: &ContentKey,
) -> Result<(u64, ContentHash), SourceError> {
    let listing = tree.listing()?;
    let mut found = BTreeMap::new();
    read_all(&tree.folder, listing.entries.iter(), |entry, digest| {
        found.extend(digest.map(|digest| (&*entry.key, (digest, false))));
    })?;
    let erased = erased_hashes(stored)?;
    let (mut bytes, mut sum) = (2 * BLOCK_SIZE as u64, ContentHash::default());
    stored.read_entries(|indexed, headers, data| {
        let is_same = matches(
            &erased,
            &tree.folder,
            indexed,
            &mut headers.chain(&mut *data),
            &mut found,
        )?;
        io::copy(data, &mut io::sink())?;
        if is_same {
            bytes += indexed.tar_len;
        }
        if is_same && indexed.path != b"./" {
            sum += key.entry(headers, &indexed.hash.unwrap_or_default().into());
        }
        Ok(())
    })?;
    for (name, (digest, _)) in found.iter().filter(|(_, (_, is_matched))| !is_matched) {
        sum += key.entry(name.as_bytes(), &digest.hash);
    }
    Ok((bytes, sum))
}

/// Returns true if an entry of a tar is among the objects, and marks its object.
fn matches(
    erased: &ErasedHashes,
    folder: &Folder,
    indexed: &PathEntry,
    tar: &mut dyn Read,
    found: &mut BTreeMap<&str, (Digest, bool)>,
) -> io::Result<bool> {
    if indexed.kind == PathKind::Directory {
        return Ok(true);
    }
    let mut content = Undamaged(BufReader::new(tar));
    let mut reader = Reader::new(&mut content, "files", indexed.tar_len, false);
    let entry = reader.next().map_err(io::Error::other)?;
    let Some((Ok(key), entry)) = entry.map(|entry| (key_of(&entry, folder), entry)) else {
        return Ok(false);
    };
    let expected = match &entry.kind {
        Kind::HardLink(first) => {
            let stored_first = found.get(&*String::from_utf8_lossy(first));
            let hash = stored_first.map(|(digest, _)| digest.hash);
            hash.or_else(|| erased.get(first).copied())
        }
        _ => {
            let mut hasher = blake3::Hasher::new();
            let body = &mut |sink: &mut DataSink<'_>| reader.body(&entry, sink);
            let hashed = without_holes(entry.size, body, &mut |bytes| {
                hasher.update(bytes);
                Ok(())
            });
            hashed.map_err(io::Error::other)?;
            Some(hasher.finalize())
        }
    };
    let Some((digest, is_matched)) = found.get_mut(&*key) else {
        return Ok(false);
    };
    // A server adds a content type to an object without one.
    let (headers, _) = attributes::decode(&entry.attributes.xattrs);
    let is_kept = |(name, value)| digest.headers.get(name) == Some(value);
    *is_matched = expected == Some(digest.hash) && headers.iter().all(is_kept);
    Ok(*is_matched)
}

/// Returns the files that differ between a directory and a folder in a bucket, by name. Only their contents count.
pub fn compare_with_bucket(
    directory: &Path,
    tree: &BucketTree,
) -> Result<Vec<Difference>, SourceError> {
    let (listing, mut sizes) = (tree.listing()?, BTreeMap::new());
    add_files(directory, &mut sizes).map_err(SourceError::unreadable(directory))?;
    let (mut aspects, mut same_size) = (BTreeMap::new(), Vec::new());
    for entry in listing.entries.iter().filter(|entry| !entry.is_directory) {
        let path = PathBuf::from(entry.path());
        match sizes.remove(&path) {
            Some(size) if size == entry.size() => same_size.push(entry),
            Some(_) => drop(aspects.insert(path, Aspect::Content)),
            None => drop(aspects.insert(path, Aspect::Added)),
        }
    }
    aspects.extend(sizes.into_keys().map(|path| (path, Aspect::Missing)));
    let mut failure = None;
    read_all(&tree.folder, same_size.into_iter(), |entry, digest| {
        let mut hasher = blake3::Hasher::new();
        let file = File::open(directory.join(entry.path()));
        match file.and_then(|mut file| io::copy(&mut file, &mut hasher)) {
            Ok(_) if digest.is_some_and(|digest| digest.hash == hasher.finalize()) => {}
            Ok(_) => drop(aspects.insert(entry.path().into(), Aspect::Content)),
            Err(cause) => failure = Some(SourceError::unreadable(directory)(cause)),
        }
    })?;
    let differences = (aspects.into_iter()).map(|(path, aspect)| Difference { path, aspect });
    failure.map_or(Ok(differences.collect()), Err)
}

/// Adds the size of each regular file below `root`.
fn add_files(root: &Path, sizes: &mut BTreeMap<PathBuf, u64>) -> io::Result<()> {
    let mut directories = vec![PathBuf::new()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(root.join(&directory))? {
            let entry = entry?;
            let (path, metadata) = (directory.join(entry.file_name()), entry.metadata()?);
            if metadata.is_dir() {
                directories.push(path);
            } else if metadata.is_file() {
                sizes.insert(path, metadata.len());
            }
        }
    }
    Ok(())
}

/// Reads the files among some entries. `take` gets no digest for one that has changed or vanished since the listing.
fn read_all<'e>(
    folder: &Folder,
    entries: impl Iterator<Item = &'e Entry>,
    mut take: impl FnMut(&'e Entry, Option<Digest>),
) -> Result<(), SourceError> {
    let files = entries.filter(|entry| !entry.is_directory);
    let jobs = files.map(|entry| (entry, entry.size().min(PART_SIZE)));
    let read = |entry: &'e Entry| (entry, digest(folder, &entry.key, entry.version.as_ref()));
    pool::for_each(jobs, read, |(entry, digest)| {
        match digest {
            Err(error) if !matches!(error.kind, Failure::Missing | Failure::Changed) => {
                return Err(BucketError::from(error).of_source(&folder.url));
            }
            digest => take(entry, digest.ok()),
        }
        Ok(())
    })
}

pub(super) fn digest(
    folder: &Folder,
    key: &str,
    version: Option<&Version>,
) -> Result<Digest, ObjectError> {
    let key = folder.full_key(key);
    let size = version.map_or(0, |version| version.size);
    let (mut hasher, mut headers) = (blake3::Hasher::new(), Headers::new());
    // An empty object needs a request too, for its headers.
    for start in (0..size.max(1)).step_by(PART_SIZE as usize) {
        let range = start..size.min(start + PART_SIZE);
        let fetched = folder.store.read(&key, version, range)?;
        hasher.update(&fetched.data);
        headers = fetched.headers;
    }
    let hash = hasher.finalize();
    Ok(Digest { hash, headers })
}

/// Content without gaps.
pub(in crate::files::restore) struct Undamaged<R>(pub(in crate::files::restore) BufReader<R>);

impl<R: Read> Read for Undamaged<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

impl<R: Read> io::BufRead for Undamaged<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.0.fill_buf()
    }

    fn consume(&mut self, len: usize) {
        self.0.consume(len);
    }
}

impl<R: Read> Content for Undamaged<R> {
    fn gaps(&self) -> &[std::ops::Range<u64>] {
        &[]
    }
}
