//! Arranges the objects of a folder as a file tree.

use std::{
    cmp::Ordering,
    collections::BTreeSet,
    ffi::OsStr,
    path::Path,
    sync::{Arc, Mutex},
};

use protocol::paths::PathKind;
use snapshot::{objects::Version, source::SourceError};

use super::{BucketError, Buckets, Folder, names};

/// Object with its key below the prefix.
#[derive(Clone, Debug)]
pub(in crate::files) struct Object {
    pub(in crate::files) key: Box<str>,
    pub(in crate::files) version: Version,
}

/// File or directory.
#[derive(Clone, Debug)]
pub(in crate::files) struct Entry {
    /// Key of the object. A directory has the start of the keys in it, with the final slash.
    pub(in crate::files) key: Box<str>,
    /// `None` if the path is the key without a final slash.
    renamed: Option<Box<str>>,
    pub(in crate::files) is_directory: bool,
    /// `None` for a directory without a marker, an empty object whose key ends in a slash.
    pub(in crate::files) version: Option<Version>,
}

/// Entries in the order of a tar, without the root.
#[derive(Debug)]
pub(in crate::files) struct Listing {
    pub(in crate::files) entries: Vec<Entry>,
    /// Prefixes of the holders whose objects are left out.
    pub(in crate::files) holders: BTreeSet<String>,
}

/// Folder in a bucket. It is listed at its first use, and all clones share that listing.
#[derive(Clone, Debug)]
pub struct BucketTree {
    pub(in crate::files) folder: Folder,
    listing: Arc<Mutex<Option<Arc<Listing>>>>,
}

impl BucketTree {
    /// Checks that the folder can be listed.
    pub fn open(given: &OsStr, buckets: &Buckets) -> Result<Self, SourceError> {
        Self::probe(given, buckets).map(|(tree, _)| tree)
    }

    /// Also returns true if the folder is empty.
    pub(in crate::files) fn probe(
        given: &OsStr,
        buckets: &Buckets,
    ) -> Result<(Self, bool), SourceError> {
        let open = || -> Result<_, BucketError> {
            let folder = buckets.open(given)?;
            let (is_empty, listing) = (folder.is_empty()?, Arc::default());
            Ok((Self { folder, listing }, is_empty))
        };
        open().map_err(|error| error.of_source(given))
    }

    /// Returns the address, without a final slash.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.folder.url
    }

    /// Passes the entry at `start`, and each one below it, to `visit`. The root has the empty path, and is not passed.
    pub fn visit(
        &self,
        start: &Path,
        mut visit: impl FnMut(&Path, PathKind),
    ) -> Result<(), SourceError> {
        let listing = self.listing()?;
        for entry in listing.below(start.as_os_str().as_encoded_bytes()) {
            visit(Path::new(entry.path()), entry.kind());
        }
        Ok(())
    }

    /// Passes each entry to `visit`, in the order of a tar. A directory without a marker has no version.
    pub fn versions(
        &self,
        mut visit: impl FnMut(&Path, Option<&Version>),
    ) -> Result<(), SourceError> {
        for entry in &self.listing()?.entries {
            visit(Path::new(entry.path()), entry.version.as_ref());
        }
        Ok(())
    }

    pub fn has_file(&self, path: &Path) -> Result<bool, SourceError> {
        let listing = self.listing()?;
        let entry = listing.find(path.as_os_str().as_encoded_bytes());
        Ok(entry.is_some_and(|entry| !entry.is_directory))
    }

    pub(in crate::files) fn listing(&self) -> Result<Arc<Listing>, SourceError> {
        let mut known = self.listing.lock().expect("no panic while it is held");
        if let Some(listing) = &*known {
            return Ok(listing.clone());
        }
        let folder = &self.folder;
        let objects = folder.list();
        let mut objects =
            objects.map_err(|error| BucketError::from(error).of_source(self.url()))?;
        let is_used = |holder: &&String| objects.iter().any(|one| one.key.starts_with(*holder));
        let holders = folder.holders.iter().filter(is_used).cloned().collect();
        objects.retain(|object| !folder.is_of_holder(&object.key));
        let entries = arrange(objects);
        Ok(known.insert(Arc::new(Listing { entries, holders })).clone())
    }
}

impl Listing {
    pub(in crate::files) fn find(&self, path: &[u8]) -> Option<&Entry> {
        let first = self.starting_at(path).first();
        first.filter(|entry| entry.path().as_bytes() == path)
    }

    /// Returns the entry at a path, and those below it.
    pub(in crate::files) fn below(&self, path: &[u8]) -> &[Entry] {
        let rest = self.starting_at(path);
        &rest[..rest.partition_point(|entry| entry.is_within(path))]
    }

    fn starting_at(&self, path: &[u8]) -> &[Entry] {
        let is_before = |entry: &Entry| order(entry.path().as_bytes(), path).is_lt();
        &self.entries[self.entries.partition_point(is_before)..]
    }
}

impl Entry {
    fn new(key: Box<str>, version: Option<Version>) -> Self {
        let is_directory = key.ends_with('/') && version.as_ref().is_none_or(|one| one.size == 0);
        let plain = &key[..key.len() - usize::from(is_directory)];
        let path = names::path_of(plain);
        Self {
            renamed: (path != plain).then(|| path.into()),
            key,
            is_directory,
            version,
        }
    }

    pub(in crate::files) fn path(&self) -> &str {
        match &self.renamed {
            Some(path) => path,
            None => self.key.strip_suffix('/').unwrap_or(&self.key),
        }
    }

    pub(in crate::files) fn kind(&self) -> PathKind {
        match self.is_directory {
            true => PathKind::Directory,
            false => PathKind::File,
        }
    }

    pub(in crate::files) fn size(&self) -> u64 {
        self.version.as_ref().map_or(0, |version| version.size)
    }

    /// Returns true if the entry is at a path, or below it.
    pub(in crate::files) fn is_within(&self, path: &[u8]) -> bool {
        let rest = self.path().as_bytes().strip_prefix(path);
        path.is_empty() || matches!(rest, Some([] | [b'/', ..]))
    }

    pub(in crate::files) fn order(&self, other: &Self) -> Ordering {
        order(self.path().as_bytes(), other.path().as_bytes())
    }
}

/// Orders paths by name, with the content of a directory right after it. No path contains a zero byte.
fn order(a: &[u8], b: &[u8]) -> Ordering {
    let same = a.iter().zip(b).take_while(|(a, b)| a == b).count();
    let next = |path: &[u8]| path.get(same).map(|&b| if b == b'/' { 0 } else { b });
    next(a).cmp(&next(b))
}

/// Returns an entry for each object and for each directory above one, in order.
pub(in crate::files) fn arrange(mut objects: Vec<Object>) -> Vec<Entry> {
    objects.sort_unstable_by(|a, b| a.key.cmp(&b.key));
    objects.dedup_by(|a, b| a.key == b.key);
    let mut directories = Vec::new();
    let mut previous = "";
    for Object { key, version } in &objects {
        for (slash, _) in key.match_indices('/') {
            // Keys with the same start are neighbours, and a marker is the first of them.
            let start = &key[..=slash];
            let is_marker = start.len() == key.len() && version.size == 0;
            if !is_marker && !previous.starts_with(start) {
                directories.push(Entry::new(start.into(), None));
            }
        }
        previous = key;
    }
    let entry = |object: Object| Entry::new(object.key, Some(object.version));
    let mut entries = Vec::with_capacity(objects.len() + directories.len());
    entries.extend(objects.into_iter().map(entry).chain(directories));
    entries.sort_unstable_by(|a, b| a.order(b).then(a.is_directory.cmp(&b.is_directory)));
    for index in 1..entries.len() {
        if entries[index - 1].path() == entries[index].path() {
            let path = names::beside_directory(entries[index].path());
            entries[index - 1].renamed = Some(path.into());
        }
    }
    entries.sort_unstable_by(Entry::order);
    entries
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directories_come_before_their_content_and_keep_their_names() {
        let sizes = [("a-b", 1), ("a", 1), ("a/b", 1), ("c/", 0), ("d/", 1)];
        let object = |(key, size): (&str, u64)| Object {
            key: key.into(),
            version: Version {
                size,
                ..Version::default()
            },
        };
        let entries = arrange(sizes.map(object).into());
        let found = entries.iter().map(|entry| (entry.path(), &*entry.key));
        let expected = [
            ("a", "a/"),
            ("a/b", "a/b"),
            (&names::beside_directory("a"), "a"),
            ("a-b", "a-b"),
            ("c", "c/"),
            ("d", "d/"),
            ("d/%~", "d/"),
        ];
        assert_eq!(Vec::from_iter(found), expected);
    }
}
