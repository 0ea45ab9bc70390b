//! Exports a folder in a bucket as one tar stream.
//!
//! Each object is a unit, which a later export recognises by the listing alone.

mod archiver;
mod steps;

use std::{ffi::OsStr, path::Path};

use protocol::{
    manifest::{Engine, SourceMeta, StreamKind, TableKeys, WarningKind},
    selection::Selection,
};
use snapshot::{
    catalog::series::FileSizes,
    source::{Source, SourceError},
    writing::{SnapshotWriter, StreamDecl, recovery_file},
};

use self::archiver::{Archiver, is_fatal};
use super::warnings::Warnings;
use crate::{
    SourceOptions,
    files::{
        bucket::{BucketError, BucketTree, Entry},
        path_list::MISSING,
        selection::{CACHE_SIGNATURE, CACHE_TAG, FileRules, HOLDER_WARNING},
    },
};

/// Objects to export.
#[derive(Debug)]
pub struct BucketSource {
    tree: BucketTree,
    index: u32,
    rules: FileRules,
    skip_unreadable: bool,
    /// Size of the objects that were chosen.
    bytes: u64,
}

impl BucketSource {
    /// Opens the folder at an address.
    ///
    /// # Errors
    /// The folder cannot be listed, or is empty: no bucket tells a mistyped prefix from an empty folder.
    pub fn open(given: &OsStr, index: u32, options: &SourceOptions) -> Result<Self, SourceError> {
        let (tree, is_empty) = BucketTree::probe(given, &options.buckets)?;
        if is_empty {
            let hint = "the address must name a folder, not an object or a part of a name";
            return Err(BucketError::new("there are no objects", Some(hint)).of_source(given));
        }
        Self::new(tree, index, options)
    }

    /// Exports the part of a tree that `options` choose.
    pub fn new(tree: BucketTree, index: u32, options: &SourceOptions) -> Result<Self, SourceError> {
        let mut rules = options.files.clone();
        rules.adapt_to_address(tree.url())?;
        Ok(Self {
            tree,
            index,
            rules,
            skip_unreadable: options.skip_unreadable,
            bytes: 0,
        })
    }

    /// Returns the last part of the address.
    fn name(&self) -> &str {
        self.tree.url().rsplit('/').next().unwrap_or_default()
    }

    /// Removes the entries that the rules leave out, with everything below them.
    fn exclude(&self, entries: &mut Vec<&Entry>) -> Result<(), SourceError> {
        let mut left_out: Option<&Entry> = None;
        entries.retain(|&entry| {
            if left_out.is_some_and(|above| entry.is_within(above.path().as_bytes())) {
                return false;
            }
            let is_excluded = (self.rules)
                .excludes_path(entry.path().as_bytes(), entry.is_directory)
                || self.rules.excludes_size(entry.size());
            left_out = is_excluded.then_some(entry);
            !is_excluded
        });
        if self.rules.exclude_caches {
            for tag in entries.clone() {
                if let Some(cache) = self.cache_of(tag)? {
                    let is_inside = |path: &str| path.starts_with(cache) && path != tag.path();
                    entries.retain(|entry| !is_inside(entry.path()));
                }
            }
        }
        Ok(())
    }

    /// Returns the start of the paths in a cache, if the entry is its tag.
    fn cache_of<'e>(&self, entry: &'e Entry) -> Result<Option<&'e str>, SourceError> {
        let (folder, len) = (&self.tree.folder, CACHE_SIGNATURE.len() as u64);
        let start = entry.path().strip_suffix(CACHE_TAG);
        let start = start.filter(|start| start.is_empty() || start.ends_with('/'));
        if start.is_none() || entry.size() < len {
            return Ok(None);
        }
        let key = folder.full_key(&entry.key);
        match folder.store.read(&key, entry.version.as_ref(), 0..len) {
            Ok(read) => Ok(start.filter(|_| read.data == CACHE_SIGNATURE)),
            Err(error) if is_fatal(&error) => Err(BucketError::from(error).of_source(&folder.url)),
            // The export reports the tag when its turn comes.
            Err(_) => Ok(None),
        }
    }
}

impl Source for BucketSource {
    /// The listing waits for [`Source::read`], so that it has the files of all rows that an earlier source has read.
    fn size_hint(&self) -> Option<u64> {
        None
    }

    fn identity(&self) -> Vec<u8> {
        format!("tree\0{}\0", self.tree.url()).into_bytes()
    }

    fn selection(&self) -> Selection {
        self.rules.selection()
    }

    fn file_sizes(&self) -> FileSizes {
        FileSizes {
            bytes: self.bytes,
            mounts: Vec::new(),
        }
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        let listing = self.tree.listing()?;
        let mut warnings = Warnings::new(Path::new(self.tree.url()), true);
        let mut entries = Vec::new();
        if let Some(list) = &self.rules.only {
            for path in list.paths() {
                let below = listing.below(path);
                if below.is_empty() {
                    warnings.add(WarningKind::MissingFile, path, MISSING);
                    continue;
                }
                let slashes = memchr::memchr_iter(b'/', path);
                entries.extend(slashes.filter_map(|slash| listing.find(&path[..slash])));
                entries.extend(below);
            }
            entries.sort_unstable_by(|a, b| a.order(b));
            entries.dedup_by(|a, b| std::ptr::eq(*a, *b));
            if entries.is_empty() {
                let what = format!("no path in the list of files is in {}", self.tree.url());
                return Err(SourceError::NoListedPath { what });
            }
        } else {
            entries.extend(&listing.entries);
            for holder in &listing.holders {
                let path = holder.trim_end_matches('/').as_bytes();
                warnings.add(WarningKind::OwnCopies, path, HOLDER_WARNING);
            }
        }
        self.exclude(&mut entries)?;
        self.bytes = (entries.iter().map(|entry| entry.size())).fold(0, u64::saturating_add);
        let writer = output.stream(StreamDecl {
            source: self.index,
            position: 0,
            kind: StreamKind::Tree,
            name: self.name().to_owned(),
            file: recovery_file(self.index, self.name(), "tar"),
            columns: Vec::new(),
            keys: TableKeys::default(),
        });
        Archiver::new(self, writer, &mut warnings).write_all(output, &entries)?;
        Ok(SourceMeta {
            selection: self.selection(),
            warnings: warnings.finish(),
            ..SourceMeta::new(Engine::TREE, self.name())
        })
    }
}
