//! Opens the index of a home, and checks it against the packs.
//!
//! The steps are the same after a crash and after a clean exit.

use std::{
    io,
    path::{Path, PathBuf},
};

use crate::{
    commit_counter::CommitCounter,
    disk::Disk,
    error::{StoreError, io_error},
    index::{BlockTotals, Index, Packs, SCHEMA, SCHEMA_OLDEST},
    index_files::remove_dir,
    links::refuse_links,
    pack::{self, Uncommitted},
};

/// State that a writer reads from the index.
#[derive(Debug)]
pub(crate) struct Loaded {
    pub(crate) packs: Packs,
    pub(crate) blocks: BlockTotals,
}

pub(crate) fn packs_dir(home: &Path) -> PathBuf {
    home.join("packs")
}

pub(crate) fn index_dir(home: &Path) -> PathBuf {
    home.join("index")
}

/// Opens the index and recovers the packs.
pub(crate) fn load(
    home: &Path,
    disk: &Disk,
    uncommitted: Uncommitted<'_>,
) -> Result<(Index, CommitCounter, Loaded), StoreError> {
    refuse_links(home)?;
    require_index(home)?;
    let (packs_dir, index_dir) = (packs_dir(home), index_dir(home));
    for dir in [&packs_dir, &index_dir] {
        if !dir.is_dir() {
            disk.create_dir(dir)
                .map_err(|e| io_error("create", dir, e))?;
        }
    }
    // Left by a crash while the index was compacted.
    let new = index_dir.with_extension("new");
    if new.is_dir() {
        remove_dir(&new, disk).map_err(|e| io_error("remove", &new, e))?;
    }
    let index = Index::open(&index_dir, disk).map_err(|e| index_failed("open", &index_dir, e))?;
    let read = |e| index_failed("read", &index_dir, e);
    if !require_schema(&index, &packs_dir, &index_dir)? {
        init_store(home, &index, disk)?;
    }
    let counter = CommitCounter::check(home, index.commits().map_err(read)?, disk)?;
    let packs = index.packs().map_err(read)?;
    let blocks = index.blocks().map_err(read)?;
    pack::recover(&packs_dir, &packs, disk, uncommitted)?;
    Ok((index, counter, Loaded { packs, blocks }))
}

/// Refuses an index of an unknown schema, or of other packs. Returns false if the index and the packs are new.
pub(crate) fn require_schema(
    index: &Index,
    packs_dir: &Path,
    index_dir: &Path,
) -> Result<bool, StoreError> {
    let schema = index.schema();
    match schema.map_err(|e| index_failed("read", index_dir, e))? {
        None if index.is_empty() && !pack::has_packs(packs_dir)? => Ok(false),
        None => Err(StoreError::Damaged {
            path: index_dir.to_owned(),
            what: "it does not belong to the packs of this store".to_owned(),
        }),
        Some(found) if is_known(&found) => Ok(true),
        Some(found) => {
            let found = <[u8; 4]>::try_from(found.as_slice()).map_or_else(
                |_| format!("{found:?}"),
                |number| u32::from_be_bytes(number).to_string(),
            );
            Err(StoreError::Schema {
                found,
                known: SCHEMA,
            })
        }
    }
}

/// Returns true if this program supports a schema.
fn is_known(schema: &[u8]) -> bool {
    <[u8; 4]>::try_from(schema)
        .is_ok_and(|number| (SCHEMA_OLDEST..=SCHEMA).contains(&u32::from_be_bytes(number)))
}

/// Refuses packs without an index, so that no new index is created for them.
pub(crate) fn require_index(home: &Path) -> Result<(), StoreError> {
    let (packs_dir, index_dir) = (packs_dir(home), index_dir(home));
    if index_dir.is_dir() || !packs_dir.is_dir() || !pack::has_packs(&packs_dir)? {
        return Ok(());
    }
    Err(StoreError::Damaged {
        path: index_dir,
        what: "it is missing, but the packs exist".to_owned(),
    })
}

/// Distinguishes a damaged index from a file that cannot be read.
pub(crate) fn index_failed(what: &'static str, dir: &Path, cause: io::Error) -> StoreError {
    match cause.kind() {
        io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => StoreError::Damaged {
            path: dir.to_owned(),
            what: cause.to_string(),
        },
        _ => io_error(what, dir, cause),
    }
}

/// Makes an empty store durable, including its directories, before anything is stored in it.
fn init_store(home: &Path, index: &Index, disk: &Disk) -> Result<(), StoreError> {
    let dir = index_dir(home);
    index
        .record_schema(SCHEMA, disk)
        .map_err(|e| io_error("write", &dir, e))?;
    let conf = dir.join("conf");
    let file = system::files::open_to_sync(&conf).map_err(|e| io_error("open", &conf, e))?;
    disk.sync(&file, &conf)
        .map_err(|e| io_error("sync", &conf, e))?;
    let parent = home.parent().filter(|path| !path.as_os_str().is_empty());
    for dir in [Some(dir.as_path()), Some(home), parent]
        .into_iter()
        .flatten()
    {
        disk.sync_dir(dir).map_err(|e| io_error("sync", dir, e))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use protocol::block::{Block, raw_cid, sha256};

    use super::*;
    use crate::{
        Store,
        index::{Changes, Location},
    };

    fn index(home: &Path) -> (Index, Disk) {
        let disk = Disk::default();
        drop(Store::open(home, "test").unwrap());
        (Index::open(&index_dir(home), &disk).unwrap(), disk)
    }

    #[test]
    fn rejects_unknown_schema() {
        let home = tempfile::tempdir().unwrap();
        let (index, disk) = index(home.path());
        index.record_schema(SCHEMA + 1, &disk).unwrap();
        drop(index);
        match Store::open(home.path(), "test") {
            Err(StoreError::Schema { found, known }) => {
                assert_eq!((found.as_str(), known), ("4", 3));
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn rejects_location_outside_of_pack() {
        let home = tempfile::tempdir().unwrap();
        let (index, disk) = index(home.path());
        let store_a_pack = packs_dir(home.path()).join("00000000.car");
        std::fs::write(store_a_pack, pack::HEADER).unwrap();
        let cid = |n: u8| raw_cid(&[n; 32]);
        let at = |pack, offset, size| Location {
            pack,
            offset,
            size,
            codec: 0x55,
            checksum: None,
            hour: 0,
        };
        let keys = [0, 1, 2].map(|n| cid(n).hash().to_bytes());
        let places = [at(0, 18, 1), at(7, 18, 1), at(0, 0, u32::MAX)];
        let changes = Changes {
            blocks: keys.iter().map(Vec::as_slice).zip(places).collect(),
            packs: vec![(0, pack::HEADER.len() as u64)],
            ..Changes::default()
        };
        index.commit(&changes, &disk).unwrap();
        drop(index);
        let store = Store::open(home.path(), "test").unwrap();
        for n in 0..3 {
            let found = store.get(&cid(n));
            assert!(
                matches!(found, Err(StoreError::Damaged { .. })),
                "{n}: {found:?}"
            );
        }
    }

    /// Creates a store of the oldest schema, whose entries have 24 bytes.
    fn older(home: &Path, texts: &[&[u8]]) {
        drop(Store::open(home, "test").unwrap());
        let mut pack = pack::HEADER.to_vec();
        let mut entries = Vec::new();
        for text in texts {
            let cid = raw_cid(&sha256(text));
            pack.extend(pack::frame_head(&cid, text.len()));
            let mut entry = vec![0; 4];
            entry.extend((pack.len() as u64).to_be_bytes());
            entry.extend((text.len() as u32).to_be_bytes());
            entry.extend(0x55u64.to_be_bytes());
            assert_eq!(entry.len(), 24);
            pack.extend(*text);
            entries.push((cid.hash().to_bytes(), Location::from_bytes(&entry).unwrap()));
            assert_eq!(entries.last().unwrap().1.to_bytes(), entry);
        }
        std::fs::write(packs_dir(home).join("00000000.car"), &pack).unwrap();
        let disk = Disk::default();
        let index = Index::open(&index_dir(home), &disk).unwrap();
        let changes = Changes {
            blocks: entries.iter().map(|(key, at)| (&key[..], *at)).collect(),
            packs: vec![(0, pack.len() as u64)],
            total: BlockTotals {
                count: texts.len() as u64,
                size_bytes: texts.iter().map(|text| text.len() as u64).sum(),
            },
            ..Changes::default()
        };
        index.commit(&changes, &disk).unwrap();
        std::fs::write(home.join("head"), format!("{:020}\n", 1)).unwrap();
        index.record_schema(SCHEMA_OLDEST, &disk).unwrap();
    }

    fn schema(home: &Path) -> Option<Vec<u8>> {
        let index = Index::open(&index_dir(home), &Disk::default()).unwrap();
        index.schema().unwrap()
    }

    #[test]
    fn reads_and_upgrades_oldest_schema() {
        let home = tempfile::tempdir().unwrap();
        let home = home.path();
        older(home, &[b"one", b"two"]);
        let pack = packs_dir(home).join("00000000.car");
        let mut bytes = std::fs::read(&pack).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        std::fs::write(&pack, bytes).unwrap();
        let given = |store: &Store, text: &[u8]| match store
            .get_checked(&raw_cid(&sha256(text)), Vec::with_capacity)
        {
            Ok(bytes) => bytes.as_deref() == Some(text),
            Err(StoreError::DamagedBlock { .. }) => false,
            Err(error) => panic!("{error}"),
        };
        {
            let store = Store::open_read(home, "test").unwrap();
            assert!(given(&store, b"one"), "its hash tells that it is sound");
            assert!(!given(&store, b"two"));
        }
        assert_eq!(schema(home).unwrap(), SCHEMA_OLDEST.to_be_bytes());
        {
            let store = Store::open(home, "test").unwrap();
            let three = Block::verify(raw_cid(&sha256(b"three")), b"three".to_vec()).unwrap();
            store.put(three).unwrap();
            store.commit().unwrap();
        }
        assert_eq!(schema(home).unwrap(), SCHEMA.to_be_bytes());
        let store = Store::open(home, "test").unwrap();
        let all = [b"one".as_slice(), b"two", b"three"].map(|text| given(&store, text));
        assert_eq!(all, [true, false, true]);
        assert_eq!(store.blocks().unwrap().count, 3);
    }
}
