//! Exports a directory or a file as one tar stream.
//!
//! The tree is visited in byte order of the names, with directories before their contents. Consecutive
//! entries form *units*. A later export recognises an unchanged unit by its metadata, and does not open its
//! files.

mod bucket;
mod content;
mod header;
mod known_file;
mod mounts;
mod options;
pub mod own_mounts;
mod stdin;
mod stored;
mod times;
mod unit;
mod walk;
mod warnings;

#[cfg(test)]
pub(crate) mod tests;

pub use bucket::BucketSource;
pub use options::TreeOptions;
pub use stdin::StdinSource;
pub use stored::StoredTree;

use std::{
    collections::HashSet,
    fs,
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use protocol::{
    manifest::{Engine, SourceMeta, StreamKind, TableKeys, WarningKind},
    paths::{PathEntry, PathKind},
    selection::Selection,
};
use snapshot::{
    catalog::series::{FileSizes, Mount},
    disk::dirs::Root,
    home,
    reusable::KnownFile,
    source::{Source, SourceError},
    writing::{SnapshotWriter, StreamDecl, StreamWriter, UnitWork, recovery_file},
};
use tar::EntryType;

use self::{
    content::{CopyResult, FileBuffer, LARGE_SIZE_MIN, OpenFile},
    header::{EntryHeader, Sparse},
    mounts::Mounts,
    times::{FileSystems, is_racy},
    unit::Group,
    walk::{Entry, Kind, WAL, Walk},
    warnings::Warnings,
};
use crate::files::{
    archive::{BLOCK_SIZE, owners::Owners, padding},
    selection::FileRules,
};

/// Maximum number of attempts to read a small file without a concurrent change.
const ATTEMPTS_MAX: u32 = 3;
/// Maximum number of entries to visit for a size estimate.
const HINT_ENTRIES_MAX: usize = 200_000;

/// Directory or file to export.
#[derive(Debug)]
pub struct TreeSource {
    index: u32,
    name: String,
    root: PathBuf,
    /// Name of the exported file in `root`, if the source is a single file.
    single_file: Option<Vec<u8>>,
    options: TreeOptions,
    mounts: Mounts,
}

impl TreeSource {
    /// Opens a directory or a file. Follows symlinks.
    ///
    /// # Errors
    /// The path does not exist, cannot be read, or is neither a directory nor a file.
    pub fn open(path: &Path, index: u32, options: TreeOptions) -> Result<Self, SourceError> {
        let failed = SourceError::unreadable(path);
        let root = fs::canonicalize(path).map_err(failed)?;
        let metadata = fs::metadata(&root).map_err(failed)?;
        let name = root.file_name().unwrap_or_default();
        let mut source = Self {
            index,
            name: match name.to_string_lossy() {
                name if name.is_empty() => "root".to_owned(),
                name => name.into_owned(),
            },
            single_file: None,
            root: root.clone(),
            options,
            mounts: Mounts::default(),
        };
        if metadata.is_file() {
            source.single_file = Some(name.as_encoded_bytes().to_vec());
            source.root = root.parent().unwrap_or(Path::new("/")).to_owned();
            source.options.rules = FileRules::default();
        } else if !metadata.is_dir() {
            let path = path.to_owned();
            return Err(SourceError::Special { path });
        }
        source.options.rules.adapt(path, &root)?;
        let own_home = source.options.home.as_deref().map(fs::canonicalize);
        let own_home = own_home.and_then(Result::ok);
        // Every part of a home can contain keys.
        if root
            .ancestors()
            .any(|directory| own_home.as_deref() == Some(directory) || home::is_home(directory))
        {
            return Err(SourceError::Home { path: root });
        }
        Ok(source)
    }

    fn walk(&self) -> Result<Walk<'_>, SourceError> {
        let (file, home) = (self.single_file.as_deref(), self.options.home.as_deref());
        let walk = Walk::new(&self.root, file, home, &self.options.rules);
        walk.map_err(SourceError::unreadable(&self.root))
    }
}

impl Source for TreeSource {
    fn identity(&self) -> Vec<u8> {
        let root = self.root.as_os_str().as_encoded_bytes();
        let file = self.single_file.as_deref().unwrap_or_default();
        // No path contains a zero byte.
        [b"tree\0", root, b"\0", file].concat()
    }

    fn selection(&self) -> Selection {
        self.options.rules.selection()
    }

    fn size_hint(&self) -> Option<u64> {
        let mut walk = self.walk().ok()?;
        let mut warnings = Warnings::new(&self.root, true);
        let mut size = 0;
        for _ in 0..HINT_ENTRIES_MAX {
            match walk.next(&mut warnings).ok()? {
                Some(entry) => size += entry.size_hint(),
                None => return Some(size),
            }
        }
        None
    }

    fn watch_mounts(&mut self, former: &[Mount]) {
        self.mounts = Mounts::after(former);
    }

    fn file_sizes(&self) -> FileSizes {
        self.mounts.measured()
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        let mut mounts = std::mem::take(&mut self.mounts);
        let mut walk = self.walk()?;
        let writer = output.stream(StreamDecl {
            source: self.index,
            position: 0,
            kind: StreamKind::Tree,
            name: self.name.clone(),
            file: recovery_file(self.index, &self.name, "tar"),
            columns: Vec::new(),
            keys: TableKeys::default(),
        });
        let mut archiver = Archiver::new(self, writer)?;
        for (path, warning) in
            (self.options.rules.only.iter()).flat_map(|list| list.missing(&self.root))
        {
            archiver
                .warnings
                .add(WarningKind::MissingFile, path, warning);
        }
        let mut group = Group::default();
        while let Some(entry) = walk.next(&mut archiver.warnings)? {
            output.count_entry();
            mounts.add(&self.root, &entry);
            if matches!(entry.kind, Kind::File) && entry.meta.size >= LARGE_SIZE_MIN {
                archiver.write_unit(group.take())?;
                archiver.write_unit(vec![entry])?;
            } else if group.push(entry) {
                archiver.write_unit(group.take())?;
            }
        }
        archiver.write_unit(group.take())?;
        // A tar ends with two blocks of zeros.
        archiver.writer.write(&[0; 2 * BLOCK_SIZE])?;
        archiver.writer.finish(&[])?;
        let warnings = archiver.warnings.finish();
        self.mounts = mounts;
        Ok(SourceMeta {
            selection: self.selection(),
            warnings,
            ..SourceMeta::new(Engine::TREE, &self.name)
        })
    }
}

/// Writes the units to the stream.
struct Archiver<'a> {
    writer: StreamWriter<'a>,
    /// Absolute path of `root`.
    path: &'a Path,
    root: Root,
    owners: Owners,
    warnings: Warnings,
    buffer: FileBuffer,
    clock: fn() -> SystemTime,
    /// Paths of files that were left out although they have other hard links. Later names must not link to
    /// them.
    left_out: HashSet<Vec<u8>>,
    file_systems: FileSystems,
    /// True if the user vouches for the times of all file systems.
    trusts_times: bool,
    /// True as long as a later export can recognise the current unit by its metadata.
    is_stable: bool,
    headers: Vec<u8>,
}

impl<'a> Archiver<'a> {
    fn new(source: &'a TreeSource, writer: StreamWriter<'a>) -> Result<Self, SourceError> {
        let root = crate::roots::open_directory(&source.root)
            .map_err(SourceError::unreadable(&source.root))?;
        Ok(Self {
            writer,
            path: &source.root,
            root,
            owners: Owners::of_this_machine(),
            warnings: Warnings::new(&source.root, source.options.skip_unreadable),
            buffer: FileBuffer::default(),
            clock: source.options.clock,
            left_out: HashSet::new(),
            file_systems: FileSystems::new(source.options.trusts_times),
            trusts_times: source.options.trusts_times,
            is_stable: false,
            headers: Vec::new(),
        })
    }

    fn write_unit(&mut self, mut entries: Vec<Entry>) -> Result<(), SourceError> {
        if entries.is_empty() {
            return Ok(());
        }
        entries
            .iter_mut()
            .for_each(|entry| self.replace_broken_link(entry));
        let key = unit::key(self.path, &entries, &self.owners, self.trusts_times);
        let mut known = match self.writer.begin_unit(&key)? {
            UnitWork::Everything => None,
            UnitWork::Chunks(file) => Some(file),
            UnitWork::Nothing => {
                // Unchanged files are not opened, so their content cannot be checked for a database. Only the
                // name of a WAL file is a safe sign.
                let databases = entries.iter().filter(|entry| entry.side_file == Some(WAL));
                databases.for_each(|entry| self.warnings.add_side_file(&entry.path, WAL));
                return Ok(());
            }
        };
        let now = seconds((self.clock)());
        self.is_stable = entries.iter().all(|entry| !is_racy(&entry.meta, now));
        for mut entry in entries {
            self.replace_broken_link(&mut entry);
            self.is_stable &= self.write_entry(&entry, known.take())?;
        }
        if self.is_stable {
            self.writer.end_unit(key)?;
        } else {
            self.writer.abandon_unit()?;
        }
        Ok(())
    }

    /// Changes a hard link to a file if the first file was left out.
    fn replace_broken_link(&self, entry: &mut Entry) {
        if matches!(&entry.kind, Kind::HardLink(first) if self.left_out.contains(first)) {
            entry.kind = Kind::File;
        }
    }

    /// Writes an entry. Returns true if a later export can recognise it by its metadata: it was as the walk had found
    /// it, stayed so, and its times show every later change.
    fn write_entry(
        &mut self,
        entry: &Entry,
        known: Option<KnownFile>,
    ) -> Result<bool, SourceError> {
        let (entry_type, link) = match &entry.kind {
            Kind::File => return self.write_file(entry, known),
            Kind::Directory => (EntryType::Directory, None),
            Kind::Fifo => (EntryType::Fifo, None),
            Kind::Symlink(target) => (EntryType::Symlink, Some(target.clone())),
            Kind::HardLink(first) => (EntryType::Link, Some(name_in_tar(first, false))),
        };
        let directory = entry_type == EntryType::Directory;
        let xattrs = if directory {
            self.directory_xattrs(entry)
        } else {
            Vec::new()
        };
        self.write_header(&EntryHeader {
            name: &name_in_tar(&entry.path, directory),
            entry_type,
            meta: &entry.meta,
            link: link.as_deref().unwrap_or_default(),
            xattrs: &xattrs,
            sparse: None,
            size: 0,
        })?;
        self.end_entry(entry, 0, None);
        Ok(true)
    }

    /// Adds the entry that was written last to the path index. `size` and `hash` describe its data in the tar stream.
    fn end_entry(&mut self, entry: &Entry, size: u64, hash: Option<blake3::Hash>) {
        let meta = &entry.meta;
        let kind = match entry.kind {
            Kind::Directory => PathKind::Directory,
            Kind::File => PathKind::File,
            Kind::HardLink(_) => PathKind::HardLink,
            Kind::Symlink(_) => PathKind::Symlink,
            Kind::Fifo => PathKind::Fifo,
        };
        let is_file = kind == PathKind::File;
        let headers = self.headers.len() as u64;
        let entry = PathEntry {
            kind,
            mode: meta.mode & 0o7777,
            size: if is_file { meta.size } else { 0 },
            seconds: meta.mtime.seconds,
            nanos: meta.mtime.nanos,
            tar_len: headers + size + padding(size) as u64,
            hash: hash.map(Into::into),
            path: name_in_tar(&entry.path, kind == PathKind::Directory),
        };
        self.writer.end_entry(&entry, &self.headers);
    }

    fn write_header(&mut self, header: &EntryHeader<'_>) -> Result<(), SourceError> {
        self.headers.clear();
        header.write(&self.owners, &mut self.headers);
        self.writer.mark_header();
        self.writer.write(&self.headers)?;
        // A new time in the header must not make the export write content again. A tiny file is not worth a fingerprint.
        if header.size > BLOCK_SIZE as u64 {
            self.writer.mark_header();
        }
        Ok(())
    }

    fn directory_xattrs(&mut self, entry: &Entry) -> Vec<(Vec<u8>, Vec<u8>)> {
        let opened = self
            .root
            .parent(&entry.path)
            .and_then(|(dir, name)| Ok(dir.enter_to_list(name)?.into_file()?));
        match opened {
            Ok(fd) => content::xattrs(&fd, &entry.path, &mut self.warnings),
            // The walk has already reported that the directory cannot be read.
            Err(_) => Vec::new(),
        }
    }

    fn write_file(&mut self, entry: &Entry, known: Option<KnownFile>) -> Result<bool, SourceError> {
        let opened = match content::open(&mut self.root, entry) {
            Ok(Some(opened)) => opened,
            Ok(None) => {
                self.warnings.add(
                    WarningKind::Changed,
                    &entry.path,
                    "vanished before it was read, and is left out",
                );
                self.remember_left_out(entry);
                return Ok(false);
            }
            Err(cause) => {
                self.warnings.add_unreadable(&entry.path, cause)?;
                self.remember_left_out(entry);
                return Ok(false);
            }
        };
        if let Some(ending) = entry.side_file
            && content::is_sqlite(&opened.fd)
        {
            self.warnings.add_side_file(&entry.path, ending);
        }
        let matches_walk = opened.meta == entry.meta;
        let now = seconds((self.clock)());
        let shows_changes =
            self.is_stable && (self.file_systems).shows_changes(&opened.fd, &opened.meta, now);
        let is_unchanged = if opened.meta.size < LARGE_SIZE_MIN {
            self.write_small_file(entry, opened)?
        } else {
            self.write_large_file(entry, &opened, known.filter(|_| matches_walk))?
        };
        Ok(matches_walk && is_unchanged && shows_changes)
    }

    fn remember_left_out(&mut self, entry: &Entry) {
        if entry.meta.nlink > 1 {
            self.left_out.insert(entry.path.clone());
        }
    }

    /// Writes a small file after reading it completely. Retries if the file changes meanwhile.
    fn write_small_file(
        &mut self,
        entry: &Entry,
        mut opened: OpenFile,
    ) -> Result<bool, SourceError> {
        let mut attempts = 0;
        let copied = loop {
            attempts += 1;
            #[cfg(test)]
            tests::changes::before_read(&mut opened);
            self.buffer.clear(opened.data_size());
            match content::copy(&opened, &mut self.buffer, None)? {
                CopyResult::Failed(cause, _) => {
                    self.warnings.add_unreadable(&entry.path, cause)?;
                    self.remember_left_out(entry);
                    return Ok(false);
                }
                copied @ CopyResult::Changed(_) if attempts < ATTEMPTS_MAX => {
                    match opened.refresh() {
                        Ok(again) if again.meta.size < LARGE_SIZE_MIN => opened = again,
                        _ => break copied,
                    }
                }
                copied => break copied,
            }
        };
        self.write_file_header(entry, &opened)?;
        self.writer.write(self.buffer.bytes())?;
        self.pad(&opened)?;
        let hash = blake3::hash(self.buffer.bytes());
        self.end_file(entry, &opened, hash);
        Ok(self.add_change_warning(entry, &copied)? && attempts == 1)
    }

    fn write_large_file(
        &mut self,
        entry: &Entry,
        opened: &OpenFile,
        known: Option<KnownFile>,
    ) -> Result<bool, SourceError> {
        self.write_file_header(entry, opened)?;
        // Start a new chunk: if only the times in the header change, the content need not be encrypted
        // again.
        self.writer.end_chunk()?;
        if let Some(known) = known.filter(|known| known_file::fits(known, &self.headers, opened)) {
            let hash = known.hash;
            let copied = known_file::write_data(known, opened, &mut self.writer)?;
            self.end_file(entry, opened, hash);
            return self.add_change_warning(entry, &copied);
        }
        let mut hasher = blake3::Hasher::new();
        let copied = content::copy(opened, &mut self.writer, Some(&mut hasher))?;
        self.pad(opened)?;
        self.end_file(entry, opened, hasher.finalize());
        self.add_change_warning(entry, &copied)
    }

    fn end_file(&mut self, entry: &Entry, opened: &OpenFile, hash: blake3::Hash) {
        let entry = Entry {
            path: entry.path.clone(),
            kind: Kind::File,
            meta: opened.meta,
            side_file: None,
        };
        self.end_entry(&entry, opened.data_size(), Some(hash));
    }

    /// Pads the file to whole blocks.
    fn pad(&mut self, opened: &OpenFile) -> Result<(), SourceError> {
        let zeros = &[0; BLOCK_SIZE][..padding(opened.data_size())];
        Ok(self.writer.write(zeros)?)
    }

    fn write_file_header(&mut self, entry: &Entry, opened: &OpenFile) -> Result<(), SourceError> {
        let xattrs = content::xattrs(&opened.fd, &entry.path, &mut self.warnings);
        let sparse = opened.is_sparse().then_some(Sparse {
            extents: &opened.extents,
            real_size: opened.meta.size,
        });
        self.write_header(&EntryHeader {
            name: &name_in_tar(&entry.path, false),
            entry_type: match sparse {
                Some(_) => EntryType::GNUSparse,
                None => EntryType::Regular,
            },
            meta: &opened.meta,
            link: &[],
            xattrs: &xattrs,
            sparse,
            size: opened.data_size(),
        })
    }

    fn add_change_warning(
        &mut self,
        entry: &Entry,
        copied: &CopyResult,
    ) -> Result<bool, SourceError> {
        match copied {
            CopyResult::Unchanged => return Ok(true),
            CopyResult::Changed(how) => self.warnings.add(WarningKind::Changed, &entry.path, how),
            CopyResult::Failed(cause, at) => {
                let cause = std::io::Error::new(cause.kind(), cause.to_string());
                self.warnings.add_unreadable_from(&entry.path, *at, cause)?;
            }
        }
        Ok(false)
    }
}

/// Returns the name of an entry: `./` and its path, with a slash after directories.
fn name_in_tar(path: &[u8], directory: bool) -> Vec<u8> {
    let mut name = b"./".to_vec();
    name.extend_from_slice(path);
    if directory && !path.is_empty() {
        name.push(b'/');
    }
    name
}

/// Converts a time to whole seconds, like file times. Does not limit the range, because the same clock set
/// the change times of the files.
fn seconds(time: SystemTime) -> i64 {
    let whole = |duration: Duration| i64::try_from(duration.as_secs()).unwrap_or(i64::MAX);
    match time.duration_since(UNIX_EPOCH) {
        Ok(after) => whole(after),
        Err(before) => -whole(before.duration()),
    }
}
