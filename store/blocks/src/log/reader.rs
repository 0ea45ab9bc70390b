//! Reads the entries that the checkpoint of a log covers, even while another process appends.

use std::{
    fs::File,
    io::{self, Read},
    ops::Range,
    path::{Path, PathBuf},
};

use protocol::log::{
    checkpoint::UnverifiedCheckpoint,
    tile::{TileKind, TilePath, UnverifiedTile, read_node},
    tree::{Hash, TreeError},
};

use super::files::{
    BUNDLE_WIDTH, CHECKPOINT_SIZE_MAX, FileKind, HASH_SIZE, LEVELS, LogFile, MARKS_MAX,
    OFFSET_SIZE, hashes_at, split_entries,
};
use crate::{
    backing::{self, Visit},
    error::{StoreError, io_error},
};

/// The stored checkpoint of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// Checkpoint as a signed note.
    pub note: Vec<u8>,
    /// Number of entries that the checkpoint covers.
    pub size: u64,
    /// Root hash of the tree over these entries.
    pub root: Hash,
}

impl Head {
    pub(super) fn parse(note: Vec<u8>) -> Result<Self, String> {
        let checkpoint = UnverifiedCheckpoint::parse(&note).map_err(|e| e.to_string())?;
        let checkpoint = checkpoint.checkpoint_unverified();
        Ok(Self {
            size: checkpoint.size(),
            root: *checkpoint.root(),
            note,
        })
    }

    /// Reads the checkpoint of the log in a directory. Returns `None` if there is none.
    pub(super) fn load(dir: &Path) -> Result<Option<Self>, StoreError> {
        let path = dir.join("checkpoint");
        let file = match File::open(&path) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened.map_err(|e| io_error("open", &path, e))?,
        };
        let mut note = Vec::new();
        file.take(CHECKPOINT_SIZE_MAX)
            .read_to_end(&mut note)
            .map_err(|e| io_error("read", &path, e))?;
        let head = Self::parse(note).map_err(|what| StoreError::Damaged { path, what })?;
        Ok(Some(head))
    }
}

/// Read access to a log, as of the checkpoint that was read last.
#[derive(Debug)]
pub struct LogReader {
    dir: PathBuf,
    pub(super) entries: LogFile,
    pub(super) bundles: LogFile,
    pub(super) marks: LogFile,
    pub(super) tree: Vec<LogFile>,
    head: Head,
    _visit: Visit,
}

impl LogReader {
    /// Opens the log in a directory. Returns `None` if there is no log, or if it has no checkpoint yet.
    pub fn open(dir: &Path) -> Result<Option<Self>, StoreError> {
        let visit = backing::visit(dir).map_err(|e| io_error("open", dir, e))?;
        let Some(head) = Head::load(dir)? else {
            return Ok(None);
        };
        let mut reader = Self {
            dir: dir.to_owned(),
            entries: LogFile::open(dir, FileKind::Entries)?,
            bundles: LogFile::open(dir, FileKind::Bundles)?,
            marks: LogFile::open(dir, FileKind::Marks)?,
            tree: Vec::new(),
            head,
            _visit: visit,
        };
        reader.open_levels()?;
        Ok(Some(reader))
    }

    /// Opens the files of all levels of the tree. Their number increases as the log grows.
    fn open_levels(&mut self) -> Result<(), StoreError> {
        while self.tree.len() < LEVELS && hashes_at(self.tree.len(), self.head.size) > 0 {
            let level = FileKind::Tree(self.tree.len());
            self.tree.push(LogFile::open(&self.dir, level)?);
        }
        Ok(())
    }

    /// Reads the latest checkpoint. Returns true if the log has grown.
    ///
    /// # Errors
    /// Fails if the log has become smaller, or if a file cannot be read.
    pub fn refresh(&mut self) -> Result<bool, StoreError> {
        let head = Head::load(&self.dir)?;
        let head = head.filter(|head| head.size >= self.head.size);
        let head = head.ok_or_else(|| StoreError::Damaged {
            path: self.dir.join("checkpoint"),
            what: "it covers less than it did".to_owned(),
        })?;
        let grew = head.size > self.head.size;
        self.head = head;
        self.open_levels()?;
        Ok(grew)
    }

    #[must_use]
    pub fn head(&self) -> &Head {
        &self.head
    }

    /// Reads a tile of hashes.
    ///
    /// # Errors
    /// Fails if the tree does not have the tile, or if it cannot be read.
    pub fn tile(&self, path: TilePath) -> Result<UnverifiedTile, StoreError> {
        let TileKind::Hashes(level) = path.kind() else {
            return Err(self.beyond(path.index()));
        };
        let file = self.tree.get(usize::from(level));
        let file = file.filter(|_| path.is_in(self.head.size));
        let file = file.ok_or_else(|| self.beyond(path.index()))?;
        let offset = path.index() * BUNDLE_WIDTH * HASH_SIZE;
        let bytes = file.read(offset, usize::from(path.width()) * HASH_SIZE as usize)?;
        Ok(UnverifiedTile::new(path, &bytes)?)
    }

    /// Returns the hash of a complete node of the tree.
    ///
    /// # Errors
    /// Fails if the tree does not have the node, or if it cannot be read.
    pub fn node(&self, level: u8, index: u64) -> Result<Hash, StoreError> {
        read_node(level, index, self.head.size, |path| self.tile(path))
    }

    /// Reads a bundle in the format in which logs serve it.
    ///
    /// # Errors
    /// Fails if the log does not have the bundle, or if it cannot be read.
    pub fn bundle(&self, path: TilePath) -> Result<Vec<u8>, StoreError> {
        if path.kind() != TileKind::Entries || !path.is_in(self.head.size) {
            return Err(self.beyond(path.index()));
        }
        self.read_bundle(path.index(), u64::from(path.width()))
    }

    /// Reads consecutive entries, which may be in several bundles.
    ///
    /// # Errors
    /// Fails if the log does not have all of them, or if they cannot be read.
    pub fn entries(&self, wanted: Range<u64>) -> Result<Vec<Vec<u8>>, StoreError> {
        if wanted.end > self.head.size {
            return Err(self.beyond(wanted.end));
        }
        let mut found = Vec::new();
        let mut next = wanted.start;
        while next < wanted.end {
            let bundle = next / BUNDLE_WIDTH;
            let first = bundle * BUNDLE_WIDTH;
            let last = wanted.end.min(first + BUNDLE_WIDTH);
            let bytes = self.read_bundle(bundle, last - first)?;
            let (entries, _) = split_entries(&bytes, last - first);
            let skipped = (next - first) as usize;
            found.extend(entries[skipped..].iter().map(|entry| entry.to_vec()));
            next = last;
        }
        Ok(found)
    }

    /// Reads one entry, like [`LogReader::entries`].
    pub fn entry(&self, seq: u64) -> Result<Vec<u8>, StoreError> {
        let end = seq.checked_add(1).ok_or_else(|| self.beyond(seq))?;
        let mut found = self.entries(seq..end)?;
        found.pop().ok_or_else(|| self.beyond(seq))
    }

    /// Returns the indices of the marked entries, in ascending order.
    pub fn marks(&self) -> Result<Vec<u64>, StoreError> {
        let count = self.marks.len()? / OFFSET_SIZE;
        if count > MARKS_MAX {
            return Err(self.marks.damaged("it is too long"));
        }
        let bytes = self.marks.read(0, (count * OFFSET_SIZE) as usize)?;
        let (marks, _) = bytes.as_chunks();
        let marks = marks.iter().map(|mark| u64::from_be_bytes(*mark));
        Ok(marks.filter(|mark| *mark < self.head.size).collect())
    }

    /// Reads the first `width` entries of a bundle.
    fn read_bundle(&self, bundle: u64, width: u64) -> Result<Vec<u8>, StoreError> {
        let place = self.range_of(bundle)?;
        let size = (place.end - place.start) as usize;
        let mut bytes = self.entries.read(place.start, size)?;
        // Check both ends: another process may be removing the bundle from the file during this read.
        if (bytes.starts_with(&[0; 2]) || bytes.ends_with(&[0; 8]))
            && let Some(archived) = self.archived_bundle(bundle)?
        {
            bytes = archived;
        }
        let (entries, taken) = split_entries(&bytes, width);
        if entries.len() as u64 != width {
            return Err(self.entries.damaged("it ends within a bundle"));
        }
        bytes.truncate(taken);
        Ok(bytes)
    }

    /// Returns the range of a bundle in the file of entries. For the last bundle, the range may extend beyond its
    /// end.
    pub(super) fn range_of(&self, bundle: u64) -> Result<Range<u64>, StoreError> {
        let begin = self.bundles.read_number(bundle)?;
        let known = self.head.size.div_ceil(BUNDLE_WIDTH);
        let end = if bundle + 1 < known {
            self.bundles.read_number(bundle + 1)?
        } else {
            let most = BUNDLE_WIDTH * (2 + u64::from(u16::MAX));
            self.entries.len()?.min(begin.saturating_add(most))
        };
        let size = end.checked_sub(begin);
        let size = size.filter(|size| *size <= BUNDLE_WIDTH * (2 + u64::from(u16::MAX)));
        match size {
            Some(_) => Ok(begin..end),
            None => Err(self.bundles.damaged("the size of a bundle is out of range")),
        }
    }

    pub(super) fn dir(&self) -> &Path {
        &self.dir
    }

    fn beyond(&self, index: u64) -> StoreError {
        let size = self.head.size;
        StoreError::Tree(TreeError::BeyondTree { index, size })
    }
}
