//! Private copies of the index, for reading a home that is not writable: sled writes to an index when it opens one.
//!
//! A shared lock keeps writers away while the files are copied. Changes that a crash left unfinished are recovered
//! in the copy, as they would be in the home.

use std::{path::Path, sync::Arc};

use crate::{
    commit_counter,
    disk::Disk,
    error::StoreError,
    index::Index,
    load::{index_dir, index_failed, packs_dir, require_schema},
    lock::Lock,
    open_index::OpenIndex,
    pack::{self, Uncommitted},
};

/// Copy of the index as of the last commit.
#[derive(Debug)]
pub(crate) struct IndexCopy {
    pub(crate) index: OpenIndex,
    /// Number of commits according to the file `head` when the index was copied.
    commits: u64,
}

impl IndexCopy {
    /// Copies the index of a home, and checks it and the packs like a writer does.
    ///
    /// # Errors
    /// Fails with [`StoreError::InUse`] if another process holds the lock. Also fails if there is no space for the
    /// copy, or if the store is damaged.
    pub(crate) fn make(home: &Path, disk: &Arc<Disk>) -> Result<Self, StoreError> {
        let _lock = Lock::share(home)?;
        let (packs_dir, index_dir) = (packs_dir(home), index_dir(home));
        let index = Index::open_copy(&index_dir)?;
        require_schema(&index, &packs_dir, &index_dir)?;
        let read = |e| index_failed("read", &index_dir, e);
        let commits = commit_counter::read(home)?;
        commit_counter::require(home, commits, index.commits().map_err(read)?)?;
        let packs = index.packs().map_err(read)?;
        pack::recover(&packs_dir, &packs, disk, Uncommitted::Ignore)?;
        let index = OpenIndex::new(&index_dir, disk.clone(), None, index);
        Ok(Self { index, commits })
    }

    /// Returns false if another process has written to the home since the index was copied.
    pub(crate) fn is_current(&self, home: &Path) -> bool {
        commit_counter::read(home).is_ok_and(|commits| commits == self.commits)
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, fs, path::PathBuf};

    use protocol::block::{Block, raw_cid, sha256};

    use super::*;
    use crate::{Store, Table};

    fn block(text: &[u8]) -> Block {
        Block::verify(raw_cid(&sha256(text)), text.to_vec()).unwrap()
    }

    fn commit(home: &Path, text: &[u8]) {
        let store = Store::open(home, "test").unwrap();
        store
            .put_with(block(text), Table::Config, text, b"value")
            .unwrap();
        store.commit().unwrap();
    }

    fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
        let mut found = BTreeMap::new();
        for entry in fs::read_dir(dir).unwrap() {
            let path = entry.unwrap().path();
            match path.is_dir() {
                true => found.extend(contents(&path)),
                false => drop(found.insert(path.clone(), fs::read(&path).unwrap())),
            }
        }
        found
    }

    #[test]
    fn copies_committed_data_without_changing_home() {
        let home = tempfile::tempdir().unwrap();
        let home = home.path();
        commit(home, b"one");
        {
            let store = Store::open(home, "test").unwrap();
            store.put(block(b"two")).unwrap();
        }
        // Uncommitted blocks, and an unfinished snapshot of sled.
        assert!(
            contents(&packs_dir(home))
                .values()
                .any(|pack| pack.ends_with(b"two"))
        );
        fs::write(index_dir(home).join("snap.0001.generating"), "x").unwrap();
        let before = contents(home);
        let copy = IndexCopy::make(home, &Arc::default()).unwrap();
        let has = |text: &[u8]| {
            let found = copy.index.locate(&block(text).cid().hash().to_bytes());
            found.unwrap().is_some()
        };
        assert_eq!([b"one", b"two"].map(|text| has(text)), [true, false]);
        let value = copy.index.value(Table::Config, b"one").unwrap();
        assert_eq!(value.as_deref(), Some(&b"value"[..]));
        assert_eq!(copy.index.blocks().unwrap().count, 1);
        assert!(contents(home) == before, "a reader changed the home");
    }

    #[test]
    fn is_refused_during_write_and_outdated_after_commit() {
        let home = tempfile::tempdir().unwrap();
        let home = home.path();
        commit(home, b"one");
        let copy = IndexCopy::make(home, &Arc::default()).unwrap();
        assert!(copy.is_current(home));
        commit(home, b"two");
        assert!(!copy.is_current(home));
        let writer = Store::open(home, "writer").unwrap();
        let refused = IndexCopy::make(home, &Arc::default()).unwrap_err();
        assert!(matches!(refused, StoreError::InUse { purpose, .. } if purpose == "writer"));
        drop(writer);
        assert!(IndexCopy::make(home, &Arc::default()).is_ok());
    }
}
