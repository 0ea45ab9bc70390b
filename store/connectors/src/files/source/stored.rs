//! Copies files from a tree in a snapshot to a new snapshot.

use std::{
    collections::{HashMap, HashSet},
    io::{self, Read},
    ops::Range,
    path::Path,
};

use protocol::{
    manifest::{SourceMeta, Stream, StreamKind, StreamMeta, TableKeys},
    paths::{PathEntry, PathKind},
    selection::Selection,
};
use snapshot::{
    blocks::Blocks,
    contents::{self, ContentsError, IndexedEntry, Item},
    import::{self, ImportError},
    open::OpenSnapshot,
    progress::Progress,
    reading::Excerpt,
    source::{Source, SourceError},
    target::{Content, TargetError},
    writing::{SnapshotWriter, StreamDecl, StreamWriter, recovery_file},
};

use crate::files::{
    archive::{BLOCK_SIZE, padding},
    selection::{CACHE_SIGNATURE, CACHE_TAG, FileRules, PathList},
};

/// Maximum size of the headers of one entry, in bytes.
const HEADERS_SIZE_MAX: u64 = 16 << 20;
/// Size in bytes of the entries from which a unit ends.
const UNIT_SIZE: u64 = 512 << 10;

/// File tree of a snapshot, or a part of it.
#[derive(Clone, Debug)]
pub struct StoredTree<'a> {
    blocks: &'a dyn Blocks,
    snapshot: &'a OpenSnapshot,
    tree: &'a Stream,
    progress: Progress,
    left_out: HashMap<Vec<u8>, Reason>,
    rules: FileRules,
    index: u32,
}

/// Reason to leave out a path that no pattern matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reason {
    TooLarge,
    InCache,
}

impl<'a> StoredTree<'a> {
    #[must_use]
    pub fn new(
        blocks: &'a dyn Blocks,
        snapshot: &'a OpenSnapshot,
        tree: &'a Stream,
        progress: &Progress,
    ) -> Self {
        Self {
            blocks,
            snapshot,
            tree,
            progress: progress.uncounted(),
            rules: FileRules::default(),
            left_out: HashMap::new(),
            index: 0,
        }
    }

    /// Chooses files by their paths. `index` is the position of the source in the new snapshot.
    #[must_use]
    pub fn select(self, mut rules: FileRules, index: u32) -> Self {
        // A pattern can begin with the name of the tree. One that is invalid without it stays as it is.
        let name = Path::new(self.name());
        rules.exclude = rules
            .exclude
            .for_source(name, name)
            .unwrap_or(rules.exclude);

        Self {
            rules,
            index,
            ..self
        }
    }

    #[must_use]
    pub fn name(&self) -> &str {
        &self.meta().name
    }

    fn meta(&self) -> &SourceMeta {
        &self.snapshot.manifest.sources[self.tree.meta.source as usize]
    }

    /// Passes each chosen entry to `visit`, with its path in the tree.
    pub fn list(&self, mut visit: impl FnMut(&[u8], &IndexedEntry)) -> Result<(), SourceError> {
        let tree = Item {
            stream: self.tree,
            name: String::new(),
        };
        let listed = contents::list_files(
            self.blocks,
            self.snapshot,
            &tree,
            None,
            &self.progress,
            |path, entry| {
                if path.is_empty() || !self.excludes(path, entry.entry.kind == PathKind::Directory)
                {
                    visit(path, entry);
                }
                Ok::<(), ContentsError>(())
            },
        );
        listed
            .map(drop)
            .map_err(|error| Box::new(ImportError::from(error)).into())
    }

    /// Passes each chosen entry to `visit`, with its tar headers and its padded data. `visit` must read all data.
    pub fn read_entries(
        &self,
        mut visit: impl FnMut(&PathEntry, &[u8], &mut dyn Read) -> io::Result<()>,
    ) -> Result<(), SourceError> {
        let (mut entries, mut ranges) = (Vec::new(), Vec::<Range<u64>>::new());
        self.list(|_, entry| {
            entries.push(entry.entry.clone());
            match ranges.last_mut() {
                Some(last) if last.end == entry.offset => last.end = entry.range().end,
                _ => ranges.push(entry.range()),
            }
        })?;
        let mut stream = self.tree.clone();
        stream.meta.bytes = entries
            .iter()
            .map(|entry| entry.tar_len)
            .fold(2 * BLOCK_SIZE as u64, u64::saturating_add);
        let excerpt = Excerpt {
            stream: &stream,
            ranges: Some(&ranges),
        };
        let read_all = |content: &mut dyn Content| {
            let read = entries.iter().try_for_each(|entry| {
                let mut content = Read::take(&mut *content, entry.tar_len);
                visit(entry, &read_headers(&mut content)?, &mut content)
            });
            read.map_err(TargetError::unreadable(&stream.meta.name))
        };
        Ok(import::read(
            self.blocks,
            self.snapshot,
            excerpt,
            &self.progress,
            read_all,
        )
        .map_err(Box::new)?)
    }

    /// Calls `read` with an archive for each erased file that hard links lead to, and with the path of that file.
    pub(crate) fn read_erased(
        &self,
        mut read: impl FnMut(&[u8], &StreamMeta, &mut dyn Content) -> Result<(), TargetError>,
    ) -> Result<(), SourceError> {
        for file in self.snapshot.linked_files(self.tree) {
            let links = file.links.iter().take(1).map(|(place, _)| place.clone());
            let ranges: Vec<Range<u64>> = [file.range.clone()].into_iter().chain(links).collect();
            let mut stream = self.tree.clone();
            let len: u64 = ranges.iter().map(|range| range.end - range.start).sum();
            stream.meta.bytes = len + 2 * BLOCK_SIZE as u64;
            let excerpt = Excerpt {
                stream: &stream,
                ranges: Some(&ranges),
            };

            let path = file.path.strip_prefix(b"./").unwrap_or(&file.path);
            let take = |content: &mut dyn Content| read(path, &stream.meta, content);
            import::read(self.blocks, self.snapshot, excerpt, &self.progress, take)
                .map_err(Box::new)?;
        }
        Ok(())
    }

    /// Returns true if a path or a directory above it is left out. Unlike a walk, a listing also has the content of such a directory.
    fn excludes(&self, path: &[u8], is_directory: bool) -> bool {
        let is_excluded = |path: &[u8], is_directory| {
            self.rules.excludes_path(path, is_directory) || self.left_out.contains_key(path)
        };
        is_excluded(path, is_directory)
            || memchr::memchr_iter(b'/', path).any(|end| is_excluded(&path[..end], true))
    }

    fn find_left_out(&self) -> Result<HashMap<Vec<u8>, Reason>, SourceError> {
        let mut found = HashMap::new();
        let caches = if self.rules.exclude_caches {
            self.caches()?
        } else {
            HashSet::new()
        };
        if !caches.is_empty() || self.rules.exclude_larger_than.is_some() {
            self.unfiltered(None).list(|path, listed| {
                let (directory, name) = split_name(path);
                if self.rules.excludes_size(listed.entry.size) {
                    found.insert(path.to_owned(), Reason::TooLarge);
                } else if caches.contains(directory) && name != CACHE_TAG.as_bytes() {
                    found.insert(path.to_owned(), Reason::InCache);
                }
            })?;
        }
        Ok(found)
    }

    /// Returns the directories with a valid tag, as [`split_name`] writes them.
    fn caches(&self) -> Result<HashSet<Vec<u8>>, SourceError> {
        let is_tag = |entry: &PathEntry| {
            entry.kind == PathKind::File && split_name(&entry.path).1 == CACHE_TAG.as_bytes()
        };
        let mut tags = Vec::new();
        self.unfiltered(None).list(|path, listed| {
            // As on a disk, the source itself counts as no cache.
            if is_tag(&listed.entry) && path.contains(&b'/') {
                tags.extend(path.iter().chain(&[0]));
            }
        })?;
        let mut caches = HashSet::new();
        self.unfiltered(Some(PathList::parse(&tags)))
            .read_entries(|entry, _, content| {
                let mut start = Vec::new();
                content
                    .take(CACHE_SIGNATURE.len() as u64)
                    .read_to_end(&mut start)?;
                if is_tag(entry) && start == CACHE_SIGNATURE {
                    let path = entry.path.strip_prefix(b"./").unwrap_or(&entry.path);
                    caches.insert(split_name(path).0.to_owned());
                }
                io::copy(content, &mut io::sink()).map(drop)
            })?;
        Ok(caches)
    }

    /// Returns the tree, or `only` some of its paths, without other rules.
    fn unfiltered(&self, only: Option<PathList>) -> Self {
        let rules = FileRules {
            only,
            ..FileRules::default()
        };
        Self::new(self.blocks, self.snapshot, self.tree, &self.progress).select(rules, self.index)
    }

    /// Returns false for a hard link to a file that is too large. Fails for one to any other file that is not chosen.
    /// The archive has its data under the other name.
    fn check_link(&self, entry: &PathEntry, headers: &[u8]) -> io::Result<bool> {
        if entry.kind != PathKind::HardLink {
            return Ok(true);
        }
        for link in tar::Archive::new(headers).entries()? {
            let link = link?;
            let target = link.link_name_bytes().unwrap_or_default();
            let target = target.strip_prefix(b"./").unwrap_or(&target);
            if self.left_out.get(target) == Some(&Reason::TooLarge) {
                return Ok(false);
            }
            let mut erased = self.snapshot.linked_files(self.tree).iter();
            if self.excludes(target, false)
                || erased.any(|file| file.path.strip_prefix(b"./") == Some(target))
            {
                let path = String::from_utf8_lossy(&entry.path);
                return Err(io::Error::other(format!(
                    "{path:?} is a hard link to a file that is not selected; restore the files, and export them from their directory"
                )));
            }
        }
        Ok(true)
    }
}

impl Source for StoredTree<'_> {
    fn size_hint(&self) -> Option<u64> {
        None
    }

    fn identity(&self) -> Vec<u8> {
        crate::origin::origin(self.blocks, self.snapshot, self.tree.meta.source as usize)
    }

    fn selection(&self) -> Selection {
        self.rules.selection()
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        self.left_out = self.find_left_out()?;
        let mut writer = output.stream(StreamDecl {
            source: self.index,
            position: 0,
            kind: StreamKind::Tree,
            name: self.name().to_owned(),
            file: recovery_file(self.index, self.name(), "tar"),
            columns: Vec::new(),
            keys: TableKeys::default(),
        });
        let (mut unit_size, mut refusal) = (0, None);
        let copied = self.read_entries(|entry, headers, data| {
            let is_kept = self
                .check_link(entry, headers)
                .inspect_err(|error| refusal = Some(error.to_string()))?;
            if !is_kept {
                return io::copy(data, &mut io::sink()).map(drop);
            }
            if unit_size >= UNIT_SIZE {
                unit_size = 0;
                writer.abandon_unit().map_err(io::Error::other)?;
            }
            unit_size = entry.tar_len.saturating_add(unit_size);
            copy_entry(entry, headers, data, &mut writer)
        });
        // If the export has stopped, this fails first, so that the export reports its own error.
        writer.free_space()?;
        copied.map_err(|error| refusal.map_or(error, |what| SourceError::Unsupported { what }))?;
        writer.abandon_unit()?;
        writer.write(&[0; 2 * BLOCK_SIZE])?;
        writer.finish(b"")?;
        // The warnings of the original can name other files.
        Ok(self.meta().part(self.selection()))
    }
}

/// Splits a path after its last slash.
fn split_name(path: &[u8]) -> (&[u8], &[u8]) {
    path.split_at(memchr::memrchr(b'/', path).map_or(0, |slash| slash + 1))
}

fn copy_entry(
    entry: &PathEntry,
    headers: &[u8],
    data: &mut dyn Read,
    writer: &mut StreamWriter<'_>,
) -> io::Result<()> {
    writer.mark_header();
    writer.write(headers).map_err(io::Error::other)?;
    loop {
        match data.read(writer.free_space().map_err(io::Error::other)?)? {
            0 => break,
            len => writer.advance(len),
        }
    }
    writer.end_entry(entry, headers);
    Ok(())
}

/// Reads the header of an entry, with the extended headers and long names before it and the map of its holes after it.
fn read_headers(content: &mut dyn Read) -> io::Result<Vec<u8>> {
    /// Positions of the flags that announce a further block of a map, in a header and in such a block.
    const IS_EXTENDED: [usize; 2] = [482, 504];
    let mut headers = Vec::new();
    let mut append = |len: u64| {
        let start = headers.len();
        if len > HEADERS_SIZE_MAX - start as u64 {
            return Err(io::Error::other("the headers of a file are too large"));
        }
        headers.resize(start + len as usize, 0);
        content.read_exact(&mut headers[start..])?;
        Ok(headers[start..].to_vec())
    };
    loop {
        let block = append(BLOCK_SIZE as u64)?;
        let header = tar::Header::from_byte_slice(&block);
        let kind = header.entry_type();
        if kind.is_pax_local_extensions() || kind.is_gnu_longname() || kind.is_gnu_longlink() {
            let size = header.entry_size()?;
            append(size.saturating_add(padding(size) as u64))?;
            continue;
        }
        let mut has_more = kind.is_gnu_sparse() && block[IS_EXTENDED[0]] != 0;
        while has_more {
            has_more = append(BLOCK_SIZE as u64)?[IS_EXTENDED[1]] != 0;
        }
        return Ok(headers);
    }
}
