//! The index, as opened by the process that holds the lock.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{Arc, RwLock},
};

use crate::{
    commit_counter::CommitCounter,
    disk::Disk,
    error::{StoreError, io_error},
    index::{BlockTotals, Changes, Compaction, Index, Location, Page, Table, wait_until_closed},
    index_files::remove_dir,
    load::index_failed,
};

/// The open index, shared by all threads of the process.
#[derive(Debug)]
pub(crate) struct OpenIndex {
    dir: PathBuf,
    disk: Arc<Disk>,
    /// `None` if the index is a copy, which cannot be changed.
    counter: Option<CommitCounter>,
    index: RwLock<Option<Index>>,
    /// Locked for writing while the index contains changes that are not durable yet.
    published: RwLock<()>,
}

impl OpenIndex {
    pub(crate) fn new(
        dir: &Path,
        disk: Arc<Disk>,
        counter: Option<CommitCounter>,
        index: Index,
    ) -> Self {
        Self {
            dir: dir.to_owned(),
            disk,
            counter,
            index: RwLock::new(Some(index)),
            published: RwLock::default(),
        }
    }

    /// Returns the location of a block. The result may include changes of a running commit that are not durable
    /// yet. This does no harm, because the writer knows them anyway.
    pub(crate) fn locate(&self, multihash: &[u8]) -> Result<Option<Location>, StoreError> {
        self.query(|index| index.locate(multihash))
    }

    /// Returns a value of a table. Like [`OpenIndex::locate`], it may include changes of a running commit.
    pub(crate) fn value(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.query(|index| index.value(table, key))
    }

    pub(crate) fn locate_durable(&self, multihash: &[u8]) -> Result<Option<Location>, StoreError> {
        let _published = self.published.read().expect("no panic while it is held");
        self.locate(multihash)
    }

    pub(crate) fn value_durable(
        &self,
        table: Table,
        key: &[u8],
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let _published = self.published.read().expect("no panic while it is held");
        self.value(table, key)
    }

    /// Returns durable entries of a table.
    pub(crate) fn page(&self, table: Table, after: Option<&[u8]>) -> Result<Page, StoreError> {
        let _published = self.published.read().expect("no panic while it is held");
        self.query(|index| index.page(table, after))
    }

    /// Returns durable blocks and their locations, after a multihash or from the first.
    pub(crate) fn block_page(&self, after: Option<&[u8]>) -> Result<Page, StoreError> {
        let _published = self.published.read().expect("no panic while it is held");
        self.query(|index| index.block_page(after))
    }

    /// Returns the numbers of all packs with their durable lengths.
    pub(crate) fn packs(&self) -> Result<Page, StoreError> {
        let _published = self.published.read().expect("no panic while it is held");
        self.query(Index::pack_page)
    }

    /// Returns the number and size of durable blocks.
    pub(crate) fn blocks(&self) -> Result<BlockTotals, StoreError> {
        let _published = self.published.read().expect("no panic while it is held");
        self.query(Index::blocks)
    }

    /// Makes changes durable. After an error, it is unknown if they are durable, until a retry succeeds.
    pub(crate) fn commit(&self, changes: &Changes<'_>) -> io::Result<()> {
        let counter = self
            .counter
            .as_ref()
            .ok_or(io::ErrorKind::PermissionDenied)?;
        let _published = self.published.write().expect("no panic while it is held");
        self.reopen()?;
        let result = {
            let index = self.index.read().expect("no panic while it is held");
            let index = index.as_ref().expect("it was just opened");
            index
                .commit(changes, &self.disk)
                .and_then(|commits| counter.write(commits, &self.disk))
        };
        if result.is_err() {
            // sled refuses all operations after an error. Close the index, so that the next access opens it again.
            *self.index.write().expect("no panic while it is held") = None;
        }
        result
    }

    /// Writes the index anew, because sled frees little of its file. Returns false if the index stays as it is.
    ///
    /// The new index takes the place of the old one in a single step, so that a crash leaves one of them.
    pub(crate) fn compact(&self, when: Compaction) -> io::Result<bool> {
        let _published = self.published.write().expect("no panic while it is held");
        self.reopen()?;
        let mut index = self.index.write().expect("no panic while it is held");
        let new = self.dir.with_extension("new");
        let open = index.as_ref().expect("it was just opened");
        if !open.copy_used(&new, when, &self.disk)? {
            return Ok(false);
        }
        let old = index.take().expect("it was just opened").close();
        wait_until_closed(&old)?;
        let is_replaced = match self.disk.exchange(&new, &self.dir) {
            Err(e)
                if matches!(
                    e.kind(),
                    io::ErrorKind::Unsupported | io::ErrorKind::InvalidInput
                ) =>
            {
                tracing::debug!("this file system cannot exchange directories");
                false
            }
            exchanged => exchanged.map(|()| true)?,
        };
        self.disk.sync_dir(self.dir.parent().unwrap_or(&self.dir))?;
        remove_dir(&new, &self.disk)?;
        Ok(is_replaced)
    }

    fn query<T>(&self, read: impl Fn(&Index) -> io::Result<T>) -> Result<T, StoreError> {
        loop {
            if let Some(index) = &*self.index.read().expect("no panic while it is held") {
                return read(index).map_err(|e| index_failed("read", &self.dir, e));
            }
            self.reopen().map_err(|e| io_error("open", &self.dir, e))?;
        }
    }

    /// Opens the index again if a failed commit closed it.
    fn reopen(&self) -> io::Result<()> {
        let mut index = self.index.write().expect("no panic while it is held");
        if index.is_none() {
            *index = Some(Index::open(&self.dir, &self.disk)?);
        }
        Ok(())
    }
}
