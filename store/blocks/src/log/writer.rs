//! Appends to a log.
//!
//! Entries are staged first: they are durable, but no checkpoint covers them. Then a checkpoint that covers them
//! replaces the previous one. After a crash, opening the log returns the entries that were only staged, and the
//! caller stages them again. They are signed, so no other entries may take their place.
//!
//! In a [shared state](crate::backing), one commit stores the entries with their checkpoint, or without one when the writer is dropped.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use protocol::log::tree::{Edge, Hash};

use super::{
    appending::{LogFiles, NewBytes},
    archive::ArchivedBundles,
    files::{BUNDLE_WIDTH, HASH_SIZE, OFFSET_SIZE, bundles_of, hashes_at, split_entries},
    lock::lock_dir,
    reader::{Head, LogReader},
};
use crate::{
    backing,
    disk::Disk,
    error::{StoreError, io_error, is_full},
    file_lock::FileLock,
};

/// Number of entries that are read at once to rebuild the tree.
const REBUILD_BATCH: u64 = 4 * BUNDLE_WIDTH;

/// Write access to a log. Only one writer can be open at a time.
#[derive(Debug)]
pub struct LogWriter {
    dir: PathBuf,
    disk: Arc<Disk>,
    _lock: FileLock,
    is_marked: fn(&[u8]) -> bool,
    head: Option<Head>,
    /// Edge of the tree, including staged entries.
    edge: Edge,
    files: LogFiles,
    stopped: bool,
}

impl LogWriter {
    /// Opens the log in a directory for appending, and creates it if it is missing.
    ///
    /// Also returns the complete entries that a crash left without a checkpoint. The caller should stage them again
    /// with [`LogWriter::stage`]; until then they stay in the file, and staging other entries replaces them.
    ///
    /// `is_marked` selects the entries that [`LogReader::marks`] returns.
    ///
    /// # Errors
    /// Fails if another process appends for too long, if a file cannot be read or created, or if the log is
    /// damaged.
    pub fn open(
        dir: &Path,
        is_marked: fn(&[u8]) -> bool,
    ) -> Result<(Self, Vec<Vec<u8>>), StoreError> {
        Self::open_on(dir, is_marked, Arc::new(Disk::default()))
    }

    /// Opens the log like [`LogWriter::open`], with injected faults.
    #[cfg(feature = "fault")]
    pub fn open_with_faults(
        dir: &Path,
        is_marked: fn(&[u8]) -> bool,
        faults: Arc<crate::fault::Faults>,
    ) -> Result<(Self, Vec<Vec<u8>>), StoreError> {
        Self::open_on(dir, is_marked, Arc::new(Disk::faulty(faults)))
    }

    /// Opens the log like [`LogWriter::open`], on a given disk.
    pub fn open_on(
        dir: &Path,
        is_marked: fn(&[u8]) -> bool,
        disk: Arc<Disk>,
    ) -> Result<(Self, Vec<Vec<u8>>), StoreError> {
        let _visit = backing::visit(dir).map_err(|e| io_error("open", dir, e))?;
        if !dir.exists() {
            let parent = dir.parent().unwrap_or(dir);
            disk.create_dir(dir)
                .and_then(|()| disk.sync_dir_before(parent))
                .map_err(|e| io_error("create", dir, e))?;
        }
        let lock = lock_dir(dir)?;
        let head = Head::load(dir)?;
        let files = LogFiles::open(dir, &disk)?;
        let mut writer = Self {
            dir: dir.to_owned(),
            disk,
            _lock: lock,
            is_marked,
            head,
            edge: Edge::new(),
            files,
            stopped: false,
        };
        let recovered = writer.load()?;
        Ok((writer, recovered))
    }

    /// Returns the latest checkpoint, if there is one.
    #[must_use]
    pub fn head(&self) -> Option<&Head> {
        self.head.as_ref()
    }

    /// Returns the number of entries, including staged ones.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.edge.size()
    }

    /// Returns the edge of the tree, including staged entries.
    #[must_use]
    pub fn edge(&self) -> &Edge {
        &self.edge
    }

    /// Returns the root of the tree, including staged entries.
    #[must_use]
    pub fn root(&self) -> Hash {
        self.edge.root()
    }

    /// Appends entries. They are durable on return, and readable once a checkpoint covers them.
    ///
    /// # Errors
    /// After [`StoreError::LogFull`], nothing is staged and the call can be repeated. After any other write error,
    /// it is unknown which data is durable, and the writer stops.
    pub fn stage<T: AsRef<[u8]>>(&mut self, entries: &[T]) -> Result<(), StoreError> {
        if self.stopped {
            return Err(StoreError::Stopped);
        }
        let mut edge = self.edge.clone();
        let mut added = NewBytes::default();
        for entry in entries.iter().map(AsRef::as_ref) {
            added.entry(entry, self.files.entries.1, &mut edge, self.is_marked)?;
        }
        match self.files.append(&added, &self.disk) {
            Ok(()) => {
                self.edge = edge;
                self.files.truncate(&self.disk)
            }
            Err((path, cause)) if is_full(&cause) => match self.files.truncate(&self.disk) {
                Ok(()) => Err(StoreError::LogFull { path, cause }),
                Err(error) => {
                    self.stopped = true;
                    Err(error)
                }
            },
            Err((path, cause)) => {
                self.stopped = true;
                Err(io_error("write", &path, cause))
            }
        }
    }

    /// Replaces the checkpoint by one that covers all staged entries. It is durable on return.
    ///
    /// # Errors
    /// Fails if the checkpoint has another size or root. After [`StoreError::LogFull`], the previous checkpoint is
    /// still there and the call can be repeated. After any other write error, it is unknown which checkpoint is
    /// durable, and the writer stops.
    pub fn publish(&mut self, note: &[u8]) -> Result<(), StoreError> {
        if self.stopped {
            return Err(StoreError::Stopped);
        }
        let path = self.dir.join("checkpoint");
        let damaged = |what: String| StoreError::Damaged {
            path: path.clone(),
            what,
        };
        let head = Head::parse(note.to_vec()).map_err(damaged)?;
        if (head.size, head.root) != (self.edge.size(), self.edge.root()) {
            return Err(damaged("it does not cover the staged entries".to_owned()));
        }
        let replaced = match backing::of(&path) {
            // Readers take no lock, and must not see a signature that a lost lease could still undo.
            Some(backing) => backing.publish(&path, note),
            None => self.disk.replace(&path, note),
        };
        match replaced {
            Ok(()) => {
                self.head = Some(head);
                Ok(())
            }
            Err(cause) if is_full(&cause) => Err(StoreError::LogFull { path, cause }),
            Err(cause) => {
                self.stopped = true;
                Err(io_error("write", &path, cause))
            }
        }
    }

    /// Returns a reader for the log as of its checkpoint, or `None` if there is no checkpoint.
    pub fn reader(&self) -> Result<Option<LogReader>, StoreError> {
        LogReader::open(&self.dir)
    }

    /// Reads the edge of the tree as of the checkpoint, and returns the complete entries after it.
    fn load(&mut self) -> Result<Vec<Vec<u8>>, StoreError> {
        if let Some(reader) = self.complete_reader()? {
            let head = reader.head();
            self.edge = Edge::read(head.size, |level, index| reader.node(level, index))?;
        }
        let root = self.head.as_ref().map(|head| head.root);
        if root.is_some_and(|root| root != self.edge.root()) {
            self.rebuild()?;
        }
        let size = self.edge.size();
        self.files.bundles.1 = bundles_of(size) * OFFSET_SIZE;
        for (level, tree) in self.files.tree.iter_mut().enumerate() {
            tree.1 = hashes_at(level, size) * HASH_SIZE;
        }
        self.files.entries.1 = self.end_of_entries(size)?;
        self.files.marks.1 = match self.reader()? {
            Some(reader) => reader.marks()?.len() as u64 * OFFSET_SIZE,
            None => 0,
        };
        let recovered = self.files.entries.0.read_tail(self.files.entries.1)?;
        self.files.truncate_derived(&self.disk)?;
        Ok(recovered)
    }

    /// Returns a reader if all files are as long as the checkpoint requires.
    fn complete_reader(&self) -> Result<Option<LogReader>, StoreError> {
        let Some(head) = &self.head else {
            return Ok(None);
        };
        let trees = self.files.tree.iter().enumerate();
        for (level, tree) in trees {
            if tree.0.len()? < hashes_at(level, head.size) * HASH_SIZE {
                return Ok(None);
            }
        }
        if self.files.bundles.0.len()? < bundles_of(head.size) * OFFSET_SIZE {
            return Ok(None);
        }
        self.reader()
    }

    /// Returns the offset at which the first `size` entries end.
    fn end_of_entries(&self, size: u64) -> Result<u64, StoreError> {
        if size == 0 {
            return Ok(0);
        }
        let entries = &self.files.entries.0;
        let bundle = (size - 1) / BUNDLE_WIDTH;
        let begin = self.files.bundles.0.read_number(bundle)?;
        let wanted = size - bundle * BUNDLE_WIDTH;
        let (found, taken) = entries.bundle_at(begin, wanted)?;
        if found < wanted {
            return Err(entries.damaged("it ends before the checkpoint's last entry"));
        }
        Ok(begin + taken)
    }

    /// Rebuilds the tree and all other files that are derived from the entries.
    fn rebuild(&mut self) -> Result<(), StoreError> {
        let Some(head) = self.head.clone() else {
            return Ok(());
        };
        tracing::warn!(dir = %self.dir.display(), "the tree of a log is made again from its entries");
        self.edge = Edge::new();
        self.files.reset_lengths();
        self.files.truncate_derived(&self.disk)?;
        let mut archived = ArchivedBundles::open(&self.dir)?;
        while self.edge.size() < head.size {
            let most = REBUILD_BATCH.min(head.size - self.edge.size());
            let entries = self
                .files
                .entries
                .0
                .read_entries(self.files.entries.1, most)?;
            if !entries.is_empty() {
                self.rebuild_entries(&entries)?;
                continue;
            }
            // Archived bundles may have been removed from the file, but only as a whole.
            let bundle = match self.edge.size().is_multiple_of(BUNDLE_WIDTH) {
                true => archived.get(self.edge.size() / BUNDLE_WIDTH)?,
                false => None,
            };
            let bundle = bundle.ok_or_else(|| {
                let file = &self.files.entries.0;
                file.damaged("it ends before the checkpoint's last entry")
            })?;
            self.rebuild_entries(&split_entries(&bundle, BUNDLE_WIDTH).0)?;
        }
        if self.edge.root() != head.root {
            let file = &self.files.entries.0;
            return Err(file.damaged("its entries do not match the checkpoint"));
        }
        Ok(())
    }

    /// Adds the next entries to the derived files.
    fn rebuild_entries<T: AsRef<[u8]>>(&mut self, entries: &[T]) -> Result<(), StoreError> {
        let mut added = NewBytes::default();
        let mut edge = self.edge.clone();
        for entry in entries.iter().map(AsRef::as_ref) {
            added.entry(entry, self.files.entries.1, &mut edge, self.is_marked)?;
        }
        self.files
            .append_derived(&mut added, &self.disk)
            .map_err(|(path, cause)| io_error("write", &path, cause))?;
        self.edge = edge;
        Ok(())
    }
}
